/* A mode of fuzz/wire.c: a host name fails or moves, and each call must have the result that "Host
 * names" in docs/reference.md promises. The input after "#@" is the dice of fuzz/dice.h.
 *
 * Each case begins with server 0 at address 0. Server 1 lacks its locks, and would grant them.
 * The dice choose what listens at each address. */
#ifndef FUZZ_DNS_MODEL_H
#define FUZZ_DNS_MODEL_H

#include "fuzz/wire/dns_servers.h"

enum {
    DNS_LEASE_MS = 3600000,   /* no lock expires in a case */
    DNS_LOOKUP_MS = 5000,     /* a name in use is looked up this often */
    DNS_LIMIT_MS = 30000,     /* a name may lack an address that grants for this time */
    DNS_NO_SERVER = -1
};

struct dns_case {
    struct sites sites;
    dlock_factory *factory;
    dlock_lock held;
    dlock_lock waiter;
};

/* Returns the server that grants a new lock. */
static inline int dns_acquire(struct dns_case *run, dlock_error *why)
{
    const dlock_options options = {.expiry_ms = DNS_LEASE_MS};
    dlock_lock lock = DLOCK_INIT;
    run->sites.granted_by = DNS_NO_SERVER;
    run->sites.mock.world.spins = 0;

    const bool answer = dlock_acquire(run->factory, &lock, "new", &options);
    *why = *dlock_why(&lock);
    (void)dlock_release(&lock);
    return answer ? run->sites.granted_by : DNS_NO_SERVER;
}

static inline void dns_acquire_check(struct dns_case *run, int server)
{
    dlock_error why;
    FUZZ_CHECK(dns_acquire(run, &why) == server);
    FUZZ_CHECK(why.code == (server == DNS_NO_SERVER ? DLOCK_UNREACHABLE : DLOCK_OK));
}

/* The program uses the factory every second, for this time. */
static inline void dns_work(struct dns_case *run, int64_t ms)
{
    struct dialogue *world = &run->sites.mock.world;
    for (const int64_t until = world->now + ms; world->now < until;) {
        dlock_error why;
        world->now += 1000;
        if (dlock_is_acquired(&run->held)) {
            (void)dlock_extend(&run->held, 0);
        }
        (void)dns_acquire(run, &why);
        dlock_process(run->factory);
    }
}

/* After a pause, the program makes enough calls for a lookup, a scout and a move. */
static inline void dns_settle(struct dns_case *run, int64_t pause_ms)
{
    run->sites.mock.world.now += pause_ms;
    dns_work(run, 6000);
}

static void dns_waited(dlock_lock *lock, bool answer, void *user)
{
    (void)lock;
    (void)user;
    FUZZ_CHECK(!answer);
}

static inline void dns_hold(struct dns_case *run)
{
    const dlock_options options = {.expiry_ms = DNS_LEASE_MS};
    (void)dlock_acquire(run->factory, &run->held, "held", &options);
}

static inline void dns_wait(struct dns_case *run, int64_t ms)
{
    const dlock_options options = {.wait_ms = ms};
    (void)dlock_acquire_start(run->factory, &run->waiter, "busy", &options, dns_waited, NULL);
}

static inline void dns_begin(struct dns_case *run, const char *name, bool holds)
{
    run->sites.name = name;
    dns_acquire_check(run, 0);
    if (holds) {
        dns_hold(run);
        FUZZ_CHECK(dlock_is_acquired(&run->held));
    }
    dns_work(run, 1000);
}

/* --- lookups fail, and the connection ends */

static inline void dns_failed(struct dns_case *run)
{
    struct sites *sites = &run->sites;
    const bool holds = !dice_one_in(3);
    const bool is_stranger = dice_one_in(2);
    dns_begin(run, DICE_WORD("01", "0"), holds);

    sites->name = "";
    sites->lookup_ms = DICE_NUMBER(0, 100, DNS_LEASE_MS);
    dns_settle(run, 2 * SITE_ANSWER_MS);
    dns_acquire_check(run, 0);

    site_replace(sites, 0, SITE_MASTER, is_stranger);
    if (holds && dice_one_in(2)) {
        FUZZ_CHECK(!dlock_extend(&run->held, 0) && dlock_is_acquired(&run->held));
    }
    dns_acquire_check(run, DNS_NO_SERVER);

    sites->name = "0";
    sites->lookup_ms = 0;
    dns_settle(run, DNS_LOOKUP_MS);
    dns_acquire_check(run, is_stranger);
    FUZZ_CHECK(dlock_is_acquired(&run->held) == (holds && !is_stranger));
}

/* --- the name moves, and the connection works */

struct dns_move {
    enum site_kind kind;   /* at the new address                              */
    int server;
    bool holds;
    bool waits;
    bool overlaps;         /* the name has had the new address from the start */
};

static inline void dns_move_check(struct dns_case *run, const struct dns_move *move,
                                  bool is_overdue)
{
    const bool is_tried = is_overdue || !move->overlaps;
    const bool works = is_tried && move->kind <= SITE_PROXY;
    const bool may_make_room = move->kind == SITE_FULL || move->kind == SITE_HANGS_UP;
    if (works || !is_overdue) {
        dns_acquire_check(run, works ? move->server : 0);
    } else if (move->holds || !may_make_room) {
        dns_acquire_check(run, DNS_NO_SERVER);
    }

    const bool is_another = works && move->server != 0;
    FUZZ_CHECK(dlock_is_acquired(&run->held) == (move->holds && !is_another));

    const bool is_recognized =
        move->kind == SITE_MASTER && move->server == 0 && (run->sites.have_ids || move->waits);
    FUZZ_CHECK(!works || run->sites.granted_at == (is_recognized && !is_overdue ? 0 : 1));
}

static inline bool dns_is_connected(const struct dns_case *run, int64_t opened_by)
{
    bool is_connected = false;
    for (int i = 0; i < DIALOGUE_LINKS; i++) {
        const struct mock_link *link = &run->sites.mock.links[i];
        is_connected |= link->is_open && link->address == 0 && link->opened_at <= opened_by;
    }
    return is_connected;
}

static inline void dns_moved(struct dns_case *run)
{
    struct dns_move move;
    move.kind = (enum site_kind)dice(dice_one_in(2) ? SITE_KINDS : SITE_FULL + 1);
    move.server = dice(2);
    move.holds = dice_one_in(2);
    move.waits = dice_one_in(3);
    move.overlaps = dice_one_in(4);
    dns_begin(run, move.overlaps ? "01" : "0", move.holds);
    const int64_t connected_at = run->sites.mock.world.now - 1;
    if (move.waits) {
        dns_wait(run, DNS_LEASE_MS);
        dns_work(run, 2000);
    }

    site_replace(&run->sites, 1, move.kind, move.server);
    run->sites.name = "1";
    dns_settle(run, DNS_LOOKUP_MS);
    dns_move_check(run, &move, false);
    dns_settle(run, DNS_LIMIT_MS);
    dns_move_check(run, &move, true);
    if (move.kind <= SITE_PROXY) {
        return;
    }

    const bool makes_room = move.kind <= SITE_HANGS_UP && !move.holds;
    FUZZ_CHECK(dns_is_connected(run, connected_at) == !makes_room);

    /* Calls that fail for want of an answer are worth even a lookup that blocks. */
    run->sites.name = "0";
    run->sites.has_no_thread = !makes_room && dice_one_in(2);
    dns_settle(run, DNS_LOOKUP_MS);
    dns_acquire_check(run, 0);
    FUZZ_CHECK(dlock_is_acquired(&run->held) == move.holds);
}

/* --- anything happens */

static inline void dns_change(struct sites *sites)
{
    const int change = dice(4);
    if (change <= 1) {
        sites->name = DICE_WORD("", "", "0", "1", "2", "01", "12", "20");
    } else if (change == 2) {
        sites->lookup_ms = DICE_NUMBER(0, 0, 100, 400, 5000);
    } else {
        const int address = dice(3);
        const int kind = dice_one_in(2) ? SITE_MASTER : dice(SITE_KINDS);
        site_replace(sites, address, (enum site_kind)kind, dice(3));
    }
}

static inline void dns_step(struct dns_case *run)
{
    const int step = dice(8);
    run->sites.mock.world.spins = 0;

    if (step == 0) {
        dns_work(run, DICE_NUMBER(1000, 3000));
    } else if (step == 1) {
        run->sites.mock.world.now += DICE_NUMBER(100, 6000, 6000, DNS_LIMIT_MS);
    } else if (step == 2 && !dlock_is_pending(&run->waiter)) {
        dns_wait(run, DICE_NUMBER(500, 500, 60000));
    } else if (step == 3) {
        (void)dlock_extend(&run->held, 0);
    } else if (step == 4) {
        dlock_error why;
        (void)dns_acquire(run, &why);
    } else if (step == 5) {
        dlock_process(run->factory);
    } else {
        dns_change(&run->sites);
    }
}

/* site_serve checks each command on the way. At the end, dlock must follow the name. */
static inline void dns_wandering(struct dns_case *run)
{
    const char *name = DICE_WORD("0", "01");
    dns_begin(run, name, dice_one_in(2));
    site_replace(&run->sites, 1, SITE_MASTER, 1);
    site_replace(&run->sites, 2, SITE_MASTER, 0);
    for (int i = 0; i < 40; i++) {
        dns_step(run);
    }

    site_replace(&run->sites, 3, SITE_MASTER, 3);
    run->sites.name = "3";
    run->sites.has_no_thread = false;
    run->sites.lookup_ms = 0;
    dns_settle(run, DNS_LOOKUP_MS);
    dns_settle(run, DNS_LOOKUP_MS);   /* an old lookup or scout may have been under way */
    dns_acquire_check(run, 3);
}

static inline void dns_open(struct dns_case *run, const char *url)
{
    static dlocki_kernel kernel;   /* a factory's life may refer to it after the close */
    kernel = mock_kernel;
    kernel.resolve = site_resolve;
    kernel.lookup_begin = site_lookup_begin;
    kernel.lookup_collect = site_lookup_collect;
    kernel.lookup_drop = site_lookup_drop;

    run->sites.mock.serve = site_serve;
    run->sites.have_ids = dice_one_in(2);
    run->factory = mock_open(&run->sites.mock, &kernel, url, NULL);
}

static inline void dns_case(void)
{
    static void (*const stories[])(struct dns_case *) = {dns_failed, dns_moved, dns_wandering};
    struct dns_case run = {0};
    dns_open(&run, "redis://db");
    DICE_AMONG(stories)(&run);
    dlock_close(run.factory);
}

static inline void dns_password_case(void)
{
    struct dns_case run = {0};
    dns_open(&run, "redis://:secret@db");
    run.sites.has_no_thread = dice_one_in(4);
    dns_wandering(&run);
    dlock_close(run.factory);
}

#endif /* FUZZ_DNS_MODEL_H */
