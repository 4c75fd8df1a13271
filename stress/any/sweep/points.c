/* A point's signature has the kind of call, the exchange before it in that call, its own shape, the
 * type of its reply, and what the client did next. So the rounds of a polling loop are one point,
 * and a reply from which the client draws a new conclusion is a new one. */
#include "stress/any/sweep/points.h"

#include "stress/any/story/steps.h"

#include <stdio.h>
#include <string.h>

enum { EXCHANGES_MAX = 400 };

/* A request and its reply. A notification has no request, and a lost request has no reply. */
struct exchange {
    const char *call;
    const char *shape;
    const char *type;   /* NULL = it has no reply       */
    const char *next;   /* a shape, an answer, or ""    */
    const struct exchange *before;   /* in the same call, or NULL */
    int request_number;   /* among those of its shape; 0 = it was not observed */
    int reply_number;
};

struct trace {
    struct exchange exchanges[EXCHANGES_MAX];
    int count;
    const char *call;
    struct exchange *last;   /* of that call, or NULL */
    bool is_observed;
};

/* ------------------------------------------------------------------------------------ the trace */

static int number_for(const struct trace *trace, const char *shape, bool is_reply)
{
    int number = 1;
    for (const struct exchange *each = trace->exchanges; each < trace->exchanges + trace->count;
         each++) {
        bool counts = (is_reply ? each->reply_number : each->request_number) > 0;
        number += counts && strcmp(each->shape, shape) == 0;
    }
    return trace->is_observed ? number : 0;
}

static struct exchange *add_exchange(struct trace *trace, const char *shape)
{
    struct exchange *exchange = &trace->exchanges[trace->count++];
    *exchange =
        (struct exchange){.call = trace->call, .shape = shape, .next = "", .before = trace->last};
    if (trace->last != NULL) {
        trace->last->next = shape;
    }
    trace->last = exchange;
    return exchange;
}

static void add_request(struct trace *trace, const struct event *event)
{
    int number = number_for(trace, event->shape, false);
    add_exchange(trace, event->shape)->request_number = number;
}

static void add_reply(struct trace *trace, const struct event *event)
{
    int number = number_for(trace, event->shape, true);
    struct exchange *exchange = NULL;
    for (struct exchange *each = trace->exchanges; each < trace->exchanges + trace->count; each++) {
        bool fits = each->type == NULL && strcmp(each->shape, event->shape) == 0;
        exchange = fits ? each : exchange;
    }

    exchange = exchange != NULL ? exchange : add_exchange(trace, event->shape);
    exchange->type = event->type;
    exchange->reply_number = number;
}

static void begin_call(struct trace *trace, const char *call)
{
    trace->call = call;
    trace->last = NULL;
}

/* What follows an acquire without a call, such as a renewal, is a path of its own. */
static void add_answer(struct trace *trace, const struct event *event)
{
    const char *answer = event->kind == SAID_ACQUIRED ? "acquired" : "answered";
    if (trace->last != NULL) {
        trace->last->next = event->kind == SAID_BUSY ? "busy" : answer;
    }
    bool holds = event->kind == SAID_ACQUIRED || event->kind == SAID_YES;
    begin_call(trace, holds ? "holding" : "idle");
}

static void add_event(struct trace *trace, const struct event *event, int server)
{
    static const char *const calls[] = {
        [ASKED_ACQUIRE] = "acquire", [ASKED_RELEASE] = "release", [ASKED_HELD] = "held"};
    bool is_traffic = event->server == server && *event->shape != '\0';
    if (event->kind <= ASKED_HELD) {
        begin_call(trace, calls[event->kind]);
    } else if (event->kind >= SAID_ACQUIRED && event->kind <= SAID_OTHER) {
        add_answer(trace, event);
    } else if (is_traffic && event->kind == SERVER_REPLIED) {
        add_reply(trace, event);
    } else if (is_traffic) {
        add_request(trace, event);
    }
}

static bool is_step(const struct event *event, const char *text)
{
    return event->kind == STORY_STEP && strcmp(event->text, text) == 0;
}

static void read_trace(struct trace *trace, const struct timeline *timeline)
{
    for (size_t i = 0; i < timeline->count && trace->count < EXCHANGES_MAX; i++) {
        const struct event *event = &timeline->events[i];
        if (is_step(event, OBSERVATION_ENDS)) {
            return;
        }

        trace->is_observed = trace->is_observed || is_step(event, OBSERVATION_BEGINS);
        if (event->worker == VICTIM) {
            add_event(trace, event, timeline->servers - 1);
        }
    }
}

/* ----------------------------------------------------------------------------------- the points */

static const char *type_of(const struct exchange *exchange)
{
    return exchange->type != NULL ? exchange->type : "";
}

/* The next round of a loop, or a request that is sent again because it got no reply. */
static bool is_repetition(const struct exchange *exchange)
{
    const struct exchange *before = exchange->before;
    return before != NULL && strcmp(before->shape, exchange->shape) == 0 &&
           (before->type == NULL || strcmp(before->type, type_of(exchange)) == 0);
}

/* The observation has ended in the middle of a loop, whose earlier rounds are whole. */
static bool is_cut_short(const struct trace *trace, const struct exchange *exchange)
{
    bool is_last = exchange == trace->last;
    return is_last && (exchange->request_number > 1 || exchange->reply_number > 1);
}

static struct point point_of(const struct exchange *exchange, bool is_reply)
{
    struct point point = {.is_reply = is_reply};
    snprintf(point.aim.shape, SHAPE_MAX, "%s", exchange->shape);
    point.aim.number = is_reply ? exchange->reply_number : exchange->request_number;

    const struct exchange *before = is_repetition(exchange) ? NULL : exchange->before;
    bool next_counts = is_reply || strcmp(exchange->next, "acquired") == 0;
    bool loops = strcmp(exchange->next, exchange->shape) == 0;
    snprintf(point.signature, SIGNATURE_MAX, "%c %s %s%s %s%s %s", is_reply ? '<' : '>',
             exchange->call, before != NULL ? before->shape : "",
             before != NULL ? type_of(before) : "", exchange->shape, type_of(exchange),
             next_counts && !loops ? exchange->next : "");
    return point;
}

void points_visit(const struct timeline *timeline, point_visitor *visit, void *user)
{
    struct trace trace = {.call = "idle"};
    read_trace(&trace, timeline);

    for (const struct exchange *each = trace.exchanges; each < trace.exchanges + trace.count;
         each++) {
        for (int is_reply = 0; is_reply < 2 && !is_cut_short(&trace, each); is_reply++) {
            struct point point = point_of(each, is_reply);
            if (point.aim.number > 0) {
                visit(user, &point);
            }
        }
    }
}

int64_t points_timeout(const struct timeline *timeline)
{
    const struct event *delay = NULL;
    bool is_observed = false;
    for (const struct event *each = timeline->events; each < timeline->events + timeline->count;
         each++) {
        if (is_step(each, OBSERVATION_ENDS)) {
            break;
        }
        if (is_observed && delay != NULL && event_is_deed_of(each, VICTIM)) {
            return each->time - delay->time;
        }
        delay = delay == NULL && each->kind == PROXY_STRUCK ? each : delay;
        is_observed = is_observed || is_step(each, OBSERVATION_BEGINS);
    }
    return 0;
}
