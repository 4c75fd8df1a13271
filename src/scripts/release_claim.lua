-- Release for a holder whose server may have restarted. A lock that it could put back
-- counts as held. This stores nothing, because it may repeat a release that has already
-- handed the lock over.
-- KEYS, ARGV and replies: as for release, and then the seat, age, fence and is_fresh of
-- reclaim_lock.lua. It is a separate script because an undo needs a short one: see
-- dlocki_short_debts_put.
local function release()
  include 'release'
end
local flags = release()
if type(flags) ~= 'number' or flags % 2 == WAS_HELD then return flags end

local read_clock = include 'shared/read_clock'
local reclaim_lock = include 'shared/reclaim_lock'
local warn_first = include 'shared/warn_first'
local holder = try('GET', lock_key)
local claim = {owner = ARGV[1], seat = tonumber(ARGV[9]), age = ARGV[10],
  fence = ARGV[11], is_fresh = ARGV[12]}
local listed = claim.seat and tonumber(try('ZCARD', fence_key))
if not reclaim_lock(claim, holder, (read_clock())) then return flags end

-- A sharer that was removed from the seat may have had the longest lease, or the only one.
if listed and call('ZCARD', fence_key) < listed then
  local longest = -(call('ZRANGE', fence_key, '0', '0', 'WITHSCORES')[2] or 0)
  call('PEXPIREAT', lock_key, longest > DLOCKI_SEATS and math.ceil(longest / 1000) or 1)
end
if holder then warn_first(0) end
return flags + WAS_HELD
