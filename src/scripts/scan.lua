-- Searches a part of the server's keys for held locks. It has no KEYS, because it finds
-- them. ARGV: a literal prefix joined to a pattern, and these words in one string:
--   the lengths of the longest key and of the prefix; the number of a cluster's masters,
--   or 0; the way to read (SCAN_ASKS and so on); the number of probes wanted; the cursor.
-- Replies with one word: offer, denied, long or moving. Or with lines, in which keys have
-- no prefix, and percent codes for control bytes and '%':
--   cursor       'x' once done
--   'k' .. key   a lock
--   'p' .. key   a probe: a key that this user may give to shard.lua
--   'h' .. what  the ACL hides something: HIDES_MAYBE or HIDES_REQUESTED
-- Only the keys that this user may not use are left out. Any other error is a failure.
local may_call = include 'shared/may_call'
local helper_names = include 'shared/helper_names'
local key_rights = include 'shared/key_rights'
local locks_among = include 'shared/locks_among'
local longest, prefix_length, masters, way, probes, cursor =
  string.match(ARGV[2], '(%d+) (%d+) (%d+) (%d+) (%d+) (%S+)')
if way + 0 == SCAN_ASKS and may_call(false, 'CLIENT', 'NO-TOUCH', 'ON') then
  return {'offer'}
end

local function literal(text) return (string.gsub(text, '[*?[\\]', '\\%0')) end
local prefix = string.sub(ARGV[1], 1, prefix_length + 0)
local given = string.sub(ARGV[1], prefix_length + 1)
local pattern = literal(prefix) .. given
local stem = prefix .. string.match(given, '^[^*?[\\]*')  -- of all requested keys
local is_cluster, is_whole, reply = masters ~= '0', pattern == '*', {''}
local hides, own_lock = 0, nil
local helper_of, lock_of = helper_names(is_cluster)
local may_declare, may_read, may_time, may_describe, size_of = key_rights(helper_of)

-- Without a stem, the request is for the keys that this user could lock.
local function note_hidden(key)
  local is_requested = stem ~= '' or may_declare(key) and may_call(true, 'ZPOPMIN', key)
  hides = math.max(hides, is_requested and HIDES_REQUESTED or HIDES_MAYBE)
end

local function may_examine(key)
  if may_read(key) and may_time(key) then return true end
  if stem ~= '' or redis.acl_check_cmd and may_describe(key) then note_hidden(key) end
end

-- Another library's lock shows only by its queue, and a lock that never expires only by
-- its fence. The queue counts twice.
local function has_helpers(key)
  local queue, fence = helper_of(key, 'queue'), helper_of(key, 'fence')
  if not queue or size_of(queue) == 0 and size_of(fence) == 0 then return false end
  local score = may_describe(key) and call('EXISTS', queue, queue, fence) or 0
  local lease = score > 0 and call('PTTL', key)
  return lease == NO_EXPIRY or score > 1 and lease ~= NO_KEY
end

local function add_line(letter, key)
  reply[#reply + 1] = letter .. string.gsub(string.sub(key, prefix_length + 1), '[%c%%]',
    function(byte) return string.format('%%%02x', string.byte(byte)) end)
end

local function add_lock(key)
  if key == prefix then return end  -- the prefix alone is no key of this factory
  if helper_of(key, 'queue') and not may_describe(key) then return note_hidden(key) end
  if #key > longest + 0 then error('long', 0) end
  own_lock = key
  add_line('k', key)
end

-- The endings differ in many bits, so that any hash spreads them over the shards.
local function add_probes(start)
  local before = #reply
  for i = 1, probes + 0 do
    local key = start .. i * 40503
    if #key > longest + 0 or not may_declare(key) then break end
    add_line('p', key)
  end
  return #reply > before
end

-- Returns the keys, and the next cursor.
local function scan(...)
  local found = try('SCAN', cursor, 'COUNT', '${DLOCKI_SCAN_COUNT}', 'MATCH', ...)
  if found.err then error('denied', 0) end
  return found[2], found[1] .. '' == '0' and 'x' or found[1] .. ''
end

-- With another next cursor, it has covered another part of the keys. Servers that are not
-- Redis 7 may tie a cursor to its pattern.
local function rescan(start, ...)
  local keys, next_cursor =
    scan(redis.acl_check_cmd and literal(start) .. '*' or pattern, ...)
  return next_cursor == reply[1] and keys
end

-- A pattern leaves out the helper keys, so they are then looked up for each key.
local function find_locks(names)
  local keys, is_added = {}, {}
  for i = 1, #names do
    if may_examine(names[i]) then keys[#keys + 1] = names[i] end
  end
  local is_untouched = way + 0 == SCAN_UNTOUCHED
  for _, key in ipairs(locks_among(keys, size_of, is_untouched, #names, rescan)) do
    add_lock(key)
    is_added[key] = true
  end

  for _, key in ipairs(is_whole and names or keys) do
    if is_whole then key = lock_of(key) end
    if key and not is_added[key] and may_examine(key) and has_helpers(key) then
      add_lock(key)
    end
  end
end

local function search()
  local names, next_cursor = scan(pattern)
  reply[1] = next_cursor
  -- The pattern stands for the keys that do not exist yet.
  if stem ~= '' and helper_of(ARGV[1], 'queue') and not may_describe(ARGV[1]) then
    hides = HIDES_MAYBE
  end
  find_locks(names)
  if not add_probes(stem) and own_lock then add_probes(own_lock) end
  if hides > 0 then reply[#reply + 1] = 'h' .. hides end

  -- A key can move to a master that was searched already, or that is not in the map.
  local nodes = is_cluster and (cursor == '0' or next_cursor == 'x') and
    may_call(false, 'CLUSTER', 'NODES') and try('CLUSTER', 'NODES')
  if type(nodes) == 'string' and (string.find(nodes, ' %[%d+%-[<>]') or
    select(2, string.gsub(nodes, 'connected %d', '')) > masters + 0) then
    error('moving', 0)
  end
end

local has_searched, why = pcall(search)
if has_searched then return reply end
why = type(why) == 'table' and why.err or why
if string.find(why, 'non local key') then return {'moving'} end
return string.find(why, '^%l+$') and {why} or {err = why}
