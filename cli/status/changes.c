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
    return order != 0 ? order : (one->key_length > common) - (other->key_length > common);
}

/* In any order, because a renewal can change the order of the readers. */
static bool are_same_clients(const dlock_client *these, const dlock_client *those, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        size_t at = 0;
        while (at < count && strcmp(these[i].owner, those[at].owner) != 0) {
            at++;
        }
        if (at == count || strcmp(these[i].label, those[at].label) != 0 ||
            these[i].dead != those[at].dead) {
            return false;
        }
    }
    return true;
}

/* Times that pass and renewals are not changes. */
static bool is_same(const dlock_listing *one, const dlock_listing *other)
{
    return one->info.held == other->info.held && one->info.foreign == other->info.foreign &&
           (!one->info.held || one->info.fence == other->info.fence) &&
           one->info.holders == other->info.holders && one->info.waiters == other->info.waiters &&
           one->holder_count == other->holder_count && one->waiter_count == other->waiter_count &&
           are_same_clients(one->holders, other->holders, one->holder_count) &&
           are_same_clients(one->waiters, other->waiters, one->waiter_count);
}

static void print_line(const dlock_listing *lock)
{
    char *key = text_escape(lock->key, lock->key_length);
    size_t dead = describe_dead_waiters(lock);
    printf("%s %s: %s", text_time(0).text, key, lock->info.held ? "held" : "free");
    free(key);
    if (lock->info.held) {
        struct holders_text holders = describe_holders(lock);
        printf(" by %s%s, %s", holders.first, holders.note, describe_mode(lock));
    }
    if (lock->info.held && !lock->info.foreign && lock->info.fence != 0) {
        printf(", fence %" PRIu64, lock->info.fence);
    }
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

void changes_print(const struct snapshot *before, const struct snapshot *after, bool json)
{
    size_t was = 0;
    size_t is = 0;
    while (was < before->count || is < after->count) {
        int order = was == before->count ? 1
                    : is == after->count ? -1
                                         : compare_keys(&before->locks[was], &after->locks[is]);
        if (order < 0) {
            const dlock_listing *gone = &before->locks[was];
            dlock_listing now = {.key = gone->key, .key_length = gone->key_length, .held_ms = -1};
            print_change(&now, json);
        } else if (order > 0 || !is_same(&before->locks[was], &after->locks[is])) {
            print_change(&after->locks[is], json);
        }
        was += order <= 0;
        is += order >= 0;
    }
}
