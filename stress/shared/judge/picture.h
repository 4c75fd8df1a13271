/* The picture of a run, an SVG without anything outside it: processes as rows, who waited and who
 * held as bars, faults, violations in red. It has one panel. If there is a violation, that is a
 * close-up of it: only its key and the processes involved. A good run is drawn whole if it is
 * short, and otherwise by a few holds of one key. The title names what is shown, in the words of
 * the verdict, and a pointer shows where it is. The file stays below two megabytes. */
#ifndef PICTURE_H
#define PICTURE_H

#include "stress/shared/judge/judge.h"

/* `verdict` is that over this history. False: errno says why. */
bool picture_write(const char *path, const struct history *history, const struct verdict *verdict);

#endif /* PICTURE_H */
