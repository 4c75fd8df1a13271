#include "stress/fleet/row.h"

const char *const kind_names[] = {"holders", "waiters", "callers", "busy", NULL};
const char *const setup_names[] = {"single", "replica", "sentinel", "cluster", "quorum", NULL};
const char *const outage_names[] = {"restart", "stall", NULL};

bool has_plain_url(enum topology setup)
{
    return setup == SINGLE || setup == REPLICA;
}

static bool is_overload(const struct row *row)
{
    return row->clients > USUAL_CLIENTS || row->lease_s < USUAL_LEASE_S;
}

int row_limit_s(const struct row *row)
{
    if (is_overload(row)) {
        return 90;
    }
    if (row->kind == HOLDERS) {
        return row->lease_s + 10;   /* by then each lock has been renewed or lost */
    }
    if (row->outage == STALL) {
        return 15;
    }
    return row->kind == BUSY ? 60 : 30;
}

static bool wastes_too_much(const struct row *row, int wasted)
{
    switch (row->setup) {
    case SINGLE:
        return wasted >= row->clients;
    case REPLICA:
        /* The replica may have taken over, so a client replaces a socket that has timed out. */
        return wasted > 2 * row->clients;
    default:
        return false;   /* a client also connects to ask the other servers for a new master */
    }
}

const char *row_miss(const struct row *row, const struct result *result)
{
    bool may_waste = is_overload(row) || row->kind == BUSY;
    if (!row->may_lose && result->lost > 0) {
        return "lost";
    }
    if (result->back_ms < 0) {
        return "late";
    }
    if (!may_waste && wastes_too_much(row, result->wasted)) {
        return "wasted";
    }
    return NULL;
}

void score_add(struct score *score, const struct row *row, const struct result *result)
{
    score->rows++;
    score->missed += row_miss(row, result) != NULL;
    if (row->may_lose && result->lost > 0) {
        score->losing_rows++;
        score->lost += result->lost;
    }
}

void score_print(FILE *out, const struct score *score)
{
    fprintf(out, "verdict: %s: %d of %d targets met", score->missed > 0 ? "BAD" : "good",
            score->rows - score->missed, score->rows);
    if (score->lost > 0) {
        fprintf(out, "; %d %s lost in %d %s beyond the limit on purpose", score->lost,
                score->lost == 1 ? "lock was" : "locks were", score->losing_rows,
                score->losing_rows == 1 ? "row that is" : "rows that are");
    }
    fprintf(out, "\n");
}

void row_print_heading(void)
{
    printf("%-37s %5s %6s %9s %5s %14s\n", "", "locks", "calls", "all back", "", "handshakes");
    printf("%-13s %5s %-9s %-7s %5s %6s %9s %5s %7s %6s  %s\n", "clients", "lease", " set-up",
           "fault", "lost", "failed", "after", "limit", "all", "wasted", "target");
}

void row_print(const struct row *row, const struct result *result)
{
    char back[32];
    if (result->back_ms >= 0) {
        snprintf(back, sizeof back, "%.1f s", result->back_ms / 1000.0);
    } else {
        snprintf(back, sizeof back, "only %d%%", 100 * result->back / row->clients);
    }

    const char *miss = row_miss(row, result);
    printf("%4d %-8s %3d s  %-8s %-7s ", row->clients, kind_names[row->kind], row->lease_s,
           setup_names[row->setup], outage_names[row->outage]);
    printf("%5d %6d %9s %3d s %7d %6d  ", result->lost, result->failed, back, row_limit_s(row),
           result->handshakes, result->wasted);
    printf("%s%s\n", miss != NULL ? "MISSED: " : "met", miss != NULL ? miss : "");
    fflush(stdout);
}
