-- Extends an exclusive lock, and then changes the record of a job.
-- KEYS: lock, queue, fence, the latest job, the job's record; label if there is one.
-- ARGV: as for extend, but the fourth is 'VERB MS', with the time to remember:
--   begin   counts an attempt
--   keep    renews the record of this owner's attempt, and replies as extend
--   finish  records the job as done, or forgets it if the time is 0
--   settle  the same without the lock, if the record names this owner; else replies 0
-- Replies {JOB, the attempt or 0 for done}, or as extend if the lock is not held.
-- Without ARGV it only reads, and replies {state, the latest job or ''}. The state is
-- 'none', 'done', 'running ATTEMPT' or 'failed ATTEMPTS'.
-- A record is "done" or "attempts owner". The latest job is "owner attempt id", or
-- "done 0 id".
-- Each verb first writes without needing memory. So a full server allows the rest, and
-- WAIT covers a repetition.
local owner, latest_key, record_key = ARGV[1], KEYS[4], KEYS[5]
local id = string.sub(record_key, #latest_key + 2)

-- A key of another type must not make a renewal or a finish fail.
local function match(key, pattern)
  local value = try('GET', key)
  return string.match(type(value) == 'string' and value or '', pattern)
end
local is_done = match(record_key, '^done$')
local before, last = match(record_key, '^(%d+) (.*)')
local latest_id = match(latest_key, '^%S+ %d+ (.*)')

if not owner then
  local replica_error = include 'shared/replica_error'
  local state = is_done or 'none'
  if before then
    state = (try('GET', lock_key) == last and 'running ' or 'failed ') .. before
  end
  return replica_error() or {state, call('GET', latest_key) or ''}
end

local verb, span = string.match(ARGV[4], '(%l+) (%d+)')

-- While a slot moves, a key that was deleted cannot be set again. So this overwrites.
local function finish(is_latest)
  if span == '0' then
    call('DEL', record_key)
    if latest_id == id then call('DEL', latest_key) end
  else
    call('SET', record_key, 'done', 'PX', span)
    if is_latest then call('SET', latest_key, 'done 0 ' .. id, 'PX', span) end
  end
  return {JOB, 0}
end

if verb == 'settle' then
  local replica_error = include 'shared/replica_error'
  if last ~= owner and not is_done then return replica_error() or 0 end
  local left = call('PTTL', record_key)
  if left > 0 then call('PEXPIRE', record_key, left) end
  if is_done then return {JOB, 0} end
  return finish(latest_id == id or not latest_id)
end

local function extend()
  include 'extend'
end
local held = extend()
if held ~= 1 then return held end

if verb == 'finish' then return finish(true) end

span = span + math.max(call('PTTL', lock_key), 0)
if verb == 'keep' then
  if last ~= owner then return 1 end
  try('PEXPIRE', record_key, span)
  if latest_id == id then try('PEXPIRE', latest_key, span) end
  return 1
end

if is_done then  -- a record that version 0.6 has stored has no latest job
  local left = call('PTTL', record_key)
  if left > 0 then call('SET', latest_key, 'done 0 ' .. id, 'PX', left, 'NX') end
  return {JOB, 0}
end

if not before and call('GET', record_key) then
  return {err = 'WRONGTYPE The record of this job holds other data.'}
end
local attempt = math.min((before or 0) + (last == owner and 0 or 1), ATTEMPT_MAX)
call('SET', latest_key, owner .. ' ' .. attempt .. ' ' .. id, 'PX', span)
call('SET', record_key, attempt .. ' ' .. owner, 'PX', span)
return {JOB, attempt}
