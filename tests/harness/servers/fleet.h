/* Real servers as people run them who cannot do without: one master, two replicas, and three
 * sentinels that put a replica in the master's place when that is gone.
 *
 * All run on loopback ports, in a temporary directory. They end, and the directory goes, with the
 * process that opened them, whatever ends that. Nothing here needs cmocka: a function that fails
 * says so in `why`. */
#ifndef FLEET_H
#define FLEET_H

#include "tests/harness/servers/members.h"

#ifdef __cplusplus
extern "C" {
#endif

enum {
    FLEET_SERVERS = 3,          /* the first of them begins as the master */
    FLEET_SENTINELS = 3,
    FLEET_MEMBERS = FLEET_SERVERS + FLEET_SENTINELS,
    FLEET_URL_MAX = 512
};

#define FLEET_NAME "mymaster"   /* of the master, in the sentinels */
#define FLEET_USER MEMBER_USER

struct fleet_plan {
    bool tls;                       /* `authority` signed the certificate of all                  */
    bool rsa;                       /* its key is RSA-2048 instead of P-256                       */
    const char *password;           /* of the servers, in plain letters; NULL = none              */
    const char *sentinel_password;  /* of the sentinels                                           */
    int down_after_ms;              /* so long silent is dead, for a sentinel; 0 = 2000           */
    const char *const *under;       /* for the servers, as for redis_start                        */
    const struct member_host *hosts;   /* one for each member; NULL = all are on loopback         */
};

struct fleet {
    struct fleet_plan plan;
    struct member members[FLEET_MEMBERS];   /* the servers, then the sentinels                    */
    char authority[MEMBER_PATH_MAX];        /* the file of its certificate; "" without TLS        */
    char url[FLEET_URL_MAX];                /* redis+sentinel://..., with the servers' password   */
    char why[MEMBER_WHY_MAX];               /* the last thing that failed                         */
    struct site site;
};

/* Starts them all; true: the sentinels know everybody, and the replicas follow. NULL is a plan of
 * zeros. To be closed in either case. */
bool fleet_open(struct fleet *fleet, const struct fleet_plan *plan);

/* Ends what runs and removes what was made. All zero is nothing. */
void fleet_close(struct fleet *fleet);

/* Which server do the sentinels name? -1: none, or they do not agree. Frozen ones are not asked. */
int fleet_master(struct fleet *fleet);

/* Waits until they agree on a server other than `except`. -1: not within `timeout_ms`. */
int fleet_await(struct fleet *fleet, int except, int timeout_ms);

/* The same, until every other server that runs follows it, too. The old master does so 10 s after
 * the sentinels named the new one; until then it takes writes. */
int fleet_settle(struct fleet *fleet, int except, int timeout_ms);

/* Orders a failover, and does not wait for it. False: the sentinel refused. */
bool fleet_failover(struct fleet *fleet);

/* Does at once what the sentinels do after 10 s: makes a former master follow `master`, and ends
 * its clients' connections. False: the sentinels name another master, or it does not obey yet. */
bool fleet_demote(struct fleet *fleet, int former, int master);

/* Starts a killed member again on the same port, with what it had on disk. */
bool member_begin(struct fleet *fleet, struct member *member);

/* A connection past AUTH, over the socket. NULL: it does not answer within a second. */
redisContext *member_connect(const struct fleet *fleet, const struct member *member);

/* member_command on a connection of its own. */
bool member_ask(const struct fleet *fleet, const struct member *member, char *text, size_t size,
                const char *command, ...);

#ifdef __cplusplus
}
#endif

#endif /* FLEET_H */
