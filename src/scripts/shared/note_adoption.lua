-- Records for `span` that the factory `id` now has this owner, and removes the outdated
-- adoptions. A failure must not stop the adoption.
local function note_adoption(owner, id, span, is_shared)
  local read_adoptions = include 'shared/read_adoptions'
  local keep_fence = include 'shared/keep_fence'
  for other, adopter in pairs((read_adoptions())) do
    local still_holds = is_shared and other ~= owner and try('ZSCORE', fence_key, other)
    if not still_holds then try('ZREM', fence_key, other .. ' ' .. adopter) end
  end

  local is_own = string.sub(owner, 5, 20) == id
  if not is_own and try('ZADD', fence_key, '0', owner .. ' ' .. id) == 1 then
    keep_fence(span)
  end
end

return note_adoption
