-- May this user run the command? A denied one would be an entry in ACL LOG, even if its
-- error is caught. Before Redis 7 a script cannot ask, and the answer is `unknown`.
local function may_call(unknown, ...)
  if not redis.acl_check_cmd then return unknown end
  local exists, may = pcall(redis.acl_check_cmd, ...)
  return exists and may
end

return may_call
