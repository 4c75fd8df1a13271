-- A snapshot may be from the time when this holder still waited. A second grant to that
-- ticket would replace the holder's lease and seat.
local function remove_ticket(owner)
  for _, ticket in ipairs(try('ZRANGE', queue_key, '0', '-1')) do
    if string.sub(ticket, 1, #owner) == owner then call('ZREM', queue_key, ticket) end
  end
end

return remove_ticket
