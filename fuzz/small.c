/* Calls one parser without a conversation, and compares all its results with a model. The first
 * letter of the first line selects the parser. Each has a file in fuzz/small/.
 *
 * The rest of the input is one text, a text on each line, or the dice for cases: see fuzz/dice.h.
 * It may have repetitions: see fuzz_expand. */
#ifndef FUZZ_IS_LINKED
#define DLOCK_STATIC   /* so that the compiler can skip most of the library */
#endif
#define DLOCKI_TOOL   /* for fuzz/small/answers.h and clients.h */
#include "fuzz/shared/edges.h"
#include "fuzz/shared/quarantine.h"
#include "fuzz/small/answers.h"
#include "fuzz/small/clients.h"
#include "fuzz/small/cluster.h"
#include "fuzz/small/copy.h"
#include "fuzz/small/electors.h"
#include "fuzz/small/error.h"
#include "fuzz/small/failover.h"
#include "fuzz/small/info.h"
#include "fuzz/small/late.h"
#include "fuzz/small/message.h"
#include "fuzz/small/replica_rule.h"
#include "fuzz/small/replication_info.h"
#include "fuzz/small/scan.h"
#include "fuzz/small/scout.h"
#include "fuzz/small/search.h"
#include "fuzz/small/sentinel.h"
#include "fuzz/small/slip.h"
#include "fuzz/small/types.h"
#include "fuzz/small/url.h"
#include "fuzz/small/verdict.h"
#include "fuzz/small/votes.h"

static const struct parser {
    char letter;
    char separator;   /* of its texts */
    void (*try_text)(const char *text);
    void (*try_case)(void);
} parsers[] = {
    {'t', '\n', scan_try, NULL},      /* text     */
    {'m', '\n', message_try, NULL},   /* message  */
    {'h', '\n', clients_try, NULL},   /* holders  */
    {'k', '\n', search_try, NULL},    /* keys     */
    {'i', 0, info_try, NULL},         /* info     */
    {'p', 0, replication_try, NULL},       /* presence */
    {'e', 0, NULL, error_case},       /* error    */
    {'v', 0, NULL, verdict_case},     /* verdict  */
    {'y', 0, NULL, types_case},       /* types    */
    {'r', 0, NULL, copy_case},        /* reply    */
    {'c', 0, NULL, cluster_case},     /* cluster  */
    {'s', 0, NULL, sentinel_case},    /* sentinel */
    {'a', 0, NULL, answers_case},     /* answers  */
    {'b', 0, NULL, votes_case},       /* ballot   */
    {'q', 0, NULL, electors_case},    /* quorum   */
    {'d', 0, NULL, rule_case},        /* decision */
    {'n', 0, NULL, scout_case},       /* new      */
    {'l', 0, NULL, late_case},        /* late     */
    {'f', 0, NULL, failover_case},    /* failover */
    {'u', 0, NULL, url_case},         /* url      */
    {'w', 0, NULL, slip_case},        /* wrong    */
};

static void texts_try(const struct parser *parser, struct fuzz_input input)
{
    enum { TEXTS_MAX = 32 };
    const struct fuzz_input all = fuzz_expand(input, 4096);
    input = all;

    for (int i = 0; i < TEXTS_MAX && input.left > 0; i++) {
        const struct fuzz_input part = fuzz_until(&input, parser->separator);
        char *text = fuzz_copy(part.at, part.left, 1);
        parser->try_text(text);
        free(text);
    }
    free((void *)all.at);
}

size_t LLVMFuzzerCustomMutator(uint8_t *data, size_t size, size_t most, unsigned seed)
{
    struct edges_text text = {EDGES_TEXT, data, size};
    return edges_mutate(&text, most, seed) ? text.size : LLVMFuzzerMutate(data, size, most);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct fuzz_input input = {data, size};
    struct fuzz_input first = fuzz_until(&input, '\n');
    const char letter = (char)fuzz_byte(&first);

    for (size_t i = 0; i < sizeof parsers / sizeof *parsers; i++) {
        if (parsers[i].letter != letter) {
            continue;
        }
        if (parsers[i].try_case != NULL) {
            dice_run(input, parsers[i].try_case);
        } else {
            texts_try(&parsers[i], input);
        }
    }
    return 0;
}
