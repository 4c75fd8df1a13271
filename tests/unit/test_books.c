/* The books of a factory: timers, lists, the index of owners, the pool of randomness, the debts. By
 * random operations, each against something slow and simple. No socket, no server.
 *
 * DLOCK_SEED=n begins with another seed. */
#define _GNU_SOURCE
#include <semaphore.h>
#include <stdlib.h>
static int ring(sem_t *bell);
#define sem_post(bell) ring(bell)
#include "tests/tools/library.h"
#include "tests/tools/random.h"

enum { HANDLES = 200, ROUNDS = 40000 };

static uint64_t seed;

static int below(int most)
{
    return (int)(random_next(&seed) % (uint64_t)most);
}

static dlock_lock *locks; /* HANDLES of them, as new */

static int setup(void **state)
{
    const char *one = getenv("DLOCK_SEED");
    dlock_factory *factory;
    seed = one != NULL && *one != 0 ? strtoull(one, NULL, 10) : 1;
    locks = (dlock_lock *)calloc(HANDLES, sizeof *locks);
    assert_non_null(locks);
    factory = open_factory("redis://host", NULL);
    for (int i = 0; i < HANDLES; i++) {
        locks[i]._home = &factory->node;
        locks[i]._due_at = DLOCKI_NEVER;
        locks[i]._deadline = DLOCKI_NEVER;
        locks[i]._wake_at = DLOCKI_NEVER;
    }
    *state = factory;
    return 0;
}

/* What a test left in the books is struck: nobody is to be told, nothing is to be sent. */
static int teardown(void **state)
{
    dlock_factory *factory = (dlock_factory *)*state;
    for (int i = 0; i < HANDLES; i++) {
        dlocki_strike(factory, &locks[i]);
    }
    while (factory->node.debts.first >= 0) {
        dlocki_debt_remove(&factory->node.debts, factory->node.debts.first);
    }
    assert_null(factory->handles.timers);
    assert_int_equal(factory->node.listeners, 0);
    assert_int_equal(factory->node.debts.reserved, 0);
    dlock_close(factory);
    free(locks);
    return 0;
}

/* --------------------------------------------------------------------------------------- timers */

/* Puts a handle where its timer is due at that instant. */
static void set_timer(dlock_factory *factory, dlock_lock *lock, int64_t at)
{
    if (lock->_list != &factory->handles.pending) {
        dlocki_list_move(lock, &factory->handles.pending);
    }
    lock->_deadline = at;
    lock->_wake_at = dlocki_plus(at, below(2));   /* the earlier of the two */
    if (below(2) == 0) {
        lock->_deadline = lock->_wake_at;
        lock->_wake_at = at;
    }
    dlocki_timer_move(&factory->handles, lock);
    assert_int_equal(lock->_due_at, at);
}

/* How many nodes there are; a child is not due before its parent, and knows who is to its left. */
static int heap_count(const dlock_factory *factory)
{
    const dlock_lock *stack[HANDLES + 1];
    int depth = 0;
    int count = 0;
    if (factory->handles.timers != NULL) {
        assert_null(factory->handles.timers->_heap_previous);
        assert_null(factory->handles.timers->_heap_next);
        stack[depth++] = factory->handles.timers;
    }
    while (depth > 0) {
        const dlock_lock *node = stack[--depth];
        const dlock_lock *before = node;
        count++;
        for (const dlock_lock *child = node->_heap_child; child != NULL;
             child = child->_heap_next) {
            assert_true(child->_due_at >= node->_due_at);
            assert_ptr_equal(child->_heap_previous, before);
            before = child;
            assert_true(depth < HANDLES);
            stack[depth++] = child;
        }
    }
    return count;
}

static void check_timers(const dlock_factory *factory)
{
    int64_t earliest = DLOCKI_NEVER;
    int count = 0;
    for (int i = 0; i < HANDLES; i++) {
        earliest = dlocki_least(earliest, locks[i]._due_at);
        count += locks[i]._due_at < DLOCKI_NEVER;
    }
    assert_int_equal(factory->handles.timers != NULL, count > 0);
    if (factory->handles.timers != NULL) {
        assert_int_equal(factory->handles.timers->_due_at, earliest);
    }
    assert_int_equal(heap_count(factory), count);
}

static void the_earliest_timer_is_the_first_whatever_was_moved(void **state)
{
    dlock_factory *factory = (dlock_factory *)*state;
    for (int round = 0; round < ROUNDS; round++) {
        dlock_lock *lock = &locks[below(HANDLES)];
        switch (below(8)) {
        case 0:
            set_timer(factory, lock, DLOCKI_NEVER);   /* not any more */
            break;
        case 1:
            dlocki_list_move(lock, NULL);   /* neither: it belongs to nobody */
            dlocki_timer_move(&factory->handles, lock);
            assert_int_equal(lock->_due_at, DLOCKI_NEVER);
            break;
        case 2:
            if (factory->handles.timers != NULL) {   /* it has fired */
                lock = factory->handles.timers;
                set_timer(factory, lock, lock->_due_at + below(1000));
            }
            break;
        case 3:
            set_timer(factory, lock, below(20));   /* many at the same instant */
            break;
        default:
            set_timer(factory, lock, below(100000));
            break;
        }
        check_timers(factory);
    }
}

static void timers_fire_in_order_and_each_once(void **state)
{
    dlock_factory *factory = (dlock_factory *)*state;
    for (int round = 0; round < 200; round++) {
        int count = 1 + below(HANDLES);
        int64_t last = 0;
        for (int i = 0; i < count; i++) {
            set_timer(factory, &locks[i],
                      round % 3 == 0   ? i
                      : round % 3 == 1 ? HANDLES - i
                                       : below(50));
        }
        for (int i = 0; i < count; i++) {
            dlock_lock *first = factory->handles.timers;
            assert_non_null(first);
            assert_true(first->_due_at >= last);
            last = first->_due_at;
            dlocki_list_move(first, NULL);
            dlocki_timer_move(&factory->handles, first);
            assert_null(first->_heap_child);
            assert_null(first->_heap_next);
            assert_null(first->_heap_previous);
        }
        assert_null(factory->handles.timers);
    }
}

/* Which instants of a handle are timers depends on the list that it is in. */
static void a_timer_is_what_the_state_of_a_handle_waits_for(void **state)
{
    static const struct {
        int list; /* 0 pending, 1 held, 2 lost, 3 over, 4 none */
        bool renews;
        bool tells;
        int64_t deadline, wake, valid, due;
    } cases[] = {
        {0, false, false, 500, 300, 100, 300},
        {0, true, true, 300, 500, 100, 300},
        {0, false, false, 300, DLOCKI_NEVER, 100, 300},
        {0, false, false, DLOCKI_NEVER, 300, 100, 300},
        {0, false, false, DLOCKI_NEVER, DLOCKI_NEVER, 100, DLOCKI_NEVER},
        {1, false, false, 10, 20, 100, DLOCKI_NEVER},
        {1, true, false, 10, 200, 100, 100},
        {1, true, false, 10, 50, 100, 50},
        {1, false, true, 10, 200, 100, 100},
        {1, false, true, 10, DLOCKI_NEVER, 100, 100},
        {1, true, true, 10, DLOCKI_NEVER, DLOCKI_NEVER, DLOCKI_NEVER},
        {2, true, true, 10, 20, 100, DLOCKI_NEVER},
        {3, true, true, 10, 20, 100, DLOCKI_NEVER},
        {4, true, true, 10, 20, 100, DLOCKI_NEVER},
    };
    dlock_factory *factory = (dlock_factory *)*state;
    dlocki_list *lists[] = {&factory->handles.pending, &factory->handles.held,
                            &factory->handles.lost, &factory->handles.over, NULL};
    for (size_t i = 0; i < COUNT(cases) * COUNT(cases); i++) {   /* from each to each */
        dlock_lock *lock = &locks[0];
        for (int step = 0; step < 2; step++) {
            size_t row = step == 0 ? i / COUNT(cases) : i % COUNT(cases);
            dlocki_list_move(lock, lists[cases[row].list]);
            lock->_auto_renew = cases[row].renews;
            lock->_on_lost = cases[row].tells ? nobody_cares : NULL;
            lock->_deadline = cases[row].deadline;
            lock->_wake_at = cases[row].wake;
            lock->_valid_until = cases[row].valid;
            dlocki_timer_move(&factory->handles, lock);
            assert_int_equal(lock->_due_at, cases[row].due);
            check_timers(factory);
        }
    }
}

/* ---------------------------------------------------------------------------------------- lists */

/* What stands in each list, in order; slow. */
static struct {
    int count;
    dlock_lock *at[HANDLES];
} model[3];

static void model_remove(int list, const dlock_lock *lock)
{
    int i = 0;
    while (i < model[list].count && model[list].at[i] != lock) {
        i++;
    }
    if (i < model[list].count) {
        model[list].count--;
        memmove(&model[list].at[i], &model[list].at[i + 1],
                (size_t)(model[list].count - i) * sizeof *model[list].at);
    }
}

static void model_insert(int list, int place, dlock_lock *lock)
{
    memmove(&model[list].at[place + 1], &model[list].at[place],
            (size_t)(model[list].count - place) * sizeof *model[list].at);
    model[list].at[place] = lock;
    model[list].count++;
}

static void check_list(const dlocki_list *list, int number)
{
    const dlock_lock *before = NULL;
    const dlock_lock *lock = list->first;
    for (int i = 0; i < model[number].count; i++) {
        assert_ptr_equal(lock, model[number].at[i]);
        assert_ptr_equal(lock->_previous, before);
        assert_ptr_equal(lock->_list, list);
        before = lock;
        lock = lock->_next;
    }
    assert_null(lock);
    assert_ptr_equal(list->last, before);
}

static void a_handle_is_in_one_list_and_at_its_end(void **state)
{
    dlock_factory *factory = (dlock_factory *)*state;
    dlocki_list *lists[] = {&factory->handles.pending, &factory->handles.held,
                            &factory->handles.lost};
    memset(model, 0, sizeof model);
    for (int round = 0; round < ROUNDS; round++) {
        dlock_lock *lock = &locks[below(HANDLES)];
        int to = below(4);
        for (int i = 0; i < 3; i++) {
            model_remove(i, lock);
        }
        if (to < 3) {
            model_insert(to, model[to].count, lock);
        }
        dlocki_list_move(lock, to < 3 ? lists[to] : NULL);
        assert_int_equal(lock->_list == NULL, to == 3);
        for (int i = 0; i < 3 && round % 16 == 0; i++) {
            check_list(lists[i], i);
        }
    }
}

static void check_line(const dlocki_list *line, int number)
{
    const dlock_lock *before = NULL;
    const dlock_lock *lock = line->first;
    for (int i = 0; i < model[number].count; i++) {
        assert_ptr_equal(lock, model[number].at[i]);
        assert_ptr_equal(lock->_unsent_previous, before);
        assert_ptr_equal(lock->_unsent, line);
        before = lock;
        lock = lock->_unsent_next;
    }
    assert_null(lock);
    assert_ptr_equal(line->last, before);
}

/* Who acquires stands in the order of arrival, however often it is asked again; the rest is sent as
 * it comes. A handle's place in a list is another matter. */
static void asks_are_sent_in_the_order_of_arrival(void **state)
{
    dlock_factory *factory = (dlock_factory *)*state;
    uint64_t arrivals = 0;
    memset(model, 0, sizeof model);
    for (int round = 0; round < ROUNDS; round++) {
        dlock_lock *lock = &locks[below(HANDLES)];
        bool asks = (lock - locks) % 2 == 0;
        int line = asks ? 1 : 0;
        int place = model[line].count;
        lock->_verb = asks ? DLOCKI_VERB_ACQUIRE : DLOCKI_VERB_RELEASE;
        model_remove(line, lock);
        if (below(3) == 0) {
            dlocki_unsent_move(lock, NULL);
            assert_null(lock->_unsent);
            assert_null(lock->_unsent_next);
            assert_null(lock->_unsent_previous);
        } else {
            if (lock->_unsent == NULL && (lock->_arrival == 0 || below(2) == 0)) {
                lock->_arrival = ++arrivals;   /* a new call; else it is asked again */
            }
            for (place = 0; place < model[line].count &&
                            (!asks || model[line].at[place]->_arrival < lock->_arrival);
                 place++) {
            }
            model_insert(line, place, lock);
            dlocki_unsent_move(lock, &factory->node.unsent[line]);
        }
        if (round % 16 == 0) {
            check_line(&factory->node.unsent[0], 0);
            check_line(&factory->node.unsent[1], 1);
        }
    }
}

/* --------------------------------------------------------------------------------------- owners */

static void give_owner(dlock_lock *lock, int alike)
{
    char tail[17];
    (void)snprintf(tail, sizeof tail, "%016llx", (unsigned long long)random_next(&seed));
    if (alike > 0) {   /* so many of its last digits are not random */
        memset(tail + 16 - alike, 'a', (size_t)alike);
    }
    (void)snprintf(lock->_owner, sizeof lock->_owner, "dl1-0123456789abcdef%s", tail);
}

/* How many handles are in the trees. Returns how many steps lead to all of them together. */
static int count_owners(const dlocki_handles *handles, int *count)
{
    const dlock_lock *stack[64];
    int depths[64];
    int steps = 0;
    for (int i = 0; i < DLOCKI_TREES; i++) {
        int left = 0;
        stack[0] = handles->trees[i];
        depths[left++] = 1;
        while (left > 0) {
            const dlock_lock *lock = stack[--left];
            int depth = depths[left];
            for (int side = 0; lock != NULL && side < 2; side++) {
                assert_true(left < 64);
                stack[left] = lock->_owner_next[side];
                depths[left++] = depth + 1;
            }
            *count += lock != NULL;
            steps += lock != NULL ? depth : 0;
        }
    }
    return steps;
}

static void check_index(dlock_factory *factory, const bool *known)
{
    int count = 0;
    int found = 0;
    for (int i = 0; i < HANDLES; i++) {
        if (known[i]) {
            assert_ptr_equal(dlocki_owner_find(&factory->handles, locks[i]._owner), &locks[i]);
        } else if (locks[i]._owner[0] != 0) {
            assert_null(dlocki_owner_find(&factory->handles, locks[i]._owner));
        }
        assert_int_equal(locks[i]._owner_way != 0, known[i]);
        count += known[i];
    }
    count_owners(&factory->handles, &found);
    assert_int_equal(found, count);
}

/* Also while many look alike, and where an owner is replaced by another before it is made known. */
static void an_owner_is_found_as_long_as_it_is_known(void **state)
{
    dlock_factory *factory = (dlock_factory *)*state;
    bool known[HANDLES] = {false};
    for (int round = 0; round < ROUNDS; round++) {
        int i = below(HANDLES);
        switch (below(4)) {
        case 0:
            dlocki_index(&factory->handles, &locks[i], false);
            known[i] = false;
            break;
        case 1:
            dlocki_index(&factory->handles, &locks[i], known[i]);   /* once more: nothing */
            break;
        default:
            give_owner(&locks[i], below(3) * 2);
            dlocki_index(&factory->handles, &locks[i], true);
            known[i] = true;
            break;
        }
        if (round % 64 == 0) {
            check_index(factory, known);
        }
    }
    assert_null(dlocki_owner_find(&factory->handles, "dl1-0123456789abcdef0123456789abcdef"));
}

static void few_steps_lead_to_an_owner_among_fifty_thousand(void **state)
{
    enum { MANY = 50000 };
    dlocki_handles *handles = &((dlock_factory *)*state)->handles;
    dlock_lock *many = (dlock_lock *)calloc(MANY, sizeof *many);
    int count = 0;
    assert_non_null(many);
    for (int i = 0; i < MANY; i++) {
        give_owner(&many[i], 0);
        dlocki_index(handles, &many[i], true);
    }
    assert_true(count_owners(handles, &count) < 6 * MANY);
    assert_int_equal(count, MANY);
    for (int i = 0; i < MANY; i++) {
        assert_ptr_equal(dlocki_owner_find(handles, many[i]._owner), &many[i]);
        dlocki_index(handles, &many[i], false);
    }
    free(many);
}

static void who_needs_the_inbox_is_counted_once(void **state)
{
    dlock_factory *factory = (dlock_factory *)*state;
    for (int round = 0; round < 5000; round++) {
        dlock_lock *lock = &locks[below(HANDLES)];
        bool listens = below(2) == 0;
        int count = 0;
        give_owner(lock, 0);
        dlocki_listen(&factory->handles, lock, listens);
        if (listens) {
            assert_ptr_equal(dlocki_owner_find(&factory->handles, lock->_owner), lock);
        }
        for (int i = 0; i < HANDLES; i++) {
            count += locks[i]._listens;
        }
        assert_int_equal(factory->node.listeners, count);
    }
}

/* ----------------------------------------------------------------------------------- randomness */

static int pools;
static bool no_random;

/* Eight bytes that count, over and over. */
static bool counting(void *world, unsigned char *bytes, size_t count)
{
    static uint64_t next;
    (void)world;
    assert_int_equal(count % 8, 0);
    for (; count > 0 && !no_random; count -= 8) {
        next++;
        memcpy(bytes, &next, 8);
        bytes += 8;
    }
    pools++;
    return !no_random;
}

static void randomness_is_used_once_and_wiped(void **state)
{
    dlock_factory *factory = (dlock_factory *)*state;
    const dlocki_kernel *kept = factory->kernel;
    dlocki_kernel kernel = *kept;
    bool seen[5001] = {false};
    kernel.random = counting;
    factory->kernel = &kernel;
    factory->pool_left = 0;
    pools = 0;
    for (int i = 0; i < 64 * 70; i++) {
        uint64_t value;
        assert_true(dlocki_random_draw(factory, (unsigned char *)&value));
        assert_true(value >= 1 && value <= 5000);
        assert_false(seen[value]);
        seen[value] = true;
        assert_int_equal(pools, i / 64 + 1);
        for (size_t j = 0; j < sizeof factory->pool; j += 8) {   /* what is left is still to come */
            memcpy(&value, factory->pool + j, 8);
            assert_int_equal(value != 0, j < (size_t)factory->pool_left);
            assert_true(value == 0 || !seen[value]);
        }
    }
    factory->kernel = kept;
}

/* Never anything weaker: without randomness nothing is drawn, and with it everything goes on. */
static void without_randomness_nothing_is_drawn(void **state)
{
    dlock_factory *factory = (dlock_factory *)*state;
    const dlocki_kernel *kept = factory->kernel;
    dlocki_kernel kernel = *kept;
    unsigned char bytes[8];
    kernel.random = counting;
    factory->kernel = &kernel;
    no_random = true;
    while (factory->pool_left >= 8) {
        assert_true(dlocki_random_draw(factory, bytes));
    }
    for (int i = 0; i < 3; i++) {
        assert_false(dlocki_random_draw(factory, bytes));
        assert_true(factory->pool_left < 8);
    }
    no_random = false;
    assert_true(dlocki_random_draw(factory, bytes));
    factory->kernel = kept;
}

/* The first half is the factory's, the second is new each time; all of it lower-case digits. */
static void no_two_owners_are_alike(void **state)
{
    enum { OWNERS = 100000, SLOTS = 1 << 18 };
    dlock_factory *factory = (dlock_factory *)*state;
    uint64_t *slots = (uint64_t *)calloc(SLOTS, sizeof *slots);
    dlock_lock *lock = &locks[0];
    assert_non_null(slots);
    for (int i = 0; i < OWNERS; i++) {
        unsigned char random[8];
        dlocki_event in;
        uint64_t value;
        size_t at;
        memset(&in, 0, sizeof in);
        assert_true(dlocki_random_draw(factory, random));
        in.factory = factory->id;
        in.random = random;
        lock->_ticket = true;
        lock->_burnt = true;
        assert_true(dlocki_draw_owner(lock, &in));
        assert_false(lock->_ticket || lock->_burnt);
        assert_int_equal(strlen(lock->_owner), DLOCKI_OWNER_LENGTH);
        assert_memory_equal(lock->_owner, "dl1-", 4);
        assert_memory_equal(lock->_owner + 4, factory->id, 16);
        assert_int_equal(strspn(lock->_owner + 20, "0123456789abcdef"), 16);
        value = strtoull(lock->_owner + 20, NULL, 16);
        for (at = value % SLOTS; slots[at] != 0; at = (at + 1) % SLOTS) {
            assert_true(slots[at] != value);
        }
        slots[at] = value;
    }
    free(slots);
}

static void two_factories_share_no_half(void **state)
{
    dlock_factory *factory = (dlock_factory *)*state;
    for (int i = 0; i < 100; i++) {
        dlock_factory *other = open_factory("redis://host", NULL);
        assert_int_equal(strlen(other->id), 16);
        assert_int_equal(strspn(other->id, "0123456789abcdef"), 16);
        assert_string_not_equal(other->id, factory->id);
        dlock_close(other);
    }
}

/* ---------------------------------------------------------------------------------------- debts */

/* The debts in their order, by the handles that they came from. */
static void check_debts(dlock_factory *factory)
{
    int before = -1;
    int i = factory->node.debts.first;
    int free_count = 0;
    for (int n = 0; n < model[0].count; n++) {
        const dlocki_debt *debt;
        assert_true(i >= 0 && i < factory->node.debts.room);
        debt = &factory->node.debts.table[i];
        assert_int_equal(debt->previous, before);
        assert_string_equal(debt->owner, model[0].at[n]->_owner);
        assert_int_equal(debt->key_length, model[0].at[n]->_key_length);
        assert_memory_equal(debt->key, model[0].at[n]->_key, debt->key_length);
        before = i;
        i = debt->next;
    }
    assert_int_equal(i, -1);
    assert_int_equal(factory->node.debts.last, before);
    assert_int_equal(factory->node.debts.count, model[0].count);
    for (i = factory->node.debts.free; i >= 0; i = factory->node.debts.table[i].next) {
        assert_int_equal(factory->node.debts.table[i].owner[0], 0);   /* wiped */
        assert_int_equal(factory->node.debts.table[i].key[0], 0);
        free_count++;
        assert_true(free_count <= factory->node.debts.room);
    }
    assert_int_equal(free_count + factory->node.debts.count, factory->node.debts.room);
}

static int debt_of(const dlock_factory *factory, const dlock_lock *lock)
{
    int i = factory->node.debts.first;
    while (i >= 0 && strcmp(factory->node.debts.table[i].owner, lock->_owner) != 0) {
        i = factory->node.debts.table[i].next;
    }
    return i;
}

/* Oldest first, one for each owner; there is room for as many as handles stand in line. */
static void debts_are_kept_in_order_and_each_owner_once(void **state)
{
    dlock_factory *factory = (dlock_factory *)*state;
    memset(model, 0, sizeof model);
    for (int i = 0; i < HANDLES; i++) {
        locks[i]._verb = DLOCKI_VERB_ACQUIRE;
        locks[i]._expiry_ms = 10000;
        locks[i]._key_length = (unsigned short)(1 + below(DLOCK_KEY_MAX));
        memset(locks[i]._key, 'a' + i % 26, locks[i]._key_length);
    }
    for (int round = 0; round < ROUNDS / 4; round++) {
        dlock_lock *lock = &locks[below(HANDLES)];
        int index = lock->_owner[0] != 0 ? debt_of(factory, lock) : -1;
        if (below(3) > 0) {
            dlocki_debt *debt;
            if (index < 0) {
                give_owner(lock, 0);
                model_insert(0, model[0].count, lock);
            }
            lock->_state =
                index < 0 ? DLOCKI_STATE_UNUSED : DLOCKI_STATE_OWED; /* a release, called again */
            debt = dlocki_owe(factory, lock, 0);
            assert_non_null(debt);
            assert_true(index < 0 || debt == &factory->node.debts.table[index]);
        } else if (index >= 0) {
            model_remove(0, lock);
            dlocki_debt_remove(&factory->node.debts, index);
        }
        check_debts(factory);
    }
    assert_true(factory->node.debts.room >= 128);   /* it has grown */
}

/* With a lease and a time for the command, and as long as a queue lasts where a place may stand. */
/* Nobody looks at all debts each time: so whatever befalls one must be noticed. */
static void when_a_debt_is_due_is_known_whatever_befalls_it(void **state)
{
    dlock_factory *factory = (dlock_factory *)*state;
    dlocki_node *node = &factory->node;
    dlocki_debts *debts = &node->debts;
    dlocki_verdict later;
    memset(&later, 0, sizeof later);
    later.kind = DLOCKI_VERDICT_LATER;
    factory->now = 5000;
    for (int round = 0; round < ROUNDS; round++) {
        dlock_lock *lock = &locks[below(HANDLES)];
        int64_t due = DLOCKI_NEVER;
        int64_t said;
        int first = debts->first;
        lock->_verb = DLOCKI_VERB_ACQUIRE;
        lock->_expiry_ms = 1000000000;
        lock->_state = DLOCKI_STATE_UNUSED;
        switch (debts->count > 50 ? 5 : below(below(20) == 0 ? 3 : 7)) {
        case 0:
            dlocki_debts_put_off(node);
            break;
        case 1:
            dlocki_debts_hurry(debts, factory->now);
            break;
        case 2:
            dlocki_debts_unsent(debts);
            break;
        case 3:
        case 4:
            give_owner(lock, 0);
            dlocki_owe_undo(factory, lock, below(2) == 0);
            break;
        default:
            if (first >= 0 && debts->table[first].sent) {
                dlocki_answer_debt(node, first, false, &later);
            } else if (first >= 0 && below(2) == 0) {
                debts->table[first].sent = true;
                debts->sent++;
            } else if (first >= 0) {
                dlocki_debt_remove(debts, first);
            }
        }
        factory->now += below(40);
        for (int i = debts->first; i >= 0; i = debts->table[i].next) {
            due = debts->table[i].sent ? due : dlocki_least(due, debts->table[i].due_at);
        }
        said = dlocki_debts_due(debts, factory->now);
        assert_int_equal(said <= factory->now, due <= factory->now);
        assert_true(said <= dlocki_most(due, factory->now));
        debts->calm_until = said;
    }
}

static void a_debt_is_owed_until_nothing_can_stand_any_more(void **state)
{
    dlock_factory *factory = (dlock_factory *)*state;
    dlock_lock *lock = &locks[0];
    dlocki_debt *debt;
    factory->now = 5000;
    lock->_verb = DLOCKI_VERB_ACQUIRE;
    lock->_expiry_ms = 10000;
    lock->_lapses_at = 7000;   /* of an earlier lock */
    give_owner(lock, 0);
    debt = dlocki_owe(factory, lock, 0);
    assert_int_equal(debt->letter, 0);
    assert_int_equal(debt->due_at, 5000);
    assert_int_equal(dlocki_debt_lapses(factory, debt), 5000 + 10000 + 102 + 1000);
    give_owner(lock, 0);
    lock->_ticket = true;
    debt = dlocki_owe(factory, lock, 0);
    assert_int_equal(debt->letter, 'g');
    assert_int_equal(debt->expiry_ms, 10000);
    assert_true(dlocki_debt_lapses(factory, debt) >= 5000 + 10000 + 102 + 1000 + 600000);
    give_owner(lock, 0);
    lock->_no_fence = true;
    assert_int_equal(dlocki_owe(factory, lock, 0)->letter, 'n');
    give_owner(lock, 0);
    lock->_ticket = false;
    lock->_verb = DLOCKI_VERB_RELEASE;
    assert_true(dlocki_debt_lapses(factory, dlocki_owe(factory, lock, 0)) >= 7000 + 1000);
    lock->_lapses_at = 1000;   /* long ago: it is tried all the same */
    give_owner(lock, 0);
    assert_true(dlocki_debt_lapses(factory, dlocki_owe(factory, lock, 0)) > factory->now);
    /* what is bound to one connection is not what is owed on any */
    lock->_state = DLOCKI_STATE_OWED;
    debt = dlocki_owe(factory, lock, 7);
    assert_int_equal(debt->bound_to, 7);
    assert_ptr_not_equal(debt, dlocki_owe(factory, lock, 0));
    assert_int_equal(factory->node.debts.count, 6);
}

static int refusals;

static void *refuse(size_t size, void *user)
{
    (void)user;
    refusals++;
    (void)size;
    return NULL;
}

/* Whoever stands in line has room reserved, so that giving up his place never needs memory. */
static void a_reserved_debt_needs_no_memory(void **state)
{
    dlock_factory *factory = (dlock_factory *)*state;
    factory->alloc = refuse;
    refusals = 0;
    for (int i = 0; i < DLOCK_DEBT_MAX; i++) {
        assert_true(dlocki_debts_fit(factory, &factory->node.debts));
        dlocki_reserve(&locks[i], true);
        dlocki_reserve(&locks[i], true);   /* once */
        assert_int_equal(factory->node.debts.reserved, i + 1);
    }
    assert_int_equal(refusals, 0);
    assert_false(dlocki_debts_fit(factory, &factory->node.debts));
    assert_int_equal(refusals, 1);
    give_owner(&locks[DLOCK_DEBT_MAX], 0);
    assert_null(dlocki_owe(factory, &locks[DLOCK_DEBT_MAX], 0));
    assert_int_equal(factory->node.debts.count, 0);
    refusals = 0;
    for (int i = 0; i < DLOCK_DEBT_MAX; i++) {
        locks[i]._verb = DLOCKI_VERB_ACQUIRE;
        locks[i]._expiry_ms = 1000;
        give_owner(&locks[i], 0);
        assert_non_null(dlocki_owe(factory, &locks[i], 0));
        assert_false(locks[i]._reserved);
        assert_int_equal(factory->node.debts.reserved, DLOCK_DEBT_MAX - i - 1);
    }
    assert_int_equal(refusals, 0);
    factory->alloc = NULL;
}

/* As many as an int can count are too many to be doubled. */
static void a_table_of_debts_does_not_grow_beyond_all_bounds(void **state)
{
    dlock_factory *factory = (dlock_factory *)*state;
    factory->alloc = refuse;
    refusals = 0;
    factory->node.debts.room = INT_MAX / 2 + 1;
    factory->node.debts.reserved = factory->node.debts.room;
    assert_false(dlocki_debts_fit(factory, &factory->node.debts));
    assert_int_equal(refusals, 0);
    factory->node.debts.room = DLOCK_DEBT_MAX;
    factory->node.debts.reserved = 0;
    factory->alloc = NULL;
}

/* ------------------------------------------------------------------------------- connections */

/* A number for no connection is zero, however many there were. */
static void a_generation_is_never_zero(void **state)
{
    dlock_factory *factory = (dlock_factory *)*state;
    dlocki_link *links[] = {&factory->node.link, &factory->node.inbox};
    for (int i = 0; i < 2; i++) {
        links[i]->generation = UINT_MAX - 1;
        dlocki_link_close(links[i]);
        assert_true(links[i]->generation == UINT_MAX);
        dlocki_link_close(links[i]);
        assert_true(links[i]->generation == 1);
    }
}

/* Years of failures neither overflow a count nor make a pause longer than it may be. */
static void failures_are_counted_up_to_a_bound(void **state)
{
    dlock_factory *factory = (dlock_factory *)*state;
    dlock_error why;
    dlocki_say(&why, DLOCK_UNREACHABLE, 0, "gone");
    factory->node.link.failures = INT_MAX - 1;
    factory->node.inbox.failures = INT_MAX - 1;
    for (int i = 0; i < 3; i++) {
        int64_t pause;
        dlocki_link_fail(&factory->node.link, DLOCKI_EVENT_UNCONNECTED, &why);
        dlocki_link_fail(&factory->node.inbox, DLOCKI_EVENT_UNCONNECTED, &why);
        assert_int_equal(factory->node.link.failures, INT_MAX);
        assert_int_equal(factory->node.inbox.failures, INT_MAX);
        pause = factory->node.inbox.retry_at - factory->now;
        assert_in_range(pause, DLOCKI_PAUSE_MAX_MS / 4 * 3, DLOCKI_PAUSE_MAX_MS);
    }
}

/* Whoever waits for the kernel is woken when he waits for less than there is to wait for. */
static void a_plan_is_old_when_it_misses_something(void **state)
{
    dlock_factory *factory = (dlock_factory *)*state;
    dlocki_link *links[] = {&factory->node.link, &factory->node.inbox};
    const dlocki_plan fresh = {
        .active = true,
        .commands = true,
        .generations = {factory->node.link.generation, factory->node.inbox.generation},
        .until = DLOCKI_NEVER,
    };
    dlocki_plan plan = fresh;
    assert_false(dlocki_plan_is_old(factory, &plan));
    for (int i = 0; i < 2; i++) {
        plan = fresh;
        plan.generations[i]++;
        assert_true(dlocki_plan_is_old(factory, &plan));
        plan = fresh;
        links[i]->state = DLOCKI_LINK_UP;
        links[i]->out.to = 10;   /* the kernel took less than all of it */
        assert_true(dlocki_plan_is_old(factory, &plan));
        plan.writes[i] = true;
        assert_false(dlocki_plan_is_old(factory, &plan));
        plan.commands = false;   /* that link is left to who waits for an answer, if there is one */
        assert_int_equal(dlocki_plan_is_old(factory, &plan), i == 0);
        factory->waits.lead.active = true;
        assert_false(dlocki_plan_is_old(factory, &plan));
        factory->waits.lead.active = false;
        links[i]->state = DLOCKI_LINK_DOWN;
        links[i]->out.to = 0;
    }
    plan = fresh;
    plan.until = dlocki_next_wake(factory);
    set_timer(factory, &locks[0], 1000);
    plan.until = 1001;
    assert_true(dlocki_plan_is_old(factory, &plan));
    plan.until = 1000;
    assert_false(dlocki_plan_is_old(factory, &plan));
}

/* Bells that were rung, and those that were while somebody had the mutex. */
static dlock_factory *rung_by;
static int rung;
static int rung_early;

static int ring(sem_t *bell)
{
    rung++;
    if (rung_by != NULL && pthread_mutex_trylock(&rung_by->waits.mutex) == 0) {
        (void)pthread_mutex_unlock(&rung_by->waits.mutex);
    } else {
        rung_early++;
    }
    return (sem_post)(bell);
}

enum { SLEEPERS = 5 };

/* The first few handles wait for another thread to drive. */
static void put_to_sleep(dlock_factory *factory, dlocki_sleeper *sleepers)
{
    rung_by = factory;
    rung = 0;
    rung_early = 0;
    for (int i = 0; i < SLEEPERS; i++) {
        locks[i]._verb = DLOCKI_VERB_ACQUIRE;
        dlocki_lie_down(&factory->crew, &sleepers[i], &locks[i]);
        dlocki_list_move(&locks[i], &factory->handles.pending);
    }
}

/* Woken earlier they would only run into the mutex. */
static void sleepers_are_woken_once_and_when_the_mutex_is_free(void **state)
{
    dlock_factory *factory = (dlock_factory *)*state;
    dlocki_sleeper sleepers[SLEEPERS];
    put_to_sleep(factory, sleepers);
    dlocki_factory_lock(factory);
    for (int i = 0; i < SLEEPERS; i++) {
        dlocki_settle(factory, &locks[i]);
    }
    assert_int_equal(rung, 0);
    dlocki_factory_unlock(factory);
    assert_int_equal(rung, SLEEPERS);
    assert_int_equal(rung_early, 0);
    dlocki_factory_lock(factory);
    dlocki_factory_unlock(factory);
    assert_int_equal(rung, SLEEPERS);
    for (int i = 0; i < SLEEPERS; i++) {
        dlocki_semaphore_wait(&sleepers[i].semaphore);   /* each has heard his own */
        dlocki_get_up(&factory->crew, &sleepers[i]);
    }
}

/* Comes to the mutex only when the other thread waits. */
static void *end_wait(void *argument)
{
    dlock_factory *factory = (dlock_factory *)argument;
    (void)pthread_mutex_lock(&factory->waits.mutex);
    (void)pthread_cond_signal(&factory->waits.left);
    (void)pthread_mutex_unlock(&factory->waits.mutex);
    return NULL;
}

static void who_waits_for_something_else_wakes_the_sleepers_first(void **state)
{
    dlock_factory *factory = (dlock_factory *)*state;
    dlocki_sleeper sleepers[SLEEPERS];
    pthread_t thread;
    put_to_sleep(factory, sleepers);
    dlocki_factory_lock(factory);
    for (int i = 0; i < SLEEPERS; i++) {
        dlocki_settle(factory, &locks[i]);
    }
    assert_int_equal(pthread_create(&thread, NULL, end_wait, factory), 0);
    dlocki_factory_sleep(factory, &factory->waits.left);
    int woken = rung;
    dlocki_factory_unlock(factory);
    assert_int_equal(pthread_join(thread, NULL), 0);
    assert_int_equal(woken, SLEEPERS);
    assert_int_equal(rung, SLEEPERS);
    for (int i = 0; i < SLEEPERS; i++) {
        dlocki_get_up(&factory->crew, &sleepers[i]);
    }
}

static void one_sleeper_at_a_time_is_woken_to_lead(void **state)
{
    dlock_factory *factory = (dlock_factory *)*state;
    dlocki_sleeper sleepers[SLEEPERS];
    put_to_sleep(factory, sleepers);
    factory->waits.lead.active = true;
    dlocki_lead_pass(factory);
    assert_null(factory->handles.roused);
    factory->waits.lead.active = false;
    for (int i = 0; i < SLEEPERS; i++) {
        dlocki_lead_pass(factory);
        dlocki_lead_pass(factory);   /* another one leaves before the heir has come */
        assert_ptr_equal(factory->crew.next_leader, &locks[i]);
        dlocki_factory_lock(factory);
        dlocki_factory_unlock(factory);
        assert_int_equal(rung, i + 1);
        factory->crew.next_leader = NULL;        /* he has come */
    }
    dlocki_lead_pass(factory);
    assert_null(factory->crew.next_leader);
    for (int i = 0; i < SLEEPERS; i++) {
        dlocki_get_up(&factory->crew, &sleepers[i]);
    }
}

static void never_told(const dlock_event *event, void *user)
{
    (void)event;
    (void)user;
    fail_msg("it was told without memory for it");
}

static void without_memory_nothing_is_told(void **state)
{
    dlock_factory *factory = (dlock_factory *)*state;
    uint64_t seen = 0;
    factory->alloc = refuse;
    factory->on_event = never_told;
    refusals = 0;
    assert_null(dlocki_note(factory, NULL, DLOCK_EVENT_CONNECTED, NULL));
    assert_int_equal(refusals, 1);
    assert_null(factory->callbacks.news_first);
    dlocki_note_link(&factory->node.link, true, NULL);
    dlocki_callbacks_run(factory, &seen);
    assert_int_equal(factory->stats.connects, 1);   /* it is counted all the same */
    assert_int_equal(factory->stats.missed, 2);
    factory->node.link.told_up = false;
    factory->alloc = NULL;
    factory->on_event = NULL;
}

#define BOOK(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        BOOK(the_earliest_timer_is_the_first_whatever_was_moved),
        BOOK(timers_fire_in_order_and_each_once),
        BOOK(a_timer_is_what_the_state_of_a_handle_waits_for),
        BOOK(a_handle_is_in_one_list_and_at_its_end),
        BOOK(asks_are_sent_in_the_order_of_arrival),
        BOOK(an_owner_is_found_as_long_as_it_is_known),
        BOOK(few_steps_lead_to_an_owner_among_fifty_thousand),
        BOOK(who_needs_the_inbox_is_counted_once),
        BOOK(randomness_is_used_once_and_wiped),
        BOOK(without_randomness_nothing_is_drawn),
        BOOK(no_two_owners_are_alike),
        BOOK(two_factories_share_no_half),
        BOOK(debts_are_kept_in_order_and_each_owner_once),
        BOOK(when_a_debt_is_due_is_known_whatever_befalls_it),
        BOOK(a_debt_is_owed_until_nothing_can_stand_any_more),
        BOOK(a_reserved_debt_needs_no_memory),
        BOOK(a_table_of_debts_does_not_grow_beyond_all_bounds),
        BOOK(a_generation_is_never_zero),
        BOOK(failures_are_counted_up_to_a_bound),
        BOOK(a_plan_is_old_when_it_misses_something),
        BOOK(sleepers_are_woken_once_and_when_the_mutex_is_free),
        BOOK(who_waits_for_something_else_wakes_the_sleepers_first),
        BOOK(one_sleeper_at_a_time_is_woken_to_lead),
        BOOK(without_memory_nothing_is_told),
    };
    watchdog(120);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
