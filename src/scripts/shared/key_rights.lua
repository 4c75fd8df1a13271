-- Returns the functions that tell a search what this user may do with a key.
local function key_rights(helper_of)
  local may_call = include 'shared/may_call'
  local right_test = include 'shared/right_test'

  local function try_key(key)  -- Redis 6.2 can only try
    local exists = try('EXISTS', key)
    return type(exists) ~= 'table' or not string.find(exists.err, 'access at least')
  end
  local may_declare = right_test(function(key) return 'EVAL', '', '1', key end, try_key)
  local may_read =
    right_test(function(key) return 'GETRANGE', key, '0', '0' end, may_declare)
  local may_time = right_test(function(key) return 'PTTL', key end, may_declare)
  local may_size = right_test(function(key) return 'MEMORY', 'USAGE', key end)

  -- clients.lua declares four keys, and one selector must allow them all.
  local function may_describe(key)
    local queue = may_declare(key) and helper_of(key, 'queue')
    return queue and may_declare(queue) and may_call(true, 'EVAL', '', '4', key, queue,
      helper_of(key, 'fence'), helper_of(key, 'label'))
  end

  -- The only lookup that counts as neither hit nor miss. 0: no such key; nil: unknown.
  local function size_of(key)
    return may_size(key) and tonumber(try('MEMORY', 'USAGE', key) or 0) or nil
  end

  return may_declare, may_read, may_time, may_describe, size_of
end

return key_rights
