/* The bytes that are sent for each command and for the handshake. */

TEST(a_number_is_written_in_decimal)
{
    static const struct {
        int64_t number;
        const char *digits;
    } numbers[] = {
        {0, "0"},
        {1, "1"},
        {9, "9"},
        {10, "10"},
        {99, "99"},
        {100, "100"},
        {-1, "-1"},
        {-9, "-9"},
        {-10, "-10"},
        {30000, "30000"},
        {2592000000, "2592000000"},
        {INT32_MAX, "2147483647"},
        {INT32_MIN, "-2147483648"},
        {INT64_MAX, "9223372036854775807"},
        {INT64_MIN, "-9223372036854775808"},
        {INT64_MAX - 9, "9223372036854775798"},
        {INT64_MIN + 1, "-9223372036854775807"},
        {1000000000000000000, "1000000000000000000"},
    };
    size_t i;
    for (i = 0; i < COUNT(numbers); i++) {
        char digits[21];
        char expected[40];
        int wrote;
        size_t length = dlocki_digits(numbers[i].number, digits);
        assert_int_equal(length, strlen(numbers[i].digits));
        assert_memory_equal(digits, numbers[i].digits, length);
        empty();
        dlocki_put_number(&out, numbers[i].number);
        wrote =
            snprintf(expected, sizeof expected, "$%d\r\n%s\r\n", (int)length, numbers[i].digits);
        check_out(expected, (size_t)wrote);
    }
}

TEST(a_string_is_framed_by_its_length_whatever_it_holds)
{
    empty();
    dlocki_put_bulk(&out, "", 0);
    check_out("$0\r\n\r\n", 6);
    empty();
    dlocki_put_bulk(&out, "a\0\r\n$\xff", 6);
    check_out("$6\r\na\0\r\n$\xff\r\n", 12);
    empty();
    dlocki_put_text(&out, "0123456789");
    check_out("$10\r\n0123456789\r\n", 17);
    empty();
    dlocki_put_frame(&out, '*', 123456);
    check_out("*123456\r\n", 9);
}

#define IN(bytes) bytes, sizeof(bytes) - 1

#define BULK_OWNER "$36\r\n" OWNER "\r\n"
#define EVALSHA "$7\r\nEVALSHA\r\n$40\r\n"
#define ASK EVALSHA DLOCKI_LUA_ACQUIRE_SHA1 "\r\n$1\r\n3\r\n"
#define EXTEND EVALSHA DLOCKI_LUA_EXTEND_SHA1 "\r\n$1\r\n1\r\n"
#define GIVE_BACK EVALSHA DLOCKI_LUA_RELEASE_SHA1 "\r\n$1\r\n3\r\n"
#define INSPECT EVALSHA DLOCKI_LUA_INSPECT_SHA1 "\r\n$1\r\n4\r\n"
#define BREAK EVALSHA DLOCKI_LUA_BREAK_SHA1 "\r\n$1\r\n3\r\n"
#define K_AND_HELPERS "$1\r\nk\r\n$9\r\n{k}:queue\r\n$9\r\n{k}:fence\r\n"
#define TAGGED "$5\r\n{u}:x\r\n$17\r\n{u}:x:dlock:queue\r\n$17\r\n{u}:x:dlock:fence\r\n"
#define NUL_AND_HELPERS "$1\r\n\0\r\n$9\r\n{\0}:queue\r\n$9\r\n{\0}:fence\r\n"
#define NX_PX "$2\r\nNX\r\n$2\r\nPX\r\n"
#define NOT_FENCED "$0\r\n\r\n$1\r\n0\r\n$1\r\n0\r\n"

static const struct {
    int kind;
    bool fenced;
    const char *key;
    size_t key_length;
    int64_t expiry_ms;
    const char *bytes;
    size_t length;
} commands[] = {
    {DLOCKI_COMMAND_SET, false, IN("k"), 30000,
     IN("*6\r\n$3\r\nSET\r\n$1\r\nk\r\n" BULK_OWNER NX_PX "$5\r\n30000\r\n")},
    {DLOCKI_COMMAND_SET, false, IN("a\0\r\n"), 3,
     IN("*6\r\n$3\r\nSET\r\n$4\r\na\0\r\n\r\n" BULK_OWNER NX_PX "$1\r\n3\r\n")},
    {DLOCKI_COMMAND_ASK, true, IN("k"), 30000,
     IN("*8\r\n" ASK K_AND_HELPERS BULK_OWNER "$5\r\n30000\r\n")},
    {DLOCKI_COMMAND_ASK, false, IN("{u}:x"), 2592000000,
     IN("*11\r\n" ASK TAGGED BULK_OWNER "$10\r\n2592000000\r\n" NOT_FENCED)},
    {DLOCKI_COMMAND_EXTEND, true, IN("k"), INT64_MAX,
     IN("*6\r\n" EXTEND "$1\r\nk\r\n" BULK_OWNER "$19\r\n9223372036854775807\r\n")},
    {DLOCKI_COMMAND_EXTEND, true, IN("a\xff"), INT64_MIN,
     IN("*6\r\n" EXTEND "$2\r\na\xff\r\n" BULK_OWNER "$20\r\n-9223372036854775808\r\n")},
    {DLOCKI_COMMAND_RELEASE, true, IN("k"), 0, IN("*7\r\n" GIVE_BACK K_AND_HELPERS BULK_OWNER)},
    {DLOCKI_COMMAND_RELEASE, false, IN("\0"), 0, IN("*7\r\n" GIVE_BACK NUL_AND_HELPERS BULK_OWNER)},
    {DLOCKI_COMMAND_INSPECT, true, IN("k"), 0,
     IN("*7\r\n" INSPECT K_AND_HELPERS "$9\r\n{k}:label\r\n")},
    {DLOCKI_COMMAND_INSPECT, false, IN("{u}:x"), 0,
     IN("*7\r\n" INSPECT TAGGED "$17\r\n{u}:x:dlock:label\r\n")},
    {DLOCKI_COMMAND_BREAK, true, IN("k"), 0, IN("*6\r\n" BREAK K_AND_HELPERS)},
    {DLOCKI_COMMAND_BREAK, false, IN("\0"), 0, IN("*6\r\n" BREAK NUL_AND_HELPERS)},
};

TEST(a_command_is_written_byte_for_byte)
{
    size_t i;
    for (i = 0; i < COUNT(commands); i++) {
        dlocki_command command =
            command_of(commands[i].kind, commands[i].key, commands[i].key_length);
        command.fenced = commands[i].fenced;
        command.expiry_ms = commands[i].expiry_ms;
        empty();
        assert_true(dlocki_put_command(&out, &command));
        check_out(commands[i].bytes, commands[i].length);
    }
}

/* What waits says which ticket, and where it stood; what is a default at the end is left out. */
#define THIRTY BULK_OWNER "$5\r\n30000\r\n"
#define LETTER(c) "$1\r\n" c "\r\n"
#define NO_LETTER "$0\r\n\r\n"
#define NO_SCORE "$1\r\n0\r\n"
#define SCORE "$16\r\n1795398000123456\r\n"
#define NO_FENCE "$1\r\n0\r\n"

static const struct {
    int kind;
    char letter;
    int64_t score;
    bool fenced;
    int64_t expiry_ms;
    const char *bytes;
} tickets[] = {
    {DLOCKI_COMMAND_ASK, 0, 0, true, 30000, "*8\r\n" ASK K_AND_HELPERS THIRTY},
    {DLOCKI_COMMAND_ASK, 0, 1795398000123456, true, 30000, "*8\r\n" ASK K_AND_HELPERS THIRTY},
    {DLOCKI_COMMAND_ASK, 'g', 0, true, 30000, "*9\r\n" ASK K_AND_HELPERS THIRTY LETTER("g")},
    {DLOCKI_COMMAND_ASK, 'g', 1795398000123456, true, 30000,
     "*10\r\n" ASK K_AND_HELPERS THIRTY LETTER("g") SCORE},
    {DLOCKI_COMMAND_ASK, 'g', 7, true, 30000,
     "*10\r\n" ASK K_AND_HELPERS THIRTY LETTER("g") "$1\r\n7\r\n"},
    {DLOCKI_COMMAND_ASK, 'n', 0, true, 30000, "*9\r\n" ASK K_AND_HELPERS THIRTY LETTER("n")},
    {DLOCKI_COMMAND_ASK, 0, 0, false, 30000,
     "*11\r\n" ASK K_AND_HELPERS THIRTY NO_LETTER NO_SCORE NO_FENCE},
    {DLOCKI_COMMAND_ASK, 0, 1795398000123456, false, 30000,
     "*11\r\n" ASK K_AND_HELPERS THIRTY NO_LETTER SCORE NO_FENCE},
    {DLOCKI_COMMAND_ASK, 'n', 0, false, 30000,
     "*11\r\n" ASK K_AND_HELPERS THIRTY LETTER("n") NO_SCORE NO_FENCE},
    {DLOCKI_COMMAND_ASK, 'n', 1795398000123456, false, 30000,
     "*11\r\n" ASK K_AND_HELPERS THIRTY LETTER("n") SCORE NO_FENCE},
    {DLOCKI_COMMAND_RELEASE, 0, 0, true, 30000, "*7\r\n" GIVE_BACK K_AND_HELPERS BULK_OWNER},
    {DLOCKI_COMMAND_RELEASE, 0, 7, false, 30000, "*7\r\n" GIVE_BACK K_AND_HELPERS BULK_OWNER},
    {DLOCKI_COMMAND_RELEASE, 'g', 0, true, 30000,
     "*8\r\n" GIVE_BACK K_AND_HELPERS BULK_OWNER "$44\r\n" OWNER " 30000 g\r\n"},
    {DLOCKI_COMMAND_RELEASE, 'g', 7, false, 30000,
     "*8\r\n" GIVE_BACK K_AND_HELPERS BULK_OWNER "$44\r\n" OWNER " 30000 g\r\n"},
    {DLOCKI_COMMAND_RELEASE, 'n', 7, false, 3,
     "*8\r\n" GIVE_BACK K_AND_HELPERS BULK_OWNER "$40\r\n" OWNER " 3 n\r\n"},
    {DLOCKI_COMMAND_RELEASE, 'n', 0, true, 2592000000,
     "*8\r\n" GIVE_BACK K_AND_HELPERS BULK_OWNER "$49\r\n" OWNER " 2592000000 n\r\n"},
    /* nobody else has one */
    {DLOCKI_COMMAND_EXTEND, 'g', 7, true, 30000, "*6\r\n" EXTEND "$1\r\nk\r\n" THIRTY},
    {DLOCKI_COMMAND_INSPECT, 'g', 7, true, 30000,
     "*7\r\n" INSPECT K_AND_HELPERS "$9\r\n{k}:label\r\n"},
    {DLOCKI_COMMAND_BREAK, 'g', 7, true, 30000, "*6\r\n" BREAK K_AND_HELPERS},
    {DLOCKI_COMMAND_SET, 'n', 7, false, 30000,
     "*6\r\n$3\r\nSET\r\n$1\r\nk\r\n" BULK_OWNER NX_PX "$5\r\n30000\r\n"},
};

TEST(a_ticket_is_written_byte_for_byte)
{
    size_t i;
    for (i = 0; i < COUNT(tickets); i++) {
        dlocki_command command = command_of(tickets[i].kind, "k", 1);
        command.letter = tickets[i].letter;
        command.score = tickets[i].score;
        command.fenced = tickets[i].fenced;
        command.expiry_ms = tickets[i].expiry_ms;
        empty();
        assert_true(dlocki_put_command(&out, &command));
        check_out(tickets[i].bytes, strlen(tickets[i].bytes));
    }
}

/* The words of the command in `out`. */
static int words_of(const char **words, size_t *lengths, int most)
{
    const char *at = (const char *)out.bytes + out.from;
    char *next;
    int count = (int)strtol(at + 1, &next, 10);
    int i;
    assert_int_equal(*at, '*');
    assert_in_range(count, 1, most);
    at = next + 2;
    for (i = 0; i < count; i++) {
        assert_int_equal(*at, '$');
        lengths[i] = (size_t)strtoul(at + 1, &next, 10);
        words[i] = next + 2;
        at = words[i] + lengths[i] + 2;
    }
    assert_ptr_equal(at, out.bytes + out.to);
    return count;
}

/* Read back as the script reads it (ARGV[3] or '', ARGV[4] or 0, ARGV[5] ~= '0'), every ask means
 * what was meant, and its last argument is never one that could have been left out. */
TEST(an_ask_means_to_the_script_what_was_meant)
{
    static const char letters[] = {0, 'g', 'n', 'h'};
    static const int64_t scores[] = {0, 1, 1795398000123456, 9007199254740991};
    int i;
    for (i = 0; i < 4 * 4 * 2 * 2; i++) {
        dlocki_command command = command_of(DLOCKI_COMMAND_ASK, "k", 1);
        const char *words[16];
        size_t lengths[16];
        int count;
        command.letter = letters[i % 4];
        command.score = scores[i / 4 % 4];
        command.fenced = i / 16 % 2 == 0;
        command.whole = i / 32 == 1;
        empty();
        assert_true(dlocki_put_command(&out, &command));
        count = words_of(words, lengths, 11);
        assert_true(count >= 8);
        assert_int_equal(count > 8 ? lengths[8] : 0, command.letter != 0);
        assert_true(count <= 8 || command.letter == 0 || *words[8] == command.letter);
        if (command.letter != 0) {   /* a score without a ticket means nothing */
            assert_true(strtoll(count > 9 ? words[9] : "0", NULL, 10) == command.score);
        }
        assert_int_equal(count == 11 && lengths[10] == 1 && *words[10] == '0', !command.fenced);
        assert_false(count == 9 && lengths[8] == 0);
        assert_false(count == 10 && lengths[9] == 1 && *words[9] == '0');
    }
}

TEST(a_script_has_the_sha1_by_which_it_is_called)
{
    static const struct {
        const char *text;
        const char *sha1;
    } known[] = {
        {"", "da39a3ee5e6b4b0d3255bfef95601890afd80709"},
        {"abc", "a9993e364706816aba3e25717850c26c9cd0d89d"},
        {"abcdbcdecdefdefgefghfghighijhijkijkljklmklmnlmnomnopnopq",
         "84983e441c3bd26ebaae4aa1f95129e5e54670f1"},
        {"return 1", "e0e1f9fabfc9d4800c877a703b823ac0578ff8db"},
    };
    char digits[41];
    size_t i;
    for (i = 0; i < COUNT(known); i++) {
        model_sha1(known[i].text, strlen(known[i].text), digits);
        assert_string_equal(digits, known[i].sha1);
    }
    for (i = 0; i < COUNT(scripts); i++) {
        model_sha1(scripts[i].text, strlen(scripts[i].text), digits);
        assert_string_equal(digits, scripts[i].sum);
    }
}

/* Without arguments, once.lua only reads. */
TEST(a_look_at_a_job_has_five_keys_and_no_argument)
{
    static const char keys[] = "$1\r\n5\r\n$1\r\nk\r\n$9\r\n{k}:queue\r\n$9\r\n{k}:fence\r\n"
                               "$8\r\n{k}:once\r\n$11\r\n{k}:once:v1\r\n";
    dlocki_query query = {.script = DLOCKI_SCRIPT_ONCE, .argument = "v1"};
    dlocki_command command = command_of(DLOCKI_COMMAND_LIST, "k", 1);
    command.query = &query;
    empty();
    assert_true(dlocki_put_command(&out, &command));
    assert_memory_equal(out.bytes, "*8\r\n", 4);
    assert_memory_equal(out.bytes + out.to - strlen(keys), keys, strlen(keys));
}

/* After NOSCRIPT the body stands where the SHA-1 stood, and nothing else is different. */
TEST(the_whole_script_stands_where_its_sha1_stood)
{
    size_t i;
    for (i = 0; i < COUNT(scripts); i++) {
        static char expected[DLOCKI_OUT_MAX];
        dlocki_command command = command_of(scripts[i].kind, "k", 1);
        const char *head;
        const char *tail;
        size_t before;
        size_t length;
        if (scripts[i].kind == DLOCKI_COMMAND_SELF) {
            continue;   /* it is only ever sent whole */
        }
        if (strcmp(scripts[i].sum, DLOCKI_LUA_JOIN_SHA1) == 0 ||
            strcmp(scripts[i].sum, DLOCKI_LUA_PROLONG_SHA1) == 0) {
            command.holders = 5;
        } else if (strcmp(scripts[i].sum, DLOCKI_LUA_ONCE_SHA1) == 0) {
            static const dlocki_job job = {.id = "v1", .remember_ms = 1};
            command.job = &job;
        } else if (strcmp(scripts[i].sum, DLOCKI_LUA_RELEASE_CLAIM_SHA1) == 0) {
            command.age_ms = 1;
        }
        empty();
        assert_true(dlocki_put_command(&out, &command));
        out.bytes[out.to] = 0;
        head = strstr((const char *)out.bytes, "$7\r\nEVALSHA");
        tail = strstr((const char *)out.bytes, scripts[i].sum);
        assert_true(head != NULL && tail != NULL);
        before = (size_t)(head - (const char *)out.bytes);
        length = (size_t)snprintf(expected, sizeof expected, "%.*s$4\r\nEVAL\r\n$%u\r\n%s%s",
                                  (int)before, (const char *)out.bytes,
                                  (unsigned)strlen(scripts[i].text), scripts[i].text, tail + 40);
        command.whole = true;
        empty();
        assert_true(dlocki_put_command(&out, &command));
        check_out(expected, length);
        /* A server that is out of memory refuses a script with a shebang line whole. */
        assert_true(strncmp(scripts[i].text, "#!", 2) != 0);
        assert_int_equal(strspn(scripts[i].sum, "0123456789abcdef"), 40);
    }
}

static const int all_kinds[] = {DLOCKI_COMMAND_SET,     DLOCKI_COMMAND_ASK,
                                DLOCKI_COMMAND_EXTEND,  DLOCKI_COMMAND_RELEASE,
                                DLOCKI_COMMAND_INSPECT, DLOCKI_COMMAND_BREAK};

/* There is room for a command if there is room for the longest one: so that none is ever cut. */
TEST(the_longest_command_fits_its_limit)
{
    char key[DLOCK_KEY_MAX];
    size_t i;
    memset(key, 'k', sizeof key);
    key[0] = '{';
    key[2] = '}';   /* the longer shape of helper keys */
    for (i = 0; i < COUNT(all_kinds) * 8; i++) {
        dlocki_command command = command_of(all_kinds[i / 8], key, sizeof key);
        command.whole = i % 2 == 1;
        command.fenced = i / 2 % 2 == 1;
        command.letter = i / 4 % 2 == 1 ? 'n' : (char)0;
        command.score = INT64_MIN;
        command.expiry_ms = INT64_MIN;
        empty();
        assert_true(dlocki_put_command(&out, &command));
        assert_true(out.to <= DLOCKI_COMMAND_BYTES);
    }
    for (i = 0; i < COUNT(scripts); i++) {
        assert_true(strlen(scripts[i].text) <= DLOCKI_SCRIPT_MAX);
    }
    /* With the largest DLOCK_KEY_MAX, the two further keys of a job take the script's room. */
    assert_true(strlen(SCRIPT_TEXT(ONCE)) + 2 * (1024 + 32 + DLOCK_ONCE_ID_MAX) <=
                DLOCKI_SCRIPT_MAX);
    /* a handshake of the longest kind, and a script, both twice */
    assert_true(2 * (2 * DLOCKI_SECRET_MAX + DLOCKI_NAME_MAX + 256 + DLOCKI_COMMAND_BYTES) <=
                DLOCKI_OUT_MAX);
}

TEST(without_room_nothing_is_written)
{
    size_t i;
    for (i = 0; i < COUNT(all_kinds); i++) {
        dlocki_command command = command_of(all_kinds[i], "k", 1);
        size_t at;
        empty();
        out.to = DLOCKI_OUT_MAX - DLOCKI_COMMAND_BYTES;
        assert_true(dlocki_put_command(&out, &command));   /* just enough */
        assert_int_equal(out.bytes[DLOCKI_OUT_MAX - DLOCKI_COMMAND_BYTES], '*');
        empty();
        out.to = DLOCKI_OUT_MAX - DLOCKI_COMMAND_BYTES + 1;
        assert_false(dlocki_put_command(&out, &command));
        assert_int_equal(out.from, 0);
        assert_int_equal(out.to, DLOCKI_OUT_MAX - DLOCKI_COMMAND_BYTES + 1);
        for (at = 0; at < DLOCKI_OUT_MAX; at++) {
            assert_int_equal(out.bytes[at], 0x55);
        }
        out.to = DLOCKI_OUT_MAX;
        assert_false(dlocki_put_command(&out, &command));
        out.from = 1;   /* one byte was sent: not enough either, and nothing is lost */
        assert_false(dlocki_put_command(&out, &command));
        assert_int_equal(out.to - out.from, DLOCKI_OUT_MAX - 1);
    }
}

TEST(what_was_sent_makes_room)
{
    dlocki_command command = command_of(DLOCKI_COMMAND_ASK, "k", 1);
    size_t at;
    size_t written;
    empty();
    assert_true(dlocki_put_command(&out, &command));
    written = out.to;
    empty();
    for (at = 0; at < DLOCKI_OUT_MAX; at++) {
        out.bytes[at] = (unsigned char)(at % 251);
    }
    out.from = DLOCKI_COMMAND_BYTES;
    out.to = DLOCKI_OUT_MAX;
    assert_true(dlocki_put_command(&out, &command));
    assert_int_equal(out.from, 0);
    assert_int_equal(out.to, DLOCKI_OUT_MAX - DLOCKI_COMMAND_BYTES + written);
    for (at = 0; at < DLOCKI_OUT_MAX - DLOCKI_COMMAND_BYTES; at++) {
        assert_int_equal(out.bytes[at], (at + DLOCKI_COMMAND_BYTES) % 251);
    }
    assert_memory_equal(out.bytes + at, "*8\r\n$7\r\nEVALSHA\r\n", 17);
}

#define AUTH_ME "*3\r\n$4\r\nAUTH\r\n$2\r\nme\r\n$2\r\npw\r\n"
#define SETNAME_IT "*3\r\n$6\r\nCLIENT\r\n$7\r\nSETNAME\r\n$2\r\nit\r\n"
#define PING "*1\r\n$4\r\nPING\r\n"
#define SUBSCRIBE "*2\r\n$9\r\nSUBSCRIBE\r\n$22\r\ndlock:0123456789abcdef\r\n"

/* The handshake travels in one piece before the first command. */
TEST(a_handshake_is_written_byte_for_byte)
{
    static const struct {
        const char *url;
        const char *client_name;
        bool barrier;
        bool inbox;
        const char *flights;   /* A: AUTH, S: SELECT, N: SETNAME, P: PING, L: SUBSCRIBE */
        const char *bytes;
        size_t length;
    } handshakes[] = {
        {"redis://h", NULL, false, false, "", IN("")},
        {"redis://me:pw@h", NULL, false, false, "A", IN(AUTH_ME)},
        {"redis://:pw@h", NULL, false, false, "A", IN("*2\r\n$4\r\nAUTH\r\n$2\r\npw\r\n")},
        {"redis://me:@h", NULL, false, false, "A",
         IN("*3\r\n$4\r\nAUTH\r\n$2\r\nme\r\n$0\r\n\r\n")},
        {"redis://:p%00%0D%0Aw@h", NULL, false, false, "A",
         IN("*2\r\n$4\r\nAUTH\r\n$5\r\np\0\r\nw\r\n")},
        {"redis://h/12", NULL, false, false, "S", IN("*2\r\n$6\r\nSELECT\r\n$2\r\n12\r\n")},
        {"redis://h/0", "it", false, false, "N", IN(SETNAME_IT)},
        {"redis://h", NULL, true, false, "P", IN(PING)},
        {"unix://me:pw@/s?db=3", "it", true, false, "ASNP",
         IN(AUTH_ME "*2\r\n$6\r\nSELECT\r\n$1\r\n3\r\n" SETNAME_IT PING)},
        /* the inbox: messages reach all databases, and there is nothing to undo behind */
        {"redis://h", NULL, false, true, "L", IN(SUBSCRIBE)},
        {"redis://h/12", NULL, true, true, "L", IN(SUBSCRIBE)},
        {"unix://me:pw@/s?db=3", "it", true, true, "ANL", IN(AUTH_ME SETNAME_IT SUBSCRIBE)},
    };
    size_t i;
    for (i = 0; i < COUNT(handshakes); i++) {
        dlock_config config = {.client_name = handshakes[i].client_name};
        dlock_factory *factory = open_factory(handshakes[i].url, &config);
        dlocki_link *link = handshakes[i].inbox ? &factory->node.inbox : &factory->node.link;
        int flight;
        memcpy(factory->id, "0123456789abcdef", sizeof factory->id);
        bool pings = handshakes[i].barrier && !handshakes[i].inbox;
        link->state = pings ? DLOCKI_LINK_PINGING : DLOCKI_LINK_OPEN;
        link->purpose->greet(link);
        out.from = 0;
        out.to = link->out.to;
        memcpy(out.bytes, link->out.bytes, out.to);
        check_out(handshakes[i].bytes, handshakes[i].length);
        assert_int_equal(link->connection.flight_count, strlen(handshakes[i].flights));
        for (flight = 0; flight < link->connection.flight_count; flight++) {
            assert_int_equal("ASNRPL"[link->flights[flight].kind], handshakes[i].flights[flight]);
        }
        dlock_close(factory);
    }
}
