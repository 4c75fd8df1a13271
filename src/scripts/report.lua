-- Tells a lock's holder how far the replicas have come. A release that hands the lock over
-- runs this twice, before and after a WAIT: see net/replicas/proof.h.
-- KEYS: lock, queue, fence. ARGV: the letter of the message. Replies 0.
-- The message is "letter owner fence lease-end master-offset history replica-offset...".
local owner = call('GET', lock_key)
if not owner or string.sub(owner, 1, 4) ~= 'dl1-' then return 0 end

-- The clock comes first, so that a stall of the server makes the lease seem shorter.
local read_clock = include 'shared/read_clock'
local now = read_clock()
local lease, info = call('PTTL', lock_key), call('INFO', 'replication')
local _, offset_at = string.find(info, '\nmaster_repl_offset:', 1, true)
local _, history_at = string.find(info, '\nmaster_replid:', 1, true)
if not now or not offset_at or not history_at then return 0 end

local fence = call('ZSCORE', fence_key, 'f') or 0
local message = ARGV[1] .. ' ' .. owner ..
  string.format(' %.0f %.0f ', fence + 0, now + lease * 1000) ..
  string.match(info, '%d*', offset_at + 1) .. ' ' ..
  string.sub(info, history_at + 1, history_at + DLOCKI_HISTORY_LENGTH)
for offset in string.gmatch(info, ',state=online,offset=(%d+)') do
  message = message .. ' ' .. offset
end
call('PUBLISH', 'dlock:' .. string.sub(owner, 5, 20), message)
return 0
