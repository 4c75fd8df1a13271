/* What networks do, one case after the other. In each, some hosts want the same lock. */
#include "stress/network/stage.h"

#include "stress/network/hosts.h"

#define NAMED(host4, host6) SUBNET6 host6 " lockserver\n" SUBNET4 host4 " lockserver\n"

/* ------------------------------------------------------------------- somebody is cut off */

enum { BOTH_WAYS, SENT, RECEIVED, RESET, UNREACHABLE };

static void cut_holder(const struct scene *scene)
{
    struct cable *cable = &stage_orders()->cables[HOST_A];
    stage_enter((struct role){.host = HOST_A, .stay_ms = FOR_GOOD, .renews = true});
    stage_wait(1000);
    stage_enter((struct role){.host = HOST_B, .stay_ms = 1000, .renews = true});
    stage_wait(3000);
    stage_cut_off(HOST_A);
    cable->lose_sent = scene->how == BOTH_WAYS || scene->how == SENT ? 100 : 0;
    cable->lose_received = scene->how == BOTH_WAYS || scene->how == RECEIVED ? 100 : 0;
    cable->refuse = scene->how == RESET         ? REFUSE_BY_RESET
                    : scene->how == UNREACHABLE ? REFUSE_AS_UNREACHABLE
                                                : REFUSE_NOTHING;
    stage_wait(12000);
    stage_mend();
    stage_wait(6000);
}

/* They line up in this order, so that one of those who stay holds it when the others, who all wait,
 * are cut off; for long enough to see that these are served for too long, if they are. */
static void cut_line(const struct scene *scene)
{
    for (int i = 0; i < 12; i++) {
        stage_enter((struct role){.host = i < 6 ? HOST_B : HOST_A, .stay_ms = 1000});
        stage_wait(100);
    }
    stage_wait(7300);
    stage_cut_off(HOST_B);
    stage_orders()->cables[HOST_B].lose_sent = 100;
    stage_orders()->cables[HOST_B].lose_received = 100;
    stage_wait(scene->how * 1000);
    stage_mend();
    stage_wait(25000);
}

/* The farther back in line, the more rarely a program asks: the last one is silent for so long that
 * it is forgotten, and does not know. */
static void forget(const struct scene *scene)
{
    stage_orders()->cables[HOST_C].forget_ms = scene->how * 1000;
    stage_enter((struct role){.host = HOST_A, .stay_ms = 25000, .renews = true});
    stage_wait(1000);
    for (int i = 0; i < 6; i++) {
        stage_enter((struct role){.host = HOST_B, .stay_ms = 1000});
    }
    stage_wait(1000);
    stage_enter((struct role){.host = HOST_C, .stay_ms = 1000});
    stage_wait(43000);
}

/* ------------------------------------------------------------------- the server is gone */

enum { UNPLUGGED, CRASHED, MOVED };

static void lose_server(const struct scene *scene)
{
    stage_name(SUBNET4 "1 lockserver\n");
    for (int host = HOST_A; host <= HOST_C; host++) {
        stage_enter((struct role){.host = host, .url = NAMED_URL, .stay_ms = 2000, .renews = true});
    }
    stage_wait(5000);
    if (scene->how == UNPLUGGED) {
        stage_unplug_server();
        stage_wait(12000);
    } else {
        stage_crash_server();
        stage_wait(5000);
        if (scene->how == MOVED) {
            stage_move_server(SUBNET4 "77");
            stage_name(SUBNET4 "77 lockserver\n");
        }
        stage_start_server();
    }
    stage_mend();
    stage_wait(25000);
}

static void overflow(const struct scene *scene)
{
    (void)scene;
    stage_shorten_queue();
    stage_enter((struct role){.host = HOST_A, .stay_ms = 20, .wait_ms = 1000});
    stage_wait(3000);
    stage_freeze_server();
    stage_fill_queue();
    stage_wait(1000);
    stage_enter((struct role){.host = HOST_B, .stay_ms = 20, .wait_ms = 1000});
    stage_wait(5000);
    stage_thaw_server();
    stage_mend();
    stage_wait(8000);
}

/* ------------------------------------------------------------------- the network is bad */

static void crowd(int64_t span_ms)
{
    for (int i = 0; i < 6; i++) {
        stage_enter((struct role){.host = HOST_A + i % 3, .wait_ms = 20000});
    }
    stage_wait(span_ms);
}

static void lose_packets(const struct scene *scene)
{
    stage_roughen();
    for (int host = 0; host < HOSTS; host++) {
        stage_orders()->cables[host].lose_sent = scene->how;
    }
    crowd(25000);
}

static void delay_packets(const struct scene *scene)
{
    stage_roughen();
    stage_orders()->delay_us = 15000;
    stage_orders()->jitter_us = 30000;
    for (int i = 0; i < 6; i++) {
        stage_enter(
            (struct role){.host = HOST_A + i % 3, .wait_ms = 20000, .renews = scene->how != 0});
    }
    stage_wait(25000);
}

/* As where a tunnel takes less than it says. */
static void lose_large_packets(const struct scene *scene)
{
    stage_roughen();
    for (int host = 0; host < HOSTS; host++) {
        bool struck = host == scene->how || scene->how == HOSTS;
        stage_orders()->cables[host].largest = struck ? 1280 : 0;
    }
    stage_enter((struct role){.host = HOST_A, .stay_ms = 50, .wait_ms = 5000});
    stage_enter((struct role){.host = HOST_B, .stay_ms = 50, .wait_ms = 5000});
    stage_wait(15000);
}

static void lose_connects(const struct scene *scene)
{
    stage_roughen();
    for (int host = 0; host < HOSTS; host++) {
        stage_orders()->cables[host].lose_asking = scene->how;
    }
    stage_enter((struct role){.host = HOST_A, .wait_ms = 3000, .anew = true});
    stage_enter((struct role){.host = HOST_B, .wait_ms = 3000, .anew = true});
    stage_wait(25000);
}

/* ------------------------------------------------------------------- a name has two addresses */

enum { SILENT_4 = 4, SILENT_6 = 6, REFUSES_4, REFUSES_6 };

/* On the fourth host there is no server. */
static void name_twice(const struct scene *scene)
{
    stage_name(scene->how == REFUSES_4   ? NAMED("4", "1")
               : scene->how == REFUSES_6 ? NAMED("1", "4")
                                         : NAMED("1", "1"));
    stage_orders()->silent = scene->how == SILENT_4 || scene->how == SILENT_6 ? scene->how : 0;
    stage_enter((struct role){.host = HOST_A, .url = NAMED_URL, .wait_ms = 3000, .anew = true});
    stage_enter((struct role){.host = HOST_B, .url = NAMED_URL, .wait_ms = 3000});
    stage_wait(10000);
}

/* ------------------------------------------------------------------- a replica takes over */

/* `how` is an enum layout, plus CONTROL for ?replicas=0, and LATE. */
enum { CONTROL = 0x100, LATE = 0x200 };

/* The far side fails over long before the timeout that dlock has seen, which is a window of
 * protocol.md. Under Sentinel, the lease outlasts that window. A cluster's window has no fixed
 * length, because its master pings a random node each second. It ends 6.5 s after that master has
 * pinged the other masters. The rival starts only then, and so does a LATE failover. */
static void outlast_cluster_window(void)
{
    stage_await_pings();
    stage_wait(7000);
}

static enum layout layout_of(const struct scene *scene)
{
    return (enum layout)(scene->how & ~(CONTROL | LATE));
}

static bool is_control(const struct scene *scene)
{
    return (scene->how & CONTROL) != 0;
}

/* A new replica can confirm nothing for a second, although it is connected. A client that meets it
 * then goes on without it for a while, and its promotion is a window of protocol.md. */
static void open_group(const struct scene *scene)
{
    stage_open_group(layout_of(scene), is_control(scene));
    stage_await_replicas();
}

static void fail_over(const struct scene *scene)
{
    bool is_late = (scene->how & LATE) != 0;
    if (is_late) {
        outlast_cluster_window();
    }

    stage_fail_over();
    if (layout_of(scene) == CLUSTER && !is_late) {
        outlast_cluster_window();
    }
}

/* Host A stays with the master. It has a holder that renews, and a waiter that connects only after
 * the cut. Both go on trying while the rival holds the lock, also after the network has healed. */
static void partition(const struct scene *scene)
{
    const struct role near = {.host = HOST_A, .stay_ms = FOR_GOOD, .renews = true};
    const struct role rival = {.host = HOST_B, .stay_ms = FOR_GOOD, .renews = true};
    open_group(scene);
    stage_enter(near);
    stage_require_grant(1 << HOST_A, 0);
    stage_await_replicas();

    stage_separate(SERVER_HOST, FAR_HOST);
    stage_separate(SERVER_HOST, HOST_B);
    stage_separate(HOST_A, FAR_HOST);
    stage_wait(1000);
    stage_enter(near);

    fail_over(scene);
    stage_enter(rival);
    stage_require_grant(1 << HOST_B, 0);
    stage_wait(4000);
    stage_time_out_master();
    stage_inform_lone_sentinel();
    stage_mend();
    stage_wait(5000);
}

/* The master's last writes reach no replica. The holder does not renew, so nothing shows it the
 * loss. A grant after the failover then has a second holder, unless the first grant was refused. */
static void lose_grant(const struct scene *scene)
{
    open_group(scene);
    stage_separate(SERVER_HOST, FAR_HOST);
    stage_enter((struct role){.host = HOST_A, .stay_ms = FOR_GOOD});
    if (is_control(scene)) {
        stage_require_grant(ALL_HOSTS, 0);
    } else {
        stage_await_grant(ALL_HOSTS, 0, 5000);
    }
    stage_crash_master();

    uint64_t before = stage_acquired(ALL_HOSTS);
    stage_fail_over();
    stage_enter((struct role){.host = HOST_B, .stay_ms = FOR_GOOD});
    stage_require_grant(ALL_HOSTS, before);
    stage_wait(2000);
}

/* ------------------------------------------------------------------- the list */

#define WITH_CONTROL(name, means, seconds, expiry_ms, play, layout) \
    {name, means, seconds, expiry_ms, play, layout}, \
    { \
        name "-0", "its control: ?replicas=0 must give two holders", seconds, expiry_ms, play, \
            (layout) | CONTROL \
    }

const struct scene scenes[] = {
    {"cut", "the holder's host is cut off for 12 s", 22, 3000, cut_holder, BOTH_WAYS},
    {"cut-sent", "what the holder's host sends is lost for 12 s", 22, 3000, cut_holder, SENT},
    {"cut-received", "what is sent to the holder's host is lost for 12 s", 22, 3000, cut_holder,
     RECEIVED},
    {"reset", "the holder's connections are reset for 12 s", 22, 3000, cut_holder, RESET},
    {"unreachable", "the holder's host gets \"host unreachable\" for 12 s", 22, 3000, cut_holder,
     UNREACHABLE},
    {"line", "six of twelve waiters are cut off for 60 s; leases of 30 s", 93, 30000, cut_line, 60},
    {"line-short", "the same for 35 s, with leases of 5 s", 68, 5000, cut_line, 35},
    {"forget", "a firewall forgets connections that were silent for 10 s", 45, 30000, forget, 10},
    {"unplug", "the server is unplugged for 12 s", 42, 5000, lose_server, UNPLUGGED},
    {"crash", "the server's host crashes, and is back after 5 s", 35, 5000, lose_server, CRASHED},
    {"move", "the same, but it comes back at another address", 35, 30000, lose_server, MOVED},
    {"overflow", "the server hangs for 6 s, and the queue of new connections is full", 18, 3000,
     overflow, 0},
    {"loss", "10 % of the packets are lost", 25, 3000, lose_packets, 10},
    {"loss-heavy", "30 % of the packets are lost", 25, 3000, lose_packets, 30},
    {"delay", "a reply takes 30 to 90 ms", 25, 3000, delay_packets, 0},
    {"delay-short", "the same, with renewed leases of 200 ms", 25, 200, delay_packets, 1},
    {"large", "packets above 1280 bytes vanish", 15, 3000, lose_large_packets, HOSTS},
    {"large-one", "the same, but only from one host", 15, 3000, lose_large_packets, HOST_B},
    {"connect", "half of the packets that open a connection are lost", 25, 3000, lose_connects, 50},
    {"silent-4", "the server's name has two addresses, and the IPv4 one is silent", 10, 3000,
     name_twice, SILENT_4},
    {"silent-6", "the same for the IPv6 address", 10, 3000, name_twice, SILENT_6},
    {"refused-4", "the server's name has two addresses, and the IPv4 one refuses", 10, 3000,
     name_twice, REFUSES_4},
    {"refused-6", "the same for the IPv6 address", 10, 3000, name_twice, REFUSES_6},
    WITH_CONTROL("split", "a partition separates a master from its replicas and most sentinels", 24,
                 10000, partition, SENTINELS),
    WITH_CONTROL("split-replica", "the same, but one replica stays with the master", 24, 10000,
                 partition, REPLICA_STAYS),
    WITH_CONTROL("split-single", "the same as split, but each URL lists one sentinel", 24, 10000,
                 partition, ONE_SENTINEL),
    WITH_CONTROL("split-cluster", "a partition separates a master from the rest of its cluster", 34,
                 20000, partition, CLUSTER),
    WITH_CONTROL("split-short", "the same, with a short lease and a later failover", 34, 6000,
                 partition, CLUSTER | LATE),
    WITH_CONTROL("lost", "under Sentinel, a master crashes before it has replicated a grant", 15,
                 120000, lose_grant, SENTINELS),
    WITH_CONTROL("lost-cluster", "the same in a cluster", 15, 120000, lose_grant, CLUSTER),
};

const int scene_count = sizeof scenes / sizeof scenes[0];
