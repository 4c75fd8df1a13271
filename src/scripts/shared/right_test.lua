-- Returns a function that says whether this user may run a command on a key. It asks for
-- the very command, because each selector of an ACL has its own commands and keys.
-- `words` returns the command for a key. `unknown` is a function for servers before 7.0.
local function right_test(words, unknown)
  local may_call = include 'shared/may_call'
  local test = not redis.acl_check_cmd and unknown or
    function(key) return may_call(false, words(key)) end
  local may_all = test('')
  return function(key) return may_all or test(key) end
end

return right_test
