#define _GNU_SOURCE   /* ppoll */
#include "stress/network/switch.h"

#include "stress/shared/servers/proxy.h"
#include "stress/shared/workers/witness.h"

#include <poll.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

enum {
    FRAME_MAX = 1600,
    QUEUE_ROOM = 4096,   /* frames that are delayed; more are lost */
    ETHERNET = 14,       /* bytes of these headers                 */
    IPV4 = 20,
    IPV6 = 40,
    TCP = 20,
    TCP_PROTOCOL = 6,
    SYN = 0x02,
    RST = 0x04,
    ACK = 0x10,
    CONNECTIONS = 65536
};

struct frame {
    int64_t due;
    int from;
    int to;
    size_t length;
    uint8_t bytes[FRAME_MAX];
};

static struct lan {
    const int *taps;
    const struct orders *orders;
    uint64_t random;
    struct frame queue[QUEUE_ROOM];    /* a ring, in order of `due` */
    uint32_t first;
    uint32_t count;
    int64_t heard[HOSTS][CONNECTIONS]; /* when a connection of this host was last heard of, by its
                                          port there */
} lan;

/* -------------------------------------------------------------------------------- what it is */

/* The version of IP, or 0. */
static int ip_version(const struct frame *frame)
{
    const uint8_t *type = frame->bytes + 12;
    bool is_ip = (type[0] == 0x08 && type[1] == 0x00) || (type[0] == 0x86 && type[1] == 0xdd);
    return is_ip && frame->length >= ETHERNET + IPV4 ? frame->bytes[ETHERNET] >> 4 : 0;
}

/* The header of TCP; NULL: it is something else. */
static const uint8_t *tcp_of(const struct frame *frame)
{
    const uint8_t *ip = frame->bytes + ETHERNET;
    int version = ip_version(frame);
    size_t size = version == 6 ? IPV6 : (size_t)(ip[0] & 15) * 4;
    bool is_tcp = version != 0 && ip[version == 6 ? 6 : 9] == TCP_PROTOCOL;
    return is_tcp && frame->length >= ETHERNET + size + TCP ? ip + size : NULL;
}

static unsigned get16(const uint8_t *at)
{
    return (unsigned)at[0] << 8 | at[1];
}

static void put16(uint8_t *at, unsigned value)
{
    at[0] = (uint8_t)(value >> 8);
    at[1] = (uint8_t)value;
}

/* -------------------------------------------------------------------------------- refusals */

/* The checksum of the internet, over an even number of bytes. */
static unsigned checksum(const uint8_t *bytes, size_t length, unsigned sum)
{
    for (size_t i = 0; i < length; i += 2) {
        sum += get16(bytes + i);
    }
    sum = (sum & 0xffff) + (sum >> 16);
    return ~(sum + (sum >> 16)) & 0xffff;
}

/* From whom the frame was sent to, back to its sender, with so much behind the header of IP. */
static void begin_answer(const struct frame *frame, struct frame *answer, int protocol, size_t size)
{
    uint8_t *ip = answer->bytes + ETHERNET;
    memset(answer, 0, sizeof *answer);
    memcpy(answer->bytes, frame->bytes + 6, 6);
    memcpy(answer->bytes + 6, frame->bytes, 6);
    memcpy(answer->bytes + 12, frame->bytes + 12, 2);
    ip[0] = 0x45;
    put16(ip + 2, (unsigned)(IPV4 + size));
    ip[8] = 64;
    ip[9] = (uint8_t)protocol;
    memcpy(ip + 12, frame->bytes + ETHERNET + 16, 4);
    memcpy(ip + 16, frame->bytes + ETHERNET + 12, 4);
    put16(ip + 10, checksum(ip, IPV4, 0));
    answer->from = frame->to;
    answer->to = frame->from;
    answer->length = ETHERNET + IPV4 + size;
}

/* Of a connection that the answering host does not know, so the frame has to have an ACK, or a SYN
 * and nothing else. */
static void answer_reset(const struct frame *frame, const uint8_t *tcp, struct frame *answer)
{
    begin_answer(frame, answer, TCP_PROTOCOL, TCP);
    uint8_t *reset = answer->bytes + ETHERNET + IPV4;
    memcpy(reset, tcp + 2, 2);
    memcpy(reset + 2, tcp, 2);
    reset[12] = TCP / 4 << 4;
    if ((tcp[13] & ACK) != 0) {
        memcpy(reset + 4, tcp + 8, 4);
        reset[13] = RST;
    } else {
        unsigned low = get16(tcp + 6) + 1;
        put16(reset + 8, get16(tcp + 4) + (low >> 16));
        put16(reset + 10, low);
        reset[13] = RST | ACK;
    }
    /* The checksum covers the addresses, the protocol and the length, too. */
    unsigned sum = ~checksum(answer->bytes + ETHERNET + 12, 8, TCP_PROTOCOL + TCP) & 0xffff;
    put16(reset + 16, checksum(reset, TCP, sum));
}

/* "Host unreachable", with the beginning of what did not reach it. */
static void answer_unreachable(const struct frame *frame, struct frame *answer)
{
    enum { ICMP_PROTOCOL = 1, ICMP = 8, QUOTED = IPV4 + 8 };
    begin_answer(frame, answer, ICMP_PROTOCOL, ICMP + QUOTED);
    uint8_t *icmp = answer->bytes + ETHERNET + IPV4;
    icmp[0] = 3;
    icmp[1] = 1;
    memcpy(icmp + ICMP, frame->bytes + ETHERNET, QUOTED);
    put16(icmp + 2, checksum(icmp, ICMP + QUOTED, 0));
}

static void deliver(const struct frame *frame)
{
    (void)!write(lan.taps[frame->to], frame->bytes, frame->length);   /* what fails is lost */
}

/* Is it refused, and told so? */
static bool refuse(const struct frame *frame, const uint8_t *tcp)
{
    static struct frame answer;
    int how = atomic_load(&lan.orders->cables[frame->from].refuse);
    if (how == REFUSE_NOTHING || tcp == NULL || ip_version(frame) != 4) {
        return false;
    }
    if ((tcp[13] & RST) == 0) {
        if (how == REFUSE_BY_RESET) {
            answer_reset(frame, tcp, &answer);
        } else {
            answer_unreachable(frame, &answer);
        }
        deliver(&answer);
    }
    return true;
}

/* -------------------------------------------------------------------------------- losses */

static bool happens(const _Atomic int *percent)
{
    int chance = atomic_load(percent);
    return chance > 0 && draw(&lan.random, 100) < (uint64_t)chance;
}

/* A firewall before this host knows its connections, and lets no stranger pass. */
static bool forgotten(int host, const uint8_t *tcp, bool sent, int64_t now)
{
    int64_t forget_us = atomic_load(&lan.orders->cables[host].forget_ms) * INT64_C(1000);
    int64_t *heard = &lan.heard[host][get16(sent ? tcp : tcp + 2)];
    bool opens = (tcp[13] & (SYN | ACK)) == SYN;
    if (forget_us > 0 && !opens && now - *heard > forget_us) {
        return true;
    }
    *heard = now;
    return false;
}

static bool is_cut(int host, int other)
{
    return (atomic_load(&lan.orders->cables[host].cut_from) & 1 << other) != 0;
}

static bool vanishes(const struct frame *frame, const uint8_t *tcp, int64_t now)
{
    const struct cable *from = &lan.orders->cables[frame->from];
    const struct cable *to = &lan.orders->cables[frame->to];
    int largest = atomic_load(&from->largest);
    if (is_cut(frame->from, frame->to) || is_cut(frame->to, frame->from) ||
        happens(&from->lose_sent) || happens(&to->lose_received) ||
        (largest > 0 && frame->length > ETHERNET + (size_t)largest)) {
        return true;
    }
    return tcp != NULL &&
           (atomic_load(&lan.orders->silent) == ip_version(frame) ||
            ((tcp[13] & (SYN | ACK)) == SYN && happens(&from->lose_asking)) ||
            forgotten(frame->from, tcp, true, now) || forgotten(frame->to, tcp, false, now));
}

/* -------------------------------------------------------------------------------- passing on */

/* In order: a delay that is shorter than the one before does not overtake it. */
static void delay(const struct frame *frame, int64_t due)
{
    if (lan.count == QUEUE_ROOM) {
        return;
    }
    const struct frame *last = &lan.queue[(lan.first + lan.count - 1) % QUEUE_ROOM];
    struct frame *place = &lan.queue[(lan.first + lan.count) % QUEUE_ROOM];
    due = lan.count > 0 && last->due > due ? last->due : due;
    memcpy(place, frame, offsetof(struct frame, bytes) + frame->length);
    place->due = due;
    lan.count++;
}

static void pass(const struct frame *frame, int64_t now)
{
    const uint8_t *tcp = tcp_of(frame);
    int delay_us = atomic_load(&lan.orders->delay_us);
    int jitter_us = atomic_load(&lan.orders->jitter_us);
    if (vanishes(frame, tcp, now) || refuse(frame, tcp)) {
        return;
    }
    if (delay_us > 0 || lan.count > 0) {
        delay(frame, now + delay_us + (int64_t)draw(&lan.random, (uint64_t)jitter_us + 1));
    } else {
        deliver(frame);
    }
}

/* What is for all goes to all others. */
static void take(int from)
{
    static struct frame frame;
    ssize_t length = read(lan.taps[from], frame.bytes, sizeof frame.bytes);
    if (length < ETHERNET) {
        return;
    }
    frame.from = from;
    frame.length = (size_t)length;
    for (int to = 0; to < HOSTS; to++) {
        bool for_all = (frame.bytes[0] & 1) != 0;
        if (to != from && (for_all || frame.bytes[5] == to)) {
            frame.to = to;
            pass(&frame, now_us());
        }
    }
}

static void deliver_what_is_due(int64_t now)
{
    while (lan.count > 0 && lan.queue[lan.first].due <= now) {
        deliver(&lan.queue[lan.first]);
        lan.first = (lan.first + 1) % QUEUE_ROOM;
        lan.count--;
    }
}

_Noreturn void switch_run(const int taps[HOSTS], const struct orders *orders, uint64_t seed)
{
    struct pollfd ports[HOSTS];
    lan.taps = taps;
    lan.orders = orders;
    lan.random = seed;
    for (int host = 0; host < HOSTS; host++) {
        ports[host] = (struct pollfd){.fd = taps[host], .events = POLLIN};
    }
    for (;;) {
        int64_t now = now_us();
        deliver_what_is_due(now);
        int64_t left = lan.count > 0 ? lan.queue[lan.first].due - now : 0;
        struct timespec pause = {(time_t)(left / 1000000), (long)(left % 1000000) * 1000};
        ppoll(ports, HOSTS, lan.count > 0 ? &pause : NULL, NULL);
        for (int host = 0; host < HOSTS; host++) {
            if ((ports[host].revents & POLLIN) != 0) {
                take(host);
            }
        }
    }
}
