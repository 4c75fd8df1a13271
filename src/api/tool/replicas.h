/* For the command: the wait for replicas, and a sentinel's lists of replicas and of its peers. */
#pragma once
#include "tool.h"
#include "protocol/commands.h"
#include "api/open.h"
#include "api/close.h"
#include "api/tool/servers.h"
#include "api/tool/probes.h"

DLOCK_DEF int64_t dlocki_tool_replicas_timeout_ms(const dlock_factory *factory)
{
    const int64_t most_ms = dlocki_most(factory->reply_timeout_ms / 2, 1);
    return dlocki_least(factory->replicas_timeout_ms, most_ms);
}

static const char *dlocki_tls_word_or_null(const dlocki_url *url, int word)
{
    return url->tls[word][0] != 0 ? url->tls[word] : NULL;
}

/* The factory's own connection is a subscriber, and may ask nothing. This one goes to the same
 * address, with the same login and TLS. NULL: that has failed. */
static dlock_factory *dlocki_sentinel_visit(const dlock_factory *factory,
                                            const dlocki_sentinel *sentinel)
{
    const dlocki_url *url = &factory->url;
    const dlocki_place *place = sentinel->link.place;
    char address[64];
    if (getnameinfo((const struct sockaddr *)&sentinel->address.at, sentinel->address.length,
                    address, sizeof address, NULL, 0, NI_NUMERICHOST) != 0) {
        return NULL;
    }

    dlock_config config = DLOCK_INIT;
    config.host = address;
    config.port = (int32_t)dlocki_place_mapped(url, place)->port;
    config.username = factory->node.sentinels->username;
    config.password = factory->node.sentinels->password;
    config.connect_timeout_ms = (int32_t)factory->connect_timeout_ms;
    config.command_timeout_ms = (int32_t)factory->reply_timeout_ms;
    if (!url->is_tls || url->sentinel_plain) {
        return dlocki_open_in(&dlocki_system, NULL, "redis://localhost", &config, NULL);
    }

    const char *name = dlocki_tls_word_or_null(url, DLOCKI_TLS_SERVER_NAME);
    config.tls_server_name = name != NULL ? name : place->host;
    config.tls_ca_file = dlocki_tls_word_or_null(url, DLOCKI_TLS_CA_FILE);
    config.tls_ca_dir = dlocki_tls_word_or_null(url, DLOCKI_TLS_CA_DIR);
    config.tls_cert_file = dlocki_tls_word_or_null(url, DLOCKI_TLS_CERT_FILE);
    config.tls_key_file = dlocki_tls_word_or_null(url, DLOCKI_TLS_KEY_FILE);
    config.tls_insecure = factory->tls_insecure;
    return dlocki_open_in(&dlocki_system, NULL, "rediss://localhost", &config, NULL);
}

/* A sift that keeps each value as one line. A value that does not fit is cut, and ends the text. */
static void dlocki_lines_sift(dlocki_text *copy, dlocki_part value)
{
    const int kept =
        (int)dlocki_least(dlocki_find(value, '\n', false) - value.from, DLOCKI_PART_MAX);
    char *end = copy->bytes + copy->length;
    (void)snprintf(end, copy->size - copy->length, "%.*s\n", kept, value.from);
    copy->length += strlen(end);
}

DLOCK_DEF int dlocki_tool_ask_sentinel(const dlock_factory *factory, int i, const char *subcommand,
                                       dlocki_tool_buffer reply)
{
    reply.bytes[0] = 0;
    dlock_factory *visitor = dlocki_sentinel_visit(factory, dlocki_nth_sentinel(&factory->node, i));
    if (visitor == NULL) {
        return DLOCK_CAUSE_NONE;
    }

    char command[32];
    (void)snprintf(command, sizeof command, "SENTINEL %s", subcommand);
    dlocki_query query = dlocki_query_for(command, 0, reply.bytes, reply.size);
    query.reply.sift = dlocki_lines_sift;

    dlock_error error;
    const int cause = dlocki_probe_query(visitor, factory->url.master, query, &error);
    dlock_close(visitor);
    if (error.code != DLOCK_OK) {
        dlocki_wipe(reply.bytes, reply.size);   /* an error may quote a password */
    }
    return cause;
}
