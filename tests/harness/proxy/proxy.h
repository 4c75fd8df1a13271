/* A proxy in front of a test's server that injects one planned fault at a time. */
#ifndef SUPPORT_PROXY_H
#define SUPPORT_PROXY_H

#include "tests/harness/live/server.h"

enum proxy_fault {
    PROXY_PASS,
    PROXY_SWALLOW,      /* once `word` was seen: forwarded, but replies vanish                  */
    PROXY_HANG_UP,      /* once `word` was seen: forwarded; closed in place of the reply        */
    PROXY_EXTRA,        /* once `word` was seen: the reply is followed by `answer`              */
    PROXY_REFUSE,       /* accepted, and closed at once                                         */
    PROXY_CUT_REQUEST,  /* `bytes` towards the server, then closed                              */
    PROXY_CUT_REPLY,    /* `bytes` towards the client, then closed                              */
    PROXY_DRIP,         /* replies one byte at a time, `delay_ms` apart                         */
    PROXY_STALL,        /* accepted, nothing is read or sent                                    */
    PROXY_SPEAK,        /* `answer`, unasked, on every connection that is open: once            */
    PROXY_ANSWER        /* never forwarded; answered with `answer`, `repeat` times              */
};

struct proxy_plan {
    enum proxy_fault fault;
    const char *word;       /* a command's name, any case; NULL = any command              */
    int skip;               /* so many of them pass first                                  */
    int times;              /* then so many faults, then PASS; 0 = for ever                */
    int bytes;
    int delay_ms;
    int repeat;
    const char *answer;
    size_t answer_length;   /* 0 = strlen                                                  */
};

struct proxy_control;

struct proxy {
    pid_t pid;
    struct proxy_control *control;      /* shared with the proxy's process                 */
    char directory[SERVER_PATH_MAX];
    char socket[SERVER_PATH_MAX];
    char url[SERVER_URL_MAX];
};

/* A process that listens on a unix socket of its own and forwards to the server. */
void proxy_start(struct proxy *proxy, const struct server *server);
void proxy_stop(struct proxy *proxy);

/* From now on; byte counts start at 0 on every connection. One that has lost a reply is closed. */
void proxy_set(struct proxy *proxy, const struct proxy_plan *plan);

/* Faults done since the last proxy_set; connections accepted since the start. */
int proxy_fired(const struct proxy *proxy);
int proxy_accepted(const struct proxy *proxy);

#endif /* SUPPORT_PROXY_H */
