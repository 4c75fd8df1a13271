#include "stress/any/scenarios.h"

const struct scenario scenarios[] = {
    {"calm", "A held lock makes a second worker wait, and a release lets it in.",
     "A acquires; B must wait; A releases; B acquires; A must wait"},

    {"full-lease", "The lock is still held late in its lease.",
     "A acquires; 0.6 leases pass; B must wait"},

    {"long-wait", "A worker that waits for longer than a lease gets a lock that it can use.",
     "A acquires; B starts to acquire; C starts to acquire; 0.6 leases pass\n"
     "A releases; a waiter acquires; 0.6 leases pass; the holder releases\n"
     "a waiter acquires; the holder checks its lock"},

    {"contention", "Three workers that compete hold the lock one at a time.",
     "all compete for 1.5 leases"},

    {"kill-holder", "The lock of a dead holder becomes free.",
     "A acquires; B must wait; A is killed; B acquires"},

    {"kill-waiter", "A dead waiter does not block the next waiter.",
     "A acquires; B must wait; C must wait; B is killed; A releases; C acquires"},

    {"stop-holder", "A holder that paused beyond its lease leaves the next holder's lock alone.",
     "A acquires; A is stopped; 1.1 leases pass; B acquires; A's faults end\n"
     "A checks its lock; A releases; C must wait"},

    {"cut-request", "A lost request is not reported as a busy lock.",
     "A's next request will be lost; A starts to acquire; wait until the fault hits A\n"
     "A acquires"},

    {"cut-reply", "A grant whose reply is lost is not reported as a busy lock, and does not stay.",
     "A's next reply will be lost; A starts to acquire; wait until the fault hits A\n"
     "A acquires"},

    {"half-reply", "Half a reply does not confuse later calls.",
     "A's next reply will be cut in half; A starts to acquire\n"
     "wait until the fault hits A; A acquires"},

    {"late-reply", "A grant that arrives after its lease is not trusted.",
     "A's next reply will be delayed; A starts to acquire; wait until the fault hits A\n"
     "A is cut off; 1.1 leases pass; B acquires; A's faults end; A must wait"},

    {"stop-acquire", "A grant is not trusted after the process paused inside the acquire.",
     "A's next reply will be delayed; A starts to acquire; wait until the fault hits A\n"
     "A is stopped; 1.1 leases pass; B acquires; A's faults end; A must wait"},

    {"cut-release", "A release that is sent again leaves the next holder's lock alone.",
     "A acquires; A's next reply will be delayed; A starts to release\n"
     "wait until the fault hits A; B acquires; A is disconnected; A answers\n"
     "C must wait"},

    {"late-release", "A release compares the owner and deletes the key in one atomic step.",
     "A acquires; A's next reply will be delayed; A starts to release\n"
     "wait until the fault hits A; 1.1 leases pass; B acquires; A's faults end\n"
     "A answers; C must wait"},

    {"cut-waiter", "A waiter is served although its connections broke.",
     "A acquires; B must wait; B is disconnected; 0.2 leases pass; B is disconnected\n"
     "A releases; B acquires"},

    {"cut-off", "A holder that cannot reach the server stops claiming the lock.",
     "A acquires; A is cut off; 1.1 leases pass; B acquires; A checks its lock"},

    {"stop-server", "A server that hangs is not reported as a busy lock.",
     "the server is stopped; A tries; 1.5 leases pass; the server recovers; A acquires"},

    {"dead-server", "A server that is down is not reported as a busy lock.",
     "the server is killed; A tries; 1.5 leases pass; the server recovers; A acquires"},

    {"full-server", "A server without free memory is not reported as a busy lock.",
     "the server runs out of memory; A tries; 1.5 leases pass; the server recovers\n"
     "A acquires"},

    {"script-flush", "The lock still works after SCRIPT FLUSH.",
     "A acquires; the server forgets its scripts; B must wait; A releases; B acquires"},

    {"failover", "A lock that has reached the replica survives a failover.",
     "the server gets a replica; A acquires; the replica takes over; B must wait\n"
     "A releases; B acquires"},

    {"clock-back", "The lock still excludes after the server's clock is set back.",
     "A acquires; B must wait; the server's clock jumps 2 leases back; A releases\n"
     "B acquires; A must wait"},

    {"storm", "The lock excludes while random requests and replies are lost or late.",
     "all compete for 4 leases under random faults"},

    /* No lock on one server keeps all its promises in these. */
    {"lose-server", "The lock works again after a restart without data.",
     "A acquires; the server restarts empty; B must wait"},

    {"eviction", "The lock works again after the server evicted its key.",
     "A acquires; the server evicts keys; B must wait"},

    {"clock-forward", "The lock works again after the server's clock jumped beyond the lease.",
     "A acquires; the server's clock jumps 2 leases forward; B must wait"},

    {"lossy-failover", "The lock works again after a failover to a replica that missed the key.",
     "the server gets a replica; the replica is cut off; A acquires\n"
     "the replica takes over; B must wait"},

    {"lose-fence", "Shows whether fences still grow when the server loses its data and its time.",
     "A acquires; A has a fence; A releases; the server restarts empty\n"
     "the server's clock jumps 60 leases back; B acquires"},

    {0},
};
