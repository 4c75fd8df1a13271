-- Returns the label in "owner label", or '' unless this holder wrote it.
local function label_of(holder, stored)
  if type(stored) ~= 'string' then return '' end
  if string.sub(stored, 1, #holder + 1) ~= holder .. ' ' then return '' end
  return string.sub(stored, #holder + 2, #holder + 1 + TEXT_MAX)
end

return label_of
