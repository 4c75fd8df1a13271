/* The version of the tests' server: see versions.h. */
#define _GNU_SOURCE
#include "tests/harness/live/versions.h"
#include "tests/harness/live/commands.h"

/* It starts its own server, because a test's settings may keep an old one from starting. */
static void read_version(char version[32])
{
    struct server server;
    server_start(&server, false, NULL);
    redisReply *info = server_command(&server, "INFO server");
    const char *line = strstr(info->str, "redis_version:");
    assert_true(line != NULL && sscanf(line, "redis_version:%31[0-9.]", version) == 1);
    freeReplyObject(info);
    server_stop(&server);
}

bool has_redis_for(const char *what, const char *version, const char *why)
{
    char found[32];
    read_version(found);
    if (strverscmp(found, version) >= 0) {
        return true;
    }
    print_message("left out: %s: needs Redis %s, %s\n", what, version, why);
    return false;
}
