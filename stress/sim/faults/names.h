/* Names that move, and addresses that are reused.
 *
 * A pod is the process that a host name leads to, and has the name's number. Its addresses belong
 * to a generation, which grows whenever the name moves. In other lives each name has one address.
 *
 *   names.c         the table, its cache, and the faults that change it
 *   wrong_server.c      the unrelated server that has got an old address
 *   names_judge.c   the rules
 *   names_trials.c  tests of these rules */
#ifndef SIM_NAMES_H
#define SIM_NAMES_H

#include <stdbool.h>
#include <stdint.h>

struct client;
struct hand;
struct order;
struct socket;
struct world;

enum {
    PODS = 32,
    HEADLESS = 8,       /* with sentinels: the name that leads to all three   */
    FOREIGN_MASTER = 9, /* and the host that a foreign sentinel names         */
    ANSWER_MAX = 6,
    FRESH_US = 2500000,   /* a client may dial an address this long after an answer gave it */
    REFRESH_US = 6000000, /* a name in use is looked up every 5 s, and that takes a moment  */
    GRACE_US = 30000000,  /* acquires may go to an address that its name lacks for this long */
    MISSING_US = 31000000 /* no acquire is sent to an address that its name lacks for 30 s  */
};

enum shape {
    SHAPE_SINGLE,
    SHAPE_FAMILIES, /* an IPv4 and an IPv6 address                    */
    SHAPE_SEVERAL,  /* three addresses of the same server             */
    SHAPE_ROTATING, /* one of three, and a different one each time    */
    SHAPE_USELESS,  /* two, and the first is frozen or always loading */
    SHAPES
};

enum variant {
    VARIANT_IPV6 = 3,
    VARIANT_FROZEN,
    VARIANT_LOADING,
    VARIANT_REFUSING, /* from here on, the addresses in wrong answers */
    VARIANT_SILENT,   /* it does not accept a connection              */
    VARIANT_MUTE,     /* it does, and never replies                   */
    VARIANT_REPLICA,  /* of another master                            */
    VARIANT_LOCKED,   /* it wants a login that we do not have         */
    VARIANTS
};

struct address {
    int pod;
    int generation;
    int variant; /* 0 to 2, or an enum variant */
};

struct answer {
    int count; /* 0: the lookup fails */
    struct address addresses[ANSWER_MAX];
};

/* What is at the addresses of earlier generations. */
enum remains { REMAINS_NOTHING, REMAINS_SQUATTER, REMAINS_SERVER, REMAINS_REPLICA };

struct pod {
    enum shape shape;
    enum remains remains;
    int generation;
    int process; /* grows when the pod is replaced               */
    int rotation;
    int64_t cached_until;  /* answers have the last generation until then, */
    int64_t missing_until; /* and then the name is missing until then      */
    int64_t replica_until; /* its proxy leads to an empty replica           */
    int64_t slow_until;    /* its logins are slow,                          */
    int64_t login_us;      /* and take this long                            */
    int apart_from;        /* this generation began with a real move: scout.c */
    char run_id[48];
};

/* What one client has learned. */
struct knowledge {
    int64_t answered_at[PODS][2]; /* last with a generation that is even, and odd */
    int64_t found_at[PODS];       /* its last lookup of a name; NEVER = it fails  */
    struct answer answers[PODS];  /* of that lookup                               */
    int64_t unproven_until; /* its connection may only extend and release   */
    int64_t moved_at;       /* it last dialled a name that rotates or moved */
    int64_t slow_lookup_at; /* its last slow lookup ends then; 0 = none has  */
    int64_t misled_until;   /* an address that is of no use may hold it up  */
    bool was_misdirected;   /* it has sent a command to a wrong answer's address */
    int64_t busy_at;        /* it last had a call or a lock                 */
    bool was_busy;          /* after its last turn                          */
    int64_t in_use_since;   /* it has been waiting or renewing; 0 = is not  */
};

struct names {
    bool move; /* in this life */
    bool headless;
    int64_t cache_us;
    struct pod pods[PODS];
};

/* What the library has made a connection for. */
enum role { ROLE_COMMANDS, ROLE_MESSAGES, ROLE_SCOUT };

/* Where a connection leads. */
struct route {
    struct address address;
    enum role role;
    bool is_squatted;
    bool is_replica;        /* and the squatter is an empty replica                        */
    bool has_worked;        /* a master has executed an acquire, or extended a lock        */
    bool has_lock_commands; /* the client has sent one                                     */
    bool logs_in_slowly;
    bool follows_failure;   /* a moment ago the client dialled an address that is no use   */
    bool is_outdated;       /* a lookup that was under way at the dial lacks the address   */
    bool says_stay;         /* a reply to this scout was a reason not to move              */
    int64_t worked_at;      /* has_worked has been true since then                         */
    int64_t overdue_at;     /* a slow login has delayed a command beyond its lease until then */
    int64_t wrong_since;    /* each answer for its name has been wrong; 0 = the last was not */
    int late_answers;       /* such answers after MISSING_US, a refresh apart              */
    int64_t late_answer_at; /* the next one counts from then on                            */
    int64_t vouched_at; /* a lookup gives the client this address then; NEVER = none has yet */
    int64_t unlisted_at; /* from then on, its name may have lacked it for 30 s; 0 = it has not */
    int late_asks; /* since the name has left this address */
    int64_t late_ask_at;
    bool has_slow_scout; /* on a quorum, a call has ended before the scout */
};

/* --- names.c */

void names_begin(struct world *world);
void names_strike(struct world *world, int fault);
struct answer names_answer(struct world *world, int name);

/* The client gets this answer at that time. */
void names_note_answer(struct client *client, int name, const struct answer *answer, int64_t at);

/* -errno, or the number of a socket. `counts`: it begins an attempt, of which there is a limit. */
int names_connect(struct client *client, struct address address, bool counts, enum role role);

/* The client resumes a parked socket in place of that dial. */
void names_resume(struct client *client, struct socket *socket);

/* The id of the process at the other end. */
const char *names_run_id(struct world *world, const struct socket *socket);
const char *names_pod_id(struct world *world, int number);

/* Is this a SENTINEL MYID that the client's user may not run? */
bool names_denies_id(const struct world *world, const struct socket *socket,
                     const struct order *order);

/* --- wrong_server.c */

/* False: the connection leads to one of our own servers. */
bool squatter_executes(struct world *world, struct socket *socket, const struct order *order);

/* --- names_judge.c */

void judge_squatted_command(struct world *world, const struct socket *socket,
                            const struct order *order);
void judge_named_command(struct world *world, struct socket *socket, const struct order *order);
void judge_named_loss(struct world *world, const struct hand *hand);
void judge_named_degraded(struct world *world, const struct hand *hand);
void judge_lookup(const struct client *client, int name);

/* After each turn of a client. */
void judge_named_client(struct client *client);

#endif
