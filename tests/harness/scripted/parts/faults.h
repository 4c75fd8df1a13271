/* The faults that a test can order. */
#ifndef SCRIPTED_FAULTS_H
#define SCRIPTED_FAULTS_H

#include "tests/harness/scripted/parts/limits.h"

enum fault_kind {
    FAULT_DROP_REPLY,   /* executed, no reply                                             */
    FAULT_DROP_REQUEST, /* neither                                                        */
    FAULT_CLOSE_BEFORE, /* not executed, connection closed                                */
    FAULT_CLOSE_AFTER,  /* executed, connection closed in place of the reply              */
    FAULT_CUT_REPLY,    /* executed, `bytes` of the reply, then closed                    */
    FAULT_DELAY,        /* executed, the reply comes `delay_ms` later                     */
    FAULT_PIECES,       /* `bytes` of the reply at once, the rest `delay_ms` later        */
    FAULT_DRIP,         /* one byte of the reply every `delay_ms`                         */
    FAULT_MORE,         /* executed; `text` behind the reply                              */
    FAULT_ANSWER,       /* not executed; `text` as the reply                              */
    FAULT_ANSWER_AFTER, /* executed; `text` as the reply                                  */
    FAULT_FLOOD,        /* not executed; `text` over and over, without end                */
    FAULT_MUTE, /* executed, and no reply to anything on this connection any more          */
    FAULT_DEAF, /* not executed, and nothing on this connection any more */
    FAULT_STOP, /* the whole server stops before it, and goes on in `delay_ms`    */
    FAULT_TWICE, /* executed; the reply comes twice, the second in `delay_ms`      */
    FAULT_ANSWER_LAST /* not executed; `text` as the reply, then closed */
};

/* Which of a factory's connections? */
enum side { ANY_SIDE, ON_COMMANDS, ON_INBOX, ON_SENTINEL };

/* A fault of a message is that of a reply: it may be dropped, delayed (with all that comes behind
 * it on this connection), doubled, cut, replaced, and so on. */
struct fault {
    enum fault_kind kind;
    int command; /* enum dlocki_command_kind, ANY_COMMAND, or A_MESSAGE            */
    enum side side;
    unsigned socket; /* on that connection only, see `seen`; 0 = on any            */
    const struct fake_address *address;   /* at that server only; NULL = at any    */
    int skip;    /* so many of them pass first                                     */
    int times;   /* then so many faults; 0 = for ever                              */
    int64_t delay_ms;
    size_t bytes;
    const char *text;
};

#endif /* SCRIPTED_FAULTS_H */
