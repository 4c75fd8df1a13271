#include "stress/shared/program/summary.h"

#include "stress/shared/program/program.h"

#include <ctype.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { OUTCOMES = OUTCOME_ERROR + 1 };

/* GitHub drops a step's summary if it exceeds 1 MiB. These limits leave room for three reports,
 * even if escaping makes each text five times as long. */
enum {
    INLINE_MAX = 400,            /* bytes of a name or a message                      */
    DETAILS_MAX = 16 * 1024,
    FAILURES_END = 100 * 1024,   /* no failure starts after this offset in the report */
    TABLES_END = 200 * 1024
};

static const struct {
    const char *word;
    const char *element;   /* in JUnit */
} outcomes[OUTCOMES] = {
    [OUTCOME_PASSED] = {"passed", NULL},
    [OUTCOME_FAILED] = {"failed", "failure"},
    [OUTCOME_SKIPPED] = {"skipped", "skipped"},
    [OUTCOME_ERROR] = {"not proven", "error"},
};

static bool has_text(const char *text)
{
    return text != NULL && *text != '\0';
}

static size_t count_outcome(const struct summary *summary, enum outcome outcome)
{
    size_t count = 0;
    for (size_t i = 0; i < summary->count; i++) {
        count += summary->cases[i].outcome == outcome;
    }
    return count;
}

/* ----------------------------------------------------------------------------------- characters */

/* False for what XML forbids, and for controls, including those that break or reorder a line. */
static bool is_printable(uint32_t code)
{
    static const uint32_t ranges[][2] = {
        {0, 0x1f},        {0x7f, 0x9f},     {0x2028, 0x202e},       {0x2066, 0x2069},
        {0xd800, 0xdfff}, {0xfffe, 0xffff}, {0x110000, UINT32_MAX},
    };
    for (size_t i = 0; i < sizeof ranges / sizeof *ranges; i++) {
        if (code >= ranges[i][0] && code <= ranges[i][1]) {
            return false;
        }
    }
    return true;
}

/* The length of the printable UTF-8 character that the text starts with, or 0. */
static size_t character_length(const char *text, const char *end)
{
    static const uint32_t smallest[] = {0, 0, 0x80, 0x800, 0x10000};
    uint32_t code = (unsigned char)*text;
    size_t length = code < 0x80 ? 1 : code < 0xe0 ? 2 : code < 0xf0 ? 3 : 4;
    if ((code & 0xc0) == 0x80 || code >= 0xf8 || length > (size_t)(end - text)) {
        return 0;
    }
    code &= length == 1 ? 0x7fU : 0x7fU >> length;
    for (size_t i = 1; i < length; i++) {
        if (((unsigned char)text[i] & 0xc0) != 0x80) {
            return 0;
        }
        code = code << 6 | ((unsigned char)text[i] & 0x3f);
    }
    return code >= smallest[length] && is_printable(code) ? length : 0;
}

/* Writes one character, or one unprintable byte as \xNN. Returns the rest of the text. */
static const char *put_character(FILE *out, const char *text, const char *end)
{
    size_t length = character_length(text, end);
    if (length == 0) {
        fprintf(out, "\\x%02x", (unsigned char)*text);
        return text + 1;
    }
    fwrite(text, 1, length, out);
    return text + length;
}

/* ---------------------------------------------------------------------------------------- JUnit */

static void xml_part(FILE *out, const char *text, const char *end)
{
    while (text < end) {
        if (strchr("<>&\"\t", *text) != NULL) {
            fprintf(out, "&#%d;", *text++);
        } else if (*text == '\n') {
            fputc(*text++, out);
        } else {
            text = put_character(out, text, end);
        }
    }
}

static void xml_text(FILE *out, const char *text)
{
    xml_part(out, text, text + strlen(text));
}

static void xml_attribute(FILE *out, const char *name, const char *value)
{
    if (value != NULL) {
        fprintf(out, " %s=\"", name);
        xml_text(out, value);
        fputc('"', out);
    }
}

static void xml_output(FILE *out, const char *line, const char *details)
{
    if (has_text(line) || has_text(details)) {
        fputs("<system-out>", out);
        xml_text(out, line != NULL ? line : "");
        fputs(has_text(line) && has_text(details) ? "\n" : "", out);
        xml_text(out, details != NULL ? details : "");
        fputs("</system-out>", out);
    }
}

static void junit_case(FILE *out, const struct summary_case *each)
{
    const char *element = outcomes[each->outcome].element;
    fputs("<testcase", out);
    xml_attribute(out, "classname", each->group);
    xml_attribute(out, "name", each->name);
    fprintf(out, " time=\"%.3f\">", each->seconds);
    if (element == NULL) {
        xml_output(out, each->message, each->details);
    } else {
        fprintf(out, "<%s", element);
        xml_attribute(out, "message", each->message);
        fputc('>', out);
        xml_text(out, each->details != NULL ? each->details : "");
        fprintf(out, "</%s>", element);
    }
    fputs("</testcase>\n", out);
}

static void junit_report(FILE *out, const struct summary *summary)
{
    fputs("<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<testsuites>\n<testsuite", out);
    xml_attribute(out, "name", summary->program);
    fprintf(out, " tests=\"%zu\" failures=\"%zu\" errors=\"%zu\" skipped=\"%zu\" time=\"%.3f\">\n",
            summary->count, count_outcome(summary, OUTCOME_FAILED),
            count_outcome(summary, OUTCOME_ERROR), count_outcome(summary, OUTCOME_SKIPPED),
            summary->seconds);
    for (size_t i = 0; i < summary->count; i++) {
        junit_case(out, &summary->cases[i]);
    }
    xml_output(out, summary->verdict, summary->details);
    fputs("\n</testsuite>\n</testsuites>\n", out);
}

/* ------------------------------------------------------------------------------------- Markdown */

/* Whether no renderer can find markup or a link in this word. "www." alone becomes a link. */
static bool is_plain(const char *word, const char *end)
{
    for (const char *at = word; at < end; at++) {
        bool last = at + 1 == end;
        bool after_digit = at > word && isdigit((unsigned char)at[-1]);
        bool decimal = *at == '.' && after_digit && !last && isdigit((unsigned char)at[1]);
        bool punctuation = strchr(",;'\"()%/+=?-", *at) != NULL || (last && strchr(".:", *at));
        if (strncmp(at, "www.", 4) == 0 ||
            !(isalnum((unsigned char)*at) || decimal || punctuation)) {
            return false;
        }
    }
    return true;
}

/* Text within a line. Backslashes would not stop GitHub from linking addresses and @names, so each
 * word that is not plain becomes a code span. The two characters that could end the span or the
 * table's cell are written between spans, as entities. */
static void markdown_inline(FILE *out, const char *text)
{
    text = text != NULL ? text : "";
    const char *end = text + strnlen(text, INLINE_MAX);
    while (text < end) {
        const char *stop = text + strcspn(text, " `|");
        stop = stop < end ? stop : end;
        if (stop == text) {
            fprintf(out, *text == ' ' ? "%c" : "&#%d;", *text);
            text++;
            continue;
        }
        const char *quote = is_plain(text, stop) ? "" : "`";
        fputs(quote, out);
        while (text < stop) {
            text = put_character(out, text, stop);
        }
        fputs(quote, out);
    }
    fputs(*end != '\0' ? " ..." : "", out);
}

static void markdown_indented(FILE *out, const char *text, const char *end)
{
    fputs("    ", out);
    while (text < end) {
        if (*text == '\n') {
            fputs(++text < end ? "\n    " : "", out);
        } else if (*text == '\t') {
            fputc(*text++, out);
        } else {
            text = put_character(out, text, end);
        }
    }
    fputc('\n', out);
}

/* An indented code block, because no text can end it. A long text loses its middle: a timeline has
 * its violation at the end. */
static void markdown_block(FILE *out, const char *text)
{
    size_t length = text != NULL ? strlen(text) : 0;
    if (length == 0) {
        return;
    }
    const char *end = text + length;
    fputc('\n', out);
    if (length > DETAILS_MAX) {
        markdown_indented(out, text, text + DETAILS_MAX / 2);
        fprintf(out, "    (%zu bytes are left out)\n", length - DETAILS_MAX);
        text = end - DETAILS_MAX / 2;
    }
    markdown_indented(out, text, end);
}

static void markdown_omitted(FILE *out, size_t count, const char *what)
{
    if (count > 0) {
        fprintf(out, "\nLeft out to limit the size: %zu more %s.\n", count, what);
    }
}

static void markdown_failures(FILE *out, const struct summary *summary, enum outcome outcome)
{
    size_t left = count_outcome(summary, outcome);
    for (size_t i = 0; i < summary->count && ftell(out) < FAILURES_END; i++) {
        const struct summary_case *each = &summary->cases[i];
        if (each->outcome == outcome) {
            fputs("\n### ", out);
            markdown_inline(out, each->name);
            fprintf(out, ": %s\n", outcomes[outcome].word);
            if (has_text(each->message)) {
                fputs("\nReason: ", out);   /* at the start of a line, "1." would begin a list */
                markdown_inline(out, each->message);
                fputc('\n', out);
            }
            markdown_block(out, each->details);
            left--;
        }
    }
    markdown_omitted(out, left, outcomes[outcome].word);
}

static void markdown_tables(FILE *out, const struct summary *summary)
{
    const char *group = NULL;
    size_t i = 0;
    for (; i < summary->count && ftell(out) < TABLES_END; i++) {
        const struct summary_case *each = &summary->cases[i];
        bool bad = each->outcome == OUTCOME_FAILED || each->outcome == OUTCOME_ERROR;
        if (group == NULL || strcmp(group, each->group) != 0) {
            group = each->group;
            fputs("\n| ", out);
            markdown_inline(out, group);
            fputs(" | result | note |\n| --- | --- | --- |\n", out);
        }
        fputs("| ", out);
        markdown_inline(out, each->name);
        fprintf(out, bad ? " | **%s** | " : " | %s | ", outcomes[each->outcome].word);
        markdown_inline(out, each->message);
        fputs(" |\n", out);
    }
    markdown_omitted(out, summary->count - i, "rows");
}

static void markdown_report(FILE *out, const struct summary *summary)
{
    fputs("## ", out);
    markdown_inline(out, summary->program);
    fputs(": ", out);
    markdown_inline(out, summary->verdict);
    fputc('\n', out);
    markdown_failures(out, summary, OUTCOME_FAILED);
    markdown_failures(out, summary, OUTCOME_ERROR);
    markdown_tables(out, summary);
    markdown_block(out, summary->details);
    fputc('\n', out);
}

/* ---------------------------------------------------------------------------------------- files */

typedef void formatter(FILE *out, const struct summary *summary);

static bool cannot_write(const char *path)
{
    complain("cannot write %s: %s", *path != '\0' ? path : "\"\"", strerror(errno));
    return false;
}

/* Other commands of the same step may have written to it. */
static bool is_job_summary(const char *path)
{
    const char *job_summary = getenv("GITHUB_STEP_SUMMARY");
    return job_summary != NULL && strcmp(path, job_summary) == 0;
}

static bool store(const char *path, const char *text, size_t length)
{
    bool append = is_job_summary(path);
    FILE *file = fopen(path, append ? "a" : "w");
    if (file == NULL) {
        return false;
    }
    /* The text before ours may lack its last newline. */
    fputs(append && length > 0 ? "\n" : "", file);
    fwrite(text, 1, length, file);
    bool written = ferror(file) == 0;
    return fclose(file) == 0 && written;
}

/* The report is made in memory, where ftell() gives its size even if the file is a pipe. */
static bool write_report(const char *path, formatter *format, const struct summary *summary)
{
    char *text = NULL;
    size_t length = 0;
    if (path == NULL) {
        return true;
    }
    FILE *out = open_memstream(&text, &length);
    if (out == NULL) {
        return cannot_write(path);
    }
    format(out, summary);
    bool good = ferror(out) == 0;
    good = (fclose(out) == 0 && good && store(path, text, length)) || cannot_write(path);
    free(text);
    return good;
}

/* Text in a job summary, a pipe or a terminal cannot be replaced, so these are only checked. */
static bool begin_report(const char *path, formatter *format, const struct summary *summary)
{
    struct stat file;
    if (path == NULL) {
        return true;
    }
    if (is_job_summary(path)) {
        return store(path, "", 0) || cannot_write(path);
    }
    if (stat(path, &file) == 0 && (S_ISFIFO(file.st_mode) || S_ISCHR(file.st_mode))) {
        return access(path, W_OK) == 0 || cannot_write(path);
    }
    return write_report(path, format, summary);
}

static const char no_verdict[] = "the run did not finish";

bool summary_begin(const char *program, const char *junit, const char *markdown)
{
    static const struct summary_case unfinished = {
        .group = "run",
        .name = "the whole run",
        .outcome = OUTCOME_ERROR,
        .message = "the program ended before it wrote its report; see its output",
    };
    struct summary summary = {program, no_verdict, .cases = &unfinished, .count = 1};
    bool good = begin_report(junit, junit_report, &summary);
    return begin_report(markdown, markdown_report, &summary) && good;
}

bool summary_write(const struct summary *summary, const char *junit, const char *markdown)
{
    bool good = write_report(junit, junit_report, summary);
    return write_report(markdown, markdown_report, summary) && good;
}

/* ---------------------------------------------------------------------- a run without a verdict */

void summary_json_string(FILE *out, const char *text)
{
    const char *end = text + strlen(text);
    (void)fputc('"', out);
    while (text < end) {
        if (*text == '"' || *text == '\\' || character_length(text, end) == 0) {
            (void)fprintf(out, "\\u%04x", (unsigned char)*text++);
        } else {
            text = put_character(out, text, end);
        }
    }
    (void)fputc('"', out);
}

static void json_error(FILE *out, const struct summary *summary)
{
    (void)fputs("{\n\"error\": ", out);
    summary_json_string(out, summary->details);
    (void)fputs("\n}\n", out);
}

/* A line that is too long ends at its last blank, if it has one. */
static const char *svg_line_end(const char *text)
{
    enum { COLUMNS = 170 };
    size_t length = strcspn(text, "\n");
    if (length <= COLUMNS) {
        return text + length;
    }

    for (const char *end = text + COLUMNS; end > text; end--) {
        if (*end == ' ') {
            return end;
        }
    }
    return text + COLUMNS;
}

double summary_svg_lines(FILE *out, const char *text, int left, double top)
{
    enum { BASELINE = 10, LINE_HEIGHT = 15 };
    while (*text != '\0') {
        const char *end = svg_line_end(text);
        (void)fprintf(out, "<text x='%d' y='%.1f' font-family='monospace' font-size='12'>", left,
                      top + BASELINE);
        xml_part(out, text, end);
        (void)fputs("</text>\n", out);

        top += LINE_HEIGHT;
        text = end + strspn(end, " \n");
    }
    return top;
}

static void svg_error(FILE *out, const struct summary *summary)
{
    enum { MARGIN = 20, CHARACTER_WIDTH = 8 };
    size_t characters = strlen(summary->verdict) + strlen(summary->details);

    (void)fprintf(out,
                  "<svg xmlns='http://www.w3.org/2000/svg' width='%zu' height='70' "
                  "font-family='monospace' font-size='12'>\n"
                  "<rect width='100%%' height='100%%' fill='#fff'/>\n"
                  "<text x='%d' y='28' font-weight='bold'>%s</text>\n<text x='%d' y='47'>",
                  MARGIN + characters * CHARACTER_WIDTH, MARGIN, summary->verdict, MARGIN);
    xml_text(out, summary->details);
    (void)fputs("</text>\n</svg>\n", out);
}

void summary_abandon(const struct summary_files *files)
{
    const char *why = complaints();
    const struct summary_case run = {"run", "the whole run", OUTCOME_ERROR, why, NULL, 0};
    const struct summary summary = {.program = program_name(),
                                    .verdict = no_verdict,
                                    .details = why,
                                    .cases = &run,
                                    .count = 1};

    (void)summary_write(&summary, files->junit, files->markdown);
    (void)write_report(files->json, json_error, &summary);
    (void)write_report(files->svg, svg_error, &summary);
}
