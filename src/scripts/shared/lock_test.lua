-- Returns a function that says whether a string is a lock with an expiry, and whether that
-- function also takes keys of other types. Reading a value counts as a use of its key, and
-- misleads eviction. So unless `is_untouched`, tests that do not count come first.
local function lock_test(is_untouched)
  local may_call = include 'shared/may_call'
  local function expires(key) return call('PTTL', key) >= 0 end
  local function has_owner(key)
    local value = call('GETRANGE', key, '0', '${DLOCKI_OWNER_LENGTH}') or ''
    return #value == DLOCKI_OWNER_LENGTH and string.find(value, '^dl1%-%x+$')
  end
  if is_untouched then return function(key) return has_owner(key) and expires(key) end end

  local tests = {expires}
  local function add_test(name, word, passes)
    local may_all = may_call(false, name, word, '')
    tests[#tests + 1] = function(key)
      return not (may_all or may_call(false, name, word, key)) or
        passes(call(name, word, key) or 0, #key)
    end
    return may_all
  end
  -- Redis 7.0 always embeds an owner, and adds 34 bytes or more. Later versions vary.
  local is_7_0 = redis.acl_check_cmd and (redis['REDIS_VERSION_NUM'] or 0x70200) < 0x70200
  local least = is_7_0 and DLOCKI_OWNER_LENGTH + 34 or 0
  local takes_any_type =
    is_7_0 and add_test('OBJECT', 'ENCODING', function(is) return is == 'embstr' end)
  add_test('MEMORY', 'USAGE', function(size, length)
    return size >= length + least and size < 2 * length + 160
  end)
  return function(key)
    for i = 1, #tests do
      local test = tests[i]
      if not test(key) then  -- the next key is likely to fail the same test
        tests[i], tests[1] = tests[1], test
        return false
      end
    end
    return has_owner(key)
  end, takes_any_type
end

return lock_test
