-- Grants the lock to a live waiter that fits, and notifies its `inbox`. The caller has
-- no inbox here, because it gets a reply. `sharers` is as for serve_queue, or nil if
-- the waiter wants the lock alone.
-- Returns the seat or NO_SEAT; or nil, and possibly a reply that says why not.
local function grant(owner, lease, kind, inbox, queued_at, now, sharers, is_free)
  local fence, failure = '0', nil
  if sharers and sharers.count > 0 then
    fence = sharers.fence
  elseif kind ~= 'n' or ARGV[8] == 'trace' then
    local next_fence = include 'shared/next_fence'
    fence, failure = next_fence(now, lease + DLOCKI_FENCE_BRIEF_MS, kind ~= 'n' and lease)
    if kind == 'n' then fence = '0' end
  end
  if not fence then return nil, failure end

  -- A vanished host stays subscribed, so after a long wait the lease is short, and the
  -- waiter must extend it. It opts in to this with a capital letter in its owner.
  if inbox and now - queued_at >= DLOCKI_LONG_WAIT_US and
    lease + 0 > DLOCKI_UNCUT_LEASE_MS and string.find(owner, '%u') then
    lease = '${DLOCKI_SHORT_LEASE_MS}'
  end

  local message = 'g ' .. owner .. ' ' .. fence .. ' ' .. now
  if sharers then
    local grant_share = include 'shared/grant_share'
    return grant_share(owner, lease, kind, inbox, message, now, fence, sharers, is_free)
  end
  local reply = is_free and try('SET', lock_key, owner, 'PX', lease, 'NX') or
    not is_free and try('SET', lock_key, owner, 'PX', lease)
  if not reply or reply.err then return nil end
  local heard = try('PUBLISH', inbox, message)
  if heard == 1 or type(heard) == 'number' then return NO_SEAT end  -- type() is slow
  call('DEL', lock_key)  -- the waiter cannot be notified, so undo the grant
end

return grant
