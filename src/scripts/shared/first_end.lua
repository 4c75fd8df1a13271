-- Returns the time until the first of `count` sharers' leases ends: 0 if it has ended,
-- and nil if there is none.
local function first_end(count, now)
  local score = count > 0 and
    try('ZRANGE', fence_key, count - 1, count - 1, 'WITHSCORES')[2]
  return score and math.max(0, math.ceil((-score - now) / 1000)) or nil
end

return first_end
