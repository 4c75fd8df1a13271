/* Reads a server's INFO, settings and clock for doctor. Every command travels on a connection that
 * the library has made, so it has the URL's login and TLS. */
#ifndef SERVER_H
#define SERVER_H

#include "cli/base/command.h"
#include "cli/base/library.h"

/* A value, returned by copy; "" if it is missing. */
struct value {
    char text[512];
};

struct server {
    dlock_factory *factory;
    dlock_error error;   /* why the last call failed */
    char info[65536];
};

/* Clocks that differ by more than this are worth a warning. */
enum { CLOCK_MS = 1000 };

/* The server's clock minus this host's. The true value is within error_ms of that. */
struct clock_offset {
    int64_t ahead_ms;
    int64_t error_ms;
};

/* A monotonic clock, for times below a millisecond. */
int64_t now_us(void);

/* False: the server cannot be reached, or refuses the login. */
bool server_replies(struct server *server);

bool server_read_info(struct server *server);
bool server_read_section(struct server *server, const char *section);   /* of INFO */
bool server_read_clock(struct server *server, struct clock_offset *offset);
struct value server_setting(struct server *server, const char *name);

/* The reply to CLUSTER NODES, which the caller frees. It is "" if the server does not give it. */
char *read_nodes(struct server *server);

/* From a line "name:value" of the INFO that was read last. */
struct value server_info(const struct server *server, const char *name);
long long server_number(const struct server *server, const char *name);   /* 0 if it is missing */

/* A master's INFO has a line for each connected replica. False: there is none with this index. */
bool server_replica_line(const struct server *server, int index, struct value *line);

/* By the INFO that each has read last: is the first server a synchronized replica of the second? */
bool server_follows(const struct server *replica, const struct server *master);

/* From a list "name=value,name=value", as INFO has for each replica. */
struct value list_field(const char *list, const char *name);

/* A server can announce any text as an address. */
bool is_address(const char *host, long port);

/* "host:port", or only the host if the port is 0. */
struct value address_text(const char *host, long port);

struct helper_key {
    char text[2 * DLOCK_KEY_MAX + 32];
};

/* The name of one of a lock's helper keys, such as its "fence". */
struct helper_key helper_key(const dlocki_tool_key *stored, const char *part);

#endif /* SERVER_H */
