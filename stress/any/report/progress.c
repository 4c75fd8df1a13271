#include "stress/any/report/progress.h"

enum {
    SECOND = 1000000,
    MINUTE = 60 * SECOND,
    SAMPLE_MIN = 10 * SECOND,   /* an earlier estimate would be a guess */
    LONG_TIME = 3 * MINUTE,
    LINE_WIDTH = 70   /* on a terminal, a line must cover the one before it */
};

/* Stories and the sweep differ in pace, so only the last one or two minutes count. */
static void follow_pace(struct progress *progress, struct progress_mark now)
{
    if (progress->shown_at == 0) {
        progress->shown_at = now.time;
        progress->older = progress->newer = now;
    }
    if (now.time - progress->newer.time >= MINUTE && now.finished > progress->newer.finished) {
        progress->older = progress->newer;
        progress->newer = now;
    }
}

/* 0 if it is unknown. */
static int64_t time_left(const struct progress *progress, struct progress_mark now, int planned)
{
    int64_t elapsed = now.time - progress->older.time;
    int done = now.finished - progress->older.finished;
    return done > 0 && elapsed >= SAMPLE_MIN ? elapsed / done * (planned - now.finished) : 0;
}

static void print_line(const struct progress *progress, int finished, int planned, int64_t left)
{
    FILE *out = progress->out;
    int width = fprintf(out, "%d of %d planned runs are done", finished, planned);
    if (left >= MINUTE) {
        width += fprintf(out, "; about %d min left", (int)((left + MINUTE / 2) / MINUTE));
    } else if (left > 0) {
        width += fprintf(out, "; less than 1 min left");
    }

    if (progress->is_terminal) {
        fprintf(out, "%*s\r", LINE_WIDTH - width, "");
    } else {
        fputc('\n', out);
    }
}

void progress_show(struct progress *progress, int64_t now, int finished, int planned)
{
    const struct progress_mark mark = {now, finished};
    follow_pace(progress, mark);
    if (now - progress->shown_at < (progress->is_terminal ? SECOND / 5 : 20 * SECOND)) {
        return;
    }

    int64_t left = time_left(progress, mark, planned);
    if (left >= LONG_TIME && progress->may_advise) {
        fputs("For a quicker but less thorough test, --scenario stories leaves out the sweep.\n",
              progress->out);
        progress->may_advise = false;
    }
    print_line(progress, finished, planned, left);
    progress->shown_at = now;
}
