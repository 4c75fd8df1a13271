-- Lists a lock's sharers and waiters. KEYS: lock, queue, fence, label. Replies with lines:
--   t now                          the server's time, if this user may read it
--   s owner seat+1 lease label     a sharer; 0 for a reader
--   w owner kind waited is_dead    a waiter, in the order of the queue
-- What this user may not read is left out.
local read_clock = include 'shared/read_clock'
local common_fence = include 'shared/common_fence'
local parse_ticket = include 'shared/parse_ticket'
local label_of = include 'shared/label_of'

local now = read_clock()
local lines = {'t ' .. (now or 0)}
if not now then return lines end

local function add(format, ...)
  lines[#lines + 1] = string.format(format, ...)
end

if common_fence(try('GETRANGE', lock_key, '0', '${DLOCKI_OWNER_LENGTH}')) then
  local sharers = try('ZRANGEBYSCORE', fence_key, '-inf', '(-' .. now, 'WITHSCORES',
    'LIMIT', '0', '${DLOCK_LISTED_MAX}')
  for i = 1, #sharers, 2 do
    local owner, ends = sharers[i], -sharers[i + 1]
    local score = tonumber(try('ZSCORE', fence_key, string.sub(owner, 5)) or nil)
    local seat = math.floor(score or NO_SEAT - DLOCKI_SEATS) + DLOCKI_SEATS
    local label = score and label_of(owner, try('HGET', KEYS[4], seat)) or ''
    add('s %s %.0f %.0f %s', owner, seat + 1, (ends - now) / 1000,
      (string.gsub(label, '%c', '?')))
  end
end

local tickets = try('ZRANGE', queue_key, '0', DLOCK_LISTED_MAX - 1, 'WITHSCORES')
for i = 1, #tickets, 2 do
  local owner, _, kind = parse_ticket(tickets[i])
  if owner then
    local heard = try('PUBSUB', 'NUMSUB', 'dlock:' .. string.sub(owner, 5, 20))[2]
    add('w %s %s %.0f %s', owner, kind or 'g', math.max(0, (now - tickets[i + 1]) / 1000),
      tonumber(heard) == 0 and '1' or '0')
  end
end
return lines
