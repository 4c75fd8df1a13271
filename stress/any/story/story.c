#include "stress/any/story/story.h"

#include "stress/any/story/scenarios.h"
#include "stress/shared/program/program.h"

#include <ctype.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

enum { LEASES_MAX = 1000, FILE_MAX = 16384 };

/* These functions return the text after the placeholder, or NULL if it does not match. */
static const char *match_worker(const char *text, struct step *step)
{
    static const char holder[] = "the holder";
    if (strncmp(text, holder, strlen(holder)) == 0) {
        step->worker = THE_HOLDER;
        return text + strlen(holder);
    }
    step->worker = *text - worker_letter(0);
    return step->worker >= 0 && step->worker < LAST_WORKER ? text + 1 : NULL;
}

static const char *match_servers(const char *text, struct step *step)
{
    static const char numbered[] = "server ";
    static const struct {
        const char *name;
        int servers;
    } groups[] = {{"the server", ALL_SERVERS},
                  {"the minority", THE_MINORITY},
                  {"the majority", THE_MAJORITY},
                  {"the last server", THE_LAST_SERVER}};
    for (size_t i = 0; i < sizeof groups / sizeof groups[0]; i++) {
        if (strncmp(text, groups[i].name, strlen(groups[i].name)) == 0) {
            step->servers = groups[i].servers;
            return text + strlen(groups[i].name);
        }
    }
    if (strncmp(text, numbered, strlen(numbered)) != 0) {
        return NULL;
    }
    text += strlen(numbered);
    step->servers = *text - '0';
    return step->servers >= 1 && step->servers <= SERVERS_MAX ? text + 1 : NULL;
}

static const char *match_number(const char *text, struct step *step)
{
    char *end;
    step->leases = strtod(text, &end);
    return isdigit((unsigned char)*text) && step->leases <= LEASES_MAX ? end : NULL;
}

static const char *match_error(const char *text, struct step *step)
{
    for (int refusal = REFUSAL_NONE + 1; refusal < REFUSALS; refusal++) {
        size_t length = strlen(refusal_names[refusal]);
        if (strncmp(text, refusal_names[refusal], length) == 0) {
            step->aim.refusal = (enum refusal)refusal;
            return text + length;
        }
    }
    return NULL;
}

static bool match(struct step *step)
{
    const char *text = step->text;
    step->worker = NO_WORKER;
    step->servers = ALL_SERVERS;
    step->aim = (struct aim){0};
    for (const char *pattern = step->phrase->pattern; *pattern != '\0' && text != NULL; pattern++) {
        if (*pattern == 'W') {
            text = match_worker(text, step);
        } else if (*pattern == 'S') {
            text = match_servers(text, step);
        } else if (*pattern == 'N') {
            text = match_number(text, step);
        } else if (*pattern == 'R') {
            text = aim_parse(text, &step->aim);
        } else if (*pattern == 'E') {
            text = match_error(text, step);
        } else {
            text = *text == *pattern ? text + 1 : NULL;
        }
    }
    return text != NULL && *text == '\0';
}

static bool add_step(struct story *story, const char *text, int length, int line)
{
    if (story->count == STEPS_MAX) {
        complain("%s:%d: a story can have %d steps at most", story->name, line, STEPS_MAX);
        return false;
    }
    struct step *step = &story->steps[story->count++];
    if (length >= (int)sizeof step->text) {
        complain("%s:%d: a step can have %zu characters at most", story->name, line,
                 sizeof step->text - 1);
        return false;
    }
    snprintf(step->text, sizeof step->text, "%.*s", length, text);
    for (step->phrase = phrases; step->phrase->pattern != NULL; step->phrase++) {
        if (match(step)) {
            story->traits |= step->phrase->traits;
            if ((step->phrase->traits & NEEDS_LONG_LEASE) != 0) {
                story->least_lease = (int64_t)(step->leases * (double)step->phrase->unit);
            }
            if (step->servers != ALL_SERVERS) {
                story->servers = MAX(story->servers, MAX(step->servers, QUORUM_MIN));
            }
            for (int i = 0; i < LAST_WORKER; i++) {
                story->cast[i] |= step->worker == i || (story->traits & NEEDS_ALL) != 0 ||
                                  (i < 2 && (story->traits & NEEDS_TWO) != 0);
            }
            return true;
        }
    }
    complain("%s:%d: unknown step \"%s\"; --steps lists all steps", story->name, line, step->text);
    return false;
}

/* A line ends with LF, CR LF, or CR alone. Returns 0 if no line ends here. */
static size_t line_end_length(const char *text)
{
    return strncmp(text, "\r\n", 2) == 0 ? 2 : *text == '\r' || *text == '\n';
}

/* A step ends with its line or with a semicolon. A comment runs from # to the end of the line. */
static bool parse(struct story *story, const char *text)
{
    for (int line = 1; *text != '\0';) {
        text += strspn(text, " \t;");
        const char *end = text + strcspn(text, ";#\r\n");
        int length = (int)(end - text);
        while (length > 0 && isspace((unsigned char)text[length - 1])) {
            length--;
        }
        if (length > 0 && !add_step(story, text, length, line)) {
            return false;
        }
        text = *end == '#' ? end + strcspn(end, "\r\n") : end;
        line += line_end_length(text) > 0;
        text += line_end_length(text);
    }
    if (story->count == 0) {
        complain("%s: the story has no steps", story->name);
    }
    return story->count > 0;
}

static bool parse_file(struct story *story)
{
    char text[FILE_MAX + 1] = "";
    FILE *file = fopen(story->name, "r");
    size_t length = file != NULL ? fread(text, 1, sizeof text, file) : 0;
    int error = file == NULL || ferror(file) != 0 ? errno : length > FILE_MAX ? EFBIG : 0;
    if (file != NULL) {
        fclose(file);
    }
    if (error != 0) {
        complain("\"%s\" is neither a scenario of --list nor a readable story: %s", story->name,
                 strerror(error));
        return false;
    }
    if (strlen(text) < length) {
        complain("%s: byte %zu is a NUL; save the story as ASCII or UTF-8", story->name,
                 strlen(text) + 1);
        return false;
    }
    return parse(story, text);
}

bool story_load(struct story *story, const char *name)
{
    *story = (struct story){.cast[LAST_WORKER] = true};
    snprintf(story->name, sizeof story->name, "%s", name);
    for (const struct scenario *each = scenarios; each->name != NULL; each++) {
        if (strcmp(each->name, name) == 0) {
            return parse(story, each->story);
        }
    }
    story->is_from_file = true;
    return parse_file(story);
}

bool story_compose(struct story *story, const char *name, const char *text)
{
    *story = (struct story){.cast[LAST_WORKER] = true};
    snprintf(story->name, sizeof story->name, "%s", name);
    return parse(story, text);
}
