#include "stress/any/sweep/strikes.h"

#include "stress/shared/program/program.h"

#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

enum { PARTS_MAX = 7, SCRIPT_MAX = 2000 };

const struct situation situations[] = {
    {"sweep-free", "Tests each request that takes a free lock.", ACQUIRES, "",
     "A starts to acquire", "A acquires; 0.05 leases pass", ""},

    {"sweep-release", "Tests each request of a release, up to the delete.", RELEASES, "A acquires",
     "A starts to release", "A answers; 0.1 leases pass", ""},

    {"sweep-hold", "Tests each request that a holder sends by itself, such as a renewal.", HOLDS,
     "A acquires", "", "1.1 leases pass", ""},

    {"sweep-check", "Tests each request with which a holder checks its lock.", CHECKS, "A acquires",
     "A starts to check its lock", "A answers", ""},

    {"sweep-busy", "Tests each request of a worker that finds the lock held.", ACQUIRES,
     "C acquires", "A starts to acquire", "A tries; 0.2 leases pass", "C releases"},

    {"sweep-handover", "Tests each request of a waiter whose turn comes.", ACQUIRES,
     "C acquires; A tries; A pauses between attempts", "C releases first", "A acquires", ""},

    {"sweep-dead", "Tests each request that takes over from a dead holder.", ACQUIRES,
     "C acquires; C is killed; 1.1 leases pass", "A starts to acquire", "A acquires", ""},

    {"sweep-again", "Tests each request of a worker that has held the lock before.", ACQUIRES,
     "A acquires; A releases", "A starts to acquire", "A acquires", ""},

    {0},
};

/* clang-format off */
#define REFUSED_WITH(name, error) \
    {name, false, REFUSAL_##error, "refused with " #error, "", \
     {{ANY_ACTIVITY, "alone gone"}, {RELEASES, "self reuse"}, {HOLDS, "renew"}}}

const struct fault faults[] = {
    {"delay-request", false, REFUSAL_NONE, "delayed", "",
     {{ANY_ACTIVITY, "try half late gone"}, {HOLDS, "quit quit-try renew-gone"}}},
    {"stray-request", false, REFUSAL_NONE, NULL, "",
     {{ANY_ACTIVITY, "alone self late reuse"}, {ACQUIRES | HOLDS, "finish"}, {ACQUIRES, "keep"},
      {HOLDS, "quit"}}},
    {"lose-request", false, REFUSAL_NONE, "lost", "",
     {{ANY_ACTIVITY, "alone gone"}, {RELEASES, "self reuse"}, {HOLDS | RELEASES, "renew"}}},
    REFUSED_WITH("noscript", NOSCRIPT),
    REFUSED_WITH("oom", OOM),
    REFUSED_WITH("readonly", READONLY),
    REFUSED_WITH("busy", BUSY),
    REFUSED_WITH("loading", LOADING),

    {"delay-reply", true, REFUSAL_NONE, "delayed", "",
     {{ANY_ACTIVITY, "try half late gone"}, {HOLDS, "quit quit-try"}}},
    {"lose-reply", true, REFUSAL_NONE, "lost", "",
     {{ANY_ACTIVITY, "alone try late gone reuse"}, {RELEASES, "self"},
      {ACQUIRES | HOLDS, "finish"}, {ANY_ACTIVITY, "renew"}}},
    {"half-reply", true, REFUSAL_NONE, "cut in half", "", {{ANY_ACTIVITY, "alone"}}},
    {"stop", true, REFUSAL_NONE, "delayed", "A is stopped while it waits",
     {{ANY_ACTIVITY, "late gone"}}},
    {"kill", true, REFUSAL_NONE, "delayed", "A is killed", {{ANY_ACTIVITY, "next"}}},
    {0},
};
/* clang-format on */

/* What happens between the hit and the end of the fault. */
static const struct meanwhile {
    const char *name;   /* if it ends with "-", a number of milliseconds follows */
    bool holds_back;    /* A's further requests */
    const char *steps;
    const char *in_next_hold;   /* if it is not NULL, A begins a new hold, and these steps follow */
} meanwhiles[] = {
    {"alone", false, OBSERVATION_BEGINS "; A goes on", NULL},
    {"self", false, "", ""},
    {"finish", false, "A acquires again; A's faults end; 0.1 leases pass; A releases", NULL},
    {"keep", false, "A acquires again", NULL},
    {"next", false, "", NULL},
    {"try", true, "B tries", NULL},
    {"half", false, "0.5 leases pass", NULL},
    {"late", true, "1.1 leases pass; B acquires", NULL},
    {"gone", true, "B takes over; B releases", NULL},
    {"quit", false, "A starts to release; A goes on", NULL},
    {"quit-try", false, "A starts to release; A goes on; B tries", NULL},
    {"pause-", false, "", NULL},
    {"late-", true, "B acquires", NULL},
    {"reuse", false, "A goes on; A uses the lock again", NULL},
    {AFTER_TIMEOUT "reuse-", false, "A goes on; A uses the lock again", NULL},
    {AFTER_TIMEOUT "alone-", false, "A goes on", NULL},
    {"renew", false, "0.1 leases pass", "A should renew; A releases"},
    {"renew-gone", true, "B takes over; B releases; A's faults end; 0.1 leases pass",
     "A should renew; A releases"},
    {0},
};

/* ------------------------------------------------------------------------------- reading a name */

struct strike {
    const char *request;
    const struct fault *fault;
};

struct choices {
    const struct situation *situation;
    bool is_bare;
    struct strike strikes[2];
    int strike_count;
    const struct meanwhile *meanwhile;
    long pause_ms;
};

const struct situation *strikes_situation(const char *name)
{
    size_t length = strcspn(name, "/");
    for (const struct situation *each = situations; each->name != NULL; each++) {
        if (strlen(each->name) == length && strncmp(each->name, name, length) == 0) {
            return each;
        }
    }
    return NULL;
}

static bool has_part(const char *text, const char *separator, const char *part)
{
    while (text != NULL && *text != '\0') {
        size_t length = strcspn(text, separator);
        if (length == strlen(part) && strncmp(text, part, length) == 0) {
            return true;
        }
        text += length + (text[length] != '\0');
    }
    return false;
}

bool list_has(const char *list, const char *name)
{
    return has_part(list, ",", name);
}

const struct fault *strikes_fault(const char *name)
{
    for (const struct fault *each = faults; each->name != NULL; each++) {
        if (strcmp(each->name, name) == 0) {
            return each;
        }
    }
    return NULL;
}

const struct fault *strikes_last_fault(const char *name)
{
    char copy[2 * TEXT_MAX];
    snprintf(copy, sizeof copy, "%s", strcmp(name, TIMEOUT_RUN) == 0 ? TIMEOUT_FAULT : name);

    const struct fault *last = NULL;
    for (char *rest = copy; rest != NULL;) {
        const struct fault *fault = strikes_fault(strsep(&rest, "/"));
        last = fault != NULL ? fault : last;
    }
    return last;
}

bool strikes_has_fault_in(const char *name, const char *list)
{
    name = strcmp(name, TIMEOUT_RUN) == 0 ? TIMEOUT_FAULT : name;
    for (const struct fault *each = faults; each->name != NULL; each++) {
        if (list_has(list, each->name) && has_part(name, "/", each->name)) {
            return true;
        }
    }
    return false;
}

static bool read_strike(struct strike *strike, const char *request, const char *fault)
{
    struct aim aim;
    const char *end = aim_parse(request, &aim);
    *strike = (struct strike){request, strikes_fault(fault)};
    return end != NULL && *end == '\0' && strike->fault != NULL;
}

static bool read_meanwhile(struct choices *choices, const char *text)
{
    for (const struct meanwhile *each = meanwhiles; each->name != NULL; each++) {
        size_t length = strlen(each->name);
        char *end = NULL;
        choices->meanwhile = each;
        if (each->name[length - 1] == '-' && strncmp(text, each->name, length) == 0) {
            choices->pause_ms = strtol(text + length, &end, 10);
            return choices->pause_ms > 0 && *end == '\0';
        }
        if (strcmp(text, each->name) == 0) {
            return true;
        }
    }
    return false;
}

/* `text` is what follows the situation. The choices point into it. */
static bool read_choices(struct choices *choices, char *text)
{
    const char *parts[PARTS_MAX];
    int count = 0;
    while (text != NULL && count < PARTS_MAX) {
        parts[count++] = strsep(&text, "/");
    }

    choices->is_bare = count > 0 && strcmp(parts[0], "bare") == 0;
    int next = choices->is_bare;
    if (count - next != 3 && count - next != 5) {
        return false;
    }
    for (; next + 1 < count; next += 2) {
        if (!read_strike(&choices->strikes[choices->strike_count++], parts[next],
                         parts[next + 1])) {
            return false;
        }
    }
    return read_meanwhile(choices, parts[next]);
}

/* ------------------------------------------------------------------------------ writing a story */

__attribute__((format(printf, 2, 3))) static void add(char *script, const char *format, ...)
{
    size_t length = strlen(script);
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(script + length, SCRIPT_MAX - length, format, arguments);
    va_end(arguments);

    length = strlen(script);
    snprintf(script + length, SCRIPT_MAX - length, ";");
}

static void add_trap(char *script, const struct strike *strike)
{
    const struct fault *fault = strike->fault;
    if (fault->trap == NULL) {
        add(script, "A's request %s will outlive its connection", strike->request);
    } else {
        add(script, "A's %s %s will be %s", fault->is_for_replies ? "reply to" : "request",
            strike->request, fault->trap);
    }
}

/* A begins a new hold, which the old request can meet. */
static const char *steps_of_self(const struct situation *situation)
{
    switch (situation->activity) {
    case RELEASES:
        return "A acquires again";
    case HOLDS:
    case CHECKS:
        return "A releases; A acquires";
    default:
        return "A acquires again; A releases; A acquires";
    }
}

static void add_meanwhile(char *script, const struct choices *choices)
{
    const struct situation *situation = choices->situation;
    const struct meanwhile *meanwhile = choices->meanwhile;
    bool is_observed = strcmp(meanwhile->name, OBSERVED_MEANWHILE) == 0;
    if (meanwhile->holds_back) {
        add(script, "A's requests are held back");
    }
    if (!is_observed) {
        add(script, "%s", situation->vacate);
    }
    if (strncmp(meanwhile->name, AFTER_TIMEOUT, strlen(AFTER_TIMEOUT)) == 0) {
        add(script, "the lease is at least %.3f seconds", 2 * (double)choices->pause_ms / 1000);
    }
    if (choices->pause_ms > 0) {
        add(script, "%.3f seconds pass", (double)choices->pause_ms / 1000);
    }

    add(script, "%s", meanwhile->steps);
    if (meanwhile->in_next_hold != NULL) {
        add(script, "%s; %s", steps_of_self(situation), meanwhile->in_next_hold);
    }
    if (is_observed && situation->activity == HOLDS) {
        add(script, "0.4 leases pass");   /* a holder has no call that could end */
    }
}

static void add_strikes(char *script, const struct choices *choices)
{
    const struct situation *situation = choices->situation;
    if (choices->is_bare) {
        add(script, "the minority runs out of memory");
    }
    add(script, "%s", situation->before);

    for (int i = 0; i < choices->strike_count; i++) {
        add_trap(script, &choices->strikes[i]);
        if (choices->is_bare) {
            add(script, "A's fault is only at the last server");
        }
        add(script, "%s; the fault hits A", i == 0 ? situation->start : "");
        add(script, "%s", choices->strikes[i].fault->then);
    }

    if (choices->is_bare) {
        add(script, "the minority recovers");
    }
    add_meanwhile(script, choices);
}

bool strikes_load(struct story *story, const char *name)
{
    const struct situation *situation = strikes_situation(name);
    struct choices choices = {.situation = situation};
    char script[SCRIPT_MAX] = "";
    char rest[TEXT_MAX];
    snprintf(rest, sizeof rest, "%s", name + strlen(situation->name) + 1);

    if (strcmp(name, TIMEOUT_RUN) == 0) {
        add(script, "A's next reply will be delayed; A starts to acquire; the fault hits A");
        add(script, OBSERVATION_BEGINS "; A may time out within " TIMEOUT_SOUGHT);
    } else if (strcmp(name, RENEWAL_RUN) == 0) {
        add(script, "A acquires; A may renew; A releases");
    } else if (strcmp(rest, "observe") == 0) {
        add(script, "%s; " OBSERVATION_BEGINS, situation->before);
        add(script, "%s; %s", situation->start, situation->observed);
    } else if (read_choices(&choices, rest)) {
        add_strikes(script, &choices);
    } else {
        complain("\"%s\" is not a run of the sweep; its name is SITUATION/REQUEST/FAULT/MEANWHILE",
                 name);
        return false;
    }

    add(script, OBSERVATION_ENDS);
    return story_compose(story, name, script);
}
