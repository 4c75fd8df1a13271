-- Reads the id of the server's process, without an entry in ACL LOG if that is denied.
-- ARGV: '1' to try even if the server cannot say whether this user may.
-- Replies with the line of INFO, or with an empty string.
local may_call = include 'shared/may_call'

if not may_call(ARGV[1] == '1', 'INFO', 'server') then return '' end
local info = redis.pcall('INFO', 'server')
return type(info) == 'string' and string.match(info, 'run_id:%x+') or ''
