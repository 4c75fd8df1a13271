/* A mode of fuzz/wire.c that calls the small parsers directly. In a factory they work on a piece of
 * a larger buffer, where a step too far does no visible harm. Here each piece is a block of its
 * own, and its limit is put right where the input needs it.
 *
 * Each line is a VALUE as in fuzz/wire/dialogue.h. It is read as a reply, and as text. After "#="
 * the text is also cut short at each byte; after "#-" it is not. */
#ifndef FUZZ_PIECES_H
#define FUZZ_PIECES_H

#include "fuzz/wire/dialogue_calls.h"

enum {
    PIECES_LINES = 4,
    PIECES_DEPTH = 4,    /* hiredis allocates memory for each level of arrays */
    PIECES_CUTS = 128,   /* a text is also tried with up to this many bytes missing at its end */
    PIECES_ROOM = 2 * DIALOGUE_INPUT
};

enum pieces_form { PIECES_TEXT, PIECES_NAMES, PIECES_MAP, PIECES_FORMS };

/* Copies a reply into a buffer of this size, and returns the length of the copy. */
static size_t pieces_copy(const struct dialogue *world, enum pieces_form form, size_t size)
{
    dlocki_text copy = {fuzz_copy("", 0, size), size, 0, NULL};
    copy.sift = form == PIECES_NAMES ? dlocki_names_sift : NULL;
    dlocki_reply reply;
    void *parsed = NULL;
    redisReader *reader = dlocki_reader_open(&reply);
    FUZZ_CHECK(reader != NULL && dlocki_reader_feed(reader, world->said, world->length));
    reply.copy = &copy;
    reply.is_long = true;
    reply.is_map = form == PIECES_MAP;
    fuzz_block_add(&reply, sizeof reply);
    (void)redisReaderGetReply(reader, &parsed);
    FUZZ_CHECK(parsed == NULL || world->depth <= PIECES_DEPTH);
    fuzz_unwatch(&reply, sizeof reply);
    FUZZ_CHECK(copy.length < size && copy.bytes[copy.length] == 0);
    bool is_map = form == PIECES_MAP && world->said[0] == '*';   /* a string is copied as it is */
    FUZZ_CHECK(!is_map || strlen(copy.bytes) == copy.length);
    dlocki_reader_close(reader);
    free(copy.bytes);
    return copy.length;
}

/* Tries the sizes around the one that just fits, and the smallest ones. */
static void pieces_reply(const struct dialogue *world)
{
    for (enum pieces_form form = 0; form < PIECES_FORMS; form++) {
        size_t length = pieces_copy(world, form, PIECES_ROOM);
        for (size_t size = 1; size <= length + 2 && length > 0; size++) {
            size = size > 2 && size + 1 < length ? length - 1 : size;
            (void)pieces_copy(world, form, size);
        }
    }
}

/* Writes the part into buffers that just fit, and that are too small. */
static void pieces_write(dlocki_part part)
{
    size_t length = dlocki_length(part);
    for (size_t size = length > 2 ? length - 2 : 1; size <= length + 1; size++) {
        char *to = fuzz_copy("", 0, size);
        size_t written = 0;
        (void)dlocki_decode(part, false, to, size, &written);
        (void)dlocki_decode_text(part, false, to, size);
        (void)dlocki_decode_text(part, true, to, size);
        FUZZ_CHECK(written <= size && to[size - 1] == 0);
        dlocki_part_print(part, to, size);
        free(to);
    }
}

/* The parsers that must not read outside of the part. */
static void pieces_read(dlocki_part part)
{
    const size_t length = dlocki_length(part);
    dlocki_heading heading;
    dlock_client client;
    dlocki_part rest = part;
    dlocki_part word;
    int64_t number = 0;
    FUZZ_CHECK(!dlocki_number(part, 65535, &number) || (number >= 0 && number <= 65535));
    (void)dlocki_is_coded(part);
    (void)dlocki_match(part, "pool_size");
    (void)dlocki_skip(part, " ");
    (void)dlocki_unpadded(part);
    (void)dlocki_is_owner(part.from, length);
    (void)dlocki_label_ends(part.from, length, ' ');
    (void)dlocki_key_slot(part.from, length);
    (void)dlocki_word_cut(&rest, &word);
    rest = part;
    dlocki_url_trim(&rest);
    rest = part;
    if (dlocki_heading_read(&rest, &heading)) {
        dialogue_info_check(&heading.info);
    }
    for (int waits = 0; waits < 2; waits++) {
        FUZZ_CHECK(!dlocki_client_read(part, waits, &client) ||
                   fuzz_is_printable(client.label, sizeof client.label));
    }
}

/* The parsers of strings, which must not read past the NUL. */
static void pieces_string(const char *text, size_t length)
{
    dlocki_message message = {0};
    dlocki_verdict verdict = {0};
    dlocki_judge_payload(text, length, &message);
    dlocki_judge_error(text, &verdict);
}

static void pieces_text(struct fuzz_input line, size_t most_cut)
{
    for (size_t cut = 0; cut <= line.left && cut <= most_cut; cut++) {
        size_t length = line.left - cut;
        char *bytes = fuzz_copy(line.at, length, 0);
        char *text = fuzz_copy(line.at, length, length > 0 ? 1 : 2);
        const char *from = bytes + (length == 0);   /* even an empty copy has one byte */
        const dlocki_part part = {from, from + length};
        pieces_read(part);
        pieces_string(text, length);
        if (cut < 4) {
            pieces_write(part);
        }
        free(text);
        free(bytes);
    }
}

static void pieces_try(struct fuzz_input input)
{
    struct dialogue world = {.said = dialogue_said};
    const size_t most_cut = *input.at == '=' ? PIECES_CUTS : 0;
    (void)fuzz_until(&input, '\n');
    for (int i = 0; i < PIECES_LINES && input.left > 0; i++) {
        struct fuzz_input line = fuzz_until(&input, '\n');
        pieces_text(line, most_cut);
        world.length = 0;
        world.depth = 0;
        dialogue_value(&world, &line, 0);
        pieces_reply(&world);
    }
}

#endif /* FUZZ_PIECES_H */
