/* A node's pause for a planned failover, in which nothing is written. servers/sentinel/pause.h
 * decides when there is one. Only this file changes its times. */
#pragma once
#include "base/config.h"
#include "base/numbers.h"

/* The present pause, or the last one. All members are 0 until there has been one. */
typedef struct dlocki_write_pause {
    int64_t began_at;
    int64_t until;
    bool was_warned;        /* false: it has only waited for a sentinel's vote            */
    int64_t planned_until;  /* the limit for the last failover that a sentinel confirmed  */
} dlocki_write_pause;

/* Begins, prolongs or ends the pause. It lasts while there is a warning, or a vote is awaited. */
static void dlocki_pause_set(dlocki_write_pause *pause, int64_t now, int64_t warned_until,
                             bool awaits_vote)
{
    bool is_warned = warned_until > now;
    bool was_paused = now < pause->until;
    if (!was_paused && !is_warned && !awaits_vote) {
        return;
    }

    if (!was_paused) {
        pause->began_at = now;
        pause->was_warned = false;
    }

    pause->until = awaits_vote ? DLOCKI_NEVER : warned_until;
    pause->was_warned = pause->was_warned || is_warned;
}

/* A sentinel has confirmed that a failover is planned. Calls may wait for it until this time. */
static void dlocki_pause_confirm(dlocki_write_pause *pause, int64_t until)
{
    pause->planned_until = dlocki_most(pause->planned_until, until);
}

static bool dlocki_pause_is_confirmed(const dlocki_write_pause *pause)
{
    return pause->planned_until > pause->began_at;
}

/* Pauses for a moment more. False: the limit of the last confirmed failover has passed. */
static bool dlocki_pause_repeat(dlocki_write_pause *pause, int64_t now)
{
    if (now >= pause->planned_until) {
        return false;
    }

    int64_t retry_at = dlocki_least(pause->planned_until, now + DLOCKI_JOIN_MS);
    pause->began_at = dlocki_most(pause->began_at, pause->planned_until - DLOCKI_PLANNED_MS);
    pause->until = dlocki_most(pause->until, retry_at);
    pause->was_warned = true;
    return true;
}

/* Does the pause still last, or did it end less than half of its length ago? */
static bool dlocki_pause_is_recent(const dlocki_write_pause *pause, int64_t now)
{
    return pause->until != 0 && now - pause->until < (pause->until - pause->began_at) / 2;
}
