/* Finds lost updates in the ledgers that holders write, with and without a fence. */
#include "stress/shared/judge/court.h"

#include <stdlib.h>

static int compare_writes(const void *left, const void *right)
{
    const struct write *a = left;
    const struct write *b = right;
    int order = COMPARE(a->key, b->key);
    order = order != 0 ? order : COMPARE(a->fenced, b->fenced);
    order = order != 0 ? order : COMPARE(a->at, b->at);
    return order != 0 ? order : COMPARE(a->valid, b->valid);
}

static int compare_before(const void *left, const void *right)
{
    const struct write *a = left;
    const struct write *b = right;
    int order = COMPARE(a->key, b->key);
    order = order != 0 ? order : COMPARE(a->fenced, b->fenced);
    order = order != 0 ? order : COMPARE(a->before, b->before);
    return order != 0 ? order : COMPARE(a->at, b->at);
}

/* The unfenced ledger of one key, in order of time. Who reads and writes within its validity has
 * read what the last such wrote, unless somebody who stayed too long wrote after that. */
static void judge_unfenced(struct court *court, const struct write *writes, size_t count)
{
    const struct write *last = NULL;
    int64_t stale = INT64_MIN;   /* until when others may have written */
    for (size_t i = 0; i < count; i++) {
        const struct write *write = &writes[i];
        if (!write->valid) {
            stale = larger(stale, write->until);
            continue;
        }
        if (last != NULL && write->before < last->after && stale < last->at) {
            find(court, &(struct finding){.kind = FINDING_LOST_UNFENCED,
                                          .key = write->key,
                                          .process = write->process,
                                          .other = last->process,
                                          .from = last->at,
                                          .to = write->until,
                                          .a = last->after,
                                          .b = write->before});
        }
        last = write;
    }
}

/* One ledger of one key, in order of what was read. Each value below the last one was written over
 * what was one less; a write that read what another had read already lost an update, and so did
 * those beyond what the ledger holds now. A value that nobody noted was written by somebody who was
 * killed before the note. */
static void judge_ledger(struct court *court, const struct write *writes, size_t count, int key,
                         bool fenced)
{
    struct verdict *verdict = court->verdict;
    uint64_t holds = fenced ? court->history->fenced_ledger[key] : court->history->ledger[key];
    uint64_t kept = 0;
    uint64_t odd = 0;
    for (size_t i = 0; i < count; i++) {
        bool again = i > 0 && writes[i].before == writes[i - 1].before;
        odd += writes[i].after != writes[i].before + 1;
        kept += !again && writes[i].before < holds;
        if (fenced && (again || writes[i].before >= holds)) {
            find(court, &(struct finding){.kind = FINDING_LOST_FENCED,
                                          .key = key,
                                          .process = writes[i].process,
                                          .other = again ? writes[i - 1].process : -1,
                                          .from = writes[i - again].at,
                                          .to = writes[i].until,
                                          .a = writes[i].before,
                                          .b = holds});
        }
    }
    if (holds - kept > court->killed[key] || odd > 0) {
        find(court, &(struct finding){.kind = FINDING_LEDGER,
                                      .key = key,
                                      .process = -1,
                                      .other = -1,
                                      .from = court->history->ended,
                                      .to = court->history->ended,
                                      .a = holds,
                                      .b = kept});
    }
    *(fenced ? &verdict->fenced_holds : &verdict->holds) += holds;
    *(fenced ? &verdict->fenced_writes : &verdict->writes) += count;
    *(fenced ? &verdict->lost_fenced : &verdict->lost_unfenced) += count - kept;
    *(fenced ? &verdict->fenced_unnoted : &verdict->unnoted) += holds - kept;
}

void judge_ledgers(struct court *court)
{
    for (int by_time = 1; by_time >= 0; by_time--) {
        size_t first = 0;
        qsort(court->writes, court->write_count, sizeof *court->writes,
              by_time ? compare_writes : compare_before);
        for (int ledger = 0; ledger < 2 * court->history->keys; ledger++) {
            int key = ledger / 2;
            bool fenced = ledger % 2 != 0;
            struct write *writes = &court->writes[first];
            size_t count = 0;
            while (first + count < court->write_count && writes[count].key == key &&
                   writes[count].fenced == fenced) {
                count++;
            }
            if (!by_time) {
                judge_ledger(court, writes, count, key, fenced);
            } else if (!fenced) {
                judge_unfenced(court, writes, count);
            }
            first += count;
        }
    }
}
