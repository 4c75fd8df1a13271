/* The proxy between one client and one server. It runs in this process, so that its events have an
 * exact order in the timeline, and it strikes one chosen request or reply. */
#ifndef ANY_GATE_H
#define ANY_GATE_H

#include "stress/any/stage/monitor.h"
#include "stress/any/stage/process.h"
#include "tests/harness/proxy/relay.h"

#define KEY_PREFIX "key-"   /* of the key of each story */

enum { PAIRS_MAX = 128 };   /* some clients open a pool of dozens of connections */

/* Each applies once: to the request at which it is aimed, or to a reply. */
enum trap {
    TRAP_NONE,
    TRAP_LOSE_REQUEST,
    TRAP_DELAY_REQUEST,
    TRAP_STRAND_REQUEST,   /* it is delayed, and its client is disconnected */
    TRAP_REFUSE_REQUEST,
    TRAP_LOSE_REPLY,
    TRAP_CUT_REPLY,
    TRAP_DELAY_REPLY
};

static inline bool trap_disconnects(enum trap trap)
{
    return trap == TRAP_LOSE_REQUEST || trap == TRAP_STRAND_REQUEST || trap == TRAP_LOSE_REPLY ||
           trap == TRAP_CUT_REPLY;
}

/* A request that is still under way, although its client's connection has ended. */
struct stray {
    struct stray *next;
    int fd;   /* the server's end of that connection, which has state such as WATCH */
    size_t length;
    char bytes[];
};

struct backend;

struct gate {
    struct relay relay;
    struct timeline *timeline;
    int worker;
    int server;
    int port;          /* on 127.0.0.1; 0 = the gate is closed                    */
    const char *key;   /* "" matches every request, and NULL none                 */
    enum trap trap;
    struct aim aim;    /* of that trap; it counts down                            */
    struct monitor *monitor;   /* or NULL, if there is no key                     */
    struct backend *backend;
    bool (*refuse)(struct backend *backend, enum refusal refusal);
    const struct pair *refused;   /* its next reply should be the error           */
    struct shapes unanswered[PAIRS_MAX];
    struct stray *strays;
    bool jammed;       /* all requests are held back, and none is lost            */
    int64_t delay;     /* of every reply: the server is slow                      */
    bool cut_off;      /* drop all bytes, and leave the connections open          */
    bool is_shut;      /* its port refuses connections                            */
    bool is_failing;   /* a fault or an error has followed the last good reply    */
    int64_t heard;     /* when the client got that reply; its answer clears this  */
    bool used;         /* the client has sent more than PING and the like         */
    const struct process *process;   /* of the worker                             */
    bool is_direct;    /* it had a TCP socket during such a request               */
    int64_t replies;   /* to requests that name the key                           */
    uint32_t marked_connections;   /* their number at gate_mark_connections       */
    bool has_new_connection;       /* since then                                  */
};

/* `path` is the unix socket of the server. A failure ends the timeline. */
bool gate_open(struct gate *gate, struct timeline *timeline, int worker, int server,
               const char *path);
void gate_close(struct gate *gate);

/* For poll: when it is readable, call gate_run. */
int gate_fd(const struct gate *gate);
void gate_run(struct gate *gate);

/* Closes all connections. New ones lead to this server. */
void gate_redirect(struct gate *gate, const char *path);
void gate_disconnect(struct gate *gate);

/* Closes all connections, and refuses new ones, as the host of a dead server does. */
void gate_shut(struct gate *gate);

void gate_arm(struct gate *gate, enum trap trap, const struct aim *aim);
void gate_disarm(struct gate *gate);
void gate_jam(struct gate *gate);

/* Replies that are under way arrive now. */
void gate_set_delay(struct gate *gate, int64_t delay);

/* Ends the client's faults: delivers the requests and replies that were delayed, and closes the
 * connections that have lost bytes. */
void gate_restore(struct gate *gate);

/* The second is true until either side opens or closes a connection after the first. */
void gate_mark_connections(struct gate *gate);
bool gate_has_same_connections(const struct gate *gate);

/* Has a trap delayed a reply? */
bool gate_delays(const struct gate *gate);

/* Does a fault keep the client from learning what the server has done? */
bool gate_withholds(const struct gate *gate);

#endif /* ANY_GATE_H */
