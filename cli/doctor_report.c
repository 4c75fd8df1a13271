/* Prints the doctor's findings, and opens the server that they are about. */
#include "doctor.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static const char *const levels[] = {"ok", "warning", "problem"};

/* A server's text must not control the terminal. */
static void make_printable(char *text)
{
    for (char *c = text; *c != '\0'; c++) {
        if (*c < ' ' || *c > '~') {
            *c = '?';
        }
    }
}

void say(struct report *report, enum level level, const char *subject, const char *format, ...)
{
    char *name = report->name.text;
    char text[1024];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    make_printable(text);
    make_printable(name);
    if (report->settings->json) {
        printf("%s{\"level\": \"%s\", \"check\": \"%s\", \"text\": ", report->began ? ",\n " : "[",
               levels[level], subject);
        print_json_string(text);
        if (name[0] != '\0') {
            fputs(", \"server\": ", stdout);
            print_json_string(name);
        }
        putchar('}');
    } else {
        printf("%-8s %-12s %s%s%s\n", levels[level], subject, name, name[0] != '\0' ? ": " : "",
               text);
    }
    report->began = true;
    report->worst = level > report->worst ? level : report->worst;
}

static void on_event(const dlock_event *event, void *user)
{
    struct report *report = user;
    report->mute = report->mute || event->kind == DLOCK_EVENT_MUTE;
}

bool visit(struct report *report, const char *url, dlock_config config)
{
    dlock_close(report->server.factory);
    free(report->url);
    report->url = allocated(strdup(url));
    /* A single server of a quorum may have no TLS: library_quorum_server decides for those. */
    config.tls_insecure |= url == report->settings->url && report->settings->insecure;
    report->config = config;
    report->mute = false;
    config.on_event = on_event;
    config.user = report;
    report->server.factory = dlock_open(url, &config, &report->server.error);
    return report->server.factory != NULL;
}
