/* The action status. */
#include "command.h"
#include "words.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum { READS_MAX = 3 };

struct status {
    dlock_info lock;
    dlock_info *seats;   /* allocated; one for each holder that has a seat */
    int64_t seat_count;
    int64_t readers;
};

static bool is_shared(const dlock_info *lock)
{
    return lock->held && !lock->foreign && lock->owner[0] == '\0';
}

static void add_seat(struct status *status, const dlock_info *seat)
{
    size_t size = (size_t)(status->seat_count + 1) * sizeof *seat;
    status->seats = allocated(realloc(status->seats, size));
    status->seats[status->seat_count++] = *seat;
}

/* Each seat takes one request. A holder that releases its seat meanwhile would count as a reader,
 * so the seats are read again if the number of holders has changed. */
static bool read_status(dlock_factory *factory, const char *key, struct status *status,
                        dlock_error *error)
{
    int64_t holders = -1;
    for (int reads = 0;
         dlock_inspect(factory, key, 0, &status->lock, error) && is_shared(&status->lock);
         reads++) {
        if (status->lock.holders == holders || reads == READS_MAX) {
            int64_t without_seat = status->lock.holders - status->seat_count;
            status->readers = without_seat > 0 ? without_seat : 0;
            return true;
        }
        dlock_info seat = {.seat = -1};
        holders = status->lock.holders;
        status->seat_count = 0;
        while (status->seat_count < holders &&
               dlock_inspect_seat(factory, key, 0, seat.seat + 1, &seat, error)) {
            add_seat(status, &seat);
        }
        if (error->code == DLOCK_REFUSED) {   /* a user with the rights for exclusive locks only */
            complain("cannot list the holders: %s", error->text);
            return true;
        }
        if (error->code != DLOCK_OK) {
            return false;
        }
    }
    status->seat_count = 0;
    if (error->code == DLOCK_OK && status->lock.held) {
        status->lock.seat = 0;   /* as in DLOCK_SEAT */
        add_seat(status, &status->lock);
    }
    return error->code == DLOCK_OK;
}

static void print_json_holder(const dlock_info *holder)
{
    fputs("\"owner\": ", stdout);
    print_json_string(holder->owner);
    fputs(", \"label\": ", stdout);
    print_json_string(holder->label);
    printf(", \"remaining_ms\": %" PRId64, holder->remaining_ms);
}

static void print_json(const char *key, const struct status *status)
{
    const dlock_info *lock = &status->lock;
    fputs("{\"key\": ", stdout);
    print_json_string(key);
    printf(", \"held\": %s, \"foreign\": %s, ", lock->held ? "true" : "false",
           lock->foreign ? "true" : "false");
    print_json_holder(lock);
    printf(", \"fence\": %" PRIu64 ", \"waiters\": %" PRId64, lock->fence, lock->waiters);
    printf(", \"holders\": %" PRId64 ", \"readers\": %" PRId64 ", \"seats\": [", lock->holders,
           status->readers);
    for (int64_t i = 0; i < status->seat_count; i++) {
        printf("%s{\"seat\": %" PRId32 ", ", i > 0 ? ", " : "", status->seats[i].seat);
        print_json_holder(&status->seats[i]);
        putchar('}');
    }
    puts("]}");
}

static void print_holders(const struct status *status)
{
    const dlock_info *lock = &status->lock;
    if (!is_shared(lock)) {
        if (lock->label[0] != '\0') {
            printf("  by       %s\n", lock->label);
        }
        printf("  owner    %s%s\n", lock->owner, lock->foreign ? " (not set by dlock)" : "");
        return;
    }
    for (int64_t i = 0; i < status->seat_count; i++) {
        const dlock_info *seat = &status->seats[i];
        printf("  seat %-3" PRId32 " %s, for %.3f s\n", seat->seat,
               seat->label[0] != '\0' ? seat->label : seat->owner,
               (double)seat->remaining_ms / 1000);
    }
    if (status->readers > 0) {
        printf("  readers  %" PRId64 "\n", status->readers);
    }
}

static void print_text(const char *key, const struct status *status)
{
    const dlock_info *lock = &status->lock;
    printf("%s: %s\n", key, lock->held ? "held" : "free");
    if (lock->held) {
        print_holders(status);
        if (lock->remaining_ms < 0) {
            printf("  for      ever, unless it is released\n");
        } else {
            printf("  for      %.3f s, unless it is renewed\n", (double)lock->remaining_ms / 1000);
        }
    }
    if (lock->fence != 0) {
        printf("  fence    %" PRIu64 "\n", lock->fence);
    }
    printf("  waiting  %" PRId64 "\n", lock->waiters);
}

int show_status(const struct settings *settings)
{
    dlock_factory *factory = open_factory(settings);
    struct status status = {.seats = NULL};
    dlock_error error;
    bool known = read_status(factory, settings->key, &status, &error);
    if (known) {
        (settings->json ? print_json : print_text)(settings->key, &status);
    } else {
        complain("%s", error.text);
        words_tell(settings, factory);
    }
    dlock_close(factory);
    free(status.seats);
    if (!known) {
        return status_of(settings, error.code);
    }
    return status.lock.held ? STATUS_FINE : STATUS_FREE;
}
