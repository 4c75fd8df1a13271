-- Removes an owner from a shared lock, whose key then expires with the longest lease.
-- A waiter that `has_left` the queue also serves it: those after it may fit.
-- Returns whether the owner had a share, whether lock_key stays, whether to serve the
-- queue, and the seat that has become free.
local function remove_sharer(owner, may_have_seat, has_left)
  local may_serve = call('EXISTS', queue_key) > 0
  local outlived = not may_serve and call('ZRANGE', fence_key, '0', '0')[1] ~= owner
  local seat = NO_SEAT
  if may_serve and may_have_seat then
    local seat_of = include 'shared/seat_of'
    seat = seat_of(owner)
  end

  local held = call('ZREM', fence_key, owner, string.sub(owner, 5)) > 0
  if outlived or not (held or has_left) then return held, true end

  local longest = -(call('ZRANGE', fence_key, '0', '0', 'WITHSCORES')[2] or 0)
  local keeps_key = longest > DLOCKI_SEATS  -- it is a lease, not a seat or the fence
  if keeps_key then
    try('PEXPIREAT', lock_key, math.ceil(longest / 1000))
  elseif not held then
    return false, true
  end
  return held, keeps_key, may_serve, held and seat ~= NO_SEAT and seat
end

return remove_sharer
