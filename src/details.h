/* The rules that apply to several functions. The top of dlock.h has the guarantees and the terms.

WAITING
    retry_count limits the attempts, and wait_ms limits the time. With both, the first limit reached
    ends the call. With neither, dlock_acquire() makes one attempt.
    A busy lock gives TIMEOUT if wait_ms has ended the call, and otherwise BUSY.

    wait_ms also cuts off the first attempt. If no reply has come by then, the call fails with
    UNREACHABLE, even on a free lock. With fail_open it succeeds, although the server is healthy and
    another client may hold the lock. So allow for a new connection, its login and a round trip.
    DLOCK_FOREVER is -1, so replace a negative `deadline - now` with 0.

    If the lock is busy and the options allow waiting, the call joins the queue and waits for a
    hand-off. It keeps its place if its connection breaks. Messages can be lost, holders can crash
    and keys can be deleted, so it also checks every 2.5 s (plus 20 ms for each waiter ahead of it),
    and when the holder's lease is due to expire. Checks and hand-offs do not count as attempts.

    A waiter that has queued for 3 s may have died, so a lease of over 4 s is first granted for only
    2 s. dlock extends it before the call returns, which costs one extra round trip.

    A waiter also polls if retry_count is above 0, if retry_delay_ms is set, or while another
    library holds the lock (waiters further back then poll slightly later). With no_queue it only
    polls. Each poll counts against retry_count. The pause is retry_delay_ms, by default a random 50
    to 250 ms, plus up to retry_jitter_ms. While dlock cannot connect, the default pauses grow to
    1 s, and a factory tries at most five connections per second. Once it connects, all calls retry.

    With fail_open, an acquire succeeds without a lock if the server does not reply, accepts no
    connection, or is not ready, also behind a proxy. Other clients are then not excluded. It does
    not apply to a refusal, an unknown reply, or a wrong server such as a replica. During an outage,
    one call per second waits to see whether the server is back. Other single-attempt calls with
    fail_open return at once, except in a quorum or if a proxy replies. In a cluster each master has
    its own outage.

    If a server has rejected a release, that lock may block the factory's next acquire of the key.
    The acquire then fails with UNREACHABLE instead of BUSY, and fail_open does not apply.

RENEWAL
    With auto_renew, the lease is renewed whenever a third of it has passed, until the release or
    max_hold_ms. A renewal that gets no reply is retried. The lock is lost when its validity ends,
    or when the server reports that the key is gone or has another owner. dlock_is_acquired() then
    returns false, dlock_why() reports LOST, and on_lost runs once. If your own extend or release
    detects the loss, or begins before on_lost has started, that call fails with LOST and on_lost
    does not run.

    The lease is also renewed when a connection closes, because the server may have restarted.

    After a blocking acquire, a thread renews the lease. After dlock_acquire_start(), that is left
    to dlock_process(), so a blocked event loop can lose its locks.

    If the server allows notifications, a holder with auto_renew learns of dlock_break() at once. So
    does a holder in an event loop, if it waited for the lock. A holder learns of a deleted key at
    its next renewal. Without auto_renew, on_lost needs dlock_process() or another call on the
    factory. With on_lost, release, forget or abandon a handle before you free it.

    margin_ms protects a storage that cannot check fences from a write that is still on its way. The
    validity ends that much earlier, renewals come after (expiry_ms - margin_ms) / 3, and
    a lock whose validity ends is left to expire. A release or dlock_break() is not delayed.

    If slow callbacks delay a successful result until its lease has expired, it becomes a failure:
    TIMEOUT for an acquire, LOST for an extend. on_lost does not run in that case.

THREADS
    Any number of threads may share a factory. Their commands are pipelined, and one of the waiting
    threads does the I/O for all. A handle allows one call at a time. The exceptions are
    dlock_abandon() and dlock_cancel(), which any thread may call.

    Each new connection looks up its host name in a short-lived thread; with DLOCK_NO_THREADS, or if
    no thread can start, the lookup blocks. While the factory is in use, such a thread looks the
    name up again every 5 s, and may outlast the call that started it. dlock_close() waits only
    until a lookup is 50 ms old. If dlock is in a shared library, it then keeps that library loaded.
    That works only if you close the factory before dlclose(), and not in the library's destructor.

    No other thread starts until a blocking acquire or adopt with auto_renew. That call starts a
    renewal thread, and a callback thread if you use on_lost or on_event; dlock_close() ends them.
    In a program without an event loop, the C++ layer's asynchronous calls start them too, and a
    result thread that runs `done`. These threads block all signals, except while they run your
    code. Your code has the signal mask of the thread whose call started them, and so has a program
    that it starts. But dlock never unblocks a signal that is pending: it stays blocked for that
    callback and those that follow at once, and in a program that they start.

    One window remains for a signal that you block only after these threads have started. If it
    arrives while one of them runs your code, or finishes a dlock_close() that your code has called,
    that thread receives it. To rule this out, block the signals for sigwait(), signalfd() or a
    critical section before the call that starts the threads.

    on_lost and on_event run one at a time, on_lost first. Only the callback thread runs them, if
    there is one. Otherwise a call runs those that became due during it, and at most 8 more. If
    on_event cannot keep up, events are dropped and counted. `done` runs in the thread that calls
    dlock_process() or dlock_close(). No mutex is held during a callback, and it may call any dlock
    function. Renewals continue meanwhile, or between callbacks if there is no renewal thread.

    The exception is a loss that unlock() of a C++ mutex finds. unlock() never waits for another
    handle's callback, and its own on_lost runs before it returns: in the callback thread if that is
    free, and otherwise in the caller, even while another callback runs. dlock_close() waits for it.

    A callback may run a nested event loop, as a modal dialog does. Inside `done`, dlock_process()
    does everything except run another `done`. Inside on_lost or on_event, it runs no callbacks.

    Every call and callback must return. pthread_cancel() during a call, or an exception escaping
    from a callback, blocks the factory for all threads. To end a wait, use dlock_cancel().

    In a callback, dlock_close() cancels all waits, stops renewals, and returns. The same thread
    does the rest after the callback, before the call that ran it returns; other threads' calls may
    return earlier. Data that callbacks will receive must stay valid until then.

    A factory belongs to the process that opened it. After fork(), the child holds no locks, and its
    calls fail with ARGUMENT. The child should call dlock_close(), which sends nothing there, and
    open its own factory. The parent's dlock_close() ends the connections even if a child has them.
    A child may close or reuse any descriptor: dlock closes only those that are still its own.

    No connection gets descriptor 0, 1 or 2. If the program has closed one, a placeholder occupies
    it while dlock creates a descriptor or looks up a name. A child that is forked meanwhile keeps
    the placeholder until it closes it or calls exec().

    With glibc, fork() waits up to 100 ms for a lookup of a host name, so that the child does not
    inherit the resolver's locks. For this, dlock calls pthread_atfork() when it is loaded.

    A callback may fork, and return in the child too. No further callback runs there, and the call
    that ran the callback fails. If one of dlock's threads ran it, the child exits with status 0.

    A program may exit without dlock_close(), or call it from an exit handler. Renewals continue
    meanwhile, so DLOCK_TLS turns OpenSSL's own exit handler off before main(), for the whole
    process. That has no effect in the first releases of OpenSSL 1.1.1, or if OpenSSL is in use
    earlier, as when dlopen() loads this code. Then close every factory before you exit, or a
    renewal can crash; likewise before OPENSSL_cleanup().
    Call CRYPTO_set_mem_functions() from a constructor with priority 101.

NAMES
    After its first lock on a connection, a factory names it dlock:ID:HOST:PID:PROGRAM.
    dlock_list() reads those names with CLIENT LIST. A name is unavailable if the client has
    disconnected, has set config.client_name or uses a proxy, or if the server denies either
    command. If a proxy hangs up on CLIENT SETNAME, dlock reconnects. A client_name of "" is not
    sent.

HOW LONG A CALL TAKES
    A single-attempt acquire, an extend, a release, an inspect and a break each take at most
    connect_timeout_ms + command_timeout_ms, plus replicas_timeout_ms with config.replicas. For
    dlock_close(), see its declaration. Only two things can add to this: a name lookup that gets
    no thread, and callbacks. A call may run callbacks itself. It also waits for its handle's
    on_lost to return in another thread, so the caller must not hold a mutex that on_lost needs.

    An acquire or a watch with wait_ms ends at that time, even if a reply is still awaited. After
    that, dlock_acquire_all() only releases or extends its keys, for as long as the servers reply
    within 100 ms plus four round trips. In a cluster or a quorum, if fail_open applies to one key,
    each later key still gets one attempt, because its server may work.

    A gateway may drop an idle connection without notice. So after a pause of a second, the first
    reply gets at most half of the time that the call or the lease has left. Then dlock repeats the
    command on a new connection, within the same limits. Only if that fails does fail_open apply.

MEMORY
    dlock_open() allocates room for 64 locks, or for config.reserve_locks. Once connected, a call
    allocates only if more locks and calls are in use at once than ever before. An expired lock does
    not count, even if it was never released. hiredis (with malloc) and the name lookup allocate for
    each new connection, and OpenSSL can allocate at any time. A server whose name gets other
    addresses needs one more allocation, to try them. The backlog for on_event holds up to 4096
    events. A factory has room for DLOCK_DEBT_MAX debts, and allocates further ones when they arise;
    if that fails, the lock or the place in the queue is left to expire. Memory for replies is
    bounded, whatever the server sends. A release wipes the owner from its handle, and owners and
    passwords are wiped from a factory before it is freed.

    dlock_list() needs 4 MB plus the keys. The server's list of clients, or a reply to
    dlock_server_command(), can take up to 16 MB more.

    Two set-ups allocate more. A cluster allocates when it first uses a master, for up to 128. A
    quorum allocates at each new peak from the first lock on, unless config.reserve_locks is set.

    dlock_close() frees all of this. One page stays mapped, to tell old handles that their factory
    is closed. The next dlock_open() reuses that page.
*/
