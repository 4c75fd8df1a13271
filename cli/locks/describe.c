/* See describe.h. */
#include "cli/locks/describe.h"

#include "cli/base/text.h"

#include <inttypes.h>
#include <string.h>

static const char *const modes[] = {
    [DLOCK_MODE_EXCLUSIVE] = "exclusive",
    [DLOCK_MODE_READER] = "shared",
    [DLOCK_MODE_SEAT] = "seats",
};

struct label describe_label(const char *text, bool finished)
{
    static const char word[] = "(finished)";
    struct label label;
    label.mark = finished ? FINISHED_SUFFIX : "";
    int length = (int)(strlen(text) - strlen(label.mark));
    snprintf(label.text, sizeof label.text, "%.*s", length, text);

    /* The same word inside a label must not look like the mark. */
    snprintf(label.shown, sizeof label.shown, "%s", label.text);
    for (char *at = strstr(label.shown, word); at != NULL; at = strstr(at, word)) {
        at[0] = '[';
        at[strlen(word) - 1] = ']';
    }
    return label;
}

bool describe_is_finished(const dlock_listing *lock)
{
    for (size_t i = 0; i < lock->holder_count; i++) {
        if (!lock->holders[i].finished) {
            return false;
        }
    }
    return lock->holder_count > 0 || lock->info.finished;
}

const char *describe_mode(const dlock_listing *lock)
{
    if (!lock->info.held) {
        return "free";
    }
    if (lock->info.foreign) {
        return "foreign";
    }
    if (lock->holder_count > 0) {
        return modes[lock->holders[0].mode];
    }
    return lock->info.owner[0] != '\0' ? "exclusive" : "shared";
}

struct label describe_name(const dlock_client *client)
{
    const char *missing = client->dead ? "(disconnected)" : "(name unavailable)";
    return describe_label(client->name[0] != '\0' ? client->name : missing, false);
}

bool describe_label_repeats_name(const char *label, const dlock_client *client)
{
    return client->name[0] != '\0' &&
           strncmp(label, client->name, strcspn(client->name, " ") + 1) == 0;
}

struct label describe_client(const dlock_client *client)
{
    if (client->label[0] == '\0') {
        return describe_name(client);
    }
    return describe_label(client->label, client->finished);
}

size_t describe_dead_waiters(const dlock_listing *lock)
{
    size_t dead = 0;
    for (size_t i = 0; i < lock->waiter_count; i++) {
        dead += lock->waiters[i].dead;
    }
    return dead;
}

struct holders_text describe_holders(const dlock_listing *lock)
{
    static const dlock_client unknown;
    const dlock_client *first = lock->holder_count > 0 ? &lock->holders[0] : &unknown;
    struct label label = describe_client(first);

    struct holders_text text;
    snprintf(text.first, sizeof text.first, "%s",
             lock->info.foreign ? "(not set by dlock)" : label.shown);

    char others[24] = "";
    if (lock->info.holders > 1) {
        snprintf(others, sizeof others, " +%" PRId64, lock->info.holders - 1);
    }
    snprintf(text.note, sizeof text.note, "%s%s", label.mark, others);
    return text;
}

static const char *json_bool(bool value)
{
    return value ? "true" : "false";
}

/* A JSON string cannot hold bytes that are not UTF-8, so such a key is also given in hex. */
void describe_json_key(const char *key, size_t length)
{
    fputs("\"key\": ", stdout);
    text_print_json(key, length);

    if (!text_is_utf8(key, length)) {
        fputs(", \"key_hex\": \"", stdout);
        for (size_t i = 0; i < length; i++) {
            printf("%02x", (unsigned char)key[i]);
        }
        putchar('"');
    }
}

static void print_holder_members(const dlock_client *holder)
{
    fputs(", \"label\": ", stdout);
    print_json_string(describe_label(holder->label, holder->finished).text);
    printf(", \"seat\": %" PRId32 ", \"remaining_ms\": %" PRId64 ", \"finished\": %s", holder->seat,
           holder->remaining_ms, json_bool(holder->finished));
}

static void print_waiter_members(const dlock_client *waiter)
{
    printf(", \"waited_ms\": %" PRId64 ", \"alive\": %s", waiter->waited_ms,
           json_bool(!waiter->dead));
}

static void print_clients(const char *member, const dlock_client *clients, size_t count,
                          void (*print_other_members)(const dlock_client *))
{
    printf(", \"%s\": [", member);
    for (size_t i = 0; i < count; i++) {
        const dlock_client *client = &clients[i];
        printf("%s{\"mode\": \"%s\", \"owner\": ", i > 0 ? ", " : "", modes[client->mode]);
        print_json_string(client->owner);
        fputs(", \"name\": ", stdout);
        print_json_string(client->name);

        print_other_members(client);
        putchar('}');
    }
    putchar(']');
}

void describe_json_details(const dlock_listing *lock)
{
    printf("\"mode\": \"%s\", \"held_ms\": %" PRId64 ", \"finished\": %s", describe_mode(lock),
           lock->held_ms, json_bool(describe_is_finished(lock)));
    print_clients("held_by", lock->holders, lock->holder_count, print_holder_members);
    print_clients("queue", lock->waiters, lock->waiter_count, print_waiter_members);
}

void describe_json_lock(const dlock_listing *lock)
{
    const dlock_info *info = &lock->info;
    describe_json_key(lock->key, lock->key_length);
    printf(", \"held\": %s, \"foreign\": %s, \"remaining_ms\": %" PRId64 ", \"fence\": %" PRIu64
           ", \"waiters\": %" PRId64 ", \"holders\": %" PRId64 ", ",
           json_bool(info->held), json_bool(info->foreign), info->remaining_ms, info->fence,
           info->waiters, info->holders);
    describe_json_details(lock);
}
