-- Searches a part of the server's keys for held locks. It has no KEYS, because it finds
-- them. ARGV: a literal prefix joined to a pattern, and these words in one string:
--   the lengths of the longest key and of the prefix; the number of a cluster's masters,
--   or 0; the way to read (SCAN_ASKS and so on); the cursors for locks and for helper
--   keys, 'x' once done.
-- Replies {both cursors, 'k' .. key, ...} without the prefix, and with percent codes for
-- control bytes and '%'; or with one word: offer, denied, long or moving.
-- Only the keys that this user may not use are left out. Any other error is a failure.
local may_call = include 'shared/may_call'
local lock_test = include 'shared/lock_test'
local longest, prefix_length, masters, way, cursor, helper_cursor =
  string.match(ARGV[2], '(%d+) (%d+) (%d+) (%d+) (%S+) (%S+)')
local prefix = string.sub(ARGV[1], 1, prefix_length)
local pattern = string.gsub(prefix, '[*?[\\]', '\\%0') ..
  string.sub(ARGV[1], prefix_length + 1)
local is_cluster, is_whole, reply = masters ~= '0', pattern == '*', {''}
if way + 0 == SCAN_ASKS and may_call(false, 'CLIENT', 'NO-TOUCH', 'ON') then
  return {'offer'}
end

-- Either command tests the key. A user who lacks the other one must get its error.
local function may_use(key)
  if redis.acl_check_cmd then
    return may_call(true, 'GETRANGE', key, '0', '0') or
      may_call(true, 'EVAL', '', '1', key)
  end
  local exists = try('EXISTS', key)  -- Redis 6.2 can only try
  return type(exists) ~= 'table' or not string.find(exists.err, 'access at least')
end
local may_use_all = may_use('')

-- The same names as in protocol/keys.h. nil: a cluster has them in another slot.
local function helper_of(key, name)
  if string.find(key, '^[^{]*{[^}]+}') then return key .. ':dlock:' .. name end
  if not (is_cluster and string.find(key, '}')) then return '{' .. key .. '}:' .. name end
end

-- Another library's lock shows only by its queue, and a lock that never expires only by
-- its fence. The queue counts twice.
local function has_helpers(key)
  local queue, fence = helper_of(key, 'queue'), helper_of(key, 'fence')
  local score = queue and (may_use_all or may_use(queue) and may_use(fence)) and
    call('EXISTS', queue, queue, fence) or 0
  local lease = score > 0 and call('PTTL', key)
  return lease == NO_EXPIRY or score > 1 and lease ~= NO_KEY
end

local function add(key)
  if #key > longest + 0 then error('long', 0) end
  key = string.sub(key, prefix_length + 1)
  if key == '' then return end  -- the prefix alone is no key of this factory
  reply[#reply + 1] = 'k' .. string.gsub(key, '[%c%%]', function(byte)
    return string.format('%%%02x', string.byte(byte))
  end)
end

-- Returns the keys, and the next cursor.
local function scan(from, ...)
  if from == 'x' then return {}, from end
  local found = try('SCAN', from, 'COUNT', '${DLOCKI_SCAN_COUNT}', ...)
  if found.err then error('denied', 0) end
  return found[2], found[1] .. '' == '0' and 'x' or found[1] .. ''
end

-- A second SCAN for helper keys is cheaper than a lookup for each key, but cannot apply a
-- pattern. If the test takes keys of any type, one SCAN serves for both.
local function search()
  local suffix = ':[qf][ue][en][uc]e'  -- queue or fence
  local keys, next_cursor, names
  local is_lock, takes_any_type = lock_test(way + 0 == SCAN_UNTOUCHED)
  if is_whole and takes_any_type then
    keys, next_cursor = scan(cursor)
    names, helper_cursor = keys, next_cursor
  else
    keys, next_cursor = scan(cursor, 'MATCH', pattern, 'TYPE', 'string')
    names, helper_cursor =
      scan(is_whole and helper_cursor or 'x', 'MATCH', '*' .. suffix, 'TYPE', 'zset')
  end
  for i = 1, #keys do
    local key = keys[i]
    if (may_use_all or may_use(key)) and
      (is_lock(key) or not is_whole and has_helpers(key)) then
      add(key)
    end
  end
  local byte, find, match = string.byte, string.find, string.match
  for i = 1, #names do
    local name = names[i]
    local key = byte(name, -6) == 58 and find(name, suffix, -6) and  -- 58 is the colon
      (match(name, '^(.+):dlock:%l+$') or match(name, '^{(.+)}:'))
    if key and helper_of(key, string.sub(name, -5)) == name and
      (may_use_all or may_use(key)) and has_helpers(key) then
      add(key)
    end
  end
  reply[1] = next_cursor .. ' ' .. helper_cursor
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
