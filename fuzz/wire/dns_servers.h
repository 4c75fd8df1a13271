/* The servers of fuzz/wire/dns_model.h, and the one name that leads to them. */
#ifndef FUZZ_DNS_SERVERS_H
#define FUZZ_DNS_SERVERS_H

#include "fuzz/wire/mock_servers.h"

/* What listens at an address. */
enum site_kind {
    SITE_MASTER,
    SITE_PROXY,   /* of a master; it hangs up on HELLO     */
    SITE_FULL,    /* from here on, it is of no use         */
    SITE_HANGS_UP,
    SITE_REPLICA,
    SITE_SENTINEL,
    SITE_LOADING,
    SITE_DENIES_LOCKS,
    SITE_GARBLES,
    SITE_REFUSING,
    SITE_SILENT,
    SITE_KINDS
};

/* Several addresses may lead to the same server. */
struct site {
    enum site_kind kind;
    int server;
    int64_t listed_at;   /* by a lookup, the last time; 0 = never */
};

struct sites {
    struct mock mock;
    struct site all[MOCK_ADDRESSES];
    bool have_ids;
    const char *name;     /* a digit for each of its addresses; "" = lookups fail */
    bool has_no_thread;   /* so each lookup blocks                                */
    int64_t lookup_ms;
    int64_t lookup_began_at;
    char owners[MOCK_ADDRESSES][DLOCKI_OWNER_LENGTH];   /* of the key "held", on each server */
    int64_t subscribed_at[DIALOGUE_LINKS];              /* the `opened_at` of that connection */
    int granted_by;                  /* the server of the last grant         */
    int granted_at;                  /* and its address                      */
};

/* Ends the connections to an address, and puts something else there. */
static inline void site_replace(struct sites *sites, int address, enum site_kind kind, int server)
{
    for (int i = 0; i < DIALOGUE_LINKS; i++) {
        sites->mock.links[i].is_cut |= sites->mock.links[i].address == address;
    }

    sites->all[address].kind = kind;
    sites->all[address].server = server;
    sites->mock.ports[address] = kind == SITE_REFUSING ? MOCK_REFUSING
                                 : kind == SITE_SILENT ? MOCK_SILENT
                                                       : MOCK_OPEN;
}

/* --- lookups */

static int site_resolve(void *context, const char *host, int port, dlocki_address *found, int room)
{
    struct sites *sites = (struct sites *)context;
    const int count = (int)strlen(sites->name);
    FUZZ_CHECK(strcmp(host, "db") == 0 && port == 6379 && count <= room);

    for (int i = 0; i < count; i++) {
        mock_address_write(&found[i], sites->name[i] - '0');
        sites->all[sites->name[i] - '0'].listed_at = sites->mock.world.now;
    }
    return count > 0 ? count : -ENOENT;
}

static void *site_lookup_begin(void *context, const char *host, int port)
{
    struct sites *sites = (struct sites *)context;
    FUZZ_CHECK(strcmp(host, "db") == 0 && port == 6379 && sites->lookup_began_at == 0);
    if (sites->has_no_thread) {
        return NULL;
    }

    sites->lookup_began_at = sites->mock.world.now;
    return &sites->lookup_began_at;
}

static bool site_lookup_collect(void *context, void *lookup, dlocki_found *found)
{
    const struct sites *sites = (const struct sites *)context;
    if (sites->mock.world.now < *(const int64_t *)lookup + sites->lookup_ms) {
        return false;
    }

    found->at = sites->mock.world.now;
    found->count = site_resolve(context, "db", 6379, found->addresses, DLOCKI_ADDRESS_MAX);
    return true;
}

static void site_lookup_drop(void *context, void *lookup, bool forked)
{
    (void)context;
    (void)forked;
    *(int64_t *)lookup = 0;
}

/* --- replies */

/* No step from a lookup to a connection takes this long, even with a scout between them. */
enum { SITE_ANSWER_MS = 10000 };

/* Has a lookup had this connection's address since shortly before it was opened? */
static inline bool site_is_listed(const struct sites *sites, const struct mock_link *link)
{
    return sites->all[link->address].listed_at > link->opened_at - SITE_ANSWER_MS;
}

static inline int site_subscribers(const struct sites *sites, int server)
{
    int count = 0;
    for (int i = 0; i < DIALOGUE_LINKS; i++) {
        const struct mock_link *link = &sites->mock.links[i];
        count += link->is_open && !link->is_cut && sites->subscribed_at[i] == link->opened_at &&
                 sites->all[link->address].server == server;
    }
    return count;
}

/* The key "busy" is never free, and each other key but "held" always is. */
static inline void site_lock(struct sites *sites, struct mock_link *link,
                             const struct fuzz_reply *words, char letter)
{
    const int server = sites->all[link->address].server;
    struct fuzz_command command;
    FUZZ_CHECK(fuzz_command_look(words, &command));
    const bool is_stored = fuzz_word_is(words, 3, "held");
    FUZZ_CHECK(!is_stored || command.owner != NULL);
    const bool is_owner =
        is_stored && memcmp(sites->owners[server], command.owner, DLOCKI_OWNER_LENGTH) == 0;

    if (letter != 'a') {
        mock_reply(&sites->mock, link, ":%d", is_owner);
    } else if (fuzz_word_is(words, 3, "busy")) {
        const int is_queued = command.letter != 0;
        mock_reply(&sites->mock, link, "[:0|:9000|:1|:%d|:%d|:0]", is_queued, is_queued);
    } else {
        if (is_stored) {
            memcpy(sites->owners[server], command.owner, DLOCKI_OWNER_LENGTH);
        }
        sites->granted_by = server;
        sites->granted_at = link->address;
        mock_reply(&sites->mock, link, ":1700000000000000");
    }
}

static inline void site_subscribe(struct sites *sites, struct mock_link *link,
                                  const struct fuzz_reply *words)
{
    sites->subscribed_at[link - sites->mock.links] = link->opened_at;
    mock_reply(&sites->mock, link, "[subscribe|%.*s|:1]", (int)words->lengths[1], words->texts[1]);
}

/* Replies to a command that is not about a lock. */
static inline void site_describe(struct sites *sites, struct mock_link *link,
                                 const struct fuzz_reply *words, char letter)
{
    struct mock *mock = &sites->mock;
    const struct site *site = &sites->all[link->address];
    const char *role = site->kind == SITE_REPLICA ? "slave" : "master";
    const char *mode = site->kind == SITE_SENTINEL ? "sentinel" : "standalone";
    const bool is_inbox = sites->subscribed_at[link - mock->links] == link->opened_at;

    if (letter == 'H') {
        mock_reply(mock, link, "[mode|%s|role|%s]", mode, role);
    } else if (letter == 'I') {
        mock_reply(mock, link, "%s:%s~", site->kind == SITE_SENTINEL ? "none" : "role", role);
    } else if (letter == 'w') {
        mock_reply(mock, link, "role:%s~connected_slaves:0~", role);
    } else if (letter == 'n') {
        mock_reply(mock, link, "%s:%d%039d", sites->have_ids ? "run_id" : "none", site->server, 0);
    } else if (letter == 'u') {
        mock_reply(mock, link, "[%.*s|:%d]", (int)words->lengths[2], words->texts[2],
                   site_subscribers(sites, site->server));
    } else if (letter == 'P') {
        mock_reply(mock, link, "%s", is_inbox ? "[pong|]" : "+PONG");
    } else {
        mock_reply(mock, link, "+OK");
    }
}

/* The error of such a site for this command, or NULL. */
static inline const char *site_error(enum site_kind kind, bool is_about_lock)
{
    static const char *const for_all[SITE_KINDS] = {
        [SITE_FULL] = "-ERR max number of clients reached",
        [SITE_LOADING] = "-LOADING",
        [SITE_GARBLES] = ":7",
    };
    static const char *const for_locks[SITE_KINDS] = {
        [SITE_REPLICA] = "-READONLY",
        [SITE_SENTINEL] = "-ERR unknown command",
        [SITE_DENIES_LOCKS] = "-NOPERM",
    };
    return is_about_lock && for_locks[kind] != NULL ? for_locks[kind] : for_all[kind];
}

/* Whatever has happened, an address that no recent lookup has given must get no command. */
static void site_serve(struct mock *mock, struct mock_link *link, const struct fuzz_reply *words,
                       char letter)
{
    struct sites *sites = (struct sites *)(void *)mock;
    const struct site *site = &sites->all[link->address];
    FUZZ_CHECK(site_is_listed(sites, link));

    const bool is_about_lock = strchr("aer", letter) != NULL;
    const char *error = site_error(site->kind, is_about_lock);
    if (site->kind == SITE_HANGS_UP || (site->kind == SITE_PROXY && letter == 'H')) {
        link->is_cut = true;
    } else if (error != NULL) {
        mock_reply(mock, link, "%s", error);
    } else if (is_about_lock) {
        site_lock(sites, link, words, letter);
    } else if (letter == 'S') {
        site_subscribe(sites, link, words);
    } else {
        site_describe(sites, link, words, letter);
    }
}

#endif /* FUZZ_DNS_SERVERS_H */
