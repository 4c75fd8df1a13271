/* Which replies each command accepts, and what they mean. */

static dlocki_verdict judge(const char *bytes, size_t length, int kind, bool fenced)
{
    outcome is = read_whole(bytes, length);
    dlocki_verdict verdict;
    if (is.kind != REPLY) {
        memset(&verdict, 0, sizeof verdict);
        verdict.kind = -1;   /* not even a reply: the engine calls it PROTOCOL */
        return verdict;
    }
    return dlocki_judge(kind, fenced, 30000, &is.reply);
}

typedef struct ask_case {
    const char *bytes;
    bool fenced;
    int kind;
    uint64_t fence;
    int64_t lease_ms;
} ask_case;

static const ask_case ask_cases[] = {
    /* granted now, for the whole lease: the fence alone, which is past the server's clock */
    {":1795398000123457\r\n", true, DLOCKI_VERDICT_GRANTED, 1795398000123457, 30000},
    {":4294967296\r\n", true, DLOCKI_VERDICT_GRANTED, 4294967296, 30000},
    {":9007199254740991\r\n", true, DLOCKI_VERDICT_GRANTED, 9007199254740991, 30000},
    {":4294967295\r\n", true, DLOCKI_VERDICT_GARBAGE, 0, 0},
    {":1\r\n", true, DLOCKI_VERDICT_GARBAGE, 0, 0}, /* an answer to something else? */
    {":0\r\n", true, DLOCKI_VERDICT_GARBAGE, 0, 0},
    {":-1\r\n", true, DLOCKI_VERDICT_GARBAGE, 0, 0},
    {":9007199254740992\r\n", true, DLOCKI_VERDICT_GARBAGE, 0, 0},
    {":9223372036854775807\r\n", true, DLOCKI_VERDICT_GARBAGE, 0, 0},
    {":-9223372036854775808\r\n", true, DLOCKI_VERDICT_GARBAGE, 0, 0},
    {":0\r\n", false, DLOCKI_VERDICT_GARBAGE, 0, 0},
    {":1\r\n", false, DLOCKI_VERDICT_GARBAGE, 0, 0},
    {":1795398000123457\r\n", false, DLOCKI_VERDICT_GARBAGE, 0, 0},
    /* granted before: what is left of it */
    {"*4\r\n:1\r\n:5\r\n:30000\r\n:4\r\n", true, DLOCKI_VERDICT_GRANTED, 5, 30000},
    {"*4\r\n:1\r\n:1\r\n:0\r\n:1\r\n", true, DLOCKI_VERDICT_GRANTED, 1, 0},
    {"*4\r\n:1\r\n:1\r\n:-1\r\n:1\r\n", true, DLOCKI_VERDICT_GRANTED, 1, -1},
    {"*4\r\n:1\r\n:9007199254740991\r\n:3\r\n:1\r\n", true, DLOCKI_VERDICT_GRANTED,
     9007199254740991, 3},
    {"*4\r\n:1\r\n:0\r\n:30000\r\n:4\r\n", false, DLOCKI_VERDICT_GRANTED, 0, 30000},
    /* wrong values */
    {"*4\r\n:1\r\n:0\r\n:30000\r\n:4\r\n", true, DLOCKI_VERDICT_GARBAGE, 0, 0},
    {"*4\r\n:1\r\n:-1\r\n:30000\r\n:4\r\n", true, DLOCKI_VERDICT_GARBAGE, 0, 0},
    {"*4\r\n:1\r\n:9007199254740992\r\n:30000\r\n:4\r\n", true, DLOCKI_VERDICT_GARBAGE, 0, 0},
    {"*4\r\n:1\r\n:9223372036854775807\r\n:30000\r\n:4\r\n", true, DLOCKI_VERDICT_GARBAGE, 0, 0},
    {"*4\r\n:1\r\n:-9223372036854775808\r\n:30000\r\n:4\r\n", true, DLOCKI_VERDICT_GARBAGE, 0, 0},
    {"*4\r\n:1\r\n:5\r\n:30000\r\n:4\r\n", false, DLOCKI_VERDICT_GARBAGE, 0, 0},
    {"*4\r\n:1\r\n:-1\r\n:30000\r\n:4\r\n", false, DLOCKI_VERDICT_GARBAGE, 0, 0},
    {"*4\r\n:1\r\n:5\r\n:-2\r\n:4\r\n", true, DLOCKI_VERDICT_GARBAGE, 0, 0},
    {"*4\r\n:1\r\n:5\r\n:-7\r\n:4\r\n", true, DLOCKI_VERDICT_GARBAGE, 0, 0},
    {"*4\r\n:1\r\n:5\r\n:-9223372036854775808\r\n:4\r\n", true, DLOCKI_VERDICT_GARBAGE, 0, 0},
    {"*4\r\n:1\r\n:5\r\n:30000\r\n:0\r\n", true, DLOCKI_VERDICT_GARBAGE, 0, 0},
    {"*4\r\n:1\r\n:5\r\n:30000\r\n:-1\r\n", true, DLOCKI_VERDICT_GARBAGE, 0, 0},
    /* wrong sizes */
    {"*3\r\n:1\r\n:5\r\n:30000\r\n", true, DLOCKI_VERDICT_GARBAGE, 0, 0},
    {"*5\r\n:1\r\n:5\r\n:30000\r\n:4\r\n:-2\r\n", true, DLOCKI_VERDICT_GARBAGE, 0, 0},
    {"*6\r\n:1\r\n:5\r\n:30000\r\n:4\r\n:0\r\n:0\r\n", true, DLOCKI_VERDICT_GARBAGE, 0, 0},
    {"*1\r\n:1\r\n", true, DLOCKI_VERDICT_GARBAGE, 0, 0},
    {"*0\r\n", true, DLOCKI_VERDICT_GARBAGE, 0, 0},
    /* held */
    {"*6\r\n:0\r\n:100\r\n:4\r\n:0\r\n:0\r\n:0\r\n", true, DLOCKI_VERDICT_HELD, 0, 100},
    {"*6\r\n:0\r\n:100\r\n:4\r\n:0\r\n:0\r\n:1\r\n", false, DLOCKI_VERDICT_HELD, 0, 100},
    {"*6\r\n:0\r\n:-1\r\n:4\r\n:7\r\n:3\r\n:1\r\n", true, DLOCKI_VERDICT_HELD, 0, -1},
    {"*6\r\n:0\r\n:0\r\n:4\r\n:0\r\n:0\r\n:0\r\n", true, DLOCKI_VERDICT_HELD, 0, 0},
    {"*6\r\n:0\r\n:0\r\n:4\r\n:7\r\n:1\r\n:2\r\n", true, DLOCKI_VERDICT_HELD, 0, 0},
    {"*6\r\n:0\r\n:0\r\n:4\r\n:7\r\n:1\r\n:3\r\n", true, DLOCKI_VERDICT_HELD, 0, 0},
    {"*6\r\n:0\r\n:9223372036854775807\r\n:4\r\n:0\r\n:0\r\n:0\r\n", true, DLOCKI_VERDICT_HELD, 0,
     INT64_MAX},
    /* wrong values */
    {"*6\r\n:0\r\n:-2\r\n:4\r\n:0\r\n:0\r\n:0\r\n", true, DLOCKI_VERDICT_GARBAGE, 0, 0},
    {"*6\r\n:0\r\n:-7\r\n:4\r\n:0\r\n:0\r\n:0\r\n", true, DLOCKI_VERDICT_GARBAGE, 0, 0},
    {"*6\r\n:0\r\n:100\r\n:0\r\n:0\r\n:0\r\n:0\r\n", true, DLOCKI_VERDICT_GARBAGE, 0, 0},
    {"*6\r\n:0\r\n:100\r\n:-4\r\n:0\r\n:0\r\n:0\r\n", true, DLOCKI_VERDICT_GARBAGE, 0, 0},
    {"*6\r\n:0\r\n:100\r\n:4\r\n:-1\r\n:0\r\n:0\r\n", true, DLOCKI_VERDICT_GARBAGE, 0, 0},
    {"*6\r\n:0\r\n:100\r\n:4\r\n:9007199254740992\r\n:1\r\n:0\r\n", true, DLOCKI_VERDICT_GARBAGE, 0,
     0},
    {"*6\r\n:0\r\n:100\r\n:4\r\n:0\r\n:-1\r\n:0\r\n", true, DLOCKI_VERDICT_GARBAGE, 0, 0},
    {"*6\r\n:0\r\n:100\r\n:4\r\n:0\r\n:0\r\n:4\r\n", true, DLOCKI_VERDICT_GARBAGE, 0, 0},
    {"*6\r\n:0\r\n:100\r\n:4\r\n:0\r\n:0\r\n:-1\r\n", true, DLOCKI_VERDICT_GARBAGE, 0, 0},
    /* wrong sizes */
    {"*4\r\n:0\r\n:100\r\n:4\r\n:0\r\n", true, DLOCKI_VERDICT_GARBAGE, 0, 0},
    {"*5\r\n:0\r\n:100\r\n:4\r\n:0\r\n:0\r\n", true, DLOCKI_VERDICT_GARBAGE, 0, 0},
    /* a text where a number belongs */
    {"*6\r\n$1\r\n0\r\n:100\r\n:4\r\n:0\r\n:0\r\n:0\r\n", true, DLOCKI_VERDICT_GARBAGE, 0, 0},
    {"*6\r\n:0\r\n:100\r\n:4\r\n:0\r\n:0\r\n$1\r\n0\r\n", true, DLOCKI_VERDICT_GARBAGE, 0, 0},
    {"*4\r\n:1\r\n$1\r\n5\r\n:30000\r\n:4\r\n", true, DLOCKI_VERDICT_GARBAGE, 0, 0},
    {"*4\r\n:1\r\n:5\r\n:30000\r\n$1\r\n4\r\n", true, DLOCKI_VERDICT_GARBAGE, 0, 0},
    {"*1\r\n$1\r\n2\r\n", true, DLOCKI_VERDICT_GARBAGE, 0, 0},
    {"*1\r\n:0\r\n", true, DLOCKI_VERDICT_GARBAGE, 0, 0},
    /* ask again; cannot grow */
    {"*1\r\n:2\r\n", true, DLOCKI_VERDICT_AGAIN, 0, 0},
    {"*1\r\n:7\r\n", true, DLOCKI_VERDICT_AGAIN, 0, 0},
    {"*2\r\n:7\r\n:0\r\n", true, DLOCKI_VERDICT_GARBAGE, 0, 0},
    {"*2\r\n:2\r\n:0\r\n", true, DLOCKI_VERDICT_GARBAGE, 0, 0},
    {"*1\r\n:3\r\n", true, DLOCKI_VERDICT_REFUSED, 0, 0},
    {"*4\r\n:3\r\n:5\r\n:30000\r\n:4\r\n", true, DLOCKI_VERDICT_GARBAGE, 0, 0},
    {"*1\r\n:4\r\n", true, DLOCKI_VERDICT_GARBAGE, 0, 0},
    {"*1\r\n:-1\r\n", true, DLOCKI_VERDICT_GARBAGE, 0, 0},
    {"*1\r\n:4294967298\r\n", true, DLOCKI_VERDICT_GARBAGE, 0, 0},   /* 2 in 32 bits */
    /* other types */
    {"+OK\r\n", true, DLOCKI_VERDICT_GARBAGE, 0, 0},
    {"+OK\r\n", false, DLOCKI_VERDICT_GARBAGE, 0, 0},
    {"$-1\r\n", true, DLOCKI_VERDICT_GARBAGE, 0, 0},
    {"*-1\r\n", true, DLOCKI_VERDICT_GARBAGE, 0, 0},
    {"$1\r\n1\r\n", true, DLOCKI_VERDICT_GARBAGE, 0, 0},
};

TEST(an_ask_takes_what_its_script_says_and_nothing_else)
{
    size_t i;
    for (i = 0; i < COUNT(ask_cases); i++) {
        const ask_case *is = &ask_cases[i];
        dlocki_verdict verdict =
            judge(is->bytes, strlen(is->bytes), DLOCKI_COMMAND_ASK, is->fenced);
        if (verdict.kind != is->kind) {
            fail_msg("row %u: %s is %d", (unsigned)i, is->bytes, verdict.kind);
        }
        assert_true(verdict.fence == is->fence);
        assert_true(verdict.lease_ms == is->lease_ms);
        /* A foreign value without an expiry may be data. */
        bool is_restart = strcmp(is->bytes, "*1\r\n:7\r\n") == 0;
        assert_int_equal(verdict.cause != DLOCKI_CAUSE_NONE,
                         is->kind == DLOCKI_VERDICT_REFUSED || is_restart ||
                             (verdict.foreign && verdict.lease_ms == -1));
        assert_false(verdict.elsewhere);
    }
}

/* What a refusal says besides: the lease, the server's clock, our score and place, whose it is. */
TEST(held_tells_score_place_clock_and_whose_it_is)
{
    static const struct {
        const char *bytes;
        int64_t lease_ms, now_us, score, place;
        bool foreign;
    } cases[] = {
        {"*6\r\n:0\r\n:100\r\n:4\r\n:0\r\n:0\r\n:0\r\n", 100, 4, 0, 0, false},
        {"*6\r\n:0\r\n:-1\r\n:1\r\n:0\r\n:0\r\n:1\r\n", -1, 1, 0, 0, true},
        {"*6\r\n:0\r\n:7\r\n:1795398000123456\r\n:1795398000123455\r\n:3\r\n:1\r\n", 7,
         1795398000123456, 1795398000123455, 3, true},
        {"*6\r\n:0\r\n:7\r\n:9\r\n:9007199254740991\r\n:1000000\r\n:0\r\n", 7, 9, 9007199254740991,
         1000000, false},
    };
    size_t i;
    for (i = 0; i < COUNT(cases); i++) {
        dlocki_verdict is =
            judge(cases[i].bytes, strlen(cases[i].bytes), DLOCKI_COMMAND_ASK, i % 2 == 0);
        assert_int_equal(is.kind, DLOCKI_VERDICT_HELD);
        assert_true(is.lease_ms == cases[i].lease_ms && is.now_us == cases[i].now_us);
        assert_true(is.score == cases[i].score && is.place == cases[i].place);
        assert_int_equal(is.foreign, cases[i].foreign);
    }
}

/* A grant that is told in full brings the server's clock, a bare fence does not. */
TEST(a_grant_tells_the_clock_if_it_is_told_in_full)
{
    dlocki_verdict is =
        judge(IN("*4\r\n:1\r\n:5\r\n:30000\r\n:1795398000123456\r\n"), DLOCKI_COMMAND_ASK, true);
    assert_int_equal(is.kind, DLOCKI_VERDICT_GRANTED);
    assert_true(is.now_us == 1795398000123456);
    assert_true(is.score == 0 && is.place == 0 && !is.foreign);
    is = judge(IN(":1795398000123457\r\n"), DLOCKI_COMMAND_ASK, true);
    assert_int_equal(is.kind, DLOCKI_VERDICT_GRANTED);
    assert_int_equal(is.now_us, 0);
}

#define HEX32 "0123456789abcdeffedcba9876543210"
#define SEEN(lease, fence, waiters, holder) \
    "*5\r\n:" lease "\r\n:" fence "\r\n:" waiters "\r\n" holder "\r\n$5\r\nlabel\r\n"

static const struct {
    const char *bytes;
    size_t length;
    int kind;
    int64_t lease_ms;
    uint64_t fence;
    int64_t waiters;
    bool foreign;
    size_t owner_length;
} inspections[] = {
    {IN(SEEN("-2", "0", "0", "$0\r\n")), DLOCKI_VERDICT_SEEN, -2, 0, 0, false, 0},
    {IN(SEEN("-2", "77", "3", "$0\r\n")), DLOCKI_VERDICT_SEEN, -2, 77, 3, false, 0},
    {IN(SEEN("100", "77", "3", "$36\r\n" OWNER)), DLOCKI_VERDICT_SEEN, 100, 77, 3, false, 36},
    {IN(SEEN("0", "9007199254740991", "9223372036854775807", "$36\r\n" OWNER)), DLOCKI_VERDICT_SEEN,
     0, 9007199254740991, INT64_MAX, false, 36},
    {IN(SEEN("-1", "0", "0", "$3\r\nabc")), DLOCKI_VERDICT_SEEN, -1, 0, 0, true, 3},
    {IN(SEEN("-1", "0", "0", "$0\r\n")), DLOCKI_VERDICT_SEEN, -1, 0, 0, true, 0},
    {IN(SEEN("5", "0", "0", "$36\r\ndl2-" HEX32)), DLOCKI_VERDICT_SEEN, 5, 0, 0, true, 36},
    {IN(SEEN("5", "0", "0", "$37\r\n" OWNER "0")), DLOCKI_VERDICT_SEEN, 5, 0, 0, true, 37},
    {IN(SEEN("5", "0", "0", "$64\r\n" HEX32 HEX32)), DLOCKI_VERDICT_SEEN, 5, 0, 0, true, 64},
    {IN(SEEN("5", "0", "0", "$3\r\n\0\r\n")), DLOCKI_VERDICT_SEEN, 5, 0, 0, true, 3},
    /* the right shape, and values that cannot be */
    {IN(SEEN("-3", "0", "0", "$0\r\n")), DLOCKI_VERDICT_GARBAGE, 0, 0, 0, false, 0},
    {IN(SEEN("-9223372036854775808", "0", "0", "$0\r\n")), DLOCKI_VERDICT_GARBAGE, 0, 0, 0, false,
     0},
    {IN(SEEN("5", "-1", "0", "$0\r\n")), DLOCKI_VERDICT_GARBAGE, 0, 0, 0, false, 0},
    {IN(SEEN("5", "9007199254740992", "0", "$0\r\n")), DLOCKI_VERDICT_GARBAGE, 0, 0, 0, false, 0},
    {IN(SEEN("5", "0", "-1", "$0\r\n")), DLOCKI_VERDICT_GARBAGE, 0, 0, 0, false, 0},
    {IN(SEEN("5", "0", "0", "$65\r\n" HEX32 HEX32 "0")), DLOCKI_VERDICT_GARBAGE, 0, 0, 0, false, 0},
    {IN(SEEN("5", "0", "0", "$97\r\n" HEX32 HEX32 HEX32 "0")), DLOCKI_VERDICT_GARBAGE, 0, 0, 0,
     false, 0},
    /* wrong shapes */
    {IN(SEEN("5", "0", "0", ":7")), DLOCKI_VERDICT_GARBAGE, 0, 0, 0, false, 0},
    {IN("*5\r\n$1\r\n5\r\n:0\r\n:0\r\n$0\r\n\r\n$0\r\n\r\n"), DLOCKI_VERDICT_GARBAGE, 0, 0, 0,
     false, 0},
    {IN("*5\r\n:5\r\n$1\r\n0\r\n:0\r\n$0\r\n\r\n$0\r\n\r\n"), DLOCKI_VERDICT_GARBAGE, 0, 0, 0,
     false, 0},
    {IN("*5\r\n:5\r\n:0\r\n$1\r\n0\r\n$0\r\n\r\n$0\r\n\r\n"), DLOCKI_VERDICT_GARBAGE, 0, 0, 0,
     false, 0},
    {IN("*3\r\n:5\r\n:0\r\n:0\r\n"), DLOCKI_VERDICT_GARBAGE, 0, 0, 0, false, 0},
    {IN("*3\r\n:5\r\n:0\r\n$0\r\n\r\n"), DLOCKI_VERDICT_GARBAGE, 0, 0, 0, false, 0},
    {IN("*5\r\n:5\r\n:0\r\n:0\r\n$0\r\n\r\n:0\r\n"), DLOCKI_VERDICT_GARBAGE, 0, 0, 0, false, 0},
    {IN("*4\r\n:5\r\n:0\r\n:0\r\n$0\r\n\r\n"), DLOCKI_VERDICT_GARBAGE, 0, 0, 0, false, 0},
    {IN("*5\r\n:5\r\n:0\r\n:0\r\n$0\r\n\r\n$65\r\n" HEX32 HEX32 "0\r\n"), DLOCKI_VERDICT_GARBAGE, 0,
     0, 0, false, 0},
    {IN("*0\r\n"), DLOCKI_VERDICT_GARBAGE, 0, 0, 0, false, 0},
    {IN("$-1\r\n"), DLOCKI_VERDICT_GARBAGE, 0, 0, 0, false, 0},
    {IN("+OK\r\n"), DLOCKI_VERDICT_GARBAGE, 0, 0, 0, false, 0},
    {IN(":0\r\n"), DLOCKI_VERDICT_GARBAGE, 0, 0, 0, false, 0},
    {IN("$36\r\n" OWNER "\r\n"), DLOCKI_VERDICT_GARBAGE, 0, 0, 0, false, 0},
    {IN("-WRONGTYPE x\r\n"), DLOCKI_VERDICT_REFUSED, 0, 0, 0, false, 0},
};

TEST(an_inspection_takes_what_its_script_says_and_nothing_else)
{
    size_t i;
    for (i = 0; i < COUNT(inspections); i++) {
        outcome is = read_whole(inspections[i].bytes, inspections[i].length);
        dlocki_verdict verdict = dlocki_judge(DLOCKI_COMMAND_INSPECT, i % 2 == 0, 0, &is.reply);
        assert_int_equal(is.kind, REPLY);
        if (verdict.kind != inspections[i].kind) {
            fail_msg("row %u is %d", (unsigned)i, verdict.kind);
        }
        if (verdict.kind == DLOCKI_VERDICT_SEEN) {
            assert_ptr_equal(verdict.owner.from, is.reply.parts[3]);
            assert_int_equal(dlocki_length(verdict.label), 5);
            assert_memory_equal(verdict.label.from, "label", 5);
        }
        assert_true(verdict.lease_ms == inspections[i].lease_ms);
        assert_true(verdict.fence == inspections[i].fence);
        assert_true(verdict.waiters == inspections[i].waiters);
        assert_int_equal(dlocki_length(verdict.owner), inspections[i].owner_length);
        assert_int_equal(verdict.foreign, inspections[i].foreign);
    }
}

TEST(an_owner_is_a_prefix_and_32_hex_digits)
{
    char text[40];
    size_t i;
    memcpy(text, OWNER "00", 39);
    for (i = 0; i < 39; i++) {
        assert_int_equal(dlocki_is_owner(text, i), i == 36);
    }
    assert_true(dlocki_is_owner("dl1-0123456789ABCDEFFEDCBA9876543210", 36));
    for (i = 0; i < 36; i++) {
        static const char wrong[] = {'g', '/', ':', '@', '`', 'G', ' ', 0, '-', '\xff', '\r'};
        size_t j;
        for (j = 0; j < COUNT(wrong); j++) {
            memcpy(text, OWNER, 37);
            text[i] = wrong[j];
            assert_int_equal(dlocki_is_owner(text, 36), i == 3 && wrong[j] == '-');
        }
    }
    memcpy(text, OWNER, 37);
    text[2] = '2';
    assert_false(dlocki_is_owner(text, 36));
}

/* One reply of each type, and what each command makes of it. */
static const struct {
    const char *bytes;
    int handshake;   /* AUTH, SELECT, CLIENT SETNAME */
    int ping;
    int set;
    int extend;
    int give_back;   /* and break */
} by_type[] = {
#define G DLOCKI_VERDICT_GARBAGE
    {"+OK\r\n", DLOCKI_VERDICT_FINE, G, DLOCKI_VERDICT_GRANTED, G, G},
    {"+PONG\r\n", G, DLOCKI_VERDICT_FINE, G, G, G},
    {"+\r\n", G, G, G, G, G},
    {"+O\r\n", G, G, G, G, G},
    {"+ok\r\n", G, G, G, G, G},
    {"+OKAY\r\n", G, G, G, G, G},
    {"+OK \r\n", G, G, G, G, G},
    {"+OK POP3 ready\r\n", G, G, G, G, G},
    {"+QUEUED\r\n", G, G, G, G, G},
    {"+PONG \r\n", G, G, G, G, G},
    {"$2\r\nOK\r\n", G, G, G, G, G},
    {"$4\r\nPONG\r\n", G, G, G, G, G},
    {"$0\r\n\r\n", G, G, G, G, G},
    {"$-1\r\n", G, G, DLOCKI_VERDICT_HELD, G, G},
    {":0\r\n", G, G, G, DLOCKI_VERDICT_FLAGS, DLOCKI_VERDICT_FLAGS},
    {":1\r\n", G, G, G, DLOCKI_VERDICT_FLAGS, DLOCKI_VERDICT_FLAGS},
    {":2\r\n", G, G, G, G, DLOCKI_VERDICT_FLAGS},
    {":5\r\n", G, G, G, G, DLOCKI_VERDICT_FLAGS},
    {":9\r\n", G, G, G, G, DLOCKI_VERDICT_FLAGS},
    {":11\r\n", G, G, G, G, DLOCKI_VERDICT_FLAGS},
    {":16\r\n", G, G, G, G, G},
    {":-1\r\n", G, G, G, G, G},
    {":4294967297\r\n", G, G, G, G, G},   /* 1 in 32 bits */
    {":9223372036854775807\r\n", G, G, G, G, G},
    {":-9223372036854775808\r\n", G, G, G, G, G},
    {"*0\r\n", G, G, G, G, G},
    {"*1\r\n:1\r\n", G, G, G, G, G},
    {"*1\r\n:2\r\n", G, G, G, G, G},
    {"*4\r\n:1\r\n:5\r\n:30000\r\n:4\r\n", G, G, G, G, G},
    {"*6\r\n:0\r\n:100\r\n:4\r\n:0\r\n:0\r\n:0\r\n", G, G, G, G, G},
    {"-OOM x\r\n", DLOCKI_VERDICT_LATER, DLOCKI_VERDICT_LATER, DLOCKI_VERDICT_LATER,
     DLOCKI_VERDICT_LATER, DLOCKI_VERDICT_LATER},
    {"-WRONGTYPE x\r\n", DLOCKI_VERDICT_REFUSED, DLOCKI_VERDICT_REFUSED, DLOCKI_VERDICT_REFUSED,
     DLOCKI_VERDICT_REFUSED, DLOCKI_VERDICT_REFUSED},
    {"-NOSCRIPT x\r\n", DLOCKI_VERDICT_NOSCRIPT, DLOCKI_VERDICT_NOSCRIPT, DLOCKI_VERDICT_NOSCRIPT,
     DLOCKI_VERDICT_NOSCRIPT, DLOCKI_VERDICT_NOSCRIPT},
    {"-x\r\n", DLOCKI_VERDICT_DOUBT, DLOCKI_VERDICT_DOUBT, DLOCKI_VERDICT_DOUBT,
     DLOCKI_VERDICT_DOUBT, DLOCKI_VERDICT_DOUBT},
#undef G
};

TEST(each_command_takes_its_own_reply_only)
{
    size_t i;
    for (i = 0; i < COUNT(by_type); i++) {
        const char *bytes = by_type[i].bytes;
        const int expected[] = {by_type[i].handshake, by_type[i].handshake, by_type[i].handshake,
                                by_type[i].ping,      by_type[i].set,       by_type[i].extend,
                                by_type[i].give_back, by_type[i].give_back};
        static const int kinds[] = {DLOCKI_COMMAND_AUTH,    DLOCKI_COMMAND_SELECT,
                                    DLOCKI_COMMAND_SETNAME, DLOCKI_COMMAND_PING,
                                    DLOCKI_COMMAND_SET,     DLOCKI_COMMAND_EXTEND,
                                    DLOCKI_COMMAND_RELEASE, DLOCKI_COMMAND_BREAK};
        size_t j;
        for (j = 0; j < COUNT(kinds); j++) {
            dlocki_verdict verdict = judge(bytes, strlen(bytes), kinds[j], j % 2 == 0);
            if (kinds[j] == DLOCKI_COMMAND_BREAK && strcmp(bytes, ":16\r\n") == 0) {
                assert_int_equal(verdict.kind, DLOCKI_VERDICT_REFUSED);   /* it may be data */
                continue;
            }
            if (verdict.kind != expected[j]) {
                fail_msg("%s to command %d is %d", bytes, kinds[j], verdict.kind);
            }
            assert_int_equal(verdict.fence, 0);
            if (verdict.kind == DLOCKI_VERDICT_FLAGS) {
                assert_int_equal(verdict.flags, strtol(bytes + 1, NULL, 10));
            }
        }
    }
}

/* A replica can give this reply too, and a flag would confirm it as the master. */
TEST(a_step_out_that_awaits_readers_has_no_flag)
{
    dlocki_verdict verdict = judge(":1\r\n", 4, DLOCKI_COMMAND_STEP_OUT, true);
    assert_int_equal(verdict.kind, DLOCKI_VERDICT_FLAGS);
    assert_int_equal(verdict.flags, 0);
    assert_true(verdict.awaits_readers);
}

/* Their answers are arrays; anything else but an error is babble. */
TEST(an_inspection_and_a_subscription_take_no_plain_reply)
{
    size_t i;
    for (i = 0; i < COUNT(by_type); i++) {
        const char *bytes = by_type[i].bytes;
        int expected = *bytes == '-' ? by_type[i].ping : DLOCKI_VERDICT_GARBAGE;
        dlocki_verdict verdict = judge(bytes, strlen(bytes), DLOCKI_COMMAND_INSPECT, i % 2 == 0);
        assert_int_equal(verdict.kind, expected);
        verdict = judge(bytes, strlen(bytes), DLOCKI_COMMAND_SUBSCRIBE, i % 2 == 0);
        assert_int_equal(verdict.kind, expected);
    }
}

/* A plain SET says nothing of a lease: a grant has the one that was asked for, a holder's is not
 * known. */
TEST(a_plain_set_tells_no_lease)
{
    dlocki_verdict verdict = judge("+OK\r\n", 5, DLOCKI_COMMAND_SET, false);
    assert_int_equal(verdict.kind, DLOCKI_VERDICT_GRANTED);
    assert_int_equal(verdict.lease_ms, 30000);
    verdict = judge("$-1\r\n", 5, DLOCKI_COMMAND_SET, false);
    assert_int_equal(verdict.kind, DLOCKI_VERDICT_HELD);
    assert_int_equal(verdict.lease_ms, -1);
}

/* A NUL ends our copy of a text, but not what the server said. */
TEST(a_text_with_a_nul_is_not_its_beginning)
{
    static const struct {
        const char *bytes;
        size_t length;
        int kind;
    } cases[] = {
        {IN("+OK\0\r\n"), DLOCKI_COMMAND_SET},
        {IN("+OK\0nothing of that\r\n"), DLOCKI_COMMAND_SET},
        {IN("+OK\0x\r\n"), DLOCKI_COMMAND_AUTH},
        {IN("+OK\0x\r\n"), DLOCKI_COMMAND_SELECT},
        {IN("+PONG\0x\r\n"), DLOCKI_COMMAND_PING},
    };
    size_t i;
    for (i = 0; i < COUNT(cases); i++) {
        dlocki_verdict verdict = judge(cases[i].bytes, cases[i].length, cases[i].kind, false);
        assert_int_equal(verdict.kind, DLOCKI_VERDICT_GARBAGE);
    }
}
