-- The beginning of every script. These are the only variables that the files share, and
-- they never change.
--
-- lock_key   The holder's owner. While the lock is shared: "dl1-", 16 zeros and the
--            common fence, and it expires with the longest lease.
-- queue_key  A sorted set of tickets; see parse_ticket.lua.
-- fence_key  A sorted set. Negative scores count only while the lock is shared:
--              f                        the last fence
--              b, s                     the mark of a break; see leave_mark.lua
--              a sharer's owner         minus the end of its lease: longest first
--              that owner without dl1-  its seat minus DLOCKI_SEATS
--              an owner, ' ', an id     0: the factory with this id has adopted it
--
-- A script that fails half-way must not leave the lock held. So lock_key is set last
-- or deleted again, and commands that may fail while it is held use `try`, which returns
-- {err = text}.
-- A lock_key that the script has seen free (`is_free`) is set with NX. That fails only on
-- a server whose scripts are not atomic, if another client was faster.
-- There is no shebang line, because a server that is out of memory rejects such scripts.
--
-- Times are in microseconds, and durations in milliseconds. All stay below 2^53, where
-- Lua's integers are exact. Numbers stay strings where possible, because Redis formats
-- Lua numbers slowly; `text + 0` is the cheapest conversion. A score needs math.floor
-- instead: Lua 5.4 may read it as a float, which is not valid in a command or a reply.
local KEYS, ARGV, redis = KEYS, ARGV, redis  -- globals are slower
local lock_key, queue_key, fence_key = KEYS[1], KEYS[2], KEYS[3]
local call, try = redis.call, redis.pcall
