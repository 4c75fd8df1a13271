/* Lets a seed state what the library must do after its replies. Two kinds of lines in a dialogue:
 *
 *     > WORDS   all that the library has done since the last such line
 *     "TEXT     the error of the last call contains this text
 *
 * The words are:
 *
 *     +1=m0     it opens connection 1, to the host m0
 *     1:Ia      it sends these commands there: see fuzz/wire/exchanges.h
 *     -1        it closes that connection
 *     200ms     this time passes before the next word
 *     OK        a call ends with this code
 *     waiting   on_event gets this event, or `mute`; the statistics check the other events
 *     (ERR x)   it has kept this error for the command to show
 *
 * A mutation makes such statements false. So they, and the lines with ?, count only if the last
 * line is % and the checksum of the other lines. fuzz/replay.c always checks an unchanged seed, and
 * prints what the library did, or the right checksum. */
#ifndef FUZZ_TRANSCRIPT_H
#define FUZZ_TRANSCRIPT_H

#include "fuzz/wire/exchanges.h"

#include <stdarg.h>

enum { TRANSCRIPT_MAX = 512, TRANSCRIPT_SUM_LINE = sizeof "%0123456789abcdef\n" - 1 };

/* Only fuzz/replay.c defines this. */
extern bool fuzz_is_unchanged __attribute__((weak));

struct transcript {
    bool is_checked;
    bool needs_sum;
    bool has_right_sum;
    char sum_line[TRANSCRIPT_SUM_LINE + 1];
    int false_lines;
    int64_t noted_at;
    dlock_error error;   /* of the last call */
    char words[TRANSCRIPT_MAX];
};

/* Removes the checksum from the input. */
static FUZZ_PLAIN void transcript_begin(struct transcript *transcript, struct fuzz_input *input,
                                        int64_t now)
{
    const char *text = (const char *)input->at;
    const size_t length = input->left > TRANSCRIPT_SUM_LINE ? input->left - TRANSCRIPT_SUM_LINE : 0;
    transcript->needs_sum = length > 0 && text[length - 1] == '\n' && text[length] == '%';
    if (transcript->needs_sum) {
        input->left = length;
    }

    snprintf(transcript->sum_line, sizeof transcript->sum_line, "%%%016" PRIx64 "\n",
             exchange_key(text, input->left));
    /* memcmp would teach the fuzzer the checksum. */
    transcript->has_right_sum =
        transcript->needs_sum &&
        fuzz_find(text + length, TRANSCRIPT_SUM_LINE, transcript->sum_line) != NULL;

    const bool is_replayed = &fuzz_is_unchanged != NULL && fuzz_is_unchanged;
    transcript->is_checked = transcript->has_right_sum || is_replayed;
    transcript->noted_at = now;
}

static inline __attribute__((format(printf, 3, 4))) void
transcript_add(struct transcript *transcript, int64_t now, const char *format, ...)
{
    if (!transcript->is_checked) {
        return;
    }

    const int64_t passed_ms = now - transcript->noted_at;
    transcript->noted_at = now;
    if (passed_ms > 0) {
        transcript_add(transcript, now, " %" PRId64 "ms", passed_ms);
    }

    const size_t length = strlen(transcript->words);
    va_list values;
    va_start(values, format);
    (void)vsnprintf(transcript->words + length, TRANSCRIPT_MAX - length, format, values);
    va_end(values);
}

static inline void transcript_add_result(struct transcript *transcript, int64_t now,
                                         const dlock_error *error)
{
#define TRANSCRIPT_NAME(code, ...) #code,
    static const char *const names[] = {DLOCK_CODES(TRANSCRIPT_NAME)};

    transcript->error = *error;
    transcript_add(transcript, now, " %s", names[error->code]);
}

/* Checks a line with > or ". The dialogue goes on, so that one run shows all false lines. */
static inline void transcript_compare(struct transcript *transcript, struct fuzz_input line)
{
    if (!transcript->is_checked) {
        return;
    }

    const bool is_about_error = fuzz_byte(&line) == '"';
    char *stated = fuzz_copy(line.at, line.left, 1);
    const char *actual = is_about_error ? transcript->error.text : transcript->words;
    const bool is_true =
        is_about_error ? strstr(actual, stated) != NULL : strcmp(actual, stated) == 0;
    if (!is_true) {
        fprintf(stderr, "the seed states:%s\nthe library did:%s\n", stated, actual);
        transcript->false_lines++;
    }
    free(stated);

    transcript->needs_sum = true;
    if (!is_about_error) {
        FUZZ_CHECK(strlen(actual) + 1 < TRANSCRIPT_MAX);
        transcript->words[0] = 0;
    }
}

/* `rest` is what the limit on calls has left of the input. */
static inline void transcript_end(const struct transcript *transcript, struct fuzz_input rest)
{
    if (!transcript->is_checked || !transcript->needs_sum) {
        return;
    }
    FUZZ_CHECK(transcript->false_lines == 0 && rest.left == 0);

    if (!transcript->has_right_sum) {
        fprintf(stderr, "the seed's last line must be %s", transcript->sum_line);
        FUZZ_CHECK(transcript->has_right_sum);
    }
}

#endif /* FUZZ_TRANSCRIPT_H */
