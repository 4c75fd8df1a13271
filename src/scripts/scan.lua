-- Searches a part of the server's keys for held locks. It has no KEYS, because it finds
-- them. ARGV: a pattern, the cursor of SCAN, and the length of the longest key.
-- Replies {next cursor, key, ...} with percent codes for control bytes and '%'; or
-- {'denied'}. Keys that this user may not read are left out.
local pattern, cursor, longest = ARGV[1], ARGV[2], ARGV[3] + 0

local found = try('SCAN', cursor, 'MATCH', pattern, 'COUNT', '${DLOCKI_SCAN_COUNT}')
if found.err then return {'denied'} end

-- The same names as in protocol/keys.h.
local function helper_of(key, name)
  return string.find(key, '^[^{]*{[^}]+}') and key .. ':dlock:' .. name or
    '{' .. key .. '}:' .. name
end

-- Reading a value counts as a use of its key, and would mislead eviction. So data without
-- an expiry is not read. Another library's lock shows only by its queue.
local function is_lock(key)
  local lease = try('PTTL', key)
  if lease == NO_EXPIRY then
    if try('EXISTS', helper_of(key, 'fence'), helper_of(key, 'queue')) == 0 then
      return false
    end
  elseif type(lease) ~= 'number' then
    return false
  end
  local value = try('GETRANGE', key, '0', '${DLOCKI_OWNER_LENGTH}')
  if type(value) ~= 'string' then return false end
  return #value == DLOCKI_OWNER_LENGTH and string.find(value, '^dl1%-%x+$') or
    try('EXISTS', helper_of(key, 'queue')) == 1
end

local function coded(byte)
  return string.format('%%%02x', string.byte(byte))
end

local reply, keys = {found[1] .. ''}, found[2]
for i = 1, #keys do
  local key = keys[i]
  if #key <= longest and is_lock(key) then
    reply[#reply + 1] = string.gsub(key, '[%c%%]', coded)
  end
end
return reply
