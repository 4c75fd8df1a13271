#include "doctor.h"

#include <stdarg.h>
#include <stdio.h>

static const char *const levels[] = {"ok", "warning", "problem"};

void say(struct report *report, enum level level, const char *subject, const char *format, ...)
{
    char text[1024];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    for (char *c = text; *c != '\0'; c++) {
        if (*c < ' ' || *c > '~') {   /* a server's text must not control the terminal */
            *c = '?';
        }
    }
    if (report->settings->json) {
        printf("%s{\"level\": \"%s\", \"check\": \"%s\", \"text\": ", report->began ? ",\n " : "[",
               levels[level], subject);
        print_json_string(text);
        putchar('}');
    } else {
        printf("%-8s %-12s %s\n", levels[level], subject, text);
    }
    report->began = true;
    report->worst = level > report->worst ? level : report->worst;
}

static void on_event(const dlock_event *event, void *user)
{
    struct report *report = user;
    report->mute = report->mute || event->kind == DLOCK_EVENT_MUTE;
}

int examine_server(const struct settings *settings)
{
    struct report report = {.settings = settings, .url = settings->url};
    dlock_config config = {.on_event = on_event, .user = &report};
    dlock_error error;
    char key[DLOCK_KEY_MAX + 1];
    make_test_key(&report, key);
    dlock_factory *factory = dlock_open(settings->url, &config, &error);
    if (factory == NULL ||
        (!dlock_inspect(factory, key, 0, NULL, &error) && error.code != DLOCK_OK)) {
        dlock_close(factory);
        complain("%s", error.text);
        return status_of(settings, error.code);
    }
    report.server.factory = factory;
    check_locks(&report, key);
    check_server(&report);
    dlock_close(factory);
    fputs(settings->json ? "]\n" : "", stdout);
    return (int)report.worst;
}
