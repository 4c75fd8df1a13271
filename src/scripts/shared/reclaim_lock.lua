-- Makes room for a holder whose lock a restart has lost: removes what a snapshot has
-- restored in its place. Returns false if the holder may not put its lock back.
-- `holder` is the lock's value. The `claim` has:
--   owner, fence  the holder's
--   seat          nil for an exclusive lock; NO_SEAT for a reader
--   age           the server must be younger than this, in ms
--   is_fresh      the grant's first lease has not ended, so no snapshot has it expired
local function reclaim_lock(claim, holder, now)
  local started_at = include 'shared/started_at'
  local common_fence = include 'shared/common_fence'
  local may_put_lock_back = include 'shared/may_put_lock_back'
  local started = started_at(claim.age, now)
  if not started then return false end

  -- `other`: the value of another grant. `seated`: another sharer on the holder's seat.
  local owner, seat = claim.owner, claim.seat
  local is_own = seat and common_fence(holder) == claim.fence
  local other, score = not is_own and holder, is_own and seat - DLOCKI_SEATS
  local seated = is_own and seat ~= NO_SEAT and
    call('ZRANGEBYSCORE', fence_key, score, score)[1]
  seated = seated ~= string.sub(owner, 5) and seated
  if not may_put_lock_back(claim, holder, other, seated, started, now) then return false end

  -- A snapshot may have this owner's ticket. A second grant would replace its lease.
  call('ZREM', queue_key, '')  -- after any write, a full server allows the rest
  for _, ticket in ipairs(try('ZRANGE', queue_key, '0', '-1')) do
    if string.sub(ticket, 1, #owner) == owner then call('ZREM', queue_key, ticket) end
  end

  local removed = {}
  if seated then
    removed = {'dl1-' .. seated}
    call('ZREM', fence_key, removed[1], seated)
  elseif common_fence(other) then
    removed = try('ZRANGEBYSCORE', fence_key, '-inf', '(-${DLOCKI_SEATS}')
  elseif other then
    removed = {other}
  end
  if other then call('DEL', lock_key) end
  if seat and not is_own then call('ZREMRANGEBYSCORE', fence_key, '-inf', '(0') end

  -- A client of 2.0 leaves no trace, so one of these may live.
  for _, name in ipairs(removed) do
    try('PUBLISH', 'dlock:' .. string.sub(name, 5, 20), 'b ' .. name)
  end
  return true
end

return reclaim_lock
