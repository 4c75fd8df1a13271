/* One row of the table: a fleet, its fault, the target that it must meet, and what happened. */
#ifndef ROW_H
#define ROW_H

#include <stdbool.h>
#include <stdio.h>

enum kind { HOLDERS, WAITERS, CALLERS, BUSY };
enum topology { SINGLE, REPLICA, SENTINEL, CLUSTER, QUORUM };
enum outage { RESTART, STALL };

/* In the order of these enums. Each list ends with NULL. */
extern const char *const kind_names[];
extern const char *const setup_names[];
extern const char *const outage_names[];

/* With more clients or shorter leases, a fleet gets more time, and may waste handshakes. */
enum { USUAL_CLIENTS = 2000, USUAL_LEASE_S = 30 };

struct row {
    int clients;
    enum kind kind;
    int lease_s;
    enum topology setup;
    enum outage outage;
    int handshake_ms;   /* added to each handshake, from the fault on */
    bool may_lose;      /* it is beyond the limit on purpose          */
};

/* What has happened since the fault began. */
struct result {
    int lost;        /* locks                                                       */
    int failed;      /* acquires                                                    */
    int back;        /* clients                                                     */
    int back_ms;     /* from the end of the fault until all were back; -1 = never   */
    int handshakes;
    int wasted;
};

/* Do the clients know of only one server? */
bool has_plain_url(enum topology setup);

/* The time after the fault within which all clients must be back. */
int row_limit_s(const struct row *row);

/* How the result misses the row's target; NULL if it meets it. */
const char *row_miss(const struct row *row, const struct result *result);

/* The rows so far. */
struct score {
    int rows;
    int missed;
    int losing_rows;   /* that may lose locks, and did */
    int lost;          /* locks, in those rows         */
};

void score_add(struct score *score, const struct row *row, const struct result *result);
void score_print(FILE *out, const struct score *score);

void row_print_heading(void);
void row_print(const struct row *row, const struct result *result);

#endif /* ROW_H */
