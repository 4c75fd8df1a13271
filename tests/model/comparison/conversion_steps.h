/* The steps of a sequence that convert values between Lua and replies. */

/* KEYS: K Q F. ARGV: an owner, a number, a text with odd bytes. */
static const char *const odd_scripts[] = {
    "return {1, 2.9, -2.9, 'x', true, {ok = 'fine'}, {err = 'BAD thing'}, {1, {2, {3}}}, nil, 9}",
    "return {1, false, 2}",
    "return {false, nil, 2}",
    "return 9007199254740993",
    "return 1795398000123456.75",
    "return -0.5",
    "return {}",
    "return",
    "return nil",
    "return false",
    "return true",
    "return ''",
    "return ARGV",
    "return KEYS",
    "return {KEYS[1], ARGV[3], #KEYS, #ARGV}",
    "return {one = 1}",
    "return {ok = 1}",
    "return {ok = 'a\\r\\nb'}",
    "return {err = 'A b'}",
    "return {err = 'A'}",
    "return function() end",
    "return tostring(1795398000123456)",
    "return tostring(0.1)",
    "return string.format('%.0f %.17g', 1795398000123456, 0.1)",
    "return redis.error_reply('A b')",
    "return redis.error_reply('-A b')",
    "return redis.error_reply('A')",
    "return redis.status_reply('s')",
    "return redis.sha1hex(ARGV[3])",
    "redis.call('SET', KEYS[1], ARGV[2] * 1) return redis.call('GET', KEYS[1])",
    "redis.call('SET', KEYS[1], ARGV[3]) return redis.call('GET', KEYS[1])",
    "return redis.call('SET', KEYS[1], 'v', 'PX', 60000.5)",
    "return redis.call('SET', KEYS[1], 'v', 'PX', 60000)",
    "return redis.call('SET', KEYS[1], 'v', 'NX')",
    "return type(redis.call('GET', 'nothing'))",
    "return type(redis.call('SET', KEYS[1], 'v'))",
    "return redis.call('TYPE', KEYS[1])",
    "return redis.call('TYPE', KEYS[2]).ok",
    "return redis.call('PING')",
    "return redis.call('ping', 'x')",
    "return redis.call('EXISTS', KEYS[1], KEYS[2], KEYS[3], 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12)",
    "return redis.call('DEL', 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18.5)",
    "return redis.call('ZRANGE', KEYS[2], 0, -1, 'WITHSCORES')",
    "return redis.call('ZPOPMIN', KEYS[2])",
    "return #redis.call('ZPOPMIN', 'nothing')",
    "return redis.call('ZSCORE', KEYS[3], 'f')",
    "return redis.call('ZADD', KEYS[3], ARGV[2], 'f')",
    "return redis.call('ZINCRBY', KEYS[3], 1, 'f')",
    "return redis.call('PUBSUB', 'NUMSUB', 'dlock:' .. string.sub(ARGV[1], 5, 20))",
    "return redis.call('PUBLISH', 'dlock:' .. string.sub(ARGV[1], 5, 20), ARGV[3])",
    "return redis.pcall('GET')",
    "return redis.pcall('GET', KEYS[2])",
    "return {redis.pcall('GET', KEYS[2])}",
    "return redis.call('GET', KEYS[2])",
    "local x = 1\nlocal y = redis.call('GET', KEYS[2])\nreturn y",
    ("local function f() return redis.call('ZADD', KEYS[2], 'x', 'y') end\n\n"
     "local r = f()\nreturn r"),
    "return redis.call('NONSENSE', 'x')",
    "return redis.call('PUBSUB', 'FOO')",
    "return redis.call('PUBSUB')",
    "return redis.call('SUBSCRIBE', 'x')",
    "return redis.call('EVAL', 'return 1', 0)",
    "return redis.call('SCRIPT', 'FLUSH')",
    "return redis.call()",
    "return redis.call({})",
    "return redis.pcall(true)",
    "return redis.call('GET', nil)",
    "redis.call('SET', KEYS[1], 'v') error('boo')",
    "error({err = 'A b'})",
    "error()",
    "error('boo', 0)",
    "error(redis.pcall('GET'))",
    "local fine, e = pcall(error, 'x') return {tostring(fine), e}",
    "local fine, a, b = pcall(function(...) return ... end, 1, 2) return {fine, a, b}",
    "return unset",
    "unset = 1",
    "redis = 1",
    "local t = nil\n\nreturn t.x",
    "return foo(",
    "return 'a' + 1",
    "return {tonumber('0x10'), tonumber('x'), 10}",
    "redis.call('SELECT', 1) redis.call('SET', KEYS[1], 'other') return redis.call('GET', KEYS[1])",
    "redis.call('DEL', KEYS[2]) return redis.call('SET', KEYS[1], 'v')",
    "redis.call('DEL', 'nothing') return redis.call('ZADD', KEYS[3], 1, 'f')",
    "redis.pcall('PUBLISH', 'nobody', 'x') return redis.call('SET', KEYS[1], 'v')",
    "redis.pcall('ZADD', KEYS[1], 'x') return redis.call('SET', KEYS[1], 'v')",
    "return {redis.pcall('SET', KEYS[1], 'v'), redis.pcall('SET', KEYS[1], 'w')}",
    "local n = 0 for w in string.gmatch(ARGV[3], '%x') do n = n + 1 end return n",
    "return {string.match('dl1-0a 12 g', '^(dl1%-%x+) (%d+) ([gnh])$')}",
    "return #redis.call('TIME')",
    "return type(redis.call('TIME')[1])",
    /* From here on for 7.0: other versions word errors, or write fractions, in another way. */
    "return redis.error_reply(1)",
    "redis.call('SET', KEYS[1], ARGV[2] / 3) return redis.call('GET', KEYS[1])",
    "redis.call('SET', KEYS[1], -0) return redis.call('GET', KEYS[1])",
    "return redis.pcall('PUBLISH', 'dlock:' .. string.sub(ARGV[1], 5, 20), 'x').err",
    "return redis.pcall('GET', false).err",
    "return {pcall(redis.call, 'GET')}",
    "local fine, e = pcall(redis.call, 'GET', KEYS[2]) return {tostring(fine), e}",
};

enum { ODD_SCRIPTS = sizeof odd_scripts / sizeof *odd_scripts, FOR_7_0 = 7 };

static int odd_count(void)
{
    return both.is_7_0 ? ODD_SCRIPTS : ODD_SCRIPTS - FOR_7_0;
}

static void step_odd(int lock)
{
    static const char *const numbers[] = {
        "0",     "1",   "-7",    "4294967296", "9007199254740991",
        "1e16",  "0.5", "1e-9",  "-1e15",      "123456789012345678",
        "1e300", "2.5", "99999", "1e17",       "12345678901234567"};
    static const char odd_bytes[] = "a\0b\r\n\xff %s";
    struct line line = {0};
    const char *text = odd_scripts[pick(odd_count())];
    char owner[64];
    owner_name(pick(OWNERS), owner);
    if (one_in(8)) {
        line_add(&line, "SCRIPT");
        line_add(&line, "LOAD");
        line_text(&line, text, strlen(text));
    } else {
        line_add(&line, "EVAL");
        line_text(&line, text, strlen(text));
        line_add(&line, "3");
        line_key(&line, lock, NULL);
        line_key(&line, lock, "queue");
        line_key(&line, lock, "fence");
        line_add(&line, "%s", owner);
        line_add(&line, "%s", numbers[pick(both.is_7_0 ? 15 : 5)]);
        line_text(&line, odd_bytes, sizeof odd_bytes - 1);
    }
    ask_both(&line, NO_LEASE);
}
