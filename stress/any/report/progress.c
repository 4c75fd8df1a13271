#include "stress/any/report/progress.h"

enum {
    SECOND = 1000000,
    MINUTE = 60 * SECOND,
    SAMPLE_MIN = 10 * SECOND,   /* an earlier estimate would be a guess */
    LONG_TIME = 3 * MINUTE,
    LINE_WIDTH = 78   /* on a terminal, a line must cover the one before it */
};

enum plan progress_plan(const struct sweep *sweep, int rounds)
{
    if (sweep->open_surveys > 0) {
        return PLAN_LACKS_SWEEP;
    }
    if (sweep->open_paths > 0) {
        return PLAN_MAY_GROW;
    }
    bool is_last_round = rounds == 1 || sweep->pool->round == rounds;
    return is_last_round ? PLAN_IS_WHOLE : PLAN_LACKS_ROUNDS;
}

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

/* Returns its width. Most runs are the sweep's, so a time without them would mislead. */
static int print_estimate(FILE *out, enum plan plan, int64_t left)
{
    static const char *const caveats[] = {
        [PLAN_IS_WHOLE] = "",
        [PLAN_MAY_GROW] = "; the plan may grow",
        [PLAN_LACKS_ROUNDS] = " in this round",
    };
    if (plan == PLAN_LACKS_SWEEP) {
        return fprintf(out, "; the sweep is still to come");
    }
    if (left >= MINUTE) {
        int minutes = (int)((left + MINUTE / 2) / MINUTE);
        return fprintf(out, "; about %d min left%s", minutes, caveats[plan]);
    }
    return left > 0 ? fprintf(out, "; less than 1 min left%s", caveats[plan]) : 0;
}

static void print_line(const struct progress *progress, int finished, int planned, int64_t left)
{
    FILE *out = progress->out;
    int width = fprintf(out, "%d of %d planned runs are done", finished, planned);
    width += print_estimate(out, progress->plan, left);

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
