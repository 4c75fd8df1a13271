-- INFO replication for a plain URL. Some proxies hang up on INFO, but pass a script.
-- KEYS: none, or a lock; it only selects the server.
-- Replies with an empty string if this user may not count the replicas, or wait for them.
local may_call = include 'shared/may_call'

local may = may_call(true, 'INFO', 'replication') and may_call(true, 'WAIT', '1', '1')
local info = may and redis.pcall('INFO', 'replication')
return type(info) == 'string' and info or ''
