-- May a client have the lock besides `count` sharers? Its `limit` is the most holders
-- that it accepts: '' for any number, and nil if it wants the lock alone.
local function fits(count, limit)
  return count == 0 or limit and (limit == '' or count < limit + 0)
end

return fits
