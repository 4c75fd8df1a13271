/* The acquire and release scripts of version 0.2.0, which knows no shared locks. Programs in the
 * field still run them, so they must not be edited: a test checks their SHA-1. */
#ifndef VERSION_0_2_H
#define VERSION_0_2_H

/* clang-format off */
#define OLD_RAISE \
    "fence = stamp\n" \
    "local changed = try('ZADD', F, 'GT', 'CH', fence, 'f')\n" \
    "if changed ~= 1 then\n" \
    " if changed == 0 then changed = try('ZINCRBY', F, '1', 'f') end\n" \
    " if type(changed) == 'table' then\n" \
    "  fence, fault = nil, changed\n" \
    " else\n" \
    "  fence = string.format('%.0f', changed)\n" \
    "  if tonumber(changed) >= 9007199254740992 then fence, fault = nil, {3} end\n" \
    " end\n" \
    "end\n" \
    "if fence then\n" \
    " local ahead = fence == stamp and 0 or math.ceil((fence - stamp) / 1000)\n"

#define OLD_HEAD \
    "local K, Q, F = KEYS[1], KEYS[2], KEYS[3]\n" \
    "local call, try = redis.call, redis.pcall\n" \
    "local t = try('TIME')\n" \
    "local us = t[2] and t[2] .. ''\n" \
    "local stamp = us and t[1] .. (#us == 6 and us or string.sub('00000' .. us, -6))\n" \
    "local fence, fault = 0, nil\n"

#define OLD_POP \
    " popped = popped or try('ZPOPMIN', Q)\n" \
    " local ticket, score = popped[1], popped[2]\n" \
    " if not ticket then served = 'none' break end\n" \
    " local o, px, kind = string.match(ticket, '^(dl1%-%x+) (%d+) (%l%d*)$')\n" \
    " if o and #o == 36 and px + 0 >= 1 and px + 0 <= 2592000000 then\n"

#define OLD_GRANT \
    "  inbox = 'dlock:' .. string.sub(o, 5, 20)\n" \
    "  local alive = (kind == 'g' or kind == 'n') and try('PUBSUB', 'NUMSUB', inbox) or\n" \
    "   try('PUBLISH', inbox, 'h ' .. K) and {0, 0}\n" \
    "  if alive.err or alive[2] + 0 > 0 then\n" \
    "   fence = stamp and not alive.err and 0\n" \
    "   if fence and kind == 'g' then\n" \
    OLD_RAISE \
    " try('PEXPIRE', F, ahead == 0 and #px < 7 and '86400000' or\n" \
    "  math.max(86400000, 10 * px) + ahead)\n" \
    "end\n" \
    "   end\n" \
    "   if fence and stamp - score >= 3000000 and px + 0 > 4000 and string.find(o, '%u') then\n" \
    "    px = '2000'\n" \
    "   end\n" \
    "   if fence and not try('SET', K, o, 'PX', px).err then\n" \
    "    local told = 'g ' .. o .. ' ' .. fence .. ' ' .. stamp\n" \
    "    if type(try('PUBLISH', inbox, told)) == 'number' then\n" \
    "     served, given = 'given', o\n" \
    "     break\n" \
    "    end\n" \
    "    call('DEL', K)\n" \
    "   end\n" \
    "   try('ZADD', Q, score, ticket)\n" \
    "   if try('PTTL', Q) == -1 then try('PEXPIRE', Q, '600000') end\n" \
    "   served = 'mute'\n" \
    "   break\n" \
    "  end\n" \
    " end\n" \
    " popped = nil\n" \
    "end\n"

#define OLD_ACQUIRE \
    OLD_HEAD \
    "if not stamp then return t end\n" \
    "local owner, expiry, kind, fenced = ARGV[1], ARGV[2], ARGV[3] or '', ARGV[5] ~= '0'\n" \
    "local holder, popped\n" \
    "if kind ~= '' or call('EXISTS', K, Q) > 0 then\n" \
    " holder = call('GET', K)\n" \
    " if not holder and kind ~= 'h' then\n" \
    "local served, given, inbox = 'more', nil, nil\n" \
    "for i = 1, 128 do\n" \
    OLD_POP \
    "  if o == owner then served = 'self' break end\n" \
    OLD_GRANT \
    "  if served == 'more' then return {2} end\n" \
    "  if served == 'mute' then\n" \
    "   try('ZREM', Q, owner .. ' ' .. expiry .. (fenced and ' g' or ' n'))\n" \
    "  end\n" \
    "  holder = given\n" \
    " end\n" \
    "end\n" \
    "if not holder or holder == owner and fenced then\n" \
    " fence = holder and call('ZSCORE', F, 'f') or 0\n" \
    " if fenced and fence == 0 then\n" \
    OLD_RAISE \
    " try('PEXPIRE', F, ahead == 0 and #expiry < 7 and '86400000' or\n" \
    "  math.max(86400000, 10 * expiry) + ahead)\n" \
    "end\n" \
    " end\n" \
    " if not fence then return fault end\n" \
    " fence = fence + 0\n" \
    "end\n" \
    "if not holder then\n" \
    " call('SET', K, owner, 'PX', expiry)\n" \
    " if fence >= 4294967296 then return fence end\n" \
    " return {1, fence, expiry + 0, stamp + 0}\n" \
    "end\n" \
    "local lease, score, place = call('PTTL', K), 0, 0\n" \
    "if holder == owner then return {1, fenced and fence or 0, lease, stamp + 0} end\n" \
    "local foreign = (#holder ~= 36 or string.sub(holder, 1, 4) ~= 'dl1-') and 1 or 0\n" \
    "if kind ~= '' then\n" \
    " local ticket = owner .. ' ' .. expiry .. ' ' .. kind\n" \
    " local had = ARGV[4] and ARGV[4] ~= '0' and ARGV[4]\n" \
    " score = had or stamp\n" \
    " local new = try('ZADD', Q, 'NX', score, ticket)\n" \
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
    "  if last < 9007199254740992 then\n" \
    "   score = string.format('%.0f', last)\n" \
    "   call('ZADD', Q, score, ticket)\n" \
    "   place = call('ZCARD', Q)\n" \
    "  end\n" \
    " end\n" \
    " score = score + 0\n" \
    " if try('PUBSUB', 'NUMSUB', 'dlock:' .. string.sub(owner, 5, 20))[2] == 0 then\n" \
    "  foreign = foreign + 2\n" \
    " end\n" \
    " call('PEXPIRE', Q, lease > 540000 and math.min(lease, 2592000000) + 60000 or '600000')\n" \
    "end\n" \
    "return {0, lease, stamp + 0, score, place, foreign}\n"

#define OLD_RELEASE \
    "local gone = (ARGV[2] or '') ~= '' and redis.pcall('ZREM', KEYS[2], ARGV[2])\n" \
    "local flags = gone == 1 and 2 or 0\n" \
    "local holder = redis.pcall('GET', KEYS[1])\n" \
    "if holder ~= ARGV[1] then\n" \
    " if type(holder) == 'table' and not string.find(holder.err, 'WRONGTYPE') then\n" \
    "  return holder\n" \
    " end\n" \
    " return type(gone) == 'table' and gone or flags\n" \
    "end\n" \
    "local popped = redis.pcall('ZPOPMIN', KEYS[2])\n" \
    "if not popped[1] then return flags + redis.call('DEL', KEYS[1]) end\n" \
    OLD_HEAD \
    "local served, given, inbox = 'more', nil, nil\n" \
    "for i = 1, 1024 do\n" \
    OLD_POP \
    "  if o == '' then served = 'self' break end\n" \
    OLD_GRANT \
    "local done = 5\n" \
    "if served ~= 'given' then\n" \
    " call('DEL', K)\n" \
    " done = served == 'mute' and 9 or 1\n" \
    " if done == 9 then try('PUBLISH', inbox, 'h ' .. K) end\n" \
    "end\n" \
    "return flags + done\n"

/* clang-format on */

#endif /* VERSION_0_2_H */
