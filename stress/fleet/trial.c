#include "stress/fleet/trial.h"

#include "stress/fleet/busy.h"
#include "stress/fleet/crowd.h"
#include "stress/shared/program/program.h"
#include "stress/shared/workers/crew.h"

#include <sys/param.h>
#include <unistd.h>

enum {
    LOOK_MS = 50,
    STALL_MS = 3000,
    REST_MS = 1000,       /* from the last client's start to the fault, at least */
    STEADY_MS = 3000,     /* longer than a client's timeouts, so that a relapse shows */
    PATIENCE_MS = 30000   /* for one more client to start */
};

struct trial {
    const struct row *row;
    const char *title;
    struct meter *meter;
    struct servers servers;
    struct crowd crowd;
    struct result result;
    int64_t began_at;
    int64_t shown_at;
    int64_t fault_ended_at;   /* 0 = not yet */
    int ended_connections;    /* by the fault; a stall ends none */
    int interrupted;          /* the signal that ends the run early */
};

static void show_progress(struct trial *trial)
{
    bool terminal = isatty(STDERR_FILENO) == 1;
    int64_t now = site_now();
    if (now - trial->shown_at < (terminal ? 1000 : 10000)) {
        return;
    }
    trial->shown_at = now;

    const char *clients = trial->row->kind == BUSY ? "busy clients" : kind_names[trial->row->kind];
    clear_progress();
    fprintf(stderr, "%s, %d s: %d of %d %s %s; %d handshakes%s", trial->title,
            (int)((now - trial->began_at) / 1000), trial->result.back, trial->row->clients, clients,
            trial->fault_ended_at != 0 ? "are back" : "are connected", trial->result.handshakes,
            terminal ? "\r" : "\n");
}

static int open_connections(const struct meter *meter)
{
    return meter->handshakes - meter->closed;
}

/* A handshake is needed only if it replaces a connection that the fault has ended, and lasts. */
static void count(struct trial *trial)
{
    struct result *result = &trial->result;
    crowd_count(&trial->crowd, trial->fault_ended_at, result);

    int needed = MIN(trial->ended_connections, MAX(open_connections(trial->meter), 0));
    result->handshakes = trial->meter->handshakes;
    result->wasted = result->handshakes - needed;
}

static bool fail(const char *why)
{
    clear_progress();
    complain("%s", why);
    return false;
}

/* Waits for a moment, and updates the result. False: the trial must end. */
static bool look(struct trial *trial)
{
    for (int64_t end = site_now() + LOOK_MS; site_now() < end;) {
        crew_wait(&trial->interrupted);
    }
    if (trial->interrupted != 0) {
        return false;
    }

    if (!servers_run(&trial->servers)) {
        return fail("a server ended by itself");
    }
    if (!crowd_runs(&trial->crowd)) {
        return fail("a process of clients ended by itself");
    }

    count(trial);
    show_progress(trial);
    return true;
}

static bool look_until(struct trial *trial, int64_t end)
{
    while (site_now() < end) {
        if (!look(trial)) {
            return false;
        }
    }
    return true;
}

static void reset_meter(struct meter *meter, int delay_ms)
{
    meter->handshakes = 0;
    meter->closed = 0;
    meter->delay_ms = delay_ms;
}

static bool start_servers(struct trial *trial)
{
    reset_meter(trial->meter, 0);
    if (servers_open(&trial->servers, trial->row->setup)) {
        return true;
    }

    crew_wait(&trial->interrupted);   /* Ctrl-C may have ended openssl */
    if (trial->interrupted == 0) {
        servers_complain(&trial->servers);
    }
    return false;
}

static bool start_clients(struct trial *trial)
{
    if (!crowd_open(&trial->crowd, trial->row, &trial->servers)) {
        return false;
    }

    int64_t grew_at = site_now();
    for (int most = 0; most < trial->row->clients;) {
        if (!look(trial)) {
            return false;
        }
        if (trial->result.back > most) {
            most = trial->result.back;
            grew_at = site_now();
        } else if (site_now() - grew_at > PATIENCE_MS) {
            return fail(
                "not all clients have connected, even without a fault; is the machine idle?");
        }
    }

    return trial->result.handshakes > 0 ||
           fail("cannot count handshakes: the server must use OpenSSL as a shared library");
}

/* dlock renews after a quarter of the lease, or up to a sixteenth of the lease earlier. */
static int64_t earliest_renewal(const struct client *holder)
{
    int lease_ms = holder->row->lease_s * 1000;
    return holder->granted_at + lease_ms / 4 - lease_ms / 16;
}

static bool look_until_renewal(struct trial *trial)
{
    int64_t began = site_now();
    while (look(trial)) {
        int64_t at = earliest_renewal(&trial->crowd.clients[0]) - LOOK_MS;
        if (at >= began) {
            return look_until(trial, at);
        }
        if (site_now() - began > PATIENCE_MS) {
            return fail("a holder does not renew, even without a fault");
        }
    }
    return false;
}

static int warm_up_ms(enum kind kind)
{
    if (kind == BUSY) {
        return BUSY_PAUSE_MAX_MS;
    }
    return kind == CALLERS ? CALL_EVERY_MS / 2 : 0;
}

/* A stall tests nothing unless requests meet it. So it begins when the first holder is about to
 * renew, or when the callers have reached their usual pace. */
static bool look_until_fault(struct trial *trial)
{
    const struct row *row = trial->row;
    int rest_ms = warm_up_ms(row->kind) + REST_MS;
    bool needs_renewal = row->kind == HOLDERS && row->outage == STALL;
    return look_until(trial, site_now() + rest_ms) && (!needs_renewal || look_until_renewal(trial));
}

static bool cause_fault(struct trial *trial)
{
    enum outage outage = trial->row->outage;
    if (!look_until_fault(trial)) {
        return false;
    }

    trial->ended_connections = outage == RESTART ? open_connections(trial->meter) : 0;
    crowd_reset(&trial->crowd);
    servers_begin_outage(&trial->servers, outage);
    reset_meter(trial->meter, trial->row->handshake_ms);
    if (outage == STALL && !look_until(trial, site_now() + STALL_MS)) {
        return false;
    }

    trial->fault_ended_at = site_now();
    return servers_end_outage(&trial->servers, outage) || fail(trial->servers.why);
}

static bool watch_recovery(struct trial *trial)
{
    struct result *result = &trial->result;
    result->back_ms = -1;

    while (look(trial)) {
        int elapsed_ms = (int)(site_now() - trial->fault_ended_at);
        bool is_late = elapsed_ms > row_limit_s(trial->row) * 1000;
        if (result->back < trial->row->clients) {
            result->back_ms = -1;
        } else if (result->back_ms < 0 && !is_late) {
            result->back_ms = elapsed_ms;
        }

        bool is_decided = result->back_ms < 0 ? is_late : elapsed_ms - result->back_ms >= STEADY_MS;
        if (is_decided) {
            return true;
        }
    }
    return false;
}

/* Busy clients are back from their last failed call on. That is certain only when each has acquired
 * again, and the calls that were waiting then have ended. */
static bool watch_failures_end(struct trial *trial)
{
    struct result *result = &trial->result;
    int64_t failed_at = trial->fault_ended_at;
    result->back_ms = -1;

    for (int failed = result->failed; look(trial); failed = result->failed) {
        failed_at = result->failed > failed ? site_now() : failed_at;
        int failing_ms = (int)(failed_at - trial->fault_ended_at);
        int64_t steady_ms = site_now() - failed_at - BUSY_WAIT_MS;

        bool is_late = failing_ms > row_limit_s(trial->row) * 1000;
        bool has_stuck_call = steady_ms > BUSY_PAUSE_MAX_MS + STEADY_MS;
        if (is_late || has_stuck_call) {
            return true;
        }
        if (result->back == trial->row->clients && steady_ms >= STEADY_MS) {
            result->back_ms = failing_ms;
            return true;
        }
    }
    return false;
}

int trial_run(const struct row *row, const char *title, struct meter *meter, struct result *result)
{
    struct trial trial = {.row = row, .title = title, .meter = meter, .began_at = site_now()};
    trial.shown_at = trial.began_at;

    bool is_measured = start_servers(&trial) && start_clients(&trial) && cause_fault(&trial) &&
                       (row->kind == BUSY ? watch_failures_end(&trial) : watch_recovery(&trial));
    *result = trial.result;

    crowd_close(&trial.crowd);
    servers_close(&trial.servers);
    clear_progress();

    if (trial.interrupted != 0) {
        return SIGNALLED + trial.interrupted;
    }
    return is_measured ? GOOD : COULD_NOT_RUN;
}
