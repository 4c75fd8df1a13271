-- Returns the functions from a lock's key to the name of a helper key, and back.
local function helper_names(is_cluster)
  -- The same names as in protocol/keys.h. nil: a cluster has them in another slot.
  local function helper_of(key, name)
    if string.find(key, '^[^{]*{[^}]+}') then return key .. ':dlock:' .. name end
    if not (is_cluster and string.find(key, '}')) then return '{' .. key .. '}:' .. name end
  end

  -- Returns the key whose queue or fence has this name.
  local function lock_of(name)
    local key = string.byte(name, -6) == 58 and  -- 58 is the colon
      string.find(name, ':[qf][ue][en][uc]e', -6) and
      (string.match(name, '^(.+):dlock:%l+$') or string.match(name, '^{(.+)}:'))
    return key and helper_of(key, string.sub(name, -5)) == name and key
  end

  return helper_of, lock_of
end

return helper_names
