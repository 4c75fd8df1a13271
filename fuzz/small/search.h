/* A line of scan.lua, as the cursor and as a finding. */
#ifndef FUZZ_SMALL_SEARCH_H
#define FUZZ_SMALL_SEARCH_H

#include "fuzz/small/plain.h"

static inline void search_cursor_check(dlocki_search *search, const char *text)
{
    const size_t length = strlen(text);
    const dlocki_text reply = {.bytes = (char *)text, .size = length + 2, .length = length};
    const bool is_offer = plain_begins(text, "offer");
    const bool is_cursor = length >= 1 && length <= 43 && strspn(text, "0123456789x") == length;

    dlocki_scan scan = {0};
    FUZZ_CHECK(dlocki_scan_read(search, &reply, &scan) == (is_cursor || is_offer));
    FUZZ_CHECK(scan.is_untouched == is_offer && (!is_cursor || strcmp(scan.cursor, text) == 0));

    const dlocki_text cut_off = {.bytes = (char *)text, .size = length + 1, .length = length};
    FUZZ_CHECK(!dlocki_scan_read(search, &cut_off, &scan));
}

/* A server may send more probes than it was asked for. */
static inline void search_surplus_check(dlocki_search *search, const char *text)
{
    for (int i = 0; i < DLOCKI_SHARD_PROBES; i++) {
        FUZZ_CHECK(dlocki_finding_read(search, dlocki_part_of(text)));
    }
    FUZZ_CHECK(search->probe_count == DLOCKI_SHARD_PROBES);
}

static inline void search_finding_check(dlocki_search *search, const char *text)
{
    char *key = fuzz_copy("", 0, strlen(text));
    const long length = plain_decode(text + 1, key);
    const bool has_key = strchr("kp", text[0]) != NULL && length >= 1 && length <= DLOCK_KEY_MAX;
    const int64_t hides = text[0] == 'h' ? expected_number(plain_input(text + 1), 2) : -1;

    FUZZ_CHECK(dlocki_finding_read(search, dlocki_part_of(text)) == (has_key || hides >= 0));
    FUZZ_CHECK(search->key_count == (has_key && text[0] == 'k'));
    FUZZ_CHECK(search->probe_count == (has_key && text[0] == 'p'));
    if (has_key) {
        const dlocki_found_key *got = text[0] == 'k' ? search->keys : search->probes;
        FUZZ_CHECK(got->length == (size_t)length && memcmp(got->bytes, key, got->length) == 0);
    }
    free(key);
    if (search->probe_count > 0) {
        search_surplus_check(search, text);
    }

    /* Hidden keys cause a warning, and a refusal if the user has asked for them. */
    search->why = (dlock_error){.code = DLOCK_OK};
    search->probe_count = 0;
    dlocki_gaps_mention(search);
    FUZZ_CHECK((search->why.text[0] != 0) == (hides > 0));
    FUZZ_CHECK(dlocki_gaps_check(search) == (hides != 2));
}

static inline void search_try(const char *text)
{
    dlocki_found_key key;
    dlocki_search search = {.keys = &key, .key_room = 1};
    search_cursor_check(&search, text);
    if (text[0] != 0) {
        search_finding_check(&search, text);
    }
}

#endif /* FUZZ_SMALL_SEARCH_H */
