-- Puts back a lock that a restart has lost, with its fence, its seat, and the id of its
-- adopter. Takes the holder's claim from the arguments of extend. `seat` and `holder` are
-- as in reclaim_lock.lua. Returns true if the lock is back, which the caller must extend.
local function put_lock_back(seat, holder, now)
  local reclaim_lock = include 'shared/reclaim_lock'
  local shared_value = include 'shared/shared_value'
  local owner, expiry, adopter, fence = ARGV[1], ARGV[2], ARGV[8], ARGV[10]
  local claim =
    {owner = owner, fence = fence, seat = seat, age = ARGV[9], is_fresh = ARGV[11]}
  if not reclaim_lock(claim, holder, now) then return false end

  call('ZADD', fence_key, fence, 'f')
  if adopter ~= '' then call('ZADD', fence_key, '0', owner .. ' ' .. adopter) end
  if seat then call('ZADD', fence_key, -now, owner) end
  if seat and seat ~= NO_SEAT then
    call('ZADD', fence_key, seat - DLOCKI_SEATS, string.sub(owner, 5))
  end

  local value = seat and shared_value(fence) or owner
  if holder == value then return true end
  call('ZADD', fence_key, now, 'j')
  return call('SET', lock_key, value, 'PX', expiry, 'NX')
end

return put_lock_back
