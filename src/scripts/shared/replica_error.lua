-- Returns an error reply on a replica, which may lack a lock that is held. Every script
-- calls this before it says that a lock is free or not held.
-- Without INFO, a replica shows by rejecting a write. This one removes a member that no
-- set has. It prefers the queue, because WRONGTYPE would count in INFO errorstats.
local function replica_error()
  local may_call = include 'shared/may_call'
  local role = may_call(false, 'INFO', 'replication') and try('INFO', 'replication')
  if type(role) ~= 'string' then
    local key = fence_key and queue_key or lock_key  -- an extend may declare no queue
    pcall(redis.set_repl, redis['REPL_NONE'])  -- else 6.2 replicates MULTI, EXEC
    role = may_call(true, 'ZREM', key, '') and try('ZREM', key, 'dlock: is this a master?')
    role = type(role) == 'table' and role.err or ''
    pcall(redis.set_repl, redis['REPL_ALL'])
  end
  return (string.find(role, 'role:slave') or string.find(role, 'READONLY')) and
    {err = 'READONLY This server is a replica.'}
end

return replica_error
