-- Returns those of `keys` that are locks with an expiry. The tests that harm a cache least
-- come first: `size_of` leaves no trace, each other lookup counts as a hit, and unless
-- `is_untouched`, reading a value counts as a use of its key, and misleads eviction.
-- `total` and `rescan` are for strings_among.
local function locks_among(keys, size_of, is_untouched, total, rescan)
  local may_call = include 'shared/may_call'
  local strings_among = include 'shared/strings_among'
  local function keep(passes)
    local passed = {}
    for i = 1, #keys do
      if passes(keys[i]) then passed[#passed + 1] = keys[i] end
    end
    keys = passed
  end

  -- Redis 7.0 always embeds an owner, and adds 34 bytes or more. Later versions vary.
  -- The allocator rounds a long key up by at most a quarter.
  local is_7_0 = redis.acl_check_cmd and (redis['REDIS_VERSION_NUM'] or 0x70200) < 0x70200
  local least = DLOCKI_OWNER_LENGTH + (is_7_0 and 34 or 8)
  local function has_size(key)
    local size = size_of(key)
    return not size or size >= #key + least and size < 1.25 * #key + 136
  end

  local are_strings = is_7_0
  local function is_embedded(key)
    local may_ask = may_call(false, 'OBJECT', 'ENCODING', key)
    are_strings = are_strings and may_ask
    return not may_ask or call('OBJECT', 'ENCODING', key) == 'embstr'
  end
  local function expires(key) return call('PTTL', key) >= 0 end
  local function has_owner(key)
    local value = try('GETRANGE', key, '0', '${DLOCKI_OWNER_LENGTH}') or ''
    if value.err and not string.find(value.err, 'WRONGTYPE') then error(value.err, 0) end
    return #value == DLOCKI_OWNER_LENGTH and string.find(value, '^dl1%-%x+$')
  end

  keep(has_size)
  if is_7_0 then keep(is_embedded) end
  if not are_strings then keys = strings_among(keys, total, rescan) end
  keep(is_untouched and has_owner or expires)
  keep(is_untouched and expires or has_owner)
  return keys
end

return locks_among
