/* The one file that compiles the implementation of dlock.h. */
#define DLOCK_TLS
#define DLOCK_IMPLEMENTATION
#include "library.h"

_Static_assert((int)QUORUM_MAX == (int)DLOCKI_QUORUM_MAX, "library.h is out of date");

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
                   .replicas = factory->replicas,
                   .replicas_timeout_ms = factory->replicas_timeout_ms,
                   .tls_insecure = parsed->is_tls && factory->tls_insecure,
                   .tls_ca_file = tls_file(factory, parsed, DLOCKI_TLS_CA_FILE),
                   .tls_ca_dir = tls_file(factory, parsed, DLOCKI_TLS_CA_DIR),
                   .tls_cert_file = tls_file(factory, parsed, DLOCKI_TLS_CERT_FILE),
                   .tls_key_file = tls_file(factory, parsed, DLOCKI_TLS_KEY_FILE)}};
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

int library_key_slot(const char *key)
{
    return dlocki_key_slot(key, strlen(key));
}

bool library_key_has_tag(const char *key)
{
    return dlocki_key_has_tag(key, strlen(key));
}

bool library_lacks_scripts(const dlock_error *error)
{
    return error->code == DLOCK_REFUSED && strstr(error->text, dlocki_says_scriptless) != NULL;
}

bool library_is_refused(dlock_factory *factory, const char *command)
{
    char unwanted = '\0';
    dlocki_query query = {command, {&unwanted, 1, 0}};
    dlock_error error;
    return !dlocki_question(factory, NULL, 0, DLOCKI_EVENT_QUERY, &query, &error) &&
           error.code == DLOCK_REFUSED;
}
