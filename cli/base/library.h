/* What the command needs to know beyond dlock.h's public functions. library.c takes it from the
 * implementation, so that the command never reads a URL or a key differently from the library. */
#ifndef LIBRARY_H
#define LIBRARY_H

#include "dlock.h"

enum { QUORUM_MAX = 9, CLUSTER_SLOTS = 16384, STRANGE_ERROR_MAX = 288 };
enum { TENURE_LABEL_MAX = 64, TENURE_OWNER_LENGTH = 36 };

/* What a factory's URL says. */
struct setup {
    bool is_socket;
    bool is_cluster;
    int quorum;           /* the number of servers; 0 = not a quorum */
    int64_t abstain_ms;   /* 0 = none                                */
};

/* One server of a quorum. The strings point into the factory and its URL. */
struct quorum_server {
    const char *url;       /* does not end with NUL         */
    size_t url_length;
    const char *host;      /* or the socket's path          */
    int port;              /* 0 = a socket                  */
    dlock_config config;   /* the quorum's common settings  */
};

struct setup library_setup(const dlock_factory *factory);
struct quorum_server library_quorum_server(const dlock_factory *factory, const char *url, int i);

/* What a sentinel of the URL has answered. The strings point into the factory. */
struct sentinel {
    const char *host;
    char address[64];      /* if `host` has several; else ""  */
    int port;
    const char *user;
    bool has_answered;     /* all that the factory has asked  */
    bool denies_master;    /* the command SENTINEL MASTER     */
    bool denies_channel;   /* +try-failover                   */
};

/* False: the URL has no sentinel with this number. */
bool library_sentinel(const dlock_factory *factory, int i, struct sentinel *sentinel);

/* Waits until each sentinel has answered, failed or timed out. A lock needs only a majority. */
void library_await_sentinels(dlock_factory *factory);

struct sentinel_count {
    int reached;          /* distinct processes that have answered        */
    int known;            /* the most that one of them knows, with itself */
    const char *master;   /* its name at the sentinels                    */
};

/* Both numbers are 0 without Sentinel. `known` is 0 if the user may not ask for it. */
struct sentinel_count library_count_sentinels(const dlock_factory *factory);

/* Why the factory has rejected its next server, from number *i on. NULL: there is no more. */
const char *library_next_stranger(const dlock_factory *factory, int *i);

/* A key as the server stores it, with the factory's prefix. */
struct stored_key {
    char text[2 * DLOCK_KEY_MAX];
    int slot;
    bool has_tag;
};

struct stored_key library_stored_key(const dlock_factory *factory, const char *key);

/* Sends DEL, and adds no prefix: the name of a helper key does not begin with it. */
bool library_delete(dlock_factory *factory, const char *stored_key);

/* What another process needs to take a held lock over. It has no pointers and no padding of
 * unknown content, so it can be sent and compared as bytes. */
struct tenure {
    bool is_held;
    char label[TENURE_LABEL_MAX + 1];
    struct {
        char owner[TENURE_OWNER_LENGTH + 1];   /* "": this server has not granted the lock */
        int release;                           /* the command that releases it there       */
    } servers[QUORUM_MAX];                     /* without a quorum, only the first         */
};

void library_read_tenure(const dlock_lock *lock, struct tenure *tenure);

/* As dlock_adopt(), for the lock on one of those servers, which is valid for `remaining_ms`. It
 * sends no command, so it needs no scripts, and works while the server is unreachable. */
bool library_take_over(dlock_factory *factory, dlock_lock *lock, const char *key,
                       const dlock_options *options, const struct tenure *tenure, int server,
                       int64_t remaining_ms);

/* Why a server has failed a call, in more detail than the error's code. */
struct cause {
    int number;
};

/* As dlock_acquire_start. A failure fills in `cause`, which must live as long as the lock. */
bool library_acquire_start(dlock_factory *factory, dlock_lock *lock, const char *key,
                           const dlock_options *options, dlock_done *done, struct cause *cause);

/* Inspects a key, only to learn whether that works. */
struct cause library_try_inspect(dlock_factory *factory, const char *key, dlock_error *error);

/* Did the call fail because the server forbids scripts, or TIME in scripts? */
bool library_lacks_scripts(const dlock_error *error, struct cause cause);
bool library_lacks_time(struct cause cause);

/* Was the lock busy because of another program's value that has no expiry? */
bool library_lacks_expiry(struct cause cause);

/* Does a planned failover hold commands back at the moment? */
bool library_is_paused(const dlock_factory *factory);

/* For how long a planned failover can hold back a renewal; 0 without Sentinel. */
int64_t library_longest_pause_ms(const dlock_factory *factory);

/* Makes the next dlock_process() renew a held lock, unless a command for it is under way. */
void library_renew(dlock_lock *lock);

/* May a planned failover be the reason why a call has found no server? */
bool library_is_failing_over(const dlock_factory *factory, struct cause cause);

/* Has a server ever accepted a connection, but been slow or not ready? */
bool library_saw_delay(const dlock_factory *factory);

/* Waits this long for each reply from now on, unless the URL has changed command_timeout_ms. */
void library_allow_late_replies(dlock_factory *factory, int64_t timeout_ms);

/* Lets dlock_close() wait for replies for this long at most. */
void library_limit_close(dlock_factory *factory, int32_t limit_ms);

/* The state of a pending acquire. */
struct progress {
    dlock_error why;   /* of the last attempt; OK = none has failed */
    struct cause cause;
    int64_t place;     /* in the queue, from 1; 0 = none            */
};

struct progress library_progress(const dlock_lock *lock);

/* As dlock_inspect, but without blocking. `info` is valid once `request` is no longer pending. */
bool library_inspect_start(dlock_factory *factory, dlock_lock *request, const char *key,
                           dlock_info *info);

enum question {
    QUESTION_EXPIRY,    /* PTTL                       */
    QUESTION_VALUE,     /* GET                        */
    QUESTION_CLIENTS,   /* for library_read_clients() */
    QUESTION_SHARERS,   /* for library_next_sharer()  */
    QUESTION_NAMES      /* for library_read_name()    */
};

struct buffer {
    char *bytes;
    size_t size;
};

/* Asks the key's server without blocking; in a quorum, the server with this number, from 1. Only
 * one question may be pending at a time. */
bool library_question_start(dlock_factory *factory, dlock_lock *request, const char *key,
                            enum question question, int server, struct buffer reply);

/* Reads the record of the job `id`, and the key's running job: see once_record.c. */
bool library_read_job(dlock_factory *factory, const char *key, const char *id, struct buffer reply,
                      dlock_error *error);

struct clients {
    int64_t now_us;   /* the server's time; 0 = unknown */
    bool has_names;   /* this user may ask for them     */
};

/* If the lock is shared, also fills in `first`. */
struct clients library_read_clients(const char *reply, dlock_client *first);

/* Reads the next holder of a shared lock from the reply, and moves `reply` on. False: no more. */
bool library_next_sharer(const char **reply, dlock_client *sharer);

/* Fills in the name of the client's owner, if the reply has it. */
void library_read_name(const char *reply, dlock_client *client);

/* The server's time in microseconds at which the lock was granted; 0 = unknown. */
int64_t library_granted_us(const dlock_info *info);

/* Keeps the advice that names the options of C programs out of the factory's errors. */
void library_omit_advice(dlock_factory *factory);

/* Sends a command that dlock_server_command() does not offer. Does the server have it, and deny it
 * to this user? */
bool library_is_denied(dlock_factory *factory, const char *command, const char *argument);

/* Makes a factory that has not connected yet treat its server as a node of a cluster. */
void library_expect_cluster(dlock_factory *factory);

/* The address that locks use for the cluster's node with this id. NULL: it is not in the map. */
const char *library_node_address(const dlock_factory *factory, const char *id, int *port);

/* Why the last renewal of a held lock failed. The code is OK if it did not. */
dlock_error library_renewal_error(const dlock_lock *lock);

/* Moves the last error that the library could not explain to `text`. False: there is none. */
bool library_take_strange_error(dlock_factory *factory, char text[STRANGE_ERROR_MAX]);

/* Who receives a listing, and what it needs. */
struct audience {
    dlock_each *each;
    void *user;
    /* Runs after each part of a search, with the number of locks found so far. May be NULL. */
    bool (*progress)(size_t found, void *user);
    /* Will a name of this lock's clients be shown? NULL = always. */
    bool (*shows_names)(const dlock_listing *lock);
    int32_t first_seat;   /* lower seats are left out */
};

/* As dlock_list. */
bool library_list(dlock_factory *factory, const char *pattern, struct audience audience,
                  dlock_error *error);

/* Calls `each` once, for this key, even if the lock is free. Needs no right to SCAN. */
bool library_describe(dlock_factory *factory, const char *key, struct audience audience,
                      dlock_error *error);

struct ignored {
    char names[900];   /* with commas between them; "" = none */
};

/* The options of the factory's URL that have no effect. */
struct ignored library_ignored(const dlock_factory *factory);

/* Shortens a host's name as in the names of connections, which keeps its end. */
void library_shorten_host(char *host, size_t most);

/* Makes a factory that has not connected yet give this as its program's name. */
void library_rename(dlock_factory *factory, const char *program);

/* Replaces a held lock's label. The next extend or dlock_release_after writes it. */
void library_relabel(dlock_lock *lock, const char *label);

struct secret {
    const char *bytes;
    size_t length;
};

/* The factory's passwords, from number 0 on; they may be empty. False: there is no more. */
bool library_secret(const dlock_factory *factory, int i, struct secret *secret);

/* A URL as dlock_open reads it, but without a factory's connections and files. */
struct parsed_url;

/* NULL: the URL is invalid. `gets_password`: a user may lack a password, because a file has it. */
struct parsed_url *library_parse_url(const char *text, bool gets_password);
void library_free_url(struct parsed_url *url);

bool library_is_quorum(const struct parsed_url *url);

/* Do both URLs have the same scheme and the same servers, in any order? */
bool library_has_same_servers(const struct parsed_url *one, const struct parsed_url *other);

/* Can dlock_config.login give each of its logins? Not with a NUL, or a line end at the end. */
bool library_has_text_logins(const struct parsed_url *url);

struct login {
    const char *username;
    const char *password;
};

/* Only a quorum has more than number 0. False: there is no such server; `login` stays. */
bool library_login(const struct parsed_url *url, int server, struct login *login);

/* The number in `url` of the server that dlock_config.login is called for, or -1. `username` must
 * be that callback's own argument. */
int library_server_of_login(const struct parsed_url *url, const char *username);

/* Replaces the factory's login at its sentinels. */
void library_copy_sentinel_login(dlock_factory *factory, const struct parsed_url *url);

/* Has a server accepted the login, and then rejected the command for the time being? */
bool library_is_rejected_for_now(const dlock_error *error, struct cause cause);

/* Is this the error of a refused login, and not of a missing right or a wrong server? */
bool library_is_refused_login(dlock_factory *factory, const dlock_error *error);

#endif /* LIBRARY_H */
