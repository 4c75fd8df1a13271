/* Assertions about a lock: its code, its error text, and its key on the server. */
#ifndef SUPPORT_ASSERTIONS_H
#define SUPPORT_ASSERTIONS_H

#include "dlock.h"
#include "tests/harness/live/commands.h"

/* A text is one sentence in printable ASCII and gives nothing away. */
static inline void check_text(const char *text, const char *file, int line)
{
    size_t length = strlen(text);
    bool plain = length > 0;
    for (size_t i = 0; i < length; i++) {
        plain = plain && text[i] >= ' ' && text[i] <= '~';
    }
    if (!plain || strstr(text, "dl1-") != NULL) {
        print_error("not a proper text: \"%s\"\n", text);
        _fail(file, line);
    }
}

static inline void check_code(const dlock_lock *lock, int expected, const char *file, int line)
{
    const dlock_error *why = dlock_why(lock);
    if (why->code != expected) {
        print_error("expected \"%s\", but it is \"%s\": %s\n", dlock_code_text(expected),
                    dlock_code_text(why->code), why->text);
        _fail(file, line);
    }
    if (expected != DLOCK_OK) {
        check_text(why->text, file, line);
    }
}
#define assert_code(lock, expected) check_code((lock), (expected), __FILE__, __LINE__)

/* A verb was true, and everything that says so agrees. */
static inline void check_true(bool answer, const dlock_lock *lock, const char *file, int line)
{
    if (!answer) {
        print_error("false, %s: %s\n", dlock_code_text(dlock_why(lock)->code),
                    dlock_why(lock)->text);
        _fail(file, line);
    }
    check_code(lock, DLOCK_OK, file, line);
}
#define assert_yes(verb, lock) check_true((verb), (lock), __FILE__, __LINE__)

/* A verb was false, with this code. */
#define assert_no(verb, lock, expected) \
    do { \
        assert_false(verb); \
        assert_code((lock), (expected)); \
    } while (0)

/* The key holds exactly this lock's owner; the key is not there. */
static inline void check_held(struct server *server, const dlock_lock *lock, const char *key,
                              const char *file, int line)
{
    char value[128];
    server_text(server, value, sizeof value, "GET %s", key);
    if (!dlock_is_acquired(lock) || strcmp(value, dlock_owner(lock)) != 0) {
        print_error("%s is not held by this lock: it holds \"%s\"\n", key, value);
        _fail(file, line);
    }
}
#define assert_held(server, lock, key) check_held((server), (lock), (key), __FILE__, __LINE__)
#define assert_gone(server, key) assert_int_equal(server_integer((server), "EXISTS %s", (key)), 0)

/* A lock lasts no longer than its lease. The server is asked before, for time goes on, and again
 * after, for the lease may have been renewed. */
static inline bool is_within_lease(struct server *server, const dlock_lock *lock, const char *key)
{
    int64_t before = server_integer(server, "PTTL %s", key);
    int64_t remaining = dlock_remaining_ms(lock);
    return remaining <= before + 1 || remaining <= server_integer(server, "PTTL %s", key) + 1;
}

#endif /* SUPPORT_ASSERTIONS_H */
