-- Returns an error reply on a replica, which may lack a lock that is held.
-- Without INFO, a replica shows by rejecting a write. This one changes nothing.
local function replica_error()
  local may_call = include 'shared/may_call'
  local role = may_call(false, 'INFO', 'replication') and try('INFO', 'replication')
  if type(role) ~= 'string' then
    role = may_call(true, 'ZREM', queue_key, '') and try('ZREM', queue_key, '')
    role = type(role) == 'table' and role.err or ''
  end
  return (string.find(role, 'role:slave') or string.find(role, 'READONLY')) and
    {err = 'READONLY This server is a replica.'}
end

return replica_error
