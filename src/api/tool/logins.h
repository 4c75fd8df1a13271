/* For the command: reads and replaces user names and passwords. */
#pragma once
#include "tool.h"
#include "servers/sentinel/sentinel.h"
#include "run/waits.h"
#include "api/tool/urls.h"

DLOCK_DEF bool dlocki_tool_secret_at(const dlock_factory *factory, int i,
                                     dlocki_tool_secret *secret)
{
    const bool is_of_quorum = factory->quorums != NULL && i < factory->quorums->count;
    if (is_of_quorum || i == 0) {
        const dlocki_url *url = is_of_quorum ? &factory->quorums->urls[i] : &factory->url;
        secret->bytes = url->password;
        secret->length = url->password_length;
        return true;
    }

    if (i == 1) {
        const dlocki_sentinels *sentinels = factory->node.sentinels;
        secret->bytes = sentinels != NULL ? sentinels->password : factory->url.sentinel_password;
        secret->length = strlen(secret->bytes);
        return true;
    }
    return false;
}

DLOCK_DEF bool dlocki_tool_has_text_logins(const dlocki_tool_url *url)
{
    for (int i = 0; i < dlocki_url_server_count(url); i++) {
        const dlocki_url *server = dlocki_url_server_at(url, i);
        if (dlocki_secret_length(server->username) != server->username_length ||
            dlocki_secret_length(server->password) != server->password_length) {
            return false;
        }
    }
    return true;
}

DLOCK_DEF bool dlocki_tool_login_at(const dlocki_tool_url *url, int server,
                                    dlocki_tool_login *login)
{
    if (server < 0 || server >= dlocki_url_server_count(url)) {
        return false;
    }

    login->username = dlocki_url_server_at(url, server)->username;
    login->password = dlocki_url_server_at(url, server)->password;
    return true;
}

/* The callback has no argument for the server, but its buffers are members of that server's URL. */
DLOCK_DEF int dlocki_tool_server_of_login(const dlocki_tool_url *url, const char *username)
{
    if (!dlocki_tool_is_quorum(url)) {
        return 0;
    }

    const void *server = username - offsetof(dlocki_url, username);
    return dlocki_url_server_find(url, (const dlocki_url *)server);
}

static void dlocki_secret_replace(char to[DLOCKI_SECRET_MAX + 1], const char *from)
{
    (void)snprintf(to, DLOCKI_SECRET_MAX + 1, "%.*s", (int)dlocki_secret_length(from), from);
}

DLOCK_DEF void dlocki_tool_copy_sentinel_login(dlock_factory *factory, const dlocki_tool_url *url)
{
    dlocki_factory_lock(factory);
    dlocki_secret_replace(factory->node.sentinels->username, url->factory.url.sentinel_username);
    dlocki_secret_replace(factory->node.sentinels->password, url->factory.url.sentinel_password);
    dlocki_factory_unlock(factory);
}

DLOCK_DEF bool dlocki_tool_refuses_login(dlock_factory *factory)
{
    bool refuses = false;
    dlocki_factory_lock(factory);
    DLOCKI_EACH_NODE (node, factory) {
        refuses = refuses || node->refuses_login;
    }
    dlocki_factory_unlock(factory);
    return refuses;
}
