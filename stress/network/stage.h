/* One case of `network`: hosts, a server, processes that take one lock, and what becomes of it. A
 * case runs in a process of its own, and tells what to do in these words, one after the other. */
#ifndef NETWORK_STAGE_H
#define NETWORK_STAGE_H

#include "stress/shared/judge/judge.h"
#include "stress/network/group.h"
#include "stress/network/switch.h"

/* Where the server is for clients. NAMED_URL is found by what stage_name() says. */
#define SERVER_URL "redis://10.9.0.1"
#define NAMED_URL "redis://lockserver"

enum { FOR_GOOD = 1000000000 };   /* milliseconds */
enum { ALL_HOSTS = (1 << HOSTS) - 1 };

struct scene {
    const char *name;
    const char *means;    /* in plain words, for --list */
    int seconds;          /* it takes about so long     */
    int expiry_ms;
    void (*play)(const struct scene *scene);
    int how;              /* what `play` makes of it    */
};

extern const struct scene scenes[];
extern const int scene_count;

/* What became of it; shared with who wants to know. */
struct outcome {
    _Atomic int pid;              /* 0 = not yet, or not any more  */
    _Atomic int over;
    _Atomic uint64_t acquired;    /* until now                     */
    char why[512];                /* it could not run, for this; "" = it did */
    bool is_control;              /* it must show two holders      */
    struct verdict verdict;
    struct idleness idleness;
    uint64_t connections;
    int64_t longest_overrun;      /* microseconds; of an acquire, beyond its wait_ms */
    int64_t longest_release;
    int64_t longest_close;
};

/* Plays it from beginning to end. In a process of its own: nothing of it stays behind when that
 * ends. With a picture in the directory `pictures`, unless that is NULL. */
void stage_play(const struct scene *scene, const char *pictures, struct outcome *outcome);

/* ------------------------------------------------------------------------- the words of a case */

struct role {
    enum host host;
    const char *url;      /* NULL: SERVER_URL, or that of the group */
    int64_t stay_ms;      /* with the lock; 0 = a few milliseconds */
    int64_t wait_ms;      /* for it; 0 = as long as it takes       */
    bool renews;
    bool anew;            /* with a new factory each time          */
};

/* One more process, which takes the lock again and again. */
void stage_enter(struct role role);

/* Goes on with it. Returns at once when the case shall end early. */
void stage_wait(int64_t span_ms);

/* What the switch does. All is well again after stage_mend(). */
struct orders *stage_orders(void);

/* From now on nobody there reaches the server; SERVER_HOST: nobody at all does. */
void stage_cut_off(enum host host);

/* The network is bad for everybody, and will stay so, but it is there: each time that the lock is
 * free, a lease and 3 s more are allowed, for what is lost may be lost again. */
void stage_roughen(void);

/* The network is whole. */
void stage_mend(void);

/* The server's host. It comes back with all that the server had acknowledged. */
void stage_unplug_server(void);
void stage_crash_server(void);
void stage_start_server(void);
void stage_freeze_server(void);
void stage_thaw_server(void);
void stage_move_server(const char *address);

/* The queue of connections that the server has not accepted is short from now on; and is full for
 * as long as that is frozen. */
void stage_shorten_queue(void);
void stage_fill_queue(void);

/* The addresses of "lockserver", a line of /etc/hosts each. */
void stage_name(const char *lines);

/* ------------------------------------------------------------------------ servers with replicas */

/* Replaces the one server with a group. The clients of a control have ?replicas=0, and the case
 * must show two holders. That proves that its fault can cause them. */
void stage_open_group(enum layout layout, bool is_control);

/* No packet passes between these two hosts until stage_mend(). */
void stage_separate(enum host one, enum host other);

/* Kills all servers and sentinels on the master's host. */
void stage_crash_master(void);

/* Lets the far host replace the master, and waits until it has. */
void stage_fail_over(void);

/* Waits until a cluster's old master has sent each other master a ping that has no reply. */
void stage_await_pings(void);

/* Where all nodes have one timeout, it has passed for the old master too after a failover. */
void stage_time_out_master(void);

/* Call this before the network heals. The master's sentinel can otherwise hear its peers before it
 * learns of the failover, and a client that asks no other sentinel then gets a lock from the old
 * master. That is a window of protocol.md, and this step ends it. If the URL lists all
 * sentinels, there is no such window, and the step does nothing. */
void stage_inform_lone_sentinel(void);

/* The number of acquisitions by the processes on these hosts; bit h stands for host h. */
uint64_t stage_acquired(int hosts);

/* Waits until that number is above `before`. False: not within the limit. */
bool stage_await_grant(int hosts, uint64_t before, int64_t limit_ms);

/* The same, and the case cannot go on without that grant. */
void stage_require_grant(int hosts, uint64_t before);

/* Waits until every replica of the master has received the master's writes. */
void stage_await_replicas(void);

#endif /* NETWORK_STAGE_H */
