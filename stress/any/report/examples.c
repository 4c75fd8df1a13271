#include "stress/any/report/examples.h"

#include "stress/any/memory.h"
#include "stress/any/report/events.h"
#include "stress/any/sweep/strikes.h"

#include <string.h>

enum { LINE_WIDTH = 100 };

/* The events of an excerpt: a fixed number, and more for each server. */
enum { EXCERPT_BASE = 20, EXCERPT_PER_SERVER = 6 };

/* ---------------------------------------------------------------------------------- the excerpt */

struct excerpt {
    const struct run *run;
    const struct breach *breach;   /* it has no event if the run is only not proven */
    size_t end;
    bool *chosen;   /* for each event before the end */
    int room;
};

typedef bool event_filter(const struct excerpt *excerpt, const struct event *event);

static bool is_cited(const struct excerpt *excerpt, const struct event *event)
{
    return breach_cites(excerpt->breach, event);
}

/* Unless a step begins or ends a fault, it only announces the command that follows it. */
static bool is_milestone(const struct excerpt *excerpt, const struct event *event)
{
    (void)excerpt;
    if (event->kind == STORY_STEP) {
        return strstr(event->text, "faults end") != NULL || strstr(event->text, "recovers") != NULL;
    }
    return !event->routine;
}

static bool is_write(const struct excerpt *excerpt, const struct event *event)
{
    (void)excerpt;
    return event->effect != EFFECT_NONE;
}

/* On a screen, the server's line stands for the proxy's. */
static bool is_detail(const struct excerpt *excerpt, const struct event *event)
{
    (void)excerpt;
    return event->kind != PROXY_FORWARDED && event->kind != PROXY_PASSED &&
           event->worker != NO_WORKER && !event->is_upkeep;
}

static bool is_of_last_worker(const struct excerpt *excerpt, const struct event *event)
{
    const struct event *last = &excerpt->run->timeline.events[excerpt->end - 1];
    return is_detail(excerpt, event) && event->worker == last->worker;
}

/* Returns false if the event was chosen before, or does not fit. */
static bool choose(struct excerpt *excerpt, size_t index)
{
    if (excerpt->chosen[index] || excerpt->room == 0) {
        return false;
    }
    excerpt->chosen[index] = true;
    excerpt->room--;
    return true;
}

static void choose_last(struct excerpt *excerpt, event_filter *is_wanted, int most)
{
    const struct event *events = excerpt->run->timeline.events;
    for (size_t i = excerpt->end; i > 0 && most > 0; i--) {
        most -= is_wanted(excerpt, &events[i - 1]) && choose(excerpt, i - 1);
    }
}

/* Most bugs are in what a worker does right after its first fault. */
static void choose_reaction(struct excerpt *excerpt, int most)
{
    const struct event *events = excerpt->run->timeline.events;
    size_t hit = 1;
    while (hit < excerpt->end && events[hit].kind != PROXY_STRUCK &&
           events[hit].kind != PROXY_HELD_BACK) {
        hit++;
    }

    for (size_t i = hit - 1; hit < excerpt->end && i < excerpt->end && most > 0; i++) {
        bool is_wanted = i < hit || is_detail(excerpt, &events[i]);
        most -= is_wanted && events[i].worker == events[hit].worker && choose(excerpt, i);
    }
}

static void print_excerpt(FILE *out, const struct run *run, const struct breach *breach, size_t end)
{
    int servers = run->timeline.servers;
    struct excerpt excerpt = {run, breach, end, allocated(calloc(end, sizeof(bool))),
                              EXCERPT_BASE + EXCERPT_PER_SERVER * servers};

    choose_last(&excerpt, is_cited, excerpt.room);
    choose_reaction(&excerpt, 5 + servers);
    choose_last(&excerpt, is_of_last_worker, 2 + 2 * servers);
    choose_last(&excerpt, is_write, 2 * servers);
    choose_last(&excerpt, is_milestone, excerpt.room);
    choose_last(&excerpt, is_write, excerpt.room / 2);
    choose_last(&excerpt, is_detail, excerpt.room);

    for (size_t i = 0; i < end; i++) {
        if (excerpt.chosen[i]) {
            print_event(out, run, &run->timeline.events[i]);
        }
    }
    free(excerpt.chosen);
}

/* ---------------------------------------------------------------------------------- one example */

/* Returns the new column. */
static int print_wrapped(FILE *out, int column, const char *text, int length)
{
    if (column + length + 2 > LINE_WIDTH) {
        column = fprintf(out, "\n%6s", "") - 1;
    }
    return column + fprintf(out, " %.*s", length, text);
}

static void print_story(FILE *out, const struct story *story)
{
    int column = fprintf(out, "story:");
    for (int i = 0; i < story->count; i++) {
        const char *step = story->steps[i].text;
        column = print_wrapped(out, column, step, (int)strlen(step));
        column += fprintf(out, i + 1 < story->count ? ";" : "\n");
    }
}

static char *example_text(const struct run *run, const struct breach *breach, size_t end)
{
    struct text text;
    FILE *out = text_open(&text);
    print_heading(out, run);
    if (!run->story->is_from_file) {   /* such a story can be long, and its user has it */
        print_story(out, run->story);
    }

    print_excerpt(out, run, breach, end);
    if (run->result == NOT_PROVEN) {
        fprintf(out, "not proven: %s\n", run->timeline.why);
    }
    print_remedy(out, breach);
    fprintf(out, "to repeat only this run: --scenario %s\n", run->story->name);
    return text_close(&text);
}

/* A run that passes shows its timeline only on request. */
static char *note_text(const struct run *run, const struct breach *breach, size_t end)
{
    (void)end;
    struct text text;
    fprintf(text_open(&text), "%s.\n  to repeat it: --scenario %s --timelines\n", breach->text,
            run->story->name);
    return text_close(&text);
}

/* The places are names that --skip takes. */
static void add_place(struct example *example, const struct run *run)
{
    const char *name = run->story->name;
    if (run->is_of_sweep) {
        const struct fault *fault = strikes_last_fault(name);
        name = fault != NULL ? fault->name : strikes_situation(name)->name;
    }

    size_t used = strlen(example->places);
    bool fits = used + strlen(name) + 1 < sizeof example->places;
    if (fits && !list_has(example->places, name)) {
        example->places[used] = ',';
        memcpy(example->places + used + 1, name, strlen(name) + 1);
    }
}

static bool is_better(const struct example *offered, const struct example *kept)
{
    if (offered->is_random != kept->is_random) {
        return kept->is_random;
    }
    return offered->steps != kept->steps ? offered->steps < kept->steps
                                         : offered->length < kept->length;
}

typedef char *text_writer(const struct run *run, const struct breach *breach, size_t end);

static void offer(struct example *kept, const struct run *run, const struct breach *breach,
                  text_writer *text_of)
{
    const struct timeline *timeline = &run->timeline;
    size_t end =
        breach->event != NULL ? (size_t)(breach->event - timeline->events) + 1 : timeline->count;

    add_place(kept, run);
    struct example offered = *kept;
    offered.is_random = (run->story->traits & IS_RANDOM) != 0;
    offered.steps = run->story->count;
    offered.length = end;
    if (kept->text == NULL || is_better(&offered, kept)) {
        free(kept->text);
        offered.text = text_of(run, breach, end);
        *kept = offered;
    }
}

/* One event can break two rules. Its timeline is then shown once, for the later rule, which is the
 * more specific. */
void examples_offer(struct examples *examples, const struct run *run, const bool *accepted)
{
    const struct event *shown = NULL;
    for (int rule = RULES - 1; rule >= 0; rule--) {
        const struct breach *breach = &run->ruling.breaches[rule];
        bool fails = judge_rules[rule].weight == WEIGHT_VIOLATION && !accepted[rule];
        if (breach->event != NULL && fails && breach->event != shown) {
            offer(&examples->of_rule[rule], run, breach, example_text);
            shown = breach->event;
        }
        if (breach->event != NULL && judge_rules[rule].weight == WEIGHT_NOTE) {
            offer(&examples->of_note[rule], run, breach, note_text);
        }
    }
    if (run->result == NOT_PROVEN && run->timeline.count > 0) {
        offer(&examples->not_proven, run, &(struct breach){0}, example_text);
    }
}

/* --------------------------------------------------------------------------------- all examples */

static void print_example(const struct example *example, const char *kind, bool has_text)
{
    printf("\n%s", has_text ? example->text : "");

    int column = printf("%s in:", kind);
    for (const char *at = example->places; *at != '\0';) {
        int length = (int)strcspn(++at, ",");
        column = print_wrapped(stdout, column, at, length + (at[length] == ','));
        at += length;
    }
    printf("\n");
}

bool examples_print(const struct examples *examples)
{
    bool one_repeats = false;
    for (int rule = 0; rule < RULES; rule++) {
        one_repeats |= examples->of_rule[rule].text != NULL && !examples->of_rule[rule].is_random;
    }

    bool printed = examples->not_proven.text != NULL;
    if (printed) {
        print_example(&examples->not_proven, "no result", true);
    }
    for (int rule = 0; rule < RULES; rule++) {
        const struct example *example = &examples->of_rule[rule];
        if (example->text != NULL) {
            print_example(example, judge_rules[rule].name, !example->is_random || !one_repeats);
            printed = true;
        }
    }

    if (printed) {
        puts("\nThese are excerpts. The report files and --timelines have longer timelines.");
    }
    return printed;
}

void examples_print_notes(FILE *out, const struct examples *examples, const int *found)
{
    for (int rule = 0; rule < RULES; rule++) {
        if (examples->of_note[rule].text != NULL) {
            fprintf(out, "note %s, in %d %s: %s", judge_rules[rule].name, found[rule],
                    found[rule] == 1 ? "run" : "runs", examples->of_note[rule].text);
        }
    }
}

void examples_free(struct examples *examples)
{
    for (int rule = 0; rule < RULES; rule++) {
        free(examples->of_rule[rule].text);
        free(examples->of_note[rule].text);
    }
    free(examples->not_proven.text);
}
