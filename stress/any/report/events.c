#include "stress/any/report/events.h"

#include "stress/any/memory.h"

#include <string.h>

enum {
    CONTEXT = 6,   /* routine events that are shown on each side of another event, per server */
    WIDTH = 80     /* of what the server replied */
};

const char *actor_of(const struct event *event)
{
    static const char *const workers[WORKERS] = {"A", "B", "C", "D"};
    switch (event->kind) {
    case PROXY_FORWARDED:
    case PROXY_PASSED:
    case PROXY_DELIVERED:
    case PROXY_HELD_BACK:
    case PROXY_ARRIVED:
    case PROXY_STRUCK:
        return "proxy";
    case SERVER_RAN:
    case SERVER_REPLIED:
    case SERVER_EXPIRED:
    case SERVER_HAS:
    case SERVER_FULL:
    case SERVER_FORGOT:
    case SERVER_EMPTIED:
        return "server";
    case STORY_FAULT:
    case STORY_STEP:
        return "story";
    default:
        return workers[event->worker];
    }
}

bool is_notable(const struct run *run, size_t index)
{
    const struct event *event = &run->timeline.events[index];
    bool notable = !event->routine;
    for (int rule = 0; rule < RULES; rule++) {
        notable = notable || breach_cites(&run->ruling.breaches[rule], event);
    }
    return notable;
}

static bool is_shown(const struct run *run, size_t index)
{
    size_t context = CONTEXT * (size_t)run->timeline.servers;
    bool shown = index < context || index + context >= run->timeline.count;
    for (size_t i = index - context; !shown && i <= index + context; i++) {
        shown = is_notable(run, i);
    }
    return shown;
}

void print_event(FILE *out, const struct run *run, const struct event *event)
{
    int width = event->kind == SERVER_REPLIED ? WIDTH : TEXT_MAX;
    fprintf(out, "%8.3f  %-6s %.*s%s\n", in_seconds(event->time), actor_of(event), width,
            event->text, (int)strlen(event->text) > width ? "..." : "");
    for (int rule = 0; rule < RULES; rule++) {
        const struct breach *breach = &run->ruling.breaches[rule];
        if (breach->event == event) {
            fprintf(out, "%8s  JUDGE  %s: %s\n", "==>", judge_rules[rule].name, breach->text);
        }
        if (breach->event == event && *breach->facts != '\0') {
            fprintf(out, "%17s%s\n", "", breach->facts);
        }
    }
}

void print_events(FILE *out, const struct run *run, size_t count)
{
    size_t hidden = 0;
    for (size_t i = 0; i < count; i++) {
        if (!is_shown(run, i)) {
            hidden++;
            continue;
        }
        if (hidden > 0) {
            fprintf(out, "%17s(%zu more)\n", "", hidden);
        }
        hidden = 0;
        print_event(out, run, &run->timeline.events[i]);
    }
}

void print_heading(FILE *out, const struct run *run)
{
    fprintf(out, "%s, with a lease of %.3f s%s:\n", run->story->name,
            in_seconds(run->timeline.lease),
            run->timeline.has_used_victim ? ", and an A that has served earlier runs" : "");
}

void print_remedy(FILE *out, const struct breach *breach)
{
    if (breach->remedy != NULL) {
        fprintf(out, "usual remedy: %s\n", breach->remedy);
    }
}

char *timeline_text(const struct run *run, size_t count)
{
    struct text text;
    print_heading(text_open(&text), run);
    print_events(text.out, run, count);
    for (int rule = 0; rule < RULES; rule++) {
        print_remedy(text.out, &run->ruling.breaches[rule]);
    }
    return text_close(&text);
}
