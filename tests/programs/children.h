/* Forks, and what a child does. The runner waits for the children; the program does not. */
#pragma once
#include "tests/programs/sanitizers.h"
#include "tests/programs/scene.h"

/* Set during a fork, and for good before exit(), whose own mutex a child could inherit. */
inline std::atomic<bool> forks_must_wait, is_exiting;

inline void forbid_forks()
{
    is_exiting = true;
    await(rule::no_hang, "a wait for a fork", [] { return !forks_must_wait.exchange(true); });
}

/* As a daemon does. The child's own descriptors then have the numbers that dlock had. */
inline void replace_files()
{
    int highest = 0;
    for (int fd = 3; fd < FILES_MAX; fd++) {
        highest = close(fd) == 0 ? fd : highest;
    }
    while (!is_open(highest)) {
        statics.files_of_child.emplace_back();
    }
}

inline void use_own_factory(const step &it)
{
    const doing working("a factory of the child");
    const dlock::factory own(server_url, patient_config());
    dlock::options options(long_lease(5));
    options.renew(it.renews && child_may_start_threads);
    const dlock::lock lock = own.acquire(key_of("shared", it.shared_key), options);
    if (lock) {
        work_alone(it.shared_key, lock.fence(), it.pause_us);
    } else {
        check(lock.error() == DLOCK_TIMEOUT || lock.error() == DLOCK_UNREACHABLE, rule::reason,
              "the child's own factory failed");
    }
}

inline void live_as_child(const step &it, const dlock_lock *handle)
{
    in_child = true;
    prepare_sanitizer_in_child();
    own_activity = nullptr;
    this_activity().step = it.number;
    this_activity().text = "the first steps of a child";
    if (it.child.replaces_files) {
        replace_files();
    }
    if (it.child.closes) {
        close_factory();
    }
    check_not_held(statics.lock.get(), "an inherited lock has no reason");
    if (handle != nullptr) {
        check_not_held(handle, "the callback's lock has no reason in the child");
    }
    if (it.child.opens) {
        use_own_factory(it);
    }
    if (!it.child.returns) {
        exit_if_child();
    }
}

/* `handle` is NULL, or one that was acquired and that no other thread uses. */
inline void fork_child(const step &it, const dlock_lock *handle)
{
    bool may = false;
    await(rule::no_hang, "a wait for a fork",
          [&] { return is_exiting || (may = !forks_must_wait.exchange(true)); });
    if (!may) {
        return;
    }
    board->forks.fetch_add(1, relaxed);
    if (fork() == 0) {
        live_as_child(it, handle);
    } else {
        forks_must_wait = false;
    }
}
