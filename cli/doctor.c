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
    report->config = config;
    report->mute = false;
    config.on_event = on_event;
    config.user = report;
    report->server.factory = dlock_open(url, &config, &report->server.error);
    return report->server.factory != NULL;
}

/* False: nothing was printed, and report->server.error says why. */
static bool check_all(struct report *report)
{
    struct server *server = &report->server;
    char key[DLOCK_KEY_MAX + 1];
    report->setup = library_setup(server->factory);
    if (report->setup.quorum > 0) {
        return check_quorum(report);
    }
    if (server_read_info(server)) {
        report->in_cluster =
            !report->setup.is_socket && atoi(server_info(server, "cluster_enabled").text) != 0;
    } else {
        report->in_cluster = report->setup.is_cluster;
    }
    if (report->in_cluster && check_cluster(report)) {
        return true;
    }
    make_test_key(report, key);
    if (!accepts_key(report, key)) {
        return false;
    }
    if (report->in_cluster) {
        say(report, LEVEL_WARNING, "cluster",
            "only one node is checked: CLUSTER NODES failed (it needs +cluster|nodes)");
    }
    check_locks(report, key);
    check_server(report);
    return true;
}

int examine_server(const struct settings *settings)
{
    struct report report = {.settings = settings};
    bool examined =
        visit(&report, settings->url, (dlock_config){.host = NULL}) && check_all(&report);
    dlock_close(report.server.factory);
    free(report.url);
    if (!examined) {
        complain("%s", report.server.error.text);
        return status_of(settings, report.server.error.code);
    }
    fputs(settings->json ? "]\n" : "", stdout);
    return (int)report.worst;
}
