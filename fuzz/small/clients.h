/* A line of clients.lua. The text is also used as a label, and as the name of a host. */
#ifndef FUZZ_SMALL_CLIENTS_H
#define FUZZ_SMALL_CLIENTS_H

#define DLOCKI_TOOL   /* the command reads these lines too */
#include "fuzz/small/plain.h"

static inline void clients_heading_check(const char *text)
{
    struct expected_lock want = {0};
    dlocki_part rest = dlocki_part_of(text);
    dlocki_heading got;
    const bool is_valid = expected_heading(&want, plain_input(text));
    FUZZ_CHECK(dlocki_heading_read(&rest, &got) == is_valid);

    if (is_valid) {
        expected_info_check(&want.info, &got.info);
        FUZZ_CHECK(got.now_us == want.now_us && got.has_names == want.has_names);

        dlock_client first = {0};
        const dlocki_tool_clients shown = dlocki_tool_read_clients(text, &first);
        FUZZ_CHECK(shown.now_us == want.now_us && shown.has_names == want.has_names);
        FUZZ_CHECK(dlocki_tool_granted_us(&got.info) == 0 || want.info.held);
    }
}

static inline void clients_line_check(const char *text, bool waits)
{
    struct expected_lock want = {0};
    expected_client(&want, plain_input(text), true);

    dlock_client got;
    const bool is_valid = want.holder_count + want.waiter_count == 1;
    FUZZ_CHECK(dlocki_client_read(dlocki_part_of(text + 2), waits, &got) == is_valid);
    FUZZ_CHECK(!is_valid || expected_count(waits ? want.waiters : want.holders, &got, 1) == 1);

    const bool is_sharer = is_valid && !waits;
    FUZZ_CHECK(dlocki_tool_next_sharer(&text, &got) == is_sharer && *text == 0);
    FUZZ_CHECK(!is_sharer || expected_count(want.holders, &got, 1) == 1);
}

/* A program's label is shown as it was given, and never marks a job as finished. */
static inline void clients_label_check(const char *text)
{
    char label[65];
    char stored[65];
    char shown[65];
    expected_text(label, sizeof label, plain_input(text));
    memset(stored, '?', sizeof stored);

    dlocki_label_write(stored, label);
    FUZZ_CHECK(!dlocki_label_read(shown, dlocki_part_of(stored)) && strcmp(shown, label) == 0);
}

/* A host of over 44 bytes loses its domain, and then its middle. */
static inline void clients_name_check(const char *text)
{
    char want[80];
    const int length = (int)(strlen(text) <= 44 ? strlen(text) : strcspn(text, "."));
    if (length <= 44) {
        snprintf(want, sizeof want, "%.*s:7_job", length, text);
    } else {
        snprintf(want, sizeof want, "%.21s...%.20s:7_job", text, text + length - 20);
    }
    for (char *c = want; *c != 0; c++) {
        *c = (char)(isgraph((uint8_t)*c) ? *c : '_');
    }
    want[strlen(want) - strlen(" job")] = ' ';

    char name[DLOCKI_OWN_NAME_MAX + 1];
    char *host = fuzz_copy(text, strlen(text), 1);
    dlocki_name_write(name, "0123456789abcdef", host, 7, "job");
    free(host);

    dlock_client client = {.owner = PLAIN_OWNER};
    dlocki_tool_read_name(name, dlocki_client_factory("", &client), &client);
    FUZZ_CHECK(strcmp(client.name, want) == 0);
}

static inline void clients_try(const char *text)
{
    clients_heading_check(text);
    clients_label_check(text);
    if (plain_begins(text, "w ") || plain_begins(text, "s ")) {
        clients_line_check(text, text[0] == 'w');
    }
    if (strchr(text, ':') == NULL) {
        clients_name_check(text);
    }
}

#endif /* FUZZ_SMALL_CLIENTS_H */
