-- Returns a popped ticket to its place. If it was the only one, the queue has been
-- deleted meanwhile, and needs a new expiry.
local function put_back(ticket, score)
  if type(score) == 'number' then score = string.format('%.17g', score) end
  try('ZADD', queue_key, score, ticket)
  if try('PTTL', queue_key) == NO_EXPIRY then
    try('PEXPIRE', queue_key, '${DLOCKI_QUEUE_MS}')
  end
end

return put_back
