-- Stores a sharer's label. A hash from seats to labels replaces the string that a single
-- holder has left. The caller sets its expiry.
local function label_seat(label_key, seat, owner, label)
  if type(try('GET', label_key)) == 'string' then try('DEL', label_key) end
  try('HSET', label_key, seat, owner .. ' ' .. label)
end

return label_seat
