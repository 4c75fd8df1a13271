/* The machine that measures: its processors, its load and its compiler. */
#ifndef BENCH_SUPPORT_MACHINE_H
#define BENCH_SUPPORT_MACHINE_H

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <string>

#include <sched.h>
#include <sys/utsname.h>
#include <time.h>
#include <unistd.h>

#include "clock.h"

namespace bench {

/* This process, and the children it starts from now on, run on one processor only: the last one
 * it may use, because the first ones serve interrupts. Returns its number, or -1. */
inline int pin()
{
    cpu_set_t allowed;
    if (sched_getaffinity(0, sizeof allowed, &allowed) != 0) {
        return -1;
    }
    for (size_t cpu = CPU_SETSIZE; cpu-- > 0;) {
        if (CPU_ISSET(cpu, &allowed)) {
            cpu_set_t one;
            CPU_ZERO(&one);
            CPU_SET(cpu, &one);
            return sched_setaffinity(0, sizeof one, &one) == 0 ? static_cast<int>(cpu) : -1;
        }
    }
    return -1;
}

/* Processor time that a process has used, in seconds; 0 = not known. */
inline double processor_seconds_of(pid_t pid)
{
    clockid_t clock = 0;
    timespec used = {};
    bool known =
        pid > 0 && clock_getcpuclockid(pid, &clock) == 0 && clock_gettime(clock, &used) == 0;
    return known ? seconds(used) : 0;
}

/* Processor time that all programs on this machine have used, what the host took away included. */
inline double machine_seconds()
{
    FILE *file = fopen("/proc/stat", "re");
    unsigned long long user = 0, nice = 0, system = 0, idle = 0, wait = 0, irq = 0, soft = 0;
    unsigned long long stolen = 0;
    int count = file == nullptr ? 0
                                : fscanf(file, "cpu %llu %llu %llu %llu %llu %llu %llu %llu", &user,
                                         &nice, &system, &idle, &wait, &irq, &soft, &stolen);
    if (file != nullptr) {
        fclose(file);
    }
    return count < 8 ? 0
                     : static_cast<double>(user + nice + system + irq + soft + stolen) /
                           static_cast<double>(sysconf(_SC_CLK_TCK));
}

/* What this machine is, in one line; and how busy, because whatever else runs is measured too. */
inline std::string machine()
{
    utsname system = {};
    uname(&system);
    std::string model = system.machine;
    FILE *file = fopen("/proc/cpuinfo", "re");
    char line[512];
    while (file != nullptr && fgets(line, sizeof line, file) != nullptr) {
        const char *colon = strstr(line, ": ");
        if (strncmp(line, "model name", 10) == 0 && colon != nullptr) {
            model = colon + 2;
            model.erase(model.find_last_not_of(" \n") + 1);
            break;
        }
    }
    if (file != nullptr) {
        fclose(file);
    }
    double load = 0;
    char busy[32] = "";
    if (getloadavg(&load, 1) == 1) {
        snprintf(busy, sizeof busy, ", load %.1f", load);
    }
    return model + ", " + std::to_string(sysconf(_SC_NPROCESSORS_ONLN)) + " processors" + busy +
           ", " + system.sysname + " " + system.release;
}

/* What compiled this, and how. BENCH_BUILD is the build's to define. */
inline std::string compiler()
{
#ifdef __clang__
    std::string text = __VERSION__;
#else
    std::string text = "gcc " __VERSION__;
#endif
#ifdef BENCH_BUILD
    text += std::string(", ") + BENCH_BUILD;
#elif defined(__OPTIMIZE__)
    text += ", optimised (flags not recorded)";
#endif
#ifndef __OPTIMIZE__
    text += ", NOT OPTIMISED";
#endif
    return text;
}

/* Whatever else runs is measured too: how much of one processor did other programs take? */
class bystanders {
public:
    void begin(double ours)
    {
        ours_ = ours;
        all_ = machine_seconds();
        since_ = now_seconds();
    }
    double share(double ours) const
    {
        double others = machine_seconds() - all_ - (ours - ours_);
        return std::max(0.0, others / (now_seconds() - since_));
    }

private:
    double ours_ = 0;
    double all_ = 0;
    double since_ = 0;
};

}  // namespace bench

#endif /* BENCH_SUPPORT_MACHINE_H */
