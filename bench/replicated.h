/* Sentinel or a cluster for a benchmark, with one replica for each master or with none.
 *
 * A distant master announces the address of a proxy. So its clients and its replica are each one
 * round trip away. A function that fails returns false, and sets `failure`. */
#ifndef BENCH_REPLICATED_H
#define BENCH_REPLICATED_H

#include "peers/proxy.h"

#include "support/failure.h"
#include "tests/harness/servers/fleet.h"
#include "tests/harness/servers/nodes.h"

namespace bench {

struct layout {
    bool is_cluster;
    bool is_distant;
    int replicas;   /* of each master: 0 or 1 */
};

class replicated {
public:
    /* Keys with this tag belong to the first master. */
    static constexpr const char *TAG = "{b}";

    replicated() = default;
    ~replicated()
    {
        fleet_close(&fleet_);
        nodes_close(&nodes_);
    }
    replicated(const replicated &) = delete;
    replicated &operator=(const replicated &) = delete;

    bool open(const layout &wanted)
    {
        layout_ = wanted;
        return wanted.is_cluster ? open_cluster() : open_sentinels();
    }

    const std::string &url() const { return url_; }
    std::string master_url() const { return "redis://" + address_of(ports_[0]); }

    /* This URL leads past the proxy. */
    std::string own_master_url() { return "redis://" + address_of(members()[0].port); }

    /* These four concern the first master. */
    void kill_replica() { member_kill(first_replica()); }
    pid_t replica() { return first_replica()->pid; }
    pid_t master() { return members()[0].pid; }
    const peers::proxy &proxy() const { return proxies_[0]; }

    /* The sentinels, or the other masters. */
    std::vector<pid_t> electors()
    {
        if (layout_.is_cluster) {
            return {members()[1].pid, members()[2].pid};
        }
        const member *sentinels = members() + FLEET_SERVERS;
        return {sentinels[0].pid, sentinels[1].pid, sentinels[2].pid};
    }

private:
    enum { MASTERS = 3, PATIENCE_MS = 60000, REPLY_MAX = 8192 };

    static std::string address_of(int port) { return "127.0.0.1:" + std::to_string(port); }

    static bool fail(const std::string &why)
    {
        failure = why;
        return false;
    }

    member *members() { return layout_.is_cluster ? nodes_.members : fleet_.members; }
    member *first_replica() { return &members()[layout_.is_cluster ? MASTERS : 1]; }

    bool ask(int index, const std::string &command)
    {
        return layout_.is_cluster
                   ? nodes_ask(&nodes_, index, reply_, sizeof reply_, command.c_str())
                   : member_ask(&fleet_, &members()[index], reply_, sizeof reply_, command.c_str());
    }

    bool order(int index, const std::string &command)
    {
        return ask(index, command) || fail(command + ": " + reply_);
    }

    bool order_sentinels(const std::string &command)
    {
        bool good = true;
        for (int i = FLEET_SERVERS; i < FLEET_MEMBERS && good; i++) {
            good = order(i, command);
        }
        return good;
    }

    bool await(int index, const char *command, const std::string &part)
    {
        const int64_t end = site_now() + PATIENCE_MS;
        while (!ask(index, command) || strstr(reply_, part.c_str()) == nullptr) {
            if (site_now() > end || interrupted != 0) {
                return fail(std::string(command) + " never had \"" + part + "\" in its reply");
            }
            site_rest();
        }
        return true;
    }

    /* A new replica is sent no writes before its first acknowledgement, which can take a second. */
    bool await_replica(int replica, int master)
    {
        const std::string port = std::to_string(ports_[master]);
        return await(replica, "ROLE", "slave 127.0.0.1 " + port + " connected") &&
               await(master, "INFO replication", "state=online") &&
               order(master, "PUBLISH probe 1") && await(master, "WAIT 1 100", "1");
    }

    bool choose_port(int master)
    {
        const int own = members()[master].port;
        if (layout_.is_distant &&
            !proxies_[master].start_pipelined(own, peers::DELAY_FOR_1_MS_US)) {
            return fail(std::string("cannot start a proxy: ") + strerror(errno));
        }
        ports_[master] = layout_.is_distant ? proxies_[master].port() : own;
        return true;
    }

    /* A fleet begins with two replicas, and with a log on disk. */
    bool arrange_servers()
    {
        for (int i = 1 + layout_.replicas; i < FLEET_SERVERS; i++) {
            member_kill(&members()[i]);
        }
        bool good = choose_port(0) && order(0, "CONFIG SET appendonly no");
        if (good && layout_.replicas > 0) {
            good = order(1, "CONFIG SET appendonly no") &&
                   order(1, "REPLICAOF 127.0.0.1 " + std::to_string(ports_[0])) &&
                   await_replica(1, 0);
        }
        return good &&
               await(0, "INFO replication", "connected_slaves:" + std::to_string(layout_.replicas));
    }

    /* Sentinels never forget a replica, so they must watch the master from the start again. */
    bool open_sentinels()
    {
        fleet_plan plan = fleet_plan();
        plan.down_after_ms = PATIENCE_MS;
        if (!fleet_open(&fleet_, &plan)) {
            return fail(fleet_.why);
        }
        url_ = fleet_.url;

        bool good = order_sentinels("SENTINEL REMOVE " FLEET_NAME) && arrange_servers() &&
                    order_sentinels("SENTINEL MONITOR " FLEET_NAME " 127.0.0.1 " +
                                    std::to_string(ports_[0]) + " 2");
        const std::string known = "slaves=" + std::to_string(layout_.replicas) + ",sentinels=3";
        for (int i = FLEET_SERVERS; i < FLEET_MEMBERS && good; i++) {
            good = await(i, "INFO sentinel", known);
        }
        return good;
    }

    /* Some versions report a new port in CLUSTER SLOTS only after a restart. */
    bool announce_proxy(int master)
    {
        const std::string bus = std::to_string(members()[master].port + MEMBER_BUS_OFFSET);
        if (!order(master, "CONFIG SET cluster-announce-port " + std::to_string(ports_[master])) ||
            !order(master, "CONFIG SET cluster-announce-bus-port " + bus) ||
            !order(master, "CONFIG REWRITE")) {
            return false;
        }
        member_kill(&members()[master]);
        return nodes_begin(&nodes_, master) || fail(nodes_.why);
    }

    bool open_cluster()
    {
        nodes_plan plan = nodes_plan();
        plan.masters = MASTERS;
        plan.replicas = layout_.replicas;
        bool good = nodes_open(&nodes_, &plan) || fail(nodes_.why);

        url_ = "redis+cluster://";
        for (int i = 0; i < MASTERS && good; i++) {
            good = choose_port(i) && (!layout_.is_distant || announce_proxy(i));
            url_ += (i > 0 ? "," : "") + address_of(ports_[i]);
        }
        good = good && (nodes_settle(&nodes_, PATIENCE_MS) || fail(nodes_.why));
        for (int i = 0; i < MASTERS * layout_.replicas && good; i++) {
            good = await_replica(MASTERS + i, i);
        }
        return good;
    }

    layout layout_ = {};
    fleet fleet_ = {};
    nodes nodes_ = {};
    peers::proxy proxies_[MASTERS];
    int ports_[MASTERS] = {};   /* at which clients and replicas reach each master */
    std::string url_;
    char reply_[REPLY_MAX] = "";
};

}  // namespace bench

#endif /* BENCH_REPLICATED_H */
