/* doctor checks whether servers are set up well for locks. Each check prints one line: ok, warning
 * or problem, with the reason and advice. Each file has one job:
 *   doctor          prints, and picks the checks  doctor_locks   tries locks
 *   doctor_server   judges one server's settings */
#ifndef DOCTOR_H
#define DOCTOR_H

#include "server.h"

enum level { LEVEL_OK, LEVEL_WARNING, LEVEL_PROBLEM };

struct report {
    const struct settings *settings;
    struct server server;        /* the one that is being checked           */
    const char *url;             /* has its login and TLS settings          */
    struct clock_offset clock;   /* its clock, if has_clock                 */
    bool has_clock;
    bool mute;                   /* a release cannot notify the next waiter */
    enum level worst;
    bool began;
};

void say(struct report *report, enum level level, const char *subject, const char *format, ...)
    __attribute__((format(printf, 4, 5)));

/* Writes a key that no other client uses, and that begins with the user's prefix. */
void make_test_key(const struct report *report, char key[DLOCK_KEY_MAX + 1]);

/* Tries locks with this key, and deletes what they leave on the server. */
void check_locks(struct report *report, const char *key);

/* Checks the server's INFO, settings, clock and replicas. */
void check_server(struct report *report);

#endif /* DOCTOR_H */
