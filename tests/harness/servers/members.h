/* What every group of real servers needs: a directory, ports, certificates, and control over each
 * member. fleet.h builds a Sentinel set-up on it, and nodes.h a cluster or a quorum. */
#ifndef MEMBERS_H
#define MEMBERS_H

#include <hiredis/hiredis.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/types.h>

#ifdef __cplusplus
extern "C" {
#endif

enum {
    MEMBER_PATH_MAX = 96,
    MEMBER_WHY_MAX = 256,
    MEMBER_BUS_OFFSET = 10000,  /* from a cluster node's port to that of its bus */
    SITE_ROW = 8,               /* ports are reserved in rows of this length */
    SITE_ROWS_MAX = 16
};

#define MEMBER_USER "locker"    /* has the same password as the default user */

/* A host other than the caller's: a network namespace, which only root can enter. */
struct member_host {
    int network;                        /* the descriptor of the namespace                        */
    const char *address;                /* IPv4                                                   */
};

struct member {
    pid_t pid;                          /* 0 = does not run                                       */
    int port;                           /* TLS only, if the site has certificates                 */
    bool frozen;                        /* by member_freeze                                       */
    const char *const *under;           /* as for redis_start                                     */
    const struct member_host *host;     /* NULL = the caller's, at 127.0.0.1                      */
    char directory[MEMBER_PATH_MAX];    /* holds its log                                          */
    char socket[MEMBER_PATH_MAX];       /* never TLS                                              */
};

/* What the members of one group share. */
struct site {
    char directory[MEMBER_PATH_MAX];
    bool tls;
    pid_t caretaker;                    /* removes the directory at the end                       */
    int lifeline;
    int rows;
    int reservations[SITE_ROWS_MAX];
};

/* Functions with a parameter `why` write the reason for a failure there, in up to MEMBER_WHY_MAX
 * bytes. This one only does that, and returns false. */
__attribute__((format(printf, 2, 3))) bool site_fail(char *why, const char *format, ...);

/* Makes the directory, and gives each member its port and paths. `site` must be all zero. */
bool site_open(struct site *site, struct member *members, int count, char *why);

/* Makes one certificate for all members, and writes the path of the authority's certificate. The
 * keys are RSA-2048, or else on P-256. */
bool site_secure(struct site *site, bool rsa, char authority[MEMBER_PATH_MAX], char *why);

/* Kills the members and removes the directory. */
void site_close(struct site *site, struct member *members, int count);

/* False if a member has ended by itself. */
bool site_runs(struct member *members, int count, char *why);

/* For polling: monotonic milliseconds, and a short pause. */
int64_t site_now(void);
void site_rest(void);

const char *member_address(const struct member *member);

/* Creates a file in the member's directory, and closes it. */
FILE *member_file_open(const struct member *member, const char *name, char *why);
bool member_file_close(const struct member *member, FILE *file, char *why);

/* Creates its configuration, with addresses, TLS and password. The caller adds to the file. */
FILE *member_configure(const struct site *site, const struct member *member, const char *password,
                       char *why);

/* Starts it with that configuration, and does not wait for it. `option` may be NULL. */
bool member_start(struct member *member, const char *option, char *why);

/* SIGKILL; the process is gone on return. */
void member_kill(struct member *member);

/* SIGSTOP and SIGCONT. */
void member_freeze(struct member *member);
void member_thaw(struct member *member);

/* Neither killed nor frozen. */
bool member_is_up(const struct member *member);

/* A connection past AUTH, over the socket. NULL: the member does not reply in time. */
redisContext *member_login(const struct member *member, const char *password, int timeout_ms);

/* Sends one command and closes `link`, which may be NULL. Writes the reply as text: an integer in
 * digits, an array with a blank between its parts, "" for nil. False for an error or no reply. */
bool member_command(redisContext *link, char *text, size_t size, const char *format,
                    va_list arguments);

#ifdef __cplusplus
}
#endif

#endif /* MEMBERS_H */
