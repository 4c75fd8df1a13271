-- Returns the strings among `keys`, and rarely other keys too. They are from a SCAN that
-- found `total` keys; `rescan` repeats it with other options. Before Redis 8, SCAN TYPE
-- counts a hit for each key that matches, so TYPE is better for a few keys.
local function strings_among(keys, total, rescan)
  local may_call = include 'shared/may_call'
  local common, may_ask = keys[1], 2 * #keys < total
  if not common then return keys end
  for _, key in ipairs(keys) do
    may_ask = may_ask and may_call(false, 'TYPE', key)
    while string.sub(key, 1, #common) ~= common do common = string.sub(common, 1, -2) end
  end

  local is_string, strings = {}, {}
  if not may_ask then
    local found = rescan(common, 'TYPE', 'string')
    for _, key in ipairs(found or keys) do is_string[key] = true end
  end
  for _, key in ipairs(keys) do
    if is_string[key] or may_ask and call('TYPE', key).ok == 'string' then
      strings[#strings + 1] = key
    end
  end
  return strings
end

return strings_among
