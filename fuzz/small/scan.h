/* Numbers, percent codes and classes of characters, compared with the C library. */
#ifndef FUZZ_SMALL_SCAN_H
#define FUZZ_SMALL_SCAN_H

#include "fuzz/small/plain.h"

static inline void scan_byte_check(char byte)
{
    const char text[] = {byte, 0};
    const int code = (uint8_t)byte;
    FUZZ_CHECK(dlocki_lower(byte) == (char)tolower(code));
    FUZZ_CHECK(dlocki_hex_value(byte) == (isxdigit(code) ? strtol(text, NULL, 16) : -1));
    FUZZ_CHECK(dlocki_skip(dlocki_part_of(text), "-") == text + (isalnum(code) || code == '-'));
    FUZZ_CHECK(dlocki_is_blank(byte) == (strspn(text, " \t\r\n") == 1));
    FUZZ_CHECK(dlocki_is_client_name(text) == (code == 0 || isgraph(code)));
}

static inline void scan_number_check(const char *text)
{
    const int64_t want = expected_number(plain_input(text), PLAIN_EXACT);
    int64_t got = -1;
    if (want < 0) {
        FUZZ_CHECK(!dlocki_number(dlocki_part_of(text), PLAIN_EXACT, &got));
    } else {
        FUZZ_CHECK(dlocki_number(dlocki_part_of(text), want, &got) && got == want);
        FUZZ_CHECK(!dlocki_number(dlocki_part_of(text), want - 1, &got));
    }

    const long long number = strtoll(text, NULL, 10);
    char digits[2][24] = {"", ""};
    FUZZ_CHECK((int)dlocki_digits(number, digits[0]) == snprintf(digits[1], 24, "%lld", number));
    FUZZ_CHECK(strcmp(digits[0], digits[1]) == 0);
}

static inline void scan_copy_check(const char *text)
{
    const dlocki_part part = dlocki_part_of(text);
    const size_t size = strlen(text) + 1;
    char *want = fuzz_copy("", 0, size);
    char *got = fuzz_copy("", 0, size);

    const long wanted = plain_decode(text, want);
    size_t length = 0;
    FUZZ_CHECK(dlocki_decode(part, false, got, size, &length) == (wanted >= 0));
    if (wanted > 0) {
        FUZZ_CHECK(length == (size_t)wanted && memcmp(got, want, length) == 0);
        FUZZ_CHECK(dlocki_decode_text(part, false, got, length + 1) == (strlen(want) == length));
        FUZZ_CHECK(!dlocki_decode_text(part, false, got, length));
    }

    expected_text(want, size, plain_input(text));
    dlocki_part_print(part, got, size);
    FUZZ_CHECK(strcmp(got, want) == 0);
    free(got);
    free(want);
}

static inline void scan_try(const char *text)
{
    scan_byte_check(text[0]);
    scan_number_check(text);
    scan_copy_check(text);

    const dlocki_part part = dlocki_part_of(text);
    const char *last = strrchr(text, ':');
    FUZZ_CHECK(dlocki_find(part, ':', false) == text + strcspn(text, ":"));
    FUZZ_CHECK(dlocki_find(part, ':', true) == (last != NULL ? last : part.to));
    FUZZ_CHECK(dlocki_contains(part, ":/") == (strstr(text, ":/") != NULL));
    FUZZ_CHECK(dlocki_is_owner(text, strlen(text)) == expected_is_owner(plain_input(text)));
}

#endif /* FUZZ_SMALL_SCAN_H */
