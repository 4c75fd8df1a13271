/* A proxy that makes a server on loopback seem to be a network's round trip away.
 *
 * It delays only what the server sends. All clients have the same delay, so they cannot tell this
 * from half of the delay in each direction. The servers of a quorum can: see start_both_ways. */
#ifndef PEERS_PROXY_H
#define PEERS_PROXY_H

#ifndef DLOCK_IMPLEMENTATION /* a linter or an editor reads this file alone */
#define DLOCK_IMPLEMENTATION
#include "dlock.h"
#endif

#include "../support.h"
extern "C" {
#include "tests/harness/proxy/relay.h"
}

#include <deque>
#include <list>

#include <netinet/tcp.h>
#include <poll.h>

namespace peers {

constexpr int DELAY_FOR_1_MS_US = 850; /* loopback and the proxy's own work add the rest */

/* The round trips of PINGs, in ms. The pauses keep the PINGs from loading the server. */
inline std::vector<double> ping_until(redisContext *probe, int64_t at)
{
    std::vector<double> trips;
    while (bench::interrupted == 0 && bench::now_ns() < at) {
        int64_t sent = bench::now_ns();
        void *reply = redisCommand(probe, "PING");
        if (reply == nullptr) {
            break;
        }
        trips.push_back(static_cast<double>(bench::now_ns() - sent) / 1e6);
        freeReplyObject(reply);
        bench::pause_ms(1);
    }
    return trips;
}

class proxy {
public:
    /* Starts a process that ends with this object. False: errno says why. */
    bool start(int server_port, int delay_us)
    {
        sockaddr_in address = {AF_INET, htons(server_port), {htonl(INADDR_LOOPBACK)}, {}};
        socklen_t length = sizeof address;
        memcpy(&relay_.server, &address, length);
        relay_.server_length = length;
        relay_.listener = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
        if (relay_.listener < 0) {
            return false;
        }
        delay_us_ = delay_us;
        address.sin_port = 0;
        auto *general = reinterpret_cast<sockaddr *>(&address);
        int on = 1; /* accepted sockets inherit TCP_NODELAY, which the server also sets */
        bool good =
            setsockopt(relay_.listener, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on) == 0 &&
            bind(relay_.listener, general, length) == 0 &&
            listen(relay_.listener, CONNECTIONS) == 0 &&
            getsockname(relay_.listener, general, &length) == 0 &&
            process_.start([](void *self, size_t) { static_cast<proxy *>(self)->run(); }, this);
        close(relay_.listener);
        port_ = ntohs(address.sin_port);
        return good;
    }

    /* The same, with half of the delay in each direction. */
    bool start_both_ways(int server_port, int trip_us)
    {
        relay_.on_request = delay_request;
        return start(server_port, trip_us / 2);
    }

    /* The same again, for connections with many commands under way. Otherwise the relay reads
     * nothing while it delays earlier bytes, which can double the delay of the later ones. */
    bool start_pipelined(int server_port, int trip_us)
    {
        is_pipelined_ = true;
        relay_.on_open = drop_old_packets;
        return start_both_ways(server_port, trip_us);
    }

    int port() const { return port_; }
    double processor_seconds() const { return process_.processor_seconds(); }

private:
    enum { CONNECTIONS = 512 };   /* one client of Redisson opens 25 */

    /* Delayed bytes that were taken out of the relay. They are lost if their connection ends. */
    struct packet {
        int64_t due;
        pair *both;
        int to;
        std::string bytes;
    };

    void delay(pair *both, stream *read)
    {
        due_.push_back(relay_clock_us() + delay_us_);
        if (is_pipelined_) {
            packets_.push_back({due_.back(), both, read->to, {read->bytes, read->length}});
            read->length = 0;
        } else {
            read->due = due_.back();
        }
    }

    /* A new connection reuses the pair of a closed one. */
    static void drop_old_packets(void *self, pair *both)
    {
        auto is_old = [both](const packet &each) { return each.both == both; };
        static_cast<proxy *>(self)->packets_.remove_if(is_old);
    }

    static bool send_whole(const packet &next)
    {
        ssize_t sent = send(next.to, next.bytes.data(), next.bytes.size(), MSG_NOSIGNAL);
        return sent == static_cast<ssize_t>(next.bytes.size());
    }

    void send_due_packets()
    {
        while (!packets_.empty() && packets_.front().due <= relay_.now) {
            const packet &next = packets_.front();
            if (next.both->used && !send_whole(next)) {
                relay_disconnect(&relay_, next.both);
            }
            packets_.pop_front();
        }
    }

    static void delay_request(void *self, pair *both)
    {
        static_cast<proxy *>(self)->delay(both, &both->up);
    }

    static void delay_reply(void *self, pair *both)
    {
        static_cast<proxy *>(self)->delay(both, &both->down);
    }

    void run()
    {
        std::vector<pair> pairs(CONNECTIONS);
        relay_.pairs = pairs.data();
        relay_.room = CONNECTIONS;
        relay_.owner = this;
        relay_.on_reply = delay_reply;
        prctl(PR_SET_TIMERSLACK, 1UL); /* by default, a timer may fire 50 us late */
        if (!relay_open(&relay_)) {
            return;
        }
        for (;;) {
            relay_run(&relay_, 0);
            send_due_packets();
            wait_for_work();
        }
    }

    /* relay_run() rounds its timeout up to a millisecond, which could double the delay. */
    void wait_for_work()
    {
        while (!due_.empty() && due_.front() <= relay_.now) {
            due_.pop_front();
        }
        int64_t us = due_.empty() ? 0 : std::max<int64_t>(0, due_.front() - relay_clock_us());
        timespec timeout = {us / 1000000, us % 1000000 * 1000};
        pollfd ready = {relay_.epoll, POLLIN, 0};
        ppoll(&ready, 1, due_.empty() ? nullptr : &timeout, nullptr);
    }

    relay relay_ = {};
    std::deque<int64_t> due_;   /* when the delayed bytes are due, the earliest first */
    std::list<packet> packets_;
    bool is_pipelined_ = false;
    int delay_us_ = 0;
    int port_ = 0;
    bench::children process_;
};

}  // namespace peers

#endif /* PEERS_PROXY_H */
