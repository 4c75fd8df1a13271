/* A scripted server that can reply as other versions and kinds of server do; include it before
 * crowd.h. */
#ifndef CONNECTION_DIALECT_MODEL
#define CONNECTION_DIALECT_MODEL

#include "tests/harness/model/model.h"

/* The model speaks as Redis 7.0 does. What other servers make of the same scripts is put between
 * the two. */
static void dialect_execute(struct model *model, struct model_client *client, int argc,
                            const char *const *argv, const size_t *lengths, int64_t now_us,
                            struct model_reply *out);
#define model_execute dialect_execute
#include "tests/engine/crowd.h"
#undef model_execute

enum { LATENCY = 3, MOST = 5, A_SECOND = 1000, A_FIFTH = 200 };

static const dlock_options no_wait = {.expiry_ms = 10000};
static const dlock_options waits = {.expiry_ms = 10000, .wait_ms = DLOCK_FOREVER};

/* Lua before each script, and behind it. `real` is what the model does, `shell` makes the errors of
 * a server's own checks from those of Redis 7. */
#define DIALECT_HEAD \
    "local real = redis\n" \
    "local function shell(call, name, ...)\n"
#define DIALECT_BODY \
    "end\n" \
    "local redis = {}\n" \
    "redis.pcall = function(...) return shell(real.pcall, ...) end\n" \
    "redis.call = function(...)\n" \
    " local said = shell(real.pcall, ...)\n" \
    " if type(said) == 'table' and said.err then error(said.err, 0) end\n" \
    " return said\n" \
    "end\n" \
    "local fine, said = pcall(function()\n"
#define DIALECT_END \
    "\nend)\n" \
    "if fine then return said end\n" \
    "return {err = 'ERR Error running script (call to f_0123): @user_script:1: ' .. said}\n"

/* Redis 6.2 and KeyDB say where in the script it was, and then the line that a client would get. */
#define SAYS_WHERE \
    " local said = call(name, ...)\n" \
    " local own = type(said) == 'table' and said.err\n" \
    " for _, begins in ipairs({'READONLY', 'OOM', 'MISCONF', 'MASTERDOWN'}) do\n" \
    "  if own and string.sub(own, 1, #begins) == begins then\n" \
    "   return {err = '@user_script: 1: -' .. own .. '  '}\n" \
    "  end\n" \
    " end\n" \
    " for _, begins in ipairs({'ERR The user', 'ERR Unknown', 'ERR This Redis', 'ERR Wrong'}) " \
    "do\n" \
    "  if own and string.sub(own, 1, #begins) == begins then\n" \
    "   return {err = '@user_script: 1: ' .. string.sub(own, 5)}\n" \
    "  end\n" \
    " end\n" \
    " return said\n"

static const char *const dialects[] = {
    /* REDIS_70    */ NULL,
    /* REDIS_62    */ SAYS_WHERE,
    /* NO_ZADD     */
    " if name == 'ZADD' then\n"
    "  return {err = \"@user_script: 1: The user executing the script can't run "
    "this command or subcommand\"}\n"
    " end\n" SAYS_WHERE,
    /* REDIS_60    */
    " if name == 'ZADD' and select(2, ...) == 'GT' then\n"
    "  return {err = 'ERR value is not a valid float'}\n"
    " end\n" SAYS_WHERE,
    /* DRAGONFLY   */
    " local said = call(name, ...)\n"
    " if name == 'TIME' then\n"
    "  return {tonumber(said[1]), tonumber(said[2])}\n"
    " end\n"
    " return said\n",
    /* KVROCKS     */
    " if name == 'PUBSUB' then\n"
    "  return {err = 'This Redis command is not allowed from scripts'}\n"
    " end\n"
    " return call(name, ...)\n",
};

enum dialect { REDIS_70, REDIS_62, NO_ZADD, REDIS_60, DRAGONFLY, KVROCKS, DIALECTS };

static enum dialect dialect;
static unsigned demoted; /* connections as old as this one lead to a server that is a replica now */

static void dialect_execute(struct model *model, struct model_client *client, int argc,
                            const char *const *argv, const size_t *lengths, int64_t now_us,
                            struct model_reply *out)
{
    static char script[sizeof DIALECT_HEAD DIALECT_BODY DIALECT_END + 2048 + DLOCKI_SCRIPT_MAX];
    const char *words[REQUEST_WORDS];
    size_t sizes[REQUEST_WORDS];
    const struct fake_socket *socket = (const struct fake_socket *)client->user;
    bool by_sum = lengths[0] == 7 && memcmp(argv[0], "EVALSHA", 7) == 0;
    model_switches(model)->read_only = socket != NULL && socket->number <= demoted;
    if (dialect == REDIS_70 || lengths[0] < 4 || memcmp(argv[0], "EVAL", 4) != 0) {
        model_execute(model, client, argc, argv, lengths, now_us, out);
        return;
    }
    assert_in_range(argc, 3, REQUEST_WORDS);
    memcpy(words, argv, (size_t)argc * sizeof *words);
    memcpy(sizes, lengths, (size_t)argc * sizeof *sizes);
    for (int i = 0; by_sum && i < SCRIPTS; i++) {
        if (memcmp(argv[1], scripts[i].sum, 40) == 0) {
            words[1] = scripts[i].text;
            sizes[1] = strlen(words[1]);
        }
    }
    sizes[1] =
        (size_t)snprintf(script, sizeof script, "%s%s%s%.*s%s", DIALECT_HEAD, dialects[dialect],
                         DIALECT_BODY, (int)sizes[1], words[1], DIALECT_END);
    assert_true(sizes[1] < sizeof script);
    words[0] = "EVAL";
    sizes[0] = 4;
    words[1] = script;
    model_execute(model, client, argc, words, sizes, now_us, out);
}

static struct crowd *speaks(enum dialect spoken, int factories)
{
    dialect = spoken;
    demoted = 0;
    return crowd_begin(factories, LATENCY);
}

/* Before each test, since the one before may have failed. */
static int speaks_redis_70(void **state)
{
    (void)state;
    dialect = REDIS_70;
    demoted = 0;
    return 0;
}

#define PLAIN speaks_redis_70

#endif /* CONNECTION_DIALECT_MODEL */
