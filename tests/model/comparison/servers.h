/* Builds a command, and sends it to the model or to the real server. */

/* ----------------------------------------------------------------------------- one command */

struct line {
    int argc;
    const char *argv[WORDS_MAX];
    size_t lengths[WORDS_MAX];
    size_t used;
    char bytes[WORD_BYTES];
};

/* A word that lives as long as the line does. */
static void line_text(struct line *line, const char *text, size_t length)
{
    assert_true(line->argc < WORDS_MAX);
    line->argv[line->argc] = text;
    line->lengths[line->argc++] = length;
}

static void line_add(struct line *line, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

static void line_add(struct line *line, const char *format, ...)
{
    size_t room = sizeof line->bytes - line->used;
    int length;
    va_list arguments;
    va_start(arguments, format);
    length = vsnprintf(line->bytes + line->used, room, format, arguments);
    va_end(arguments);
    assert_true(length >= 0 && (size_t)length < room);
    line_text(line, line->bytes + line->used, (size_t)length);
    line->used += (size_t)length + 1;
}

/* Words that are parted by blanks, and hold none. */
static void line_words(struct line *line, const char *words)
{
    while (*words != 0) {
        size_t length = strcspn(words, " ");
        line_add(line, "%.*s", (int)length, words);
        words += length + (words[length] == ' ');
    }
}

/* --------------------------------------------------------------------------- both servers */

static struct {
    struct server server;
    redisContext *client;
    redisContext *admin;
    redisContext *inboxes[INBOXES];
    bool is_7_0; /* whose errors are worded as the model's are */
    struct model_lua *lua;
    struct model *model;
    struct model_client model_client;
    struct model_client model_admin;
    struct model_client model_inboxes[INBOXES];
    struct model_reply streams[INBOXES]; /* what the model has sent there       */
    int64_t clock_us;                    /* the model's                         */
    int64_t began;                       /* now_ms() at the sequence's first step */
    bool own_clock;                      /* scripts read the clock themselves   */
    bool is_young;                       /* the real one, for this whole sequence */
    bool tells;
    uint64_t seed;
    uint64_t random;
    int step;
    bool torn; /* a sequence has not come to its end        */
    long steps;
    long messages;
    long locks; /* granted by a script */
} both;

/* 0 to most - 1 */
static int pick(int most)
{
    return (int)(random_next(&both.random) % (uint64_t)most);
}

static bool one_in(int most)
{
    return pick(most) == 0;
}

static void must_be(bool condition, const char *rule)
{
    if (!condition) {
        fail_msg("DLOCK_SEED=%llu, step %d: %s", (unsigned long long)both.seed, both.step, rule);
    }
}

static void keep_message(void *user, struct model_client *to, const char *bytes, size_t length)
{
    struct model_reply *stream = &both.streams[to - both.model_inboxes];
    (void)user;
    assert_in_range(to - both.model_inboxes, 0, INBOXES - 1);
    stream->bytes = (char *)realloc(stream->bytes, stream->length + length);
    assert_non_null(stream->bytes);
    memcpy(stream->bytes + stream->length, bytes, length);
    stream->length += length;
    stream->room = stream->length;
    both.messages++;
}

static void ask_model(struct model_client *client, const struct line *line, struct model_reply *out)
{
    model_execute(both.model, client, line->argc, line->argv, line->lengths, both.clock_us, out);
}

static void send_real(redisContext *context, const struct line *line)
{
    assert_int_equal(
        redisAppendCommandArgv(context, line->argc, (const char **)line->argv, line->lengths),
        REDIS_OK);
}

static redisReply *read_real(redisContext *context)
{
    void *reply = NULL;
    if (redisGetReply(context, &reply) != REDIS_OK) {
        fail_msg("the real server: %s", context->errstr);
    }
    return (redisReply *)reply;
}

static redisReply *ask_real(redisContext *context, const struct line *line)
{
    send_real(context, line);
    return read_real(context);
}

/* Something that both are simply to do, as an operator. */
static void do_real(const char *words)
{
    struct line line = {0};
    redisReply *reply;
    line_words(&line, words);
    reply = ask_real(both.admin, &line);
    if (reply->type == REDIS_REPLY_ERROR) {
        fail_msg("%s: %s", words, reply->str);
    }
    freeReplyObject(reply);
}

static void do_both(const char *words)
{
    struct line line = {0};
    struct model_reply out = {0};
    line_words(&line, words);
    ask_model(&both.model_admin, &line, &out);
    assert_true(out.length > 0 && out.bytes[0] != '-');
    free(out.bytes);
    do_real(words);
}
