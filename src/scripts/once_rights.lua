-- May this user read the keys of a job? To name a forbidden key in KEYS would be an entry
-- in ACL LOG. KEYS: lock. ARGV: the names of the latest job and of the job's record.
-- Replies 'no', or 'yes' if it may or if the server cannot say.
local may_call = include 'shared/may_call'

return may_call(true, 'EVAL', '', '2', ARGV[1], ARGV[2]) and 'yes' or 'no'
