/* Only the leading sentinel knows of a planned failover, and any sentinel may be the leader. So
 * while a new connection to a sentinel has brought no vote, writes wait: for the vote, for the
 * failure, or for DLOCKI_AWAIT_MS. On an older connection a warning comes by itself.
 *
 * A sentinel that has refused us, or has used that time up, is absent. A program in use reconnects
 * to it in the background, and waits again only when a connection gets further than before. An
 * idle program has not done that, so its next call checks whether the sentinel is back. */
#pragma once
#include "servers/sentinel/votes.h"
#include "servers/sentinel/pause.h"

/* How far a connection has got. */
enum dlocki_stage { DLOCKI_STAGE_DIALLED, DLOCKI_STAGE_ACCEPTED, DLOCKI_STAGE_ASKED };

static int dlocki_link_stage(const dlocki_link *link)
{
    if (dlocki_is_up(link)) {
        return DLOCKI_STAGE_ASKED;
    }
    return dlocki_has_tls(link) ? DLOCKI_STAGE_ACCEPTED : DLOCKI_STAGE_DIALLED;
}

/* --- what a connection shows */

static void dlocki_hearing_restart(dlocki_hearing *hearing)
{
    hearing->absence = DLOCKI_PRESENT;
    hearing->stage = DLOCKI_STAGE_DIALLED;
    hearing->waited_ms = 0;
}

/* A connection was due at this time. A program that begins it on time has missed nothing. */
static void dlocki_hearing_begin(dlocki_hearing *hearing, int64_t due)
{
    hearing->check_at = dlocki_most(hearing->check_at, dlocki_plus(due, DLOCKI_DIAL_MS));
}

/* The sentinel has voted. A vote that lay unread says nothing about the distance. */
static void dlocki_hearing_succeed(dlocki_sentinel *sentinel)
{
    dlocki_hearing *hearing = &sentinel->hearing;
    int64_t took_ms = sentinel->link.node->factory->now - sentinel->link.opened_at;
    if (!hearing->has_voted && took_ms < DLOCKI_AWAIT_MS) {
        hearing->check_ms = dlocki_least(2 * took_ms + DLOCKI_QUIET_MS, DLOCKI_AWAIT_MS / 2);
    }

    hearing->has_voted = true;
    dlocki_hearing_restart(hearing);
}

/* The sentinel is known to be silent now. It must be up for longer than this to lead a failover. */
static void dlocki_check_postpone(dlocki_sentinel *sentinel)
{
    sentinel->hearing.check_at = dlocki_plus(sentinel->link.node->factory->now, DLOCKI_CHECKED_MS);
}

/* A connection has ended without a vote. A frozen sentinel that hangs up has been stopped, and may
 * be back. But a refusal that comes slowly costs as much as silence. */
static void dlocki_hearing_fail(dlocki_sentinel *sentinel, int os_errno)
{
    dlocki_hearing *hearing = &sentinel->hearing;
    const dlocki_link *link = &sentinel->link;
    bool is_up = dlocki_is_up(link);
    if (is_up && os_errno == ETIMEDOUT) {
        dlocki_check_postpone(sentinel);
        return;
    }

    bool has_hung_up = is_up || os_errno == EPROTO || os_errno == ECONNRESET;
    bool is_slow = hearing->absence == DLOCKI_SILENT &&
                   link->node->factory->now - link->opened_at >= DLOCKI_AWAIT_MS;
    if (has_hung_up || (os_errno == ECONNREFUSED && !is_slow)) {
        hearing->absence = DLOCKI_REFUSES;
        hearing->waited_ms = DLOCKI_AWAIT_MS;
        hearing->check_at = 0;   /* this may have lain unread */
    }
    if (os_errno == ECONNREFUSED) {
        hearing->stage = DLOCKI_STAGE_DIALLED;
    }
}

/* The connection is about to be closed. If it had worked, the wait begins at once, because the
 * same poll may bring a grant. */
static void dlocki_hearing_end(dlocki_sentinel *sentinel, int os_errno)
{
    dlocki_node *node = sentinel->link.node;
    if (!sentinel->hearing.has_voted) {
        dlocki_hearing_fail(sentinel, os_errno);
        return;
    }

    sentinel->hearing.has_voted = false;
    node->sentinels->are_awaited = true;
    dlocki_pause_update(node);
}

/* Writes have waited for as long as they may. */
static void dlocki_hearing_give_up(dlocki_sentinel *sentinel)
{
    dlocki_hearing *hearing = &sentinel->hearing;
    hearing->absence = DLOCKI_SILENT;
    hearing->stage = (int)dlocki_most(hearing->stage, dlocki_link_stage(&sentinel->link));
    dlocki_check_postpone(sentinel);
}

/* --- who is waited for */

/* How long does a check take at most? A refusal ends it early. Silence does not, so a silent
 * sentinel gets only the time that its distance needs, and no more than half of a call's. */
static int64_t dlocki_check_ms(const dlocki_sentinel *sentinel)
{
    const dlocki_hearing *hearing = &sentinel->hearing;
    const dlock_factory *factory = sentinel->link.node->factory;
    if (hearing->absence == DLOCKI_REFUSES) {
        return DLOCKI_AWAIT_MS;
    }

    int64_t check_ms = hearing->check_ms > 0 ? hearing->check_ms : DLOCKI_CHECK_MS;
    if (factory->handles.pending.last != NULL) {
        const dlocki_record *call = DLOCKI_LOCK(factory->handles.pending.last, _in_phase);
        check_ms = dlocki_least(check_ms, (call->_deadline - factory->now) / 2);
    }
    return check_ms;
}

/* Gives an absent sentinel more time if it shows life, or if a check is due. A question that is
 * still without a reply makes the check needless. */
static void dlocki_absence_review(dlocki_sentinel *sentinel)
{
    dlocki_hearing *hearing = &sentinel->hearing;
    const dlocki_node *node = sentinel->link.node;
    int64_t now = node->factory->now;
    bool was_idle = now < node->sentinels->resumes_until;
    bool is_frozen = hearing->absence == DLOCKI_SILENT && dlocki_is_up(&sentinel->link);

    if (dlocki_link_stage(&sentinel->link) > hearing->stage) {
        dlocki_hearing_restart(hearing);
    } else if (was_idle && now >= hearing->check_at && !is_frozen) {
        hearing->waited_ms = DLOCKI_AWAIT_MS - dlocki_check_ms(sentinel);
        hearing->check_at = dlocki_plus(now, DLOCKI_IDLE_MS);
    }
}

/* Counts the time that writes have waited. That is done in steps, because a connection makes no
 * progress while the program is stopped, or between two calls. */
static void dlocki_step_end(dlocki_node *node)
{
    dlocki_sentinels *sentinels = node->sentinels;
    int64_t now = node->factory->now;
    if (sentinels->step_ends == DLOCKI_NEVER) {
        return;
    }

    int64_t passed_ms = dlocki_least(now, sentinels->step_ends) - sentinels->step_began;
    DLOCKI_EACH_SENTINEL (each, node) {
        dlocki_hearing *hearing = &each->hearing;
        if (hearing->is_awaited && hearing->waited_ms < DLOCKI_AWAIT_MS && !hearing->has_voted) {
            hearing->waited_ms += passed_ms;
            if (hearing->waited_ms >= DLOCKI_AWAIT_MS) {
                dlocki_hearing_give_up(each);
                sentinels->count_at = now;   /* see dlocki_is_passed_over */
            }
        }
    }
}

/* Decides whether writes wait for the sentinel. Returns how much of its time is left. */
static int64_t dlocki_sentinel_await(dlocki_sentinel *sentinel)
{
    dlocki_hearing *hearing = &sentinel->hearing;
    bool is_unheard = !hearing->has_voted && dlocki_vote_is_pending(sentinel);
    if (is_unheard && hearing->absence != DLOCKI_PRESENT) {
        dlocki_absence_review(sentinel);
    }

    hearing->is_awaited = is_unheard && hearing->waited_ms < DLOCKI_AWAIT_MS;
    return hearing->is_awaited ? DLOCKI_AWAIT_MS - hearing->waited_ms : 0;
}

/* Is a name for several sentinels being looked up, while it lacks one of them? */
static bool dlocki_lookup_may_add_sentinel(const dlocki_node *node)
{
    DLOCKI_EACH_SENTINEL (each, node) {
        const dlocki_host *name = NULL;
        if (each->link.pin.length != 0) {
            name = dlocki_name_find(node->factory, dlocki_link_target(&each->link));
        }

        bool is_hopeful = name != NULL && name->lookup != NULL && name->os_errno == 0 &&
                          node->factory->now - name->began_at < DLOCKI_AWAIT_MS;
        if (is_hopeful && dlocki_sentinels_known_to(each) > node->sentinels->count) {
            return true;
        }
    }
    return false;
}

/* Begins, keeps or ends the wait. Its time runs from the first vote, so that it does not depend on
 * the distance that all sentinels share. */
static void dlocki_sentinels_await(dlocki_node *node)
{
    dlocki_sentinels *sentinels = node->sentinels;
    int64_t now = node->factory->now;
    int64_t lookup_ends =
        dlocki_most(sentinels->resumes_until, dlocki_plus(sentinels->search_at, DLOCKI_AWAIT_MS));

    int64_t left_ms = 0;
    if (now < lookup_ends && dlocki_lookup_may_add_sentinel(node)) {
        left_ms = lookup_ends - now;
    }
    DLOCKI_EACH_SENTINEL (each, node) {
        left_ms = dlocki_most(left_ms, dlocki_sentinel_await(each));
    }

    bool has_master = node->is_found || dlocki_is_up(&node->link);   /* see dlocki_is_last_hope */
    bool has_votes = has_master || (sentinels->searching && sentinels->voted_at <= now);
    bool are_awaited = left_ms > 0 && has_votes;
    sentinels->step_began = now;
    sentinels->step_ends = DLOCKI_NEVER;
    if (are_awaited) {
        sentinels->step_ends = dlocki_plus(now, dlocki_least(left_ms, DLOCKI_AWAIT_STEP_MS));
    }

    if (are_awaited != sentinels->are_awaited) {
        sentinels->are_awaited = are_awaited;
        dlocki_pause_update(node);
    }
}
