-- Returns the value of a lock that is shared with this fence, a string of digits.
local function shared_value(fence)
  return 'dl1-' .. string.rep('0', 32 - #fence) .. fence
end

return shared_value
