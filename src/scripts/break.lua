-- Releases the lock, whoever holds it, and notifies the holders. One script does it all,
-- so they cannot change midway. KEYS: lock, queue, fence.
-- Replies as release does; or NOT_A_LOCK if the key may be data, unless ARGV[3] is set.
-- A quorum passes the number and the span of a mark. If the mark cannot be stored, the
-- lock is still released, but the reply is that error.
local mark, span = ARGV[1] ~= '' and ARGV[1], ARGV[2]

local read_clock = include 'shared/read_clock'
local common_fence = include 'shared/common_fence'
local serve_queue = include 'shared/serve_queue'
local warn_first = include 'shared/warn_first'
local finish_release = include 'shared/finish_release'
local replica_error = include 'shared/replica_error'
local leave_mark = include 'shared/leave_mark'
local read_adoptions = include 'shared/read_adoptions'

-- A lock ends in 32 hex digits or a UUID, or is 20 to 24 letters, digits or raw bytes.
local function looks_like_lock(value)
  local digits = string.gsub(value, '-', '')
  return string.find(string.sub(digits, -32), '^' .. string.rep('%x', 32)) or
    #value >= 20 and #value <= 24 and string.find(value, '^[%w+/]+=*$') or
    (#value == 20 or #value == 24) and string.find(value, '[%c\128-\255]')
end

-- No library's token is this long, or JSON, markup, or serialized by PHP, Python or Java.
local function is_plainly_data(value)
  local function has(pattern) return string.find(value, pattern) end
  return #value > 256 or has('^%s*{%s*\34.*}%s*$') or not looks_like_lock(value) and (
    has('^%s*%[.*%]%s*$') or value == '{}' or has('^%s*<.*>%s*$') or
    has('^[aO]:%d+:.*}$') or has('^[%w_]+|%a:%d') or has('^\128[\2-\5].*%.$') or
    has('^\172\237'))
end

local holder = call('GET', lock_key)
if holder and not ARGV[3] and (is_plainly_data(holder) or
  call('PTTL', lock_key) == NO_EXPIRY and not looks_like_lock(holder)) then
  return NOT_A_LOCK
end

local now, no_clock = read_clock()
local unmarked = mark and (no_clock or leave_mark(mark, span, now))
if not holder then return unmarked or replica_error() or 0 end

local owners, adopters = {holder}, read_adoptions()
if common_fence(holder) then
  owners = try('ZRANGEBYSCORE', fence_key, '-inf', '(-${DLOCKI_SEATS}')
  try('ZREMRANGEBYSCORE', fence_key, '-inf', '(0')
end
local popped = try('ZPOPMIN', queue_key)
local stop, count, due, inbox = serve_queue(popped, DLOCKI_DEAD_RELEASE, now)
warn_first(due, count > 0)
local flag = stop == 'taken' and HANDED_OVER or finish_release(stop, 0, count, inbox)
for _, owner in ipairs(owners) do
  if #owner == DLOCKI_OWNER_LENGTH and string.find(owner, '^dl1%-%x+$') then
    try('PUBLISH', 'dlock:' .. string.sub(owner, 5, 20), 'b ' .. owner)
    if adopters[owner] then try('PUBLISH', 'dlock:' .. adopters[owner], 'b ' .. owner) end
  end
end
return unmarked or WAS_HELD + flag
