/* The commands of a dialogue, each with the reply that the library has read for it. A letter stands
 * for the command:
 *
 *     a acquire   e extend   r release   i inspect   b break   o once      the scripts
 *     s scan      c clients  h shard     n run_id    t step_out  x any other script
 *     k mark      w replicas (the count of a plain URL)
 *     L CLIENT LIST          N CLIENT NO-TOUCH       M SENTINEL MYID
 *     u PUBSUB NUMSUB        m SENTINEL MASTER       g SENTINEL GET-MASTER-ADDR-BY-NAME
 *     O CLUSTER NODES        p SENTINEL SENTINELS
 *
 * Any other command has its own first letter, such as H for HELLO and C for CLUSTER SLOTS. */
#ifndef FUZZ_EXCHANGES_H
#define FUZZ_EXCHANGES_H

#include "fuzz/fuzz.h"
#include "fuzz/shared/pairing.h"

enum { EXCHANGES_MAX = 4096, EXCHANGES_TEXT = 32768 };

struct exchange {
    char letter;
    bool is_login;
    int link;       /* that awaits the reply; -1 = none does              */
    uint64_t key;   /* a checksum of a script's key, without the prefix   */
    const char *reply;
    size_t length;  /* 0 = it has no reply                                */
    bool is_listed; /* a listing has passed this reply on to the program  */
};

struct exchanges {
    int count;
    int oldest;        /* no earlier one awaits a reply */
    int of_call;       /* the first of the current call */
    bool is_unsure;    /* they are too many, or a reply was broken off in the middle */
    struct exchange all[EXCHANGES_MAX];   /* last: what is not in use is not cleared */
};

static FUZZ_PLAIN uint64_t exchange_key(const char *bytes, size_t count)
{
    uint64_t sum = count;
    for (size_t i = 0; i < count; i++) {
        sum = (sum + (unsigned char)bytes[i]) * DLOCKI_MIXER;
    }
    return sum;
}

static inline char exchange_letter(const struct fuzz_reply *words)
{
    static const char letters[DLOCKI_SCRIPTS] = {
        [DLOCKI_SCRIPT_ACQUIRE] = 'a',       [DLOCKI_SCRIPT_EXTEND] = 'e',
        [DLOCKI_SCRIPT_RELEASE] = 'r',       [DLOCKI_SCRIPT_INSPECT] = 'i',
        [DLOCKI_SCRIPT_BREAK] = 'b',         [DLOCKI_SCRIPT_ONCE] = 'o',
        [DLOCKI_SCRIPT_SCAN] = 's',          [DLOCKI_SCRIPT_CLIENTS] = 'c',
        [DLOCKI_SCRIPT_SHARD] = 'h',         [DLOCKI_SCRIPT_RUN_ID] = 'n',
        [DLOCKI_SCRIPT_STEP_OUT] = 't',      [DLOCKI_SCRIPT_MARK] = 'k',
        [DLOCKI_SCRIPT_RELEASE_CLAIM] = 'r', [DLOCKI_SCRIPT_REPLICAS] = 'w',
    };

    FUZZ_CHECK(words->texts[0] != NULL);
    if (fuzz_word_is(words, 1, "LIST") || fuzz_word_is(words, 1, "NO-TOUCH") ||
        fuzz_word_is(words, 1, "MYID")) {
        return words->texts[1][0];
    }
    if (fuzz_word_is(words, 1, "NODES")) {
        return 'O';
    }
    if (fuzz_word_is(words, 1, "SENTINELS")) {
        return 'p';
    }
    if (fuzz_word_is(words, 0, "SENTINEL")) {
        return fuzz_word_is(words, 1, "MASTER") ? 'm' : 'g';
    }
    if (fuzz_word_is(words, 0, "PUBSUB")) {
        return 'u';
    }
    if (words->texts[0][0] != 'E') {
        return words->texts[0][0];
    }

    const struct fuzz_script *script = fuzz_script_find(words, fuzz_word_is(words, 0, "EVAL"));
    if (script == NULL || letters[script - fuzz_scripts] == 0) {
        return 'x';
    }
    return letters[script - fuzz_scripts];
}

static inline void exchanges_add(struct exchanges *log, int link, const struct fuzz_reply *words,
                                 char letter, size_t prefix_length)
{
    if (log->count == EXCHANGES_MAX) {
        log->is_unsure = true;
        return;
    }

    struct exchange *added = &log->all[log->count++];
    *added = (struct exchange){.letter = letter, .is_login = pairing_is_login(words), .link = link};
    if (words->lengths[3] > prefix_length) {
        added->key =
            exchange_key(words->texts[3] + prefix_length, words->lengths[3] - prefix_length);
    }
}

/* The oldest command that awaits a reply on this connection, or NULL. */
static FUZZ_PLAIN struct exchange *exchanges_awaiting(struct exchanges *log, int link)
{
    while (log->oldest < log->count && log->all[log->oldest].link < 0) {
        log->oldest++;
    }

    for (int i = log->oldest; i < log->count; i++) {
        if (log->all[i].link == link) {
            return &log->all[i];
        }
    }
    return NULL;
}

/* Ends the wait of that command, with a reply or without. False: there is no such command. */
static inline bool exchanges_end(struct exchanges *log, int link, const char *reply, size_t length)
{
    struct exchange *oldest = exchanges_awaiting(log, link);
    if (oldest == NULL) {
        return false;
    }

    oldest->link = -1;
    oldest->reply = reply;
    oldest->length = length;
    return true;
}

static FUZZ_PLAIN struct pairing exchanges_owed(const struct exchanges *log, int link)
{
    struct pairing owed = {0};
    for (int i = log->oldest; i < log->count; i++) {
        owed.replies += log->all[i].link == link;
        owed.logins += log->all[i].link == link && log->all[i].is_login;
    }
    return owed;
}

/* The current call's last such command that has a reply, or NULL. A `key` of 0 matches any. */
static FUZZ_PLAIN struct exchange *exchanges_last(struct exchanges *log, char letter, uint64_t key)
{
    for (int i = log->count - 1; i >= log->of_call; i--) {
        struct exchange *one = &log->all[i];
        if (one->letter == letter && one->length > 0 && (key == 0 || one->key == key)) {
            return one;
        }
    }
    return NULL;
}

/* The reply that a successful call must have had. */
static inline struct fuzz_reply exchanges_reply(struct exchanges *log, char letter)
{
    const struct exchange *last = exchanges_last(log, letter, 0);
    struct fuzz_reply reply;
    FUZZ_CHECK(last != NULL && fuzz_parse(last->reply, last->length, &reply) > 0);
    return reply;
}

/* The reply as a query returns it: a line for each element, without nils and inner arrays. The
 * text is cut to `most` bytes, and is valid until the next call. */
static FUZZ_PLAIN struct fuzz_input exchange_text(const struct exchange *one, size_t most)
{
    static uint8_t text[EXCHANGES_TEXT];
    const size_t first = one->reply[0] == '*' ? fuzz_line(one->reply, one->length) : 0;
    size_t length = 0;

    for (size_t at = first; at < one->length;) {
        struct fuzz_reply element;
        if (fuzz_element(one->reply + at, one->length - at, &element, 0) > 0) {
            FUZZ_CHECK(length + element.lengths[0] < sizeof text);
            if (at > first) {
                text[length++] = '\n';
            }
            memcpy(text + length, element.texts[0], element.lengths[0]);
            length += element.lengths[0];
        }

        const long used = fuzz_skip(one->reply + at, one->length - at);
        FUZZ_CHECK(used > 0);
        at += (size_t)used;
    }
    return (struct fuzz_input){text, length < most ? length : most};
}

#endif /* FUZZ_EXCHANGES_H */
