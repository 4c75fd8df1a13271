/* See label.h. */
#include "label.h"

#include "describe.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

const char *job_name(const struct settings *settings)
{
    if (settings->label != NULL) {
        return settings->label;
    }
    const char *command = settings->command != NULL ? settings->command[0] : "dlock hold";
    const char *slash = strrchr(command, '/');
    return slash != NULL ? slash + 1 : command;
}

/* A label that is too long loses the end of the job's name first: host and pid are enough to find
 * the holder. Returns the length that the whole label would have. */
static int print_label(char *label, int room, const char *host, const char *job)
{
    char process[24];
    int length = snprintf(process, sizeof process, ":%ld", (long)getpid());
    return snprintf(label, (size_t)room + 1, "%.*s%s %s", room - length, host, process, job);
}

/* The user has chosen this text, so the host's domain makes room for it, and dots show a cut. */
static void shorten_chosen_label(char *label, int room, char *host, const char *text)
{
    static const char dots[] = "...";
    host[strcspn(host, ".")] = '\0';
    if (print_label(label, room, host, text) > room) {
        char *cut = label + room - strlen(dots);
        if (memchr(label, ' ', (size_t)(cut - label)) != NULL) {   /* the pid must stay whole */
            memcpy(cut, dots, sizeof dots);
        }
    }
}

void write_label(char label[LABEL_MAX + 1], const struct settings *settings, const char *suffix)
{
    int room = LABEL_MAX - (int)strlen(suffix);
    char host[LABEL_MAX + 1] = "";
    gethostname(host, sizeof host - 1);
    if (print_label(label, room, host, job_name(settings)) > room && settings->label != NULL) {
        shorten_chosen_label(label, room, host, settings->label);
    }
    if (describe_label(label).finished) {   /* only `suffix` may say that */
        *strrchr(label, '(') = '[';
        *strrchr(label, ')') = ']';
    }
    memcpy(label + strlen(label), suffix, strlen(suffix) + 1);
    for (char *c = label; *c != '\0'; c++) {
        if (*c < ' ' || *c > '~') {
            *c = '?';
        }
    }
}
