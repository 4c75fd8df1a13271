/* Records each command that a server runs, with its sender and its effect.
 *
 * One connection gets both MONITOR and the notifications about keys, so they have one order: the
 * changes of a command, and then the command. All clients of a unix socket have the same address,
 * so the sender is found by comparing the command with those that the proxies have passed on. */
#ifndef ANY_MONITOR_H
#define ANY_MONITOR_H

#include "stress/any/stage/lines.h"
#include "stress/any/stage/shape.h"

#define MONITOR_CHANNELS "__keyspace@"

enum { SENDINGS_MAX = 256, KEYS_MAX = 16 };

struct sending {
    enum { SENDING_DONE, SENDING_HELD_BACK, SENDING_UNDER_WAY } state;
    struct digest digest;
    int worker;
    int64_t sent;     /* by the worker */
    int64_t passed;   /* to the server */
};

struct stored_key {
    int database;
    char name[2 * TEXT_MAX];
    char quoted[WORD_MAX];   /* "" = there is no such key */
};

struct monitor {
    struct timeline *timeline;
    int server;
    struct lines lines;

    struct sending sendings[SENDINGS_MAX];   /* a ring */
    unsigned sending_count;
    struct sending current;   /* the last command that was not inside a script */

    struct stored_key keys[KEYS_MAX];   /* that the story has written; the latest is first */
    struct stored_key notified;         /* the next word says what happened to it          */
    struct stored_key expired;          /* that is not recorded yet                        */
    struct stored_key changed;          /* by the command that is reported next            */
    enum effect effect;                 /* on that key                                     */
};

/* Forgets the commands and keys so far, because a story begins. */
void monitor_restart(struct monitor *monitor);

/* A proxy passes these commands on, now or with monitor_let_through. */
void monitor_expect(struct monitor *monitor, int worker, const char *bytes, size_t length,
                    bool is_held_back);
void monitor_let_through(struct monitor *monitor, int worker);

void monitor_run(struct monitor *monitor);

#endif /* ANY_MONITOR_H */
