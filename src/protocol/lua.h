/* Generated from src/scripts/ by `make header`. Do not edit. */
#pragma once

/* The Lua scripts. A comment in capitals names the constants whose values a line has. */
/* clang-format off */
#define DLOCKI_INCLUDE_MARK "\001"   /* the next byte is the row of an included file */

/* The first value in a reply of acquire, join and adopt. */
#define DLOCKI_LUA_BUSY 0
#define DLOCKI_LUA_GRANTED 1
#define DLOCKI_LUA_ASK_AGAIN 2
#define DLOCKI_LUA_FENCE_EXHAUSTED 3

/* The first value in a reply of extend that has the mark of a break. */
#define DLOCKI_LUA_MARKED 4

/* The first value in a reply of once, and the limit of the second. */
#define DLOCKI_LUA_JOB 5
#define DLOCKI_LUA_ATTEMPT_MAX 1000000000

/* Flags in a BUSY reply. */
#define DLOCKI_LUA_FOREIGN_HOLDER 1   /* the holder uses another library */
#define DLOCKI_LUA_NOT_SUBSCRIBED 2   /* the caller's inbox is not subscribed on this server */
#define DLOCKI_LUA_TICKET_RESTORED 4  /* the caller's ticket was missing, and was added again */

/* Flags in the reply of release and break. */
#define DLOCKI_LUA_WAS_HELD 1
#define DLOCKI_LUA_TICKET_REMOVED 2
#define DLOCKI_LUA_HANDED_OVER 4
#define DLOCKI_LUA_NOT_NOTIFIED 8
#define DLOCKI_LUA_NOT_A_LOCK 16

/* Replies of PTTL. */
#define DLOCKI_LUA_NO_EXPIRY (-1)
#define DLOCKI_LUA_NO_KEY (-2)

/* For a lock that has no fence, and will never queue. */
#define DLOCKI_LUA_NEEDS_NO_CLOCK (-1)  /* the score in its ask */
#define DLOCKI_LUA_UNKNOWN_TIME 1     /* the time in a reply, if TIME has failed */

/* How a search reads the keys. */
#define DLOCKI_LUA_SCAN_ASKS 0       /* only 'offer', if the user may run CLIENT NO-TOUCH */
#define DLOCKI_LUA_SCAN_SPARING 1    /* it reads as few values as it can */
#define DLOCKI_LUA_SCAN_UNTOUCHED 2  /* CLIENT NO-TOUCH is on */

/* What the ACL hides from a search. */
#define DLOCKI_LUA_HIDES_MAYBE 1      /* future keys, or ones that the user cannot lock */
#define DLOCKI_LUA_HIDES_REQUESTED 2  /* a requested key that exists, or its helper keys */

#define DLOCKI_LUA_NO_SEAT (-1)
#define DLOCKI_LUA_TEXT_MAX 64  /* bytes of a holder or a label in the reply of inspect */

#define DLOCKI_LUA_ACQUIRE_SHA1 "690a0787dc05ac00e9eafb472b4fe58ce0570af5"
#define DLOCKI_LUA_ADOPT_SHA1 "ef7f40d5d5b1ce165960b60655893a5356b1c0ed"
#define DLOCKI_LUA_BREAK_SHA1 "91d0e6e8f676e73164ede9561dec34349a6564d5"
#define DLOCKI_LUA_CLIENTS_SHA1 "a05cbd7f91d74aca7052cd20265dd443cdfcaf5d"
#define DLOCKI_LUA_EVICTION_SHA1 "649a94f9f64820a326ba2c85b6156eea519117b1"
#define DLOCKI_LUA_EXTEND_SHA1 "a2fd2a696ee60d1520087de8ec869faadf223eb8"
#define DLOCKI_LUA_INSPECT_SHA1 "13a8958ab4f0150677472eda2e107294fb2d625e"
#define DLOCKI_LUA_JOIN_SHA1 "0a40007426e30960aa3740a7bad9801cfa67f8a7"
#define DLOCKI_LUA_ONCE_SHA1 "7880f8acaf0334df323cb055973a7cc95c0cd1f5"
#define DLOCKI_LUA_ONCE_RIGHTS_SHA1 "f2459037bbb965bf4435672544a3cc126389fd00"
#define DLOCKI_LUA_PROLONG_SHA1 "d9ab51e42c97648f827614253c482462ede97bf4"
#define DLOCKI_LUA_RELEASE_SHA1 "93c7fdd89646baa49f45eec5415905d58e0d3b82"
#define DLOCKI_LUA_RUN_ID_SHA1 "a1281cbf30ed90aea64bd8ffc8e9ab552fa4eca7"
#define DLOCKI_LUA_SCAN_SHA1 "2c98d4f40b712f1798d4dfad8e4f64d6ae057cdd"
#define DLOCKI_LUA_SHARD_SHA1 "44c0f1b542f39b2ee9b32a367fcbb4c145b9c407"
#define DLOCKI_SCRIPT_MAX ((size_t)14528)   /* bytes of the longest script */

enum dlocki_script_name {
    DLOCKI_SCRIPT_NONE, DLOCKI_SCRIPT_ACQUIRE, DLOCKI_SCRIPT_ADOPT, DLOCKI_SCRIPT_BREAK,
    DLOCKI_SCRIPT_CLIENTS, DLOCKI_SCRIPT_EVICTION, DLOCKI_SCRIPT_EXTEND, DLOCKI_SCRIPT_INSPECT,
    DLOCKI_SCRIPT_JOIN, DLOCKI_SCRIPT_ONCE, DLOCKI_SCRIPT_ONCE_RIGHTS, DLOCKI_SCRIPT_PROLONG,
    DLOCKI_SCRIPT_RELEASE, DLOCKI_SCRIPT_RUN_ID, DLOCKI_SCRIPT_SCAN, DLOCKI_SCRIPT_SHARD,
    DLOCKI_SCRIPTS
};

/* The scripts in that order, and then the files that they share. */
static const struct dlocki_script {
    const char *sha1;
    const char *source;   /* without the files that it includes: see dlocki_lua_expand */
} dlocki_scripts[] = {{"", ""},

  {DLOCKI_LUA_ACQUIRE_SHA1,   /* src/scripts/acquire.lua */
    DLOCKI_INCLUDE_MARK "\020"  /* prelude */
    /* Acquires the lock alone, or queues for it. KEYS: lock, queue, fence; label if ARGV[7] */
    /* has one for a grant. Replies: */
    /*   fence                         granted for a full lease. Cheaper than a table, and */
    /*                                 at least 2^32, so that no other reply looks like it. */
    /*   {GRANTED, fence, lease, now}  with no fence (0) or a small one; or granted earlier, */
    /*                                 in which case `lease` is what remains */
    /*   {BUSY, ...}                   see reply_busy.lua */
    /*   {ASK_AGAIN}                   many dead waiters were removed */
    /*   {FENCE_EXHAUSTED} */
    /* After an error, this ask has not acquired the lock. */
    "local owner, expiry = ARGV[1], ARGV[2]\n"
    "local kind = ARGV[3] or ''\n"  /* of the ticket; '': do not queue */
    "local old_score = ARGV[4] ~= '0' and ARGV[4]\n"  /* of the caller's earlier ticket */
    "local fenced = ARGV[5] ~= '0'\n"
    "local fence_span = ARGV[6]\n"  /* nil: a little longer than the lease */

    DLOCKI_INCLUDE_MARK "\021"  /* read_clock */
    "local now, no_clock = read_clock()\n"
    "if not now and old_score ~= '-1' then return no_clock end\n"  /* NEEDS_NO_CLOCK */
    "local time = now or 1\n"  /* UNKNOWN_TIME */

    "local holder, popped\n"
    "if kind ~= '' or call('EXISTS', lock_key, queue_key) > 0 then\n"
      "holder = call('GET', lock_key)\n"
      "popped = not holder and kind ~= 'h' and try('ZPOPMIN', queue_key)\n"
    "end\n"
    "local busy = holder and holder ~= owner\n"

    /* The lock has expired while clients were waiting. They come first. */
    "if popped and popped[1] then\n"
      DLOCKI_INCLUDE_MARK "\033"  /* serve_queue */
      "local stop, count = serve_queue(popped, 128, now, nil, owner, true)\n"  /* DLOCKI_DEAD_ASK */
      "if stop == 'taken' or count > 0 then\n"
        "busy = true\n"
      "elseif stop == 'more' then\n"
        "return {2}\n"  /* ASK_AGAIN */
      "elseif stop == 'refused' then\n"  /* the caller overtakes, and needs its ticket no more */
        "try('ZREM', queue_key, owner .. ' ' .. expiry .. (fenced and ' g' or ' n'))\n"
      "end\n"
    "end\n"

    "if not busy then\n"  /* the lock is free, or the caller holds it already */
      "local fence, failure = 0, nil\n"
      "if fenced then\n"
        DLOCKI_INCLUDE_MARK "\024"  /* next_fence */
        "fence = holder and call('ZSCORE', fence_key, 'f')\n"
        "if fence then\n"
          "fence = math.floor(fence)\n"
        "else\n"
          /* DLOCKI_FENCE_BRIEF_MS */
          "fence, failure = next_fence(now, fence_span or expiry + 75000)\n"
        "end\n"
        "if not fence then return failure end\n"
        "fence = fence + 0\n"
      "end\n"
      "if holder then return {1, fence, call('PTTL', lock_key), time + 0} end\n"  /* GRANTED */

      "if call('SET', lock_key, owner, 'PX', expiry, 'NX') then\n"
        "if KEYS[4] then try('SET', KEYS[4], owner .. ' ' .. ARGV[7], 'PX', expiry) end\n"
        "if fence >= 4294967296 then return fence end\n"  /* DLOCKI_BARE */
        "return {1, fence, expiry + 0, time + 0}\n"  /* GRANTED */
      "end\n"
      "holder = call('GET', lock_key)\n"  /* another client was faster */
    "end\n"

    DLOCKI_INCLUDE_MARK "\034"  /* reply_busy */
    "local lease = call('PTTL', lock_key)\n"
    "return reply_busy(owner, expiry, kind, old_score, time, holder, lease, fence_span)\n"},

  {DLOCKI_LUA_ADOPT_SHA1,   /* src/scripts/adopt.lua */
    DLOCKI_INCLUDE_MARK "\020"  /* prelude */
    /* Extends a given owner's lease, and replies as join does for a grant; 0: not held. */
    /* It cannot acquire a free lock, so it is harmless if it is repeated or arrives late. */
    /* KEYS: lock, queue, fence; label if there is one, or an adopter. */
    /* ARGV: owner, expiry, label, kind; with a fence also '' and the expiry of its key. */
    /* dlock_adopt always passes all six, and then '' and the id of the adopter's factory. */
    DLOCKI_INCLUDE_MARK "\021"  /* read_clock */
    DLOCKI_INCLUDE_MARK "\035"  /* common_fence */
    DLOCKI_INCLUDE_MARK "\036"  /* seat_of */
    DLOCKI_INCLUDE_MARK "\024"  /* next_fence */

    /* Each runs that script, with the keys and arguments of this one. */
    "local function extend()\n"
      DLOCKI_INCLUDE_MARK "\006"  /* extend */
    "end\n"
    "local function prolong()\n"
      DLOCKI_INCLUDE_MARK "\013"  /* prolong */
    "end\n"

    "local owner, label, kind, fence_span, adopter = ARGV[1], ARGV[3], ARGV[4], ARGV[6], ARGV[8]\n"
    "local now, failure = read_clock()\n"
    "if not now and kind ~= 'n' then return failure end\n"
    "if common_fence(owner) then return 0 end\n"  /* a shared lock's value is no owner */

    "local reply = kind == 's' and prolong() or extend()\n"
    "if reply ~= 1 then return reply end\n"

    "local holder, lease = call('GET', lock_key), call('PTTL', lock_key)\n"
    "local seat = kind == 's' and seat_of(owner)\n"
    "if adopter then\n"
      DLOCKI_INCLUDE_MARK "\044"  /* note_adoption */
      "note_adoption(owner, adopter, math.max(fence_span + 0, lease), kind == 's')\n"
    "end\n"
    "if adopter and label == '' then\n"  /* the stored label is about the former holder */
      "if not seat then\n"
        "try('DEL', KEYS[4])\n"
      "elseif seat ~= (-1) and type(try('HGET', KEYS[4], seat)) == 'string' then\n"  /* NO_SEAT */
        "try('HSET', KEYS[4], seat, '')\n"
      "end\n"
    "end\n"

    "if seat then return {1, common_fence(holder) + 0, lease, now + 0, seat} end\n"  /* GRANTED */
    "local fence = kind == 'n' and 0 or call('ZSCORE', fence_key, 'f')\n"
    "if not fence then fence, failure = next_fence(now, fence_span) end\n"
    "if not fence then return failure end\n"
    "return {1, math.floor(fence), lease, (now or 1) + 0}\n"  /* GRANTED, UNKNOWN_TIME */},

  {DLOCKI_LUA_BREAK_SHA1,   /* src/scripts/break.lua */
    DLOCKI_INCLUDE_MARK "\020"  /* prelude */
    /* Releases the lock, whoever holds it, and notifies the holders. One script does it all, */
    /* so they cannot change midway. KEYS: lock, queue, fence. */
    /* Replies as release does; or NOT_A_LOCK if the key may be data, unless ARGV[3] is set. */
    /* A quorum passes the number and the span of a mark. If the mark cannot be stored, the */
    /* lock is still released, but the reply is that error. */
    "local mark, span = ARGV[1] ~= '' and ARGV[1], ARGV[2]\n"

    DLOCKI_INCLUDE_MARK "\021"  /* read_clock */
    DLOCKI_INCLUDE_MARK "\035"  /* common_fence */
    DLOCKI_INCLUDE_MARK "\033"  /* serve_queue */
    DLOCKI_INCLUDE_MARK "\045"  /* finish_release */
    DLOCKI_INCLUDE_MARK "\041"  /* replica_error */
    DLOCKI_INCLUDE_MARK "\046"  /* leave_mark */
    DLOCKI_INCLUDE_MARK "\043"  /* read_adoptions */

    /* A lock ends in 32 hex digits or a UUID, or is 20 to 24 letters, digits or raw bytes. */
    "local function looks_like_lock(value)\n"
      "local digits = string.gsub(value, '-', '')\n"
      "return string.find(string.sub(digits, -32), '^' .. string.rep('%x', 32)) or\n"
        "#value >= 20 and #value <= 24 and string.find(value, '^[%w+/]+=*$') or\n"
        "(#value == 20 or #value == 24) and string.find(value, '[%c\\128-\\255]')\n"
    "end\n"

    /* No library's token is this long, or JSON, markup, or serialized by PHP, Python or Java. */
    "local function is_plainly_data(value)\n"
      "local function has(pattern) return string.find(value, pattern) end\n"
      "return #value > 256 or has('^%s*{%s*\\34.*}%s*$') or not looks_like_lock(value) and (\n"
        "has('^%s*%[.*%]%s*$') or value == '{}' or has('^%s*<.*>%s*$') or\n"
        "has('^[aO]:%d+:.*}$') or has('^[%w_]+|%a:%d') or has('^\\128[\\2-\\5].*%.$') or\n"
        "has('^\\172\\237'))\n"
    "end\n"

    "local holder = call('GET', lock_key)\n"
    "if holder and not ARGV[3] and (is_plainly_data(holder) or\n"
      "call('PTTL', lock_key) == (-1) and not looks_like_lock(holder)) then\n"  /* NO_EXPIRY */
      "return 16\n"  /* NOT_A_LOCK */
    "end\n"

    "local now, no_clock = read_clock()\n"
    "local unmarked = mark and (no_clock or leave_mark(mark, span, now))\n"
    "if not holder then return unmarked or replica_error() or 0 end\n"

    "local owners, adopters = {holder}, read_adoptions()\n"
    "if common_fence(holder) then\n"
      "owners = try('ZRANGEBYSCORE', fence_key, '-inf', '(-1048576')\n"  /* DLOCKI_SEATS */
      "try('ZREMRANGEBYSCORE', fence_key, '-inf', '(0')\n"
    "end\n"
    /* DLOCKI_DEAD_RELEASE */
    "local stop, count, inbox = serve_queue(try('ZPOPMIN', queue_key), 1024, now)\n"
    /* HANDED_OVER */
    "local flag = stop == 'taken' and 4 or finish_release(stop, 0, count, inbox)\n"
    "for _, owner in ipairs(owners) do\n"
      "if #owner == 36 and string.find(owner, '^dl1%-%x+$') then\n"  /* DLOCKI_OWNER_LENGTH */
        "try('PUBLISH', 'dlock:' .. string.sub(owner, 5, 20), 'b ' .. owner)\n"
        "if adopters[owner] then try('PUBLISH', 'dlock:' .. adopters[owner], 'b ' .. owner) end\n"
      "end\n"
    "end\n"
    "return unmarked or 1 + flag\n"  /* WAS_HELD */},

  {DLOCKI_LUA_CLIENTS_SHA1,   /* src/scripts/clients.lua */
    DLOCKI_INCLUDE_MARK "\020"  /* prelude */
    /* Describes a lock, its sharers and its waiters. KEYS: lock, queue, fence, label. */
    /* ARGV: the first seat to list, and the most sharers and waiters, in one string. */
    /* Replies with lines: */
    /*   lease+2 fence waiters holders now names owner label */
    /*       as from inspect. `now` is the server's time, or 0; `names` is 1 if this user may */
    /*       run CLIENT LIST; the owner is '?' for another library's value */
    /*   s owner seat+1 lease label     a sharer; 0 for a reader */
    /*   w owner kind waited is_dead    a waiter, in the order of the queue */
    /*   a owner id                     the factory that has adopted one of those holders */
    /* The sharers and waiters that this user may not read are left out. */
    "local first_seat, most = string.match(ARGV[1], '(%d+) (%d+)')\n"
    "local function inspect(ARGV)\n"  /* luacheck: no unused args */
      DLOCKI_INCLUDE_MARK "\007"  /* inspect */
    "end\n"
    "local lock = inspect({})\n"
    "if lock.err then return lock end\n"

    DLOCKI_INCLUDE_MARK "\021"  /* read_clock */
    DLOCKI_INCLUDE_MARK "\022"  /* parse_ticket */
    DLOCKI_INCLUDE_MARK "\047"  /* label_of */
    DLOCKI_INCLUDE_MARK "\040"  /* may_call */
    DLOCKI_INCLUDE_MARK "\043"  /* read_adoptions */

    "local lines = {}\n"
    "local function add(format, ...)\n"
      "lines[#lines + 1] = string.format(format, ...)\n"
    "end\n"
    "local function printable(label) return (string.gsub(label, '%c', '?')) end\n"
    "local function read(...) return may_call(true, ...) and try(...) or {} end\n"

    "local now = may_call(true, 'TIME') and read_clock()\n"
    "local is_alone = lock[1] ~= (-2) and not lock[6]\n"  /* NO_KEY */
    /* DLOCKI_OWNER_LENGTH */
    "local holder = #lock[4] == 36 and string.match(lock[4], '^dl1%-%x+$')\n"
    "add('%.0f %.0f %.0f %.0f %s %s %s %s',\n"
      "math.min(lock[1] + 2, 9007199254740992 - 1), lock[2], lock[3],\n"  /* DLOCKI_EXACT */
      "lock[6] or is_alone and 1 or 0, now or '0',\n"
      "may_call(true, 'CLIENT', 'LIST') and '1' or '0',\n"
      "holder or is_alone and '?' or '', printable(lock[5]))\n"

    "local holders = {holder or nil}\n"
    "local function with_adopters()\n"
      "local adopters = holders[1] and read_adoptions()\n"
      "for _, owner in ipairs(holders) do\n"
        "if adopters[owner] then add('a %s %s', owner, adopters[owner]) end\n"
      "end\n"
      "return lines\n"
    "end\n"
    "if not now then return with_adopters() end\n"

    "local function add_sharer(owner, seat, ends)\n"
      "if ends <= now + 0 or #lines > most + 0 then return end\n"
      /* NO_SEAT */
      "local label = seat ~= (-1) and label_of(owner, read('HGET', KEYS[4], seat)) or ''\n"
      "add('s %s %.0f %.0f %s', owner, seat + 1, (ends - now) / 1000, printable(label))\n"
      "holders[#holders + 1] = owner\n"
    "end\n"

    /* Seats whose lease has ended take no line, so this may need several parts. */
    "local from = lock[6] and first_seat - 1048576\n"  /* DLOCKI_SEATS */
    "while from and #lines <= most + 0 do\n"
      "local seats =\n"
        "read('ZRANGEBYSCORE', fence_key, from, '(0', 'WITHSCORES', 'LIMIT', '0', most)\n"
      "from = nil\n"
      "for i = 1, #seats, 2 do\n"
        "local owner, score = 'dl1-' .. seats[i], math.floor(seats[i + 1])\n"
        /* DLOCKI_SEATS */
        "add_sharer(owner, score + 1048576, -(call('ZSCORE', fence_key, owner) or 0))\n"
        "from = score + 1\n"
      "end\n"
    "end\n"
    "local leases = lock[6] and #lines <= most + 0 and lock[6] >= #lines and\n"
      "read('ZRANGEBYSCORE', fence_key, '-inf', '(-' .. now, 'WITHSCORES', 'LIMIT', '0', most)\n"
    "for i = 1, leases and #leases or 0, 2 do\n"
      "if not call('ZSCORE', fence_key, string.sub(leases[i], 5)) then\n"
        "add_sharer(leases[i], (-1), -leases[i + 1])\n"  /* NO_SEAT */
      "end\n"
    "end\n"

    "local tickets =\n"
      "lock[3] > 0 and read('ZRANGE', queue_key, '0', most - 1, 'WITHSCORES') or {}\n"
    "for i = 1, #tickets, 2 do\n"
      "local owner, _, kind = parse_ticket(tickets[i])\n"
      "if owner then\n"
        "local heard = read('PUBSUB', 'NUMSUB', 'dlock:' .. string.sub(owner, 5, 20))[2]\n"
        "add('w %s %s %.0f %s', owner, kind or 'g', math.max(0, (now - tickets[i + 1]) / 1000),\n"
          "tonumber(heard) == 0 and '1' or '0')\n"
      "end\n"
    "end\n"
    "return with_adopters()\n"},

  {DLOCKI_LUA_EVICTION_SHA1,   /* src/scripts/eviction.lua */
    DLOCKI_INCLUDE_MARK "\020"  /* prelude */
    /* Can the server evict keys? It asks without an entry in ACL LOG if INFO is denied. */
    /* KEYS: lock, queue, fence, label; they only select the server. */
    /* ARGV: '1' to try even if the server cannot say whether this user may. */
    /* Replies with the policy; or with an empty string if it evicts nothing, or is unknown. */
    DLOCKI_INCLUDE_MARK "\040"  /* may_call */

    "local info = may_call(ARGV[1] == '1', 'INFO', 'memory') and try('INFO', 'memory')\n"
    "if type(info) ~= 'string' or string.find(info, 'maxmemory:0%s') then return '' end\n"
    "local policy = string.match(info, 'maxmemory_policy:([%w-]+)')\n"
    "return policy ~= 'noeviction' and policy or ''\n"},

  {DLOCKI_LUA_EXTEND_SHA1,   /* src/scripts/extend.lua */
    DLOCKI_INCLUDE_MARK "\020"  /* prelude */
    /* Makes the lease at least `expiry`, or exactly that. Never recreates the lock. */
    /* KEYS: lock; queue and fence if the fence key is used; label if there is one. */
    /* ARGV: owner, expiry; optionally label, 'exactly', a quorum's fence to remember */
    /* (0: none; '': no quorum), the expiry of the fence key, and the holder's fence or ''. */
    /* Replies 1, or 0 if not held. Fails on a replica, or if the lock cannot be read or */
    /* written. */
    /* In a quorum, a break's mark turns the 1 into {MARKED, its sum, ms until its time, */
    /* ms since the last break ran or 0 if that is unknown}. */
    "local owner, expiry, label = ARGV[1], ARGV[2], ARGV[3] or ''\n"
    "local exactly = ARGV[4] == 'exactly'\n"

    "local holder = try('GET', lock_key)\n"
    "local is_held = holder == owner\n"

    /* A replica that took over may have served the same ticket again, with another fence. */
    "if is_held and ARGV[7] and ARGV[7] ~= '' then\n"
      "local stored = tonumber(try('ZSCORE', fence_key, 'f'))\n"
      "is_held = not stored or stored == ARGV[7] + 0\n"
    "end\n"
    "if not is_held then\n"
      DLOCKI_INCLUDE_MARK "\037"  /* is_unknown */
      DLOCKI_INCLUDE_MARK "\041"  /* replica_error */
      "return is_unknown(holder) and holder or replica_error() or 0\n"
    "end\n"

    /* Write even if the lease is long enough: since Redis 7.2 WAIT counts from the */
    /* connection's last write, and would otherwise confirm a lease that no replica has. */
    "local left = call('PTTL', lock_key)\n"
    "if exactly or left >= 0 and left < expiry + 0 then\n"
      "call('PEXPIRE', lock_key, expiry)\n"
    "elseif left >= 0 then\n"
      "call('PEXPIRE', lock_key, left)\n"
    "else\n"
      "call('SET', lock_key, owner)\n"
    "end\n"

    "if label ~= '' then\n"
      "try('SET', KEYS[#KEYS], owner .. ' ' .. label, 'PX', math.max(left, expiry + 0))\n"
    "end\n"
    "if not ARGV[5] then return 1 end\n"

    "local quorum_fence, fence_span = ARGV[5] ~= '' and ARGV[5], ARGV[6]\n"
    "if quorum_fence and quorum_fence ~= '0' then\n"
      DLOCKI_INCLUDE_MARK "\021"  /* read_clock */
      "local now, no_clock = read_clock()\n"
      "if not now then return no_clock end\n"
      "local ahead = math.max(0, math.ceil((quorum_fence - now) / 1000))\n"
      "call('ZADD', fence_key, 'GT', quorum_fence, 'f')\n"
      "fence_span = fence_span + ahead\n"
    "end\n"
    "if fence_span then\n"
      DLOCKI_INCLUDE_MARK "\023"  /* keep_fence */
      "keep_fence(fence_span)\n"
    "end\n"

    "local ends = quorum_fence and tonumber(try('ZSCORE', fence_key, 'b'))\n"
    "if not ends then return 1 end\n"
    DLOCKI_INCLUDE_MARK "\021"  /* read_clock */
    "local now, no_clock = read_clock()\n"
    "if not now then return no_clock end\n"
    "local ends_in = math.floor(ends) - math.floor(now / 1000)\n"
    "if ends_in < -86400000 then return 1 end\n"  /* DLOCKI_MARK_MS */
    "local sum = call('ZSCORE', fence_key, 's')\n"
    "local ran = call('ZSCORE', fence_key, 't') == sum and call('ZSCORE', fence_key, 'r')\n"
    /* MARKED */
    "return {4, math.floor(sum), ends_in, ran and math.floor(now / 1000 - ran) or 0}\n"},

  {DLOCKI_LUA_INSPECT_SHA1,   /* src/scripts/inspect.lua */
    DLOCKI_INCLUDE_MARK "\020"  /* prelude */
    /* Reads the lock's state. KEYS: lock, queue, fence, label. Replies: */
    /*   {lease, fence, waiters, holder, label}  the lease may be NO_KEY or NO_EXPIRY */
    /*   {..., holders}        a shared lock; 1 if this user may not count them */
    /*   {..., holders, seat}  the holder of `from_seat` or the next one; NO_KEY: none */
    "local from_seat, label_key = ARGV[1], KEYS[4]\n"

    DLOCKI_INCLUDE_MARK "\035"  /* common_fence */
    DLOCKI_INCLUDE_MARK "\047"  /* label_of */
    DLOCKI_INCLUDE_MARK "\040"  /* may_call */
    DLOCKI_INCLUDE_MARK "\041"  /* replica_error */

    "local no_master = replica_error()\n"
    "if no_master then return no_master end\n"

    /* Returns the first seat from `seat` on that has a live holder, its owner and its lease. */
    "local function next_seated(seat, now)\n"
      "local score = seat - 1048576\n"  /* DLOCKI_SEATS */
      "while true do\n"
        "local taken =\n"
          "call('ZRANGEBYSCORE', fence_key, score, '(0', 'WITHSCORES', 'LIMIT', '0', '1')\n"
        "if not taken[1] then return nil end\n"
        "local owner = 'dl1-' .. string.sub(taken[1], 1, 32)\n"
        "local lease = math.floor((-(call('ZSCORE', fence_key, owner) or 0) - now) / 1000)\n"
        "score = math.floor(taken[2])\n"
        "if lease > 0 then return score + 1048576, owner, lease end\n"  /* DLOCKI_SEATS */
        "score = score + 1\n"
      "end\n"
    "end\n"

    "local lease = call('PTTL', lock_key)\n"
    /* Kvrocks: nil */
    "local holder = call('GETRANGE', lock_key, '0', 64 - 1) or ''\n"  /* TEXT_MAX */
    "local fence = common_fence(holder)\n"
    "local stored_label = not fence and try('GET', label_key)\n"
    "local holders, seat\n"
    "if fence then\n"
      DLOCKI_INCLUDE_MARK "\021"  /* read_clock */
      "local now, no_clock = read_clock()\n"
      "if not now then return no_clock end\n"
      "holder, holders = '', may_call(true, 'ZCOUNT', fence_key, '0', '0') and\n"
        "tonumber(try('ZCOUNT', fence_key, '-inf', '(-' .. now)) or 1\n"
      "if from_seat then seat, holder, lease = next_seated(from_seat, now) end\n"
      "stored_label = seat and try('HGET', label_key, seat)\n"
    "elseif from_seat == '0' and lease ~= (-2) then\n"  /* NO_KEY */
      "holders, seat = 1, 0\n"
    "end\n"
    "if from_seat and not seat then lease, holder, holders = (-2), '', nil end\n"  /* NO_KEY */

    "fence = math.floor(tonumber(fence or try('ZSCORE', fence_key, 'f')) or 0)\n"
    "if fence < 1 or fence >= 9007199254740992 then fence = 0 end\n"  /* DLOCKI_EXACT */
    "local waiters = tonumber(try('ZCARD', queue_key)) or 0\n"
    "return {lease, fence, waiters, holder, label_of(holder, stored_label), holders, seat}\n"},

  {DLOCKI_LUA_JOIN_SHA1,   /* src/scripts/join.lua */
    DLOCKI_INCLUDE_MARK "\020"  /* prelude */
    /* Acquire for a sharer. KEYS: lock, queue, fence; label if ARGV[7] has one for a seat. */
    /* Replies as acquire does, but always with a fence. A grant has the seat as its fifth */
    /* value, and a plain fence means seat 0 or none. If the lock is busy, `lease` is the one */
    /* that ends first. */
    "local owner, expiry = ARGV[1], ARGV[2]\n"
    "local kind = ARGV[3] or ''\n"  /* of the ticket; '': do not queue */
    "local old_score = ARGV[4] ~= '0' and ARGV[4]\n"  /* of the caller's earlier ticket */
    "local limit = ARGV[5] or ''\n"  /* of holders; '': any number */
    "local fence_span = ARGV[6]\n"  /* nil: a little longer than the lease */

    DLOCKI_INCLUDE_MARK "\021"  /* read_clock */
    DLOCKI_INCLUDE_MARK "\035"  /* common_fence */
    DLOCKI_INCLUDE_MARK "\031"  /* fits */
    DLOCKI_INCLUDE_MARK "\024"  /* next_fence */
    DLOCKI_INCLUDE_MARK "\026"  /* add_sharer */

    "local now, failure = read_clock()\n"
    "if not now then return failure end\n"

    "local existing = call('EXISTS', lock_key, queue_key)\n"
    "local holder = existing > 0 and call('GET', lock_key)\n"
    "local queued = existing > (holder and 1 or 0)\n"
    "local fence = common_fence(holder)\n"
    "local is_free = not holder\n"
    "local may_join = fence or is_free\n"

    "local count = 0\n"
    "if fence then\n"
      "local scores = call('ZMSCORE', fence_key, 'f', owner)\n"
      "local left = scores[2] and math.floor((-scores[2] - now) / 1000)\n"
      "if left and left >= 0 then\n"  /* granted earlier */
        DLOCKI_INCLUDE_MARK "\036"  /* seat_of */
        "return {1, fence + 0, left, now + 0, seat_of(owner)}\n"  /* GRANTED */
      "end\n"
      /* Without f, the list of sharers was lost. A reader with no queue ahead needs no */
      /* exact count. One in 16 counts anyway, so that dead readers are removed. */
      "count = scores[1] and 1 or 0\n"
      "if count > 0 and (queued or limit ~= '' or string.sub(owner, -1) == '0') then\n"
        DLOCKI_INCLUDE_MARK "\050"  /* count_sharers */
        "count, failure = count_sharers(now)\n"
        "if not count then return failure end\n"
      "end\n"
    "end\n"

    /* Waiters come first. If the caller's ticket has vanished, it is put back meanwhile, */
    /* so that it is not overtaken. */
    "if may_join and queued then\n"
      DLOCKI_INCLUDE_MARK "\033"  /* serve_queue */
      "local ticket = owner .. ' ' .. expiry .. ' s' .. limit\n"
      "local restored = kind ~= '' and old_score and\n"
        "try('ZADD', queue_key, 'LT', old_score, ticket) == 1\n"
      "local sharers, popped = {count = count, fence = fence}, try('ZPOPMIN', queue_key)\n"
      "local stop, _, _, refusal =\n"
        "serve_queue(popped, 128, now, sharers, owner, is_free)\n"  /* DLOCKI_DEAD_ASK */
      "if sharers.caller_seat then\n"
        "return {1, sharers.fence + 0, expiry + 0, now + 0, sharers.caller_seat}\n"  /* GRANTED */
      "end\n"

      "local served = sharers.count - count\n"
      "if stop == 'taken' or count == 0 and served > 0 then holder = false end\n"  /* replaced */
      "count, fence = sharers.count, sharers.fence\n"
      "may_join = (stop == 'empty' or stop == 'refused') and fits(count, limit)\n"
      "if restored or may_join and not refusal then try('ZREM', queue_key, ticket) end\n"
      "if refusal then return refusal end\n"
      "if stop == 'more' or may_join and served == 100 then\n"  /* DLOCKI_SERVE_MAX */
        "return {2}\n"  /* ASK_AGAIN */
      "end\n"
    "end\n"

    "if may_join and fits(count, limit) then\n"
      "if count == 0 then\n"
        /* DLOCKI_FENCE_BRIEF_MS */
        "fence, failure = next_fence(now, fence_span or expiry + 75000)\n"
      "end\n"
      "if not fence then return failure end\n"
      "local max_seat = limit ~= '' and count\n"
      "local seat, refusal = add_sharer(owner, expiry, now, fence, count, max_seat, is_free)\n"
      /* the winner may share the lock */
      "if not seat then return refusal or {2} end\n"  /* ASK_AGAIN */
      "if fence_span and count > 0 then\n"  /* the first sharer may have set a shorter one */
        DLOCKI_INCLUDE_MARK "\023"  /* keep_fence */
        "keep_fence(fence_span)\n"
      "end\n"
      "if KEYS[4] then\n"
        DLOCKI_INCLUDE_MARK "\042"  /* label_seat */
        "label_seat(KEYS[4], seat, owner, ARGV[7])\n"
        "try('PEXPIRE', KEYS[4], call('PTTL', lock_key))\n"
      "end\n"
      "fence = fence + 0\n"
      "if seat <= 0 and fence >= 4294967296 then return fence end\n"  /* DLOCKI_BARE */
      "return {1, fence, expiry + 0, now + 0, seat}\n"  /* GRANTED */
    "end\n"

    DLOCKI_INCLUDE_MARK "\034"  /* reply_busy */
    "local shortest = count > 0 and\n"
      "call('ZRANGE', fence_key, count - 1, count - 1, 'WITHSCORES')[2]\n"
    "local lease = shortest and math.max(0, math.ceil((-shortest - now) / 1000)) or\n"
      "call('PTTL', lock_key)\n"
    "return reply_busy(owner, expiry, kind, old_score, now, holder, lease, fence_span)\n"},

  {DLOCKI_LUA_ONCE_SHA1,   /* src/scripts/once.lua */
    DLOCKI_INCLUDE_MARK "\020"  /* prelude */
    /* Extends an exclusive lock, and then changes the record of a job. */
    /* KEYS: lock, queue, fence, the latest job, the job's record; label if there is one. */
    /* ARGV: as for extend, but the fourth is 'VERB MS', with the time to remember: */
    /*   begin   counts an attempt */
    /*   keep    renews the record of this owner's attempt, and replies as extend */
    /*   finish  records the job as done, or forgets it if the time is 0 */
    /*   settle  the same without the lock, if the record names this owner; else replies 0 */
    /* Replies {JOB, the attempt or 0 for done}, or as extend if the lock is not held. */
    /* Without ARGV it only reads, and replies {state, the latest job or ''}. The state is */
    /* 'none', 'done', 'running ATTEMPT' or 'failed ATTEMPTS'. */
    /* A record is "done" or "attempts owner". The latest job is "owner attempt id", or */
    /* "done 0 id", which version 0.6 ignores because it names no holder. */
    /* Each verb first writes without needing memory. So a full server allows the rest, and */
    /* WAIT covers a repetition. */
    "local owner, latest_key, record_key = ARGV[1], KEYS[4], KEYS[5]\n"
    "local id = string.sub(record_key, #latest_key + 2)\n"

    /* A key of another type must not make a renewal or a finish fail. */
    "local function match(key, pattern)\n"
      "local value = try('GET', key)\n"
      "return string.match(type(value) == 'string' and value or '', pattern)\n"
    "end\n"
    "local is_done = match(record_key, '^done$')\n"
    "local before, last = match(record_key, '^(%d+) (.*)')\n"
    "local latest_id = match(latest_key, '^%S+ %d+ (.*)')\n"

    "if not owner then\n"
      DLOCKI_INCLUDE_MARK "\041"  /* replica_error */
      "local state = is_done or 'none'\n"
      "if before then\n"
        "state = (try('GET', lock_key) == last and 'running ' or 'failed ') .. before\n"
      "end\n"
      "return replica_error() or {state, call('GET', latest_key) or ''}\n"
    "end\n"

    "local verb, span = string.match(ARGV[4], '(%l+) (%d+)')\n"

    /* While a slot moves, a key that was deleted cannot be set again. So this overwrites. */
    "local function finish(is_latest)\n"
      "if span == '0' then\n"
        "call('DEL', record_key)\n"
        "if latest_id == id then call('DEL', latest_key) end\n"
      "else\n"
        "call('SET', record_key, 'done', 'PX', span)\n"
        "if is_latest then call('SET', latest_key, 'done 0 ' .. id, 'PX', span) end\n"
      "end\n"
      "return {5, 0}\n"  /* JOB */
    "end\n"

    "if verb == 'settle' then\n"
      DLOCKI_INCLUDE_MARK "\041"  /* replica_error */
      "if last ~= owner and not is_done then return replica_error() or 0 end\n"
      "local left = call('PTTL', record_key)\n"
      "if left > 0 then call('PEXPIRE', record_key, left) end\n"
      "if is_done then return {5, 0} end\n"  /* JOB */
      "return finish(latest_id == id or not latest_id)\n"
    "end\n"

    "local function extend()\n"
      DLOCKI_INCLUDE_MARK "\006"  /* extend */
    "end\n"
    "local held = extend()\n"
    "if held ~= 1 then return held end\n"

    "if verb == 'finish' then return finish(true) end\n"

    "span = span + math.max(call('PTTL', lock_key), 0)\n"
    "if verb == 'keep' then\n"
      "if last ~= owner then return 1 end\n"
      "try('PEXPIRE', record_key, span)\n"
      "if latest_id == id then try('PEXPIRE', latest_key, span) end\n"
      "return 1\n"
    "end\n"

    "if is_done then\n"  /* a finish of version 0.6 has left no latest job */
      "local left = call('PTTL', record_key)\n"
      "if left > 0 then call('SET', latest_key, 'done 0 ' .. id, 'PX', left, 'NX') end\n"
      "return {5, 0}\n"  /* JOB */
    "end\n"

    "if not before and call('GET', record_key) then\n"
      "return {err = 'WRONGTYPE The record of this job holds other data.'}\n"
    "end\n"
    /* ATTEMPT_MAX */
    "local attempt = math.min((before or 0) + (last == owner and 0 or 1), 1000000000)\n"
    "call('SET', latest_key, owner .. ' ' .. attempt .. ' ' .. id, 'PX', span)\n"
    "call('SET', record_key, attempt .. ' ' .. owner, 'PX', span)\n"
    "return {5, attempt}\n"  /* JOB */},

  {DLOCKI_LUA_ONCE_RIGHTS_SHA1,   /* src/scripts/once_rights.lua */
    DLOCKI_INCLUDE_MARK "\020"  /* prelude */
    /* May this user read the keys of a job? To name a forbidden key in KEYS would be an entry */
    /* in ACL LOG. KEYS: lock. ARGV: the names of the latest job and of the job's record. */
    /* Replies 'no', or 'yes' if it may or if the server cannot say. */
    DLOCKI_INCLUDE_MARK "\040"  /* may_call */

    "return may_call(true, 'EVAL', '', '2', ARGV[1], ARGV[2]) and 'yes' or 'no'\n"},

  {DLOCKI_LUA_PROLONG_SHA1,   /* src/scripts/prolong.lua */
    DLOCKI_INCLUDE_MARK "\020"  /* prelude */
    /* Extend for a sharer. KEYS: lock, queue, fence; label if there is one. */
    /* ARGV: owner, expiry; optionally label, 'exactly', the seat or '', the expiry of the */
    /* fence key, and the holder's fence or ''. Replies as extend does. */
    "local owner, expiry, label = ARGV[1], ARGV[2], ARGV[3]\n"
    "local exactly = ARGV[4] == 'exactly'\n"
    "local expected_seat = ARGV[5] and tonumber(ARGV[5])\n"
    "local expected_fence = ARGV[7] ~= '' and ARGV[7]\n"
    "local label_key = label ~= '' and KEYS[4]\n"

    DLOCKI_INCLUDE_MARK "\021"  /* read_clock */
    DLOCKI_INCLUDE_MARK "\035"  /* common_fence */
    DLOCKI_INCLUDE_MARK "\036"  /* seat_of */

    "local now, no_clock = read_clock()\n"
    "if not now then return no_clock end\n"
    "now = now + 0\n"

    "local holder = try('GET', lock_key)\n"
    "local old_end, seat = 0, nil\n"
    "if common_fence(holder) then\n"
      "old_end, seat = -(call('ZSCORE', fence_key, owner) or 0), seat_of(owner)\n"
    "end\n"

    /* The fence and the seat are compared because a replica that took over may have served */
    /* the same ticket again. */
    "local is_other_grant = expected_fence and expected_fence ~= common_fence(holder) or\n"
      "expected_seat and seat ~= expected_seat\n"
    "if old_end <= now or is_other_grant then\n"
      DLOCKI_INCLUDE_MARK "\037"  /* is_unknown */
      DLOCKI_INCLUDE_MARK "\041"  /* replica_error */
      "return is_unknown(holder) and holder or replica_error() or 0\n"
    "end\n"

    "local new_end = now + expiry * 1000\n"
    "if exactly or new_end > old_end then\n"
      DLOCKI_INCLUDE_MARK "\023"  /* keep_fence */
      /* Removes nothing: a server that is out of memory allows it, and then also the ZADD. */
      "call('ZREM', fence_key, '')\n"
      "call('ZADD', fence_key, -new_end, owner)\n"
      "keep_fence(ARGV[6] or expiry + 75000)\n"  /* DLOCKI_FENCE_BRIEF_MS */
    "end\n"
    "local longest = -call('ZRANGE', fence_key, '0', '0', 'WITHSCORES')[2]\n"
    "local expires_at = math.ceil(longest / 1000)\n"
    "call('PEXPIREAT', lock_key, expires_at)\n"

    "if label_key and seat >= 0 then\n"
      DLOCKI_INCLUDE_MARK "\042"  /* label_seat */
      "label_seat(label_key, seat, owner, label)\n"
      "try('PEXPIREAT', label_key, expires_at)\n"
    "end\n"
    "return 1\n"},

  {DLOCKI_LUA_RELEASE_SHA1,   /* src/scripts/release.lua */
    DLOCKI_INCLUDE_MARK "\020"  /* prelude */
    /* Gives up the caller's lock and ticket. KEYS: lock, queue, fence; label if it has one. */
    /* Replies with a sum of WAS_HELD, TICKET_REMOVED, HANDED_OVER and NOT_NOTIFIED. */
    /* Fails on a replica, if the lock cannot be read, or if the owner did not hold it and the */
    /* ticket cannot be removed. A lock that the owner holds is always handed over or deleted. */
    "local owner, ticket, may_have_seat = ARGV[1], ARGV[2] or '', ARGV[3] == '1'\n"
    "local fence_keep = ARGV[4]\n"  /* see trim_fence.lua */

    "local removed = ticket ~= '' and try('ZREM', queue_key, ticket)\n"
    "local flags = removed == 1 and 2 or 0\n"  /* TICKET_REMOVED */
    "local holder = try('GET', lock_key)\n"
    "local may_have_queue = true\n"
    "local others_hold, fence, freed_seat\n"

    "if holder == owner then\n"
      "flags = flags + 1\n"  /* WAS_HELD */
    "else\n"
      DLOCKI_INCLUDE_MARK "\037"  /* is_unknown */
      DLOCKI_INCLUDE_MARK "\035"  /* common_fence */
      "if is_unknown(holder) then return holder end\n"
      "fence = common_fence(holder)\n"
      /* it has written: this is a master */
      "if removed == 1 and not fence then return flags end\n"

      "local function not_held()\n"
        "if type(removed) == 'table' then return removed end\n"
        DLOCKI_INCLUDE_MARK "\041"  /* replica_error */
        "return replica_error() or flags\n"
      "end\n"
      "if not fence then return not_held() end\n"

      /* The lock is shared. A waiter that leaves also serves: those after it may fit. */
      "may_have_queue = call('EXISTS', queue_key) > 0\n"
      "local outlived = not may_have_queue and\n"
        "call('ZRANGE', fence_key, '0', '0')[1] ~= owner\n"
      "local seat = (-1)\n"  /* NO_SEAT */
      "if may_have_queue and may_have_seat then\n"
        DLOCKI_INCLUDE_MARK "\036"  /* seat_of */
        "seat = seat_of(owner)\n"
      "end\n"
      "local held = call('ZREM', fence_key, owner, string.sub(owner, 5)) > 0\n"
      "if held then\n"
        "flags, freed_seat = flags + 1, seat ~= (-1) and seat\n"  /* WAS_HELD, NO_SEAT */
      "elseif removed ~= 1 then\n"
        "return not_held()\n"
      "end\n"
      "if outlived then return flags end\n"  /* no waiters, and the longest lease is another's */

      "local longest = -(call('ZRANGE', fence_key, '0', '0', 'WITHSCORES')[2] or 0)\n"
      /* it is a lease, not a seat or the fence */
      "others_hold = longest > 1048576\n"  /* DLOCKI_SEATS */
      "if others_hold then\n"
        "try('PEXPIREAT', lock_key, math.ceil(longest / 1000))\n"
      "elseif not held then\n"
        "return flags\n"
      "end\n"
    "end\n"

    "if KEYS[4] and not others_hold then try('DEL', KEYS[4]) end\n"

    /* ZPOPMIN comes first: a server that is out of memory allows it, and allows the SET too */
    /* once the script has written. */
    "local popped = may_have_queue and try('ZPOPMIN', queue_key)\n"
    "if not popped or not popped[1] then\n"
      "if others_hold then return flags end\n"
      "if fence_keep then\n"
        DLOCKI_INCLUDE_MARK "\051"  /* trim_fence */
        "trim_fence(fence_keep)\n"
      "end\n"
      "call('DEL', lock_key)\n"
      "return flags\n"
    "end\n"

    DLOCKI_INCLUDE_MARK "\021"  /* read_clock */
    "local now = read_clock()\n"
    "local before, sharers = 0, nil\n"
    "if others_hold then\n"
      DLOCKI_INCLUDE_MARK "\050"  /* count_sharers */
      "before = now and count_sharers(now)\n"
      "if not before then now, before = nil, 1 end\n"  /* keep the lock, and grant nothing */
      "sharers = {count = before, fence = fence, freed_seat = freed_seat}\n"
    "end\n"

    DLOCKI_INCLUDE_MARK "\033"  /* serve_queue */
    /* DLOCKI_DEAD_RELEASE */
    "local stop, count, inbox = serve_queue(popped, 1024, now, sharers)\n"
    "if stop == 'taken' then return flags + 4 end\n"  /* HANDED_OVER */
    DLOCKI_INCLUDE_MARK "\045"  /* finish_release */
    "return flags + finish_release(stop, before, count, inbox)\n"},

  {DLOCKI_LUA_RUN_ID_SHA1,   /* src/scripts/run_id.lua */
    DLOCKI_INCLUDE_MARK "\020"  /* prelude */
    /* Reads the id of the server's process, without an entry in ACL LOG if that is denied. */
    /* ARGV: '1' to try even if the server cannot say whether this user may. */
    /* Replies with the line of INFO, or with an empty string. */
    DLOCKI_INCLUDE_MARK "\040"  /* may_call */

    "if not may_call(ARGV[1] == '1', 'INFO', 'server') then return '' end\n"
    "local info = redis.pcall('INFO', 'server')\n"
    "return type(info) == 'string' and string.match(info, 'run_id:%x+') or ''\n"},

  {DLOCKI_LUA_SCAN_SHA1,   /* src/scripts/scan.lua */
    DLOCKI_INCLUDE_MARK "\020"  /* prelude */
    /* Searches a part of the server's keys for held locks. It has no KEYS, because it finds */
    /* them. ARGV: a literal prefix joined to a pattern, and these words in one string: */
    /*   the lengths of the longest key and of the prefix; the number of a cluster's masters, */
    /*   or 0; the way to read (SCAN_ASKS and so on); the number of probes wanted; the cursor. */
    /* Replies with one word: offer, denied, long or moving. Or with lines, in which keys have */
    /* no prefix, and percent codes for control bytes and '%': */
    /*   cursor       'x' once done */
    /*   'k' .. key   a lock */
    /*   'p' .. key   a probe: a key that this user may give to shard.lua */
    /*   'h' .. what  the ACL hides something: HIDES_MAYBE or HIDES_REQUESTED */
    /* Only the keys that this user may not use are left out. Any other error is a failure. */
    DLOCKI_INCLUDE_MARK "\040"  /* may_call */
    DLOCKI_INCLUDE_MARK "\052"  /* helper_names */
    DLOCKI_INCLUDE_MARK "\054"  /* key_rights */
    DLOCKI_INCLUDE_MARK "\056"  /* locks_among */
    "local longest, prefix_length, masters, way, probes, cursor =\n"
      "string.match(ARGV[2], '(%d+) (%d+) (%d+) (%d+) (%d+) (%S+)')\n"
    "if way + 0 == 0 and may_call(false, 'CLIENT', 'NO-TOUCH', 'ON') then\n"  /* SCAN_ASKS */
      "return {'offer'}\n"
    "end\n"

    "local function literal(text) return (string.gsub(text, '[*?[\\\\]', '\\\\%0')) end\n"
    "local prefix = string.sub(ARGV[1], 1, prefix_length)\n"
    "local given = string.sub(ARGV[1], prefix_length + 1)\n"
    "local pattern = literal(prefix) .. given\n"
    "local stem = prefix .. string.match(given, '^[^*?[\\\\]*')\n"  /* of all requested keys */
    "local is_cluster, is_whole, reply = masters ~= '0', pattern == '*', {''}\n"
    "local hides, own_lock = 0, nil\n"
    "local helper_of, lock_of = helper_names(is_cluster)\n"
    "local may_declare, may_read, may_time, may_describe, size_of = key_rights(helper_of)\n"

    /* Without a stem, the request is for the keys that this user could lock. */
    "local function note_hidden(key)\n"
      "local is_requested = stem ~= '' or may_declare(key) and may_call(true, 'ZPOPMIN', key)\n"
      "hides = math.max(hides, is_requested and 2 or 1)\n"  /* HIDES_REQUESTED, HIDES_MAYBE */
    "end\n"

    "local function may_examine(key)\n"
      "if may_read(key) and may_time(key) then return true end\n"
      "if stem ~= '' or redis.acl_check_cmd and may_describe(key) then note_hidden(key) end\n"
    "end\n"

    /* Another library's lock shows only by its queue, and a lock that never expires only by */
    /* its fence. The queue counts twice. */
    "local function has_helpers(key)\n"
      "local queue, fence = helper_of(key, 'queue'), helper_of(key, 'fence')\n"
      "if not queue or size_of(queue) == 0 and size_of(fence) == 0 then return false end\n"
      "local score = may_describe(key) and call('EXISTS', queue, queue, fence) or 0\n"
      "local lease = score > 0 and call('PTTL', key)\n"
      "return lease == (-1) or score > 1 and lease ~= (-2)\n"  /* NO_EXPIRY, NO_KEY */
    "end\n"

    "local function add_line(letter, key)\n"
      "reply[#reply + 1] = letter .. string.gsub(string.sub(key, prefix_length + 1), '[%c%%]',\n"
        "function(byte) return string.format('%%%02x', string.byte(byte)) end)\n"
    "end\n"

    "local function add_lock(key)\n"
      "if key == prefix then return end\n"  /* the prefix alone is no key of this factory */
      "if helper_of(key, 'queue') and not may_describe(key) then return note_hidden(key) end\n"
      "if #key > longest + 0 then error('long', 0) end\n"
      "own_lock = key\n"
      "add_line('k', key)\n"
    "end\n"

    /* The endings differ in many bits, so that any hash spreads them over the shards. */
    "local function add_probes(start)\n"
      "local before = #reply\n"
      "for i = 1, probes + 0 do\n"
        "local key = start .. i * 40503\n"
        "if #key > longest + 0 or not may_declare(key) then break end\n"
        "add_line('p', key)\n"
      "end\n"
      "return #reply > before\n"
    "end\n"

    /* Returns the keys, and the next cursor. */
    "local function scan(...)\n"
      "local found = try('SCAN', cursor, 'COUNT', '1000', 'MATCH', ...)\n"  /* DLOCKI_SCAN_COUNT */
      "if found.err then error('denied', 0) end\n"
      "return found[2], found[1] .. '' == '0' and 'x' or found[1] .. ''\n"
    "end\n"

    /* With another next cursor, it has covered another part of the keys. Servers that are not */
    /* Redis 7 may tie a cursor to its pattern. */
    "local function rescan(start, ...)\n"
      "local keys, next_cursor =\n"
        "scan(redis.acl_check_cmd and literal(start) .. '*' or pattern, ...)\n"
      "return next_cursor == reply[1] and keys\n"
    "end\n"

    /* A pattern leaves out the helper keys, so they are then looked up for each key. */
    "local function find_locks(names)\n"
      "local keys, is_added = {}, {}\n"
      "for i = 1, #names do\n"
        "if may_examine(names[i]) then keys[#keys + 1] = names[i] end\n"
      "end\n"
      "local is_untouched = way + 0 == 2\n"  /* SCAN_UNTOUCHED */
      "for _, key in ipairs(locks_among(keys, size_of, is_untouched, #names, rescan)) do\n"
        "add_lock(key)\n"
        "is_added[key] = true\n"
      "end\n"

      "for _, key in ipairs(is_whole and names or keys) do\n"
        "if is_whole then key = lock_of(key) end\n"
        "if key and not is_added[key] and may_examine(key) and has_helpers(key) then\n"
          "add_lock(key)\n"
        "end\n"
      "end\n"
    "end\n"

    "local function search()\n"
      "local names, next_cursor = scan(pattern)\n"
      "reply[1] = next_cursor\n"
      /* The pattern stands for the keys that do not exist yet. */
      "if stem ~= '' and helper_of(ARGV[1], 'queue') and not may_describe(ARGV[1]) then\n"
        "hides = 1\n"  /* HIDES_MAYBE */
      "end\n"
      "find_locks(names)\n"
      "if not add_probes(stem) and own_lock then add_probes(own_lock) end\n"
      "if hides > 0 then reply[#reply + 1] = 'h' .. hides end\n"

      /* A key can move to a master that was searched already, or that is not in the map. */
      "local nodes = is_cluster and (cursor == '0' or next_cursor == 'x') and\n"
        "may_call(false, 'CLUSTER', 'NODES') and try('CLUSTER', 'NODES')\n"
      "if type(nodes) == 'string' and (string.find(nodes, ' %[%d+%-[<>]') or\n"
        "select(2, string.gsub(nodes, 'connected %d', '')) > masters + 0) then\n"
        "error('moving', 0)\n"
      "end\n"
    "end\n"

    "local has_searched, why = pcall(search)\n"
    "if has_searched then return reply end\n"
    "why = type(why) == 'table' and why.err or why\n"
    "if string.find(why, 'non local key') then return {'moving'} end\n"
    "return string.find(why, '^%l+$') and {why} or {err = why}\n"},

  {DLOCKI_LUA_SHARD_SHA1,   /* src/scripts/shard.lua */
    DLOCKI_INCLUDE_MARK "\020"  /* prelude */
    /* Replies with a text that differs between servers: the run id, or without the right to */
    /* INFO a digest of where Lua is in memory. KEYS: none, or one that only guides a proxy. */
    "local function run_id(ARGV)\n"  /* luacheck: no unused args */
      DLOCKI_INCLUDE_MARK "\015"  /* run_id */
    "end\n"

    "local id = run_id({})\n"
    "if id == '' and redis.sha1hex then id = redis.sha1hex(tostring(redis)) end\n"
    "return {id}\n"},

  {"",   /* src/scripts/shared/prelude.lua */
    /* The beginning of every script. These are the only variables that the files share, and */
    /* they never change. */
    /* */
    /* lock_key   The holder's owner. While the lock is shared: "dl1-", 16 zeros and the */
    /*            common fence, and it expires with the longest lease. */
    /* queue_key  A sorted set of tickets; see parse_ticket.lua. */
    /* fence_key  A sorted set. Negative scores count only while the lock is shared: */
    /*              f                        the last fence */
    /*              b, s                     the mark of a break; see leave_mark.lua */
    /*              a sharer's owner         minus the end of its lease: longest first */
    /*              that owner without dl1-  its seat minus DLOCKI_SEATS */
    /*              an owner, ' ', an id     0: the factory with this id has adopted it */
    /* */
    /* A script that fails half-way must not leave the lock held. So lock_key is set last */
    /* or deleted again, and commands that may fail while it is held use `try`, which returns */
    /* {err = text}. */
    /* A lock_key that the script has seen free (`is_free`) is set with NX. That fails only on */
    /* a server whose scripts are not atomic, if another client was faster. */
    /* There is no shebang line, because a server that is out of memory rejects such scripts. */
    /* */
    /* Times are in microseconds, and durations in milliseconds. All stay below 2^53, where */
    /* Lua's integers are exact. Numbers stay strings where possible, because Redis formats */
    /* Lua numbers slowly; `text + 0` is the cheapest conversion. A score needs math.floor */
    /* instead: Lua 5.4 may read it as a float, which is not valid in a command or a reply. */
    "local KEYS, ARGV, redis = KEYS, ARGV, redis\n"  /* globals are slower */
    "local lock_key, queue_key, fence_key = KEYS[1], KEYS[2], KEYS[3]\n"
    "local call, try = redis.call, redis.pcall\n"},

  {"",   /* src/scripts/shared/read_clock.lua */
    /* Returns the server's time as a string, or nil and an error reply. The code NOTIME says */
    /* which command has failed: the server's own words often do not. */
    "local function read_clock()\n"
      "local time = try('TIME')\n"
      "if not time[2] then return nil, {err = 'NOTIME ' .. time.err} end\n"
      "local micros = time[2] .. ''\n"  /* Dragonfly replies with numbers */
      "return time[1] .. (#micros == 6 and micros or string.sub('00000' .. micros, -6))\n"
    "end\n"},

  {"",   /* src/scripts/shared/parse_ticket.lua */
    /* A ticket is "owner expiry kind". The kind is g (alone, with a fence), n (alone, */
    /* without), s (a reader) or s5 (one of at most 5). Later versions may add kinds. */
    /* Returns the owner, the expiry, the kind if it is one of these, and a sharer's limit */
    /* (see fits.lua). Returns nil if the ticket is malformed. */
    "local function parse_ticket(ticket)\n"
      "local owner, expiry, kind = string.match(ticket, '^(dl1%-%x+) (%d+) (%l%d*)$')\n"
      "if not owner or #owner ~= 36 then return nil end\n"  /* DLOCKI_OWNER_LENGTH */
      "local length = expiry + 0\n"
      "if length < 1 or length > 2592000000 then return nil end\n"  /* DLOCK_EXPIRY_MAX_MS */
      "if kind == 'g' or kind == 'n' then return owner, expiry, kind end\n"
      "local limit = string.match(kind, '^s(%d*)')\n"
      "return owner, expiry, limit and kind, limit\n"
    "end\n"},

  {"",   /* src/scripts/shared/keep_fence.lua */
    /* Makes fence_key last for at least `span`, plus the time that its fence is `ahead` of the */
    /* clock. It never shortens the expiry, on which another client may rely. */
    /* A waiter sets its own span when it queues. If there was no key then, the hand-off of */
    /* `handed_lease` keeps the new key for a day or ten leases. */
    "local function keep_fence(span, ahead, handed_lease)\n"
      "local left = tonumber(try('PTTL', fence_key)) or (-1)\n"  /* NO_EXPIRY */
      "if left == (-1) and handed_lease then\n"  /* NO_EXPIRY */
        "span = math.max(86400000, 10 * handed_lease)\n"  /* DLOCKI_FENCE_MS */
      "end\n"
      "if ahead then span = span + ahead end\n"
      "if left < span + 0 then try('PEXPIRE', fence_key, span) end\n"
    "end\n"},

  {"",   /* src/scripts/shared/next_fence.lua */
    /* Stores and returns max(now, last fence + 1), which grows even if the last fence was */
    /* lost. On failure it returns nil and the reply for the client. */
    /* The last two parameters are for keep_fence. */
    "local function next_fence(now, span, handed_lease)\n"
      DLOCKI_INCLUDE_MARK "\023"  /* keep_fence */
      "local fence, ahead = now, nil\n"
      "local reply = try('ZADD', fence_key, 'GT', 'CH', now, 'f')\n"
      "if reply ~= 1 then\n"
        "if reply == 0 then reply = try('ZINCRBY', fence_key, '1', 'f') end\n"
        "if type(reply) == 'table' then return nil, reply end\n"
        /* DLOCKI_EXACT, FENCE_EXHAUSTED */
        "if tonumber(reply) >= 9007199254740992 then return nil, {3} end\n"
        "fence = string.format('%.0f', reply)\n"
        "ahead = math.ceil((fence - now) / 1000)\n"
      "end\n"
      "keep_fence(span, ahead, handed_lease)\n"
      "return fence\n"
    "end\n"},

  {"",   /* src/scripts/shared/lowest_free_seat.lua */
    /* Finds the lowest free seat, which is at most `high`, by bisection. */
    /* The first probe tests the usual case: all seats below `high` are taken. */
    "local function lowest_free_seat(high)\n"
      "local low, probe = 0, high - 1\n"
      "while low < high do\n"
        "local taken = call('ZCOUNT', fence_key, '-1048576', probe - 1048576)\n"  /* DLOCKI_SEATS */
        "if taken > probe then low = probe + 1 else high = probe end\n"
        "probe = math.floor((low + high) / 2)\n"
      "end\n"
      "return low\n"
    "end\n"},

  {"",   /* src/scripts/shared/add_sharer.lua */
    /* Adds a sharer to `count` others. It gets a seat if `max_seat`, a bound for the lowest */
    /* free one, is given. Returns the seat or NO_SEAT; or nil and an error reply; or only nil */
    /* if another client has taken the free lock. */
    "local function add_sharer(owner, lease, now, fence, count, max_seat, is_free)\n"
      /* The lock comes first, so that the loser of a race does not remove the winner's lease. */
      "local reply\n"
      "if count == 0 then\n"
        "local value = 'dl1-' .. string.rep('0', 32 - #fence) .. fence\n"
        "reply = is_free and try('SET', lock_key, value, 'PX', lease, 'NX') or\n"
          "not is_free and try('SET', lock_key, value, 'PX', lease)\n"
        "if not reply or reply.err then return nil, reply end\n"
        "reply = try('ZREMRANGEBYSCORE', fence_key, '-inf', '(0')\n"
      "end\n"

      "local seat, score = (-1), -now - lease * 1000\n"  /* NO_SEAT */
      "if type(reply) ~= 'table' then\n"
        "if max_seat then\n"
          DLOCKI_INCLUDE_MARK "\025"  /* lowest_free_seat */
          "seat = lowest_free_seat(max_seat)\n"
          "local seat_score = seat - 1048576\n"  /* DLOCKI_SEATS */
          "reply = try('ZADD', fence_key, score, owner, seat_score, string.sub(owner, 5))\n"
        "else\n"
          "reply = try('ZADD', fence_key, score, owner)\n"
        "end\n"
      "end\n"
      "if type(reply) == 'table' then\n"
        "if count == 0 then call('DEL', lock_key) end\n"
        "return nil, reply\n"
      "end\n"

      "if count > 0 and call('PTTL', lock_key) < lease + 0 then\n"
        DLOCKI_INCLUDE_MARK "\023"  /* keep_fence */
        "call('PEXPIRE', lock_key, lease)\n"
        /* it lists the sharers */
        "keep_fence(lease + 75000)\n"  /* DLOCKI_FENCE_BRIEF_MS */
      "end\n"
      "return seat\n"
    "end\n"},

  {"",   /* src/scripts/shared/grant_share.lua */
    /* Adds a waiter to `sharers`. If it has an `inbox`, sends it `message` and its seat. */
    /* Returns the seat or NO_SEAT; or nil, and an error reply if a write failed. */
    "local function grant_share(owner, lease, kind, inbox, message, now, fence, sharers,\n"
      "is_free)\n"
      DLOCKI_INCLUDE_MARK "\026"  /* add_sharer */
      "local count = sharers.count\n"
      "local max_seat = kind ~= 's' and (count > 0 and sharers.freed_seat or count)\n"
      "local seat, failure = add_sharer(owner, lease, now, fence, count, max_seat, is_free)\n"
      "if not seat then return nil, failure end\n"

      "if seat ~= (-1) then\n"  /* NO_SEAT */
        "message = message .. ' ' .. seat\n"
        "sharers.freed_seat = nil\n"
      "end\n"
      "if not inbox or type(try('PUBLISH', inbox, message)) == 'number' then\n"
        "sharers.count, sharers.fence = count + 1, fence\n"
        "return seat\n"
      "end\n"

      /* The waiter cannot be notified, so undo the grant. */
      "try('ZREM', fence_key, owner, string.sub(owner, 5))\n"
      "if count == 0 then\n"
        "call('DEL', lock_key)\n"
      "else\n"
        "local longest = -call('ZRANGE', fence_key, '0', '0', 'WITHSCORES')[2]\n"
        "try('PEXPIREAT', lock_key, math.ceil(longest / 1000))\n"
      "end\n"
    "end\n"},

  {"",   /* src/scripts/shared/grant.lua */
    /* Grants the lock to a live waiter that fits, and notifies its `inbox`. The caller has */
    /* no inbox here, because it gets a reply. `sharers` is as for serve_queue, or nil if */
    /* the waiter wants the lock alone. */
    /* Returns the seat or NO_SEAT; or nil, and possibly a reply that says why not. */
    "local function grant(owner, lease, kind, inbox, queued_at, now, sharers, is_free)\n"
      "local fence, failure = '0', nil\n"
      "if sharers and sharers.count > 0 then\n"
        "fence = sharers.fence\n"
      "elseif kind ~= 'n' then\n"
        DLOCKI_INCLUDE_MARK "\024"  /* next_fence */
        "fence, failure = next_fence(now, lease + 75000, lease)\n"  /* DLOCKI_FENCE_BRIEF_MS */
      "end\n"
      "if not fence then return nil, failure end\n"

      /* A vanished host stays subscribed, so after a long wait the lease is short, and the */
      /* waiter must extend it. It opts in to this with a capital letter in its owner. */
      "if inbox and now - queued_at >= 3000000 and\n"  /* DLOCKI_LONG_WAIT_US */
        "lease + 0 > 4000 and string.find(owner, '%u') then\n"  /* DLOCKI_UNCUT_LEASE_MS */
        "lease = '2000'\n"  /* DLOCKI_SHORT_LEASE_MS */
      "end\n"

      "local message = 'g ' .. owner .. ' ' .. fence .. ' ' .. now\n"
      "if sharers then\n"
        DLOCKI_INCLUDE_MARK "\027"  /* grant_share */
        "return grant_share(owner, lease, kind, inbox, message, now, fence, sharers, is_free)\n"
      "end\n"
      "local reply = is_free and try('SET', lock_key, owner, 'PX', lease, 'NX') or\n"
        "not is_free and try('SET', lock_key, owner, 'PX', lease)\n"
      "if not reply or reply.err then return nil end\n"
      "local heard = try('PUBLISH', inbox, message)\n"
      /* type() is slow */
      "if heard == 1 or type(heard) == 'number' then return (-1) end\n"  /* NO_SEAT */
      "call('DEL', lock_key)\n"  /* the waiter cannot be notified, so undo the grant */
    "end\n"},

  {"",   /* src/scripts/shared/fits.lua */
    /* May a client have the lock besides `count` sharers? Its `limit` is the most holders */
    /* that it accepts: '' for any number, and nil if it wants the lock alone. */
    "local function fits(count, limit)\n"
      "return count == 0 or limit and (limit == '' or count < limit + 0)\n"
    "end\n"},

  {"",   /* src/scripts/shared/put_back.lua */
    /* Returns a popped ticket to its place. If it was the only one, the queue has been */
    /* deleted meanwhile, and needs a new expiry. */
    "local function put_back(ticket, score)\n"
      "if type(score) == 'number' then score = string.format('%.17g', score) end\n"
      "try('ZADD', queue_key, score, ticket)\n"
      "if try('PTTL', queue_key) == (-1) then\n"  /* NO_EXPIRY */
        "try('PEXPIRE', queue_key, '600000')\n"  /* DLOCKI_QUEUE_MS */
      "end\n"
    "end\n"},

  {"",   /* src/scripts/shared/serve_queue.lua */
    /* Pops tickets, and grants the lock to live waiters for as long as they fit. */
    /*   popped   the reply to the first ZPOPMIN */
    /*   now      nil: grant nothing */
    /*   sharers  {count, fence, freed_seat}. If it is nil or its count is 0, the lock is free */
    /*            to grant. Grants update it, and a grant to the caller sets caller_seat. */
    /*   caller   the owner that is asking, if any */
    /*   is_free  the script has seen that lock_key does not exist */
    /* Returns why it stopped, and the number of sharers. If a waiter stays in the queue, its */
    /* inbox and possibly an error reply follow. */
    /*   empty    no ticket is left */
    /*   taken    the waiter now holds the lock alone */
    /*   caller   the waiter is the caller, and may take the lock alone */
    /*   full     the waiter does not fit */
    /*   batch    enough sharers for one script were served; the waiter was told to ask */
    /*   refused  the server does not let us serve the waiter, so the order is not enforced; */
    /*            or another client has taken the free lock */
    /*   more     `max_pops` tickets were popped, and others may remain */
    "local function serve_queue(popped, max_pops, now, sharers, caller, is_free)\n"
      DLOCKI_INCLUDE_MARK "\022"  /* parse_ticket */
      DLOCKI_INCLUDE_MARK "\030"  /* grant */
      "local count, served = sharers and sharers.count or 0, 0\n"
      "for pops = 1, max_pops do\n"
        "if pops > 1 then popped = try('ZPOPMIN', queue_key) end\n"
        "local ticket, score = popped[1], popped[2]\n"
        "if not ticket then return 'empty', count end\n"

        "local owner, expiry, kind, limit = parse_ticket(ticket)\n"
        "local inbox = owner and 'dlock:' .. string.sub(owner, 5, 20)\n"
        "local waits, stop = owner, nil\n"
        "if owner and owner ~= caller then\n"
          "if kind then\n"
            /* The count from PUBLISH would not prove a subscriber on this server. */
            "local reply = try('PUBSUB', 'NUMSUB', inbox)\n"
            "if reply.err then stop = 'refused' else waits = reply[2] + 0 > 0 end\n"
          "else\n"  /* the kind is from a later version, so the waiter must ask again */
            "try('PUBLISH', inbox, 'h ' .. lock_key)\n"
            "waits = false\n"
          "end\n"
        "end\n"

        "if waits then\n"
          "if count > 0 then\n"
            DLOCKI_INCLUDE_MARK "\031"  /* fits */
            "if not stop and not fits(count, limit) then\n"
              "stop = 'full'\n"
            "elseif served == 100 then\n"  /* DLOCKI_SERVE_MAX */
              "stop = 'batch'\n"
            "end\n"
          "elseif limit then\n"
            "sharers = sharers or {count = 0}\n"
          "elseif owner == caller then\n"
            "return 'caller', count\n"
          "end\n"

          "local seat, failure\n"
          "if now and not stop then\n"
            "seat, failure = grant(owner, expiry, kind, owner ~= caller and inbox, score,\n"
              "now, limit and sharers, is_free)\n"
          "end\n"
          "if not seat then\n"
            DLOCKI_INCLUDE_MARK "\032"  /* put_back */
            "put_back(ticket, score)\n"
            "if stop == 'batch' then try('PUBLISH', inbox, 'h ' .. lock_key) end\n"
            "return stop or 'refused', count, inbox, failure\n"
          "end\n"
          "if not limit then return 'taken', count end\n"
          "if owner == caller then sharers.caller_seat = seat end\n"
          "count, served = sharers.count, served + 1\n"
        "end\n"
      "end\n"
      "return 'more', count\n"
    "end\n"},

  {"",   /* src/scripts/shared/reply_busy.lua */
    /* Queues the caller unless its `kind` is '', and returns the reply */
    /*   {BUSY, lease, now, score, place, flags} */
    /* Place 0 means not queued: the caller did not want it, or the server rejects writes. */
    /* `holder` is the lock's value, or false if this script has just granted it. */
    /* A ticket that is stored already keeps the earlier of the two scores: after a failover */
    /* an older ask without a score may arrive first. */
    "local function reply_busy(owner, expiry, kind, old_score, now, holder, lease, fence_span)\n"
      "local time, flags = now + 0, 0\n"
      /* DLOCKI_OWNER_LENGTH */
      "if holder and (#holder ~= 36 or string.sub(holder, 1, 4) ~= 'dl1-') then\n"
        "flags = 1\n"  /* FOREIGN_HOLDER */
      "end\n"
      /* released meanwhile: the script is not atomic */
      "if lease == (-2) then lease = 0 end\n"  /* NO_KEY */
      "if kind == '' then return {0, lease, time, 0, 0, flags} end\n"  /* BUSY */

      "local ticket, score = owner .. ' ' .. expiry .. ' ' .. kind, old_score or now\n"
      "local added = try('ZADD', queue_key, old_score and 'LT' or 'NX', score, ticket)\n"
      "if added ~= 1 and added ~= 0 then\n"
        "local code = string.match(added.err, '%u+')\n"
        "local temporary = string.find('OOM MISCONF NOREPLICAS', code, 1, true)\n"
        "return temporary and {0, lease, time, 0, 0, flags} or added\n"  /* BUSY */
      "end\n"

      "local place = call('ZRANK', queue_key, ticket) + 1\n"
      "if added == 0 then\n"
        "score = math.floor(call('ZSCORE', queue_key, ticket))\n"
      "elseif old_score then\n"
        "flags = flags + 4\n"  /* TICKET_RESTORED */
      "elseif place < call('ZCARD', queue_key) then\n"
        /* The clock stood still or went back. A new ticket must still be the last. */
        "local last = call('ZRANGE', queue_key, '-1', '-1', 'WITHSCORES')[2] + 1\n"
        "if last < 9007199254740992 then\n"  /* DLOCKI_EXACT */
          "score = string.format('%.0f', last)\n"
          "call('ZADD', queue_key, score, ticket)\n"
          "place = call('ZCARD', queue_key)\n"
        "end\n"
      "end\n"

      "if try('PUBSUB', 'NUMSUB', 'dlock:' .. string.sub(owner, 5, 20))[2] == 0 then\n"
        "flags = flags + 2\n"  /* NOT_SUBSCRIBED */
      "end\n"
      /* A new ticket in a busy queue finds an expiry that is less than a second old. Reading */
      /* it costs half as much as writing it. */
      "if lease > 540000 then\n"  /* DLOCKI_QUEUE_LEASE_MS */
        "call('PEXPIRE', queue_key, math.min(lease, 2592000000) +\n"  /* DLOCK_EXPIRY_MAX_MS */
          "(600000 - 540000))\n"  /* DLOCKI_QUEUE_MS, DLOCKI_QUEUE_LEASE_MS */
      /* DLOCKI_QUEUE_MS */
      "elseif place == 1 or added == 0 or call('PTTL', queue_key) < 600000 - 1000 then\n"
        "call('PEXPIRE', queue_key, '600000')\n"  /* DLOCKI_QUEUE_MS */
      "end\n"
      "if fence_span then\n"  /* the ticket has no room for it, so the hand-off cannot set it */
        DLOCKI_INCLUDE_MARK "\023"  /* keep_fence */
        "keep_fence(fence_span)\n"
      "end\n"
      "return {0, lease, time, score == now and time or score + 0, place, flags}\n"  /* BUSY */
    "end\n"},

  {"",   /* src/scripts/shared/common_fence.lua */
    /* Returns the sharers' fence if `value` is that of a shared lock. */
    "local function common_fence(value)\n"
      "return type(value) == 'string' and\n"
        "string.match(value, '^dl1%-00000000000000000*([1-9]%d*)$')\n"
    "end\n"},

  {"",   /* src/scripts/shared/seat_of.lua */
    /* Returns a sharer's seat, or NO_SEAT. */
    "local function seat_of(owner)\n"
      "local score = call('ZSCORE', fence_key, string.sub(owner, 5))\n"
      "return score and math.floor(score) + 1048576 or (-1)\n"  /* DLOCKI_SEATS, NO_SEAT */
    "end\n"},

  {"",   /* src/scripts/shared/is_unknown.lua */
    /* Does this reply to GET leave the holder unknown? WRONGTYPE does mean "not held". */
    "local function is_unknown(holder)\n"
      "return type(holder) == 'table' and not string.find(holder.err, 'WRONGTYPE')\n"
    "end\n"},

  {"",   /* src/scripts/shared/may_call.lua */
    /* May this user run the command? A denied one would be an entry in ACL LOG, even if its */
    /* error is caught. Before Redis 7 a script cannot ask, and the answer is `unknown`. */
    "local function may_call(unknown, ...)\n"
      "if not redis.acl_check_cmd then return unknown end\n"
      "local exists, may = pcall(redis.acl_check_cmd, ...)\n"
      "return exists and may\n"
    "end\n"},

  {"",   /* src/scripts/shared/replica_error.lua */
    /* Returns an error reply on a replica, which may lack a lock that is held. Every script */
    /* calls this before it says that a lock is free or not held. */
    /* Without INFO, a replica shows by rejecting a write. This one removes a member that no */
    /* set has. It prefers the queue, because WRONGTYPE would count in INFO errorstats. */
    "local function replica_error()\n"
      DLOCKI_INCLUDE_MARK "\040"  /* may_call */
      "local role = may_call(false, 'INFO', 'replication') and try('INFO', 'replication')\n"
      "if type(role) ~= 'string' then\n"
        "local key = fence_key and queue_key or lock_key\n"  /* an extend may declare no queue */
        "pcall(redis.set_repl, redis['REPL_NONE'])\n"  /* else 6.2 replicates MULTI, EXEC */
        "role = may_call(true, 'ZREM', key, '') and try('ZREM', key, 'dlock: is this a master?')\n"
        "role = type(role) == 'table' and role.err or ''\n"
        "pcall(redis.set_repl, redis['REPL_ALL'])\n"
      "end\n"
      "return (string.find(role, 'role:slave') or string.find(role, 'READONLY')) and\n"
        "{err = 'READONLY This server is a replica.'}\n"
    "end\n"},

  {"",   /* src/scripts/shared/label_seat.lua */
    /* Stores a sharer's label. A hash from seats to labels replaces the string that a single */
    /* holder has left. The caller sets its expiry. */
    "local function label_seat(label_key, seat, owner, label)\n"
      "if type(try('GET', label_key)) == 'string' then try('DEL', label_key) end\n"
      "try('HSET', label_key, seat, owner .. ' ' .. label)\n"
    "end\n"},

  {"",   /* src/scripts/shared/read_adoptions.lua */
    /* Returns a map from each adopted owner to the id of the adopter's factory, and its size. */
    /* It may have owners that no longer hold the lock. */
    "local function read_adoptions()\n"
      DLOCKI_INCLUDE_MARK "\040"  /* may_call */
      "local members = may_call(true, 'ZRANGE', fence_key, '0', '0') and\n"
        "try('ZRANGE', fence_key, '0', '0', 'BYSCORE') or {}\n"
      "local adopters, count = {}, 0\n"
      "for i = 1, #members do\n"
        "local owner, id = string.match(members[i], '^(%S+) (%x+)$')\n"
        "if owner then adopters[owner], count = id, count + 1 end\n"
      "end\n"
      "return adopters, count\n"
    "end\n"},

  {"",   /* src/scripts/shared/note_adoption.lua */
    /* Records for `span` that the factory `id` now has this owner, and removes the outdated */
    /* adoptions. A failure must not stop the adoption. */
    "local function note_adoption(owner, id, span, is_shared)\n"
      DLOCKI_INCLUDE_MARK "\043"  /* read_adoptions */
      DLOCKI_INCLUDE_MARK "\023"  /* keep_fence */
      "for other, adopter in pairs((read_adoptions())) do\n"
        "local still_holds = is_shared and other ~= owner and try('ZSCORE', fence_key, other)\n"
        "if not still_holds then try('ZREM', fence_key, other .. ' ' .. adopter) end\n"
      "end\n"

      "local is_own = string.sub(owner, 5, 20) == id\n"
      "if not is_own and try('ZADD', fence_key, '0', owner .. ' ' .. id) == 1 then\n"
        "keep_fence(span)\n"
      "end\n"
    "end\n"},

  {"",   /* src/scripts/shared/finish_release.lua */
    /* Follows serve_queue after a release, unless a waiter has taken the lock alone. The */
    /* number of sharers has gone from `before` to `count`. Deletes the lock if no client */
    /* holds it, and tells a refused waiter to ask again. Returns a flag for the reply. */
    "local function finish_release(stop, before, count, inbox)\n"
      "if count == 0 then call('DEL', lock_key) end\n"
      "if stop == 'refused' then try('PUBLISH', inbox, 'h ' .. lock_key) end\n"
      "if count > before then return 4 end\n"  /* HANDED_OVER */
      "return stop == 'refused' and 8 or 0\n"  /* NOT_NOTIFIED */
    "end\n"},

  {"",   /* src/scripts/shared/leave_mark.lua */
    /* Records a quorum's break, which has this `number` on all servers, and succeeds within */
    /* `span` or not at all. Returns an error reply if that fails. The mark has these scores: */
    /*   b  the latest time, in milliseconds, at which a break of this key can succeed */
    /*   s  the sum of those breaks' numbers, from 1 to 2^32 */
    /*   r  the time, in milliseconds, at which the last of them ran here */
    /*   t  the sum at that time. It differs from s if version 0.5 has run a later break. */
    "local function leave_mark(number, span, now)\n"
      "local now_ms = math.ceil(now / 1000)\n"
      "local ends = tonumber(try('ZSCORE', fence_key, 'b')) or 0\n"
      "local is_recent = now_ms - ends < 86400000\n"  /* DLOCKI_MARK_MS */
      "local sum = is_recent and tonumber(try('ZSCORE', fence_key, 's')) or 0\n"
      "ends = math.max(math.floor(ends), now_ms + span)\n"
      "sum = (math.floor(sum) + number - 1) % 4294967296 + 1\n"

      /* Removes nothing: a server that is out of memory allows it, and then also the ZADD. */
      "try('ZREM', fence_key, '')\n"
      "local added = try('ZADD', fence_key, ends, 'b', sum, 's', now_ms, 'r', sum, 't')\n"
      "if type(added) == 'table' then return added end\n"
      DLOCKI_INCLUDE_MARK "\023"  /* keep_fence */
      "keep_fence(ends - now_ms + 86400000)\n"  /* DLOCKI_MARK_MS */
    "end\n"},

  {"",   /* src/scripts/shared/label_of.lua */
    /* Returns the label in "owner label", or '' unless this holder wrote it. */
    "local function label_of(holder, stored)\n"
      "if type(stored) ~= 'string' then return '' end\n"
      "if string.sub(stored, 1, #holder + 1) ~= holder .. ' ' then return '' end\n"
      "return string.sub(stored, #holder + 2, #holder + 1 + 64)\n"  /* TEXT_MAX */
    "end\n"},

  {"",   /* src/scripts/shared/count_sharers.lua */
    /* Removes the sharers whose leases have ended. */
    /* Returns how many remain, or nil and an error reply. */
    "local function count_sharers(now)\n"
      "local ended = try('ZRANGEBYSCORE', fence_key, '-' .. now, '(-1048576')\n"  /* DLOCKI_SEATS */
      "if ended.err then return nil, ended end\n"
      "for i = 1, #ended do\n"
        "try('ZREM', fence_key, ended[i], string.sub(ended[i], 5))\n"
      "end\n"
      "local count = try('ZCOUNT', fence_key, '-inf', '(-1048576')\n"  /* DLOCKI_SEATS */
      "if type(count) == 'table' then return nil, count end\n"
      "return count\n"
    "end\n"},

  {"",   /* src/scripts/shared/trim_fence.lua */
    /* The lock is about to be deleted, so fence_key need not outlast the rest of its lease: */
    /* only `keep` more. It is left alone if it holds more than the fence and adoptions, or if */
    /* another client has asked for a longer time. A failure must not stop the release. */
    "local function trim_fence(keep)\n"
      DLOCKI_INCLUDE_MARK "\021"  /* read_clock */
      "local now, fence = read_clock(), tonumber(try('ZSCORE', fence_key, 'f'))\n"
      "local lease = tonumber(try('PTTL', lock_key))\n"
      "if not (now and fence and lease) then return end\n"
      "local members = try('ZCARD', fence_key)\n"
      "if members ~= 1 then\n"
        DLOCKI_INCLUDE_MARK "\043"  /* read_adoptions */
        "local _, adoptions = read_adoptions()\n"
        "if members ~= 1 + adoptions then return end\n"
      "end\n"
      "local left = call('PTTL', fence_key)\n"
      "local span = keep + math.max(0, math.ceil((fence - now) / 1000))\n"
      "if span < left and left <= span + lease + 75000 then\n"  /* DLOCKI_FENCE_BRIEF_MS */
        "try('PEXPIRE', fence_key, span)\n"
      "end\n"
    "end\n"},

  {"",   /* src/scripts/shared/helper_names.lua */
    /* Returns the functions from a lock's key to the name of a helper key, and back. */
    "local function helper_names(is_cluster)\n"
      /* The same names as in protocol/keys.h. nil: a cluster has them in another slot. */
      "local function helper_of(key, name)\n"
        "if string.find(key, '^[^{]*{[^}]+}') then return key .. ':dlock:' .. name end\n"
        "if not (is_cluster and string.find(key, '}')) then return '{' .. key .. '}:' .. name end\n"
      "end\n"

      /* Returns the key whose queue or fence has this name. */
      "local function lock_of(name)\n"
        "local key = string.byte(name, -6) == 58 and\n"  /* 58 is the colon */
          "string.find(name, ':[qf][ue][en][uc]e', -6) and\n"
          "(string.match(name, '^(.+):dlock:%l+$') or string.match(name, '^{(.+)}:'))\n"
        "return key and helper_of(key, string.sub(name, -5)) == name and key\n"
      "end\n"

      "return helper_of, lock_of\n"
    "end\n"},

  {"",   /* src/scripts/shared/right_test.lua */
    /* Returns a function that says whether this user may run a command on a key. It asks for */
    /* the very command, because each selector of an ACL has its own commands and keys. */
    /* `words` returns the command for a key. `unknown` is a function for servers before 7.0. */
    "local function right_test(words, unknown)\n"
      DLOCKI_INCLUDE_MARK "\040"  /* may_call */
      "local test = not redis.acl_check_cmd and unknown or\n"
        "function(key) return may_call(false, words(key)) end\n"
      "local may_all = test('')\n"
      "return function(key) return may_all or test(key) end\n"
    "end\n"},

  {"",   /* src/scripts/shared/key_rights.lua */
    /* Returns the functions that tell a search what this user may do with a key. */
    "local function key_rights(helper_of)\n"
      DLOCKI_INCLUDE_MARK "\040"  /* may_call */
      DLOCKI_INCLUDE_MARK "\053"  /* right_test */

      "local function try_key(key)\n"  /* Redis 6.2 can only try */
        "local exists = try('EXISTS', key)\n"
        "return type(exists) ~= 'table' or not string.find(exists.err, 'access at least')\n"
      "end\n"
      "local may_declare = right_test(function(key) return 'EVAL', '', '1', key end, try_key)\n"
      "local may_read =\n"
        "right_test(function(key) return 'GETRANGE', key, '0', '0' end, may_declare)\n"
      "local may_time = right_test(function(key) return 'PTTL', key end, may_declare)\n"
      "local may_size = right_test(function(key) return 'MEMORY', 'USAGE', key end)\n"

      /* clients.lua declares four keys, and one selector must allow them all. */
      "local function may_describe(key)\n"
        "local queue = may_declare(key) and helper_of(key, 'queue')\n"
        "return queue and may_declare(queue) and may_call(true, 'EVAL', '', '4', key, queue,\n"
          "helper_of(key, 'fence'), helper_of(key, 'label'))\n"
      "end\n"

      /* The only lookup that counts as neither hit nor miss. 0: no such key; nil: unknown. */
      "local function size_of(key)\n"
        "return may_size(key) and tonumber(try('MEMORY', 'USAGE', key) or 0) or nil\n"
      "end\n"

      "return may_declare, may_read, may_time, may_describe, size_of\n"
    "end\n"},

  {"",   /* src/scripts/shared/strings_among.lua */
    /* Returns the strings among `keys`, and rarely other keys too. They are from a SCAN that */
    /* found `total` keys; `rescan` repeats it with other options. Before Redis 8, SCAN TYPE */
    /* counts a hit for each key that matches, so TYPE is better for a few keys. */
    "local function strings_among(keys, total, rescan)\n"
      DLOCKI_INCLUDE_MARK "\040"  /* may_call */
      "local common, may_ask = keys[1], 2 * #keys < total\n"
      "if not common then return keys end\n"
      "for _, key in ipairs(keys) do\n"
        "may_ask = may_ask and may_call(false, 'TYPE', key)\n"
        "while string.sub(key, 1, #common) ~= common do common = string.sub(common, 1, -2) end\n"
      "end\n"

      "local is_string, strings = {}, {}\n"
      "if not may_ask then\n"
        "local found = rescan(common, 'TYPE', 'string')\n"
        "for _, key in ipairs(found or keys) do is_string[key] = true end\n"
      "end\n"
      "for _, key in ipairs(keys) do\n"
        "if is_string[key] or may_ask and call('TYPE', key).ok == 'string' then\n"
          "strings[#strings + 1] = key\n"
        "end\n"
      "end\n"
      "return strings\n"
    "end\n"},

  {"",   /* src/scripts/shared/locks_among.lua */
    /* Returns those of `keys` that are locks with an expiry. The tests that harm a cache least */
    /* come first: `size_of` leaves no trace, each other lookup counts as a hit, and unless */
    /* `is_untouched`, reading a value counts as a use of its key, and misleads eviction. */
    /* `total` and `rescan` are for strings_among. */
    "local function locks_among(keys, size_of, is_untouched, total, rescan)\n"
      DLOCKI_INCLUDE_MARK "\040"  /* may_call */
      DLOCKI_INCLUDE_MARK "\055"  /* strings_among */
      "local function keep(passes)\n"
        "local passed = {}\n"
        "for i = 1, #keys do\n"
          "if passes(keys[i]) then passed[#passed + 1] = keys[i] end\n"
        "end\n"
        "keys = passed\n"
      "end\n"

      /* Redis 7.0 always embeds an owner, and adds 34 bytes or more. Later versions vary. */
      /* The allocator rounds a long key up by at most a quarter. */
      "local is_7_0 = redis.acl_check_cmd and (redis['REDIS_VERSION_NUM'] or 0x70200) < 0x70200\n"
      "local least = 36 + (is_7_0 and 34 or 8)\n"  /* DLOCKI_OWNER_LENGTH */
      "local function has_size(key)\n"
        "local size = size_of(key)\n"
        "return not size or size >= #key + least and size < 1.25 * #key + 136\n"
      "end\n"

      "local are_strings = is_7_0\n"
      "local function is_embedded(key)\n"
        "local may_ask = may_call(false, 'OBJECT', 'ENCODING', key)\n"
        "are_strings = are_strings and may_ask\n"
        "return not may_ask or call('OBJECT', 'ENCODING', key) == 'embstr'\n"
      "end\n"
      "local function expires(key) return call('PTTL', key) >= 0 end\n"
      "local function has_owner(key)\n"
        "local value = try('GETRANGE', key, '0', '36') or ''\n"  /* DLOCKI_OWNER_LENGTH */
        "if value.err and not string.find(value.err, 'WRONGTYPE') then error(value.err, 0) end\n"
        "return #value == 36 and string.find(value, '^dl1%-%x+$')\n"  /* DLOCKI_OWNER_LENGTH */
      "end\n"

      "keep(has_size)\n"
      "if is_7_0 then keep(is_embedded) end\n"
      "if not are_strings then keys = strings_among(keys, total, rescan) end\n"
      "keep(is_untouched and has_owner or expires)\n"
      "keep(is_untouched and expires or has_owner)\n"
      "return keys\n"
    "end\n"},
};
/* clang-format on */
