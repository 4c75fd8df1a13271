-- Can the server evict keys? It asks without an entry in ACL LOG if INFO is denied.
-- KEYS: lock, queue, fence, label; they only select the server.
-- ARGV: '1' to try even if the server cannot say whether this user may.
-- Replies with the policy; or with an empty string if it evicts nothing, or is unknown.
local may_call = include 'shared/may_call'

local info = may_call(ARGV[1] == '1', 'INFO', 'memory') and try('INFO', 'memory')
if type(info) ~= 'string' or string.find(info, 'maxmemory:0%s') then return '' end
local policy = string.match(info, 'maxmemory_policy:([%w-]+)')
return policy ~= 'noeviction' and policy or ''
