/* The rules in detail. The comment at the top of the file has the guarantees and the terms.

SET-UPS
    The guarantees depend on what takes over when a server fails:

    set-up                  what it guarantees                  what can still go wrong
    ----------------------  ----------------------------------  ------------------------------------
    one server              all of the above                    a server failure can lose locks
    failover under the      waiters keep their places; locks    a lock that had not reached the
    same host name          that reached the replica are kept   replica can be granted again
    Sentinel                the same, and dlock leaves the old  the same, and a client that reaches
    (redis+sentinel://)     master when it hears of a failover  only outdated sentinels may not hear
    any failover, with      N replicas confirm each acquire     with more than N replicas, one that
    config.replicas = N     and extend before it succeeds       lacks the lock can be promoted
    Cluster                 as for a failover, on each master;  as for a failover; a shared lock is
    (redis+cluster://)      locks move with their slots         lost if a move outlasts its lease
    a quorum of servers     all of the above, while more than   two holders, if three of five
    (several URLs)          half of the servers work            servers lose data within a lease

    TLS (rediss://) works with every set-up, and also verifies the server's identity.

    Replicas can lag by minutes, unless all servers have min-replicas-to-write 1 and
    min-replicas-max-lag 10. The clocks of all servers must agree, because expiries are replicated
    as absolute times: a replica that is 20 s ahead ends a lease of 30 s after 10 s. The command
    `dlock doctor` checks these settings, and each replica's lag and clock.

    If fewer than config.replicas confirm an acquire within replicas_timeout_ms, dlock releases the
    lock and retries as the options allow. It then fails with UNREACHABLE, even with fail_open. A
    held lock is lost if the replicas stay unavailable until its lease runs out.

    dlock asks all sentinels. It chooses the master with the higher epoch, if it has the right
    +sentinel|master; else the one from a failover just announced; else the one with the most votes.
    A tie is UNREACHABLE. If only a minority replies within about 100 ms, dlock trusts the minority.
    After a failover, only locks with auto_renew or on_lost are checked on the new master. If the
    failover lost a release, that lock stays held until it expires, or until the same factory tries
    to acquire it within a minute.

    During a planned failover (SENTINEL FAILOVER), dlock pauses for up to 2 s: it writes nothing,
    and has the new master confirm each grant or extend that was under way. A call whose time ends
    in the pause names it in its error, and fail_open does not apply. No lock is lost if:
      - every program reaches the leading sentinel, with +sentinel|master and &+try-failover;
      - that sentinel's warning and the replica together lag by less than about 100 ms;
      - the new master is announced, and accepts writes, within 2 s; renewed leases are 4 s or more.
    A program that is just connecting can miss the warning.
    A factory reconnects to a restarted sentinel within 5 s, or before its next write if idle.

    In a cluster, dlock follows redirections, and asks other nodes when a master fails. A redis://
    URL works too, but dlock then learns of other nodes only at the first redirection. While a slot
    moves, acquires are repeated within the call's time, and so are all commands of shared locks.
    Shared locks need the clocks of all masters to agree. A hand-off costs one more round trip.
    A key with a '}' needs a hash tag.

    A quorum is 2 to 9 independent servers, and a lock is held while more than half of them have it.
    An odd number is best: four servers survive one failure, as three do. A restarted server may
    have forgotten its locks, so it is not used for config.abstain_ms, and no lease may be longer.
    That does not help against FLUSHALL, eviction or a failover; and if a lock has only three of
    five servers, one such loss is enough. Waiters are served in order as far as the servers' clocks
    agree. If the clocks differ by more than abstain_ms, a fence can fall after a restart.
    A renewed lock survives if servers restart one at a time, abstain_ms plus 2 s apart.
    The delay of dlock_release_after() may exceed abstain_ms, but ends if a majority loses its data.
    A quorum needs the right to INFO, and has no shared locks and no dlock_adopt().
    List the servers in the same order everywhere: the first decides between single attempts that
    split the servers, which can delay BUSY by about 200 ms plus eight round trips.

    If a server forbids scripts but has DELEX (Redis 8.4) or DELIFEQ (Valkey 9), dlock uses plain
    commands. That works for a single holder with no_fence and no label, and with one attempt or
    no_queue. Everything else is REFUSED. Such an extend can shorten the lease if it arrives late.
    So after an extend that got no reply, no validity of that lock is longer than that extend's.
    If a server forbids TIME in scripts, the same locks work, also with a label.

KEYS
    The key K is a plain string, so dlock can share a lock with any library that uses SET NX PX and
    compare-and-delete. dlock also stores {K}:fence, {K}:queue and, with a label, {K}:label. If K
    already has a hash tag, they are named K:dlock:fence and so on. dlock_once_begin() adds {K}:once
    for the running job, and {K}:once:ID for the record of each job.

    With config.prefix or ?prefix=, K is the prefix followed by the program's key. Only dlock_key()
    shows K: all other calls, events and listings use keys without the prefix. The prefix is literal
    text, also in a listing, but a hash tag in it counts. config.prefix = "" removes the URL's.

    A fence key takes about 170 bytes, and lets fences grow even if the server's clock is set back.
    It stays for a day, or ten leases if that is longer, if a factory acquires at most once a second
    with bursts of up to 100. A busier factory's keys stay for one to two minutes after the lock.
    config.fence_keep_ms sets the time instead. A fence key does not expire while its lock is held.

WAITING
    retry_count limits the attempts, and wait_ms limits the time. With both, the first limit reached
    ends the call. With neither, dlock_acquire() makes one attempt.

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
    If the server allows no subscription, or hides it from scripts, waiters poll in no particular
    order, and on_event receives one DLOCK_EVENT_MUTE with the cause.
    dlock_cancel() ends one wait at once. dlock_token_cancel() ends the current and future waits
    that share a token, and dlock_stop() those of a factory.

    fail_open applies if the server does not reply, accepts no connection, or is not ready, also
    behind a proxy. It does not apply to a refusal, an unknown reply, or a wrong server such as a
    replica. During an outage, one call per second waits to see whether the server is back. Other
    single-attempt calls with fail_open return at once, except in a quorum or if a proxy replies. In
    a cluster each master has its own outage.

SEVERAL HOLDERS
    options.holders says how many clients may hold the lock together: 0 for a writer, DLOCK_SHARED
    for a reader, n for one of n seats. A request is granted if the lock is free, or if it has only
    sharers, and fewer than the request allows. All requests wait in one queue, in order of arrival.
    The limit is not stored: if programs differ, each limit counts when its program acquires.

    Each sharer has its own owner and lease. All sharers have the same fence, so a fence cannot tell
    two users of one seat apart. A reader cannot become a writer, because two readers that tried
    would wait for each other. Nor should it acquire the same lock again: that request queues after
    any writer that waits for the reader. A failover can bring back an old shared lock, and new
    sharers then get its old fence.

RENEWAL
    With auto_renew, the lease is renewed whenever a third of it has passed, until the release or
    max_hold_ms. A renewal that gets no reply is retried. The lock is lost when its validity ends,
    or when the server reports that the key is gone or has another owner. dlock_is_acquired() then
    returns false, dlock_why() reports LOST, and on_lost runs once. If your own extend or release
    detects the loss first, that call fails with LOST and on_lost does not run.

    A holder learns of dlock_break() at once with auto_renew, or in an event loop if it waited. It
    learns of a deleted key at its next renewal. Without auto_renew, on_lost needs dlock_process()
    or another call on the factory. With on_lost, release, forget or abandon a handle before you
    free it.

    margin_ms protects a storage that cannot check fences from a write that is still on its way. The
    validity ends that much earlier, renewals come after a third of the lease minus the margin, and
    a lock whose validity ends is left to expire. A release or dlock_break() is not delayed.

    If slow callbacks delay a successful result until its lease has expired, it becomes a failure:
    TIMEOUT for an acquire, LOST for an extend. on_lost does not run in that case.

EVENT LOOP
    Add dlock_fd() to your loop, and call dlock_process() whenever it is readable. Timers use the
    same descriptor, so the loop needs no timeout.

        static void got(dlock_lock *lock, bool answer, void *user)
        {
            if (answer) {
                work(user);
                dlock_release_start(lock, NULL, NULL);
            }
        }
        ...
        dlock_acquire_start(factory, &lock, "orders:42", &options, got, user);

    The start functions create no renewal thread, and never run the callback themselves. If the loop
    is blocked, leases are not renewed, and locks can be lost.

THREADS
    Any number of threads may share a factory. Their commands are pipelined, and one of the waiting
    threads does the I/O for all. A handle allows one call at a time. The only exception is
    dlock_cancel(), which any thread or signal handler may call.

    Each new connection looks up its host name in a short-lived thread; with DLOCK_NO_THREADS, or if
    no thread can start, the lookup blocks. While lookups fail or are slow, dlock uses the name's
    last addresses. dlock_close() does not wait for a slow lookup: call it before any dlclose().

    No other thread starts until a blocking dlock_acquire() with auto_renew. That call starts a
    renewal thread, and a callback thread if you use on_lost or on_event; dlock_close() ends them.
    In a program without an event loop, the C++ layer's asynchronous calls start them too, and a
    result thread that runs `done`. These threads block all signals, except while they run your
    code. That has the signal mask of the thread whose call started them, so block the signals for
    sigwait() first, as for any thread.

    on_lost and on_event run one at a time, on_lost first. If there is a callback thread, only that
    runs them. Otherwise a call runs those that became due during it, and only a few more. If
    on_event cannot keep up, events are dropped and counted. `done` runs in the thread that calls
    dlock_process() or dlock_close(). No mutex is held during a callback, and it may call any dlock
    function. Renewals continue meanwhile, or between callbacks if there is no renewal thread.
    For a loss that dlock::mutex::unlock() finds, docs/cxx.md has an exception to this order.

    A callback may run a nested event loop, as a modal dialog does. Inside `done`, dlock_process()
    does everything except run another `done`. Inside on_lost or on_event, it runs no callbacks.

    Every call and callback must return. pthread_cancel() during a call, or an exception escaping
    from a callback, blocks the factory for all threads. To end a wait, use dlock_cancel().

    In a callback, dlock_close() cancels all waits, stops renewals, and returns. The same thread
    does the rest after the callback, before the call that ran it returns; other threads' calls may
    return earlier. What callbacks are to receive must stay valid until then.

    A factory belongs to the process that opened it. After fork(), the child holds no locks, and its
    calls fail with ARGUMENT. The child should call dlock_close(), which sends nothing there, and
    open its own factory. The parent's dlock_close() ends the connections even if a child has them.
    A child may close or reuse any descriptor: dlock closes only those that are still its own. It
    never keeps descriptor 0, 1 or 2.

    A callback may fork, and return in the child too. No further callback runs there, and the call
    that ran the callback fails. If one of dlock's threads ran it, the child exits with status 0.

    A program may exit without dlock_close(), or call it from an exit handler. For that, DLOCK_TLS
    turns OpenSSL's own exit handler off before main(). If OpenSSL is in use earlier (this code is
    loaded by dlopen(), say), or you call OPENSSL_cleanup(), close every factory first.

NAMES
    After its first lock on a connection, a factory names that connection with its host, process id
    and program. dlock_list() reads those names with CLIENT LIST. A name is unavailable if the
    client has disconnected, has set config.client_name, is older than 0.5.0 or uses a proxy,
    or if the server denies either command. With a client_name of "" no name is sent.

HOW LONG A CALL TAKES
    A single-attempt acquire, an extend, a release, an inspect and a break each take at most
    connect_timeout_ms + command_timeout_ms, plus replicas_timeout_ms with config.replicas. For
    dlock_close(), see its declaration. Only two things can add to this: a name lookup that gets
    no thread, and callbacks. A call may run callbacks itself. It also waits for its handle's
    on_lost to return in another thread, so the caller must not hold a mutex that on_lost needs.

    An acquire or a watch with wait_ms ends at that time, even if a reply is still awaited. After
    that, dlock_acquire_all() only releases or extends its keys, for as long as the servers reply
    within 100 ms plus four round trips. In a cluster or a quorum, the keys after one that
    fail_open has covered still get one attempt each, because their servers may work.

    A gateway may drop an idle connection without notice. So after a pause of a second, the first
    reply gets at most half of the time that the call or the lease has left. Then dlock repeats the
    command on a new connection, within the same limits. Only if that fails does fail_open apply.

MEMORY
    dlock_open() allocates room for 64 locks, or for config.reserve_locks. Once connected, a call
    allocates only if more locks and calls are in use at once than ever before. An expired lock does
    not count, even if it was never released. hiredis (with malloc) and the name lookup allocate for
    each new connection, and OpenSSL can allocate at any time. The backlog for on_event holds up to
    4096 events. A factory has room for DLOCK_DEBT_MAX debts, and allocates further ones when they
    arise; if that fails, the lock or the place in the queue is left to expire. Memory for replies
    is bounded, whatever the server sends. A release wipes the owner from its handle, and owners and
    passwords are wiped from a factory before it is freed.

    Two set-ups allocate more. A cluster allocates when it first uses a master, for up to 128. A
    quorum allocates at each new peak from the first lock on, unless config.reserve_locks is set.

    dlock_close() frees all of this. One page stays mapped, to tell old handles that their factory
    is closed. The next dlock_open() reuses that page.
*/
