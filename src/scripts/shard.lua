-- Replies with a text that differs between servers: the run id, or without the right to
-- INFO a digest of where Lua is in memory. KEYS: none, or one that only guides a proxy.
local function run_id(ARGV)  -- luacheck: no unused args
  include 'run_id'
end

local id = run_id({})
if id == '' and redis.sha1hex then id = redis.sha1hex(tostring(redis)) end
return {id}
