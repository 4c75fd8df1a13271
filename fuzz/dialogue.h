/* A mode of fuzz/wire.c, for the replies that only a whole factory reads: those of sentinels, of a
 * cluster's nodes, and those to a listing. The input is lines of text. The first has a byte that
 * selects the URL, and a host's name. Each other line is a call, or happens on a connection. A new
 * connection gets the lowest free number.
 *
 *     acquire  extend  release  list  describe  query     only the first letter counts
 *     inspect  hold                                       `hold` acquires as many keys as allowed
 *     acquire KEY                                         the default is "k"
 *     bID  fID   begin or finish the job with this id
 *     1VALUE   the server sends a reply on connection 1
 *     1!       the server closes that connection
 *     .        time passes, up to the library's next timer or for a second
 *
 * A VALUE is +status, -error, :integer, _ for nil, [VALUE|VALUE], or else a string, in which ~ is
 * CR LF, ^ is LF and & is +. Lengths are added here, so that a mutation leaves the reply
 * well-formed. */
#ifndef FUZZ_DIALOGUE_H
#define FUZZ_DIALOGUE_H

#include "fuzz/fuzz.h"

enum {
    DIALOGUE_LINKS = 10,
    DIALOGUE_FD = 1 << 20,   /* no real descriptor is so large */
    DIALOGUE_CALLS = 16,
    DIALOGUE_INPUT = 8192,
    DIALOGUE_SAID = 16 * DIALOGUE_INPUT,   /* a byte of input never takes more in RESP */
    DIALOGUE_DEPTH = 6,
    DIALOGUE_READS = 8 * DLOCKI_READS_MAX,   /* one turn may read a connection several times */
    DIALOGUE_SPINS = 20000
};

struct dialogue {
    struct fuzz_input input;
    struct fuzz_memory memory;
    const char *url;
    const dlock_factory *factory;
    int64_t now;
    int spins;
    int reads;   /* since the library has last looked at the clock */
    unsigned char random;
    bool is_open[DIALOGUE_LINKS];
    int speaker;   /* the connection that gets the unread bytes, or that ends */
    bool ends;
    size_t read;
    size_t length;
    char *said;   /* all that the servers have sent */
    int depth;    /* of the deepest array in it     */
    size_t key_length;
    char key[DLOCK_KEY_MAX];   /* the last one of this listing */
};

static char dialogue_said[DIALOGUE_SAID];   /* too large to allocate for each input */

static void dialogue_put(struct dialogue *world, const void *bytes, size_t count)
{
    FUZZ_CHECK(world->length + count <= DIALOGUE_SAID);
    memcpy(world->said + world->length, bytes, count);
    world->length += count;
}

/* Inserts the line with a length, which is known only after the content has been written. */
static void dialogue_frame(struct dialogue *world, size_t at, char type, size_t count)
{
    char line[24];
    size_t length = (size_t)snprintf(line, sizeof line, "%c%zu\r\n", type, count);
    size_t content = world->length - at;
    dialogue_put(world, line, length);
    memmove(world->said + at + length, world->said + at, content);
    memcpy(world->said + at, line, length);
}

/* Copies a value that is no array, and replaces the characters that stand for others. */
static FUZZ_PLAIN void dialogue_content(struct dialogue *world, struct fuzz_input *line,
                                        bool is_inner, bool is_string)
{
    FUZZ_CHECK(world->length + 2 * line->left <= DIALOGUE_SAID);

    for (; line->left > 0; line->at++, line->left--) {
        char c = (char)*line->at;
        if (is_inner && (c == '|' || c == ']')) {
            break;
        }

        if (is_string && c == '~') {
            world->said[world->length++] = '\r';
        }
        if (is_string && (c == '~' || c == '^')) {
            c = '\n';
        } else if (is_string && c == '&') {
            c = '+';
        }
        world->said[world->length++] = c;
    }
}

static void dialogue_scalar(struct dialogue *world, struct fuzz_input *line, bool is_inner)
{
    size_t at = world->length;
    int type = line->left > 0 ? *line->at : 0;
    bool is_string = type != '+' && type != '-' && type != ':';
    dialogue_content(world, line, is_inner, is_string);
    if (type == '_' && world->length == at + 1) {
        world->length = at;
        dialogue_put(world, "$-1", 3);
    } else if (is_string) {
        dialogue_frame(world, at, '$', world->length - at);
    }
    dialogue_put(world, "\r\n", 2);
}

static void dialogue_value(struct dialogue *world, struct fuzz_input *line, int depth)
{
    size_t at = world->length;
    size_t count = 0;
    if (line->left == 0 || *line->at != '[' || depth == DIALOGUE_DEPTH) {
        dialogue_scalar(world, line, depth > 0);
        return;
    }
    world->depth = depth < world->depth ? world->depth : depth + 1;
    if (line->left > 1 && line->at[1] == ']') {
        (void)fuzz_byte(line);
    }
    for (unsigned c = fuzz_byte(line); c == '[' || c == '|'; c = fuzz_byte(line)) {
        dialogue_value(world, line, depth + 1);
        count++;
    }
    dialogue_frame(world, at, '*', count);
}

static bool dialogue_is_call(const struct dialogue *world)
{
    return world->input.left > 0 && *world->input.at >= 'a' && *world->input.at <= 'z';
}

/* Performs the next line, which is not a call. True: it lets time pass. */
static bool dialogue_step(struct dialogue *world)
{
    struct fuzz_input line = fuzz_until(&world->input, '\n');
    int first = (int)fuzz_byte(&line);
    if (first >= '0' && first <= '9' && world->is_open[first - '0']) {
        world->speaker = first - '0';
        world->read = world->length;
        world->ends = line.left == 1 && *line.at == '!';
        if (!world->ends) {
            dialogue_value(world, &line, 0);
        }
    }
    return first == '.';
}

static bool dialogue_has_said(const struct dialogue *world, const char *text)
{
    return fuzz_find(world->said, world->length, text) != NULL;
}

/* Was one of the replies exactly this host and port? */
static bool dialogue_has_named(const struct dialogue *world, const char *host, int port)
{
    struct fuzz_reply reply;
    for (size_t at = 0; at < world->length; at++) {
        if (world->said[at] == '*' &&
            fuzz_parse(world->said + at, world->length - at, &reply) > 0 && reply.count == 2 &&
            fuzz_word_is(&reply, 0, host) && strtol(reply.texts[1], NULL, 10) == port) {
            return true;
        }
    }
    return false;
}

/* An announcement lies in a larger buffer. The old master must not come from the bytes after it. */
static void dialogue_announcements_check(const struct dialogue *world)
{
    const dlocki_sentinels *sentinels = world->factory->node.sentinels;
    for (int i = 0; sentinels != NULL && i < sentinels->room; i++) {
        const dlocki_place *old = &sentinels->all[i].replaced;
        if (old->host[0] == 0) {
            continue;
        }

        char words[sizeof "main " + DLOCKI_HOST_MAX];
        snprintf(words, sizeof words, "main %s", old->host);
        FUZZ_CHECK(dialogue_has_said(world, words) ||
                   dialogue_has_named(world, old->host, (int)old->port));
    }
}

/* --- the kernel */

static int64_t dialogue_now(void *context)
{
    struct dialogue *world = (struct dialogue *)context;
    world->reads = 0;
    return world->now;
}

static bool dialogue_random(void *context, unsigned char *bytes, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        bytes[i] = ((struct dialogue *)context)->random++;
    }
    return true;
}

static long dialogue_pid(void *context)
{
    (void)context;
    return 1;
}

static int dialogue_wake_fd(void *context)
{
    (void)context;
    return DIALOGUE_FD + DIALOGUE_LINKS;
}

/* The library may go only where the URL or a server has sent it. The host "many" has as many
 * addresses as fit, and they change with the time. */
static int dialogue_resolve(void *context, const char *host, int port, dlocki_address *found,
                            int room)
{
    const struct dialogue *world = (const struct dialogue *)context;
    FUZZ_CHECK(host[0] != 0 && strlen(host) <= DLOCKI_HOST_MAX);
    FUZZ_CHECK(port > 0 && port < 65536 && room > 0);
    if (strstr(world->url, host) == NULL) {
        FUZZ_CHECK(strstr(world->url, "sentinel") != NULL ? dialogue_has_named(world, host, port)
                                                          : dialogue_has_said(world, host));
    }
    int count = strcmp(host, "many") == 0 ? room : 1;
    memset(found, 0, (size_t)room * sizeof *found);
    for (int i = 0; i < count; i++) {
        int number = count > 1 ? (int)(world->now % 10000) + i : port;
        found[i].length = sizeof(struct sockaddr_in);
        snprintf((char *)&found[i].at + 2, found[i].length - 2, "%d %.7s", number, host);
    }
    return count;
}

static int dialogue_connect(void *context, const dlocki_address *address)
{
    struct dialogue *world = (struct dialogue *)context;
    (void)address;
    for (int i = 0; i < DIALOGUE_LINKS; i++) {
        if (!world->is_open[i]) {
            world->is_open[i] = true;
            return DIALOGUE_FD + i;
        }
    }
    return -EMFILE;
}

static int dialogue_connected(void *context, int fd)
{
    FUZZ_CHECK(((struct dialogue *)context)->is_open[fd - DIALOGUE_FD]);
    return 0;
}

/* Nothing that a server has said may break the form of a later command. */
static long dialogue_send(void *context, int fd, const void *bytes, size_t count)
{
    struct fuzz_reply words;
    FUZZ_CHECK(((struct dialogue *)context)->is_open[fd - DIALOGUE_FD]);
    for (size_t at = 0; at < count;) {
        long used = fuzz_parse((const char *)bytes + at, count - at, &words);
        FUZZ_CHECK(used > 0 && words.type == '*');
        at += (size_t)used;
    }
    return (long)count;
}

static bool dialogue_is_readable(const struct dialogue *world, int fd)
{
    return fd == DIALOGUE_FD + world->speaker && (world->ends || world->read < world->length);
}

static long dialogue_receive(void *context, int fd, void *bytes, size_t count)
{
    struct dialogue *world = (struct dialogue *)context;
    if (!dialogue_is_readable(world, fd)) {
        return -EAGAIN;
    }
    FUZZ_CHECK(world->reads++ < DIALOGUE_READS);
    count = count < world->length - world->read ? count : world->length - world->read;
    memcpy(bytes, world->said + world->read, count);
    world->read += count;
    return (long)count;
}

static void dialogue_close(void *context, int fd)
{
    struct dialogue *world = (struct dialogue *)context;
    if (dialogue_is_readable(world, fd)) {
        world->read = world->length;
        world->ends = false;
    }
    if (fd != dialogue_wake_fd(world)) {
        FUZZ_CHECK(world->is_open[fd - DIALOGUE_FD]);
        world->is_open[fd - DIALOGUE_FD] = false;
    }
}

static int dialogue_ready(const struct dialogue *world, struct pollfd *fds, int count)
{
    int ready = 0;
    for (int i = 0; i < count; i++) {
        int events = dialogue_is_readable(world, fds[i].fd) ? POLLIN | POLLOUT : POLLOUT;
        fds[i].revents = (short)(fds[i].fd >= 0 ? fds[i].events & events : 0);
        ready += fds[i].revents != 0;
    }
    return ready;
}

/* Every call here has a deadline, so it must neither wait for ever nor spin. */
static int dialogue_wait(void *context, struct pollfd *fds, int count, int timeout_ms)
{
    struct dialogue *world = (struct dialogue *)context;
    FUZZ_CHECK(timeout_ms >= 0 && world->spins++ < DIALOGUE_SPINS);
    fuzz_buffers_check(world->factory);
    while (dialogue_ready(world, fds, count) == 0 && timeout_ms > 0) {
        if (world->input.left == 0 || dialogue_is_call(world) || dialogue_step(world)) {
            world->now += timeout_ms;
            break;
        }
    }
    return dialogue_ready(world, fds, count);
}

static const dlocki_kernel dialogue_kernel = {
    .now = dialogue_now,
    .random = dialogue_random,
    .pid = dialogue_pid,
    .wake_fd = dialogue_wake_fd,
    .resolve = dialogue_resolve,
    .connect = dialogue_connect,
    .connected = dialogue_connected,
    .send = dialogue_send,
    .receive = dialogue_receive,
    .close = dialogue_close,
    .wait = dialogue_wait,
};

/* --- the calls */

static void *dialogue_alloc(size_t size, void *user)
{
    return fuzz_alloc(size, &((struct dialogue *)user)->memory);
}

static void dialogue_free(void *pointer, void *user)
{
    fuzz_free(pointer, &((struct dialogue *)user)->memory);
}

/* Fills both buffers to the end, without a NUL. */
static void dialogue_login(char *username, char *password, size_t size, void *user)
{
    (void)user;
    memset(username, 'u', size);
    memset(password, 'p', size);
}

static void dialogue_info_check(const dlock_info *info)
{
    FUZZ_CHECK(fuzz_is_printable(info->owner, sizeof info->owner));
    FUZZ_CHECK(fuzz_is_printable(info->label, sizeof info->label));
}

static void dialogue_client_check(const struct dialogue *world, const dlock_client *client,
                                  bool waits)
{
    FUZZ_CHECK(fuzz_is_printable(client->owner, sizeof client->owner));
    FUZZ_CHECK(fuzz_is_printable(client->label, sizeof client->label));
    FUZZ_CHECK(fuzz_is_printable(client->name, sizeof client->name));
    FUZZ_CHECK(client->owner[0] == 0 ? client->name[0] == 0 && !waits
                                     : dlocki_is_owner(client->owner, strlen(client->owner)) &&
                                           dialogue_has_said(world, client->owner));
    FUZZ_CHECK(client->seat >= -1 && client->seat < DLOCK_HOLDERS_MAX);
    FUZZ_CHECK(waits ? client->seat == -1 && client->remaining_ms == -1 && client->waited_ms >= 0
                     : !client->dead && client->remaining_ms >= -1 && client->waited_ms == -1);
}

/* Checks what the header promises of a dlock_listing. */
static bool dialogue_listed(const dlock_listing *lock, void *user)
{
    struct dialogue *world = (struct dialogue *)user;
    size_t length = lock->key_length;
    FUZZ_CHECK(length > 0 && length <= DLOCK_KEY_MAX && lock->key[length] == 0);
    size_t common = length < world->key_length ? length : world->key_length;
    int order = memcmp(world->key, lock->key, common);
    FUZZ_CHECK(order < 0 || (order == 0 && world->key_length < length));
    memcpy(world->key, lock->key, length);
    world->key_length = length;
    dialogue_info_check(&lock->info);
    fuzz_buffers_check(world->factory);
    FUZZ_CHECK(lock->held_ms >= -1 && (lock->info.held || lock->held_ms == -1));
    FUZZ_CHECK(!lock->info.foreign || lock->info.owner[0] == 0);
    FUZZ_CHECK(lock->holder_count <= (lock->info.held ? DLOCK_LISTED_MAX : 0));
    FUZZ_CHECK(lock->waiter_count <= DLOCK_LISTED_MAX);
    for (size_t i = 0; i < lock->holder_count; i++) {
        dialogue_client_check(world, &lock->holders[i], false);
        FUZZ_CHECK(i == 0 ||
                   (uint32_t)lock->holders[i - 1].seat <= (uint32_t)lock->holders[i].seat);
    }
    for (size_t i = 0; i < lock->waiter_count; i++) {
        dialogue_client_check(world, &lock->waiters[i], true);
    }
    return true;
}

static void dialogue_acquire(struct dialogue *world, dlock_factory *factory, dlock_lock *lock,
                             struct fuzz_input line)
{
    (void)fuzz_until(&line, ' ');
    const dlock_options options = {.expiry_ms = 30000, .key_length = line.left};
    const char *key = line.left > 0 ? (const char *)line.at : "k";
    const int64_t most_debts = dlocki_most(factory->node.debts.count, DLOCK_DEBT_MAX + 1);
    char fence[24];
    if (dlock_acquire(factory, lock, key, &options) && factory->quorums == NULL) {
        snprintf(fence, sizeof fence, ":%" PRIu64 "\r\n", dlock_fence(lock));
        FUZZ_CHECK(dialogue_has_said(world, fence));
    }
    FUZZ_CHECK(factory->node.topology != &dlocki_one_server ||
               factory->node.debts.count <= most_debts);
}

/* An attempt, or that the job is done, must be what a server has said. */
static void dialogue_job(struct dialogue *world, dlock_lock *lock, struct fuzz_input line)
{
    bool finishes = fuzz_byte(&line) == 'f';
    char *id = fuzz_copy(line.at, line.left, 1);
    int attempt = finishes ? dlock_once_finish(lock, id, 1) - 1 : dlock_once_begin(lock, id, 0);
    char said[24];
    snprintf(said, sizeof said, ":%d\r\n", attempt);
    FUZZ_CHECK(attempt == -1 || (dialogue_has_said(world, said) && dlock_is_acquired(lock)));
    FUZZ_CHECK(attempt == -1 || (id[0] != 0 && strlen(id) <= DLOCK_ONCE_ID_MAX));
    FUZZ_CHECK(attempt >= 0 || dlock_why(lock)->code != DLOCK_OK);
    free(id);
}

/* Tries one key too many, and then the most. It releases one handle more than a batch can take. */
static void dialogue_hold(dlock_factory *factory)
{
    static const char *const keys[] = {"a", "b", "c", "d", "e"};
    _Static_assert(sizeof keys / sizeof *keys == DLOCK_KEYS_MAX + 1, "see fuzz/limits.h");
    dlock_lock locks[DLOCK_KEYS_MAX + 1] = {DLOCK_INIT};
    FUZZ_CHECK(!dlock_acquire_all(factory, locks, keys, DLOCK_KEYS_MAX + 1, NULL));
    FUZZ_CHECK(dlock_why(locks)->code == DLOCK_ARGUMENT);
    if (dlock_acquire_all(factory, locks, keys, DLOCK_KEYS_MAX, NULL)) {
        (void)dlock_acquire(factory, &locks[DLOCK_KEYS_MAX], keys[DLOCK_KEYS_MAX], NULL);
    }
    (void)dlock_release_all(locks, DLOCK_KEYS_MAX + 1);
}

static void dialogue_call(struct dialogue *world, dlock_factory *factory, dlock_lock *lock)
{
    const dlocki_audience audience = {dialogue_listed, NULL, world, NULL, 0};
    const struct fuzz_input line = fuzz_until(&world->input, '\n');
    int call = *line.at;
    dlock_error error = {0};
    char reply[24];
    world->key_length = 0;
    if (call == 'a') {
        dialogue_acquire(world, factory, lock, line);
    } else if (call == 'e') {
        (void)dlock_extend(lock, 0);
    } else if (call == 'b' || call == 'f') {
        dialogue_job(world, lock, line);
    } else if (call == 'r') {
        (void)dlock_release(lock);
    } else if (call == 'h') {
        dialogue_hold(factory);
    } else if (call == 'i') {
        dlock_info info = {0};
        (void)dlock_inspect(factory, "k", 0, &info, &error);
        dialogue_info_check(&info);
    } else {
        bool answer = call == 'l'   ? dlock_list(factory, NULL, dialogue_listed, world, &error)
                      : call == 'd' ? dlocki_list_locks(factory, "k", false, &audience, &error)
                                    : dlock_server_command(factory, "INFO", NULL, reply,
                                                           sizeof reply, &error);
        FUZZ_CHECK(answer == (error.code == DLOCK_OK));
        /* A listing asks only for the keys that it has found, which a prefix can make too long. */
        FUZZ_CHECK(error.code != DLOCK_ARGUMENT || factory->prefix_length > 0);
        FUZZ_CHECK(call == 'l' || call == 'd' || memchr(reply, 0, answer ? sizeof reply : 1));
    }
    FUZZ_CHECK(fuzz_is_printable(error.text, sizeof error.text));
    FUZZ_CHECK(fuzz_is_printable(dlock_why(lock)->text, sizeof error.text));
}

/* Whatever a program's label is, it is read as it was written, and marks no finished job. */
static void dialogue_label_check(const char *text)
{
    char label[65];
    char stored[sizeof label];
    char read[sizeof label] = "";
    (void)snprintf(label, sizeof label, "%.53s (finished)", text);
    dlocki_make_printable(label);
    dlocki_label_write(stored, label);
    FUZZ_CHECK(!dlocki_label_read(read, dlocki_part_of(stored)) && strcmp(read, label) == 0);
}

/* Whatever a host is called, a listing must find the name of its connection in CLIENT LIST. */
static void dialogue_name_check(struct fuzz_input host)
{
    char *text = fuzz_copy(host.at, host.left, 1);
    char name[DLOCKI_OWN_NAME_MAX + 1];
    char line[sizeof name + 32];
    char names[sizeof name + 2] = "";
    dlocki_text copy = {names, sizeof names, 0, true};
    dlock_client client = {.owner = "dl1-0123456789abcdef0000000000000000"};
    dialogue_label_check(text);
    dlocki_name_write(name, "0123456789abcdef", text, 7, "job");
    FUZZ_CHECK(fuzz_is_printable(name, sizeof name) && strchr(name, ' ') == NULL);
    dlocki_names_copy(&copy, line, (size_t)snprintf(line, sizeof line, "id=1 name=%s db=0", name));
    dlocki_client_name(names, client.owner + 4, &client);
    FUZZ_CHECK(strstr(client.name, strchr(text, ':') == NULL ? ":7 job" : "job") != NULL);
    free(text);
}

static void dialogue_try(struct fuzz_input input)
{
    static const char *const urls[] = {
        "redis://server",
        "redis+sentinel://s0/main",
        "redis+sentinel://s0,s1,s2/main?sentinel_password=x",
        "redis+cluster://n0:7000",
        "redis://q0 redis://q1 redis://q2?abstain_ms=0",
        "redis://server?replicas=1",
        "redis://server?prefix=a*",
        "redis://user:secret@server/1",
        "redis://many",
        "redis://login",
        "redis://server?prefix=*?[*?[*?[*?[*?[*?[*?[*?[*?[*?[*?",
        "redis://server?prefix=p*?[*?[*?[*?[*?[*?[*?[*?[*?[*?[*?",
    };
    struct dialogue world = {.input = input, .now = 1000000, .said = dialogue_said};
    dlock_config config = {.alloc = dialogue_alloc, .free = dialogue_free, .user = &world};
    dlock_lock lock = DLOCK_INIT;
    struct fuzz_input first = fuzz_until(&world.input, '\n');
    world.url = urls[fuzz_byte(&first) % (sizeof urls / sizeof *urls)];
    config.login = strstr(world.url, "login") != NULL ? dialogue_login : NULL;
    dialogue_name_check(first);
    dlock_factory *factory = dlocki_open_in(&dialogue_kernel, &world, world.url, &config, NULL);
    FUZZ_CHECK(factory != NULL);
    world.factory = factory;
    for (int calls = 0; world.input.left > 0 && calls < DIALOGUE_CALLS;) {
        world.spins = 0;
        if (dialogue_is_call(&world)) {
            dialogue_call(&world, factory, &lock);
            calls++;
        } else {
            world.now += dialogue_step(&world) ? 1000 : 0;
            dlock_process(factory);
        }
        fuzz_buffers_check(factory);
        dialogue_announcements_check(&world);
    }
    dlock_close(factory);
    FUZZ_CHECK(world.memory.blocks == 0 && memchr(world.is_open, true, DIALOGUE_LINKS) == NULL);
}

#endif /* FUZZ_DIALOGUE_H */
