#include "cli/doctor/server.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

static struct value find_value(const char *text, const char *name, char sign,
                               const char *separators)
{
    struct value value = {""};
    size_t length = strlen(name);
    while (*text != '\0') {
        size_t item = strcspn(text, separators);
        if (strncmp(text, name, length) == 0 && text[length] == sign) {
            snprintf(value.text, sizeof value.text, "%.*s", (int)(item - length - 1),
                     text + length + 1);
            break;
        }
        text += item + strspn(text + item, separators);
    }
    return value;
}

struct value server_info(const struct server *server, const char *name)
{
    return find_value(server->info, name, ':', "\r\n");
}

long long server_number(const struct server *server, const char *name)
{
    return strtoll(server_info(server, name).text, NULL, 10);
}

bool server_replica_line(const struct server *server, int index, struct value *line)
{
    char name[32];
    snprintf(name, sizeof name, "slave%d", index);
    *line = server_info(server, name);
    return line->text[0] != '\0';
}

bool server_follows(const struct server *replica, const struct server *master)
{
    struct value history = server_info(master, "master_replid");
    return strcmp(server_info(replica, "role").text, "master") != 0 && history.text[0] != '\0' &&
           strcmp(server_info(replica, "master_replid").text, history.text) == 0;
}

struct value list_field(const char *list, const char *name)
{
    return find_value(list, name, '=', ",");
}

bool is_address(const char *host, long port)
{
    const char *c = host;
    while (isalnum((unsigned char)*c) || (*c != '\0' && strchr(".:-_%", *c) != NULL)) {
        c++;
    }
    return c != host && *c == '\0' && port >= 1 && port <= 65535;
}

struct value address_text(const char *host, long port)
{
    struct value value;
    if (port == 0) {
        snprintf(value.text, sizeof value.text, "%.255s", host);
    } else {
        snprintf(value.text, sizeof value.text,
                 strchr(host, ':') != NULL ? "[%.255s]:%ld" : "%.255s:%ld", host, port);
    }
    return value;
}

struct helper_key helper_key(const dlocki_tool_key *stored, const char *part)
{
    struct helper_key key;
    snprintf(key.text, sizeof key.text, stored->has_tag ? "%s:dlock:%s" : "{%s}:%s", stored->text,
             part);
    return key;
}

/* A user may lack the right to one of the two commands. */
bool server_replies(struct server *server)
{
    return dlock_server_command(server->factory, "TIME", NULL, NULL, 0, &server->error) ||
           (server->error.code == DLOCK_REFUSED && server_read_info(server));
}

bool server_read_section(struct server *server, const char *section)
{
    server->info[0] = '\0';
    return dlock_server_command(server->factory, "INFO", section, server->info, sizeof server->info,
                                &server->error);
}

enum { NODES_TEXT_MAX = 1 << 20 };

char *read_nodes(struct server *server)
{
    char *text = allocated(malloc(NODES_TEXT_MAX));
    if (!dlock_server_command(server->factory, "CLUSTER NODES", NULL, text, NODES_TEXT_MAX,
                              &server->error)) {
        text[0] = '\0';
    }
    return text;
}

bool server_read_info(struct server *server)
{
    return server_read_section(server, NULL);
}

struct value server_setting(struct server *server, const char *name)
{
    struct value value = {""};
    char reply[256];
    if (dlock_server_command(server->factory, "CONFIG GET", name, reply, sizeof reply,
                             &server->error) &&
        sscanf(reply, "%*s %255s", value.text) != 1) {
        snprintf(server->error.text, sizeof server->error.text, "The server does not show %s.",
                 name);
    }
    return value;
}

int64_t now_us(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (int64_t)now.tv_sec * 1000000 + now.tv_nsec / 1000;
}

bool server_read_clock(struct server *server, struct clock_offset *offset)
{
    char reply[64];
    long long seconds;
    long long microseconds;
    struct timespec here;
    int64_t began = clock_ms();
    if (!dlock_server_command(server->factory, "TIME", NULL, reply, sizeof reply, &server->error)) {
        return false;
    }
    clock_gettime(CLOCK_REALTIME, &here);
    offset->error_ms = (clock_ms() - began) / 2;
    if (sscanf(reply, "%12lld %6lld", &seconds, &microseconds) != 2) {
        snprintf(server->error.text, sizeof server->error.text, "The reply to TIME is not a time.");
        return false;
    }
    offset->ahead_ms = (seconds - here.tv_sec) * 1000 +
                       (microseconds - here.tv_nsec / 1000) / 1000 + offset->error_ms;
    return true;
}
