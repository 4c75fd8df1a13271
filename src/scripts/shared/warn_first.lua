-- Sends the first live waiter a hint, so that it asks and learns how long a lease lasts.
-- A script calls this when a lease has become shorter, or another waiter has become first.
--   due        the time until the first lease ends, as PTTL would give it; nil: no news
--   is_shared  other leases may last longer
--   caller     the owner that is asking, if any; it learns the lease from its reply
--   gap        the rank of the ticket that was removed, if that is the only news
-- A waiter checks by itself after DLOCKI_LOOK_MS, or after the lease that it wants. It
-- gets no hint if that is at most DLOCKI_LATE_MS too late.
-- A hint only saves time, so this never fails. From Redis 7 on, ACL LOG gets no entry.
local function warn_first(due, is_shared, caller, gap)
  if not due or due == NO_EXPIRY or due + DLOCKI_LATE_MS >= DLOCKI_LOOK_MS then return end
  local may_call = include 'shared/may_call'
  local function attempt(...) return may_call(true, ...) and try(...) or {} end

  -- Dead tickets stay, as their inboxes may be reconnecting, so each waiter that leaves
  -- would pass them again. But only a waiter after the gap can have become first. So skip
  -- from the front to the ticket just ahead of the gap, which ends the search if it lives.
  local skip = math.max((gap or 0) - 1 - FRONT_TICKETS, 0)
  for i = 0, DLOCKI_DEAD_ASK do
    local place = (i < FRONT_TICKETS and i or i + skip) .. ''
    local ticket = attempt('ZRANGE', queue_key, place, place)[1]
    if not ticket then return end

    -- parse_ticket would make the text of every script much longer.
    local owner, expiry, kind = string.match(ticket, '^(dl1%-%x+) (%d+) (%l)')
    local inbox = owner and 'dlock:' .. string.sub(owner, 5, 20)
    if owner and owner == caller then return end

    if inbox and attempt('PUBSUB', 'NUMSUB', inbox)[2] ~= 0 then
      if is_shared and kind ~= 's' then due = tonumber(try('PTTL', lock_key)) or due end
      local is_late = due + DLOCKI_LATE_MS < math.min(expiry + 0, DLOCKI_LOOK_MS)
      return is_late and attempt('PUBLISH', inbox, 'h ' .. lock_key)
    end
  end
end

return warn_first
