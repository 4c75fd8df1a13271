-- For a release in place of a failed delayed release. `adopter` is the id of the factory
-- that had adopted the lock by then, or ''. If that has changed, the lock must stay.
local function has_other_adopter(owner, adopter)
  local adoptions = table.concat(try('ZRANGE', fence_key, '0', '0', 'BYSCORE'), ' ')
  return (string.match(adoptions, string.sub(owner, 5) .. ' (%x+)') or '') ~= adopter
end

return has_other_adopter
