/* Compares the texts that a dialogue's calls return with the replies. */
#ifndef FUZZ_DIALOGUE_TEXTS_H
#define FUZZ_DIALOGUE_TEXTS_H

#include "fuzz/wire/dialogue.h"

/* Is `text` the reply to the call's last command with this letter, cut to fit `size`? */
static bool texts_is_reply(struct dialogue *world, char letter, const char *text, size_t size)
{
    const struct exchange *source = exchanges_last(world->log, letter, 0);
    if (source == NULL || source->reply[0] == '-') {
        return false;
    }

    const struct fuzz_input want = exchange_text(source, size - 1);
    return memcmp(text, want.at, want.left) == 0 && text[want.left] == 0;
}

/* The record is read only after a script has confirmed the user's rights. */
static void texts_read_job(struct dialogue *world, dlock_factory *factory, const char *key,
                           dlock_error *error)
{
    char record[24];
    const dlocki_tool_buffer buffer = {record, sizeof record};
    const bool answer = dlocki_tool_read_job(factory, key, "1", buffer, error);
    FUZZ_CHECK(answer == (error->code == DLOCK_OK));

    if (answer && !world->log->is_unsure) {
        const char denial[sizeof record] = "no";
        FUZZ_CHECK(exchanges_last(world->log, 'x', 0) != NULL);
        FUZZ_CHECK(!texts_is_reply(world, 'x', denial, sizeof denial));
        FUZZ_CHECK(texts_is_reply(world, 'o', record, sizeof record));
    }
}

/* An error has the index of the server that it names. A quorum has q0, q1 and q2. */
static void texts_node_check(const dlock_factory *factory, int node, const char *text)
{
    static const char start[] = "The server at q";
    if (factory->quorums == NULL) {
        FUZZ_CHECK(node >= -1 && (node <= 0 || factory->cluster != NULL));
    } else if (fuzz_find(text, strnlen(text, sizeof start - 1), start) != NULL) {
        FUZZ_CHECK(node == text[sizeof start - 1] - '0');
    }
}

/* Checks the members of an error, and the server's text that the library keeps beside it. */
static void texts_error_check(struct dialogue *world, dlock_factory *factory,
                              const dlock_error *error)
{
    texts_node_check(factory, error->node, error->text);
    FUZZ_CHECK(error->os_errno >= 0 && (error->os_errno == 0 || error->code != DLOCK_OK));

    char kept[DLOCKI_TOOL_ERROR_MAX];
    if (dlocki_tool_take_strange_error(factory, kept)) {
        FUZZ_CHECK(memchr(kept, 0, sizeof kept) != NULL);
        transcript_add(&world->transcript, world->now, " (%s)", kept);
    }
}

#endif /* FUZZ_DIALOGUE_TEXTS_H */
