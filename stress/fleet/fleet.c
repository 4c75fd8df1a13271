/* fleet - do thousands of clients recover from a restart or a stall of their TLS servers?
 * docs/contributing/stress.md explains the table. */
#include "stress/fleet/crowd.h"
#include "stress/fleet/settings.h"
#include "stress/fleet/trial.h"
#include "stress/shared/program/program.h"
#include "stress/shared/workers/crew.h"

#include <stdlib.h>

static bool all_rows_fit(const struct table *table)
{
    for (int i = 0; i < table->count; i++) {
        if (!crowd_fits(&table->rows[i])) {
            return false;
        }
    }
    return true;
}

static int measure(const struct table *table, struct meter *meter)
{
    struct score score = {0};
    for (int i = 0; i < table->count; i++) {
        const struct row *row = &table->rows[i];
        char title[48];
        snprintf(title, sizeof title, "row %d of %d", i + 1, table->count);

        struct result result;
        int status = trial_run(row, title, meter, &result);
        if (status != GOOD) {
            complain("stopped in %s", title);
            return score.missed > 0 ? VIOLATED : status;
        }

        if (i == 0) {
            row_print_heading();
        }
        row_print(row, &result);
        score_add(&score, row, &result);
    }

    score_print(stdout, &score);
    return score.missed > 0 ? VIOLATED : GOOD;
}

int main(int argc, char **argv)
{
    struct table table = {0};
    int status;
    if (!settings_read(argc, argv, &table, &status)) {
        return status;
    }

    /* OpenSSL's own defaults make machines comparable. A system's configuration may prefer a key
     * exchange that costs several times as much. */
    setenv("OPENSSL_CONF", "/dev/null", 0);

    crew_watch();
    struct meter *meter = meter_open();
    if (meter == NULL || !all_rows_fit(&table)) {
        return COULD_NOT_RUN;
    }
    return end_with(measure(&table, meter));
}
