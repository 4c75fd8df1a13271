#define _GNU_SOURCE
#include "stress/any/pool/machine.h"

#include "stress/any/stage/search.h"

#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <time.h>

enum { KB = 1024, OWN_BYTES = 8 * KB * KB };   /* the run's own process, with its proxies */

/* The number after `label` at the start of a line of this file, or -1. */
static int64_t number_in(const char *path, const char *label)
{
    int64_t number = -1;
    char line[256];
    FILE *file = fopen(path, "re");
    while (file != NULL && number < 0 && fgets(line, sizeof line, file) != NULL) {
        if (strncmp(line, label, strlen(label)) == 0) {
            char *end;
            int64_t value = strtoll(line + strlen(label), &end, 10);
            number = end > line + strlen(label) ? value : -1;
        }
    }

    if (file != NULL) {
        fclose(file);
    }
    return number;
}

static bool add_memory(void *sum, pid_t pid)
{
    char path[32];
    snprintf(path, sizeof path, "/proc/%d/status", pid);
    int64_t resident = number_in(path, "VmRSS:");
    *(int64_t *)sum += MAX(resident, 0) * KB;
    return false;
}

static int64_t memory_of_session(pid_t session)
{
    int64_t sum = 0;
    if (session != 0) {
        process_find(session, add_memory, &sum);
    }
    return sum;
}

int64_t memory_of(const struct stage *stage)
{
    int64_t largest = 0;
    for (int i = 0; i < WORKERS; i++) {
        const struct process *process = &stage->workers[i].process;
        int64_t size = memory_of_session(process->pid) + memory_of_session(process->inner);
        largest = MAX(largest, size);
    }

    int64_t server = memory_of_session(stage->backends[0].master.pid);
    return WORKERS * largest + stage->timeline->servers * server + OWN_BYTES;
}

static bool add_processor_time(void *sum, pid_t pid)
{
    clockid_t clock;
    struct timespec used;
    if (clock_getcpuclockid(pid, &clock) == 0 && clock_gettime(clock, &used) == 0) {
        *(int64_t *)sum += (int64_t)used.tv_sec * 1000 * MS + used.tv_nsec / 1000;
    }
    return false;
}

int64_t processor_time_of(const struct worker *worker)
{
    int64_t sum = 0;
    process_find(worker->process.pid, add_processor_time, &sum);
    if (worker->process.inner != 0) {
        process_find(worker->process.inner, add_processor_time, &sum);
    }
    return sum;
}

/* The files of cgroup 2 and 1 have other names. A limit may be "max". */
static int64_t room_in(const char *folder, const char *limit_file, const char *usage_file)
{
    char path[2 * TEXT_MAX];
    snprintf(path, sizeof path, "%s/%s", folder, limit_file);
    int64_t limit = number_in(path, "");
    snprintf(path, sizeof path, "%s/%s", folder, usage_file);
    int64_t usage = number_in(path, "");

    /* The usage includes files in the cache, which the kernel can drop. */
    snprintf(path, sizeof path, "%s/memory.stat", folder);
    int64_t cache = number_in(path, "inactive_file ");
    return limit >= 0 ? limit - MAX(usage - MAX(cache, 0), 0) : INT64_MAX;
}

/* Each cgroup from the process's own up to the root can have a limit. */
static int64_t room_in_cgroups(void)
{
    static const char root[] = "/sys/fs/cgroup";
    char folder[TEXT_MAX + sizeof root] = "";
    char line[TEXT_MAX];
    FILE *file = fopen("/proc/self/cgroup", "re");
    while (file != NULL && fgets(line, sizeof line, file) != NULL) {
        if (strncmp(line, "0::", 3) == 0) {
            snprintf(folder, sizeof folder, "%s%.*s", root, (int)strcspn(line + 3, "\n"), line + 3);
        }
    }
    if (file != NULL) {
        fclose(file);
    }

    int64_t room =
        room_in("/sys/fs/cgroup/memory", "memory.limit_in_bytes", "memory.usage_in_bytes");
    for (; strlen(folder) >= strlen(root); *strrchr(folder, '/') = '\0') {
        int64_t own = room_in(folder, "memory.max", "memory.current");
        room = MIN(room, own);
    }
    return room;
}

int64_t memory_available(void)
{
    int64_t machine = number_in("/proc/meminfo", "MemAvailable:") * KB;
    int64_t container = room_in_cgroups();
    return MAX(MIN(machine, container), 0);
}

/* A container can see all processors of its host, and have a quota for only a few. */
int processors_available(void)
{
    enum { USUAL_PERIOD_US = 100000 };
    cpu_set_t set;
    int count = sched_getaffinity(0, sizeof set, &set) == 0 ? CPU_COUNT(&set) : 1;

    int64_t quota = number_in("/sys/fs/cgroup/cpu.max", "");
    if (quota < 0) {
        quota = number_in("/sys/fs/cgroup/cpu/cpu.cfs_quota_us", "");
    }
    return quota > 0 ? (int)MIN(count, (quota + USUAL_PERIOD_US - 1) / USUAL_PERIOD_US) : count;
}
