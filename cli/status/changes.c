/* See changes.h. */
#include "cli/status/changes.h"

#include "cli/base/text.h"
#include "cli/locks/describe.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

static int compare_keys(const dlock_listing *one, const dlock_listing *other)
{
    size_t common = one->key_length < other->key_length ? one->key_length : other->key_length;
    int order = memcmp(one->key, other->key, common);
    if (order != 0 || one->key_length == other->key_length) {
        return order;
    }
    return one->key_length < other->key_length ? -1 : 1;
}

/* An adoption changes only the holder's name. A name that has become unavailable is no change. */
static bool is_renamed(const dlock_client *was, const dlock_client *is)
{
    bool shows_name = is->waited_ms < 0 && is->label[0] == '\0' && is->name[0] != '\0';
    return shows_name && strcmp(was->name, is->name) != 0;
}

static bool is_listed_unchanged(const dlock_client *client, const dlock_client *list, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (strcmp(client->owner, list[i].owner) == 0) {
            bool is_holder = client->waited_ms < 0;   /* its death shows only at times */
            return strcmp(client->label, list[i].label) == 0 &&
                   (is_holder || client->dead == list[i].dead) && !is_renamed(client, &list[i]);
        }
    }
    return false;
}

/* In any order, because a renewal can change the order of the readers. */
static bool are_same_clients(const dlock_client *these, const dlock_client *those, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (!is_listed_unchanged(&these[i], those, count)) {
            return false;
        }
    }
    return true;
}

/* Times that pass and renewals are not changes. */
static bool is_same(const dlock_listing *one, const dlock_listing *other)
{
    if (one->info.held != other->info.held || one->info.foreign != other->info.foreign) {
        return false;
    }
    if (one->info.held && one->info.fence != other->info.fence) {
        return false;
    }

    bool has_same_holders = one->info.holders == other->info.holders &&
                            one->holder_count == other->holder_count &&
                            are_same_clients(one->holders, other->holders, one->holder_count);
    bool has_same_waiters = one->info.waiters == other->info.waiters &&
                            one->waiter_count == other->waiter_count &&
                            are_same_clients(one->waiters, other->waiters, one->waiter_count);
    return has_same_holders && has_same_waiters;
}

static void print_line(const dlock_listing *lock)
{
    char *key = text_escape(lock->key, lock->key_length);
    printf("%s %s: %s", text_time(0).text, key, lock->info.held ? "held" : "free");
    free(key);

    if (lock->info.held) {
        struct holders_text holders = describe_holders(lock);
        printf(" by %s%s, %s", holders.first, holders.note, describe_mode(lock));
    }
    if (lock->info.held && !lock->info.foreign && lock->info.fence != 0) {
        printf(", fence %" PRIu64, lock->info.fence);
    }

    size_t dead = describe_dead_waiters(lock);
    if (lock->info.waiters > 0) {
        printf(", %" PRId64 " waiting", lock->info.waiters);
    }
    if (dead > 0) {
        printf(" (%zu dead)", dead);
    }
    putchar('\n');
}

static void print_change(const dlock_listing *lock, bool json)
{
    if (json) {
        printf("{\"time\": \"%s\", ", text_time(0).text);
        describe_json_lock(lock);
        puts("}");
    } else {
        print_line(lock);
    }
}

static void print_gone(const dlock_listing *lock, bool json)
{
    dlock_listing now = {.key = lock->key, .key_length = lock->key_length, .held_ms = -1};
    print_change(&now, json);
}

void changes_print(const struct snapshot *before, const struct snapshot *after, bool json)
{
    size_t was = 0;
    size_t is = 0;
    while (was < before->count && is < after->count) {
        int order = compare_keys(&before->locks[was], &after->locks[is]);
        if (order < 0) {
            print_gone(&before->locks[was], json);
            was++;
        } else if (order > 0) {
            print_change(&after->locks[is], json);
            is++;
        } else {
            if (!is_same(&before->locks[was], &after->locks[is])) {
                print_change(&after->locks[is], json);
            }
            was++;
            is++;
        }
    }

    /* At most one of the snapshots has keys left. */
    for (; was < before->count; was++) {
        print_gone(&before->locks[was], json);
    }
    for (; is < after->count; is++) {
        print_change(&after->locks[is], json);
    }
}
