/* How the error replies of a server are classified. */

typedef struct error_case {
    const char *text;
    int kind;
    bool elsewhere;
} error_case;

#define LATER DLOCKI_VERDICT_LATER, false
#define ELSEWHERE DLOCKI_VERDICT_LATER, true
#define REFUSAL DLOCKI_VERDICT_REFUSED, false
#define DOUBT DLOCKI_VERDICT_DOUBT, false
#define SUFFIX " script: 17b8e3e645d460173e2cb187203d6d825c257702, on @user_script:12."

static const error_case error_cases[] = {
    {"NOSCRIPT No matching script. Please use EVAL.", DLOCKI_VERDICT_NOSCRIPT, false},
    {"NOSCRIPT", DLOCKI_VERDICT_NOSCRIPT, false},
    {"OOM command not allowed when used memory > 'maxmemory'.", LATER},
    {"OOM command not allowed when used memory > 'maxmemory'." SUFFIX, LATER},
    {"LOADING Redis is loading the dataset in memory", LATER},
    {"BUSY Redis is busy running a script. You can only call SCRIPT KILL or SHUTDOWN NOSAVE.",
     LATER},
    {"BUSY", LATER},
    {"READONLY You can't write against a read only replica.", ELSEWHERE},
    {"READONLY You can't write against a read only replica." SUFFIX, ELSEWHERE},
    {"READONLY", ELSEWHERE},
    {"MASTERDOWN Link with MASTER is down and replica-serve-stale-data is set to 'no'.", ELSEWHERE},
    {"MISCONF Redis is configured to save RDB snapshots, but it's currently unable to persist",
     LATER},
    {"NOREPLICAS Not enough good replicas to write." SUFFIX, LATER},
    {"ERR WAIT cannot be used with replica instances.", LATER},
    {"UNBLOCKED force unblock from blocking operation, instance state changed", LATER},
    {"MOVED 3999 127.0.0.1:6381", REFUSAL},
    {"ASK 3999 127.0.0.1:6381", REFUSAL},
    {"TRYAGAIN Multiple keys request during rehashing of slot", LATER},
    {"CLUSTERDOWN The cluster is down", LATER},
    {"CLUSTERDOWN Hash slot not served", LATER},
    {"ERR max number of clients reached", LATER},
    {"ERR max number of clients + cluster connections reached", LATER},
    {"no upstream host", LATER},
    {"upstream failure", LATER},
    {"ERR Connection refused", LATER},
    {"ERR No such file or directory", LATER},
    {"ERR Connection timed out", LATER},
    {"ERR Operation timed out", LATER},
    {"ERR Connection reset by peer", LATER},
    {"ERR Broken pipe", LATER},
    {"ERR No route to host", LATER},
    {"ERR Host is down", LATER},
    {"ERR Network is unreachable", LATER},
    {"ERR Network is down", LATER},
    {"ERR Connection refused by policy", DOUBT},
    {"ERR Host is not allowed", DOUBT},
    {"ERR Connection refused" SUFFIX, DOUBT},
    {"ERR unsupported command 'wait'", REFUSAL},
    {"ERR max requests limit exceeded. Limit: 5, Usage: 5.", REFUSAL},
    {"ERR max daily request limit exceeded. Limit: 5, Usage: 5.", REFUSAL},
    {"unsupported command 'wait'", REFUSAL},
    {"ERR Unknown subcommand or wrong number of arguments for 'SETNAME'.", REFUSAL},
    {"ERR Unknown command called from script" SUFFIX, REFUSAL},
    {"ERR This Valkey command is not allowed from script" SUFFIX, REFUSAL},
    {"ERR Could not find scripting engine 'lua'", REFUSAL},
    {"NOAUTH Authentication required.", REFUSAL},
    {"NOAUTH HELLO must be called with the client already authenticated", REFUSAL},
    {"ERR Protocol error: unauthenticated bulk length", REFUSAL},
    {"ERR Protocol error: unauthenticated multibulk length", REFUSAL},
    {"WRONGPASS invalid username-password pair or user is disabled.", REFUSAL},
    {"ERR invalid password", REFUSAL},
    {"ERR AUTH <password> called without any password configured for the default user. Are you "
     "sure your configuration is correct?",
     REFUSAL},
    {"ERR Client sent AUTH, but no password is set", REFUSAL},
    {"NOPERM this user has no permissions to run the 'evalsha' command", REFUSAL},
    {"NOPERM User locker has no permissions to access one of the keys used as arguments", REFUSAL},
    {"ERR The user executing the script can't run this command or subcommand" SUFFIX, REFUSAL},
    {"ERR The user executing the script can't publish to the channel" SUFFIX, REFUSAL},
    {"ERR ACL failure in script: User locker has no permissions to run the 'zadd' command" SUFFIX,
     REFUSAL},
    {"DENIED Redis is running in protected mode because protected mode is enabled", REFUSAL},
    {"NOPROTO unsupported protocol version", REFUSAL},
    {"WRONGTYPE Operation against a key holding the wrong kind of value", REFUSAL},
    {"WRONGTYPE Operation against a key holding the wrong kind of value" SUFFIX, REFUSAL},
    {"ERR Key should be of string type if conditions are specified", REFUSAL},
    {"CROSSSLOT Keys in request don't hash to the same slot", REFUSAL},
    {"ERR unknown command 'EVALSHA', with args beginning with: 'abc' '3' ", REFUSAL},
    {"ERR unknown command `EVALSHA`, with args beginning with: ", REFUSAL},
    {"ERR unknown subcommand 'SETNAME'. Try CLIENT HELP.", REFUSAL},
    {"ERR Unknown Redis command called from script" SUFFIX, REFUSAL},
    {"ERR This Redis command is not allowed from script" SUFFIX, REFUSAL},
    {"ERR syntax error", REFUSAL},
    {"ERR syntax error" SUFFIX, REFUSAL},
    {"ERR invalid expire time in 'set' command", REFUSAL},
    {"ERR invalid expire time in set", REFUSAL},
    {"ERR wrong number of arguments for 'auth' command", REFUSAL},
    {"ERR DB index is out of range", REFUSAL},
    {"ERR SELECT is not allowed in cluster mode", REFUSAL},
    {"ERR value is not a valid float" SUFFIX, REFUSAL},
    {"ERR value is not an integer or out of range", REFUSAL},

    /* A word is a whole word: the beginning of another one says something else. */
    {"BUSYKEY Target key name already exists.", DOUBT},
    {"BUSYGROUP Consumer Group name already exists", DOUBT},
    {"BUSY_", DOUBT},
    {"BUS", DOUBT},
    {"OOMPH", DOUBT},
    {"OO", DOUBT},
    {"LOADINGS x", DOUBT},
    {"ERR This instance has Lua scripting support disabled", REFUSAL},
    {"ERR value is not a valid float", REFUSAL},
    {"@user_script: 1: -ERR value is not a valid float", REFUSAL},
    {"@user_script: 1: -READONLY You can't write against a read only replica.", ELSEWHERE},
    {"@user_script: 1: -NOPERM no permissions to access a key", REFUSAL},
    {"This Redis command is not allowed from scripts", REFUSAL},
    {"WEIRD @user_script: 1: -READONLY x", DOUBT},
    {"MOVEDX 3999 127.0.0.1:6381", DOUBT},
    {"ASKING", DOUBT},
    {"READONLYX", DOUBT},
    {"READONLY:", DOUBT},
    {"NOAUTHX", DOUBT},
    {"NOSCRIPTS", DOUBT},
    {"TRYAGAINST", DOUBT},
    {"CLUSTERDOWNTOWN", DOUBT},
    {"WRONGTYPED", DOUBT},
    {"DENIEDLY no", DOUBT},

    /* A word counts at the beginning only, and as it is written. */
    {"", DOUBT},
    {" ", DOUBT},
    {" OOM x", DOUBT},
    {"busy x", DOUBT},
    {"Busy x", DOUBT},
    {"-OOM x", DOUBT},
    {"x OOM", DOUBT},
    {"ERR", DOUBT},
    {"ERR ", DOUBT},
    {"ERR OOM command not allowed", DOUBT},
    {"ERR BUSY", DOUBT},
    {"ERR something about READONLY", DOUBT},
    {"ERR max", DOUBT},
    {"ERR Protocol error: invalid bulk length", DOUBT},
    {"ERR increment or decrement would overflow", DOUBT},
    {"ERR Error running script", DOUBT},
    {"ERR Error compiling script (new function): user_script:1: malformed number", DOUBT},
    {"ERR user_script:1: Script attempted to access nonexistent global variable 'x'" SUFFIX, DOUBT},
    {"EXECABORT Transaction discarded because of previous errors.", DOUBT},
    {"UNKILLABLE Sorry the script already executed write commands", DOUBT},
    {"UNBLOCKED client unblocked via CLIENT UNBLOCK", LATER},
    {"NOTBUSY No scripts in execution right now.", DOUBT},
    {"NOGOODSLAVE x", DOUBT},
    {"something that nobody has seen yet", DOUBT},
    {"%s%n", DOUBT},
};

static void check_error(const char *text, int kind, bool elsewhere)
{
    static const int kinds[] = {
        DLOCKI_COMMAND_AUTH,      DLOCKI_COMMAND_SELECT,  DLOCKI_COMMAND_SETNAME,
        DLOCKI_COMMAND_PING,      DLOCKI_COMMAND_SET,     DLOCKI_COMMAND_ASK,
        DLOCKI_COMMAND_EXTEND,    DLOCKI_COMMAND_RELEASE, DLOCKI_COMMAND_BREAK,
        DLOCKI_COMMAND_SUBSCRIBE, DLOCKI_COMMAND_INSPECT};
    char bytes[400];
    int length = snprintf(bytes, sizeof bytes, "-%s\r\n", text);
    size_t i;
    assert_true(length > 0 && (size_t)length < sizeof bytes);
    for (i = 0; i < COUNT(kinds); i++) {
        dlocki_verdict verdict = judge(bytes, (size_t)length, kinds[i], i % 2 == 0);
        if (verdict.kind != kind || verdict.elsewhere != elsewhere) {
            fail_msg("\"%s\" is of kind %d, elsewhere %d", text, verdict.kind, verdict.elsewhere);
        }
        assert_int_not_equal(verdict.cause, DLOCKI_CAUSE_NONE);
        assert_int_equal(verdict.fence, 0);
        assert_int_equal(verdict.flags, 0);
    }
}

TEST(an_error_is_classified_by_its_first_word)
{
    size_t i;
    for (i = 0; i < COUNT(error_cases); i++) {
        check_error(error_cases[i].text, error_cases[i].kind, error_cases[i].elsewhere);
    }
}

static void check_proxy_error_was_met(const struct dlocki_proxy_error *is)
{
    dlocki_verdict verdict = DLOCK_INIT;
    dlocki_classify(is->text, &verdict);
    assert_int_equal(verdict.kind, DLOCKI_VERDICT_LATER);
    assert_int_equal(verdict.cause, is->cause);

    for (size_t i = 0; i < COUNT(error_cases); i++) {
        if (strcmp(error_cases[i].text, is->text) == 0) {
            return;
        }
    }
    fail_msg("\"%s\" was not met", is->text);
}

/* Every row of the library's tables is met by some row of ours, and none hides behind another. */
TEST(every_class_of_errors_was_met)
{
    size_t i;
    for (i = 0; i < COUNT(dlocki_error_classes); i++) {
        bool met = false;
        size_t j;
        for (j = 0; j < COUNT(error_cases) && !met; j++) {
            dlocki_verdict verdict;
            const dlocki_error_class *is = &dlocki_error_classes[i];
            memset(&verdict, 0, sizeof verdict);
            dlocki_classify(error_cases[j].text, &verdict);
            met = strncmp(error_cases[j].text, is->begins, strlen(is->begins)) == 0 &&
                  verdict.cause == is->cause && verdict.kind == is->kind;
        }
        if (!met) {
            fail_msg("\"%s\" was not met", dlocki_error_classes[i].begins);
        }
    }

    for (i = 0; i < COUNT(dlocki_proxy_errors); i++) {
        check_proxy_error_was_met(&dlocki_proxy_errors[i]);
    }
}

/* Before version 7 a server wrapped what went wrong inside a script. Those that its own checks
 * refused have a '-' before the word, and some have no word at all. */
#define CALL "ERR Error running script (call to f_17b8e3e645d460173e2cb187203d6d825c257702): "
#define ONCE CALL "@user_script:1: "
#define TWICE CALL "@user_script:41: @user_script: 41: "

static const error_case wrapped[] = {
    {ONCE "WRONGTYPE Operation against a key holding the wrong kind of value", REFUSAL},
    {TWICE "WRONGTYPE Operation against a key holding the wrong kind of value", REFUSAL},
    {CALL "@user_script: 1: WRONGTYPE Operation against a key", REFUSAL},
    {CALL "@user_script:123: WRONGTYPE Operation against a key", REFUSAL},
    {ONCE "ERR value is not a valid float", REFUSAL},
    {ONCE "OOM command not allowed when used memory > 'maxmemory'.", LATER},
    {TWICE "OOM command not allowed when used memory > 'maxmemory'.", LATER},
    {ONCE "READONLY You can't write against a read only replica.", ELSEWHERE},
    {ONCE "NOSCRIPT x", DLOCKI_VERDICT_NOSCRIPT, false},
    {ONCE "BUSYKEY x", DOUBT},
    {ONCE "", DOUBT},
    {TWICE "", DOUBT},
    {CALL, DOUBT},
    {CALL "@user_script:", DOUBT},
    {CALL "@user_script: 1", DOUBT},
    {CALL "@user_script:1: @user_script:", DOUBT},
    {CALL "@enable_strict_lua:15: user_script:3: Script attempted to access", DOUBT},
    {ONCE "user_script:1: attempt to index a nil value", DOUBT},
    /* not wrapped, though it looks like it */
    {"ERR x @user_script:1: OOM y", DOUBT},
    {"x @user_script: 1: OOM y", DOUBT},
};

TEST(an_error_from_inside_a_script_is_unwrapped)
{
    size_t i;
    for (i = 0; i < COUNT(wrapped); i++) {
        check_error(wrapped[i].text, wrapped[i].kind, wrapped[i].elsewhere);
    }
}

/* As Redis 6.2 says it: issues redis/redis#8623, spring-data-redis#3042; Dragonfly does, too. */
static const error_case dashed[] = {
    {TWICE "-OOM command not allowed when used memory > 'maxmemory'.", LATER},
    {TWICE "-READONLY You can't write against a read only replica.", ELSEWHERE},
    {ONCE "-READONLY You can't write against a read only replica.", ELSEWHERE},
    {TWICE "-MASTERDOWN Link with MASTER is down", ELSEWHERE},
    {TWICE "-MISCONF Redis is configured to save RDB snapshots", LATER},
    {TWICE "-NOREPLICAS Not enough good replicas to write.", LATER},
    {TWICE "-BUSYKEY x", DOUBT},
    {TWICE "-", DOUBT},
    {TWICE "--OOM x", DOUBT},
};

TEST(an_error_of_redis_6s_own_checks_is_unwrapped_too)
{
    size_t i;
    for (i = 0; i < COUNT(dashed); i++) {
        check_error(dashed[i].text, dashed[i].kind, dashed[i].elsewhere);
    }
}

/* Redis 6.2 has no word before these, not even ERR. */
static const error_case wordless[] = {
    {TWICE "The user executing the script can't run this command or subcommand", REFUSAL},
    {TWICE "The user executing the script can't access at least one of the keys mentioned in the "
           "command arguments",
     REFUSAL},
    {TWICE "Unknown Redis command called from Lua script", REFUSAL},
    {TWICE "This Redis command is not allowed from scripts", REFUSAL},
};

TEST(a_refusal_of_redis_6_inside_a_script_is_one)
{
    size_t i;
    for (i = 0; i < COUNT(wordless); i++) {
        check_error(wordless[i].text, wordless[i].kind, wordless[i].elsewhere);
    }
}

/* A server may quote what it was sent. Its words are classified, never repeated. */
TEST(the_words_of_a_server_are_never_repeated)
{
    static const char *const quoting[] = {
        "-ERR unknown command 'AUTH', with args beginning with: '" MARKER "' \r\n",
        "-" MARKER "\r\n",
        "-WRONGPASS " MARKER "\r\n",
        "-ERR " MARKER "\r\n",
        "-MOVED 1 " MARKER ":1\r\n",
    };
    dlock_factory *factory = open_factory("redis://host", NULL);
    size_t i;
    for (i = 0; i < COUNT(quoting); i++) {
        dlock_error error = {0};
        dlocki_verdict verdict = judge(quoting[i], strlen(quoting[i]), DLOCKI_COMMAND_AUTH, true);
        assert_int_not_equal(verdict.cause, DLOCKI_CAUSE_NONE);
        assert_null(strstr(dlocki_cause_says(verdict.cause), MARKER));
        dlocki_say_server(&factory->node, &error, DLOCK_REFUSED, 0,
                          dlocki_cause_says(verdict.cause));
        assert_null(memmem(&error, sizeof error, MARKER, strlen(MARKER)));
        check_text(error.text, __FILE__, __LINE__);
    }
    dlock_close(factory);
}
