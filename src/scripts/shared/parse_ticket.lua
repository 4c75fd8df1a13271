-- A ticket is "owner expiry kind". The kind is g (alone, with a fence), n (alone,
-- without), s (a reader) or s5 (one of at most 5). Later versions may add kinds.
-- Returns the owner, the expiry, the kind if it is one of these, and a sharer's limit
-- (see fits.lua). Returns nil if the ticket is malformed.
local function parse_ticket(ticket)
  local owner, expiry, kind = string.match(ticket, '^(dl1%-%x+) (%d+) (%l%d*)$')
  if not owner or #owner ~= DLOCKI_OWNER_LENGTH then return nil end
  local length = expiry + 0
  if length < 1 or length > DLOCK_EXPIRY_MAX_MS then return nil end
  if kind == 'g' or kind == 'n' then return owner, expiry, kind end
  local limit = string.match(kind, '^s(%d*)')
  return owner, expiry, limit and kind, limit
end

return parse_ticket
