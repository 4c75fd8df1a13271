#!/bin/sh
# fuzz/shared/edges.h reaches each number and each status of a reply, and leaves the rest as it is.

cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/shell/checks.sh
cat >"$work/edges.c" <<'END'
#include "fuzz/shared/edges.h"

/* Prints each change of the text on one line, with ~ for CR and ; for LF. */
static void changes_print(enum edges_form form, const char *original)
{
    for (unsigned i = 0; i < 8 * EDGES_NUMBERS; i++) {
        const size_t size = strlen(original);
        struct edges_text text = {form, (uint8_t *)fuzz_copy(original, size, EDGES_GROWTH), size};
        FUZZ_CHECK(edges_change(&text, i % 8, i / 8) && text.size <= size + EDGES_GROWTH);

        for (size_t at = 0; at < text.size; at++) {
            const int c = text.bytes[at];
            putchar(c == '\r' ? '~' : c == '\n' ? ';' : c);
        }
        putchar('\n');
        free(text.bytes);
    }
}

int main(void)
{
    changes_print(EDGES_RESP, "+OK\r\n*2\r\n$3\r\ng 7\r\n:-1\r\n");
    changes_print(EDGES_DIALOGUE, "#0\n.99\n17\n=a[:5|+OK]\n=");
    changes_print(EDGES_TEXT, "n1 <<9*x>> 0-5460");
    return 0;
}
END
cc -I. -o "$work/edges" "$work/edges.c" || exit 1
run 60 "$work/edges"
check 'no change outgrows its room' is "$status" 0

makes() { grep -qxF -- "$1" "$out"; }
# keeps START PATTERN: each change of the text with this start matches the pattern.
keeps() { ! grep "^$1" "$out" | grep -qv "$2"; }
most=9223372036854775807

check 'a status becomes another one' makes "+QUEUED~;*2~;\$3~;g 7~;:-1~;"
check 'an integer loses its sign' makes "+OK~;*2~;\$3~;g 7~;:$most~;"
check "a string's length follows its number" makes "+OK~;*2~;\$21~;g $most~;:-1~;"
check 'a length takes edges too' makes "+OK~;*2~;\$-1~;g 7~;:-1~;"
check "a dialogue's reply changes" makes "#0;.99;1$most;=a[:5|+OK];="
check 'a standing reply changes' makes '#0;.99;17;=a[:5|+PONG];='
check "a dialogue's URL, times and connections stay" keeps '#' '^#0;\.99;1'
check 'the end of a range changes' makes 'n1 <<9*x>> 0-65536'
check 'names and repetitions stay' keeps n '^n1 <<9\*x>> '

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
