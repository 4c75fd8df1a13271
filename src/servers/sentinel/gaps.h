/* A subscriber may ask nothing, so a question ends with its SUBSCRIBE commands. Usually a sentinel
 * executes all of it at once. If the network delays the end, there is a gap: a failover that begins
 * then is neither in the replies nor announced to us. So a question is repeated if its replies
 * arrive apart. The first vote counts meanwhile, and no write waits for the second. */
#pragma once
#include "servers/sentinel/votes.h"

/* The sentinel has said whether it leads a failover. */
static void dlocki_gap_begin(dlocki_sentinel *sentinel)
{
    sentinel->repeat_at = dlocki_plus(sentinel->link.node->factory->now, DLOCKI_GAP_MS);
}

/* It has replied to the last SUBSCRIBE. */
static void dlocki_gap_end(dlocki_sentinel *sentinel)
{
    if (sentinel->link.node->factory->now < sentinel->repeat_at) {
        sentinel->repeat_at = DLOCKI_NEVER;
    }
}

static int64_t dlocki_repeat_due(const dlocki_sentinel *sentinel)
{
    const dlocki_link *link = &sentinel->link;
    bool can_repeat = dlocki_is_up(link) && dlocki_has_room_for_question(sentinel);
    return can_repeat && sentinel->repeats_left > 0 ? sentinel->repeat_at : DLOCKI_NEVER;
}

/* A repeat does not wait for the missing replies, so that it can arrive with the delayed part. */
static void dlocki_gap_cover(dlocki_sentinel *sentinel)
{
    int64_t now = sentinel->link.node->factory->now;
    if (now >= dlocki_repeat_due(sentinel) && now < DLOCKI_NEVER) {
        sentinel->repeat_at = DLOCKI_NEVER;
        sentinel->repeats_left--;
        dlocki_put_question_again(&sentinel->link);
    }
}

/* Notes the epoch in the sentinel's reply. If a repeat brings another one, the vote is withdrawn
 * until the address of that epoch has arrived too. */
static void dlocki_epoch_note(dlocki_sentinel *sentinel)
{
    dlocki_part field = dlocki_info_value(sentinel->fields, "\nconfig-epoch\n");
    int64_t epoch = 0;
    if (sentinel->link.reply.type != REDIS_REPLY_ARRAY ||
        !dlocki_number(field, DLOCKI_NUMBER_MAX, &epoch)) {
        epoch = -1;
    }

    if (sentinel->state == DLOCKI_SENTINEL_VOTED && epoch != sentinel->epoch) {
        sentinel->state = DLOCKI_SENTINEL_ASKED;
        sentinel->reused = true;
    }
    sentinel->epoch = epoch;
}
