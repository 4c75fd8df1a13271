-- Adds a waiter to `sharers`. If it has an `inbox`, sends it `message` and its seat.
-- Returns the seat or NO_SEAT; or nil, and an error reply if a write failed.
local function grant_share(owner, lease, kind, inbox, message, now, fence, sharers,
  is_free)
  local add_sharer = include 'shared/add_sharer'
  local count = sharers.count
  local max_seat = kind ~= 's' and (count > 0 and sharers.freed_seat or count)
  local seat, failure = add_sharer(owner, lease, now, fence, count, max_seat, is_free)
  if not seat then return nil, failure end

  if seat ~= NO_SEAT then
    message = message .. ' ' .. seat
    sharers.freed_seat = nil
  end
  if not inbox or type(try('PUBLISH', inbox, message)) == 'number' then
    sharers.count, sharers.fence = count + 1, fence
    return seat
  end

  -- The waiter cannot be notified, so undo the grant.
  try('ZREM', fence_key, owner, string.sub(owner, 5))
  if count == 0 then
    call('DEL', lock_key)
  else
    local longest = -call('ZRANGE', fence_key, '0', '0', 'WITHSCORES')[2]
    try('PEXPIREAT', lock_key, math.ceil(longest / 1000))
  end
end

return grant_share
