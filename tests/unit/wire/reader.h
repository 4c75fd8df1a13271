/* How bytes are parsed into replies, whole or in pieces. */

/* What comes of bytes: nothing yet, a reply, or an error. */
enum outcome_kind { NOTHING, REPLY, BROKEN };

typedef struct outcome {
    int kind;
    bool strange;   /* broken because we want no such thing, not because it is no RESP */
    size_t left;    /* bytes behind the reply                                           */
    dlocki_reply reply;
} outcome;

/* Reads up to the first reply; the bytes come in pieces of `piece`, the first one of `first`. */
static outcome read_in_pieces(const char *bytes, size_t length, size_t first, size_t piece)
{
    static dlocki_reply reply;
    redisReader *reader;
    outcome result;
    void *parsed = NULL;
    size_t at = 0;
    memset(&reply, 0, sizeof reply);
    memset(&result, 0, sizeof result);
    reader = dlocki_reader_open(&reply);
    assert_non_null(reader);
    memset(reply.text, 0x55, sizeof reply.text);   /* whatever was there before */
    memset(reply.values, 0x55, sizeof reply.values);
    memset(reply.lengths, 0x55, sizeof reply.lengths);
    memset(reply.parts, 0x55, sizeof reply.parts);
    reply.texts = 0x55;
    reply.type = 77;
    reply.count = 77;
    while (at < length && result.kind == NOTHING) {
        size_t count = at == 0 ? first : piece;
        count = count < length - at ? count : length - at;
        assert_int_equal(redisReaderFeed(reader, bytes + at, count), REDIS_OK);
        at += count;
        if (redisReaderGetReply(reader, &parsed) != REDIS_OK) {
            result.kind = BROKEN;
        } else if (parsed != NULL) {
            result.kind = REPLY;
            assert_false(reply.strange);
        }
    }
    result.strange = reply.strange;
    result.left = reader->len - reader->pos + (length - at);
    result.reply = reply;
    dlocki_reader_close(reader);
    return result;
}

static outcome read_whole(const char *bytes, size_t length)
{
    return read_in_pieces(bytes, length, length, length);
}

typedef struct wire_case {
    const char *bytes;
    size_t length;
    const char *is;   /* as `describe` has it */
} wire_case;

static const wire_case wire_cases[] = {
    {IN("+OK\r\n"), "status OK"},
    {IN("+\r\n"), "status "},
    {IN("+PONG\r\n"), "status PONG"},
    {IN("-ERR no\r\n"), "error ERR no"},
    {IN("-\r\n"), "error "},
    {IN("$0\r\n\r\n"), "string "},
    {IN("$5\r\na\r\nbc\r\n"), "string a\r\nbc"},
    {IN("$-1\r\n"), "nil"},
    {IN("*-1\r\n"), "nil"},
    {IN(":0\r\n"), "integer 0"},
    {IN(":1\r\n"), "integer 1"},
    {IN(":-1\r\n"), "integer -1"},
    {IN(":9223372036854775807\r\n"), "integer 9223372036854775807"},
    {IN(":-9223372036854775808\r\n"), "integer -9223372036854775808"},
    {IN("*0\r\n"), "array"},
    {IN("*1\r\n:2\r\n"), "array 2"},
    {IN("*4\r\n:1\r\n:1795398000123457\r\n:30000\r\n:1795398000123456\r\n"),
     "array 1 1795398000123457 30000 1795398000123456"},
    {IN("*6\r\n:0\r\n:-1\r\n:1795398000123456\r\n:0\r\n:0\r\n:1\r\n"),
     "array 0 -1 1795398000123456 0 0 1"},
    {IN("*1\r\n$1\r\na\r\n"), "array 'a'"},
    {IN("*1\r\n$0\r\n\r\n"), "array ''"},
    {IN("*3\r\n$7\r\nmessage\r\n$2\r\nch\r\n$1\r\nx\r\n"), "array 'message' 'ch' 'x'"},
    {IN("*3\r\n$9\r\nsubscribe\r\n$2\r\nch\r\n:1\r\n"), "array 'subscribe' 'ch' 1"},
    {IN("*4\r\n:-2\r\n:0\r\n:0\r\n$5\r\na\r\n\0b\r\n"), "array -2 0 0 'a\r\n?b'"},
    {IN("*6\r\n$1\r\na\r\n:2\r\n$1\r\nc\r\n:4\r\n$1\r\ne\r\n$1\r\nf\r\n"),
     "array 'a' 2 'c' 4 'e' 'f'"},

    /* well-formed, and of a shape that nothing we ask for has */
    {IN("*8\r\n:1\r\n"), "broken"},
    {IN("*8\r\n:1\r\n"), "broken"},
    {IN("*1000000\r\n"), "broken"},
    {IN("*2147483647\r\n"), "broken"},
    {IN("*1\r\n+OK\r\n"), "broken"},
    {IN("*1\r\n-ERR\r\n"), "broken"},
    {IN("*1\r\n$-1\r\n"), "broken"},
    {IN("*1\r\n*-1\r\n"), "broken"},
    {IN("*1\r\n*0\r\n"), "broken"},
    {IN("*1\r\n*1\r\n:1\r\n"), "broken"},
    {IN("*2\r\n:1\r\n*6\r\n:1\r\n"), "broken"},
    {IN("*3\r\n$7\r\nmessage\r\n$2\r\nch\r\n*1\r\n$1\r\nx\r\n"), "broken"},
    {IN("*3\r\n$9\r\nsubscribe\r\n$-1\r\n:1\r\n"), "broken"},
    {IN("*3\r\n+message\r\n$2\r\nch\r\n$1\r\nx\r\n"), "broken"},
    {IN("*4\r\n:-2\r\n:0\r\n:0\r\n$-1\r\n"), "broken"},
    {IN("*4\r\n:-2\r\n:0\r\n:0\r\n+\r\n"), "broken"},

    /* no RESP at all */
    {IN("HTTP/1.1 400 Bad Request\r\n"), "broken"},
    {IN("SSH-2.0-OpenSSH_9.2p1 Debian-2\r\n"), "broken"},
    {IN("\x15\x03\x01\x00\x02\x02\x46"), "broken"},   /* a TLS alert */
    {IN("\x16\x03\x03\x00\x31\x02\r\n"), "broken"},
    {IN("220 mail.example ESMTP\r\n"), "broken"},
    {IN("ERROR\r\n"), "broken"},   /* memcached */
    {IN("J\0\0\0\n8.0.36\0"), "broken"},   /* MySQL */
    {IN("@\r\n"), "broken"},
    {IN("\r\n"), "broken"},
    {IN("\0"), "broken"},
    {IN("\xff\xff\xff\xff"), "broken"},
    {IN(" +OK\r\n"), "broken"},
    {IN("|1\r\n+k\r\n+v\r\n"), "broken"},   /* RESP3's attribute */
    {IN(":9223372036854775808\r\n"), "broken"},
    {IN(":-9223372036854775809\r\n"), "broken"},
    {IN(":99999999999999999999999\r\n"), "broken"},
    {IN(":\r\n"), "broken"},
    {IN(":x\r\n"), "broken"},
    {IN(":1x\r\n"), "broken"},
    {IN("*-2\r\n"), "broken"},
    {IN("*x\r\n"), "broken"},
    {IN("* OK IMAP4rev1 ready\r\n"), "broken"},
    {IN("*99999999999999999999\r\n"), "broken"},
    {IN("$-2\r\n"), "broken"},
    {IN("$x\r\n"), "broken"},
    {IN("$99999999999999999999\r\n"), "broken"},

    /* not enough to tell */
    {IN("+"), "nothing"},
    {IN("+OK"), "nothing"},
    {IN("+OK\r"), "nothing"},
    {IN("+OK\n"), "nothing"},
    {IN("-ERR a line without end"), "nothing"},
    {IN(":1"), "nothing"},
    {IN("$"), "nothing"},
    {IN("$3\r\nabc"), "nothing"},
    {IN("$3\r\nabc\r"), "nothing"},
    {IN("$2147483647\r\nabc"), "nothing"},
    {IN("*4\r\n:1\r\n:2\r\n:3\r\n"), "nothing"},
    {IN("*6\r\n"), "nothing"},
    {IN("*3\r\n$7\r\nmessage\r\n$2\r\nch\r\n$5\r\nx"), "nothing"},
};

/* In words: the kind, and what is in it. */
static const char *describe(const outcome *is)
{
    static const char *const types[] = {"?",   "string", "array", "integer",
                                        "nil", "status", "error"};
    static char text[300];
    size_t length;
    int i;
    if (is->kind != REPLY) {
        return is->kind == NOTHING ? "nothing" : "broken";
    }
    assert_in_range(is->reply.type, 1, 6);
    length = (size_t)snprintf(text, sizeof text, "%s", types[is->reply.type]);
    if (is->reply.type == REDIS_REPLY_INTEGER) {
        (void)snprintf(text + length, sizeof text - length, " %lld",
                       (long long)is->reply.values[0]);
    } else if (is->reply.type != REDIS_REPLY_ARRAY && is->reply.type != REDIS_REPLY_NIL) {
        (void)snprintf(text + length, sizeof text - length, " %s", is->reply.text);
    }
    for (i = 0; is->reply.type == REDIS_REPLY_ARRAY && i < is->reply.count; i++) {
        size_t c;
        if ((is->reply.texts >> i & 1u) == 0) {
            length += (size_t)snprintf(text + length, sizeof text - length, " %lld",
                                       (long long)is->reply.values[i]);
            continue;
        }
        length += (size_t)snprintf(text + length, sizeof text - length, " '");
        for (c = 0; c < is->reply.lengths[i]; c++) {
            text[length++] = (char)(is->reply.parts[i][c] != 0 ? is->reply.parts[i][c] : '?');
        }
        assert_int_equal(is->reply.parts[i][c], 0);   /* whatever it holds, it ends */
        text[length++] = '\'';
        text[length] = 0;
    }
    return text;
}

static void check_outcome(const outcome *is, const wire_case *expected)
{
    if (strcmp(describe(is), expected->is) != 0) {
        fail_msg("%.*s: %s instead of %s", (int)expected->length, expected->bytes, describe(is),
                 expected->is);
    }
    if (is->kind == REPLY) {
        assert_int_equal(is->left, 0);
    }
}

TEST(a_reply_is_read_for_what_it_is)
{
    size_t i;
    for (i = 0; i < COUNT(wire_cases); i++) {
        outcome whole = read_whole(wire_cases[i].bytes, wire_cases[i].length);
        check_outcome(&whole, &wire_cases[i]);
    }
}

TEST(a_reply_cut_at_any_byte_is_the_same_reply)
{
    size_t i;
    for (i = 0; i < COUNT(wire_cases); i++) {
        const wire_case *is = &wire_cases[i];
        size_t split;
        for (split = 1; split <= is->length; split++) {
            outcome two = read_in_pieces(is->bytes, is->length, split, is->length);
            outcome even = read_in_pieces(is->bytes, is->length, split, split);
            outcome bytewise = read_in_pieces(is->bytes, is->length, split, 1);
            check_outcome(&two, is);
            check_outcome(&even, is);
            check_outcome(&bytewise, is);
        }
    }
}

/* RESP3 was never asked for. The older hiredis does not know it and the newer one does: neither
 * makes a reply of it that an acquire could believe. */
TEST(resp3_is_no_answer)
{
    static const struct {
        const char *bytes;
        size_t length;
    } cases[] = {
        {IN(",3.14\r\n")},
        {IN(",inf\r\n")},
        {IN("#t\r\n")},
        {IN("#f\r\n")},
        {IN("(3492890328409238509324850943850943825024385\r\n")},
        {IN("=15\r\ntxt:Some string\r\n")},
        {IN("!21\r\nSYNTAX invalid syntax\r\n")},
        {IN("%1\r\n:1\r\n:2\r\n")},
        {IN("%4\r\n:1\r\n:1\r\n:1\r\n:1\r\n:1\r\n:1\r\n:1\r\n:1\r\n")},
        {IN("~4\r\n:1\r\n:1795398000123457\r\n:30000\r\n:1795398000123456\r\n")},
        {IN(">4\r\n:1\r\n:1795398000123457\r\n:30000\r\n:1795398000123456\r\n")},
        {IN(">3\r\n+message\r\n+ch\r\n+x\r\n")},
        {IN(">3\r\n$7\r\nmessage\r\n$2\r\nch\r\n$1\r\nx\r\n")},
        {IN("*3\r\n$7\r\nmessage\r\n$2\r\nch\r\n=5\r\ntxt:x\r\n")},
        {IN("*3\r\n$7\r\nmessage\r\n$2\r\nch\r\n(5\r\n")},
        {IN("*3\r\n$7\r\nmessage\r\n$2\r\nch\r\n_\r\n")},
        {IN("*4\r\n:1\r\n,1.5\r\n:30000\r\n:1795398000123456\r\n")},
        {IN("*4\r\n:1\r\n#t\r\n:30000\r\n:1795398000123456\r\n")},
        {IN("*4\r\n:1\r\n_\r\n:30000\r\n:1795398000123456\r\n")},
        {IN("*4\r\n:1\r\n(5\r\n:30000\r\n:1795398000123456\r\n")},
        {IN("*?\r\n:1\r\n.\r\n")},
        {IN("$?\r\n;4\r\nHell\r\n;0\r\n")},
        {IN("_\r\n")},
    };
    size_t i;
    for (i = 0; i < COUNT(cases); i++) {
        outcome is = read_whole(cases[i].bytes, cases[i].length);
        if (is.kind != BROKEN) {
            fail_msg("%.*s", (int)cases[i].length, cases[i].bytes);
        }
    }
}

/* 1 was ours, 2 the ticket went, 4 handed over, 8 could not notify: only these together. */
TEST(a_release_answers_what_its_script_can_say)
{
    static const bool possible[16] = {true,  true, true, true, false, true,  true,  true,
                                      false, true, true, true, false, false, false, false};
    int flags;
    for (flags = -1; flags <= 16; flags++) {
        bool fits = flags >= 0 && flags < 16 && possible[flags];
        assert_int_equal(dlocki_flags_fit(flags, false), fits);
        assert_int_equal(dlocki_flags_fit(flags, true), flags == 0 || flags == 1);
    }
}

TEST(deep_nesting_ends_at_the_second_level)
{
    static char deep[40000];
    size_t i;
    outcome is;
    for (i = 0; i < sizeof deep; i += 4) {
        memcpy(deep + i, "*1\r\n", 4);
    }
    is = read_whole(deep, sizeof deep);
    assert_int_equal(is.kind, BROKEN);
    assert_true(is.strange);
    is = read_in_pieces(deep, sizeof deep, 4, 4);
    assert_int_equal(is.kind, BROKEN);
    assert_true(is.left >= sizeof deep - 8);   /* nothing behind it was looked at */
}

/* What we ask for in vain is told apart from memory running out: both end in the same error of
 * the reader. */
TEST(a_strange_shape_is_marked)
{
    outcome is;
    is = read_whole("*8\r\n", 4);
    assert_true(is.strange);
    is = read_whole("*1\r\n+a\r\n", 8);
    assert_true(is.strange);
    is = read_whole("*1\r\n$-1\r\n", 9);
    assert_true(is.strange);
    is = read_whole("HTTP\r\n", 6);
    assert_false(is.strange);
}

/* A newer hiredis has types of its own for texts, arrays and nothing, and hands them to the same
 * functions. Nobody asked for them. */
TEST(types_of_a_newer_reader_are_strange)
{
    dlocki_reply reply;
    redisReadTask task;
    char text[] = "text";
    for (int type = REDIS_REPLY_ERROR + 1; type < REDIS_REPLY_ERROR + 12; type++) {
        memset(&reply, 0, sizeof reply);
        memset(&task, 0, sizeof task);
        task.privdata = &reply;
        task.type = type;
        assert_null(dlocki_reply_string(&task, text, 4));
        assert_true(reply.strange);
        reply.strange = false;
        assert_null(dlocki_reply_array(&task, 2));
        assert_true(reply.strange);
        assert_int_equal(reply.type, 0);
        assert_string_equal(reply.text, "");
    }
    reply.strange = false;
    task.type = REDIS_REPLY_STRING;   /* one that is not there */
    assert_ptr_equal(dlocki_reply_nil(&task), &reply);
    assert_false(reply.strange);
    task.type = REDIS_REPLY_NIL;
    assert_null(dlocki_reply_nil(&task));
    assert_true(reply.strange);
}

TEST(a_second_reply_is_seen_behind_the_first)
{
    outcome is = read_whole("+OK\r\n+OK\r\n", 10);
    assert_int_equal(is.kind, REPLY);
    assert_int_equal(is.left, 5);
    is = read_whole("$-1\r\n\0", 6);
    assert_int_equal(is.left, 1);
}

/* One reader, many replies: nothing of one is left in the next. */
TEST(a_reply_leaves_nothing_for_the_next)
{
    static const char stream[] = "*4\r\n$1\r\na\r\n:2\r\n:3\r\n$1\r\nd\r\n+OK\r\n:7\r\n$-1\r\n-ERR "
                                 "x\r\n*1\r\n:9\r\n+PONG\r\n";
    static const int types[] = {REDIS_REPLY_ARRAY, REDIS_REPLY_STATUS, REDIS_REPLY_INTEGER,
                                REDIS_REPLY_NIL,   REDIS_REPLY_ERROR,  REDIS_REPLY_ARRAY,
                                REDIS_REPLY_STATUS};
    static const char *const texts[] = {NULL, "OK", NULL, NULL, "ERR x", NULL, "PONG"};
    dlocki_reply reply;
    redisReader *reader;
    size_t i;
    memset(&reply, 0, sizeof reply);
    reader = dlocki_reader_open(&reply);
    assert_non_null(reader);
    assert_int_equal(redisReaderFeed(reader, stream, sizeof stream - 1), REDIS_OK);
    for (i = 0; i < COUNT(types); i++) {
        void *parsed = NULL;
        assert_int_equal(redisReaderGetReply(reader, &parsed), REDIS_OK);
        assert_non_null(parsed);
        assert_int_equal(reply.type, types[i]);
        if (texts[i] != NULL) {
            assert_string_equal(reply.text, texts[i]);
        }
        if (i == 2) {
            assert_int_equal(reply.values[0], 7);
        } else if (i == 5) {
            assert_int_equal(reply.count, 1);
            assert_int_equal(reply.values[0], 9);
            assert_int_equal(reply.texts, 0);
        } else if (i == 0) {
            assert_int_equal(reply.texts, 9);
        }
    }
    assert_int_equal(reader->pos, reader->len);
    dlocki_reader_close(reader);
    dlocki_reader_close(NULL);
}

/* A text of any length is cut to what fits, and the rest is not kept. */
TEST(a_long_text_is_cut)
{
    static const char heads[] = {'-', '+'};
    char *bytes = (char *)malloc(MEGABYTE + 64);
    dlocki_verdict verdict;
    outcome is;
    size_t i;
    int head;
    assert_non_null(bytes);
    for (i = 0; i < 2; i++) {
        memset(bytes, 'x', MEGABYTE);
        memcpy(bytes, "-OOM ", 5);
        bytes[0] = heads[i];
        bytes[500] = '\x1b';
        memcpy(bytes + MEGABYTE, "\r\n", 2);
        is = read_in_pieces(bytes, MEGABYTE + 2, 16384, 16384);
        assert_int_equal(is.kind, REPLY);
        assert_int_equal(strlen(is.reply.text), sizeof is.reply.text - 1);
        assert_memory_equal(is.reply.text, bytes + 1, sizeof is.reply.text - 1);
        verdict = dlocki_judge(DLOCKI_COMMAND_ASK, true, 30000, &is.reply);
        assert_int_equal(verdict.kind, i == 0 ? DLOCKI_VERDICT_LATER : DLOCKI_VERDICT_GARBAGE);
    }
    head = snprintf(bytes, 64, "$%d\r\n", MEGABYTE);
    memset(bytes + head, 'y', MEGABYTE);
    memcpy(bytes + head + MEGABYTE, "\r\n", 2);
    is = read_in_pieces(bytes, (size_t)head + MEGABYTE + 2, 16384, 16384);
    assert_int_equal(is.kind, REPLY);
    assert_int_equal(is.reply.type, REDIS_REPLY_STRING);
    assert_int_equal(strlen(is.reply.text), sizeof is.reply.text - 1);
    for (i = 382; i <= 385; i++) {   /* around the length of what is kept */
        memset(bytes, 'z', i + 1);
        bytes[0] = '-';
        memcpy(bytes + i + 1, "\r\n", 2);
        is = read_whole(bytes, i + 3);
        assert_int_equal(is.kind, REPLY);
        assert_int_equal(strlen(is.reply.text), i < 383 ? i : 383);
    }
    free(bytes);
}

/* In an array a text is cut, too, and its length is that of what was kept. */
TEST(a_long_text_in_an_array_is_cut)
{
    enum { MOST = DLOCKI_PART_MAX };
    static const size_t lengths[] = {0, 1, 22, MOST - 1, MOST, MOST + 1, MOST + 2, 65535, MEGABYTE};
    char *bytes = (char *)malloc(6 * (MEGABYTE + 64));
    size_t i;
    assert_non_null(bytes);
    for (i = 0; i < COUNT(lengths); i++) {
        size_t kept = lengths[i] < MOST ? lengths[i] : MOST;
        size_t at = (size_t)snprintf(bytes, 64, "*6\r\n");
        outcome is;
        int part;
        for (part = 0; part < 6; part++) {
            at += (size_t)snprintf(bytes + at, 64, "$%u\r\n", (unsigned)lengths[i]);
            memset(bytes + at, 'a' + part, lengths[i]);
            at += lengths[i];
            memcpy(bytes + at, "\r\n", 2);
            at += 2;
        }
        is = read_in_pieces(bytes, at, 16384, 16384);
        assert_int_equal(is.kind, REPLY);
        assert_int_equal(is.left, 0);
        assert_int_equal(is.reply.count, 6);
        assert_int_equal(is.reply.texts, 63);
        for (part = 0; part < 6; part++) {
            size_t c;
            assert_int_equal(is.reply.lengths[part], kept);
            for (c = 0; c < kept; c++) {
                assert_int_equal(is.reply.parts[part][c], 'a' + part);
            }
            assert_int_equal(is.reply.parts[part][kept], 0);
        }
    }
    free(bytes);
}

/* The buffer has grown before the first reply comes, so that none needs memory. */
TEST(a_reader_has_its_buffer_from_the_start)
{
    dlocki_reply reply;
    redisReader *reader;
    memset(&reply, 0, sizeof reply);
    reader = dlocki_reader_open(&reply);
    assert_non_null(reader);
    assert_int_equal(reader->maxbuf, 0);
    assert_int_equal(reader->len, 0);
    assert_int_equal(reader->pos, 0);
    assert_int_equal(reader->err, 0);
    assert_ptr_equal(reader->privdata, &reply);
    dlocki_reader_close(reader);
}
