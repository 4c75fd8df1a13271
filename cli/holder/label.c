/* See label.h. */
#include "cli/holder/label.h"

#include "cli/base/library.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { HOST_LEAST = 32 };

const char *job_name(const struct settings *settings)
{
    if (settings->label != NULL) {
        return settings->label;
    }

    const char *command = settings->command != NULL ? settings->command[0] : "dlock hold";
    const char *slash = strrchr(command, '/');
    return slash != NULL ? slash + 1 : command;
}

/* Host and pid are enough to find the holder, so a label that is too long keeps both ends of the
 * host's name and the pid, and loses the end of the job's name. If the user has chosen that name,
 * the host's domain makes room for it, and dots show a cut. */
void write_label(char label[LABEL_MAX + 1], const struct settings *settings, const char *suffix)
{
    static const char dots[] = "...";
    int room = LABEL_MAX - (int)strlen(suffix);

    char host[257] = "";
    char rest[LABEL_MAX + 2];
    gethostname(host, sizeof host - 1);
    snprintf(rest, sizeof rest, ":%ld %s", (long)getpid(), job_name(settings));

    int host_room = room - (int)strlen(rest);
    if ((int)strlen(host) > host_room && settings->label != NULL) {
        host[strcspn(host, ".")] = '\0';
    }
    dlocki_tool_shorten_host(host, host_room > HOST_LEAST ? (size_t)host_room : HOST_LEAST);

    bool is_cut = snprintf(label, (size_t)room + 1, "%s%s", host, rest) > room;
    if (is_cut && settings->label != NULL) {
        memcpy(label + room - strlen(dots), dots, sizeof dots);
    }
    memcpy(label + strlen(label), suffix, strlen(suffix) + 1);

    for (char *c = label; *c != '\0'; c++) {
        if (*c < ' ' || *c > '~') {
            *c = '?';
        }
    }
}

long label_local_pid(const char *text)
{
    size_t length = strcspn(text, ":");
    char host[257] = "";
    gethostname(host, sizeof host - 1);

    if (strlen(host) > length) {
        host[strcspn(host, ".")] = '\0';
    }
    dlocki_tool_shorten_host(host, length > HOST_LEAST ? length : HOST_LEAST);

    bool is_local = strlen(host) == length && memcmp(host, text, length) == 0;
    if (!is_local || text[length] != ':') {
        return 0;
    }
    return strtol(text + length + 1, NULL, 10);
}
