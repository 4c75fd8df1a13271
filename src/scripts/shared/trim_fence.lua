-- The lock is about to be deleted, so fence_key need not outlast the rest of its lease:
-- only `keep` more. It is left alone if it holds more than the fence and adoptions, or if
-- another client has asked for a longer time. A failure must not stop the release.
local function trim_fence(keep, now)
  local fence = tonumber(try('ZSCORE', fence_key, 'f'))
  local lease = tonumber(try('PTTL', lock_key))
  if not (now and fence and lease) then return end
  local members = try('ZCARD', fence_key)
  if members ~= 1 then
    local read_adoptions = include 'shared/read_adoptions'
    local _, adoptions = read_adoptions()
    if members ~= 1 + adoptions then return end
  end
  local left = call('PTTL', fence_key)
  local span = keep + math.max(0, math.ceil((fence - now) / 1000))
  if span < left and left <= span + lease + DLOCKI_FENCE_BRIEF_MS then
    try('PEXPIRE', fence_key, span)
  end
end

return trim_fence
