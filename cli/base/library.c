/* The one file that compiles the implementation of dlock.h. */
#define DLOCK_TLS
#define DLOCK_IMPLEMENTATION
#include "cli/base/library.h"

#include "cli/base/password_text.h"

_Static_assert((int)QUORUM_MAX == (int)DLOCKI_QUORUM_MAX, "library.h is out of date");
_Static_assert(STRANGE_ERROR_MAX == DLOCKI_ERROR_MAX, "library.h is out of date");
_Static_assert(TENURE_LABEL_MAX + 1 == sizeof((dlocki_record *)0)->_label,
               "library.h is out of date");
_Static_assert((int)PASSWORD_MAX == (int)DLOCKI_SECRET_MAX, "password_text.h is out of date");
_Static_assert(TENURE_OWNER_LENGTH == DLOCKI_OWNER_LENGTH, "library.h is out of date");

struct setup library_setup(const dlock_factory *factory)
{
    if (factory->quorums != NULL) {
        return (struct setup){.quorum = factory->quorums->count,
                              .abstain_ms = factory->quorums->abstain_ms};
    }
    return (struct setup){.is_socket = factory->url.places->is_unix,
                          .is_cluster = factory->url.is_cluster};
}

static const char *tls_file(const dlock_factory *factory, const dlocki_url *url, int word)
{
    return url->is_tls && factory->url.tls[word][0] != '\0' ? factory->url.tls[word] : NULL;
}

struct quorum_server library_quorum_server(const dlock_factory *factory, const char *url, int i)
{
    const dlocki_url *parsed = &factory->quorums->urls[i];
    dlocki_part urls[DLOCKI_QUORUM_MAX + 1];
    (void)dlocki_urls_split(url, urls);
    return (struct quorum_server){
        .url = urls[i].from,
        .url_length = dlocki_length(urls[i]),
        .host = parsed->places->host,
        .port = parsed->places->is_unix ? 0 : (int)parsed->places->port,
        .config = {.connect_timeout_ms = factory->connect_timeout_ms,
                   .command_timeout_ms = factory->command_timeout_ms,
                   .prefix = factory->url.prefix,
                   .replicas = factory->replicas,
                   .replicas_timeout_ms = factory->replicas_timeout_ms,
                   .tls_insecure = parsed->is_tls && factory->tls_insecure,
                   .tls_ca_file = tls_file(factory, parsed, DLOCKI_TLS_CA_FILE),
                   .tls_ca_dir = tls_file(factory, parsed, DLOCKI_TLS_CA_DIR),
                   .tls_cert_file = tls_file(factory, parsed, DLOCKI_TLS_CERT_FILE),
                   .tls_key_file = tls_file(factory, parsed, DLOCKI_TLS_KEY_FILE)}};
}

struct ignored library_ignored(const dlock_factory *factory)
{
    const dlocki_quorums *quorums = factory->quorums;
    struct ignored all = {""};
    for (int i = 0; i < (quorums != NULL ? quorums->count : 1); i++) {
        const char *names = (quorums != NULL ? &quorums->urls[i] : &factory->url)->ignored;
        size_t used = strlen(all.names);
        bool is_repeated = quorums != NULL && i > 0 && !strcmp(names, quorums->urls[i - 1].ignored);
        if (names[0] != '\0' && !is_repeated &&
            snprintf(all.names + used, sizeof all.names - used, "%s%s", used > 0 ? ", " : "",
                     names) < 0) {
            break;
        }
    }
    return all;
}

static bool has_answered(const dlocki_link *link)
{
    bool is_asked =
        link->flight_count > 0 && link->flights[link->flight_first].kind != DLOCKI_COMMAND_PING;
    return link->state == DLOCKI_LINK_UP && !is_asked;
}

static const dlocki_sentinel *sentinel_at(const dlocki_node *node, int number)
{
    DLOCKI_EACH_SENTINEL (each, node) {
        if (number-- == 0) {
            return each;
        }
    }
    return NULL;
}

bool library_sentinel(const dlock_factory *factory, int i, struct sentinel *sentinel)
{
    const dlocki_sentinels *sentinels = factory->node.sentinels;
    const dlocki_sentinel *one = sentinels != NULL ? sentinel_at(&factory->node, i) : NULL;
    if (one == NULL) {
        return false;
    }

    const dlocki_link *link = &one->link;
    *sentinel =
        (struct sentinel){.host = link->place->host,
                          .port = (int)link->place->port,
                          .user = sentinels->username[0] != '\0' ? sentinels->username : "default",
                          .has_answered = has_answered(link),
                          .denies_master = one->epoch < 0,
                          .denies_channel = one->cannot_warn};
    if (link->pin.length != 0) {
        (void)getnameinfo((const struct sockaddr *)&link->pin.at, link->pin.length,
                          sentinel->address, sizeof sentinel->address, NULL, 0, NI_NUMERICHOST);
    }
    return true;
}

static bool awaits_sentinel(const dlock_factory *factory)
{
    DLOCKI_EACH_SENTINEL (each, &factory->node) {
        if (each->link.state != DLOCKI_LINK_DOWN && !has_answered(&each->link)) {
            return true;
        }
    }
    return false;
}

void library_await_sentinels(dlock_factory *factory)
{
    if (factory->node.sentinels == NULL) {
        return;
    }

    /* Each connection has its own timeouts. This limit is for a sentinel that is asked again. */
    int64_t deadline = factory->kernel->now(factory->context) + factory->connect_timeout_ms +
                       factory->reply_timeout_ms;
    while (awaits_sentinel(factory) && factory->kernel->now(factory->context) < deadline) {
        (void)poll(NULL, 0, 5);
        dlock_process(factory);
    }
}

struct sentinel_count library_count_sentinels(const dlock_factory *factory)
{
    struct sentinel_count count = {.master = factory->url.master};
    if (factory->node.sentinels == NULL) {
        return count;
    }

    DLOCKI_EACH_SENTINEL (each, &factory->node) {
        dlocki_part field = dlocki_info_value(each->fields, "\nnum-other-sentinels\n");
        int64_t others;
        if (each->state == DLOCKI_SENTINEL_VOTED && dlocki_number(field, INT16_MAX, &others)) {
            count.known = (int)dlocki_most(count.known, others + 1);
        }
        count.reached += each->state == DLOCKI_SENTINEL_VOTED && !dlocki_sentinel_is_twin(each);
    }
    return count;
}

const char *library_next_stranger(const dlock_factory *factory, int *i)
{
    while (*i < factory->node_count) {
        const dlocki_node *node = factory->nodes[(*i)++];
        if (node->stranger.is_there) {
            return node->stranger.why.text;
        }
    }
    return NULL;
}

struct stored_key library_stored_key(const dlock_factory *factory, const char *key)
{
    struct stored_key stored;
    snprintf(stored.text, sizeof stored.text, "%s%.*s", factory->url.prefix, DLOCK_KEY_MAX, key);
    size_t length = strlen(stored.text);
    stored.slot = dlocki_key_slot(stored.text, length);
    stored.has_tag = dlocki_key_has_tag(stored.text, length);
    return stored;
}

bool library_delete(dlock_factory *factory, const char *stored_key)
{
    char unwanted = '\0';
    dlocki_query query = {.command = "DEL", .reply = {.bytes = &unwanted, .size = 1}};
    return dlocki_question(factory, stored_key, 0, DLOCKI_EVENT_QUERY, &query, NULL);
}

bool library_acquire_start(dlock_factory *factory, dlock_lock *lock, const char *key,
                           const dlock_options *options, dlock_done *done, struct cause *cause)
{
    dlocki_request request = dlocki_key_request(DLOCKI_EVENT_ACQUIRE, factory, key, options);
    const dlocki_subject subject = {.cause = &cause->number};
    cause->number = DLOCKI_CAUSE_NONE;
    request.subject = &subject;
    return dlocki_start(lock, request, done, NULL);
}

struct cause library_try_inspect(dlock_factory *factory, const char *key, dlock_error *error)
{
    struct cause cause = {DLOCKI_CAUSE_NONE};
    (void)dlocki_inspect(factory, key, 0, -1, NULL, error, &cause.number);
    return cause;
}

bool library_lacks_scripts(const dlock_error *error, struct cause cause)
{
    return error->code == DLOCK_REFUSED && cause.number == DLOCKI_CAUSE_SCRIPTLESS;
}

bool library_lacks_time(struct cause cause)
{
    return cause.number == DLOCKI_CAUSE_NO_TIME;
}

bool library_lacks_expiry(struct cause cause)
{
    return cause.number == DLOCKI_CAUSE_DATA;
}

/* Until a sentinel that has warned votes again, its failover may be one after a crash. */
bool library_is_paused(const dlock_factory *factory)
{
    const dlocki_sentinels *sentinels = factory->node.sentinels;
    for (int i = 0; sentinels != NULL && i < sentinels->room; i++) {
        const dlocki_sentinel *one = &sentinels->all[i];
        if (one->state == DLOCKI_SENTINEL_VOTED && factory->now < one->warns_until) {
            return true;
        }
    }
    return false;
}

int64_t library_longest_pause_ms(const dlock_factory *factory)
{
    return factory->node.sentinels != NULL ? DLOCKI_PLANNED_MS + DLOCKI_SILENCE_MS : 0;
}

void library_renew(dlock_lock *lock)
{
    dlocki_record *record = dlocki_record_lock(lock, NULL);
    if (record != NULL) {
        dlock_factory *factory = record->_factory;
        factory->now = factory->kernel->now(factory->context);
        if (record->_phase == DLOCKI_PHASE_HELD) {
            dlocki_feed_kind(factory, record, DLOCKI_EVENT_FAILED_OVER, NULL);
        }
        dlocki_factory_unlock(factory);
    }
}

/* The failure can be of any kind: CLIENT PAUSE makes the old master silent, the sentinels then cut
 * its connections, and the new master may reject writes until a replica has joined it. */
bool library_is_failing_over(const dlock_factory *factory, struct cause cause)
{
    return cause.number == DLOCKI_CAUSE_PLANNED || factory->node.planned_until != 0;
}

bool library_saw_delay(const dlock_factory *factory)
{
    return factory->saw_delay;
}

/* command_timeout_ms stays, because it also limits how long dlock_close() delays a Ctrl-C. */
void library_allow_late_replies(dlock_factory *factory, int64_t timeout_ms)
{
    dlocki_factory_lock(factory);
    if (factory->command_timeout_ms == DLOCK_DEFAULT_COMMAND_TIMEOUT_MS) {
        factory->reply_timeout_ms = dlocki_most(factory->reply_timeout_ms, timeout_ms);
    }
    dlocki_factory_unlock(factory);
}

void library_limit_close(dlock_factory *factory, int32_t limit_ms)
{
    dlocki_factory_lock(factory);
    factory->command_timeout_ms = (int32_t)dlocki_least(factory->command_timeout_ms, limit_ms);
    dlocki_factory_unlock(factory);
}

struct progress library_progress(const dlock_lock *lock)
{
    struct progress progress = {.why.code = DLOCK_OK};
    dlocki_record *record = dlocki_record_lock(lock, NULL);
    if (record != NULL) {
        progress =
            (struct progress){record->_why, {dlocki_origin_of(record).cause}, record->_place};
        dlocki_factory_unlock(record->_factory);
    }
    return progress;
}

static void ignore_answer(dlock_lock *request, bool answer, void *user)
{
    (void)request;
    (void)answer;
    (void)user;
}

bool library_inspect_start(dlock_factory *factory, dlock_lock *request, const char *key,
                           dlock_info *info)
{
    dlocki_request call = dlocki_key_request(DLOCKI_EVENT_INSPECT, factory, key, NULL);
    const dlocki_subject subject = {.info = info, .seat = -1};
    call.subject = &subject;
    return dlocki_start(request, call, ignore_answer, NULL);
}

bool library_question_start(dlock_factory *factory, dlock_lock *request, const char *key,
                            enum question question, int server, struct buffer reply)
{
    static const dlocki_query queries[] = {
        [QUESTION_EXPIRY] = {.command = "PTTL", .takes_key = true},
        [QUESTION_VALUE] = {.command = "GET", .takes_key = true},
        [QUESTION_CLIENTS] = {.command = "EVAL",
                              .script = DLOCKI_SCRIPT_CLIENTS,
                              .argument = "0 1",
                              .by_key = true},
        [QUESTION_SHARERS] = {.command = "EVAL",
                              .script = DLOCKI_SCRIPT_CLIENTS,
                              .argument = "0 500",   /* DLOCK_LISTED_MAX */
                              .by_key = true},
        [QUESTION_NAMES] = {.command = "CLIENT LIST",
                            .reply.only_names = true,
                            .by_key = true,
                            .is_single = true},
    };
    static dlocki_query query;
    dlocki_request call = dlocki_key_request(DLOCKI_EVENT_QUERY, factory, key, NULL);
    const dlocki_subject subject = {.query = &query};
    query = queries[question];
    query.server = server;
    query.reply.bytes = reply.bytes;
    query.reply.size = reply.size;
    reply.bytes[0] = '\0';
    call.subject = &subject;
    return dlocki_start(request, call, ignore_answer, NULL);
}

bool library_read_job(dlock_factory *factory, const char *key, const char *id, struct buffer reply,
                      dlock_error *error)
{
    dlocki_query query = {.command = "EVAL",
                          .script = DLOCKI_SCRIPT_ONCE,
                          .argument = id,
                          .by_key = true,
                          .reply = {.bytes = reply.bytes, .size = reply.size}};
    reply.bytes[0] = '\0';
    return dlocki_question(factory, key, 0, DLOCKI_EVENT_QUERY, &query, error);
}

bool library_next_sharer(const char **reply, dlock_client *sharer)
{
    dlocki_part rest = {*reply, *reply + strlen(*reply)};
    bool is_found = false;
    while (!is_found && rest.from < rest.to) {
        dlocki_part line = dlocki_part_next(&rest, '\n');
        is_found = dlocki_strip(&line, "s ", "") && dlocki_client_read(line, false, sharer);
    }
    *reply = rest.from;
    return is_found;
}

struct clients library_read_clients(const char *reply, dlock_client *first)
{
    dlocki_part rest = {reply, reply + strlen(reply)};
    dlocki_heading heading;
    (void)dlocki_heading_read(&rest, &heading);
    (void)library_next_sharer(&rest.from, first);
    return (struct clients){heading.now_us, heading.has_names};
}

void library_read_name(const char *reply, dlock_client *client)
{
    dlocki_client_name(reply, client);
}

int64_t library_granted_us(const dlock_info *info)
{
    int64_t fence = (int64_t)info->fence;
    return info->held && !info->foreign && fence >= DLOCKI_FENCE_MIN ? fence : 0;
}

void library_omit_advice(dlock_factory *factory)
{
    factory->omits_advice = true;
}

bool library_is_denied(dlock_factory *factory, const char *command, const char *argument)
{
    char unwanted = '\0';
    dlocki_query query = {.command = command, .reply = {.bytes = &unwanted, .size = 1}};
    dlock_error error;
    char text[STRANGE_ERROR_MAX];
    bool refused = !dlocki_question(factory, argument, 0, DLOCKI_EVENT_QUERY, &query, &error) &&
                   error.code == DLOCK_REFUSED;
    return !library_take_strange_error(factory, text) && refused;
}

void library_expect_cluster(dlock_factory *factory)
{
    if (factory->cluster == NULL && !factory->url.is_sentinel) {
        (void)dlocki_cluster_start(factory);   /* without memory it knows no addresses */
    }
}

const char *library_node_address(const dlock_factory *factory, const char *id, int *port)
{
    for (int i = 0; factory->cluster != NULL && i < factory->cluster->count; i++) {
        const dlocki_member *member = &factory->cluster->members[i];
        if (member->id[0] != '\0' && strncmp(member->id, id, DLOCKI_ID_LENGTH) == 0) {
            *port = (int)member->place.port;
            return member->place.host;
        }
    }
    return NULL;
}

dlock_error library_renewal_error(const dlock_lock *lock)
{
    dlock_error error = {.code = DLOCK_OK};
    dlocki_record *record = dlocki_record_lock(lock, NULL);
    if (record != NULL) {
        error = record->_lost_why;
        dlocki_factory_unlock(record->_factory);
    }
    return error;
}

void library_read_tenure(const dlock_lock *lock, struct tenure *tenure)
{
    dlocki_record *record = dlocki_record_lock(lock, NULL);
    memset(tenure, 0, sizeof *tenure);
    if (record == NULL) {
        return;
    }
    const dlocki_record *parts = record->_quorum != NULL ? record->_quorum->parts : record;
    int count = record->_quorum != NULL ? record->_factory->node_count : 1;
    tenure->is_held = DLOCKI_HOLDS(record->_phase);
    snprintf(tenure->label, sizeof tenure->label, "%s", record->_label);
    for (int i = 0; tenure->is_held && i < count; i++) {
        if (DLOCKI_HOLDS(parts[i]._phase)) {
            memcpy(tenure->servers[i].owner, parts[i]._owner, TENURE_OWNER_LENGTH);
            tenure->servers[i].release = parts[i]._plain;
        }
    }
    dlocki_factory_unlock(record->_factory);
}

bool library_take_over(dlock_factory *factory, dlock_lock *lock, const char *key,
                       const dlock_options *options, const struct tenure *tenure, int server,
                       int64_t remaining_ms)
{
    const dlocki_subject subject = {.owner = tenure->servers[server].owner};
    dlocki_request request = dlocki_key_request(DLOCKI_EVENT_ADOPT, factory, key, options);
    request.subject = &subject;
    dlocki_use use;
    dlocki_record *record = dlocki_call_enter(lock, &request, &use);
    if (record == NULL) {
        return false;
    }
    const dlocki_event granted = {.now = factory->now};
    memcpy(record->_label, tenure->label, sizeof record->_label);   /* in its stored form */
    record->_plain = tenure->servers[server].release;
    record->_lease_ms = options->expiry_ms;
    dlocki_say_ok(&record->_why);
    (void)dlocki_acquired(record, &granted, factory->now + remaining_ms);
    dlocki_phase_enter(factory, record, DLOCKI_PHASE_HELD);
    dlocki_settle(factory, record);
    return dlocki_use_end(factory, &use);
}

static bool list_locks(dlock_factory *factory, const char *text, bool is_whole,
                       struct audience given, dlock_error *error)
{
    const dlocki_audience audience = {given.each, given.progress, given.user, given.shows_names,
                                      given.first_seat};
    return dlocki_list_locks(factory, text, is_whole, &audience, error);
}

bool library_list(dlock_factory *factory, const char *pattern, struct audience audience,
                  dlock_error *error)
{
    return list_locks(factory, pattern, true, audience, error);
}

bool library_describe(dlock_factory *factory, const char *key, struct audience audience,
                      dlock_error *error)
{
    return list_locks(factory, key, false, audience, error);
}

void library_rename(dlock_factory *factory, const char *program)
{
    if (factory->own_name[0] != '\0') {
        dlocki_factory_name(factory, program);
    }
}

void library_shorten_host(char *host, size_t most)
{
    dlocki_host_shorten(host, most);
}

void library_relabel(dlock_lock *lock, const char *label)
{
    dlocki_record *record = dlocki_record_lock(lock, NULL);
    if (record != NULL) {
        snprintf(record->_label, sizeof record->_label, "%s", label);
        dlocki_factory_unlock(record->_factory);
    }
}

bool library_take_strange_error(dlock_factory *factory, char text[STRANGE_ERROR_MAX])
{
    memcpy(text, factory->strange_error, STRANGE_ERROR_MAX);
    dlocki_wipe(factory->strange_error, STRANGE_ERROR_MAX);
    return text[0] != '\0';
}

bool library_secret(const dlock_factory *factory, int i, struct secret *secret)
{
    const dlocki_url *url = &factory->url;
    if (factory->quorums != NULL && i < factory->quorums->count) {
        url = &factory->quorums->urls[i];
    } else if (i == 1) {
        const dlocki_sentinels *sentinels = factory->node.sentinels;
        const char *password = sentinels != NULL ? sentinels->password : url->sentinel_password;
        *secret = (struct secret){password, strlen(password)};
        return true;
    } else if (i > 1) {
        return false;
    }
    *secret = (struct secret){url->password, url->password_length};
    return true;
}

/* --------------------------------------------------------------------------- logins that change */

/* The parser fills in only the factory's URLs. */
struct parsed_url {
    dlock_factory factory;
};

/* NOLINTNEXTLINE(readability-non-const-parameter): it has the type of dlock_config.login */
static void keep_login(char *username, char *password, size_t size, void *user)
{
    (void)username;
    (void)password;
    (void)size;
    (void)user;
}

struct parsed_url *library_parse_url(const char *text, bool gets_password)
{
    const dlock_config config = {.login = gets_password ? keep_login : NULL};
    struct parsed_url *url = calloc(1, sizeof *url);
    if (url != NULL && !dlocki_urls_parse(&url->factory, text, &config, NULL)) {
        library_free_url(url);
        return NULL;
    }
    return url;
}

void library_free_url(struct parsed_url *url)
{
    if (url != NULL) {
        dlocki_quorums_free(&url->factory);
        dlocki_wipe(url, sizeof *url);
        free(url);
    }
}

bool library_is_quorum(const struct parsed_url *url)
{
    return url->factory.quorums != NULL;
}

static int server_count(const struct parsed_url *url)
{
    return library_is_quorum(url) ? url->factory.quorums->count : 1;
}

static const dlocki_url *server_at(const struct parsed_url *url, int i)
{
    return library_is_quorum(url) ? &url->factory.quorums->urls[i] : &url->factory.url;
}

static bool has_places_of(const dlocki_url *url, const dlocki_url *other)
{
    for (int i = 0; i < other->place_count; i++) {
        bool is_found = false;
        for (int j = 0; j < url->place_count; j++) {
            is_found = is_found || dlocki_is_place(&url->places[j], &other->places[i]);
        }
        if (!is_found) {
            return false;
        }
    }
    return true;
}

static bool has_mappings_of(const dlocki_url *url, const dlocki_url *other)
{
    for (int i = 0; i < other->mapping_count; i++) {
        const dlocki_mapping *mapping = &other->mappings[i];
        if (!dlocki_is_place(dlocki_place_mapped(url, &mapping->announced), &mapping->real)) {
            return false;
        }
    }
    return true;
}

/* The master's name, the name in the certificate and address_map also select a server. */
static bool is_same_server(const dlocki_url *one, const dlocki_url *other)
{
    bool has_same_scheme = one->is_tls == other->is_tls && one->is_cluster == other->is_cluster &&
                           one->is_sentinel == other->is_sentinel &&
                           one->sentinel_plain == other->sentinel_plain;
    bool has_same_names =
        strcmp(one->master, other->master) == 0 &&
        strcmp(one->tls[DLOCKI_TLS_SERVER_NAME], other->tls[DLOCKI_TLS_SERVER_NAME]) == 0;
    bool has_same_places = has_places_of(one, other) && has_places_of(other, one);
    bool has_same_map = has_mappings_of(one, other) && has_mappings_of(other, one);
    return has_same_scheme && has_same_names && has_same_places && has_same_map;
}

static int find_server(const struct parsed_url *url, const dlocki_url *server)
{
    for (int i = 0; i < server_count(url); i++) {
        if (is_same_server(server_at(url, i), server)) {
            return i;
        }
    }
    return -1;
}

/* The parser refuses a quorum that names a server twice, so one direction is enough. */
bool library_has_same_servers(const struct parsed_url *one, const struct parsed_url *other)
{
    for (int i = 0; i < server_count(one); i++) {
        if (find_server(other, server_at(one, i)) < 0) {
            return false;
        }
    }
    return server_count(one) == server_count(other);
}

bool library_has_text_logins(const struct parsed_url *url)
{
    for (int i = 0; i < server_count(url); i++) {
        const dlocki_url *server = server_at(url, i);
        if (dlocki_secret_length(server->username) != server->username_length ||
            dlocki_secret_length(server->password) != server->password_length) {
            return false;
        }
    }
    return true;
}

bool library_login(const struct parsed_url *url, int server, struct login *login)
{
    if (server < 0 || server >= server_count(url)) {
        return false;
    }
    *login = (struct login){server_at(url, server)->username, server_at(url, server)->password};
    return true;
}

/* The callback has no argument for the server, but its buffers are members of that server's URL. */
int library_server_of_login(const struct parsed_url *url, const char *username)
{
    const void *server = username - offsetof(dlocki_url, username);
    return library_is_quorum(url) ? find_server(url, server) : 0;
}

static void copy_secret(char to[DLOCKI_SECRET_MAX + 1], const char *from)
{
    snprintf(to, DLOCKI_SECRET_MAX + 1, "%.*s", (int)dlocki_secret_length(from), from);
}

void library_copy_sentinel_login(dlock_factory *factory, const struct parsed_url *url)
{
    dlocki_factory_lock(factory);
    copy_secret(factory->node.sentinels->username, url->factory.url.sentinel_username);
    copy_secret(factory->node.sentinels->password, url->factory.url.sentinel_password);
    dlocki_factory_unlock(factory);
}

bool library_is_rejected_for_now(const dlock_error *error, struct cause cause)
{
    return error->code == DLOCK_UNREACHABLE && cause.number != DLOCKI_CAUSE_NONE;
}

bool library_is_refused_login(dlock_factory *factory, const dlock_error *error)
{
    bool refuses = false;
    dlocki_factory_lock(factory);
    DLOCKI_EACH_NODE (node, factory) {
        refuses = refuses || node->refuses_login;
    }
    dlocki_factory_unlock(factory);

    return error->code == DLOCK_REFUSED && refuses;
}
