-- Records a quorum's break, which has this `number` on all servers, and succeeds within
-- `span` or not at all. Returns an error reply if that fails. The mark has these scores:
--   b  the latest time, in milliseconds, at which a break of this key can succeed
--   s  the sum of those breaks' numbers, from 1 to 2^32
--   r  the time, in milliseconds, at which the last of them ran here
--   t  the sum at that time. It differs from s if version 0.5 has run a later break.
local function leave_mark(number, span, now)
  local now_ms = math.ceil(now / 1000)
  local ends = tonumber(try('ZSCORE', fence_key, 'b')) or 0
  local is_recent = now_ms - ends < DLOCKI_MARK_MS
  local sum = is_recent and tonumber(try('ZSCORE', fence_key, 's')) or 0
  ends = math.max(math.floor(ends), now_ms + span)
  sum = (math.floor(sum) + number - 1) % 4294967296 + 1

  -- Removes nothing: a server that is out of memory allows it, and then also the ZADD.
  try('ZREM', fence_key, '')
  local added = try('ZADD', fence_key, ends, 'b', sum, 's', now_ms, 'r', sum, 't')
  if type(added) == 'table' then return added end
  local keep_fence = include 'shared/keep_fence'
  keep_fence(ends - now_ms + DLOCKI_MARK_MS)
end

return leave_mark
