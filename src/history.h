/*
REVISION HISTORY
    next   New: dlock_abandon. If there is a callback thread, only it runs on_lost and on_event, and
           with the program's signal mask. A callback may fork. dlock_why says LOST for a lock of a
           closed factory or of the parent process. dlock never takes descriptor 0, 1 or 2.
           A silent idle connection is replaced within the call's time. A listing causes no errors
           on the server and reads few values. It fails on a replica, as inspect, watch and break
           do. New: `finished` in dlock_info and dlock_client. Azure's strings default to TLS.
           New: config.prefix and ?prefix= put a prefix before every key; dlock_key returns both.
           A planned failover under Sentinel pauses commands for up to 2 s, and loses no lock.
           New: DLOCK_IF_HELD guards a write. In C++: dlock::recursive_mutex, mutex::key and owner.
           New: dlock_once_begin and dlock_once_finish, for a job that must succeed once.
           An extend confirms all of the remaining validity, so on a quorum it cannot shorten it.
    0.5.0  The factory keeps the state of a lock, so a handle may be dropped, copied, moved, or kept
           after dlock_close. New: dlock_move and config.reserve_locks. Beyond 64 locks an acquire
           can allocate. BUSY and TIMEOUT say so if the same factory holds the lock.
           dlock_acquire_all asks for many keys together, and releases all of them after a cancel.
           New: dlock_release_all. A release deletes the label.
           The fence keys of a factory that acquires more than once a second expire after about a
           minute, not a day. New: config.fence_keep_ms and ?fence_keep_ms=.
           Host names are looked up in a short-lived thread, so a slow name delays only its own
           server. While lookups fail or are slow, the name's last addresses are used.
           With Sentinel, a cluster or a quorum, a wrong server at an address grants no lock, and
           does not trigger fail_open. A cluster may have silent hosts and any number of nodes, and
           a master whose cluster is down is left even if it allows reads.
           On a quorum, dlock_release_after may exceed abstain_ms, a renewed lock survives a rolling
           restart, a holder gets its missing servers from waiters, and no extend undoes a break.
           If dlock_release_after gets no reply, the end of the validity does not release the lock.
           A replica does not trigger fail_open with a single server either; a proxy that has lost
           its server does. Without notifications waiters poll, where they failed with REFUSED. A
           server may deny the client name. Valkey without Lua works as a server without scripts.
           dlock_open accepts redis-cli lines, the strings of StackExchange.Redis and Celery, and a
           cluster with 64 hosts or a database. The URL can set timeouts, replicas and client_name.
           The scripts also run in Lua 5.4, and set a free lock with NX. A lock with no fence and no
           queue needs no TIME. The header compiles for FreeBSD, and with OpenSSL 4.
           New: dlock_token and options.cancel_token; with DLOCK_CXX, dlock::factory, dlock::lock
           and dlock::mutex. A stopped factory grants no degraded lock during an outage.
           New: dlock_list, dlock_watch and dlock_break_force. dlock_break refuses plain data that
           has an expiry. Connections have a name. A label travels with the acquire.
           The header compiles for Windows. A sentinel's host name with a NUL is rejected.
    0.4.0  New: options.holders, dlock_seat and dlock_inspect_seat for locks that several hold;
           dlock_acquire_all, dlock_adopt, options.margin_ms; the guard works with std::shared_lock.
           The URL can select Redis Cluster, or a quorum of servers with config.abstain_ms.
           Simple locks work on servers that forbid scripts.
           A dlock_release_after that got no reply limits the validity of later extends, because it
           may still run. A new connection no longer writes to the buffer of an earlier
           dlock_server_command.
    0.3.0  New: dlock_server_command, config.host and config.port, and ?sentinel_tls=false.
           Failover: dlock asks all sentinels, and trusts the higher epoch or the majority. Every
           fence uses the server's clock; the MULTI/EXEC acquire is removed. Every extend writes, so
           that replicas confirm it. Waiters keep their places. If one address of a host name is a
           replica, the next one is tried. After a lost reply, an acquire goes on with a new owner.
           TLS: changed certificate files are reloaded. DER, mangled PEM and host names with a
           trailing dot are accepted. Errors name the file and the cause. Exiting without
           dlock_close no longer crashes, and the renewal thread completes its handshakes.
           dlock_close stops renewals at once, and has time to remove very many waiters. dlock_why
           reports an expired lease. dlock_fd returns -1 if epoll does not work. handed_over counts
           long waits too. fork() is detected under qemu-user. C++20 modules can export dlock_open.
           The header compiles for macOS, and works without eventfd. dlock_fd sets errno.
    0.2.0  New: dlock_stop ends all waits of a factory. dlock_release_after delays a release.
           options.label and dlock_info.label describe the holder. config.login supplies changing
           passwords. dlock_event.missed and dlock_stats.missed count dropped events.
           The URL can select TLS (DLOCK_TLS) and Sentinel, and more URL forms are accepted.
           config.replicas waits for replicas to confirm a lock.
           dlock_break refuses a key that has no expiry and does not look like a lock. A call never
           reports success for an expired lease. A waiter finds a free lock within 3 s even without
           a notification, and a dead waiter delays the queue by 2 s. Locks survive networks that
           drop large packets, drop idle connections or are slow. Slow callbacks delay neither
           renewals nor other calls. Callbacks may run the event loop and call dlock_close. A
           factory tries at most five connections per second. fail_open does not apply to refusals.
           fork() is detected even if both processes have id 1. connect_timeout_ms defaults to 1500.
    0.1.0  First release: one server, retry, fence, debts, queue and hand-off, event loops, renewal.

LICENCE
dlock is available under two licences. Choose whichever you prefer.

------------------------------------------------------------------------------
ALTERNATIVE A - MIT License

Copyright (c) 2026 the authors of dlock

Permission is hereby granted, free of charge, to any person obtaining a copy of
this software and associated documentation files (the "Software"), to deal in
the Software without restriction, including without limitation the rights to
use, copy, modify, merge, publish, distribute, sublicense, and/or sell copies
of the Software, and to permit persons to whom the Software is furnished to do
so, subject to the following conditions:

The above copyright notice and this permission notice shall be included in all
copies or substantial portions of the Software.

THE SOFTWARE IS PROVIDED "AS IS", WITHOUT WARRANTY OF ANY KIND, EXPRESS OR
IMPLIED, INCLUDING BUT NOT LIMITED TO THE WARRANTIES OF MERCHANTABILITY,
FITNESS FOR A PARTICULAR PURPOSE AND NONINFRINGEMENT. IN NO EVENT SHALL THE
AUTHORS OR COPYRIGHT HOLDERS BE LIABLE FOR ANY CLAIM, DAMAGES OR OTHER
LIABILITY, WHETHER IN AN ACTION OF CONTRACT, TORT OR OTHERWISE, ARISING FROM,
OUT OF OR IN CONNECTION WITH THE SOFTWARE OR THE USE OR OTHER DEALINGS IN THE
SOFTWARE.

------------------------------------------------------------------------------
ALTERNATIVE B - Public Domain (The Unlicense)

This is free and unencumbered software released into the public domain.

Anyone is free to copy, modify, publish, use, compile, sell, or distribute this
software, either in source code form or as a compiled binary, for any purpose,
commercial or non-commercial, and by any means.

In jurisdictions that recognize copyright laws, the author or authors of this
software dedicate any and all copyright interest in the software to the public
domain. We make this dedication for the benefit of the public at large and to
the detriment of our heirs and successors. We intend this dedication to be an
overt act of relinquishment in perpetuity of all present and future rights to
this software under copyright law.

THE SOFTWARE IS PROVIDED "AS IS", WITHOUT WARRANTY OF ANY KIND, EXPRESS OR
IMPLIED, INCLUDING BUT NOT LIMITED TO THE WARRANTIES OF MERCHANTABILITY,
FITNESS FOR A PARTICULAR PURPOSE AND NONINFRINGEMENT. IN NO EVENT SHALL THE
AUTHORS BE LIABLE FOR ANY CLAIM, DAMAGES OR OTHER LIABILITY, WHETHER IN AN
ACTION OF CONTRACT, TORT OR OTHERWISE, ARISING FROM, OUT OF OR IN CONNECTION
WITH THE SOFTWARE OR THE USE OR OTHER DEALINGS IN THE SOFTWARE.

For more information, please refer to <https://unlicense.org>
------------------------------------------------------------------------------
*/
