/* Mutexes, condition variables and threads on Windows. */
#pragma once
#include "base/config.h"

typedef SRWLOCK dlocki_mutex;
typedef CONDITION_VARIABLE dlocki_condition;
#define dlocki_mutex_open(mutex) InitializeSRWLock(mutex)
#define dlocki_mutex_close(mutex) ((void)(mutex))
#define dlocki_mutex_lock(mutex) AcquireSRWLockExclusive(mutex)
#define dlocki_mutex_unlock(mutex) ReleaseSRWLockExclusive(mutex)
#define dlocki_condition_open(condition) InitializeConditionVariable(condition)
#define dlocki_condition_close(condition) ((void)(condition))
#define dlocki_condition_wait(condition, mutex) \
    (void)SleepConditionVariableSRW(condition, mutex, INFINITE, 0)
#define dlocki_condition_signal(condition) WakeConditionVariable(condition)
#define dlocki_condition_wake_all(condition) WakeAllConditionVariable(condition)

typedef struct dlocki_thread {
    unsigned id;
    HANDLE handle;   /* this and the rest are set only for a thread that dlock has started */
    void *(*run)(void *);
    void *argument;
} dlocki_thread;

static dlocki_thread dlocki_thread_self(void)
{
    dlocki_thread self = {0, NULL, NULL, NULL};
    self.id = GetCurrentThreadId();
    return self;
}

#define dlocki_thread_is_self(thread) ((thread).id == GetCurrentThreadId())
#define dlocki_thread_detach(thread) (void)CloseHandle((thread).handle)
#define dlocki_thread_join(thread) \
    ((void)WaitForSingleObject((thread).handle, INFINITE), dlocki_thread_detach(thread))

static unsigned __stdcall dlocki_thread_main(void *argument)
{
    const dlocki_thread *thread = (const dlocki_thread *)argument;
    (void)thread->run(thread->argument);
    return 0;
}

/* The new thread reads `thread`, which must therefore stay in place until `run` has begun. */
static int dlocki_thread_open(void *argument, dlocki_thread *thread, void *(*run)(void *))
{
    thread->run = run;
    thread->argument = argument;

    /* NOLINTNEXTLINE(performance-no-int-to-ptr): the C library returns the handle as a number */
    thread->handle = (HANDLE)_beginthreadex(NULL, 0, dlocki_thread_main, thread, 0, &thread->id);
    return thread->handle != NULL ? 0 : EAGAIN;
}
