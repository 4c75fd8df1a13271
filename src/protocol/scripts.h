/* The Lua scripts. K is the lock's key, Q its queue, F its fence. A script that fails half-way must
 * not leave the lock held, so K is set last, and commands that may fail while it is held use `try`
 * (redis.pcall). There is no shebang line, because a server that is out of memory rejects such
 * scripts outright. Times are the server's TIME in microseconds. All numbers stay below 2^53, where
 * Lua's integers are exact.
 *
 * A script blocks the server, so it makes as few calls as possible. Shared code is a C macro,
 * because a Lua function would cost a closure. Numbers are passed to commands as strings where
 * possible, because Redis formats Lua numbers slowly.
 *
 * Q is a sorted set of tickets: "owner expiry kind". The kind is g (alone, with a fence),
 * n (alone, without), s (a reader) or s5 (one of at most 5). Other kinds are reserved for later
 * versions: such a waiter is only notified that K is free, and must ask again.
 *
 * A shared K holds "dl1-", 16 zeros and the common fence, and expires with the longest lease.
 * F is a sorted set. Its negative scores mean something only while K is shared:
 *     member                    score
 *     a sharer's owner          minus the end of its lease, so the longest lease comes first
 *     that owner without dl1-   its seat minus DLOCKI_SEATS
 *     f                         the last fence
 * In the scripts, `common` is the common fence, and `count` the number of sharers: 0 if K is free,
 * or is the script's to give away.
 *
 *   NOW     Sets `stamp` to the time, as a string; nil if TIME fails.
 *   RAISE   Sets `fence` to max(clock, stored fence + 1), so that it grows even if the stored
 *           fence was lost. That takes one ZADD, unless the stored fence is ahead of the clock. On
 *           failure `fence` is nil and `fault` is the reply. F expires after a day or ten leases,
 *           whichever is longer, plus the time that the clock needs to catch up with the fence.
 *   COUNT   Removes the sharers whose leases have ended, and sets `count`, or else `fault`.
 *   KEEP    Makes F outlive a lease.
 *   SHARE   Adds the sharer `o` with the lease `px` and the limit `most`. Sets `seat`, and `fault`
 *           if it fails. The lowest free seat is found by bisection. It is at most `count`, and at
 *           most `freed`, the seat that this script has just released, which is the first guess.
 *   SERVE   Pops tickets, starting with `popped`, and grants the lock to live waiters as long as
 *           they fit. It publishes each grant, except to the caller, for whom it sets `mine`. Sets
 *           `given` to K's new value if it granted any, and `served` to the reason why it stopped:
 *             none   the queue is empty
 *             full   the next waiter does not fit
 *             self   the caller is next, and wants the lock alone
 *             batch  it has served DLOCKI_SERVE_MAX sharers, and told the next one to ask
 *             mute   the server does not let us serve the next one, so the order is not enforced
 *             more   it has popped `bound` tickets, and others may remain
 *           A waiter is alive if its inbox is subscribed on this server (PUBSUB NUMSUB); the count
 *           from PUBLISH does not prove that. A vanished host stays subscribed, so a waiter that
 *           has queued for 3 s gets a lease of 2 s and must extend it. A waiter opts in to this
 *           with a capital letter in its owner.
 *   PASS_ON Follows SERVE: deletes K if no client holds it, and adds to `flags`. If the first
 *           waiter cannot be served, it is notified that K is free, so that it asks again. */
#pragma once
#include "base/config.h"

/* clang-format off */
#define DLOCKI_DIGITS(number) #number
#define DLOCKI_LUA(limit) DLOCKI_DIGITS(limit)   /* a constant as Lua source */
typedef char dlocki_expiry_fits[DLOCKI_INT64(DLOCKI_EXPIRY_MAX) == DLOCK_EXPIRY_MAX_MS ? 1 : -1];

#define DLOCKI_LUA_LOCALS "local KEYS, ARGV, redis = KEYS, ARGV, redis\n"   /* globals are slower */
#define DLOCKI_LUA_HEAD \
    "local K, Q, F = KEYS[1], KEYS[2], KEYS[3]\n" \
    "local call, try = redis.call, redis.pcall\n"

#define DLOCKI_LUA_NOW \
    "local t = try('TIME')\n" \
    "local us = t[2] and t[2] .. ''\n" \
    "local stamp = us and t[1] .. (#us == 6 and us or string.sub('00000' .. us, -6))\n" \
    "local fence, fault = 0, nil\n"

#define DLOCKI_LUA_RAISE(expiry) \
    "fence = stamp\n" \
    "local changed = try('ZADD', F, 'GT', 'CH', fence, 'f')\n" \
    "if changed ~= 1 then\n" \
    " if changed == 0 then changed = try('ZINCRBY', F, '1', 'f') end\n" \
    " if type(changed) == 'table' then\n" \
    "  fence, fault = nil, changed\n" \
    " else\n" \
    "  fence = string.format('%.0f', changed)\n" \
    "  if tonumber(changed) >= " DLOCKI_LUA(DLOCKI_EXACT) " then fence, fault = nil, {3} end\n" \
    " end\n" \
    "end\n" \
    "if fence then\n" \
    " local ahead = fence == stamp and 0 or math.ceil((fence - stamp) / 1000)\n" \
    " try('PEXPIRE', F, ahead == 0 and #" expiry " < 7 and '" DLOCKI_LUA(DLOCKI_FENCE_MS) "' or\n" \
    "  math.max(" DLOCKI_LUA(DLOCKI_FENCE_MS) ", 10 * " expiry ") + ahead)\n" \
    "end\n"

#define DLOCKI_LUA_COMMON "string.match(holder, '^dl1%-00000000000000000*([1-9]%d*)$')"
#define DLOCKI_LUA_LEASES "'(-" DLOCKI_LUA(DLOCKI_SEATS) "'"   /* the upper end of their scores */
#define DLOCKI_LUA_SEAT /* of the caller; -1 = none */ \
    "(call('ZSCORE', F, string.sub(ARGV[1], 5)) or -1 - " DLOCKI_LUA(DLOCKI_SEATS) ") + " \
    DLOCKI_LUA(DLOCKI_SEATS)
#define DLOCKI_LUA_FITS "(count == 0 or most and (most == '' or count < most + 0))"

#define DLOCKI_LUA_COUNT \
    "local ended = stamp and try('ZRANGEBYSCORE', F, '-' .. stamp, " DLOCKI_LUA_LEASES ") or t\n" \
    "for i = 1, #ended do try('ZREM', F, ended[i], string.sub(ended[i], 5)) end\n" \
    "count = ended.err and ended or try('ZCOUNT', F, '-inf', " DLOCKI_LUA_LEASES ")\n" \
    "if type(count) == 'table' then count, fault = 1, count end\n"

#define DLOCKI_LUA_KEEP \
    "if call('PTTL', F) < " DLOCKI_LUA(DLOCKI_FENCE_MS) " / 2 + 2 * px then\n" \
    " try('PEXPIRE', F, " DLOCKI_LUA(DLOCKI_FENCE_MS) " + 10 * px)\n" \
    "end\n"

#define DLOCKI_LUA_SHARE \
    "local added = count > 0 or try('ZREMRANGEBYSCORE', F, '-inf', '(0')\n" \
    "local ends = -stamp - px * 1000\n" \
    "if type(added) ~= 'table' and most ~= '' then\n" \
    " local high, first = count > 0 and freed or count, '-" DLOCKI_LUA(DLOCKI_SEATS) "'\n" \
    " local at = high - 1\n" \
    " seat, freed = 0, nil\n" \
    " while seat < high do\n" \
    "  if call('ZCOUNT', F, first, first + at) > at then seat = at + 1 else high = at end\n" \
    "  at = math.floor((seat + high) / 2)\n" \
    " end\n" \
    " added = try('ZADD', F, ends, o, first + seat, string.sub(o, 5))\n" \
    "elseif type(added) ~= 'table' then\n" \
    " added = try('ZADD', F, ends, o)\n" \
    "end\n" \
    "if type(added) == 'table' then\n" \
    " fault = added\n" \
    "elseif count == 0 then\n" \
    " common = fence\n" \
    " shared = 'dl1-' .. string.rep('0', 32 - #fence) .. fence\n" \
    " added = try('SET', K, shared, 'PX', px)\n" \
    " fault = added.err and added\n" \
    "elseif call('PTTL', K) < px + 0 then\n" \
    " call('PEXPIRE', K, px)\n" \
    DLOCKI_LUA_KEEP \
    "end\n"

/* The part of SERVE that grants the lock to one live waiter, and sets `granted` if that worked. */
#define DLOCKI_LUA_HAND_OFF(self) \
    "fence = count > 0 and common or 0\n" \
    "if fence == 0 and kind ~= 'n' then\n" \
    DLOCKI_LUA_RAISE("px") \
    "end\n" \
    "if stamp - score >= " DLOCKI_LUA(DLOCKI_LONG_WAIT_US) " and o ~= " self " and\n" \
    " px + 0 > " DLOCKI_LUA(DLOCKI_UNCUT_LEASE_MS) " and string.find(o, '%u') then\n" \
    " px = '" DLOCKI_LUA(DLOCKI_SHORT_LEASE_MS) "'\n" \
    "end\n" \
    "if fence and most then\n" \
    DLOCKI_LUA_SHARE \
    " granted = not fault\n" \
    "elseif fence then\n" \
    " granted = not try('SET', K, o, 'PX', px).err\n" \
    "end\n" \
    "if granted and o ~= " self " then\n" \
    " local told = 'g ' .. o .. ' ' .. fence .. ' ' .. stamp\n" \
    " granted = type(try('PUBLISH', inbox, seat and told .. ' ' .. seat or told)) == 'number'\n" \
    " if not granted and most then try('ZREM', F, o, string.sub(o, 5)) end\n" \
    " if not granted and count == 0 then\n" \
    "  call('DEL', K)\n" \
    " elseif not granted then\n" \
    "  try('PEXPIREAT', K, math.ceil(-call('ZRANGE', F, '0', '0', 'WITHSCORES')[2] / 1000))\n" \
    " end\n" \
    "end\n"

#define DLOCKI_LUA_SERVE(self, bound) \
    "local served, room, given, inbox, mine = 'more', " DLOCKI_LUA(DLOCKI_SERVE_MAX) "\n" \
    "for i = 1, " DLOCKI_LUA(bound) " do\n" \
    " popped = popped or try('ZPOPMIN', Q)\n" \
    " local ticket, score = popped[1], popped[2]\n" \
    " if not ticket then served = 'none' break end\n" \
    " local o, px, kind = string.match(ticket, '^(dl1%-%x+) (%d+) (%l%d*)$')\n" \
    " if o and #o == 36 and px + 0 >= 1 and px + 0 <= " DLOCKI_LUA(DLOCKI_EXPIRY_MAX) " then\n" \
    "  local alone = kind == 'g' or kind == 'n'\n" \
    "  local most = not alone and string.match(kind, '^s(%d*)')\n" \
    "  local fits = " DLOCKI_LUA_FITS "\n" \
    "  if o == " self " and fits and not most then served = 'self' break end\n" \
    "  inbox = 'dlock:' .. string.sub(o, 5, 20)\n" \
    "  local alive = o == " self " and {0, 1} or\n" \
    "   (alone or most) and try('PUBSUB', 'NUMSUB', inbox) or\n" \
    "   try('PUBLISH', inbox, 'h ' .. K) and {0, 0}\n" \
    "  if alive.err or alive[2] + 0 > 0 then\n" \
    "   local granted, seat\n" \
    "   if fits and room > 0 and stamp and not alive.err and not fault then\n" \
    DLOCKI_LUA_HAND_OFF(self) \
    "   end\n" \
    "   if not granted then\n" \
    "    try('ZADD', Q, score, ticket)\n" \
    "    if try('PTTL', Q) == -1 then try('PEXPIRE', Q, '" DLOCKI_LUA(DLOCKI_QUEUE_MS) "') end\n" \
    "    served = not fits and not alive.err and 'full' or room > 0 and 'mute' or 'batch'\n" \
    "    if served == 'batch' then try('PUBLISH', inbox, 'h ' .. K) end\n" \
    "    break\n" \
    "   end\n" \
    "   if alone then served, given = 'full', o break end\n" \
    "   given, count, room = shared, count + 1, room - 1\n" \
    "   if o == " self " then mine = seat or -1 end\n" \
    "  end\n" \
    " end\n" \
    " popped = nil\n" \
    "end\n"

/* acquire  KEYS K Q F  ARGV owner, expiry, kind, score, fenced
 *          Trailing arguments default to '' (do not queue), 0 (no place yet), 1 (with a fence).
 *   fence    granted for a full lease. A plain integer, because a table costs the server more
 *            than reading a key. It is at least 2^32, so that no other reply looks like it.
 *   {1, fence, lease, now}   granted with no fence (0) or one below 2^32; or granted earlier, in
 *            which case `lease` is the remaining time
 *   {0, lease, now, score, place, foreign}   busy. lease -1: no expiry. place 0: not queued,
 *            because the caller did not want that, or the server currently rejects writes.
 *            Bits of `foreign`: 1 the holder uses another library, 2 the caller's inbox is not
 *            subscribed on this server, 4 the caller's ticket was missing and was added again
 *   {2}      ask again: many dead waiters were removed
 *   {3}      refused: the fence cannot grow
 * A ticket that is stored already keeps the earlier of the two scores: after a failover an older
 * ask without a score may arrive first.
 * After an error, this ask has not acquired K. A K of another type gives WRONGTYPE. */
#define DLOCKI_LUA_ACQUIRE DLOCKI_LUA_ACQUIRE_BEGIN DLOCKI_LUA_ASK_SERVE DLOCKI_LUA_ACQUIRE_END
#define DLOCKI_LUA_ASK_SERVE DLOCKI_LUA_SERVE("owner", DLOCKI_DEAD_ASK)
#define DLOCKI_LUA_ACQUIRE_BEGIN \
    DLOCKI_LUA_LOCALS \
    DLOCKI_LUA_HEAD \
    DLOCKI_LUA_NOW \
    "if not stamp then return t end\n" \
    "local owner, expiry, kind, fenced = ARGV[1], ARGV[2], ARGV[3] or '', ARGV[5] ~= '0'\n" \
    "local holder, popped\n" \
    "if kind ~= '' or call('EXISTS', K, Q) > 0 then\n" \
    " holder = call('GET', K)\n" \
    " if not holder and kind ~= 'h' then\n" \
    "  local count, common, shared, freed = 0\n"
#define DLOCKI_LUA_ACQUIRE_END \
    "  if served == 'more' and not given then return {2} end\n" \
    "  if served == 'mute' and not given then\n" \
    "   try('ZREM', Q, owner .. ' ' .. expiry .. (fenced and ' g' or ' n'))\n" \
    "  end\n" \
    "  holder = given\n" \
    " end\n" \
    "end\n" \
    "if not holder or holder == owner and fenced then\n" \
    " fence = holder and call('ZSCORE', F, 'f') or 0\n" \
    " if fenced and fence == 0 then\n" \
    DLOCKI_LUA_RAISE("expiry") \
    " end\n" \
    " if not fence then return fault end\n" \
    " fence = fence + 0\n" \
    "end\n" \
    "if not holder then\n" \
    " call('SET', K, owner, 'PX', expiry)\n" \
    " if fence >= " DLOCKI_LUA(DLOCKI_BARE) " then return fence end\n" \
    " return {1, fence, expiry + 0, stamp + 0}\n" \
    "end\n" \
    "local lease = call('PTTL', K)\n" \
    "if holder == owner then return {1, fenced and fence or 0, lease, stamp + 0} end\n" \
    DLOCKI_LUA_WAIT
#define DLOCKI_LUA_WAIT \
    "local score, place = 0, 0\n" \
    "local foreign = (#holder ~= 36 or string.sub(holder, 1, 4) ~= 'dl1-') and 1 or 0\n" \
    "if kind ~= '' then\n" \
    " local ticket = owner .. ' ' .. expiry .. ' ' .. kind\n" \
    " local had = ARGV[4] and ARGV[4] ~= '0' and ARGV[4]\n" \
    " score = had or stamp\n" \
    " local new = try('ZADD', Q, had and 'LT' or 'NX', score, ticket)\n" \
    " if type(new) == 'table' then\n" \
    "  local word = string.match(new.err, '%u+')\n" \
    "  local later = string.find('OOM MISCONF NOREPLICAS', word, 1, true)\n" \
    "  return later and {0, lease, stamp + 0, 0, 0, foreign} or new\n" \
    " end\n" \
    " place = call('ZRANK', Q, ticket) + 1\n" \
    " if new == 0 then\n" \
    "  score = call('ZSCORE', Q, ticket)\n" \
    " elseif had then\n" \
    "  foreign = foreign + 4\n" \
    " elseif place < call('ZCARD', Q) then\n" \
    "  local last = call('ZRANGE', Q, -1, -1, 'WITHSCORES')[2] + 1\n" \
    "  if last < " DLOCKI_LUA(DLOCKI_EXACT) " then\n" \
    "   score = string.format('%.0f', last)\n" \
    "   call('ZADD', Q, score, ticket)\n" \
    "   place = call('ZCARD', Q)\n" \
    "  end\n" \
    " end\n" \
    " score = score + 0\n" \
    " if try('PUBSUB', 'NUMSUB', 'dlock:' .. string.sub(owner, 5, 20))[2] == 0 then\n" \
    "  foreign = foreign + 2\n" \
    " end\n" \
    " call('PEXPIRE', Q, lease > " DLOCKI_LUA(DLOCKI_QUEUE_LEASE_MS) " and " \
    "math.min(lease, " DLOCKI_LUA(DLOCKI_EXPIRY_MAX) ") + 60000 or " \
    "'" DLOCKI_LUA(DLOCKI_QUEUE_MS) "')\n" \
    "end\n" \
    "return {0, lease, stamp + 0, score, place, foreign}\n"
#define DLOCKI_LUA_ACQUIRE_SHA1 "c3d9e2616c3b8a3db5c7aca8a986033a1cd958c5"

/* join: acquire for a sharer  KEYS K Q F  ARGV owner, expiry, kind, score, limit ('': any number)
 * Replies as acquire does, but always with a fence. A grant has the seat as its fifth value (-1:
 * none), and a plain fence means seat 0 or none. If the lock is busy, `lease` is the one that ends
 * first. A ticket that has vanished is put back during SERVE, so that it is not overtaken.
 * A reader with no queue ahead need not count. One in 16 does, so that dead readers are removed. */
#define DLOCKI_LUA_JOIN DLOCKI_LUA_JOIN_BEGIN DLOCKI_LUA_ASK_SERVE DLOCKI_LUA_JOIN_END
#define DLOCKI_LUA_JOIN_BEGIN \
    DLOCKI_LUA_LOCALS \
    DLOCKI_LUA_HEAD \
    DLOCKI_LUA_NOW \
    "if not stamp then return t end\n" \
    "local owner, expiry, kind, most = ARGV[1], ARGV[2], ARGV[3] or '', ARGV[5] or ''\n" \
    "local count, keys, seat, popped, freed = 0, call('EXISTS', K, Q)\n" \
    "local holder = keys > 0 and call('GET', K)\n" \
    "local common = holder and " DLOCKI_LUA_COMMON "\n" \
    "local shared, open = common and holder, common or not holder\n" \
    "local queued = keys > (holder and 1 or 0)\n" \
    "if shared then\n" \
    " local known = call('ZMSCORE', F, 'f', owner)\n" \
    " local left = known[2] and math.floor((-known[2] - stamp) / 1000) or -1\n" \
    " if left >= 0 then return {1, common + 0, left, stamp + 0, " DLOCKI_LUA_SEAT "} end\n" \
    " count = known[1] and 1 or 0\n" \
    " if count > 0 and (queued or most ~= '' or string.sub(owner, -1) == '0') then\n" \
    DLOCKI_LUA_COUNT \
    "  if fault then return fault end\n" \
    " end\n" \
    "end\n" \
    "if open and queued then\n" \
    " local own = owner .. ' ' .. expiry .. ' s' .. most\n" \
    " local back = kind ~= '' and (ARGV[4] or '0') ~= '0' and try('ZADD', Q, 'LT', ARGV[4], own)\n"
#define DLOCKI_LUA_JOIN_END \
    " open = (served == 'none' or served == 'mute') and " DLOCKI_LUA_FITS "\n" \
    " if mine then return {1, common + 0, expiry + 0, stamp + 0, mine} end\n" \
    " if back == 1 or open and not fault then try('ZREM', Q, own) end\n" \
    " if fault or served == 'more' or open and room == 0 then return fault or {2} end\n" \
    " holder = given or holder\n" \
    "end\n" \
    "if open and " DLOCKI_LUA_FITS " then\n" \
    " local o, px = owner, expiry\n" \
    " if count == 0 then\n" \
    DLOCKI_LUA_RAISE("px") \
    " end\n" \
    " if fault then return fault end\n" \
    DLOCKI_LUA_SHARE \
    " if fault then return fault end\n" \
    " if (seat or 0) == 0 and common + 0 >= " DLOCKI_LUA(DLOCKI_BARE) " then\n" \
    "  return common + 0\n" \
    " end\n" \
    " return {1, common + 0, expiry + 0, stamp + 0, seat or -1}\n" \
    "end\n" \
    "local first = count > 0 and call('ZRANGE', F, count - 1, count - 1, 'WITHSCORES')[2]\n" \
    "local lease = first and math.max(0, math.ceil((-first - stamp) / 1000)) or call('PTTL', K)\n" \
    DLOCKI_LUA_WAIT
#define DLOCKI_LUA_JOIN_SHA1 "54d7fc80654dea2beaefe8249ba206517fa7ca80"

#define DLOCKI_LUA_RELEASE_SERVE DLOCKI_LUA_SERVE("''", DLOCKI_DEAD_RELEASE)
#define DLOCKI_LUA_PASS_ON \
    "if not given and count == 0 then call('DEL', K) end\n" \
    "if served == 'mute' then try('PUBLISH', inbox, 'h ' .. K) end\n" \
    "flags = flags + (given and 4 or served == 'mute' and 8 or 0)\n"

/* If GET failed, the holder is unknown: return the error. WRONGTYPE does mean "not held". */
#define DLOCKI_LUA_HIDDEN \
    " if type(holder) == 'table' and not string.find(holder.err, 'WRONGTYPE') then\n" \
    "  return holder\n" \
    " end\n"

/* release, undo  KEYS K Q F  ARGV owner, ticket ('' or omitted: none), 1 if it may have a seat
 *   flags: 1 the owner held K, 2 the ticket was removed, 4 handed over, 8 could not notify
 * Fails if K cannot be read, or if the owner did not hold K and the ticket cannot be removed. If
 * the owner holds K, it is always handed over or deleted. ZPOPMIN comes first: a server that is out
 * of memory allows it, and allows the SET too once the script has written.
 * A waiter that leaves the queue of a shared lock also serves: sharers after it may fit.
 * If there is no queue and another sharer's lease is longer, K stays as it is. */
#define DLOCKI_LUA_RELEASE DLOCKI_LUA_RELEASE_BEGIN DLOCKI_LUA_RELEASE_SERVE DLOCKI_LUA_RELEASE_END
#define DLOCKI_LUA_RELEASE_BEGIN \
    DLOCKI_LUA_LOCALS \
    "local gone = (ARGV[2] or '') ~= '' and redis.pcall('ZREM', KEYS[2], ARGV[2])\n" \
    "local flags, count, common, freed, quiet = gone == 1 and 3 or 1, 0\n" \
    "local holder = redis.pcall('GET', KEYS[1])\n" \
    "if holder ~= ARGV[1] then\n" \
    DLOCKI_LUA_HIDDEN \
    DLOCKI_LUA_HEAD \
    " common = type(holder) == 'string' and " DLOCKI_LUA_COMMON "\n" \
    " quiet = common and call('EXISTS', Q) == 0\n" \
    " local outlived = quiet and call('ZRANGE', F, '0', '0')[1] ~= ARGV[1]\n" \
    " freed = common and not quiet and ARGV[3] and " DLOCKI_LUA_SEAT "\n" \
    " if not common or call('ZREM', F, ARGV[1], string.sub(ARGV[1], 5)) == 0 then\n" \
    "  flags, freed = flags - 1, nil\n" \
    "  if not common or flags == 0 then return type(gone) == 'table' and gone or flags end\n" \
    " end\n" \
    " if outlived then return flags end\n" \
    " local longest = -(call('ZRANGE', F, '0', '0', 'WITHSCORES')[2] or 0)\n" \
    " if longest > " DLOCKI_LUA(DLOCKI_SEATS) " then\n" \
    "  count, freed = 1, freed ~= -1 and freed\n" \
    "  try('PEXPIREAT', K, math.ceil(longest / 1000))\n" \
    " elseif flags == 2 then\n" \
    "  return flags\n" \
    " end\n" \
    "end\n" \
    "local popped = quiet and {} or redis.pcall('ZPOPMIN', KEYS[2])\n" \
    "if not popped[1] then\n" \
    " if count == 0 then redis.call('DEL', KEYS[1]) end\n" \
    " return flags\n" \
    "end\n" \
    DLOCKI_LUA_HEAD \
    DLOCKI_LUA_NOW \
    "local shared = holder\n" \
    "if count > 0 then\n" \
    DLOCKI_LUA_COUNT \
    "end\n"
#define DLOCKI_LUA_RELEASE_END DLOCKI_LUA_PASS_ON "return flags\n"
#define DLOCKI_LUA_RELEASE_SHA1 "79ff01374e06c63f808b092068273f0af1af2ee9"

/* extend  KEYS K, and L if there is a label  ARGV owner, expiry, label (''), exactly (no)
 *   1 the lease is now at least `expiry`, or `exactly` that; 0 not held. Never recreates K.
 * It writes even if the lease is long enough: since Redis 7.2 WAIT counts from the connection's
 * last write, and would otherwise confirm a lease that no replica has.
 * In a quorum it may have the keys K Q F, and as its fifth argument a fence to remember.
 * Fails if K cannot be read or written. */
#define DLOCKI_LUA_EXTEND \
    DLOCKI_LUA_LOCALS \
    "local holder = redis.pcall('GET', KEYS[1])\n" \
    "if holder ~= ARGV[1] then\n" \
    DLOCKI_LUA_HIDDEN \
    " return 0\n" \
    "end\n" \
    "local left, expiry = redis.call('PTTL', KEYS[1]), ARGV[2]\n" \
    "if left >= 0 and left < expiry + 0 or ARGV[4] == 'exactly' then\n" \
    " redis.call('PEXPIRE', KEYS[1], expiry)\n" \
    "elseif left >= 0 then\n" \
    " redis.call('PEXPIRE', KEYS[1], left)\n" \
    "else\n" \
    " redis.call('SET', KEYS[1], holder)\n" \
    "end\n" \
    "if ARGV[3] and ARGV[3] ~= '' then\n" \
    " redis.pcall('SET', KEYS[#KEYS], holder .. ' ' .. ARGV[3], 'PX', math.max(left, expiry))\n" \
    "end\n" \
    "if ARGV[5] then\n" \
    " local ahead = math.max(0, math.ceil(ARGV[5] / 1000 - redis.call('TIME')[1] * 1000))\n" \
    " redis.call('ZADD', KEYS[3], 'GT', ARGV[5], 'f')\n" \
    " redis.call('PEXPIRE', KEYS[3], " DLOCKI_LUA(DLOCKI_FENCE_MS) " + 10 * expiry + ahead)\n" \
    "end\n" \
    "return 1\n"
#define DLOCKI_LUA_EXTEND_SHA1 "035c8d6df0842755c72eceea22d1a2d3ca305446"

/* prolong: extend for a sharer  KEYS K Q F, and L  ARGV owner, expiry, label, exactly, seat (any)
 * The seat is compared because a replica that took over may have served the same ticket again.
 * The ZREM removes nothing: a server that is out of memory allows it, and then also the ZADD.
 * L is a hash from seats to labels, which replaces the string that a single holder has left. */
#define DLOCKI_LUA_PROLONG \
    DLOCKI_LUA_HEAD \
    DLOCKI_LUA_NOW \
    "if not stamp then return t end\n" \
    "local px, holder = ARGV[2], try('GET', K)\n" \
    DLOCKI_LUA_HIDDEN \
    "if type(holder) ~= 'string' or not " DLOCKI_LUA_COMMON " then return 0 end\n" \
    "local ends, seat = -(call('ZSCORE', F, ARGV[1]) or 0), " DLOCKI_LUA_SEAT "\n" \
    "if ends <= stamp + 0 or seat ~= (tonumber(ARGV[5] or '') or seat) then return 0 end\n" \
    "if ARGV[4] == 'exactly' or stamp + px * 1000 > ends then\n" \
    " call('ZREM', F, '')\n" \
    " call('ZADD', F, -stamp - px * 1000, ARGV[1])\n" \
    DLOCKI_LUA_KEEP \
    "end\n" \
    "ends = math.ceil(-call('ZRANGE', F, '0', '0', 'WITHSCORES')[2] / 1000)\n" \
    "call('PEXPIREAT', K, ends)\n" \
    "if KEYS[4] and seat >= 0 then\n" \
    " if type(try('GET', KEYS[4])) == 'string' then try('DEL', KEYS[4]) end\n" \
    " try('HSET', KEYS[4], seat, ARGV[1] .. ' ' .. ARGV[3])\n" \
    " try('PEXPIREAT', KEYS[4], ends)\n" \
    "end\n" \
    "return 1\n"
#define DLOCKI_LUA_PROLONG_SHA1 "ef38656fa913e755e84ba85ddf1fb65beaac9b5a"

/* adopt  KEYS K Q F, and L  ARGV owner, expiry, label, kind
 * Extends the lease, and replies as join does for a grant; 0: not held. It cannot acquire a free
 * lock, so it is harmless if it is repeated or arrives late. */
#define DLOCKI_LUA_ADOPT \
    "local function extend()\n" \
    DLOCKI_LUA_EXTEND \
    "end\n" \
    "local function prolong()\n" \
    DLOCKI_LUA_PROLONG \
    "end\n" \
    DLOCKI_LUA_HEAD \
    DLOCKI_LUA_NOW \
    "if not stamp then return t end\n" \
    "local holder = ARGV[1]\n" \
    "if " DLOCKI_LUA_COMMON " then return 0 end\n" \
    "local held = ARGV[4] == 's' and prolong() or extend()\n" \
    "if held ~= 1 then return held end\n" \
    "local holder, lease = call('GET', K), call('PTTL', K)\n" \
    "if ARGV[4] == 's' then\n" \
    " return {1, " DLOCKI_LUA_COMMON " + 0, lease, stamp + 0, " DLOCKI_LUA_SEAT "}\n" \
    "end\n" \
    "fence = ARGV[4] == 'n' and 0 or call('ZSCORE', F, 'f')\n" \
    "if not fence then\n" \
    DLOCKI_LUA_RAISE("ARGV[2]") \
    "end\n" \
    "return fault or {1, fence + 0, lease, stamp + 0}\n"
#define DLOCKI_LUA_ADOPT_SHA1 "26276565324a015edd2f2b26e80c76dc271047eb"

/* inspect  KEYS K Q F L  ARGV seat (none)
 *   {lease, fence, waiters, holder, label}   lease -2: free, -1: no expiry. Strings are cut to 64
 *            bytes. The label is '' unless the current holder wrote it.
 *   {..., holders}         a shared lock; 1 if this user may not count them
 *   {..., holders, seat}   the holder of this seat or the next one; lease -2: there is none */
#define DLOCKI_LUA_INSPECT \
    DLOCKI_LUA_HEAD \
    "local lease, holder = call('PTTL', K), call('GETRANGE', K, 0, 63)\n" \
    "local common, label, holders, seat = " DLOCKI_LUA_COMMON ", try('GET', KEYS[4])\n" \
    "if common then\n" \
    DLOCKI_LUA_NOW \
    " if not stamp then return t end\n" \
    " holder, holders = '', tonumber(try('ZCOUNT', F, '-inf', '(-' .. stamp)) or 1\n" \
    " local from = ARGV[1] and ARGV[1] - " DLOCKI_LUA(DLOCKI_SEATS) "\n" \
    " while from and not seat do\n" \
    "  local taken = call('ZRANGEBYSCORE', F, from, '(0', 'WITHSCORES', 'LIMIT', 0, 1)\n" \
    "  if not taken[1] then break end\n" \
    "  holder, from = 'dl1-' .. string.sub(taken[1], 1, 32), taken[2] + 1\n" \
    "  lease = math.floor((-(call('ZSCORE', F, holder) or 0) - stamp) / 1000)\n" \
    "  seat = lease > 0 and taken[2] + " DLOCKI_LUA(DLOCKI_SEATS) " or nil\n" \
    " end\n" \
    " label = seat and try('HGET', KEYS[4], seat)\n" \
    "elseif ARGV[1] == '0' and lease ~= -2 then\n" \
    " holders, seat = 1, 0\n" \
    "end\n" \
    "if ARGV[1] and not seat then lease, holder, holders = -2, '', nil end\n" \
    "local fence, waiters = common or try('ZSCORE', F, 'f'), tonumber(try('ZCARD', Q)) or 0\n" \
    "fence = type(fence) == 'string' and tonumber(fence) or 0\n" \
    "if fence < 1 or fence >= " DLOCKI_LUA(DLOCKI_EXACT) " then fence = 0 end\n" \
    "if type(label) ~= 'string' or string.sub(label, 1, #holder + 1) ~= holder .. ' ' then\n" \
    " label = holder .. ' '\n" \
    "end\n" \
    "label = string.sub(label, #holder + 2, #holder + 65)\n" \
    "return {lease, fence, waiters, holder, label, holders, seat}\n"
#define DLOCKI_LUA_INSPECT_SHA1 "163a70a66f9d902e125ebc9c8a9ba33daa0e1f65"

/* break  KEYS K Q F
 * Releases K and notifies its holders. One script does it all, so they cannot change midway.
 *   flags  as for release
 *   16     refused: K has no expiry and does not look like a lock, so it may be data. A lock's
 *          value ends in 32 hex digits or a UUID, or is 20 to 24 letters, digits or raw bytes. */
#define DLOCKI_LUA_BREAK DLOCKI_LUA_BREAK_BEGIN DLOCKI_LUA_RELEASE_SERVE DLOCKI_LUA_BREAK_END
#define DLOCKI_LUA_BREAK_BEGIN \
    "local holder, popped = redis.call('GET', KEYS[1]), nil\n" \
    "if not holder then return 0 end\n" \
    "if redis.call('PTTL', KEYS[1]) == -1 then\n" \
    " local digits = string.gsub(holder, '-', '')\n" \
    " if not string.find(string.sub(digits, -32), '^' .. string.rep('%x', 32)) and\n" \
    "  not (#holder >= 20 and #holder <= 24 and string.find(holder, '^[%w+/]+=*$')) and\n" \
    "  not ((#holder == 20 or #holder == 24) and string.find(holder, '[%c\\128-\\255]')) then\n" \
    "  return 16\n" \
    " end\n" \
    "end\n" \
    DLOCKI_LUA_HEAD \
    DLOCKI_LUA_NOW \
    "local holders, flags, count, common, shared, freed = {holder}, 1, 0\n" \
    "if " DLOCKI_LUA_COMMON " then\n" \
    " holders = try('ZRANGEBYSCORE', F, '-inf', " DLOCKI_LUA_LEASES ")\n" \
    " try('ZREMRANGEBYSCORE', F, '-inf', '(0')\n" \
    "end\n"
#define DLOCKI_LUA_BREAK_END \
    DLOCKI_LUA_PASS_ON \
    "for _, o in ipairs(holders) do\n" \
    " if #o == 36 and string.find(o, '^dl1%-%x+$') then\n" \
    "  try('PUBLISH', 'dlock:' .. string.sub(o, 5, 20), 'b ' .. o)\n" \
    " end\n" \
    "end\n" \
    "return flags\n"
#define DLOCKI_LUA_BREAK_SHA1 "4598d39a538a84eada637c995ae8c6a644c35833"
/* clang-format on */

enum dlocki_script_name {
    DLOCKI_SCRIPT_NONE,
    DLOCKI_SCRIPT_ACQUIRE,
    DLOCKI_SCRIPT_JOIN,
    DLOCKI_SCRIPT_ADOPT,
    DLOCKI_SCRIPT_EXTEND,
    DLOCKI_SCRIPT_PROLONG,
    DLOCKI_SCRIPT_RELEASE,
    DLOCKI_SCRIPT_INSPECT,
    DLOCKI_SCRIPT_BREAK,
    DLOCKI_SCRIPTS
};

/* C promises only 4095 bytes in one literal, so a script has three parts. */
static const struct dlocki_script {
    const char *sha1;
    const char *parts[3];
} dlocki_scripts[DLOCKI_SCRIPTS] = {
    {"", {"", "", ""}},
    {DLOCKI_LUA_ACQUIRE_SHA1,
     {DLOCKI_LUA_ACQUIRE_BEGIN, DLOCKI_LUA_ASK_SERVE, DLOCKI_LUA_ACQUIRE_END}},
    {DLOCKI_LUA_JOIN_SHA1, {DLOCKI_LUA_JOIN_BEGIN, DLOCKI_LUA_ASK_SERVE, DLOCKI_LUA_JOIN_END}},
    {DLOCKI_LUA_ADOPT_SHA1, {DLOCKI_LUA_ADOPT, "", ""}},
    {DLOCKI_LUA_EXTEND_SHA1, {DLOCKI_LUA_EXTEND, "", ""}},
    {DLOCKI_LUA_PROLONG_SHA1, {DLOCKI_LUA_PROLONG, "", ""}},
    {DLOCKI_LUA_RELEASE_SHA1,
     {DLOCKI_LUA_RELEASE_BEGIN, DLOCKI_LUA_RELEASE_SERVE, DLOCKI_LUA_RELEASE_END}},
    {DLOCKI_LUA_INSPECT_SHA1, {DLOCKI_LUA_INSPECT, "", ""}},
    {DLOCKI_LUA_BREAK_SHA1,
     {DLOCKI_LUA_BREAK_BEGIN, DLOCKI_LUA_RELEASE_SERVE, DLOCKI_LUA_BREAK_END}},
};

/* The length of the longest script. */
#define DLOCKI_SCRIPT_MAX \
    (sizeof DLOCKI_LUA_JOIN_BEGIN + sizeof DLOCKI_LUA_ASK_SERVE + sizeof DLOCKI_LUA_JOIN_END)
