/* A master that is replaced by another, and programs that ask sentinels where it is. Each test has
 * servers and sentinels of its own: tests/harness/servers/fleet.h. */
#define _GNU_SOURCE
#define DLOCK_TLS
#include "tests/harness/library.h"
#include "tests/live/ways.h"
#include "tests/harness/servers/fleet.h"

#include <signal.h>

/* Sentinels that were kept from the processor for two seconds do nothing for thirty. */
enum { PATIENCE_MS = 60000, TEST_SECONDS = 240 };

/* A holder that is in nobody's way, and a wait that only an answer ends. */
static const dlock_options minute = {.expiry_ms = 60000};
static const dlock_options patient = {.expiry_ms = 60000, .wait_ms = 120000};

struct scene {
    struct live live;                   /* its server is one of the fleet: look_at */
    struct fleet fleet;
};

static int scene_setup(void **state)
{
    struct scene *scene = (struct scene *)calloc(1, sizeof *scene);
    assert_non_null(scene);
    watchdog(TEST_SECONDS);
    *state = scene;
    return 0;
}

static int scene_teardown(void **state)
{
    struct scene *scene = (struct scene *)*state;
    for (int i = 0; i < FLEET_MEMBERS; i++) {
        member_thaw(&scene->fleet.members[i]);
    }
    dlock_close(scene->live.factory);
    if (scene->live.server.raw != NULL) {
        redisFree(scene->live.server.raw);
    }
    fleet_close(&scene->fleet);
    free(scene);
    return 0;
}

#define FLEET scene_setup, scene_teardown

/* What support.h asks a server goes to this one from now on, over a new connection: a server that
 * becomes a replica, or a master, closes the old ones. */
static struct server *look_at(struct scene *scene, int index)
{
    struct server *server = &scene->live.server;
    const struct member *member = &scene->fleet.members[index];
    if (server->raw != NULL) {
        redisFree(server->raw);
    }
    memset(server, 0, sizeof *server);
    server->pid = member->pid;
    server->owner = getpid();
    server->password = scene->fleet.plan.password;
    (void)snprintf(server->socket, sizeof server->socket, "%s", member->socket);
    (void)snprintf(server->url, sizeof server->url, "unix://%s", member->socket);
    server->raw = server_connect(server);
    return server;
}

/* The first line of a test. */
static struct scene *begin(void **state, const struct fleet_plan *plan, const dlock_config *config)
{
    struct scene *scene = (struct scene *)*state;
    if (!fleet_open(&scene->fleet, plan)) {
        fail_msg("%s", scene->fleet.why);
    }
    (void)look_at(scene, 0);
    scene->live.factory = open_factory(scene->fleet.url, config);
    return scene;
}

static void end(struct scene *scene)
{
    live_end(&scene->live);
}

/* The master that all sentinels name, once that is not `old`; guests go on meanwhile. */
static int next_master(struct scene *scene, int old, struct guest *guests, int count)
{
    int64_t last = now_ms() + PATIENCE_MS;
    int master = -1;
    while (master < 0 && now_ms() < last) {
        guests_for(guests, count, 5);
        master = fleet_await(&scene->fleet, old, 0);
    }
    if (master < 0) {
        fail_msg("%s", scene->fleet.why);
    }
    (void)look_at(scene, master);
    return master;
}

static int fail_over(struct scene *scene, struct guest *guests, int count)
{
    int old = fleet_master(&scene->fleet);
    if (!fleet_failover(&scene->fleet)) {
        fail_msg("%s", scene->fleet.why);
    }
    return next_master(scene, old, guests, count);
}

/* Until this key is, or is not, on every server. */
static void everywhere(struct scene *scene, const char *key, int exists)
{
    char question[64];
    (void)snprintf(question, sizeof question, "EXISTS %s", key);
    for (int i = 0; i < FLEET_SERVERS; i++) {
        server_soon(look_at(scene, i), question, exists);
    }
    (void)look_at(scene, fleet_master(&scene->fleet));
}

/* No replica has this key any more, as if the master's last words had never arrived. */
static void never_arrived(struct scene *scene, const char *key)
{
    int master = fleet_master(&scene->fleet);
    everywhere(scene, key, 1);
    for (int i = 0; i < FLEET_SERVERS; i++) {
        if (i != master) {
            struct server *replica = look_at(scene, i);
            server_do(replica, "CONFIG SET replica-read-only no");
            server_do(replica, "DEL %s", key);
            server_do(replica, "CONFIG SET replica-read-only yes");
        }
    }
    (void)look_at(scene, master);
}

/* A text names what is the matter. */
static void check_says(const dlock_lock *lock, const char *word, const char *file, int line)
{
    if (strstr(dlock_why(lock)->text, word) == NULL) {
        print_error("no word of \"%s\": %s\n", word, dlock_why(lock)->text);
        _fail(file, line);
    }
}
#define assert_says(lock, word) check_says((lock), (word), __FILE__, __LINE__)

/* ---------------------------------------------------------------------------- who is the master */

static void goes_once_around(struct scene *scene, const struct way *way)
{
    FRESH(dlock_lock, lock);
    dlock_factory *factory = scene->live.factory;
    assert_yes(way->acquire(factory, &lock, "k", &minute), &lock);
    assert_held(&scene->live.server, &lock, "k");
    assert_yes(way->extend(factory, &lock, 120000), &lock);
    assert_true(server_integer(&scene->live.server, "PTTL k") > 60000);
    assert_yes(way->release(factory, &lock), &lock);
    assert_gone(&scene->live.server, "k");
}

TEST(a_lock_is_taken_on_the_server_that_the_sentinels_name, FLEET)
{
    struct scene *scene = begin(state, NULL, NULL);
    for (BOTH(way)) {
        goes_once_around(scene, way);
    }
    (void)fail_over(scene, NULL, 0);
    for (BOTH(way)) {
        goes_once_around(scene, way);
    }
    end(scene);
}

TEST(servers_and_sentinels_have_users_and_tls_of_their_own, FLEET)
{
    static const struct fleet_plan plan = {
        .tls = true, .password = "of-servers", .sentinel_password = "of-sentinels"};
    struct scene *scene = (struct scene *)*state;
    dlock_config config = {.connect_timeout_ms = PATIENCE_MS,
                           .command_timeout_ms = PATIENCE_MS,
                           .tls_ca_file = scene->fleet.authority,
                           .sentinel_username = FLEET_USER,
                           .sentinel_password = plan.sentinel_password};
    assert_ptr_equal(begin(state, &plan, &config), scene);
    for (BOTH(way)) {
        goes_once_around(scene, way);
    }
    (void)fail_over(scene, NULL, 0);
    for (BOTH(way)) {
        goes_once_around(scene, way);
    }
    end(scene);
}

TEST(a_wrong_password_is_refused_by_whom_it_is_for, FLEET)
{
    static const struct fleet_plan plan = {.password = "right", .sentinel_password = "proper"};
    static const struct {
        dlock_config config;
        const char *word;
    } cases[] = {
        {{.sentinel_password = "wrong"}, "sentinel"},
        {{.sentinel_password = NULL}, "sentinel"},
        {{.sentinel_password = "proper", .password = "wrong"}, "server"},
    };
    struct scene *scene = begin(state, &plan, &cases[0].config);
    for (size_t i = 0; i < COUNT(cases); i++) {
        FRESH(dlock_lock, lock);
        live_reopen(&scene->live, scene->fleet.url, &cases[i].config);
        assert_no(dlock_acquire(scene->live.factory, &lock, "k", &patient), &lock, DLOCK_REFUSED);
        assert_says(&lock, cases[i].word);
    }
    end(scene);
}

TEST(the_url_names_a_database, FLEET)
{
    char url[FLEET_URL_MAX + 4];
    FRESH(dlock_lock, lock);
    struct scene *scene = begin(state, NULL, NULL);
    (void)snprintf(url, sizeof url, "%s/3", scene->fleet.url);
    live_reopen(&scene->live, url, NULL);
    assert_yes(dlock_acquire(scene->live.factory, &lock, "k", &minute), &lock);
    assert_gone(&scene->live.server, "k");
    server_do(&scene->live.server, "SELECT 3");
    assert_held(&scene->live.server, &lock, "k");
    assert_yes(dlock_release(&lock), &lock);
    end(scene);
}

/* Every command but those that replicas and sentinels send for themselves, and the one that scripts
 * call only now and then. */
static void commands_of_programs(struct server *server, char *text, size_t size)
{
    static const char *const others[] = {"ping", "info", "publish", "replconf", "psync", "pexpire"};
    size_t length = 0;
    redisReply *reply = server_command(server, "INFO commandstats");
    text[0] = '\0';
    for (char *line = strtok(reply->str, "\r\n"); line != NULL; line = strtok(NULL, "\r\n")) {
        char name[64];
        int calls;
        bool counts = sscanf(line, "cmdstat_%63[^:]:calls=%d", name, &calls) == 2;
        for (size_t i = 0; i < COUNT(others); i++) {
            counts = counts && strcmp(name, others[i]) != 0;
        }
        if (counts) {
            length += (size_t)snprintf(text + length, size - length, "%s=%d ", name, calls);
            assert_true(length < size);
        }
    }
    freeReplyObject(reply);
}

/* Each lock has another key, and all fit into the budget for fences: else the commands would depend
 * on the time. */
static void count_commands(struct scene *scene, char *text, size_t size)
{
    FRESH(dlock_lock, lock);
    for (int i = 0; i < DLOCKI_FENCE_BURST - 10; i++) {
        char key[16];
        (void)snprintf(key, sizeof key, "k%d", i);
        if (i == 2) {
            server_do(&scene->live.server, "CONFIG RESETSTAT");
        }
        assert_yes(dlock_acquire(scene->live.factory, &lock, key, &minute), &lock);
        assert_yes(dlock_extend(&lock, 0), &lock);
        assert_yes(dlock_release(&lock), &lock);
        pause_ms(i % 10 == 0 ? 2 * DLOCKI_QUIET_MS : 0);
    }
    commands_of_programs(&scene->live.server, text, size);
}

/* Takes the count of WAIT out of such a text. */
static long waits_take(char *text)
{
    char *entry = strstr(text, "wait=");
    assert_non_null(entry);

    char *end;
    long count = strtol(entry + strlen("wait="), &end, 10);
    memmove(entry, end + 1, strlen(end));
    return count;
}

TEST(sentinels_cost_only_a_wait_for_each_acquire_and_extend, FLEET)
{
    char through[1024];
    char straight[1024];
    char clients[4096];
    struct scene *scene = begin(state, NULL, NULL);
    count_commands(scene, through, sizeof through);
    pause_ms(2000);
    for (int i = FLEET_SERVERS; i < FLEET_MEMBERS; i++) {
        assert_true(member_ask(&scene->fleet, &scene->fleet.members[i], clients, sizeof clients,
                               "CLIENT LIST TYPE pubsub"));
        assert_null(strstr(clients, " idle=0 "));
        assert_null(strstr(clients, " idle=1 "));
    }
    live_reopen(&scene->live, scene->live.server.url,
                &(dlock_config){.replicas = DLOCK_NO_REPLICAS});
    count_commands(scene, straight, sizeof straight);
    assert_in_range(waits_take(through), 1, 2 * (DLOCKI_FENCE_BURST - 12));
    assert_string_equal(through, straight);
    end(scene);
}

/* --------------------------------------------------------------------- while the master changes */

/* A held lock lives on, on another server; with `loop`, driven by an event loop. */
static void is_renewed_on_the_next(struct scene *scene, bool loop, bool killed)
{
    FRESH(struct losses, losses);
    FRESH(struct guest, guest);
    dlock_options options = {
        .expiry_ms = 9000, .auto_renew = true, .on_lost = count_loss, .user = &losses};
    dlock_lock *lock = &guest.lock;
    if (loop) {
        assert_true(guest_start(&guest, scene->live.factory, "k", &options));
        assert_true(guests_until(&guest, 1, 1, PATIENCE_MS));
    } else {
        assert_yes(dlock_acquire(scene->live.factory, lock, "k", &options), lock);
    }
    everywhere(scene, "k", 1);
    if (killed) {
        member_kill(&scene->fleet.members[0]);
        (void)next_master(scene, 0, &guest, loop ? 1 : 0);
    } else {
        (void)fail_over(scene, &guest, loop ? 1 : 0);
    }
    for (int64_t last = now_ms() + 2 * options.expiry_ms; now_ms() < last;) {
        (void)next_master(scene, -1, NULL, 0);   /* a busy machine may see one more failover */
        assert_int_equal(atomic_load(&losses.count), 0);
        assert_held(&scene->live.server, lock, "k");
        assert_true(is_within_lease(&scene->live.server, lock, "k"));
        guests_for(&guest, loop ? 1 : 0, 50);
    }
    assert_yes(dlock_release(lock), lock);
    assert_gone(&scene->live.server, "k");
}

TEST(a_lock_is_renewed_on_the_next_master, FLEET)
{
    struct scene *scene = begin(state, NULL, NULL);
    is_renewed_on_the_next(scene, false, false);
    end(scene);
}

TEST(so_it_is_by_a_loop, FLEET)
{
    struct scene *scene = begin(state, NULL, NULL);
    is_renewed_on_the_next(scene, true, false);
    end(scene);
}

TEST(a_lock_outlives_the_death_of_its_master, FLEET)
{
    struct scene *scene = begin(state, NULL, NULL);
    is_renewed_on_the_next(scene, false, true);
    end(scene);
}

TEST(a_loop_outlives_the_death_of_its_master, FLEET)
{
    struct scene *scene = begin(state, NULL, NULL);
    is_renewed_on_the_next(scene, true, true);
    end(scene);
}

/* The next renewal would come after 20 s, and the lease would end after 60. */
TEST(what_the_next_master_does_not_know_is_lost_early, FLEET)
{
    FRESH(struct losses, losses);
    FRESH(dlock_lock, lock);
    dlock_options options = {
        .expiry_ms = 60000, .auto_renew = true, .on_lost = count_loss, .user = &losses};
    struct scene *scene = begin(state, NULL, NULL);
    assert_yes(dlock_acquire(scene->live.factory, &lock, "k", &options), &lock);
    never_arrived(scene, "k");
    int64_t start = now_ms();
    (void)fail_over(scene, NULL, 0);
    await(&losses.count, 1);
    assert_took(start, 0, 5000);
    assert_int_equal(atomic_load(&losses.wrong), 0);
    assert_no(dlock_release(&lock), &lock, DLOCK_LOST);
    end(scene);
}

/* Each has a factory of its own, as programs have. */
enum { WAITERS = 4 };

static void open_all(struct scene *scene, dlock_factory **factories, int count)
{
    for (int i = 0; i < count; i++) {
        factories[i] = open_factory(scene->fleet.url, NULL);
    }
}

static void close_all(dlock_factory **factories, int count)
{
    for (int i = 0; i < count; i++) {
        dlock_close(factories[i]);
    }
}

/* Who has not reached the new master yet when a lock is given back is overtaken: there he counts as
 * gone. */
static void those_in_line_keep_their_places(struct scene *scene, bool killed)
{
    static struct guest guests[WAITERS];
    dlock_factory *factories[WAITERS];
    struct server *server = &scene->live.server;
    open_all(scene, factories, WAITERS);
    assert_true(guest_start(&guests[0], factories[0], "k", &minute));
    assert_true(guests_until(guests, 1, 1, PATIENCE_MS));
    for (int i = 1; i < WAITERS; i++) {
        guest_arrives(server, "k", guests, i, factories[i], &patient);
    }
    everywhere(scene, "{k}:queue", 1);
    if (killed) {
        member_kill(&scene->fleet.members[0]);
        (void)next_master(scene, 0, guests, WAITERS);
    } else {
        (void)fail_over(scene, guests, WAITERS);
    }
    for (int64_t last = now_ms() + PATIENCE_MS; inboxes(server) < WAITERS - 1;) {
        assert_true(now_ms() < last);
        guests_for(guests, WAITERS, 5);
    }
    assert_int_equal(guests_told(guests, WAITERS), 1);
    guests_served_in_order(&scene->live, guests, WAITERS, "k");
    close_all(factories, WAITERS);
}

TEST(a_failover_leaves_the_line_as_it_was, FLEET)
{
    struct scene *scene = begin(state, NULL, NULL);
    those_in_line_keep_their_places(scene, false);
    end(scene);
}

TEST(the_death_of_the_master_leaves_the_line_as_it_was, FLEET)
{
    struct scene *scene = begin(state, NULL, NULL);
    those_in_line_keep_their_places(scene, true);
    end(scene);
}

/* A waiter also checks every DLOCKI_LOOK_MS. Of so many, each at its own time, one would come
 * late if they were not told. */
TEST(who_waits_is_told_that_the_master_changed, FLEET)
{
    enum { KEYS = 16 };
    static struct guest guests[2 * KEYS];
    dlock_factory *factories[2];
    struct scene *scene = begin(state, NULL, NULL);
    open_all(scene, factories, 2);
    for (int i = 0; i < KEYS; i++) {
        char key[16];
        (void)snprintf(key, sizeof key, "k%d", i);
        assert_true(guest_start(&guests[i], factories[0], key, &minute));
        assert_true(guests_until(guests, i + 1, i + 1, PATIENCE_MS));
    }
    for (int i = 0; i < KEYS; i++) {
        char key[16];
        (void)snprintf(key, sizeof key, "k%d", i);
        assert_true(guest_start(&guests[KEYS + i], factories[1], key, &patient));
        guests_for(guests, KEYS + i + 1, 150);
        never_arrived(scene, key);
    }
    assert_int_equal(guests_told(guests, 2 * KEYS), KEYS);
    (void)fail_over(scene, guests, 2 * KEYS);
    int64_t named = now_ms();
    assert_true(guests_until(guests, 2 * KEYS, 2 * KEYS, PATIENCE_MS));
    assert_took(named, 0, 250);
    for (int i = KEYS; i < 2 * KEYS; i++) {
        assert_yes(dlock_release(&guests[i].lock), &guests[i].lock);
    }
    close_all(factories, 2);
    end(scene);
}

/* The old master still takes writes when this program, which did nothing meanwhile, asks again. */
TEST(who_slept_through_a_failover_asks_the_new_master, FLEET)
{
    FRESH(dlock_lock, lock);
    FRESH(dlock_lock, other);
    struct scene *scene = begin(state, NULL, NULL);
    assert_yes(dlock_acquire(scene->live.factory, &lock, "k", &minute), &lock);
    assert_yes(dlock_release(&lock), &lock);
    int master = fail_over(scene, NULL, 0);
    assert_yes(dlock_acquire(scene->live.factory, &lock, "k", &minute), &lock);
    assert_held(&scene->live.server, &lock, "k");
    server_do(look_at(scene, 0), "SET proof 1");
    assert_gone(&scene->live.server, "k");
    (void)look_at(scene, master);
    dlock_factory *newcomer = open_factory(scene->fleet.url, NULL);
    assert_no(dlock_acquire(newcomer, &other, "k", &minute), &other, DLOCK_BUSY);
    dlock_close(newcomer);
    assert_yes(dlock_release(&lock), &lock);
    end(scene);
}

/* The master dies, and for five seconds no sentinel thinks so. */
TEST(a_release_that_nobody_heard_is_made_good_on_the_next_master, FLEET)
{
    static const struct fleet_plan plan = {.down_after_ms = 5000};
    FRESH(dlock_lock, lock);
    FRESH(dlock_lock, other);
    struct scene *scene = begin(state, &plan, NULL);
    assert_yes(dlock_acquire(scene->live.factory, &lock, "k", &minute), &lock);
    everywhere(scene, "k", 1);
    member_kill(&scene->fleet.members[0]);
    assert_no(dlock_release(&lock), &lock, DLOCK_UNREACHABLE);
    (void)next_master(scene, 0, NULL, 0);
    assert_yes(dlock_acquire(scene->live.factory, &other, "other", &patient), &other);
    assert_yes(dlock_release(&other), &other);
    server_soon(&scene->live.server, "EXISTS k", 0);
    end(scene);
}

/* It comes back as the master that it was, and takes writes until a sentinel tells it otherwise. */
TEST(a_master_that_comes_back_is_asked_by_nobody, FLEET)
{
    FRESH(dlock_lock, lock);
    FRESH(dlock_lock, other);
    dlock_options options = {.expiry_ms = 1000 * TEST_SECONDS, .wait_ms = PATIENCE_MS};
    struct scene *scene = begin(state, NULL, NULL);
    member_kill(&scene->fleet.members[0]);
    (void)next_master(scene, 0, NULL, 0);
    assert_yes(dlock_acquire(scene->live.factory, &lock, "k", &options), &lock);
    assert_true(member_begin(&scene->fleet, &scene->fleet.members[0]));
    dlock_factory *newcomer = open_factory(scene->fleet.url, NULL);
    int64_t last = now_ms() + PATIENCE_MS;
    do {
        assert_true(now_ms() < last);
        assert_no(dlock_acquire(newcomer, &other, "k", &minute), &other, DLOCK_BUSY);
    } while (fleet_settle(&scene->fleet, -1, 10) < 0);
    assert_no(dlock_acquire(newcomer, &other, "k", &minute), &other, DLOCK_BUSY);
    dlock_close(newcomer);
    assert_yes(dlock_release(&lock), &lock);
    end(scene);
}

/* -------------------------------------------------------------------- a master that stood still */

enum { PROGRAMS = 4 };

/* The witness, on shared pages: who is inside? */
struct room {
    char url[FLEET_URL_MAX];
    atomic_int inside;
    atomic_int overlaps;
    atomic_int served;
    atomic_int over;
};

/* Takes the lock for a moment, again and again. */
static int program(void *argument)
{
    struct room *room = (struct room *)argument;
    dlock_options options = {.expiry_ms = 2000, .wait_ms = PATIENCE_MS};
    dlock_lock lock = DLOCK_INIT;
    dlock_factory *factory = dlock_open(room->url, NULL, NULL);
    child_check(factory != NULL);
    while (atomic_load(&room->over) == 0) {
        child_check(dlock_acquire(factory, &lock, "k", &options));
        if (dlock_is_acquired(&lock)) {
            atomic_fetch_add(&room->overlaps, atomic_fetch_add(&room->inside, 1) > 0 ? 1 : 0);
            pause_ms(2);
            atomic_fetch_sub(&room->inside, 1);
            atomic_fetch_add(&room->served, 1);
        }
        (void)dlock_release(&lock);
    }
    dlock_close(factory);
    return 0;
}

/* Somebody is served again. */
static void goes_on(struct room *room)
{
    int before = atomic_load(&room->served);
    int64_t last = now_ms() + PATIENCE_MS;
    while (atomic_load(&room->served) < before + 10 && now_ms() < last) {
        pause_ms(5);
    }
    assert_true(atomic_load(&room->served) >= before + 10);
}

TEST(a_master_that_wakes_up_again_makes_no_second_owner, FLEET)
{
    pid_t programs[PROGRAMS];
    struct scene *scene = begin(state, NULL, NULL);
    struct room *room = (struct room *)shared_memory(sizeof *room);
    (void)snprintf(room->url, sizeof room->url, "%s", scene->fleet.url);
    for (int i = 0; i < PROGRAMS; i++) {
        programs[i] = child_start(program, room);
    }
    goes_on(room);
    member_freeze(&scene->fleet.members[0]);
    int master = next_master(scene, 0, NULL, 0);
    goes_on(room);
    member_thaw(&scene->fleet.members[0]);
    server_do(look_at(scene, 0), "SET proof 1");
    assert_int_equal(fleet_settle(&scene->fleet, 0, PATIENCE_MS), master);
    goes_on(room);
    atomic_store(&room->over, 1);
    for (int i = 0; i < PROGRAMS; i++) {
        assert_int_equal(child_wait(programs[i]), 0);
    }
    assert_int_equal(atomic_load(&room->overlaps), 0);
    end(scene);
}

/* Who asks the old master itself is told "yes" for ten seconds, unless replicas have to agree. */
TEST(a_master_without_replicas_gives_no_lock_that_they_must_have, FLEET)
{
    dlock_config config = {.replicas = 1, .replicas_timeout_ms = 200};
    FRESH(dlock_lock, lock);
    FRESH(dlock_lock, other);
    struct scene *scene = begin(state, NULL, &config);
    member_freeze(&scene->fleet.members[0]);
    (void)next_master(scene, 0, NULL, 0);
    assert_yes(dlock_acquire(scene->live.factory, &lock, "k", &patient), &lock);
    member_thaw(&scene->fleet.members[0]);
    struct server *old = look_at(scene, 0);
    dlock_factory *believer = open_factory(old->url, NULL);
    assert_yes(dlock_acquire(believer, &other, "k", &minute), &other);
    assert_yes(dlock_release(&other), &other);
    dlock_close(believer);
    dlock_factory *sceptic = open_factory(old->url, &config);
    assert_no(dlock_acquire(sceptic, &other, "k", &minute), &other, DLOCK_UNREACHABLE);
    assert_says(&other, "replica");
    assert_gone(old, "k");
    dlock_close(sceptic);
    assert_yes(dlock_release(&lock), &lock);
    end(scene);
}

/* ------------------------------------------------------------------------------------- replicas */

static const dlock_config both_replicas = {
    .command_timeout_ms = 20000, .replicas = FLEET_SERVERS - 1, .replicas_timeout_ms = 10000};

static int wake_later(void *argument)
{
    pause_ms(400);
    return kill(*(const pid_t *)argument, SIGCONT);
}

TEST(a_lock_is_ours_when_the_replicas_have_it, FLEET)
{
    struct scene *scene = begin(state, NULL, &both_replicas);
    struct member *replica = &scene->fleet.members[1];
    for (BOTH(way)) {
        FRESH(dlock_lock, lock);
        goes_once_around(scene, way);
        int64_t start = now_ms();
        member_freeze(replica);
        pid_t child = child_start(wake_later, &replica->pid);
        assert_yes(way->acquire(scene->live.factory, &lock, "k", &minute), &lock);
        assert_took(start, 400, 600);
        assert_int_equal(child_wait(child), 0);
        member_thaw(replica);
        for (int i = 0; i < FLEET_SERVERS; i++) {
            assert_held(look_at(scene, i), &lock, "k");
        }
        (void)look_at(scene, 0);
        assert_yes(way->release(scene->live.factory, &lock), &lock);
    }
    end(scene);
}

/* The release of one makes the next the owner, but he is not told before they have it. */
TEST(so_is_a_lock_that_was_handed_over, FLEET)
{
    static struct guest guests[WAITERS];
    struct scene *scene = begin(state, NULL, &both_replicas);
    assert_true(guest_start(&guests[0], scene->live.factory, "k", &minute));
    assert_true(guests_until(guests, 1, 1, PATIENCE_MS));
    for (int i = 1; i < WAITERS; i++) {
        guest_arrives(&scene->live.server, "k", guests, i, scene->live.factory, &patient);
    }
    for (int i = 1; i < WAITERS; i++) {
        member_freeze(&scene->fleet.members[1]);
        assert_true(dlock_release_start(&guests[i - 1].lock, NULL, NULL));
        assert_false(guests_until(guests, WAITERS, i + 1, 300));
        member_thaw(&scene->fleet.members[1]);
        assert_true(guests_until(guests, WAITERS, i + 1, PATIENCE_MS));
        assert_held(look_at(scene, 1), &guests[i].lock, "k");
        (void)look_at(scene, 0);
    }
    assert_yes(dlock_release(&guests[WAITERS - 1].lock), &guests[WAITERS - 1].lock);
    end(scene);
}

TEST(too_few_replicas_are_counted_and_the_lock_given_back, FLEET)
{
    dlock_config config = {.replicas = 2, .replicas_timeout_ms = 300};
    dlock_options options = {.expiry_ms = 60000, .fail_open = true};
    struct scene *scene = begin(state, NULL, &config);
    member_freeze(&scene->fleet.members[1]);
    for (BOTH(way)) {
        FRESH(dlock_lock, lock);
        int64_t deadline = now_ms() + PATIENCE_MS;
        do {   /* on a busy machine, the healthy replica can be late too */
            int64_t start = now_ms();
            assert_no(way->acquire(scene->live.factory, &lock, "k", &options), &lock,
                      DLOCK_UNREACHABLE);
            assert_took(start, 300, 600);
            assert_false(dlock_is_degraded(&lock));
            server_soon(&scene->live.server, "EXISTS k", 0);
        } while (strstr(dlock_why(&lock)->text, "0 of 2") != NULL && now_ms() < deadline);
        assert_says(&lock, "1 of 2");
    }
    member_thaw(&scene->fleet.members[1]);
    for (BOTH(way)) {
        FRESH(dlock_lock, lock);
        assert_yes(way->acquire(scene->live.factory, &lock, "k", &patient), &lock);
        assert_yes(way->release(scene->live.factory, &lock), &lock);
    }
    end(scene);
}

/* ------------------------------------------------------------------- sentinels that do not help */

/* A sentinel answers this with OK. */
static void order(struct scene *scene, int sentinel, const char *format, ...)
{
    char command[128];
    char said[128];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(command, sizeof command, format, arguments);
    va_end(arguments);
    struct member *member = &scene->fleet.members[FLEET_SERVERS + sentinel];
    if (!member_ask(&scene->fleet, member, said, sizeof said, command)) {
        fail_msg("%s: %s", command, said);
    }
}

/* Nobody listens at the first one's port, or it stands still, or knows no such name, or names a
 * replica, or a port at which nobody listens. */
TEST(one_sentinel_that_helps_is_enough, FLEET)
{
    enum { GONE, STILL, IGNORANT, NAMES_REPLICA, NAMES_NOBODY, CASES };
    struct scene *scene = begin(state, NULL, NULL);
    struct member *first = &scene->fleet.members[FLEET_SERVERS];
    for (int what = CASES - 1; what >= 0; what--) {
        FRESH(dlock_lock, lock);
        int port = what == NAMES_NOBODY ? closed_port() : scene->fleet.members[1].port;
        if (what >= NAMES_REPLICA) {
            order(scene, 0, "SENTINEL REMOVE " FLEET_NAME);
            order(scene, 0, "SENTINEL MONITOR " FLEET_NAME " 127.0.0.1 %d 3", port);
        } else if (what == IGNORANT) {
            order(scene, 0, "SENTINEL REMOVE " FLEET_NAME);
        } else if (what == STILL) {
            member_freeze(first);
        } else {
            member_kill(first);
        }
        live_reopen(&scene->live, scene->fleet.url, NULL);
        assert_yes(dlock_acquire(scene->live.factory, &lock, "k", &patient), &lock);
        assert_held(&scene->live.server, &lock, "k");
        assert_yes(dlock_release(&lock), &lock);
    }
    end(scene);
}

TEST(a_name_that_no_sentinel_knows_is_refused, FLEET)
{
    char url[FLEET_URL_MAX];
    struct scene *scene = begin(state, NULL, NULL);
    (void)snprintf(url, sizeof url, "%s", scene->fleet.url);
    memcpy(strstr(url, FLEET_NAME), "nobodys!", strlen(FLEET_NAME));
    live_reopen(&scene->live, url, NULL);
    for (BOTH(way)) {
        FRESH(dlock_lock, lock);
        assert_no(way->acquire(scene->live.factory, &lock, "k", &patient), &lock, DLOCK_REFUSED);
        assert_says(&lock, "nobodys!");
    }
    end(scene);
}

/* They are needed to find the master, and to hear of the next; not for a lock. */
TEST(without_sentinels_a_program_goes_on, FLEET)
{
    FRESH(dlock_lock, lock);
    FRESH(dlock_lock, other);
    struct scene *scene = begin(state, NULL, NULL);
    goes_once_around(scene, ways);
    for (int i = FLEET_SERVERS; i < FLEET_MEMBERS; i++) {
        member_kill(&scene->fleet.members[i]);
    }
    for (int i = 0; i < 20; i++) {
        assert_yes(dlock_acquire(scene->live.factory, &lock, "k", &minute), &lock);
        pause_ms(2 * DLOCKI_QUIET_MS);
        assert_yes(dlock_release(&lock), &lock);
    }
    dlock_factory *newcomer = open_factory(scene->fleet.url, NULL);
    assert_no(dlock_acquire(newcomer, &other, "k", &minute), &other, DLOCK_UNREACHABLE);
    assert_says(&other, "sentinel");
    dlock_close(newcomer);
    end(scene);
}

/* ------------------------------------------------------------------------ URLs that mix them up */

TEST(a_url_of_the_other_kind_is_refused_with_a_word_about_sentinels, FLEET)
{
    char urls[3][64];
    struct scene *scene = begin(state, NULL, NULL);
    const struct member *members = scene->fleet.members;
    (void)snprintf(urls[0], sizeof urls[0], "redis://127.0.0.1:%d", members[FLEET_SERVERS].port);
    (void)snprintf(urls[1], sizeof urls[1], "redis://127.0.0.1:%d/1", members[FLEET_SERVERS].port);
    (void)snprintf(urls[2], sizeof urls[2], "redis+sentinel://127.0.0.1:%d/" FLEET_NAME,
                   members[0].port);
    for (size_t i = 0; i < COUNT(urls); i++) {
        live_reopen(&scene->live, urls[i], NULL);
        for (BOTH(way)) {
            FRESH(dlock_lock, lock);
            assert_no(way->acquire(scene->live.factory, &lock, "k", &patient), &lock,
                      DLOCK_REFUSED);
            assert_says(&lock, "sentinel");
        }
    }
    end(scene);
}

TEST(the_epoch_of_a_real_sentinel_is_read, FLEET)
{
    struct scene *scene = begin(state, NULL, NULL);
    char text[4096];
    (void)fail_over(scene, NULL, 0);
    assert_true(
        dlock_server_command(scene->live.factory, "INFO", "replication", text, sizeof text, NULL));
    assert_non_null(strstr(text, "role:master"));
    assert_true(scene->live.factory->node.sentinels->epoch >= 1);
    end(scene);
}

TEST(the_configs_host_is_reached_with_the_login_of_the_url, FLEET)
{
    static const struct fleet_plan plan = {.password = "secret"};
    struct scene *scene = begin(state, &plan, NULL);
    dlock_config config = {.host = "127.0.0.1", .port = scene->fleet.members[1].port};
    char text[4096];
    live_reopen(&scene->live, scene->fleet.url, &config);
    assert_true(
        dlock_server_command(scene->live.factory, "INFO", "replication", text, sizeof text, NULL));
    assert_non_null(strstr(text, "role:slave"));
    assert_null(dlock_open("unix://:secret@/nowhere", &config, NULL));
    config.host = "";
    assert_null(dlock_open(scene->fleet.url, &config, NULL));
    end(scene);
}

TEST(sentinels_without_tls_may_lead_to_servers_with_tls, FLEET)
{
    static const struct fleet_plan plan = {.tls = true};
    struct scene *scene = (struct scene *)*state;
    struct member *sentinel = &scene->fleet.members[FLEET_SERVERS];
    dlock_config config = {.tls_ca_file = scene->fleet.authority};
    char text[256];
    FILE *file;
    (void)begin(state, &plan, &config);
    member_kill(sentinel);
    (void)snprintf(text, sizeof text, "%s/conf", sentinel->directory);
    file = fopen(text, "a");
    assert_non_null(file);
    (void)fprintf(file, "\ntls-port 0\nport %d\n", sentinel->port);
    assert_int_equal(fclose(file), 0);
    assert_true(member_begin(&scene->fleet, sentinel));
    while (!member_ask(&scene->fleet, sentinel, text, sizeof text, "PING")) {
        pause_ms(5);
    }
    (void)snprintf(text, sizeof text, "rediss+sentinel://127.0.0.1:%d/%s?sentinel_tls=false",
                   sentinel->port, FLEET_NAME);
    live_reopen(&scene->live, text, &config);
    for (BOTH(way)) {
        goes_once_around(scene, way);
    }
    end(scene);
}

int main(void)
{
    return run_side_by_side(4);
}
