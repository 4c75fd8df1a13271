-- Returns {LATER_GRANT, its fence, now} if the lock was granted again after `own_fence`.
-- A fence is the time of its grant, unless it is ahead of the clock. A smaller fence
-- proves nothing: the server may have gone back to old data.
local function find_later_grant(own_fence, read_clock)
  local latest = tonumber(try('ZSCORE', fence_key, 'f'))
  if not latest or latest <= own_fence + 0 then return nil end
  local now = read_clock()
  return now and latest <= now + 0 and {LATER_GRANT, math.floor(latest), now + 0}
end

return find_later_grant
