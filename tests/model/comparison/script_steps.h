/* The steps of a sequence that run the library's scripts. */

/* In front of a script: TIME is what the last two keys say, and PEXPIREAT counts from that. On its
 * first line, so that the numbers of the script's lines stay what they are. */
#define TOLD_THE_TIME \
    "local told = {KEYS[#KEYS - 1], KEYS[#KEYS]} " \
    "local function timed(real) return function(name, ...) " \
    "if name == 'TIME' then return told end " \
    "if name ~= 'PEXPIREAT' then return real(name, ...) end " \
    "local key, at = ... " \
    "return real('PEXPIRE', key, at - told[1] * 1000 - math.floor(told[2] / 1000)) end end " \
    "local redis = {call = timed(redis.call), pcall = timed(redis.pcall)} " \
    "local rest = {} for i = 1, #KEYS - 2 do rest[i] = KEYS[i] end local KEYS = rest "

/* EVAL or EVALSHA with its keys, for one line at a time. */
static void line_script(struct line *line, const char *sum, int lock)
{
    static char text[sizeof TOLD_THE_TIME + DLOCKI_SCRIPT_MAX];
    const struct script *script = scripts;
    while (strcmp(script->sum, sum) != 0) {
        script++;
    }
    (void)snprintf(text, sizeof text, "%s%s", both.own_clock ? "" : TOLD_THE_TIME, script->text);
    if (one_in(3)) {
        char sha1[41];
        model_sha1(text, strlen(text), sha1);
        line_add(line, "EVALSHA");
        line_add(line, "%s", sha1);
    } else {
        line_add(line, "EVAL");
        line_text(line, text, strlen(text));
    }
    line_add(line, "%d", script->keys + (both.own_clock ? 0 : 2));
    line_key(line, lock, NULL);
    if (script->keys >= 3) {
        line_key(line, lock, "queue");
        line_key(line, lock, "fence");
    }
    if (script->keys == 4) {
        line_key(line, lock, "label");
    } else if (script->keys == 5) {
        int length = (int)strlen(helper_formats[lock]) - 2;
        line_add(line, "%.*sonce", length, helper_formats[lock]);
        line_add(line, "%.*sonce:v%d", length, helper_formats[lock], pick(2));
    }
    if (!both.own_clock) {
        line_add(line, "%lld", (long long)(both.clock_us / 1000000));
        line_add(line, "%lld", (long long)(both.clock_us % 1000000));
    }
}

/* Some of one factory, all the same in every sequence. */
static void owner_name(int owner, char name[64])
{
    (void)snprintf(name, 64, "dl1-%016x%016x", 0xfac0000u + (unsigned)(owner % INBOXES),
                   0xabcdef00u + (unsigned)owner);
}

/* Each owner has one expiry and one kind as a rule, so that it finds its ticket again. */
static int owner_expiry(int owner)
{
    return 5000 + (int)(both.seed % 1000) + 17000 * owner;
}

static const char *owner_kind(int owner)
{
    static const char *const kinds[] = {"g", "g", "n", "g", "h", ""};
    return kinds[((uint64_t)owner + both.seed) % 6];
}

static void step_acquire(int lock)
{
    struct line line = {0};
    int owner = pick(OWNERS);
    int rest = pick(5);
    char name[64];
    owner_name(owner, name);
    line_script(&line, DLOCKI_LUA_ACQUIRE_SHA1, lock);
    line_add(&line, "%s", name);
    line_add(&line, "%d", owner_expiry(owner));
    if (rest > 0) {
        line_add(&line, "%s", owner_kind(owner));
    }
    if (rest >
        1) { /* a place that it had before; instants are not made up with a clock of its own */
        line_add(&line, "%lld", one_in(3) ? (both.own_clock ? 7LL : (long long)both.clock_us) : 0);
    }
    if (rest > 2) {
        line_add(&line, "%s", one_in(2) ? "0" : "1");
    }
    ask_both(&line, ACQUIRE_LEASE);
}

/* As a rule the one that holds the lock. */
static int likely_holder(int lock)
{
    const struct model_key *key =
        model_key_find(both.model, both.model_client.database, lock_names[lock],
                       strlen(lock_names[lock]), both.clock_us);
    int owner = pick(OWNERS);
    for (int i = 0; key != NULL && key->length > 0 && !one_in(4) && i < OWNERS; i++) {
        char name[64];
        owner_name(i, name);
        owner = strcmp(key->bytes, name) == 0 ? i : owner;
    }
    return owner;
}

static void step_release(int lock)
{
    struct line line = {0};
    int owner = likely_holder(lock);
    char name[64];
    owner_name(owner, name);
    line_script(&line, DLOCKI_LUA_RELEASE_SHA1, lock);
    line_add(&line, "%s", name);
    if (one_in(2)) {
        if (one_in(6)) {
            line_add(&line, "%s", "");
        } else {
            line_add(&line, "%s %d %s", name, owner_expiry(owner), owner_kind(owner));
        }
    }
    ask_both(&line, NO_LEASE);
}

/* Half of them carry a job, whose record outlasts the sequence. */
static void step_extend(int lock)
{
    static const char *const jobs[] = {"begin 86400000", "begin 86400000", "finish 86400000",
                                       "finish 0",       "keep 86400000",  "settle 86400000"};
    struct line line = {0};
    int owner = likely_holder(lock);
    bool has_job = one_in(2);
    char name[64];
    owner_name(owner, name);
    line_script(&line, has_job ? DLOCKI_LUA_ONCE_SHA1 : DLOCKI_LUA_EXTEND_SHA1, lock);
    line_add(&line, "%s", name);
    line_add(&line, "%d", 5000 + pick(200000));
    if (has_job) {
        line_add(&line, "%s", "");
        line_add(&line, "%s", jobs[pick(6)]);
    }
    ask_both(&line, NO_LEASE);
}

/* Only where scripts are told the time: the leases of sharers are instants. */
static void step_share(int lock)
{
    struct line line = {0};
    int owner = pick(OWNERS);
    bool joins = !one_in(4);
    const char *limit = owner % 3 == 0 ? "" : owner % 3 == 1 ? "2" : "3";
    char name[64];
    owner_name(owner, name);
    line_script(&line, joins ? DLOCKI_LUA_JOIN_SHA1 : DLOCKI_LUA_PROLONG_SHA1, lock);
    line_add(&line, "%s", name);
    line_add(&line, "%d", owner_expiry(owner));
    if (joins) {
        line_add(&line, "s%s", limit);
        line_add(&line, "0");
        line_add(&line, "%s", limit);
    }
    ask_both(&line, joins ? ACQUIRE_LEASE : NO_LEASE);
}

static void step_look(int lock)
{
    struct line line = {0};
    bool inspects = one_in(3);
    model_switches(both.model)->started_us = both.is_young ? both.clock_us : 0;
    line_script(&line, inspects ? DLOCKI_LUA_INSPECT_SHA1 : DLOCKI_LUA_BREAK_SHA1, lock);
    ask_both(&line, inspects ? INSPECT_LEASE : NO_LEASE);
}
