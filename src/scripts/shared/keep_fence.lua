-- Makes fence_key last for at least `span`, plus the time that its fence is `ahead` of the
-- clock. It never shortens the expiry, on which another client may rely.
-- A waiter sets its own span when it queues. If there was no key then, the hand-off of
-- `handed_lease` keeps the new key for a day or ten leases.
local function keep_fence(span, ahead, handed_lease)
  local left = tonumber(try('PTTL', fence_key)) or NO_EXPIRY
  if left == NO_EXPIRY and handed_lease then
    span = math.max(DLOCKI_FENCE_MS, 10 * handed_lease)
  end
  if ahead then span = span + ahead end
  if left < span + 0 then try('PEXPIRE', fence_key, span) end
end

return keep_fence
