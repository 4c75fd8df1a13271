/* The judge does not know when a lease began, only the earliest time at which it can have begun.
 * That gives each hold a span in which the worker is sure to be entitled to the lock: from its
 * answer "acquired" until it is asked to release, or its lease can first have ended.
 *
 * A slow machine shortens these spans and never lengthens them. So the judge needs no tolerance
 * for load, and the stage repeats a story whose spans were too short to prove anything. */
#include "stress/any/judge.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/param.h>

enum {
    ROUNDING = 10 * MS,   /* with 1 % for drift: how early a server may end a lease */
    LAG_MAX = 200 * MS    /* more lag than this could make a library time out       */
};

const struct rule_info judge_rules[RULES] = {
    [RULE_OVERLAP] = {"overlap", WEIGHT_VIOLATION},
    [RULE_EXPIRED] = {"expired", WEIGHT_VIOLATION},
    [RULE_FOREIGN_RELEASE] = {"foreign-release", WEIGHT_VIOLATION},
    [RULE_STUCK] = {"stuck", WEIGHT_VIOLATION},
    [RULE_STARVED] = {"starved", WEIGHT_VIOLATION},
    [RULE_FALSE_BUSY] = {"false-busy", WEIGHT_VIOLATION},
    [RULE_FALSE_ERROR] = {"false-error", WEIGHT_VIOLATION},
    [RULE_DATA_LOSS] = {"data-loss", WEIGHT_UNAVOIDABLE},
    [RULE_FALSE_LOST] = {"false-lost", WEIGHT_NOTE},
    [RULE_OLD_FENCE] = {"old-fence", WEIGHT_NOTE},
};

struct hold {
    const struct event *answer;   /* NULL = there was no hold yet */
    int64_t asked;
    int64_t lease_end;            /* at the earliest              */
    int64_t sure_until;
};

/* What the judge knows of one worker. */
struct party {
    const struct event *call;
    int64_t first_request;   /* of that call; 0 = none yet                       */
    int64_t undecided;       /* the library chose its answer after this time     */
    int64_t last_release;    /* the last request that it sent to release a lock  */
    int64_t alive_until;     /* its last line if it exited by itself; else never */
    struct hold hold;
};

struct court {
    struct ruling *ruling;
    int64_t lease;
    struct party parties[WORKERS];
    const struct event *unserved;
    int acquires;       /* calls, of all workers                            */
    bool disturbed;     /* there has been a fault                           */
    int64_t forgot;     /* when the server last lost leases; -1 = never     */
};

__attribute__((format(printf, 4, 5))) static void
find(struct court *court, enum rule rule, const struct event *event, const char *format, ...)
{
    struct breach *breach = &court->ruling->breaches[rule];
    if (breach->event == NULL) {
        breach->event = event;
        va_list arguments;
        va_start(arguments, format);
        vsnprintf(breach->text, sizeof breach->text, format, arguments);
        va_end(arguments);
    }
}

/* The hold of another worker that is sure from `since` until the event, or NULL. */
static const struct hold *rival_hold(const struct court *court, const struct event *event,
                                     int64_t since)
{
    for (int i = 0; i < WORKERS; i++) {
        const struct hold *hold = &court->parties[i].hold;
        if (i != event->worker && hold->answer != NULL && hold->answer->time <= since &&
            event->time < hold->sure_until) {
            return hold;
        }
    }
    return NULL;
}

/* A lease begins after the call's first request. If another worker had the lock before such a lease
 * could have ended, that worker came first, and the lease begins after its hold. Each hold that is
 * passed in this way can bring a further one within reach. */
static int64_t earliest_begin(const struct court *court, const struct event *answer)
{
    const struct party *party = &court->parties[answer->worker];
    int64_t begin = MAX(party->call->time, party->first_request);
    for (int pass = 1; pass < WORKERS; pass++) {
        for (int i = 0; i < WORKERS; i++) {
            const struct hold *hold = &court->parties[i].hold;
            if (hold->answer != NULL && hold->asked > court->forgot &&
                hold->answer->time < begin + court->lease) {
                begin = MAX(begin, MIN(hold->sure_until, answer->time));
            }
        }
    }
    return begin;
}

static int releaser_during(const struct court *court, const struct hold *hold)
{
    for (int i = 0; i < WORKERS; i++) {
        if (i != hold->answer->worker && court->parties[i].last_release > hold->answer->time) {
            return i;
        }
    }
    return NO_WORKER;
}

/* The worker claims the lock. If its lease may be over, it could have stalled between the library's
 * return and its answer, which no library can prevent. It is then blamed only if the rival had the
 * lock before the library decided. */
static void check_claim(struct court *court, const struct event *event)
{
    const struct party *party = &court->parties[event->worker];
    bool in_lease = event->time < party->hold.lease_end;
    const struct hold *rival = rival_hold(court, event, in_lease ? event->time : party->undecided);
    if (rival == NULL) {
        return;
    }
    char name = worker_letter(event->worker);
    char other = worker_letter(rival->answer->worker);
    int releaser = releaser_during(court, rival);
    if (MIN(rival->asked, party->hold.asked) <= court->forgot) {
        find(court, RULE_DATA_LOSS, event, "%c and %c both hold the lock: the server lost a lease",
             other, name);
    } else if (!in_lease) {
        find(court, RULE_EXPIRED, event, "%c claims the lock after its lease, while %c holds it",
             name, other);
    } else if (releaser != NO_WORKER) {
        find(court, RULE_FOREIGN_RELEASE, event, "%c's release freed %c's lock, and %c acquired it",
             worker_letter(releaser), other, name);
    } else {
        find(court, RULE_OVERLAP, event, "%c has the lock, but %c's lease has %.3f s left", name,
             other, in_seconds(rival->sure_until - event->time));
    }
}

static void check_fence(struct court *court, const struct event *event, int64_t begin)
{
    for (int i = 0; i < WORKERS && event->fenced; i++) {
        const struct event *earlier = court->parties[i].hold.answer;
        if (earlier != NULL && earlier->fenced && earlier->time <= begin &&
            earlier->fence >= event->fence) {
            find(court, RULE_OLD_FENCE, event, "%c's fence is not above %c's, %" PRIu64,
                 worker_letter(event->worker), worker_letter(i), earlier->fence);
        }
    }
}

static void begin_hold(struct court *court, const struct event *event)
{
    struct party *party = &court->parties[event->worker];
    int64_t begin = earliest_begin(court, event);
    int64_t end = begin + court->lease;
    check_fence(court, event, begin);
    party->hold = (struct hold){event, party->call->time, end, MIN(end, party->alive_until)};
    check_claim(court, event);
}

/* Only the first call for a key is judged. A later call may meet a lock that a failed call has left
 * behind, and cannot know that no worker holds it. */
static void check_busy(struct court *court, const struct event *event)
{
    if (court->acquires == 1) {
        find(court, RULE_FALSE_BUSY, event, "%c reports another holder, but no other worker asked",
             worker_letter(event->worker));
    }
}

static void check_error(struct court *court, const struct event *event)
{
    const struct event *call = court->parties[event->worker].call;
    const struct hold *rival = rival_hold(court, event, call->time);
    if (call->kind != ASKED_ACQUIRE || court->disturbed || rival == NULL) {
        return;
    }
    if (event->lag > LAG_MAX) {
        court->ruling->doubt = "an acquire failed, perhaps because the machine is slow";
    } else {
        find(court, RULE_FALSE_ERROR, event, "%c reports a failure, but %c simply holds the lock",
             worker_letter(event->worker), worker_letter(rival->answer->worker));
    }
}

/* A library may give a lease up early to be safe, so only the first half of the lease counts. */
static void check_loss(struct court *court, const struct event *event)
{
    const struct party *party = &court->parties[event->worker];
    int64_t time = event->kind == SAID_LOST ? party->call->time : event->time;
    if (party->hold.asked > court->forgot && time < party->hold.lease_end - court->lease / 2 &&
        event->time < party->hold.lease_end) {
        find(court, RULE_FALSE_LOST, event, "%c reports a lost lock, but its lease had %.3f s left",
             worker_letter(event->worker), in_seconds(party->hold.lease_end - time));
    }
}

static void check_unserved(struct court *court, const struct event *event)
{
    court->unserved = event;
    if (event->worker == LAST_WORKER) {
        find(court, RULE_STUCK, event, "the lock stays held after all its users have gone");
    }
}

/* The last worker's acquire shows that the lock was not simply stuck. */
static void check_starved(struct court *court, const struct event *event)
{
    if (court->unserved != NULL && event->worker == LAST_WORKER) {
        find(court, RULE_STARVED, event, "%c did not get the lock, although no worker held it",
             worker_letter(court->unserved->worker));
    }
}

static void follow_worker(struct party *party, const struct event *event)
{
    enum event_kind kind = event->kind;
    if (kind == ASKED_ACQUIRE || kind == ASKED_RELEASE || kind == ASKED_HELD) {
        party->call = event;
        party->first_request = 0;
        party->undecided = event->time;
    } else if (kind == PROXY_DELIVERED) {
        party->undecided = event->time;
    } else if (kind == PROXY_FORWARDED && party->call != NULL) {
        party->first_request = party->first_request > 0 ? party->first_request : event->time;
        if (party->call->kind == ASKED_RELEASE) {
            party->last_release = event->time;
        }
    }
    if (kind == ASKED_RELEASE || kind == SAID_NO || kind == SAID_LOST_KEY ||
        kind == WORKER_KILLED) {
        party->hold.sure_until = MIN(party->hold.sure_until, event->time);
    }
}

static void apply_rules(struct court *court, const struct event *event)
{
    switch (event->kind) {
    case ASKED_ACQUIRE:
        court->acquires++;
        break;
    case SAID_ACQUIRED:
        begin_hold(court, event);
        check_starved(court, event);
        break;
    case SAID_YES:
        check_claim(court, event);
        break;
    case SAID_BUSY:
        check_busy(court, event);
        break;
    case SAID_ERROR:
        check_error(court, event);
        break;
    case SAID_NO:
    case SAID_LOST:
    case SAID_LOST_KEY:
        check_loss(court, event);
        break;
    case WORKER_UNSERVED:
        check_unserved(court, event);
        break;
    case SERVER_FORGOT:
        court->forgot = event->time;
        break;
    case STORY_FAULT:
        court->disturbed = true;
        break;
    default:
        break;
    }
}

/* A lock can end with its process, and the exit shows only some time later. */
static int64_t alive_until(const struct timeline *timeline, int worker)
{
    int64_t last_line = 0;
    for (size_t i = 0; i < timeline->count; i++) {
        const struct event *event = &timeline->events[i];
        if (event->worker == worker && event->kind == WORKER_EXITED) {
            return last_line;
        }
        if (event->worker == worker && event->kind >= SAID_ACQUIRED &&
            event->kind <= SAID_LOST_KEY) {
            last_line = event->time;
        }
    }
    return INT64_MAX;
}

void judge_timeline(const struct timeline *timeline, struct ruling *ruling)
{
    struct court court = {
        .ruling = ruling,
        .lease = timeline->lease - timeline->lease / 100 - ROUNDING,
        .forgot = -1,
    };
    *ruling = (struct ruling){0};
    for (int i = 0; i < WORKERS; i++) {
        court.parties[i].alive_until = alive_until(timeline, i);
    }
    for (size_t i = 0; i < timeline->count; i++) {
        const struct event *event = &timeline->events[i];
        if (event->worker != NO_WORKER) {
            follow_worker(&court.parties[event->worker], event);
        }
        apply_rules(&court, event);
    }
    for (int i = 0; i < WORKERS; i++) {
        ruling->sure_until[i] = court.parties[i].hold.sure_until;
    }
}
