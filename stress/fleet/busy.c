#include "stress/fleet/busy.h"

#include "stress/shared/program/program.h"
#include "tests/harness/random.h"

#include <stdlib.h>
#include <unistd.h>

enum { MEAN_PAUSE_MS = 2000, PAUSE_STEP_MS = 10, HOLD_MS = 50, CLIENTS_PER_KEY = 5 };

struct call {
    struct client *client;
    dlock_lock lock;
    char key[24];
    int64_t releases_at;
    struct call *next;   /* in the client's `holds` */
};

static void on_acquire_done(dlock_lock *lock, bool won, void *user)
{
    struct call *call = user;
    struct client *client = call->client;
    client->last_acquire_won = won;
    if (!won) {
        client->failed++;
        dlock_abandon(lock);
        free(call);
        return;
    }

    client->granted_at = site_now();
    call->releases_at = client->granted_at + HOLD_MS;
    call->next = client->holds;
    client->holds = call;
}

static void start_call(struct client *client)
{
    struct call *call = calloc(1, sizeof *call);
    if (call == NULL) {
        complain("no memory for a call");
        _exit(COULD_NOT_RUN);
    }

    int keys = (client->row->clients + CLIENTS_PER_KEY - 1) / CLIENTS_PER_KEY;
    int key = (int)(random_next(&client->random) % (uint64_t)keys);
    snprintf(call->key, sizeof call->key, "fleet:%d", key);
    call->client = client;

    dlock_options options = {
        .expiry_ms = client->row->lease_s * 1000, .wait_ms = BUSY_WAIT_MS, .auto_renew = true};
    if (!dlock_acquire_start(client->factory, &call->lock, call->key, &options, on_acquire_done,
                             call)) {
        on_acquire_done(&call->lock, false, call);
    }
}

static void end_hold(struct call *call)
{
    call->client->lost += !dlock_is_acquired(&call->lock);
    dlock_release_start(&call->lock, NULL, NULL);
    free(call);
}

static void end_due_holds(struct client *client, int64_t now)
{
    for (struct call **place = &client->holds; *place != NULL;) {
        struct call *call = *place;
        if (call->releases_at <= now) {
            *place = call->next;
            end_hold(call);
        } else {
            place = &call->next;
        }
    }
}

/* Each step ends the pause with the same chance, so the calls are independent of each other. */
static int draw_pause_ms(uint64_t *random)
{
    int pause_ms = PAUSE_STEP_MS;
    while (pause_ms < BUSY_PAUSE_MAX_MS && random_next(random) % MEAN_PAUSE_MS >= PAUSE_STEP_MS) {
        pause_ms += PAUSE_STEP_MS;
    }
    return pause_ms;
}

void busy_tick(struct client *client, int64_t now)
{
    end_due_holds(client, now);
    if (client->acquires_at <= now) {
        client->acquires_at += draw_pause_ms(&client->random);
        start_call(client);
    }
}
