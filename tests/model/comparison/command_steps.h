/* The steps of a sequence that send plain commands. */

/* K, Q, F stand for the keys of a lock; O for an owner, T for a ticket, L for a lease. */
static const char *const plain_commands[] = {
    "SET K foreign PX L",
    "SET K foreign",
    "SET K O NX PX L",
    "SET K O PX L",
    "set K O xx px L",
    "SET K v NX XX",
    "SET K v PX 0",
    "SET K v PX -1",
    "SET K v PX x",
    "SET K v PX 05",
    "SET K v PX",
    "SET K v PX 9223372036854775807",
    "SET K v FOO",
    "SET K",
    "GET K",
    "GET Q",
    "GET nothing",
    "GET",
    "GET K K",
    "DEL K",
    "DEL Q",
    "DEL F",
    "DEL K Q F nothing",
    "DEL",
    "EXISTS K",
    "EXISTS K Q F K",
    "EXISTS nothing",
    "STRLEN K",
    "STRLEN Q",
    "TYPE K",
    "TYPE Q",
    "TYPE F",
    "GETRANGE K 0 63",
    "GETRANGE K 1 -2",
    "GETRANGE K -3 -5",
    "GETRANGE K -100 2",
    "GETRANGE K 5 100",
    "GETRANGE K 3 1",
    "GETRANGE K x 1",
    "GETRANGE Q 0 1",
    "GETRANGE K -5 -100",
    "GETRANGE K -100 -100",
    "GETRANGE K 100 200",
    "PTTL nothing",
    "PEXPIRE K L",
    "PEXPIRE Q L",
    "PEXPIRE F 86400000",
    "PEXPIRE K 0",
    "PEXPIRE K -1",
    "PEXPIRE K 9223372036854775807",
    "PEXPIRE nothing 5",
    "PEXPIRE K x",
    "PEXPIRE K",
    "ZADD Q N T",
    "ZADD Q N T N T",
    "ZADD Q N T",
    "ZADD Q N rubbish",
    "ZADD Q 0 dl1-short",
    "ZADD Q NX N T",
    "ZADD Q GT CH N T",
    "ZADD Q LT N T",
    "ZADD Q CH N T",
    "zadd Q gt N T",
    "ZADD F N f",
    "ZADD F 9007199254740990 f",
    "ZADD F GT CH 9007199254740991 f",
    "ZADD F 4294967290 f",
    "ZADD F inf f",
    "ZADD F -inf f",
    "ZADD F nan f",
    "ZADD F x f",
    "ZADD F",
    "ZADD F 1",
    "ZADD F 1 f 2",
    "ZADD F NX GT 1 f",
    "ZADD F 1 f x f",
    "ZADD K 1 f",
    "ZADD Q 1 a 1 B 1 aa 1 b 0 z",
    "ZADD Q 5 a 4 a",
    "ZADD Q 1e3 a",
    "ZADD Q 0x10 a",
    "ZADD Q -0 a",
    "ZINCRBY F 1 f",
    "ZINCRBY F -5 f",
    "ZINCRBY F inf f",
    "ZINCRBY F -inf f",
    "ZINCRBY F x f",
    "ZINCRBY K 1 f",
    "ZINCRBY Q 1000000 T",
    "ZREM Q T",
    "ZREM Q T a b nothing",
    "ZREM K T",
    "ZREM nothing T",
    "ZPOPMIN Q",
    "ZPOPMIN Q 2",
    "ZPOPMIN Q 0",
    "ZPOPMIN Q -1",
    "ZPOPMIN Q x",
    "ZPOPMIN Q 1 2",
    "ZPOPMIN K",
    "ZPOPMIN nothing",
    "ZRANGE Q 0 -1",
    "ZRANGE Q 0 -1 WITHSCORES",
    "ZRANGE Q -1 -1 withscores",
    "ZRANGE Q 1 2",
    "ZRANGE Q -100 100",
    "ZRANGE Q 5 1",
    "ZRANGE Q -1 -3",
    "ZRANGE Q 0 -100",
    "ZRANGE Q 0 -1 FOO",
    "ZRANGE Q x -1",
    "ZRANGE K 0 -1",
    "ZRANK Q T",
    "ZRANK Q nothing",
    "ZRANK K T",
    "ZSCORE F f",
    "ZSCORE Q T",
    "ZSCORE Q nothing",
    "ZSCORE K f",
    "ZCARD Q",
    "ZCARD K",
    "ZCARD nothing",
    "ZCOUNT Q -inf +inf",
    "ZCOUNT Q (1 N",
    "ZCOUNT K 1 (2",
    "ZCOUNT K 2 1",
    "ZCOUNT K (x 1",
    "ZCOUNT K nan 1",
    "ZMSCORE K a nothing b",
    "ZMSCORE F f O",
    "ZMSCORE K",
    "ZRANGEBYSCORE Q N N",
    "ZRANGEBYSCORE K (1 2 WITHSCORES",
    "ZRANGEBYSCORE K 0 9 WITHSCORES LIMIT 0 1",
    "ZRANGEBYSCORE K 0 9 LIMIT 1 -1",
    "ZRANGEBYSCORE K 0 9 LIMIT -1 1",
    "ZRANGEBYSCORE K 0 9 LIMIT 5 1",
    "ZRANGEBYSCORE K 0 9 LIMIT x 1",
    "ZRANGEBYSCORE K 0 9 LIMIT 1",
    "ZREMRANGEBYSCORE K -inf (2",
    "ZREMRANGEBYSCORE Q 0 N",
    "ZREMRANGEBYSCORE K 0 x",
    "HSET K a O",
    "HSET K a 1 b 2 a 3",
    "HSET K a 1 b",
    "HGET K a",
    "HGET K nothing",
    "PEXPIREAT K 1",
    "PEXPIREAT K x",
    "SET K O NX GET PX L",
    "SET K v GET",
    "ASKING",
    "CLUSTER SLOTS",
    "SET Q wrong PX L",
    "SET F wrong",
    "SET F 17 PX L",
    "PUBLISH I hello",
    "PUBLISH nobody hello",
    "PUBLISH I",
    "PUBSUB NUMSUB I",
    "PUBSUB NUMSUB",
    "PUBSUB NUMSUB I nobody I",
    "PUBSUB",
    "PUBSUB FOO",
    "PING",
    "PING hello",
    "PING a b",
    "WAIT 0 0",
    "WAIT 3 1",
    "WAIT x 0",
    "WAIT 0 -1",
    "WAIT 0",
    "SENTINEL GET-MASTER-ADDR-BY-NAME led",
    "SELECT 16",
    "SELECT -1",
    "SELECT x",
    "FLUSHALL FOO",
    "SCRIPT EXISTS e0e1f9fabfc9d4800c877a703b823ac0578ff8db abc",
    "SCRIPT FOO",
    "SCRIPT",
    "SCRIPT FLUSH FOO",
    "CLIENT SETNAME me",
    "CLIENT SETNAME",
    "CLIENT FOO",
    "NONSENSE",
    "NONSENSE a b",
    "EVAL x",
    "EVAL x y",
    "EVALSHA abc 0",
    "EVAL x 1",
    "EVAL x -1",
    "EVALSHA 0123456789012345678901234567890123456789 0",
};

enum { PLAIN_COMMANDS = sizeof plain_commands / sizeof *plain_commands };

static void line_meant(struct line *line, const char *word, size_t length, int lock)
{
    char owner[64];
    int number = pick(OWNERS);
    owner_name(number, owner);
    switch (length == 1 ? word[0] : 0) {
    case 'K':
        line_key(line, lock, NULL);
        break;
    case 'Q':
        line_key(line, lock, "queue");
        break;
    case 'F':
        line_key(line, lock, "fence");
        break;
    case 'O':
        line_add(line, "%s", owner);
        break;
    case 'T':
        line_add(line, "%s %d %s", owner, one_in(12) ? 0 : owner_expiry(number),
                 one_in(12) ? "x" : owner_kind(number));
        break;
    case 'L':
        line_add(line, "%d", 5000 + pick(90000));
        break;
    case 'N':
        line_add(line, "%d", pick(20));
        break;
    case 'I':
        line_add(line, "dlock:%.16s", owner + 4);
        break;
    default:
        line_add(line, "%.*s", (int)length, word);
        break;
    }
}

static void step_plain(int lock)
{
    struct line line = {0};
    const char *words = plain_commands[pick(PLAIN_COMMANDS)];
    /* Before 7.0 and after, both of these have been worded and counted otherwise. */
    while (!both.is_7_0 && (strncmp(words, "ZRANK", 5) == 0 || strstr(words, "inf") != NULL)) {
        words = plain_commands[pick(PLAIN_COMMANDS)];
    }
    while (*words != 0) {
        size_t length = strcspn(words, " ");
        line_meant(&line, words, length, lock);
        words += length + (words[length] == ' ');
    }
    ask_both(&line, NO_LEASE);
}

static void step_lease(int lock)
{
    struct line line = {0};
    line_add(&line, "PTTL");
    line_key(&line, lock, one_in(3) ? "queue" : one_in(2) ? "fence" : NULL);
    ask_both(&line, ALL_OF_IT);
}
