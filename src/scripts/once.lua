-- Extends an exclusive lock, and then counts an attempt at a job, or records it as done.
-- KEYS: lock, queue, fence, the running job, the job's record; label if there is one.
-- ARGV: as for extend, but the fourth is 'begin MS' or 'finish MS': how long to remember.
-- Replies {JOB, the attempt or 0 for done}, or as extend if the lock is not held.
-- Without ARGV it only reads, and replies {1 if done or else 0, the running job or ''}.
-- A record is "done" or "attempts owner", and the running job is "owner attempt id".
-- The extend has written, so a full server allows the rest, and WAIT covers a repetition.
local owner, running_key, record_key = ARGV[1], KEYS[4], KEYS[5]
if not owner then
  return {call('GET', record_key) == 'done' and 1 or 0, call('GET', running_key) or ''}
end

local function extend()
  include 'extend'
end
local held = extend()
if held ~= 1 then return held end

local verb, span = string.match(ARGV[4], '(%l+) (%d+)')
if verb == 'finish' then
  call('DEL', running_key, record_key)
  if span ~= '0' then call('SET', record_key, 'done', 'PX', span) end
  return {JOB, 0}
end

local record = call('GET', record_key) or '0 '
if record == 'done' then return {JOB, 0} end
local before, last = string.match(record, '^(%d+) (.*)')
if not before then return {err = 'WRONGTYPE The record of this job holds other data.'} end
local attempt = math.min(before + (last == owner and 0 or 1), ATTEMPT_MAX)
local id = string.sub(record_key, #running_key + 2)
span = span + math.max(call('PTTL', lock_key), 0)
call('SET', running_key, owner .. ' ' .. attempt .. ' ' .. id, 'PX', span)
call('SET', record_key, attempt .. ' ' .. owner, 'PX', span)
return {JOB, attempt}
