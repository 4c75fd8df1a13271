/* The picture of a run, an SVG without anything outside it: processes as rows, who waited and who
 * held as bars, faults, violations in red. If there is a violation, the picture is a close-up of
 * the first one: only its key and the processes involved. Otherwise, of a long run only what is
 * worth a look is drawn: titles name it, in the words of the verdict, and a pointer shows where it
 * is. The file stays below two megabytes. */
#ifndef PICTURE_H
#define PICTURE_H

#include "stress/shared/judge/judge.h"

/* `verdict` is that over this history. False: errno says why. */
bool picture_write(const char *path, const struct history *history, const struct verdict *verdict);

#endif /* PICTURE_H */
