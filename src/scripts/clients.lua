-- Describes a lock, its sharers and its waiters. KEYS: lock, queue, fence, label.
-- ARGV: the first seat to list, and the most sharers and waiters, in one string.
-- Replies with lines:
--   lease+2 fence waiters holders now names owner label
--       as from inspect. `now` is the server's time, or 0; `names` is 1 if this user may
--       run CLIENT LIST; the owner is '?' for another library's value
--   s owner seat+1 lease label     a sharer; 0 for a reader
--   w owner kind waited is_dead    a waiter, in the order of the queue
--   a owner id                     the factory that has adopted one of those holders
--   u                              the exclusive holder's factory has no subscription
-- The sharers and waiters that this user may not read are left out.
local first_seat, most = string.match(ARGV[1], '(%d+) (%d+)')
local function inspect(ARGV)  -- luacheck: no unused args
  include 'inspect'
end
local lock = inspect({})
if lock.err then return lock end

local read_clock = include 'shared/read_clock'
local parse_ticket = include 'shared/parse_ticket'
local label_of = include 'shared/label_of'
local may_call = include 'shared/may_call'
local read_adoptions = include 'shared/read_adoptions'

local lines = {}
local function add(format, ...)
  lines[#lines + 1] = string.format(format, ...)
end
local function printable(label) return (string.gsub(label, '%c', '?')) end
local function read(...) return may_call(true, ...) and try(...) or {} end

local now = may_call(true, 'TIME') and read_clock()
local is_alone = lock[1] ~= NO_KEY and not lock[6]
local holder = #lock[4] == DLOCKI_OWNER_LENGTH and string.match(lock[4], '^dl1%-%x+$')
add('%.0f %.0f %.0f %.0f %s %s %s %s',
  math.min(lock[1] + 2, DLOCKI_EXACT - 1), lock[2], lock[3],
  lock[6] or is_alone and 1 or 0, now or '0',
  may_call(true, 'CLIENT', 'LIST') and '1' or '0',
  holder or is_alone and '?' or '', printable(lock[5]))

local holders = {holder or nil}
local function with_adopters()
  local adopters = holders[1] and read_adoptions()
  for _, owner in ipairs(holders) do
    if adopters[owner] then add('a %s %s', owner, adopters[owner]) end
  end
  local id = holder and (adopters[holder] or string.sub(holder, 5, 20))
  if id and tonumber(read('PUBSUB', 'NUMSUB', 'dlock:' .. id)[2]) == 0 then add('u') end
  return lines
end
if not now then return with_adopters() end

local function add_sharer(owner, seat, ends)
  if ends <= now + 0 or #lines > most + 0 then return end
  local label = seat ~= NO_SEAT and label_of(owner, read('HGET', KEYS[4], seat)) or ''
  add('s %s %.0f %.0f %s', owner, seat + 1, (ends - now) / 1000, printable(label))
  holders[#holders + 1] = owner
end

-- Seats whose lease has ended take no line, so this may need several parts.
local from = lock[6] and first_seat - DLOCKI_SEATS
while from and #lines <= most + 0 do
  local seats =
    read('ZRANGEBYSCORE', fence_key, from, '(0', 'WITHSCORES', 'LIMIT', '0', most)
  from = nil
  for i = 1, #seats, 2 do
    local owner, score = 'dl1-' .. seats[i], math.floor(seats[i + 1])
    add_sharer(owner, score + DLOCKI_SEATS, -(call('ZSCORE', fence_key, owner) or 0))
    from = score + 1
  end
end
local leases = lock[6] and #lines <= most + 0 and lock[6] >= #lines and
  read('ZRANGEBYSCORE', fence_key, '-inf', '(-' .. now, 'WITHSCORES', 'LIMIT', '0', most)
for i = 1, leases and #leases or 0, 2 do
  if not call('ZSCORE', fence_key, string.sub(leases[i], 5)) then
    add_sharer(leases[i], NO_SEAT, -leases[i + 1])
  end
end

local tickets =
  lock[3] > 0 and read('ZRANGE', queue_key, '0', most - 1, 'WITHSCORES') or {}
for i = 1, #tickets, 2 do
  local owner, _, kind = parse_ticket(tickets[i])
  if owner then
    local heard = read('PUBSUB', 'NUMSUB', 'dlock:' .. string.sub(owner, 5, 20))[2]
    add('w %s %s %.0f %s', owner, kind or 'g', math.max(0, (now - tickets[i + 1]) / 1000),
      tonumber(heard) == 0 and '1' or '0')
  end
end
return with_adopters()
