/* Where the master is now, according to the user's sentinels or cluster. */
#ifndef MASTERS_H
#define MASTERS_H

#include "stress/shared/servers/link.h"

#include <pthread.h>
#include <stdint.h>

enum { MASTERS_ASK_MS = 2000, MASTERS_KNOWN_MAX = 64 };

/* Times are in microseconds. */
struct warning {
    int64_t at;          /* when a sentinel announced a planned failover; 0 = none did */
    bool may_be_missed;  /* that sentinel had just come back                           */
    int64_t reached_us;  /* how long it then took to reply on a new connection         */
};

struct news {
    char master[LINK_ADDRESS_MAX];   /* the latest that a sentinel has switched to; "" = none */
    int64_t spread_at;               /* when the latest sentinel switched to it               */
    struct warning warning;          /* the latest                                            */
    bool agreed;                     /* each sentinel that replies names this master          */
    bool refused;                    /* a sentinel does not let us hear its warnings          */
    int tried;                       /* the number of sentinels that have been asked          */
};

struct sentinels {
    const char *url;
    struct link_setup setup;
    pthread_mutex_t mutex;
    struct news news;
    struct listener {
        struct sentinels *all;
        bool replies;
        char master[LINK_ADDRESS_MAX];
    } listeners[MASTERS_KNOWN_MAX];
};

/* Starts a thread for each sentinel of the URL, which runs until the process ends. False: a thread
 * could not be started. */
bool sentinels_listen(struct sentinels *sentinels, const char *url);

/* The nth sentinel names this master; NULL: it does not reply. */
void sentinels_note_master(struct sentinels *sentinels, int nth, const char *master, int64_t now);

struct news sentinels_news(struct sentinels *sentinels);

/* When the sentinels agreed on the master; `now` if they still disagree. */
int64_t news_spread_until(const struct news *news, int64_t now);

/* One slot of a cluster. */
struct shard {
    int slot;
    char address[LINK_ADDRESS_MAX];   /* of its master */
    char id[LINK_ADDRESS_MAX];
    bool former_is_master;            /* of other slots: so the slot has moved */
    int known_count;
    unsigned turn;
    char known[MASTERS_KNOWN_MAX][LINK_ADDRESS_MAX];   /* nodes that can be asked */
    bool is_master[MASTERS_KNOWN_MAX];
};

/* Asks the node of *link, or if that is NULL another one each time. `former` is the ID of the
 * slot's master so far. False: no reply, or the server is no cluster; *link is closed then. */
bool shard_find(struct shard *shard, const char *url, redisContext **link, const char *former);

/* Was this node the master of any slot, in the last reply? */
bool shard_knows_master(const struct shard *shard, const char *address);

#endif /* MASTERS_H */
