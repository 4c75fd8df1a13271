-- If the server may be younger than `age` ms, returns the earliest time at which it can
-- have started: it counts whole seconds. A server that does not tell its age is old.
local function started_at(age, now)
  local may_call = include 'shared/may_call'
  local info = now and may_call(true, 'INFO', 'server') and try('INFO', 'server')
  local uptime = type(info) == 'string' and string.match(info, 'uptime_in_seconds:(%d+)')
  if not uptime then return nil end

  local earliest = (math.floor(now / 1000000) - uptime) * 1000000
  return now - earliest < (age + 1000) * 1000 and earliest
end

return started_at
