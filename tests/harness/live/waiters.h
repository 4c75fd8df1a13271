/* Reads the queues and inboxes on a server, and waits for them to change. */
#ifndef SUPPORT_WAITERS_H
#define SUPPORT_WAITERS_H

#include "tests/harness/live/server.h"

/* For keys without a hash tag of their own. What is waited for must come within ten seconds. */

enum { TICKET_MAX = 128 };

/* Tickets in line; waits until there are exactly so many. */
int64_t line_length(struct server *server, const char *key);
void line_wait(struct server *server, const char *key, int64_t length);

/* The ticket at a place, from 0 on, or from -1 backwards; "" if nobody stands there. */
void line_ticket(struct server *server, const char *key, int place, char ticket[TICKET_MAX]);

/* The score of a ticket; -1 = it is not in line. */
int64_t line_score(struct server *server, const char *key, const char *ticket);

/* Inboxes that are subscribed; waits until there are exactly so many. */
int64_t inboxes(struct server *server);
void inboxes_wait(struct server *server, int64_t count);

/* Waits until the server has this number of connections, besides that of server_command. */
void clients_wait(struct server *server, int64_t count);

/* Is nothing left of a key but its counter: not held, nobody in line? Waits for it. */
void line_is_over(struct server *server, const char *key);

#endif /* SUPPORT_WAITERS_H */
