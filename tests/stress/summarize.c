/* For summary.py: writes reports in which every text is the standard input.
 *
 *     summarize JUNIT MARKDOWN CASES
 *
 * The cases take the four outcomes in turn. With 0 cases it only calls summary_begin(). */
#include "stress/shared/program/summary.h"

#include <stdio.h>
#include <stdlib.h>

enum { CASES_MAX = 30000 };

int main(int argc, char **argv)
{
    static char text[1 << 21];
    static struct summary_case cases[CASES_MAX];
    size_t count = argc == 4 ? strtoul(argv[3], NULL, 10) : 0;
    if (argc != 4 || count > CASES_MAX || !summary_begin("summarize", argv[1], argv[2])) {
        return 2;
    }
    text[fread(text, 1, sizeof text - 1, stdin)] = '\0';
    for (size_t i = 0; i < count; i++) {
        cases[i] = (struct summary_case){text, text, (enum outcome)(i % 4), text, text, 0.5};
    }
    struct summary summary = {"summarize", text, text, 2, cases, count};
    return count == 0 || summary_write(&summary, argv[1], argv[2]) ? 0 : 1;
}
