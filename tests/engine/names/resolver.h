/* A resolver for the scripted world, whose lookups take time, fail, or give other addresses. */
#ifndef RESOLVER_H
#define RESOLVER_H

#include "tests/engine/crowd.h"

enum { HANGS = 3600000 };

static struct {
    const char *name;     /* the only one that is slow or fails; NULL: all are           */
    int64_t takes_ms;
    bool fails;
    const char *answers_as;   /* `name` gets the addresses of this name; NULL = its own  */
    bool has_only_second;     /* an answer lacks the first address of each server        */
    bool rotates;         /* an answer has one address, and the next answer the next one */
    int second_family[WORLD_ADDRESSES];   /* a server has a second address; 0 = none     */
    bool refuses_ipv6;    /* no server listens there                                     */
    int running;
} dns;

/* The port of a fake address is the number of its server. The host part tells two addresses of one
 * server apart. */
static inline dlocki_address second_address(int family, uint16_t port)
{
    const struct sockaddr_in four = {.sin_family = AF_INET, .sin_port = port, .sin_addr = {1}};
    const struct sockaddr_in6 six = {.sin6_family = AF_INET6, .sin6_port = port};
    dlocki_address address = {.length = sizeof four};

    memcpy(&address.at, &four, sizeof four);
    if (family == AF_INET6) {
        memcpy(&address.at, &six, sizeof six);
        address.length = sizeof six;
    }
    return address;
}

static inline uint16_t port_of(const dlocki_address *address)
{
    struct sockaddr_in four;   /* both families have the port in the same place */
    memcpy(&four, &address->at, sizeof four);
    return four.sin_port;
}

static inline bool dns_affects(const char *host)
{
    bool is_numeric = host[strspn(host, "0123456789.")] == 0;
    return !is_numeric && (dns.name == NULL || strcmp(dns.name, host) == 0);
}

/* Second addresses come first, as IPv6 addresses usually do. */
static inline int dns_answer(const char *host, int port, dlocki_address *found, int room)
{
    dlocki_address firsts[WORLD_ADDRESSES];
    dlocki_address all[2 * WORLD_ADDRESSES];
    const char *asked = dns.answers_as != NULL && dns_affects(host) ? dns.answers_as : host;
    int servers = fake_resolve(&the_world, asked, port, firsts, WORLD_ADDRESSES);
    if (servers <= 0 || (dns.fails && dns_affects(host))) {
        return -ENOENT;
    }

    int count = 0;
    for (int i = 0; i < servers; i++) {
        int family = dns.second_family[ntohs(port_of(&firsts[i])) - 1];
        if (family != 0) {
            all[count++] = second_address(family, port_of(&firsts[i]));
        }
    }
    memcpy(all + count, firsts, (size_t)servers * sizeof *all);
    count += dns.has_only_second ? 0 : servers;

    if (dns.rotates && count > 0) {
        found[0] = all[the_world.resolves % count];
        return 1;
    }
    count = (int)dlocki_least(count, room);
    memcpy(found, all, (size_t)count * sizeof *all);
    return count;
}

static inline int dns_resolve(void *world, const char *host, int port, dlocki_address *found,
                              int room)
{
    int count = dns_answer(host, port, found, room);
    if (dns_affects(host)) {
        world_sleep(world, dns.takes_ms);
    }
    return count;
}

static inline void *dns_begin(void *world, const char *host, int port)
{
    dlocki_found *found = calloc(1, sizeof *found);
    assert_non_null(found);

    found->count = dns_answer(host, port, found->addresses, DLOCKI_ADDRESS_MAX);
    found->at = world_of(world)->now + (dns_affects(host) ? dns.takes_ms : 0);
    dns.running++;
    return found;
}

static inline bool dns_collect(void *world, void *lookup, dlocki_found *found)
{
    *found = *(dlocki_found *)lookup;
    return world_of(world)->now >= found->at;
}

static inline void dns_drop(void *world, void *lookup, bool forked)
{
    (void)world;
    (void)forked;
    dns.running--;
    free(lookup);
}

static inline int dns_connect(void *world, const dlocki_address *address)
{
    if (address->at.ss_family == AF_INET6 && dns.refuses_ipv6) {
        return -ECONNREFUSED;
    }

    const dlocki_address four = second_address(AF_INET, port_of(address));
    return fake_connect(world, &four);
}

static inline void dns_reset(void)
{
    memset(&dns, 0, sizeof dns);
}

/* Opens a factory that has no lookup that blocks. */
static inline dlock_factory *dns_join(const char *url)
{
    static dlocki_kernel kernel;
    kernel = fake_kernel;
    kernel.resolve = NULL;
    kernel.connect = dns_connect;
    kernel.lookup_begin = dns_begin;
    kernel.lookup_collect = dns_collect;
    kernel.lookup_drop = dns_drop;

    the_world.url = url;
    return crowd_join(&the_crowd, &kernel, NULL);
}

/* Opens a factory whose lookups all block, as with DLOCK_NO_THREADS. */
static inline dlock_factory *dns_join_without_threads(const char *url)
{
    static dlocki_kernel kernel;
    kernel = fake_kernel;
    kernel.resolve = dns_resolve;
    kernel.connect = dns_connect;

    the_world.url = url;
    return crowd_join(&the_crowd, &kernel, NULL);
}

#endif /* RESOLVER_H */
