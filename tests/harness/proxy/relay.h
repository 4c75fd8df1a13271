/* The core of a proxy: accepts clients, connects each to a server, and copies bytes both ways
 * without blocking. Its owner adds the faults, through hooks. */
#ifndef RELAY_H
#define RELAY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/socket.h>

enum {
    RELAY_READ = 16384,   /* at a time                                        */
    RELAY_ROOM = 40960    /* a hook may add to that, up to a whole TLS record */
};

/* The bytes that one side has sent and the other has not taken yet. */
struct stream {
    int from;
    int to;
    size_t start;
    size_t length;
    int64_t due;   /* they are not delivered before this time */
    char bytes[RELAY_ROOM];
};

/* A client's connection, and the connection to the server that belongs to it. */
struct pair {
    bool used;
    bool chosen;       /* for the owner: a fault applies to this pair               */
    bool swallowed;    /* for the owner: bytes were dropped, so no more may follow  */
    bool cut;          /* close it when `down` is empty                             */
    bool connecting;   /* to the server                                             */
    bool ended;        /* by the server; no longer watched, but may have bytes left */
    uint32_t client_events;
    uint32_t server_events;
    struct stream up;
    struct stream down;
};

struct relay {
    /* Set by the owner. */
    int listener;   /* -1 if the owner calls relay_adopt */
    struct sockaddr_storage server;
    socklen_t server_length;
    struct pair *pairs;
    int room;   /* the number of pairs; further clients are disconnected */
    void *owner;

    /* Optional. A hook may change the stream that was just read, and set `due` and `cut`. */
    void (*on_open)(void *owner, struct pair *pair);
    void (*on_request)(void *owner, struct pair *pair);
    void (*on_reply)(void *owner, struct pair *pair);
    /* The client has reset its connection while its request is delayed. Without this hook, the
     * request is passed on at once. */
    void (*on_stray)(void *owner, struct pair *pair);
    /* The pause after the next byte of a reply, or -1 to deliver the whole reply. */
    int64_t (*drip_us)(void *owner, const struct pair *pair);
    /* False disconnects a new client before the server learns of it. */
    bool (*admits)(void *owner);

    /* Set by the relay. */
    int epoll;   /* readable when relay_run has work */
    int64_t now;
    uint32_t connections;
    int reached;   /* no pair from this index on was ever used */
};

/* The monotonic clock of `now` and `due`. */
int64_t relay_clock_us(void);

/* On failure errno says why. */
bool relay_open(struct relay *relay);

/* Does all that needs no waiting. Returns the milliseconds until a delayed reply is due, at most
 * `limit_ms`. */
int relay_run(struct relay *relay, int limit_ms);

/* Accepts one client, and copies no bytes. The listener must be readable. */
void relay_accept(struct relay *relay);

/* Takes over two non-blocking sockets. The server's may still be connecting, or be -1. */
void relay_adopt(struct relay *relay, int client, int server);

/* Delivers a delayed reply now. */
void relay_flush(struct relay *relay, struct pair *pair);

void relay_disconnect(struct relay *relay, struct pair *pair);

#endif /* RELAY_H */
