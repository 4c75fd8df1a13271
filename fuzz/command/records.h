/* Cases for the texts that other programs write: nodes, enclosing locks, processes and jobs. */
#ifndef FUZZ_CLI_RECORDS_H
#define FUZZ_CLI_RECORDS_H

#include "fuzz/command/calls.h"

static inline void node_case(void)
{
    const char *host = DICE_WORD("", "h", "::1");
    const int first = (int)DICE_NUMBER(1, 16381);
    const bool is_myself = dice_one_in(2);
    const bool has_failed = dice_one_in(2);
    const bool moves = dice_one_in(2);
    struct draft line = {0};
    draft_add(&line, "id %s:7@8,name %smaster%s - 5 6 7 connected 0 %d-%d [9-<-id]%s\n", host,
              is_myself ? "myself," : "", has_failed ? ",fail" : "", first, first + 2,
              moves ? " [0->-id]" : "");

    struct node got;
    const char *rest = line.text;
    DRAFT_CHECK(&line, next_node(&rest, &got) && strcmp(got.id, "id") == 0);
    DRAFT_CHECK(&line, strcmp(got.host, host) == 0 && got.port == 7);
    DRAFT_CHECK(&line, got.is_myself == is_myself && got.has_failed == has_failed);
    DRAFT_CHECK(&line, got.slots == 4 && got.moving == moves && got.serves[0] == !moves);
    DRAFT_CHECK(&line, got.serves[first] && got.serves[first + 2] && !next_node(&rest, &got));
}

/* The master "m0" is to die. "r1" follows another master, and "empty" has no slots and no vote. */
static inline void election_case(void)
{
    /* For each number of masters: how many other masters may have failed. */
    static const int spare_by_masters[] = {0, 0, 0, 0, 0, 1, 1, 2};
    const int masters = 1 + dice(7);
    const int failed = dice((size_t)masters);
    const char *flags = DICE_WORD("", "", ",nofailover", ",fail", ",fail?");
    struct draft list = {0};
    for (int i = 0; i < masters; i++) {
        draft_add(&list, "m%d h:1 master%s - 0 0 1 connected %d\n", i,
                  i >= masters - failed ? ",fail" : "", i);
    }
    draft_add(&list, "empty h:1 master - 0 0 1 connected\nr1 h:1 slave m1 0 0 1 connected\n");
    draft_add(&list, "r0 h:1 slave%s m0 0 0 1 connected\n", flags);

    DRAFT_CHECK(&list, replicas_of(list.text, "m0") == 1 && replicas_of(list.text, "m2") == 0);

    const enum failover got = failover_of(list.text, "m0");
    if (masters <= 2) {
        DRAFT_CHECK(&list, got == FAILOVER_FEW_MASTERS);
    } else if (failed > spare_by_masters[masters]) {
        DRAFT_CHECK(&list, got == FAILOVER_FAILED_MASTERS);
    } else {
        DRAFT_CHECK(&list, got == (flags[0] == 0 ? FAILOVER_POSSIBLE : FAILOVER_NO_REPLICA));
    }
}

static inline void outer_case(void)
{
    static const char owner[] = "dl1-00000000000000010123456789abcdef";
    static struct outers got;
    const int count = dice(4);
    const uint64_t fence = (uint64_t)DICE_NUMBER(0, 999999999999999999);
    const uint64_t pid = (uint64_t)DICE_NUMBER(1, INT32_MAX);
    struct draft list = {0};
    for (int i = 0; i < count; i++) {
        draft_add(&list, "%016d:%" PRIu64 ":%" PRIu64 ":3:4:5:6 %s", i, fence, pid,
                  DICE_WORD("", "other "));
    }

    /* The owner is that of the second entry. Without that entry, it is put first. */
    const bool is_added = count < 2;
    const bool has_fence = dice_one_in(2);
    outers_parse(&got, count > 0 ? list.text : NULL, owner, has_fence ? "7" : NULL);
    DRAFT_CHECK(&list, got.count == count + is_added && outers_find(&got, owner) == !is_added);
    DRAFT_CHECK(&list, !is_added || got.each[0].fence == (has_fence ? 7 : 0));

    for (const struct outer *one = got.each + is_added; one < got.each + got.count; one++) {
        DRAFT_CHECK(&list, one->fence == fence && one->pid == pid && one->pid_namespace == 3);
        DRAFT_CHECK(&list, one->lease_ms == 4 && one->key_hash == 5 && one->attempt == 6);
    }
    outers_describe(got.each, NULL, NULL);
    FUZZ_CHECK(got.each[0].key_hash != outers_hash("key"));
}

static inline void process_case(void)
{
    char name[16];
    dice_string(name, sizeof name - 1, "a() Z");
    const bool is_zombie = dice_one_in(2);
    const int threads = 1 + dice(2);
    const int last = (int)DICE_NUMBER(22, 33, 40);
    struct draft line = {0};
    draft_add(&line, "1 (%s) %c", name, is_zombie ? 'Z' : 'S');
    for (int field = 4; field <= last; field++) {   /* numbered as in proc(5) */
        draft_add(&line, " %d", field == 20 ? threads : field);
    }

    struct process got = {0};
    DRAFT_CHECK(&line, proc_parse_stat(line.text, &got) && strcmp(got.name, name) == 0);
    DRAFT_CHECK(&line, got.parent_id == 4 && got.started == 22);
    DRAFT_CHECK(&line, got.ignores == (last >= 33 ? 33 : 0));
    DRAFT_CHECK(&line, got.is_dead == (is_zombie && threads == 1));

    /* A process may end before its files are read. */
    pid_t pids[NAMESPACES_MAX];
    FUZZ_CHECK(!proc_parse_stat(NULL, &got) && proc_parse_pids(NULL, pids) == 0);
}

/* Only a lost lock is a reason to write the record without the lock. */
static inline void job_success_check(const struct settings *settings)
{
    const int code = (int)DICE_NUMBER(DLOCK_OK, DLOCK_LOST, DLOCK_UNREACHABLE);
    world.code = code;
    world.settles = dice_one_in(2);

    dlock_error error;
    const bool is_recorded = once_record_success(settings, &world_master, NULL, NULL, &error);
    world.code = DLOCK_OK;
    FUZZ_CHECK(is_recorded == (code == DLOCK_OK || (code == DLOCK_LOST && world.settles)));
}

static inline void job_quorum_check(const struct settings *settings)
{
    struct job_record job;
    dlock_error error;
    world.quorum = 3;
    const bool is_read = once_read(settings, &world_master, &job, &error);
    world.quorum = 0;
    FUZZ_CHECK(!is_read && error.code == DLOCK_REFUSED);
}

static inline void job_case(void)
{
    char id[DLOCK_ONCE_ID_MAX + 1];
    dice_string(id, DLOCK_ONCE_ID_MAX, "v1 ");
    const bool is_running = dice_one_in(2);
    const int attempts = (int)DICE_NUMBER(0, 1, INT32_MAX);
    struct draft reply = {0};
    draft_add(&reply, "\n%s %d\nowner 1 %s", is_running ? "running" : "failed", attempts, id);
    world.input = reply.text;

    struct job_record got;
    dlock_error error;
    DRAFT_CHECK(&reply, once_read(&(struct settings){.key = "k"}, &world_master, &got, &error));
    DRAFT_CHECK(&reply, strcmp(got.id, id) == 0 && got.attempts == attempts);
    DRAFT_CHECK(&reply, (got.state == JOB_RUNNING) == (attempts > 0 && is_running));
    DRAFT_CHECK(&reply, (got.state == JOB_FAILED) == (attempts > 0 && !is_running));

    world.input = "\ndone\nowner 1 other";
    struct settings settings = {.key = "k", .once = DICE_WORD(NULL, "v1")};
    settings.remember_ms = dice(2);
    FUZZ_CHECK(once_is_done(&settings, &world_master) == (settings.once && settings.remember_ms));

    job_success_check(&settings);
    job_quorum_check(&settings);
}

#endif /* FUZZ_CLI_RECORDS_H */
