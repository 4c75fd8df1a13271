/* Compares the replies, keys and messages of the model and the real server. */

/* ---------------------------------------------------------------------- comparing replies */

static void reply_print(const redisReply *reply, char *text, size_t size)
{
    size_t length = 0;
    switch (reply->type) {
    case REDIS_REPLY_INTEGER:
        (void)snprintf(text, size, ":%lld", reply->integer);
        break;
    case REDIS_REPLY_NIL:
        (void)snprintf(text, size, "nil");
        break;
    case REDIS_REPLY_ARRAY:
        (void)snprintf(text, size, "[");
        for (size_t i = 0; i < reply->elements; i++) {
            length = strlen(text);
            reply_print(reply->element[i], text + length, size - length);
            length = strlen(text);
            (void)snprintf(text + length, size - length, i + 1 < reply->elements ? " " : "");
        }
        length = strlen(text);
        (void)snprintf(text + length, size - length, "]");
        break;
    default:
        (void)snprintf(text, size, "%s\"%.*s\"",
                       reply->type == REDIS_REPLY_ERROR    ? "-"
                       : reply->type == REDIS_REPLY_STATUS ? "+"
                                                           : "",
                       (int)reply->len, reply->str);
        break;
    }
}

/* Errors of other versions have the same first word only. */
static bool same_text(const redisReply *one, const redisReply *other)
{
    if (one->type == REDIS_REPLY_ERROR && !both.is_7_0) {
        size_t word = strcspn(one->str, " ");
        return strncmp(one->str, other->str, word + 1) == 0;
    }
    return one->len == other->len && memcmp(one->str, other->str, (size_t)one->len) == 0;
}

static bool same_reply(const redisReply *one, const redisReply *other)
{
    if (one->type != other->type) {
        return false;
    }
    switch (one->type) {
    case REDIS_REPLY_INTEGER:
        return one->integer == other->integer;
    case REDIS_REPLY_NIL:
        return true;
    case REDIS_REPLY_ARRAY:
        for (size_t i = 0; one->elements == other->elements && i < one->elements; i++) {
            if (!same_reply(one->element[i], other->element[i])) {
                return false;
            }
        }
        return one->elements == other->elements;
    default:
        return same_text(one, other);
    }
}

/* What is left of a lease: the real one may have less by the time that this has taken. */
static void excuse_lease(redisReply *model, redisReply *real)
{
    int64_t taken = now_ms() - both.began + 1;
    bool right = model->type == REDIS_REPLY_INTEGER && real->type == REDIS_REPLY_INTEGER;
    if (right && model->integer > 0 && real->integer > 0 &&
        real->integer <= model->integer + (both.own_clock ? taken : 0) &&
        real->integer >= model->integer - taken) {
        real->integer = model->integer;
    }
}

static bool is_instant(int64_t model, int64_t real)
{
    int64_t taken = 1000 * (now_ms() - both.began + 2);
    return both.own_clock && model > INT64_C(1000000000000000) && real >= model &&
           real - model <= taken;
}

/* Texts may hold instants as words. Those that differ become the model's. */
static void excuse_words(const redisReply *model, redisReply *real)
{
    size_t at = 0;
    if (model->len != real->len) {
        return;
    }
    while (at < (size_t)model->len) {
        char *end;
        char *real_end;
        size_t length = strcspn(model->str + at, " ");
        if (length == 16) {
            int64_t here = strtoll(model->str + at, &end, 10);
            int64_t there = strtoll(real->str + at, &real_end, 10);
            if (end == model->str + at + 16 && real_end == real->str + at + 16 &&
                is_instant(here, there)) {
                memcpy(real->str + at, model->str + at, 16);
            }
        }
        at += length + 1;
    }
}

static void excuse_instants(const redisReply *model, redisReply *real)
{
    if (model->type != real->type || !both.own_clock) {
        return;
    }
    switch (model->type) {
    case REDIS_REPLY_ARRAY:
        for (size_t i = 0; i < model->elements && i < real->elements; i++) {
            excuse_instants(model->element[i], real->element[i]);
        }
        break;
    case REDIS_REPLY_INTEGER:
        if (is_instant(model->integer, real->integer)) {
            real->integer = model->integer;
        }
        break;
    case REDIS_REPLY_STRING:
        excuse_words(model, real);
        break;
    default:
        break;
    }
}

/* Where in a reply leases stand. */
enum leases { NO_LEASE, ALL_OF_IT, ACQUIRE_LEASE, INSPECT_LEASE, KEYS_LEASES };

static void excuse_leases(redisReply *model, redisReply *real, enum leases leases)
{
    redisReply *const *one = model->element;
    redisReply *const *other = real->element;
    size_t count = model->type == REDIS_REPLY_ARRAY && real->type == REDIS_REPLY_ARRAY &&
                           model->elements == real->elements
                       ? model->elements
                       : 0;
    switch (leases) {
    case ALL_OF_IT:
        excuse_lease(model, real);
        break;
    case ACQUIRE_LEASE: /* {1, fence, lease, now}, {0, lease, ...} */
        if (count == 4 && one[0]->type == REDIS_REPLY_INTEGER && one[0]->integer == 1) {
            excuse_lease(one[2], other[2]);
        } else if (count == 6) {
            excuse_lease(one[1], other[1]);
        }
        break;
    case INSPECT_LEASE:
        if (count > 0) {
            excuse_lease(one[0], other[0]);
        }
        break;
    case KEYS_LEASES:
        for (size_t i = 0; i < count; i++) {
            if (one[i]->elements == 3 && other[i]->elements == 3) {
                excuse_lease(one[i]->element[1], other[i]->element[1]);
            }
        }
        break;
    default:
        break;
    }
}

/* The two replies are the same, but for what clocks have to do with. Frees the real one. */
static void must_agree(const char *what, const char *bytes, size_t length, redisReply *real,
                       enum leases leases)
{
    redisReader *reader = redisReaderCreate();
    void *parsed = NULL;
    redisReply *model;
    assert_non_null(reader);
    must_be(redisReaderFeed(reader, bytes, length) == REDIS_OK &&
                redisReaderGetReply(reader, &parsed) == REDIS_OK && parsed != NULL &&
                reader->pos == reader->len,
            "the model's reply is not one");
    model = (redisReply *)parsed;
    excuse_leases(model, real, leases);
    excuse_instants(model, real);
    if (both.tells || !same_reply(model, real)) {
        static char text[65536];
        reply_print(model, text, sizeof text);
        print_message("%3d %s\n    model %s\n", both.step, what, text);
        reply_print(real, text, sizeof text);
        print_message("    real  %s\n", text);
    }
    must_be(same_reply(model, real), "the model and the server do not agree");
    freeReplyObject(model);
    freeReplyObject(real);
    redisReaderFree(reader);
}

static const char *line_print(const struct line *line)
{
    static char text[4096];
    size_t length = 0;
    text[0] = 0;
    for (int i = 0; i < line->argc && length + 600 < sizeof text; i++) {
        length +=
            (size_t)snprintf(text + length, sizeof text - length, "%.*s ",
                             (int)(line->lengths[i] < 500 ? line->lengths[i] : 500), line->argv[i]);
    }
    return text;
}

/* Both are asked, and agree. */
static void ask_both(const struct line *line, enum leases leases)
{
    struct model_reply out = {0};
    ask_model(&both.model_client, line, &out);
    both.locks += leases == ACQUIRE_LEASE && out.length > 12 && out.bytes[0] == ':';
    must_agree(line_print(line), out.bytes, out.length, ask_real(both.client, line), leases);
    free(out.bytes);
}

/* ------------------------------------------------------------------------ comparing contents */

static const char contents_script[] =
    "local out = {}\n"
    "for i = 1, #KEYS do\n"
    " local key = KEYS[i]\n"
    " local type = redis.call('TYPE', key).ok\n"
    " local value = false\n"
    " if type == 'string' then value = redis.call('GET', key) end\n"
    " if type == 'zset' then value = redis.call('ZRANGE', key, 0, -1, 'WITHSCORES') end\n"
    " if type == 'hash' then value = redis.call('HGET', key, 'a') end\n"
    " out[i] = {type, redis.call('PTTL', key), value}\n"
    "end\n"
    "out[#KEYS + 1] = #redis.call('KEYS', '*')\n"
    "return out\n";

static const char *const lock_names[LOCKS] = {"orders:42", "{user1}:x", "odd key"};
static const char *const helper_formats[LOCKS] = {"{orders:42}:%s", "{user1}:x:dlock:%s",
                                                  "{odd key}:%s"};

static void line_key(struct line *line, int lock, const char *helper)
{
    if (helper == NULL) {
        line_add(line, "%s", lock_names[lock]);
    } else {
        char format[64];
        (void)snprintf(format, sizeof format, "%s", helper_formats[lock]);
        line_add(line, strcmp(helper, "queue") == 0 ? "%.*squeue" : "%.*sfence",
                 (int)(strlen(format) - 2), format);
    }
}

static void line_all_keys(struct line *line)
{
    for (int i = 0; i < LOCKS; i++) {
        line_key(line, i, NULL);
        line_key(line, i, "queue");
        line_key(line, i, "fence");
    }
}

static void compare_contents(void)
{
    struct model_switches *switches = model_switches(both.model);
    struct model_switches kept = *switches;
    memset(switches, 0, sizeof *switches);
    for (int database = 0; database < 2; database++) {
        struct line line = {0};
        struct line select = {0};
        struct model_reply out = {0};
        redisReply *real;
        line_add(&select, "SELECT");
        line_add(&select, "%d", database);
        ask_model(&both.model_admin, &select, &out);
        out.length = 0;
        freeReplyObject(ask_real(both.admin, &select));
        line_add(&line, "EVAL");
        line_text(&line, contents_script, sizeof contents_script - 1);
        line_add(&line, "%d", 3 * LOCKS);
        line_all_keys(&line);
        ask_model(&both.model_admin, &line, &out);
        real = ask_real(both.admin, &line);
        must_agree("what there is", out.bytes, out.length, real, KEYS_LEASES);
        free(out.bytes);
    }
    *switches = kept;
}

/* All that the model has sent on a connection so far, in its order. */
static void compare_stream(const char *what, struct model_reply *stream, redisContext *real)
{
    redisReader *reader = redisReaderCreate();
    size_t from = 0;
    void *parsed = NULL;
    assert_non_null(reader);
    assert_int_equal(redisReaderFeed(reader, stream->bytes, stream->length), REDIS_OK);
    while (from < stream->length) {
        size_t end;
        assert_int_equal(redisReaderGetReply(reader, &parsed), REDIS_OK);
        must_be(parsed != NULL, "the model's messages are none");
        freeReplyObject(parsed);
        end = stream->length - (reader->len - reader->pos);
        must_agree(what, stream->bytes + from, end - from, read_real(real), NO_LEASE);
        from = end;
    }
    redisReaderFree(reader);
    stream->length = 0;
}

/* Something that an inbox asks for; with the answer comes what it was sent before. */
static void ask_inbox(int inbox, const struct line *line)
{
    ask_model(&both.model_inboxes[inbox], line, &both.streams[inbox]);
    send_real(both.inboxes[inbox], line);
    compare_stream("an inbox", &both.streams[inbox], both.inboxes[inbox]);
}

static void compare_inboxes(void)
{
    for (int i = 0; i < INBOXES; i++) {
        struct line line = {0};
        line_add(&line, "PING");
        ask_inbox(i, &line);
    }
}
