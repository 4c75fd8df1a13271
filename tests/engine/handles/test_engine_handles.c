/* Handles that are dropped, copied, moved and kept, and the memory of their records.
 * With DLOCK_SEEDS set, the longest test drops that many locks instead of a million. */
#include "tests/engine/cluster/cluster.h"

#include <signal.h>
#include <sys/wait.h>

enum { ROOM = 64, SHORT = 100, EXPIRED = 2 * SHORT, FREED_BYTE = 0xdd };
enum setup { ONE_SERVER, CLUSTER, QUORUM, SETUPS };

#define OPTIONS(...) (&(dlock_options){__VA_ARGS__})
#define BRIEF OPTIONS(.expiry_ms = SHORT)

static dlock_factory *the_factory;

static struct {
    int blocks;
    int allocations;
    int most;   /* allocations; further ones fail */
} heap;

static void *counted_alloc(size_t size, void *user)
{
    (void)user;
    if (heap.allocations >= heap.most) {
        return NULL;
    }
    heap.allocations++;
    heap.blocks++;
    return malloc(size);
}

static void counted_free(void *memory, void *user)
{
    (void)user;
    heap.blocks--;
    free(memory);
}

static void begin_with(int setup, int32_t reserve)
{
    dlock_config config = {.alloc = counted_alloc, .free = counted_free, .reserve_locks = reserve};
    if (setup == CLUSTER) {
        cluster_begin(0);
    } else {
        crowd_begin(0, 0);
    }
    if (setup == QUORUM) {
        several_begin(3);
        the_world.url = "redis://s0 redis://s1 redis://s2";
    }
    the_world.latency_ms = 0;
    heap.blocks = heap.allocations = 0;
    heap.most = INT32_MAX;
    the_factory = join(NULL, &config);
}

static void end(void)
{
    world_close(&the_world, the_factory);
    the_factory = NULL;
    assert_int_equal(heap.blocks, 0);
}

static int set_up(void **state)
{
    (void)state;
    begin_with(ONE_SERVER, 0);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    end();
    return 0;
}

#define WITH_FACTORY set_up, tear_down

static void ignore_answer(dlock_lock *lock, bool answer, void *user)
{
    (void)lock;
    (void)answer;
    (void)user;
}

/* Does not block, because auto_renew would then start a thread. */
static void acquire(dlock_lock *lock, const char *key, const dlock_options *options)
{
    assert_true(dlock_acquire_start(the_factory, lock, key, options, ignore_answer, NULL));
    for (run(0); dlock_is_pending(lock);) {
        run(1);
    }
    assert_yes(dlock_is_acquired(lock), lock);
}

/* Returns a copy of a handle that no longer exists. */
static dlock_lock acquired(const char *key, const dlock_options *options)
{
    dlock_lock *lock = calloc(1, sizeof *lock);
    acquire(lock, key, options);
    dlock_lock copy = *lock;
    memset(lock, FREED_BYTE, sizeof *lock);
    free(lock);
    return copy;
}

static const char *next_key(void)
{
    static char key[16];
    static unsigned count;
    (void)snprintf(key, sizeof key, "{k}%u", count++ % 256);
    return key;
}

static void drop_many(int count, const dlock_options *options)
{
    for (int i = 0; i < count; i++) {
        (void)acquired(next_key(), options);
    }
}

/* Lets all short leases end, and makes the factory reuse each of its records. */
static void reclaim_all(void)
{
    run(EXPIRED);
    drop_many(ROOM, BRIEF);
}

static bool is_stored(const char *key)
{
    bool found = world_find(&the_world, key) != NULL;
    for (int i = 0; i < the_world.server_count; i++) {
        found = found || world_find(on(i), key) != NULL;
    }
    return found;
}

static bool holds_nothing(const dlock_lock *lock)
{
    return !dlock_is_acquired(lock) && !dlock_is_degraded(lock) && dlock_fence(lock) == 0 &&
           dlock_seat(lock) == -1 && dlock_owner(lock)[0] == 0;
}

static void note_address(dlock_lock *lock, void *user)
{
    *(dlock_lock **)user = lock;
}

/* --------------------------------------------------------------------------- dropped and copied */

TEST(a_dropped_lock_ends_with_its_lease_or_at_the_close)
{
    static const int32_t sharing[] = {0, 2, DLOCK_SHARED};
    for (int setup = 0; setup < SETUPS; setup++) {
        for (size_t i = 0; i < (setup == QUORUM ? 1 : COUNT(sharing)); i++) {
            dlock_options options = {.expiry_ms = LEASE, .holders = sharing[i]};
            begin_with(setup, 0);
            (void)acquired("long", &options);
            options.expiry_ms = SHORT;
            (void)acquired("short", &options);
            options.auto_renew = true;
            (void)acquired("renewed", &options);
            options.max_hold_ms = EXPIRED + SHORT;
            (void)acquired("limited", &options);
            reclaim_all();
            assert_true(!is_stored("short") && is_stored("limited"));
            run(EXPIRED);
            reclaim_all();
            assert_true(is_stored("long") && is_stored("renewed") && !is_stored("limited"));
            end();
            assert_false(is_stored("long") || is_stored("renewed"));
        }
    }
}

TEST(locks_go_along_with_an_array_that_grows, WITH_FACTORY)
{
    dlock_lock *locks = NULL;
    for (size_t i = 0; i < ROOM + 8; i++) {
        dlock_lock *grown = realloc(locks, (i + 1) * sizeof *locks);
        assert_non_null(grown);
        locks = grown;
        locks[i] = acquired(next_key(), RENEWED);
    }
    run(LEASE);
    for (size_t i = 0; i < ROOM + 8; i++) {
        assert_yes(dlock_extend(&locks[i], 0), &locks[i]);
        assert_yes(dlock_release(&locks[i]), &locks[i]);
    }
    free(locks);
    assert_int_equal(world_key_count(&the_world), 0);
}

TEST(a_stale_copy_does_not_affect_the_next_lock_in_its_record, WITH_FACTORY)
{
    dlock_lock lock = acquired("k", ONCE);
    dlock_lock copies[] = {lock, lock, lock, lock, lock, lock};
    assert_yes(dlock_release(&lock), &lock);
    acquire(&lock, "k", ONCE);
    assert_ptr_equal(lock._record, copies[0]._record);
    int64_t sends = the_world.sends;
    assert_true(holds_nothing(&copies[0]));
    assert_code(&copies[0], DLOCK_LOST);
    assert_no(dlock_release(&copies[0]), &copies[0], DLOCK_LOST);
    assert_mentions(dlock_why(&copies[0])->text, "a copy of this handle");
    assert_no(dlock_extend(&copies[1], 0), &copies[1], DLOCK_LOST);
    assert_no(dlock_release_after(&copies[2], 1), &copies[2], DLOCK_LOST);
    dlock_forget(&copies[3]);
    dlocki_scope_end(&copies[4]);
    assert_int_equal(the_world.sends, sends);
    acquire(&copies[5], "other", ONCE);
    assert_yes(dlock_release(&lock), &lock);
}

TEST(copies_allow_one_call_at_a_time, WITH_FACTORY)
{
    dlock_lock lock = acquired("k", ONCE);
    dlock_lock copy = lock;
    dlock_lock target = DLOCK_INIT;
    assert_no(dlock_acquire(the_factory, &copy, "other", ONCE), &copy, DLOCK_ARGUMENT);
    assert_true(dlock_extend_start(&lock, AGES, ignore_answer, NULL));
    assert_no(dlock_release(&copy), &copy, DLOCK_ARGUMENT);
    assert_no(dlock_move(&target, &copy), &copy, DLOCK_ARGUMENT);
    run(SETTLE);
    assert_true(dlock_remaining_ms(&copy) > LEASE);
    assert_yes(dlock_release(&copy), &copy);
    assert_true(holds_nothing(&lock));
}

/* The program may free a handle that it has forgotten. */
TEST(on_lost_never_receives_a_forgotten_handle, WITH_FACTORY)
{
    dlock_lock *told = NULL;
    dlock_lock lock = DLOCK_INIT;
    acquire(&lock, "k", OPTIONS(.expiry_ms = SHORT, .on_lost = note_address, .user = &told));
    dlock_lock copy = lock;
    assert_true(dlock_extend_start(&copy, 0, ignore_answer, NULL));
    dlock_forget(&lock);
    run(EXPIRED);
    assert_ptr_equal(told, &copy);
}

TEST(a_handle_outlives_its_factory, WITH_FACTORY)
{
    dlock_lock lost =
        acquired("lost", OPTIONS(.expiry_ms = SHORT, .auto_renew = true, .max_hold_ms = 1));
    dlock_lock old = acquired("k", ONCE);
    const dlocki_life *life = the_factory->life;
    run(EXPIRED);
    const dlock_error *why = dlock_why(&lost);
    end();
    assert_string_equal(why->text, DLOCKI_SAYS_MAX_HOLD);
    assert_true(holds_nothing(&old));
    begin_with(ONE_SERVER, 0);
    assert_ptr_equal(the_factory->life, life);
    dlock_lock locks[] = {acquired("lost", ONCE), acquired("k", ONCE)};
    assert_true(holds_nothing(&old));
    assert_no(dlock_release(&old), &old, DLOCK_ARGUMENT);
    assert_mentions(dlock_why(&old)->text, "closed");
    dlock_forget(&lost);
    acquire(&old, "other", ONCE);
    assert_true(dlock_release(&locks[0]) && dlock_release(&locks[1]));
}

/* ----------------------------------------------------------------------------------- dlock_move */

TEST(a_move_takes_the_lock_and_on_lost_out_of_a_scope, WITH_FACTORY)
{
    dlock_lock *told = NULL;
    dlock_lock to;
    memset(&to, FREED_BYTE, sizeof to);
    {
        DLOCK_SCOPED(from);
        acquire(&from, "k", OPTIONS(.expiry_ms = SHORT, .on_lost = note_address, .user = &told));
        uint64_t fence = dlock_fence(&from);
        assert_yes(dlock_move(&to, &from), &from);
        assert_true(holds_nothing(&from));
        assert_string_equal(from._grant.owner, "");
        assert_int_equal(dlock_fence(&to), fence);
    }
    assert_string_equal(dlock_owner(&to), world_holder(&the_world, "k"));
    assert_yes(dlock_extend(&to, 0), &to);
    run(EXPIRED);
    assert_ptr_equal(told, &to);
    assert_string_equal(dlock_why(&to)->text, DLOCKI_SAYS_EXPIRED);
}

TEST(on_lost_follows_a_move_without_another_call, WITH_FACTORY)
{
    dlock_lock *told = NULL;
    dlock_lock from = DLOCK_INIT;
    dlock_lock to = DLOCK_INIT;
    acquire(&from, "k", OPTIONS(.expiry_ms = SHORT, .on_lost = note_address, .user = &told));
    assert_yes(dlock_move(&to, &from), &from);
    run(EXPIRED);
    assert_ptr_equal(told, &to);
}

TEST(a_cancel_leaves_a_pending_extend_alone, WITH_FACTORY)
{
    dlock_lock lock = acquired("k", ONCE);
    assert_true(dlock_extend_start(&lock, 0, ignore_answer, NULL));
    dlock_cancel(&lock);
    run(SETTLE);
    assert_code(&lock, DLOCK_OK);
    assert_yes(dlock_release(&lock), &lock);
}

static void cancel_the_handle(struct world *world)
{
    world_cancel(world, world->lock);
}

TEST(a_cancel_leaves_an_adoption_alone, WITH_FACTORY)
{
    dlock_lock lock = acquired("k", ONCE);
    dlock_lock heir = DLOCK_INIT;
    the_world.latency_ms = 5;
    the_world.lock = &heir;
    the_world.on_wait = cancel_the_handle;
    assert_yes(dlock_adopt(the_factory, &heir, "k", dlock_owner(&lock), ONCE), &heir);
    the_world.on_wait = NULL;
}

TEST(a_refused_move_changes_no_lock, WITH_FACTORY)
{
    dlock_lock from = acquired("k", ONCE);
    dlock_lock copy = from;
    dlock_lock to = DLOCK_INIT;
    assert_false(dlock_move(&to, NULL));
    assert_no(dlock_move(NULL, &from), &from, DLOCK_ARGUMENT);
    assert_true(dlock_acquire_start(the_factory, &to, "other", ONCE, ignore_answer, NULL));
    assert_no(dlock_move(&to, &from), &from, DLOCK_ARGUMENT);
    assert_mentions(dlock_why(&from)->text, "pending");
    assert_false(dlock_move(&(dlock_lock)DLOCK_INIT, &to));
    run(SETTLE);
    assert_no(dlock_move(&to, &from), &from, DLOCK_ARGUMENT);
    assert_yes(dlock_release(&to), &to);
    assert_yes(dlock_move(&to, &from), &to);   /* the refusal does not go along */
    assert_yes(dlock_move(&to, &to), &to);
    assert_yes(dlock_move(&copy, &to), &copy);
    assert_yes(dlock_release(&copy), &copy);
}

TEST(a_move_takes_along_why_an_acquire_failed, WITH_FACTORY)
{
    dlock_lock from = DLOCK_INIT;
    dlock_lock to = DLOCK_INIT;
    ghost_hold(&the_world, "k", LEASE);
    assert_false(dlock_acquire(the_factory, &from, "k", ONCE));
    assert_yes(dlock_move(&to, &from), &from);
    assert_code(&to, DLOCK_BUSY);
}

static void move_to_user(dlock_lock *lock, void *user)
{
    assert_true(dlock_move(user, lock));
    memset(lock, FREED_BYTE, sizeof *lock);
}

static void move_when_done(dlock_lock *lock, bool answer, void *user)
{
    assert_true(answer);
    move_to_user(lock, user);
}

TEST(callbacks_may_move_their_handle, WITH_FACTORY)
{
    dlock_lock locks[3] = {DLOCK_INIT};
    const dlock_options options = {.expiry_ms = SHORT, .on_lost = move_to_user, .user = &locks[2]};
    assert_true(dlock_acquire_start(the_factory, locks, "k", &options, move_when_done, &locks[1]));
    run(SETTLE);
    assert_true(dlock_is_acquired(&locks[1]));
    run(EXPIRED);
    assert_no(dlock_release(&locks[2]), &locks[2], DLOCK_LOST);
    assert_string_equal(dlock_why(&locks[2])->text, DLOCKI_SAYS_EXPIRED);
}

/* ----------------------------------------------------------------------------------- reclaiming */

TEST(a_kept_handle_has_its_grant_after_its_record_was_reclaimed, WITH_FACTORY)
{
    const dlock_options options = {.expiry_ms = SHORT, .holders = 2};
    char owner[DLOCKI_OWNER_LENGTH + 1];
    (void)acquired("k", &options);
    dlock_lock lock = acquired("k", &options);
    uint64_t fence = dlock_fence(&lock);
    memcpy(owner, dlock_owner(&lock), sizeof owner);
    for (int round = 0; round < 3; round++) {
        reclaim_all();
        assert_false(has_record(&lock));
        assert_no(dlock_is_acquired(&lock), &lock, DLOCK_LOST);
        assert_true(fence != 0 && dlock_fence(&lock) == fence);
        assert_int_equal(dlock_seat(&lock), 1);
        assert_string_equal(dlock_owner(&lock), owner);
        assert_int_equal(the_factory->stats.lost, 2 + round * ROOM);
    }
    dlock_lock copy = lock;
    assert_no(dlock_release(&lock), &lock, DLOCK_LOST);
    assert_true(holds_nothing(&lock));
    assert_int_equal(seen_count(RELEASE), 0);
    acquire(&copy, "k", ONCE);
}

static void delete_first_key(struct world *world)
{
    world_delete(world, "a");
}

static void ask_the_handle(struct world *world)
{
    (void)dlock_is_acquired(world->lock);
}

TEST(a_loss_during_acquire_all_does_not_count_for_the_next_grant, WITH_FACTORY)
{
    static const char *const keys[] = {"a", "b"};
    dlock_lock locks[2] = {DLOCK_INIT, DLOCK_INIT};
    world_hold(&the_world, "b", 3 * SHORT);
    world_at(&the_world, 10, delete_first_key);
    the_world.lock = &locks[0];
    the_world.on_wait = ask_the_handle;
    assert_true(dlock_acquire_all(the_factory, locks, keys, 2,
                                  OPTIONS(.expiry_ms = SHORT, .wait_ms = AGES)));
    the_world.on_wait = NULL;
    assert_int_equal(the_factory->stats.lost, 1);
    uint64_t fence = dlock_fence(&locks[0]);
    reclaim_all();
    assert_false(has_record(&locks[0]));
    assert_int_equal(dlock_fence(&locks[0]), fence);
}

TEST(a_lock_that_was_found_lost_never_gets_its_fence_back, WITH_FACTORY)
{
    crowd_open_inbox(0, "k");
    dlock_lock timed =
        acquired("timed", OPTIONS(.expiry_ms = SHORT, .auto_renew = true, .max_hold_ms = 1));
    dlock_lock broken = acquired("k", BRIEF);
    dlock_lock released = acquired("released", BRIEF);
    dlock_lock stale = released;
    run(SETTLE);
    assert_true(dlock_release(&released) && dlock_break(the_factory, "k", 0, NULL));
    run(SETTLE);
    for (int round = 0; round < 3; round++) {
        assert_true(holds_nothing(&broken));
        assert_true(holds_nothing(&stale));
        reclaim_all();
    }
    assert_false(has_record(&timed) || has_record(&broken));
    assert_true(holds_nothing(&timed));
    assert_code(&timed, DLOCK_LOST);
}

TEST(the_lock_that_expired_first_is_reclaimed_first, WITH_FACTORY)
{
    dlock_lock late = acquired("late", OPTIONS(.expiry_ms = SHORT + SETTLE));
    dlock_lock early = acquired("early", BRIEF);
    dlock_lock extended = acquired("extended", OPTIONS(.expiry_ms = SETTLE));
    dlock_lock in_margin = acquired("k", OPTIONS(.expiry_ms = LEASE, .margin_ms = VALID - 10));
    drop_many(ROOM, ONCE);
    assert_yes(dlock_extend(&extended, LEASE), &extended);
    run(EXPIRED);
    drop_many(1, ONCE);
    assert_true(has_record(&late) && !has_record(&early));
    drop_many(3, ONCE);
    assert_true(!has_record(&late) && dlock_is_acquired(&extended));
    assert_yes(dlock_release(&in_margin), &in_margin);
}

static void acquire_when_lost(dlock_lock *lock, void *user)
{
    assert_true(dlock_acquire(the_factory, &(dlock_lock)DLOCK_INIT, next_key(), ONCE));
    assert_string_equal(dlock_why(lock)->text, DLOCKI_SAYS_EXPIRED);
    *(int *)user += 1;
}

TEST(a_record_stays_until_its_callbacks_have_run, WITH_FACTORY)
{
    int losses = 0;
    const dlock_options told = {.expiry_ms = SHORT, .on_lost = acquire_when_lost, .user = &losses};
    dlock_lock locks[3] = {DLOCK_INIT};
    records_exhaust(the_factory);
    acquire(&locks[0], "a", &told);
    acquire(&locks[1], "b", &told);
    assert_true(dlock_acquire_start(the_factory, &locks[2], "c", BRIEF, ignore_answer, NULL));
    assert_true(dlock_acquire(the_factory, &(dlock_lock)DLOCK_INIT, "k", ONCE));
    assert_true(dlock_is_pending(&locks[2]) && phase_of(&locks[2]) == DLOCKI_PHASE_HELD);
    world_sleep(&the_world, EXPIRED);
    assert_true(dlock_acquire(the_factory, &(dlock_lock)DLOCK_INIT, "other", ONCE));
    run(SETTLE);
    assert_int_equal(losses, 2);
    assert_code(&locks[2], DLOCK_TIMEOUT);
    drop_many(3, ONCE);
    assert_false(has_record(&locks[0]) || has_record(&locks[1]));
}

/* --------------------------------------------------------------------------------------- memory */

TEST(memory_is_allocated_only_at_a_new_peak)
{
    static const int32_t reserves[] = {0, 1, 100};
    for (size_t i = 0; i < COUNT(reserves); i++) {
        int room = reserves[i] > ROOM ? reserves[i] : ROOM;
        begin_with(ONE_SERVER, reserves[i]);
        int before = heap.allocations;
        drop_many(room, BRIEF);
        assert_int_equal(heap.allocations, before);
        dlock_lock lock = acquired("k", BRIEF);
        assert_int_equal(heap.allocations, before + 1);
        assert_yes(dlock_release(&lock), &lock);
        run(EXPIRED);
        drop_many(room + 1, BRIEF);
        assert_int_equal(heap.allocations, before + 1);
        end();
    }
}

TEST(the_close_frees_the_records_of_lost_locks, WITH_FACTORY)
{
    drop_many(2 * ROOM, OPTIONS(.expiry_ms = SHORT, .auto_renew = true, .max_hold_ms = 1));
    run(EXPIRED);
    drop_many(1, BRIEF);   /* this sorts them */
    assert_int_equal(the_factory->stats.lost, 2 * ROOM);
}

TEST(reserved_room_is_enough_on_several_servers)
{
    for (int setup = CLUSTER; setup < SETUPS; setup++) {
        begin_with(setup, ROOM);
        works_again(the_factory, "k");
        heap.most = heap.allocations;
        for (int round = 0; round < 3; round++) {
            reclaim_all();
        }
        end();
    }
}

TEST(without_memory_for_a_record_the_call_fails, WITH_FACTORY)
{
    static const char *const keys[] = {"a", "b"};
    dlock_lock locks[2] = {DLOCK_INIT};
    dlock_error error;
    heap.most = heap.allocations;
    drop_many(ROOM - 1, ONCE);
    assert_no(dlock_acquire_all(the_factory, locks, keys, 2, ONCE), locks, DLOCK_MEMORY);
    acquire(&locks[1], "a", ONCE);
    assert_no(dlock_acquire(the_factory, locks, "k", OPTIONS(.fail_open = true)), locks,
              DLOCK_MEMORY);
    assert_no(dlock_acquire_start(the_factory, locks, "k", ONCE, ignore_answer, NULL), locks,
              DLOCK_MEMORY);
    assert_false(dlock_break(the_factory, "a", 0, &error));
    assert_int_equal(error.code, DLOCK_MEMORY);
    assert_yes(dlock_release(&locks[1]), &locks[1]);
    acquire(locks, "k", ONCE);
}

TEST(an_open_that_cannot_reserve_leaves_nothing, WITH_FACTORY)
{
    static const int32_t reserves[] = {-1, DLOCKI_RESERVE_MAX + 1, DLOCKI_RESERVE_MAX};
    dlock_config config = {.alloc = counted_alloc, .free = counted_free};
    dlock_error error;
    heap.most = heap.allocations + 10;
    for (size_t i = 0; i < COUNT(reserves); i++) {
        config.reserve_locks = reserves[i];
        assert_null(dlocki_open_in(&fake_kernel, &the_world, the_world.url, &config, &error));
        assert_int_equal(error.code, i < 2 ? DLOCK_ARGUMENT : DLOCK_MEMORY);
    }
    for (const dlocki_life *life = dlocki_lives; life != NULL; life = life->next) {
        assert_int_equal(life->taken, life == the_factory->life);
    }
}

TEST(a_million_dropped_locks_leave_the_memory_flat, WITH_FACTORY)
{
    const char *fewer = getenv("DLOCK_SEEDS");
    const long count = fewer != NULL ? strtol(fewer, NULL, 10) : 1000000;
    const dlock_options options = {.expiry_ms = SHORT, .no_fence = true};
    for (long i = 0; i < EXPIRED + count; i++) {
        dlock_lock lock = DLOCK_INIT;
        heap.most = i < EXPIRED ? heap.most : heap.allocations;
        the_world.waits = 0;
        assert_yes(dlock_acquire(the_factory, &lock, next_key(), &options), &lock);
        world_sleep(&the_world, 1);
    }
    assert_in_range(the_factory->records.count, SHORT, SHORT + 10);
}

#ifdef DLOCKI_ASAN
TEST(a_spare_record_is_poisoned, WITH_FACTORY)
{
    dlock_lock lock = acquired("k", ONCE);
    dlocki_record *record = record_of(&lock);
    assert_null(__asan_region_is_poisoned(record, sizeof *record));
    assert_yes(dlock_release(&lock), &lock);
    assert_ptr_equal(__asan_region_is_poisoned(record, sizeof *record), &record->_caller);
    assert_true(__asan_address_is_poisoned(record->_lost_why.text));
}
#endif

/* --------------------------------------------------------------------------------------- texts */

static bool blames_itself(const char *key, int64_t wait_ms)
{
    dlock_lock lock = DLOCK_INIT;
    assert_no(dlock_acquire(the_factory, &lock, key, OPTIONS(.wait_ms = wait_ms)), &lock,
              wait_ms > 0 ? DLOCK_TIMEOUT : DLOCK_BUSY);
    const char *text = dlock_why(&lock)->text;
    const char *own = strstr(text, "This same factory");
    assert_true(own == NULL || strstr(text, dlock_code_text(DLOCK_BUSY)) == NULL);
    assert_int_equal(strstr(text, "Only one attempt") != NULL, wait_ms == 0);
    return own != NULL;
}

TEST(the_text_says_if_the_same_factory_holds_the_lock)
{
    for (int setup = 0; setup < SETUPS; setup++) {
        dlock_lock waiter = DLOCK_INIT;
        begin_with(setup, 0);
        dlock_lock lock = acquired("k", ONCE);
        assert_true(dlock_acquire_start(the_factory, &waiter, "k", PATIENT, ignore_answer, NULL));
        assert_true(blames_itself("k", 0));
        assert_yes(dlock_extend(&lock, 0), &lock);
        assert_true(blames_itself("k", SHORT));
        (void)acquired("expired", BRIEF);
        run(EXPIRED);
        lock = acquired("expired", ONCE);
        dlock_forget(&lock);
        assert_false(blames_itself("expired", 0));
        end();
    }
}

enum { ABORTED = 42 };

static void exit_as_aborted(int number)
{
    (void)number;
    _exit(ABORTED);
}

/* The list of transitions is worth something only while the tests' builds check it. */
TEST(an_illegal_transition_fails_an_assertion)
{
    struct world *world = world_begin();
    dlock_factory *factory = world_open(world, NULL);
    dlock_lock lock = DLOCK_INIT;
    assert_yes(dlock_acquire(factory, &lock, "k", NULL), &lock);

    pid_t child = fork();
    if (child == 0) {
        (void)signal(SIGABRT, exit_as_aborted);
        dlocki_phase_enter(factory, record_of(&lock), DLOCKI_PHASE_DEGRADED);
        _exit(0);
    }

    int status = 0;
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_true(WIFEXITED(status));
    assert_int_equal(WEXITSTATUS(status), ABORTED);
    world_close_clean(world, factory);
}

int main(void)
{
    return run_suite();
}
