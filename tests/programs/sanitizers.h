/* What the sanitizers need in a program that forks while it has threads. */
#pragma once
#include <atomic>
#include <csignal>
#include <cstdlib>
#include <fstream>
#include <pthread.h>
#include <sanitizer/common_interface_defs.h>
#include <string>
#include <string_view>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

/* TSan cannot start a thread in the child of a threaded process, and sees no races there. So under
 * TSan a child's own factory does not renew. Everything else in a child runs as under ASan. */
inline constexpr bool child_may_start_threads = !__has_feature(thread_sanitizer);

/* TSan deadlocks if a signal handler runs while pthread_join frees a stack. So the timer's signal
 * is blocked in the program's joins, and under TSan the timer stops before dlock joins threads. */
inline constexpr bool close_may_get_signals = !__has_feature(thread_sanitizer);

inline void join_without_timer(pthread_t thread)
{
    sigset_t timer;
    sigemptyset(&timer);
    sigaddset(&timer, SIGALRM);
    pthread_sigmask(SIG_BLOCK, &timer, nullptr);
    pthread_join(thread, nullptr);
    pthread_sigmask(SIG_UNBLOCK, &timer, nullptr);
}

/* TSan takes a write() to a closed descriptor for a race with the close of dlock's plug on that
 * number. It does not see the plain system call. */
inline void write_to_closed_file(int fd, std::string_view text)
{
    syscall(SYS_write, fd, text.data(), text.size());
}

/* If all other threads have just ended, TSan does watch the child, and takes what those threads
 * did for races. So under TSan a program always has one more thread, which only sleeps. */
inline void prepare_sanitizer_for_forks()
{
    if (__has_feature(thread_sanitizer)) {
        const auto sleep = [](void *) -> void * {
            pause();
            return nullptr;
        };
        pthread_t id = {};
        sigset_t all;
        sigset_t before;
        sigfillset(&all);
        pthread_sigmask(SIG_SETMASK, &all, &before);
        pthread_create(&id, nullptr, sleep, nullptr);
        pthread_sigmask(SIG_SETMASK, &before, nullptr);
    }
}

/* When the last thread of a child ends, the C library calls exit(). TSan has freed that thread's
 * state by then, and would crash. So the child calls exit() earlier in the thread's end. */
inline void prepare_sanitizer_in_child()
{
    static pthread_key_t key;
    const rlimit seconds = {2, 2};
    if (__has_feature(thread_sanitizer)) {
        setrlimit(RLIMIT_CPU, &seconds);   /* see was_stuck_in_sanitizer */
    }
    if (__has_feature(thread_sanitizer) && pthread_key_create(&key, [](void *) { exit(0); }) == 0) {
        pthread_setspecific(key, &key);
    }
}

/* TSan does not take all of its own locks before a fork, so about one child in a thousand hangs in
 * malloc() or free(). Such a child is killed, and the run counts it: by its limit on processor time
 * if it spins, and by the runner if it sleeps. */
inline bool was_stuck_in_sanitizer(int status_of_child)
{
    return __has_feature(thread_sanitizer) && WIFSIGNALED(status_of_child) &&
           WTERMSIG(status_of_child) == SIGKILL;
}

extern "C" char etext;   /* the end of this program's code; the libraries are mapped above it */

/* Only TSan makes system calls from the program's own code. A child that waits in dlock or in the
 * C++ library does so in the C library, and is still a failure. */
inline bool sleeps_in_sanitizer(pid_t child)
{
    std::string line;
    std::getline(std::ifstream("/proc/" + std::to_string(child) + "/syscall"), line);
    return __has_feature(thread_sanitizer) && line.starts_with(std::to_string(SYS_futex) + " ") &&
           std::stoull(line.substr(line.rfind(' ')), nullptr, 16) < uintptr_t(&etext);
}

/* A child inherits memory that it cannot free, and a program may exit without a close. */
inline std::atomic<bool> has_freed_everything;

/* The sanitizers call these. An inline function would not replace their weak defaults. */
extern "C" {
int __lsan_is_turned_off()
{
    return has_freed_everything ? 0 : 1;
}

/* UBSan checks a pointer to a vtable by writing it to a new pipe. That pipe can get descriptors 1
 * and 2, and a thread that prints then dies of SIGPIPE. A bad pointer now crashes instead. */
bool __wrap__ZN11__sanitizer23IsAccessibleMemoryRangeEmm(uintptr_t, uintptr_t)
{
    return true;
}

const char *__asan_default_options()
{
    /* A fork can copy the lock of the common quarantine, and a child would spin on it. */
    return "detect_stack_use_after_return=1:handle_abort=1:thread_local_quarantine_size_kb=262144";
}

/* The program counts its threads itself, when it has closed its factory. */
__attribute__((no_sanitize("thread"))) const char *__tsan_default_options()
{
    return "halt_on_error=1:atexit_sleep_ms=0:report_thread_leaks=0:handle_abort=1";
}
}
