-- Queues the caller unless its `kind` is '', and returns the reply
--   {BUSY, lease, now, score, place, flags}
-- Place 0 means not queued: the caller did not want it, or the server rejects writes.
-- `holder` is the lock's value, or false if this script has just granted it.
-- A ticket that is stored already keeps the earlier of the two scores: after a failover
-- an older ask without a score may arrive first.
local function reply_busy(owner, expiry, kind, old_score, now, holder, lease, fence_span)
  local time, flags = now + 0, 0
  if holder and (#holder ~= DLOCKI_OWNER_LENGTH or string.sub(holder, 1, 4) ~= 'dl1-') then
    flags = FOREIGN_HOLDER
  end
  if lease == NO_KEY then lease = 0 end  -- released meanwhile: the script is not atomic
  if kind == '' then return {BUSY, lease, time, 0, 0, flags} end

  local ticket, score = owner .. ' ' .. expiry .. ' ' .. kind, old_score or now
  local added = try('ZADD', queue_key, old_score and 'LT' or 'NX', score, ticket)
  if added ~= 1 and added ~= 0 then
    local code = string.match(added.err, '%u+')
    local temporary = string.find('OOM MISCONF NOREPLICAS', code, 1, true)
    return temporary and {BUSY, lease, time, 0, 0, flags} or added
  end

  local place = call('ZRANK', queue_key, ticket) + 1
  if added == 0 then
    score = math.floor(call('ZSCORE', queue_key, ticket))
  elseif old_score then
    flags = flags + TICKET_RESTORED
  elseif place < call('ZCARD', queue_key) then
    -- The clock stood still or went back. A new ticket must still be the last.
    local last = call('ZRANGE', queue_key, '-1', '-1', 'WITHSCORES')[2] + 1
    if last < DLOCKI_EXACT then
      score = string.format('%.0f', last)
      call('ZADD', queue_key, score, ticket)
      place = call('ZCARD', queue_key)
    end
  end

  if try('PUBSUB', 'NUMSUB', 'dlock:' .. string.sub(owner, 5, 20))[2] == 0 then
    flags = flags + NOT_SUBSCRIBED
  end
  -- A new ticket in a busy queue finds an expiry that is less than a second old. Reading
  -- it costs half as much as writing it.
  if lease > DLOCKI_QUEUE_LEASE_MS then
    call('PEXPIRE', queue_key, math.min(lease, DLOCK_EXPIRY_MAX_MS) +
      (DLOCKI_QUEUE_MS - DLOCKI_QUEUE_LEASE_MS))
  elseif place == 1 or added == 0 or call('PTTL', queue_key) < DLOCKI_QUEUE_MS - 1000 then
    call('PEXPIRE', queue_key, '${DLOCKI_QUEUE_MS}')
  end
  if fence_span then  -- the ticket has no room for it, so the hand-off cannot set it
    local keep_fence = include 'shared/keep_fence'
    keep_fence(fence_span)
  end
  return {BUSY, lease, time, score == now and time or score + 0, place, flags}
end

return reply_busy
