/* Judges the queue: waiters are served in order, and none starves. */
#include "stress/shared/judge/court.h"
#include "stress/shared/judge/judge.h"

#include "dlock.h"

/* What everybody has time for once a fault is over, beyond a lease: the library's command timeout;
 * and where connections were lost again and again, the longest of its pauses before a new inbox,
 * without which nobody can stand in line. */
enum { SETTLE_US = 1000000, INBOX_US = 7000000 };

int64_t judge_settle_us(const struct history *history)
{
    return history->expiry_ms * 1000 + SETTLE_US;
}

bool in_line(const struct hold *hold)
{
    return hold->manner != MANNER_POLL && hold->manner != MANNER_ONCE &&
           hold->manner != MANNER_BATCH && hold->manner != MANNER_RETRY;
}

/* Who had its place before another asked is served before it. Not judged: who was struck by a fault
 * while it waited, and who slept through its own turn, which shows in a key that nobody held for
 * half a lease (its grant lapsed, or was too old to be one, and it lined up anew). Other sharers
 * can hide such a gap, so a sharer is judged only if it waited for less than that. Sharers that are
 * served together enter in any order. */
void judge_order(struct court *court, const struct hold *holds, size_t count)
{
    const struct hold *served[GROUPS] = {NULL};   /* the one that asked last */
    int64_t half_lease = court->history->expiry_ms * 500;
    int64_t idle = INT64_MIN;   /* when the key was last taken after so long */
    int64_t free_at = NEVER;
    for (size_t i = 0; i < count; i++) {
        const struct hold *hold = &holds[i];
        const struct hold *latest = served[rivals_of(hold)];
        bool judged = in_line(hold) && hold->waiting != NEVER && hold->entered < hold->end &&
                      (!shares(hold) || hold->entered - hold->waiting < half_lease);
        if (judged && latest != NULL && latest->asked > hold->waiting && idle <= hold->waiting &&
            !was_disturbed(court, hold->process, hold->waiting, hold->entered)) {
            find(court, &(struct finding){.kind = FINDING_OVERTAKEN,
                                          .key = hold->key,
                                          .process = hold->process,
                                          .other = latest->process,
                                          .from = hold->waiting,
                                          .to = hold->entered});
        }
        if (free_at != NEVER && hold->entered - free_at >= half_lease) {
            idle = hold->entered;
        }
        int64_t gone = hold->code == DLOCK_OK ? hold->leaving : larger(hold->until, hold->stay);
        free_at = free_at == NEVER ? gone : larger(free_at, gone);
        for (int group = 0; in_line(hold) && group < groups_of(hold); group++) {
            if (served[group] == NULL || hold->asked > served[group]->asked) {
                served[group] = hold;
            }
        }
    }
}

/* Whoever stands in line has at most everybody else before it, each for a hold and, should it die,
 * the rest of its lease. */
void judge_wait(struct court *court, const struct hold *hold)
{
    struct verdict *verdict = court->verdict;
    int64_t all =
        court->history->processes * (court->longest_hold + court->history->expiry_ms * 1000) +
        judge_settle_us(court->history) + INBOX_US;
    struct window wait =
        quiet_part(&court->disturbed, hold->asked, smaller(hold->entered, hold->over));
    verdict->longest_wait = larger(verdict->longest_wait, wait.to - wait.from);
    if (wait.to - wait.from - paused_us(court->history, wait.from, wait.to) > all) {
        find(court, &(struct finding){.kind = FINDING_STARVED,
                                      .key = hold->key,
                                      .process = hold->process,
                                      .other = -1,
                                      .from = wait.from,
                                      .to = wait.to});
    }
}

/* A quorum survives a server that restarts empty, but the queue on that server does not. */
static bool lost_a_server(const struct history *history, int64_t from, int64_t to)
{
    uint32_t count = history->faults == NULL ? 0 : atomic_load(&history->faults->count);
    for (uint32_t i = 0; i < count; i++) {
        const struct fault_note *note = &history->faults->notes[i];
        if (note->fault == FAULT_LOSE_SERVER && note->from <= to && note->to >= from) {
            return true;
        }
    }
    return false;
}

/* Did the queue reach a waiter that died in it? That is certain if a client that asked later got
 * the lock after the death, and the server had not lost the queue by then. */
bool reached_dead_waiter(const struct court *court, const struct hold *dead, size_t solid)
{
    if (!dead->died_waiting || !in_line(dead) || dead->waiting == NEVER) {
        return false;
    }
    size_t next = begun_before(court, solid, dead->over);
    while (next < solid && court->solid[next]->asked <= dead->waiting) {
        next++;
    }
    return next < solid &&
           loss_of(court, dead->key, dead->asked, court->solid[next]->entered) == NULL &&
           !lost_a_server(court->history, dead->asked, court->solid[next]->entered);
}

/* Counts the releases that have handed a long lease to a client that had waited for long. */
void count_long_waits(struct court *court, size_t solid)
{
    for (size_t i = 1; i < solid; i++) {
        const struct hold *before = court->solid[i - 1];
        const struct hold *hold = court->solid[i];
        bool has_waited = before->leaving - hold->asked > LONG_WAIT_MS * INT64_C(1000);
        if (is_long_key(court->history->traits, hold->key) && before->code == DLOCK_OK &&
            has_waited) {
            court->verdict->exercised[SITUATION_LONG_WAIT]++;
        }
    }
}
