/* Which messages the inbox accepts, and what their payloads mean. */

#define ID "0123456789abcdef"
#define CHANNEL "$22\r\ndlock:" ID "\r\n"
#define MESSAGE "*3\r\n$7\r\nmessage\r\n" CHANNEL

typedef struct inbox_case {
    const char *bytes;
    size_t length;
    int kind;
    uint64_t fence;
    int64_t now_us;
} inbox_case;

static const inbox_case inbox_cases[] = {
    {IN("*3\r\n$9\r\nsubscribe\r\n" CHANNEL ":1\r\n"), DLOCKI_MESSAGE_SUBSCRIBED, 0, 0},
    {IN("*2\r\n$4\r\npong\r\n$0\r\n\r\n"), DLOCKI_MESSAGE_PONG, 0, 0},
    {IN("*2\r\n$4\r\npong\r\n$4\r\nwhat\r\n"), DLOCKI_MESSAGE_PONG, 0, 0},
    {IN(MESSAGE "$58\r\ng " OWNER " 77 1795398000123456\r\n"), DLOCKI_MESSAGE_GRANT, 77,
     1795398000123456},
    {IN(MESSAGE "$40\r\ng " OWNER "    \r\n"), DLOCKI_MESSAGE_HEARSAY, 0, 0},
    {IN(MESSAGE "$0\r\n\r\n"), DLOCKI_MESSAGE_HEARSAY, 0, 0},
    {IN(MESSAGE "$38\r\nb " OWNER "\r\n"), DLOCKI_MESSAGE_BROKEN, 0, 0},
    /* what a server says that was asked for more than one channel, or for less */
    {IN("*3\r\n$9\r\nsubscribe\r\n" CHANNEL ":2\r\n"), DLOCKI_MESSAGE_NONE, 0, 0},
    {IN("*3\r\n$9\r\nsubscribe\r\n" CHANNEL ":0\r\n"), DLOCKI_MESSAGE_NONE, 0, 0},
    {IN("*3\r\n$9\r\nsubscribe\r\n" CHANNEL ":-1\r\n"), DLOCKI_MESSAGE_NONE, 0, 0},
    {IN("*3\r\n$9\r\nsubscribe\r\n" CHANNEL "$1\r\n1\r\n"), DLOCKI_MESSAGE_NONE, 0, 0},
    {IN("*3\r\n$9\r\nSUBSCRIBE\r\n" CHANNEL ":1\r\n"), DLOCKI_MESSAGE_NONE, 0, 0},
    {IN("*3\r\n$10\r\npsubscribe\r\n" CHANNEL ":1\r\n"), DLOCKI_MESSAGE_NONE, 0, 0},
    {IN("*3\r\n$11\r\nunsubscribe\r\n" CHANNEL ":0\r\n"), DLOCKI_MESSAGE_NONE, 0, 0},
    {IN("*2\r\n$9\r\nsubscribe\r\n" CHANNEL), DLOCKI_MESSAGE_NONE, 0, 0},
    {IN("*4\r\n$9\r\nsubscribe\r\n" CHANNEL ":1\r\n:1\r\n"), DLOCKI_MESSAGE_NONE, 0, 0},
    {IN("*3\r\n$9\r\nsubscribe\r\n:1\r\n:1\r\n"), DLOCKI_MESSAGE_NONE, 0, 0},
    {IN("*3\r\n:1\r\n" CHANNEL ":1\r\n"), DLOCKI_MESSAGE_NONE, 0, 0},
    /* other channels */
    {IN("*3\r\n$9\r\nsubscribe\r\n$22\r\ndlock:0123456789abcdee\r\n:1\r\n"), DLOCKI_MESSAGE_NONE, 0,
     0},
    {IN("*3\r\n$9\r\nsubscribe\r\n$22\r\ndlock:0123456789ABCDEF\r\n:1\r\n"), DLOCKI_MESSAGE_NONE, 0,
     0},
    {IN("*3\r\n$9\r\nsubscribe\r\n$22\r\ndlocc:" ID "\r\n:1\r\n"), DLOCKI_MESSAGE_NONE, 0, 0},
    {IN("*3\r\n$9\r\nsubscribe\r\n$21\r\ndlock:0123456789abcde\r\n:1\r\n"), DLOCKI_MESSAGE_NONE, 0,
     0},
    {IN("*3\r\n$9\r\nsubscribe\r\n$23\r\ndlock:" ID "0\r\n:1\r\n"), DLOCKI_MESSAGE_NONE, 0, 0},
    {IN("*3\r\n$9\r\nsubscribe\r\n$0\r\n\r\n:1\r\n"), DLOCKI_MESSAGE_NONE, 0, 0},
    {IN("*3\r\n$7\r\nmessage\r\n$22\r\ndlock:0023456789abcdef\r\n$38\r\nb " OWNER "\r\n"),
     DLOCKI_MESSAGE_NONE, 0, 0},
    {IN("*3\r\n$7\r\nmessage\r\n$5\r\nother\r\n$38\r\nb " OWNER "\r\n"), DLOCKI_MESSAGE_NONE, 0, 0},
    {IN("*4\r\n$8\r\npmessage\r\n$1\r\n*\r\n" CHANNEL "$38\r\nb " OWNER "\r\n"),
     DLOCKI_MESSAGE_NONE, 0, 0},
    {IN("*3\r\n$8\r\nsmessage\r\n" CHANNEL "$38\r\nb " OWNER "\r\n"), DLOCKI_MESSAGE_NONE, 0, 0},
    {IN("*3\r\n$7\r\nMessage\r\n" CHANNEL "$38\r\nb " OWNER "\r\n"), DLOCKI_MESSAGE_NONE, 0, 0},
    {IN("*4\r\n$7\r\nmessage\r\n" CHANNEL "$38\r\nb " OWNER "\r\n$1\r\nx\r\n"), DLOCKI_MESSAGE_NONE,
     0, 0},
    {IN(MESSAGE ":1\r\n"), DLOCKI_MESSAGE_NONE, 0, 0},
    /* no pong */
    {IN("*2\r\n$4\r\nPONG\r\n$0\r\n\r\n"), DLOCKI_MESSAGE_NONE, 0, 0},
    {IN("*3\r\n$4\r\npong\r\n$0\r\n\r\n$0\r\n\r\n"), DLOCKI_MESSAGE_NONE, 0, 0},
    {IN("*1\r\n$4\r\npong\r\n"), DLOCKI_MESSAGE_NONE, 0, 0},
    {IN("*2\r\n$4\r\npong\r\n:1\r\n"), DLOCKI_MESSAGE_NONE, 0, 0},
    {IN("*2\r\n$5\r\npongs\r\n$0\r\n\r\n"), DLOCKI_MESSAGE_NONE, 0, 0},
    /* no arrays of such a kind at all */
    {IN("*0\r\n"), DLOCKI_MESSAGE_NONE, 0, 0},
    {IN("*3\r\n:1\r\n:2\r\n:3\r\n"), DLOCKI_MESSAGE_NONE, 0, 0},
    {IN("+PONG\r\n"), DLOCKI_MESSAGE_NONE, 0, 0},
    {IN("+OK\r\n"), DLOCKI_MESSAGE_NONE, 0, 0},
    {IN(":1\r\n"), DLOCKI_MESSAGE_NONE, 0, 0},
    {IN("$-1\r\n"), DLOCKI_MESSAGE_NONE, 0, 0},
    {IN("$7\r\nmessage\r\n"), DLOCKI_MESSAGE_NONE, 0, 0},
    {IN("-NOAUTH x\r\n"), DLOCKI_MESSAGE_NONE, 0, 0},
};

TEST(the_inbox_takes_what_was_subscribed_to_and_nothing_else)
{
    size_t i;
    for (i = 0; i < COUNT(inbox_cases); i++) {
        outcome is = read_whole(inbox_cases[i].bytes, inbox_cases[i].length);
        dlocki_message message = dlocki_judge_inbox(&is.reply, ID);
        assert_int_equal(is.kind, REPLY);
        if (message.kind != inbox_cases[i].kind) {
            fail_msg("row %u is %d", (unsigned)i, message.kind);
        }
        assert_true(message.fence == inbox_cases[i].fence);
        assert_true(message.now_us == inbox_cases[i].now_us);
    }
}

/* What is made of a payload; it comes as a message does. */
static dlocki_message payload(const char *text, size_t length)
{
    static outcome is;
    char bytes[512];
    int head = snprintf(bytes, sizeof bytes, MESSAGE "$%u\r\n", (unsigned)length);
    assert_true((size_t)head + length + 2 <= sizeof bytes);
    memcpy(bytes + head, text, length);
    memcpy(bytes + head + length, "\r\n", 2);
    is = read_whole(bytes, (size_t)head + length + 2);
    assert_int_equal(is.kind, REPLY);
    return dlocki_judge_inbox(&is.reply, ID);
}

static const struct {
    const char *text;
    size_t length;
    int kind;
    uint64_t fence;
    int64_t now_us;
} payloads[] = {
    {IN("g " OWNER " 0 1"), DLOCKI_MESSAGE_GRANT, 0, 1},   /* without a fence */
    {IN("g " OWNER " 1 1"), DLOCKI_MESSAGE_GRANT, 1, 1},
    {IN("g " OWNER " 9007199254740991 9007199254740991"), DLOCKI_MESSAGE_GRANT, 9007199254740991,
     9007199254740991},
    {IN("g " OWNER " 9007199254740992 1"), DLOCKI_MESSAGE_HEARSAY, 0, 0},
    {IN("g " OWNER " 1 9007199254740992"), DLOCKI_MESSAGE_HEARSAY, 0, 0},
    {IN("g " OWNER " 18446744073709551617 1"), DLOCKI_MESSAGE_HEARSAY, 0, 0},
    {IN("g " OWNER " 1 18446744073709551617"), DLOCKI_MESSAGE_HEARSAY, 0, 0},
    {IN("g " OWNER " 1 0"), DLOCKI_MESSAGE_HEARSAY, 0, 0},
    {IN("g " OWNER " -1 1"), DLOCKI_MESSAGE_HEARSAY, 0, 0},
    {IN("g " OWNER " 1 -1"), DLOCKI_MESSAGE_HEARSAY, 0, 0},
    {IN("g " OWNER " +1 1"), DLOCKI_MESSAGE_HEARSAY, 0, 0},
    {IN("g " OWNER " 1.0 1"), DLOCKI_MESSAGE_HEARSAY, 0, 0},
    {IN("g " OWNER " 1e3 1"), DLOCKI_MESSAGE_HEARSAY, 0, 0},
    {IN("g " OWNER " 0x1 1"), DLOCKI_MESSAGE_HEARSAY, 0, 0},
    {IN("g " OWNER " x 1"), DLOCKI_MESSAGE_HEARSAY, 0, 0},
    {IN("g " OWNER " 1 1 "), DLOCKI_MESSAGE_HEARSAY, 0, 0},
    {IN("g " OWNER " 1 1 1 1"), DLOCKI_MESSAGE_HEARSAY, 0, 0},
    {IN("g " OWNER " 1 1\0"), DLOCKI_MESSAGE_HEARSAY, 0, 0},
    {IN("g " OWNER " 1\0 1"), DLOCKI_MESSAGE_HEARSAY, 0, 0},
    {IN("g " OWNER " 1 1\n"), DLOCKI_MESSAGE_HEARSAY, 0, 0},
    {IN("g " OWNER "  1 1"), DLOCKI_MESSAGE_HEARSAY, 0, 0},
    {IN("g " OWNER " 1  1"), DLOCKI_MESSAGE_HEARSAY, 0, 0},
    {IN("g " OWNER "\t1\t1"), DLOCKI_MESSAGE_HEARSAY, 0, 0},
    {IN("g  " OWNER " 1 1"), DLOCKI_MESSAGE_HEARSAY, 0, 0},
    {IN(" g " OWNER " 1 1"), DLOCKI_MESSAGE_HEARSAY, 0, 0},
    {IN("G " OWNER " 1 1"), DLOCKI_MESSAGE_HEARSAY, 0, 0},
    {IN("gg" OWNER " 1 1"), DLOCKI_MESSAGE_HEARSAY, 0, 0},
    {IN("g_" OWNER " 1 1"), DLOCKI_MESSAGE_HEARSAY, 0, 0},
    {IN("g " OWNER "0 1 1"), DLOCKI_MESSAGE_HEARSAY, 0, 0},
    {IN("g DL1-" HEX32 " 1 1"), DLOCKI_MESSAGE_HEARSAY, 0, 0},
    {IN("g dl1-0123456789abcdeffedcba987654321g 1 1"), DLOCKI_MESSAGE_HEARSAY, 0, 0},
    {IN("b " OWNER), DLOCKI_MESSAGE_BROKEN, 0, 0},
    {IN("b " OWNER " "), DLOCKI_MESSAGE_HEARSAY, 0, 0},
    {IN("b " OWNER "0"), DLOCKI_MESSAGE_HEARSAY, 0, 0},
    {IN("b " OWNER "\0"), DLOCKI_MESSAGE_HEARSAY, 0, 0},
    {IN("b " OWNER " 1 1"), DLOCKI_MESSAGE_HEARSAY, 0, 0},
    {IN("B " OWNER), DLOCKI_MESSAGE_HEARSAY, 0, 0},
    {IN("b" OWNER), DLOCKI_MESSAGE_HEARSAY, 0, 0},
    {IN("b\0" OWNER), DLOCKI_MESSAGE_HEARSAY, 0, 0},
    {IN("g " OWNER), DLOCKI_MESSAGE_HEARSAY, 0, 0},
    {IN("h k"), DLOCKI_MESSAGE_HINT, 0, 0},
    {IN("h some key"), DLOCKI_MESSAGE_HINT, 0, 0},
    {IN("h a\0b"), DLOCKI_MESSAGE_HINT, 0, 0},
    {IN("h " OWNER), DLOCKI_MESSAGE_HINT, 0, 0},
    {IN("h "), DLOCKI_MESSAGE_HEARSAY, 0, 0},
    {IN("h"), DLOCKI_MESSAGE_HEARSAY, 0, 0},
    {IN("hk"), DLOCKI_MESSAGE_HEARSAY, 0, 0},
    {IN("H k"), DLOCKI_MESSAGE_HEARSAY, 0, 0},
    {IN("\0"), DLOCKI_MESSAGE_HEARSAY, 0, 0},
    {IN(OWNER), DLOCKI_MESSAGE_HEARSAY, 0, 0},
};

TEST(a_payload_is_a_grant_a_loss_a_hint_or_hearsay)
{
    size_t i;
    for (i = 0; i < COUNT(payloads); i++) {
        dlocki_message message = payload(payloads[i].text, payloads[i].length);
        if (message.kind != payloads[i].kind) {
            fail_msg("row %u: %s is %d", (unsigned)i, payloads[i].text, message.kind);
        }
        if (message.kind == DLOCKI_MESSAGE_HINT) {
            assert_int_equal(message.key_length, payloads[i].length - 2);
            assert_memory_equal(message.key, payloads[i].text + 2, message.key_length);
        } else if (message.kind != DLOCKI_MESSAGE_HEARSAY) {
            assert_memory_equal(message.owner, OWNER, DLOCKI_OWNER_LENGTH);
        }
        assert_true(message.fence == payloads[i].fence);
        assert_true(message.now_us == payloads[i].now_us);
    }
}

/* Whoever cuts a message in two makes hearsay of it, but where it ends in a number. */
TEST(a_cut_payload_is_hearsay)
{
    static const char grant[] = "g " OWNER " 77 1795398000123456";
    static const char loss[] = "b " OWNER;
    size_t length;
    for (length = 0; length < sizeof grant - 1; length++) {
        dlocki_message message = payload(grant, length);
        bool whole = length > sizeof grant - 1 - 16;   /* the clock has a digit at least */
        assert_int_equal(message.kind, whole ? DLOCKI_MESSAGE_GRANT : DLOCKI_MESSAGE_HEARSAY);
    }
    for (length = 0; length < sizeof loss - 1; length++) {
        assert_int_equal(payload(loss, length).kind, DLOCKI_MESSAGE_HEARSAY);
    }
}

/* A payload that is longer than what is kept ends in nothing that could be believed. */
TEST(a_payload_longer_than_what_is_kept_is_hearsay)
{
    char text[256];
    size_t length;
    for (length = 80; length <= 200; length++) {
        int head = snprintf(text, sizeof text, "g " OWNER " 1 1");
        memset(text + head, ' ', sizeof text - (size_t)head);
        assert_int_equal(payload(text, length).kind, DLOCKI_MESSAGE_HEARSAY);
        memset(text + head, '7', sizeof text - (size_t)head);
        assert_int_equal(payload(text, length).kind, DLOCKI_MESSAGE_HEARSAY);
        head = snprintf(text, sizeof text, "b " OWNER);
        memset(text + head, 0, sizeof text - (size_t)head);
        assert_int_equal(payload(text, length).kind, DLOCKI_MESSAGE_HEARSAY);
    }
}

/* A message says nothing that the one before it said. */
TEST(a_message_leaves_nothing_for_the_next)
{
    static const char stream[] = MESSAGE "$38\r\nb " OWNER "\r\n"
                                         "*2\r\n:1\r\n:2\r\n"
                                         "*3\r\n:1\r\n:2\r\n:3\r\n"
                                         "*3\r\n$7\r\nmessage\r\n:1\r\n:1\r\n"
                                         "*2\r\n$4\r\npong\r\n$0\r\n\r\n"
                                         "*2\r\n:4\r\n$0\r\n\r\n"
                                         "*3\r\n$9\r\nsubscribe\r\n" CHANNEL ":1\r\n";
    static const int kinds[] = {DLOCKI_MESSAGE_BROKEN,    DLOCKI_MESSAGE_NONE, DLOCKI_MESSAGE_NONE,
                                DLOCKI_MESSAGE_NONE,      DLOCKI_MESSAGE_PONG, DLOCKI_MESSAGE_NONE,
                                DLOCKI_MESSAGE_SUBSCRIBED};
    static dlocki_reply reply;
    redisReader *reader;
    size_t i;
    memset(&reply, 0, sizeof reply);
    reader = dlocki_reader_open(&reply);
    assert_non_null(reader);
    assert_int_equal(redisReaderFeed(reader, stream, sizeof stream - 1), REDIS_OK);
    for (i = 0; i < COUNT(kinds); i++) {
        void *parsed = NULL;
        assert_int_equal(redisReaderGetReply(reader, &parsed), REDIS_OK);
        assert_non_null(parsed);
        assert_int_equal(dlocki_judge_inbox(&reply, ID).kind, kinds[i]);
    }
    dlocki_reader_close(reader);
}
