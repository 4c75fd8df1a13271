-- The reply to a release whose owner has neither the lock nor a ticket: 0, or an error if
-- the ticket could not be removed. In place of 0, a repeated release can get the reply of
-- find_later_grant.lua.
local function reply_not_held(removed, has_stepped_out, own_fence, read_clock)
  if type(removed) == 'table' then return removed end
  if has_stepped_out then return 0 end  -- then ZREM is proof enough of a master

  local replica_error = include 'shared/replica_error'
  local find_later_grant = include 'shared/find_later_grant'
  return replica_error() or own_fence and find_later_grant(own_fence, read_clock) or 0
end

return reply_not_held
