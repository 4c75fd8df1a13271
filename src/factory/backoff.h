/* The pause before a link's next connection. Only this file sets calm_at and retry_at. */
#pragma once
#include "base/config.h"
#include "base/numbers.h"
#include "machine/rules.h"
#include "factory/factory.h"
#include "factory/resources.h"

/* Sets the pause before the next connection: none if this one worked. Otherwise it grows with each
 * failure, with jitter so that clients do not reconnect together. It counts from when the failed
 * connection was opened, because the failure may have gone unnoticed for a long time. */
static void dlocki_link_back_off(dlocki_link *link, bool served)
{
    link->calm_at = 0;
    link->retry_at = 0;
    if (served) {
        link->failures = 0;
        return;
    }

    if (link->failures < INT_MAX) {
        link->failures++;
    }
    const int64_t pause = dlocki_backoff_ms(DLOCKI_DIAL_MS, DLOCKI_PAUSE_MAX_MS, link->failures);

    unsigned char random[8] = {0};
    (void)dlocki_random_draw(link->node->factory, random);
    link->calm_at = dlocki_plus(link->opened_at, DLOCKI_DIAL_MS - random[0] % (DLOCKI_DIAL_MS / 4));
    link->retry_at = dlocki_plus(link->opened_at, pause - random[0] % (pause / 4));
}

/* Leaves only the pause after a first failure. */
static inline void dlocki_backoff_shorten(dlocki_link *link)
{
    link->retry_at = link->calm_at;
}

static void dlocki_backoff_skip(dlocki_link *link)
{
    link->retry_at = 0;
}

static void dlocki_backoff_prolong(dlocki_link *link, int64_t pause_ms)
{
    link->retry_at = dlocki_plus(link->opened_at, pause_ms);
}

/* Unlike the other pauses, this one counts from now. */
static void dlocki_backoff_rest(dlocki_link *link, int64_t pause_ms)
{
    link->retry_at = dlocki_plus(link->node->factory->now, pause_ms);
}
