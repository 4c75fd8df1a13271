/* Lets handles of several factories wait for a lock in one thread. */
#ifndef SUPPORT_GUESTS_H
#define SUPPORT_GUESTS_H

#include "tests/harness/live/assertions.h"
#include "tests/harness/live/live.h"
#include "tests/harness/live/waiters.h"

/* Nothing before guest_arrives fails the test by itself, so that children may use it. */

enum { GUESTS_MAX = 128 };

struct guest {
    dlock_factory *factory;             /* NULL = does not take part                       */
    dlock_lock lock;
    int told;                           /* how often `done` ran                            */
    bool answer;
    int code;
    int turn;                           /* in the order in which guests were told; from 1  */
    char ticket[TICKET_MAX];            /* as guest_arrives found it                       */
};

static inline void guest_told(dlock_lock *lock, bool answer, void *user)
{
    static int turns;
    struct guest *guest = (struct guest *)user;
    guest->told++;
    guest->answer = answer;
    guest->code = dlock_why(lock)->code;
    guest->turn = ++turns;
}

static inline bool guest_start(struct guest *guest, dlock_factory *factory, const char *key,
                               const dlock_options *options)
{
    memset(guest, 0, sizeof *guest);
    guest->factory = factory;
    return dlock_acquire_start(factory, &guest->lock, key, options, guest_told, guest);
}

/* How many know their answer. */
static inline int guests_told(const struct guest *guests, int count)
{
    int told = 0;
    for (int i = 0; i < count; i++) {
        told += guests[i].told > 0 ? 1 : 0;
    }
    return told;
}

/* One wait for all descriptors, each factory once; dlock_process where there is work. */
static inline void guests_turn(struct guest *guests, int count, int64_t span)
{
    struct pollfd waits[GUESTS_MAX];
    for (int i = 0; i < count; i++) {
        waits[i].fd = guests[i].factory != NULL ? dlock_fd(guests[i].factory) : -1;
        waits[i].events = POLLIN;
        waits[i].revents = 0;
        for (int j = 0; j < i; j++) {
            if (guests[j].factory == guests[i].factory) {
                waits[i].fd = -1;
            }
        }
    }
    if (poll(waits, (nfds_t)count, span > 0 ? (int)span : 0) <= 0) {
        return;
    }
    for (int i = 0; i < count; i++) {
        if (waits[i].revents != 0) {
            dlock_process(guests[i].factory);
        }
    }
}

/* Turns until `enough` of them know their answer: true; or until `span` is over: false. */
static inline bool guests_until(struct guest *guests, int count, int enough, int64_t span)
{
    int64_t end = now_ms() + span;
    int64_t left = span;
    while (guests_told(guests, count) < enough && left > 0) {
        guests_turn(guests, count, left);
        left = end - now_ms();
    }
    return guests_told(guests, count) >= enough;
}

static inline void guests_for(struct guest *guests, int count, int64_t span)
{
    (void)guests_until(guests, count, count + 1, span);
}

/* Turns until the line is so long: true; or until ten seconds are over. */
static inline bool guests_line_up(struct server *server, const char *key, struct guest *guests,
                                  int count, int64_t length)
{
    int64_t end = now_ms() + 10000;
    while (line_length(server, key) != length) {
        if (now_ms() > end) {
            return false;
        }
        guests_for(guests, count, 2);
    }
    return true;
}

/* Guest number `index` comes, and stands last in line when this returns: the order of arrival. */
static inline void guest_arrives(struct server *server, const char *key, struct guest *guests,
                                 int index, dlock_factory *factory, const dlock_options *options)
{
    int64_t length = line_length(server, key);
    assert_true(guest_start(&guests[index], factory, key, options));
    if (!guests_line_up(server, key, guests, index + 1, length + 1)) {
        fail_msg("guest %d has no ticket", index);
    }
    line_ticket(server, key, -1, guests[index].ticket);
}

/* Was it told "it is yours" only once, and does everything agree? Gives it back. */
static inline void guest_leaves(struct live *live, struct guest *guest, const char *key)
{
    assert_int_equal(guest->told, 1);
    assert_true(guest->answer);
    assert_held(&live->server, &guest->lock, key);
    assert_yes(dlock_release(&guest->lock), &guest->lock);
}

/* Each of them is served, gives it back, and was served in the order of the list. */
static inline void guests_served_in_order(struct live *live, struct guest *guests, int count,
                                          const char *key)
{
    uint64_t fence = 0;
    for (int i = 0; i < count; i++) {
        if (!guests_until(guests, count, i + 1, 15000)) {
            fail_msg("number %d of %d is not served", i + 1, count);
        }
        assert_int_equal(guests_told(guests, count), i + 1);
        assert_true(dlock_fence(&guests[i].lock) > fence);
        fence = dlock_fence(&guests[i].lock);
        guest_leaves(live, &guests[i], key);
    }
    line_is_over(&live->server, key);
}

#endif /* SUPPORT_GUESTS_H */
