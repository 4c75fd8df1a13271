/* The result of a stress program for a CI system: as JUnit XML, and as Markdown for a job summary.
 * Texts may hold any bytes. They are escaped, so that they stay text in both formats. */
#ifndef SUMMARY_H
#define SUMMARY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdio.h>

enum outcome {
    OUTCOME_PASSED,
    OUTCOME_FAILED,    /* a rule was broken          */
    OUTCOME_SKIPPED,   /* it was not exercised       */
    OUTCOME_ERROR      /* the test could not be made */
};

/* A test case in JUnit, and a row of its group's table in Markdown. */
struct summary_case {
    const char *group;
    const char *name;
    enum outcome outcome;
    const char *message;   /* one line, or NULL */
    const char *details;   /* any number of lines, or NULL */
    double seconds;
};

struct summary {
    const char *program;
    const char *verdict;   /* one line */
    const char *details;   /* about the whole run: any number of lines, or NULL */
    double seconds;
    const struct summary_case *cases;   /* those of one group follow each other */
    size_t count;
};

/* In both functions, either path may be NULL. They complain and return false if a file cannot be
 * written. A file is replaced, except that Markdown is appended to $GITHUB_STEP_SUMMARY. */

/* Call it before the run. It checks the paths, and replaces old reports with one that says that the
 * run did not finish. A run that is killed therefore leaves no report that passes. */
bool summary_begin(const char *program, const char *junit, const char *markdown);

/* Only the cases decide whether CI shows a failure. If the run was interrupted or proved nothing,
 * add a case with OUTCOME_ERROR. The Markdown is cut to under 300 KiB; the XML is complete. */
bool summary_write(const struct summary *summary, const char *junit, const char *markdown);

/* Paths, or NULL. */
struct summary_files {
    const char *junit;
    const char *markdown;
    const char *json;
    const char *svg;
};

/* For a run that ends without a verdict: writes complaints() into every file. */
void summary_abandon(const struct summary_files *files);

/* Prints any text as a JSON string, with its quotes. */
void summary_json_string(FILE *out, const char *text);

/* Prints any text as lines of an SVG, about 1,250 pixels wide. Returns the y below them. */
double summary_svg_lines(FILE *out, const char *text, int left, double top);

#endif /* SUMMARY_H */
