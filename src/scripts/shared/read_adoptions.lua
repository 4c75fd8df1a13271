-- Returns a map from each adopted owner to the id of the adopter's factory, and its size.
-- It may have owners that no longer hold the lock.
local function read_adoptions()
  local may_call = include 'shared/may_call'
  local members = may_call(true, 'ZRANGE', fence_key, '0', '0') and
    try('ZRANGE', fence_key, '0', '0', 'BYSCORE') or {}
  local adopters, count = {}, 0
  for i = 1, #members do
    local owner, id = string.match(members[i], '^(%S+) (%x+)$')
    if owner then adopters[owner], count = id, count + 1 end
  end
  return adopters, count
end

return read_adoptions
