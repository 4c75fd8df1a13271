/* Makes the seeds of the fuzz targets: real conversations with a real server, which it starts and
 * stops. Each is a row of steps for fuzz/session.c in which `S n` stands where the server has the
 * word; what it says is written there instead, as raw bytes, and, by the kind of command that it
 * answers, as a seed for fuzz/wire.c. Before that it is told the n-th of the orders below.
 *
 *     record DIRECTORY     writes DIRECTORY/{url,wire,session,ops}/...
 *
 * fuzz/record.sh does the rest. */
#include "examples/own_server.h"
#include "fuzz/session.c"
#include "tests/harness/servers/closed.h"

#include <sys/stat.h>

enum { QUIET_MS = 30, REAL_MAX = 64 };

/* What an operator does meanwhile; many lines are many commands. A %d is a closed port. */
static const char *const orders[] = {
    "",
    "DEL k\r\n",
    "SET k foreign PX 60000\r\n",
    "SCRIPT FLUSH\r\n",
    "ACL SETUSER user on >" FUZZ_SECRET " allcommands allkeys allchannels\r\n",
    "ACL SETUSER user on >" FUZZ_SECRET " allcommands allkeys resetchannels -eval -evalsha\r\n",
    "CONFIG SET maxmemory 1\r\n",
    "CONFIG SET maxmemory 0\r\n",
    "LPUSH k x\r\n",
    "SET {k}:queue x\r\n",
    "REPLICAOF 127.0.0.1 %d\r\n",
    "REPLICAOF NO ONE\r\n",
    "CLIENT KILL TYPE normal SKIPME yes\r\n",
    "CLIENT KILL TYPE pubsub\r\n",
    "ACL SETUSER user on >" FUZZ_SECRET " allcommands allkeys resetchannels\r\n",
    "CONFIG SET maxclients 1\r\n",
    "CONFIG SET maxclients 10000\r\n",
};

/* The server has the word, and the library reads it: often enough for a handshake, a script that is
 * not known, and an inbox. */
#define S "S\0"
#define TALK "p" S "p" S "p" S "p"

#define TRIES "a\0\0\2pa\0\0\2pa\0\0\2pa\0\0\2pa\0\0\2pa\0\0\2pa\0\0\2pa\0\0\2p"

/* One that holds and one that waits, without a real server. */
#define IN_LINE "a\0\120\2ps\0pa\1\3\2ps\5pppo\0pps\105pt\0p"

/* All servers grant whatever they are asked, or say that the lock is held. */
#define YES "pu\0pu\0pu\0p"
#define NO "pu\105pu\105pu\105pu\105p"

struct conversation {
    const char *name;
    const char *steps;
    size_t length;
};

#define SAID(name, steps) \
    { \
        name, steps, sizeof steps - 1 \
    }

static const struct conversation conversations[] = {
    SAID("lock-release", "\x10\0a\0\0\2" TALK "r\0" TALK),
    SAID("lock-without-fence", "\0\0a\0\10\2" TALK "r\0" TALK "a\0\10\2" TALK "R\0" S S),
    SAID("plain-set", "\0\0a\0\0\2" TALK "a\1\10\2" TALK "a\6\10\2" TALK "r\1" TALK),
    SAID("blocking", "\0\0A\0\0\2" S S S "X\0\3" S S "R\0" S S "R\0"),
    SAID("held-busy", "\0\0a\0\0\2" TALK "a\1\0\2" TALK "q\0" TALK "a\1\0\2" TALK),
    SAID("held-foreign", "\0\0a\0\2\2pS\2" TALK "a\1\3\2" TALK "t\12" TALK),
    SAID("queue-hand-off", "\x12\0a\0\0\2" TALK "a\1\3\2" TALK TALK "r\0" TALK "r\1" TALK),
    SAID("queue-of-three", "\0\0a\0\0\2" TALK "a\1\3\0a\2\3\0a\3\13\1" TALK TALK "r\0" TALK
                           "r\1" TALK "q\2" TALK "r\3" TALK),
    SAID("queue-late-grant", "\0\0a\0\0\2" TALK "a\1\3\0" TALK TALK "r\0pS\0t\11p" TALK "r\1" TALK),
    SAID("queue-cancel", "\0\0a\0\0\2" TALK "a\1\3\2" TALK TALK "c\1" TALK "r\0" TALK),
    SAID("queue-timeout", "\0\0a\0\0\2" TALK "a\1\2\2" TALK TALK "t\11t\11t\11t\11" TALK),
    SAID("queue-inbox-cut", "\0\0a\0\0\2" TALK "a\1\3\2" TALK TALK "S\15e\3" TALK TALK "r\0" TALK),
    SAID("queue-asks-again", "\0\0a\0\0\0" TALK "a\1\3\0" TALK TALK "t\12" TALK "t\12" TALK),
    SAID("queue-of-another-type", "\0\0a\0\0\2" TALK "a\1\3\2pS\11" TALK TALK "r\0" TALK),
    SAID("counted-tries", "\0\0a\0\0\2" TALK "a\1\1\12" TALK "t\6" TALK "t\6" TALK "t\6" TALK),
    SAID("extend", "\0\0a\0\0\1" TALK "x\0\4" TALK "x\0\0pS\1" TALK),
    SAID("renew", "\x14\0a\0\20\2" TALK "t\15" TALK "t\15" TALK "t\15" TALK "r\0" TALK),
    SAID("renew-lost", "\x10\0a\0\120\2" TALK "S\1t\15" TALK "t\15" TALK "r\0"),
    SAID("renew-expired", "\x10\0a\0\120\0" TALK "t\16p" TALK),
    SAID("release-lost", "\0\0a\0\0\2" TALK "S\1r\0" TALK "r\0"),
    SAID("inspect-free", "\0\0i\0" S S S),
    SAID("inspect-held", "\0\0a\0\0\2" TALK "a\1\3\2" TALK TALK "i\0" S S S),
    SAID("inspect-foreign", "\0\0S\2i\0" S S S),
    SAID("break", "\0\0a\0\20\2" TALK TALK "b\0" S S S TALK "b\0" S S),
    SAID("break-hands-over", "\0\0a\0\0\2" TALK "a\1\3\2" TALK TALK "b\0" S S S TALK),
    SAID("user-and-database", "\5\0a\0\0\2p"
                              "S\4" TALK "a\1\3\2" TALK TALK "r\0" TALK),
    SAID("wrong-password", "\3\0a\0\2\2" TALK "t\6" TALK),
    SAID("scripts-forbidden", "\1\0S\5a\0\3\2pS\5" TALK TALK),
    SAID("channels-forbidden", "\1\0S\16a\0\0\2" TALK "a\1\3\2" TALK TALK "r\0" TALK),
    SAID("scripts-flushed", "\0\0a\0\0\2" TALK "S\3a\6\0\2" TALK "S\3r\0" TALK "S\3r\1" TALK),
    SAID("out-of-memory", "\0\0a\0\0\2" TALK "S\6a\6\2\2" TALK "r\0" TALK "S\7t\7" TALK),
    SAID("another-type", "\0\0p"
                         "S\10a\0\3\2" TALK "i\0" S S),
    SAID("replica", "\0\0a\0\0\2" TALK "S\12a\6\2\2" TALK "t\7" TALK "S\13t\7" TALK),
    SAID("too-many-clients", "\0\0S\17a\0\2\2" TALK "S\20t\7" TALK "t\10" TALK),
    SAID("cut-after-sending", "\0\0a\0\2\2pe\0p" TALK TALK "r\0pe\1p" TALK TALK),
    SAID("overdue", "\0\0a\0\2\2" TALK "a\6\2\2pt\12p" TALK TALK "r\0pt\12p" TALK TALK),
    SAID("refused-then-up", "\0\0n\1a\0\2\2pt\7pn\0t\7p" TALK "r\0" TALK),
    SAID("two-addresses", "\x20\0n\3a\0\2\2pt\5pn\2t\5pt\5" TALK "r\0" TALK),
    SAID("sent-in-pieces", "\0\0w\7a\0\0\2pw\5pw\xffp" TALK "w\1r\0pw\xff" TALK),
    SAID("closed-while-held", "\0\0a\0\0\2" TALK "a\1\3\2" TALK TALK "z" S S S S S),
    SAID("forged-messages", "\0\0" IN_LINE "g\14pg\15pg\20pg\21pg\34pg\35pg\4pg\5pg\30pg\10pg\0p"),
    SAID("inbox-replies-unasked", "\0\0" IN_LINE "D\6-ERR\r\npt\11pp"),
    SAID("taken-away", "\0\0" IN_LINE "g\25pg\0pg\24p"),
    SAID("given-late", "\0\0" IN_LINE "t\11g\200ps\0p"),
    SAID("given-ahead", "\0\0" IN_LINE "g\300ps\0p"),
    SAID("answered-before-asked", "\0\0a\0\0\2" TALK "q\0" TALK "w\5a\1\0\2p"
                                  "d\23:1700000000000001\r\npp"),
    SAID("answered-twice", "\0\0a\0\0\2" TALK "q\0" TALK "d\4:1\r\np" TALK),
    SAID("endless-text", "\0\0a\0\2\2pd\12$9999999\r\nF\237xpF\237xpp" TALK),
    SAID("endless-line", "\0\0a\0\2\2pd\1+F\237xpF\237xpp" TALK),
    SAID("endless-array", "\0\0a\0\2\2pd\11*999999\r\nF\2:pp" TALK),
    SAID("seven-numbers", "\0\0a\0\2\2pd\40*7\r\n:0\r\n:1\r\n:2\r\n:3\r\n:4\r\n:5\r\n:6\r\np" TALK),
    SAID("arrays-in-an-array", "\0\0a\0\2\2pd\24*1\r\n*1\r\n*1\r\n*1\r\n:1p" TALK),
    SAID("dead-places", "\0\0a\0\1\2ps\10ps\10ps\10ps\10ps\10ps\10ps\10ps\10pt\11ps\10ps\0p"),
    SAID("wrapped-errors", "\0\0a\0\2\2ps\312pt\11ps\12ps\312p"),
    SAID("fence-at-its-end", "\0\0a\0\2\2ps\11p"),
    SAID("turned-away", "\1\0a\0\2\2ps\32pt\11ps\0ps\0p" TALK),
    SAID("inbox-refused", "\0\0a\0\3\2ps\5po\170pa\1\3\2ps\5po\0ps\5p"),
    SAID("password-changed", "\3\0a\0\0\2ps\0ps\0pe\0pn\0q\0ps\272ps\0ps\0p"),
    SAID("release-of-unknown-fate", "\0\0a\0\0\1ps\0pr\0pe\0pt\7ps\0pt\7ps\1p"),
    SAID("nobody-there", "\20\0n\1a\0\40\2a\1\60\2a\2\140\1px\0\0pt\15pt\15pr\0pR\1"),
    SAID("many-debts",
         "\0\0a\0\0\2pa\1\0\2a\2\0\2a\3\0\2a\4\0\2ps\0s\0s\0s\0s\0pe\0n\1pq\0q\1q\2q\3m\1"
         "q\4q\4pa\0\0\2pn\0t\11t\11p" TALK TALK),
    SAID("no-memory", "\20\0m\1a\0\2\2pm\1" TALK "m\2r\0pm\1" TALK "m\0"),
    SAID("no-randomness", "\0\0n\1y\1" TRIES TRIES TRIES TRIES "n\0a\0\2\2ps\0p"),
    SAID("no-descriptor", "\0\0y\2a\0\2\2" TALK "ly\0t\11p" TALK),
    SAID("readers",
         "\0\0h\1a\0\0\2" TALK "a\1\0\2" TALK "i\0" S S "h\0a\2\3\2" TALK TALK "r\0r\1" TALK),
    SAID("seats", "\0\0h\16a\0\0\2" TALK "a\1\20\2" TALK "a\2\3\2" TALK TALK "I\0" S S "r\1" TALK),
    SAID("forged-seats", "\0\0h\2" IN_LINE "g\40pg\40pg\0pg\40pa\2\0\2ps\204p"),
    SAID("seat-below-the-one-asked-for", "\0\0I\0s\0"),
    SAID("adopted", "\0\0h\2v\0\0\2s\202r\0ps\0p"),
    SAID("cluster-found", "\0\0a\0\2\2pd\25-MOVED 7629 n1:7000\r\n" YES "r\0" YES),
    SAID("cluster-map", "\100\0a\0\2\2pd\116*1\r\n*4\r\n:0\r\n:16383\r\n*3\r\n$2\r\nn2\r\n:1\r\n"
                        "$16\r\n0123456789abcdef\r\n*2\r\n$-1\r\n:7001\r\n" YES "r\0" YES),
    SAID("cluster-slot-moves", "\120\0a\0\20\2" YES "x\0\0pu\137" YES "r\0pu\317pu\137" YES),
    SAID("cluster-waiter-moves",
         "\100\0h\2a\0\3\2" NO "t\14pu\0pu\57" NO "g\40" YES "q\0pu\317pt\7" YES),
    SAID("cluster-down", "\101\0a\0\2\2" YES YES "q\0pu\337pe\1n\1pt\10pn\0t\12" YES),
    SAID("cluster-replaced", "\100\0a\0\0\2" YES "t\15a\1\2\2ps\200s\0" YES),
    SAID("quorum", "\102\0a\0\0\2" YES "x\0\3" YES "i\0u\0r\0" YES "b\0u\0"),
    SAID("quorum-hand-off", "\123\0h\14a\0\123\2" NO NO "g\0k\1g\0pt\3" YES "t\15" YES "r\0" YES),
    SAID("quorum-split", "\102\0a\0\3\2pu\0ps\0" NO "t\3" NO "t\10" NO "t\14" YES),
    SAID("quorum-restart", "\102\0a\0\20\2" YES "e\0pt\15pt\0ps\4" YES "q\0" YES),
    SAID("quorum-release-repeated", "\102\0a\0\0\2" YES "r\0pu\32pt\14pr\0" YES "a\1\40\2pu\32p"),
    SAID("quorum-twins", "\102\0a\0\2\2pk\1s\20" YES),
    SAID("quorum-info", "\102\0a\0\2\2pd\66$47\r\nrun_id:0123456789abcdef\r\n"
                        "uptime_in_seconds:9999\r\n" YES),
    SAID("no-scripts", "\0\0a\0\10\2ps\232ps\232ps\1ps\0px\0\4ps\0pr\0ps\0p"),
    SAID("no-scripts-probe-cut", "\0\0a\0\16\2ps\232pe\1pt\10" YES YES),
    SAID("closed-with-debts", "\0\0a\0\0\2" TALK "e\0q\0pz" S S S S S),
};

/* Steps of fuzz/ops.c, whose server is a model. */
static const struct conversation calls[] = {
    SAID("hand-off", "\0\0a\0\0\2t\1a\1\3\2t\1r\0t\2r\1t\1"),
    SAID("three-in-line", "\27\0y\1a\0\0\2t\1a\1\3\2a\2\3\2t\1a\3\3\22t\1r\0t\2q\1t\2R\2t\2"),
    SAID("blocking", "\0\0A\0\0\0X\0\2i\0A\1\0\0A\1\2\0R\0A\1\1\0R\1"),
    SAID("renewed", "\20\0a\0\20\0t\1t\7t\7x\0\2t\1R\0"),
    SAID("expired", "\0\0a\0\0\1t\1u\6a\1\0\0t\1x\0\0r\0t\1"),
    SAID("broken", "\0\0a\0\20\2t\1a\1\3\2t\2b\2t\1i\0b\0t\3"),
    SAID("reopened", "\0\0a\0\0\2t\1a\1\3\2t\1o\0t\1o\1t\1"),
    SAID("forgotten", "\0\0a\0\0\0t\1f\0a\1\3\0t\6t\3R\1"),
    SAID("cancelled", "\0\0a\0\0\2t\1a\1\3\2t\1c\1t\1r\0t\1"),
    SAID("restarted", "\0\0a\0\20\2t\1k\1t\6a\1\3\2t\1s\0r\0t\2k\2t\5"),
    SAID("cut", "\0\0a\0\20\2t\1a\1\3\2t\1e\0e\3t\5r\0e\0t\3e\2t\6"),
    SAID("muted", "\10\0F\22\0a\0\0\2t\5a\1\3\2t\6F\34\0r\0t\6"),
    SAID("message-lost", "\0\0F\50\0a\0\0\0t\1a\1\3\0t\1r\0t\6t\1"),
    SAID("message-late", "\0\0F\53\100a\0\0\0t\1a\1\3\0t\1r\0t\6t\1"),
    SAID("told-later", "\0\0F\21\300a\0\1\4t\1t\3F\33\101t\2r\0t\3"),
    SAID("without-queue-or-fence", "\0\0a\0\10\2t\1a\1\7\2a\2\13\2t\3r\0t\5r\1t\5"),
    SAID("two-keys", "\0\0a\0\0\2a\3\0\12t\1a\1\3\2a\4\3\12t\1q\0q\3t\2q\1q\4t\1"),
    SAID("readers", "\0\0h\1A\0\0\2A\1\0\0h\0a\2\3\2t\1h\1a\3\3\2a\4\23\0t\1i\0R\0t\7R\2t\7"),
    SAID("seats", "\0\0h\16a\0\20\0a\1\0\2t\1a\2\3\3t\7I\0I\102R\1t\1h\3A\3\0\2X\3\2b\0t\1"),
    SAID("adopted", "\0\0A\0\0\2v\0\1R\1h\6A\0\0\2A\1\0\2v\1\2X\2\2R\2"),
    SAID("both-keys", "\0\0m\0A\1\0\10m\0m\14h\2m\10"),
    SAID("no-scripts", "\200\0a\0\30\0t\1a\1\17\2t\6X\0\2x\0\1t\1r\0t\6R\1A\2\0\0"),
    SAID("tls", "\40\0w\1\24w\5\1w\7\2a\0\0\2a\3\0\12t\3a\1\3\2t\3r\0t\3r\1t\3"),
    SAID("tls-breaks", "\140\0a\0\0\2t\1w\2\200a\1\3\2t\1w\4\0r\0t\6w\3\240r\1t\6"),
};

/* Streams for fuzz/wire.c that no server sends. */
static const struct conversation streams[] = {
    SAID("seven-numbers", "\6\3\1\4\0*7\r\n:0\r\n:1\r\n:2\r\n:3\r\n:4\r\n:5\r\n:6\r\n"),
    SAID("two-replies", "\6\3\1\4\0:1700000000000000\r\n*1\r\n:2\r\n"),
    SAID("text-for-a-number", "\6\3\1\4\0*4\r\n:1\r\n$1\r\n7\r\n:1000\r\n:5\r\n"),
    SAID("nothing-in-an-array", "\6\3\1\4\0*1\r\n$-1\r\n"),
    SAID("wrapped-error", "\6\3\1\4\0-ERR Error running script (call to f_1): @user_script:1: "
                          "@user_script: 1: -OOM no\r\n"),
    SAID("again", "\6\3\1\4\0*1\r\n:2\r\n*1\r\n:3\r\n"),
    SAID("long-owner", "\11\3\1\4\0*4\r\n:5\r\n:7\r\n:0\r\n$65\r\n"
                       "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa\r\n"),
    SAID("adopt", "\20\3\1\4\0*5\r\n:1\r\n:7\r\n:1000\r\n:5\r\n:2\r\n:0\r\n"),
    SAID("grant-with-a-seat", "\13\3\1\4\0*3\r\n$7\r\nmessage\r\n$22\r\ndlock:0123456789abcdef\r\n"
                              "$44\r\ng dl1-0123456789abcdeffedcba9876543210 7 5 3\r\n"),
    SAID("write-join", "\14\1\307\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\350\3\0\0\0\0\0\0key"),
    SAID("write-prolong", "\14\2\260\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\350\3\0\0\0\0\0\0key"),
    SAID("write-ask", "\14\1\7\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\350\3\0\0\0\0\0\0key"),
    SAID("write-ticket", "\14\3\17\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\350\3\0\0\0\0\0\0\0\0{a}b"),
    SAID("write-full", "\14\5\0\0\177\0\0\0\0\0\0\0\1\0\0\0\0\0\0\350\3\0\0\0\0\0\0key"),
};

struct text {
    const char *name;
    const char *bytes;
};

#define FIFTY "abcdefghijklmnopqrstuvwxyzabcdefghijklmnopqrstuvwx"
#define HUNDRED FIFTY FIFTY

static const struct text urls[] = {
    {"plain", "redis://localhost\n\n\n\n\nk"},
    {"port-and-database", "redis://127.0.0.1:7000/15\n\n\n\n1000\nk"},
    {"everything",
     "valkey://us%65r:" FUZZ_SECRET "%40@host.example:1/2147483647\n\n\nname\n\n{a}b"},
    {"password-only", "redis://:" FUZZ_SECRET "@h\n\n\n\n\nk"},
    {"user-only", "redis://user@h\n\n\n\n\nk"},
    {"empty-password", "redis://user:@h\n\n\n\n\nk"},
    {"ipv6", "redis://[fe80::1%25eth0]:6379/1\n\n\n\n\nk"},
    {"unix", "unix:///run/redis%20/server.sock?db=3\nme\n" FUZZ_SECRET "\n\n\na}b"},
    {"unix-user", "unix://me:" FUZZ_SECRET "@/s.sock\n\n\n\n\n{}x"},
    {"longest-host", "redis://" HUNDRED HUNDRED FIFTY "%61aaaa:1\n\n\n\n\nk"},
    {"longer-host", "redis://" HUNDRED HUNDRED FIFTY "%61aaaaa:1\n\n\n\n\nk"},
    {"longest-path", "unix:///" HUNDRED "aaaaa%61\n\n\n\n\nk"},
    {"longer-path", "unix:///" HUNDRED "aaaaaaa%61\n\n\n\n\nk"},
    {"longest-key", "redis://h\n\n\n\n\n" HUNDRED HUNDRED FIFTY "aaaaaa"},
    {"longer-key", "redis://h\n\n\n\n\n" HUNDRED HUNDRED FIFTY "aaaaaaa"},
    {"bad-brackets", "redis://[::1\n"},
    {"bad-port", "redis://h:65536\n"},
    {"bad-code", "redis://h%0\n"},
    {"bad-query", "redis://h?db=1\n"},
    {"bad-fragment", "redis://:a#b@h\n"},
    {"bad-database", "unix:///s?db=2147483648\n"},
    {"no-host", "redis://:" FUZZ_SECRET "@:1\n"},
    {"no-path", "unix://?db=1\n"},
    {"cluster-of-three", "redis+cluster://:" FUZZ_SECRET "@a:7000,[::1],c/0\n\n\n\n\n{a}b"},
    {"cluster-and-brace", "redis-cluster://a\n\n\n\n\na}b"},
    {"quorum", "redis://:" FUZZ_SECRET "@a/1 unix:///s?abstain_ms=1000\t/t\n\n\n\n1000\nk"},
    {"quorum-twins", "redis://a, redis://a:6379/1\n"},
    {"quorum-of-nine", "/1 /2 /3 /4 /5 /6 /7 /8 /9\n\n\n\n\nk"},
    {"no-tls", "rediss://h\n"},
    {"options", "redis://h\n\n\n\n3 -1 250 50 -1 9000 15 50 50 3\nkey"},
    {"options-largest",
     "redis://h\n\n\n\n2592000000 2147483647 2147483647 2147483647 9223372036854775807 "
     "9223372036854775807 8 2147483647 2147483647 1\n{"},
    {"holders-and-margin", "redis://h\n\n\n\n1000 0 0 0 0 0 4 0 0 0 1048576 654\nk"},
    {"options-too-large", "redis://h\n\n\n\n2592000001\nk"},
    {"options-negative", "redis://h\n\n\n\n1000 -2 -1 -1 -2 -1\nk"},
};

/* ------------------------------------------------------------------------------ the real server */

static struct own_server server;
static struct {
    int fd;     /* of the library's socket; 0 = free */
    int real;   /* -1: the server has hung up */
} pairs[REAL_MAX];
static FILE *seed;            /* of fuzz/session.c */
static const uint8_t *said;   /* up to here the steps are written */
static const char *directory;
static const char *name;

/* A session of the server; those who wait for it are not many, so that it may block. */
static int real_open(void)
{
    int fd = socket(AF_UNIX, SOCK_STREAM, 0);
    if (fd < 0 || connect(fd, (const struct sockaddr *)&server.address, sizeof server.address)) {
        perror("record: cannot connect");
        exit(1);
    }
    return fd;
}

/* Reads until nothing comes any more. */
static size_t real_read(int fd, char *bytes, size_t room)
{
    struct pollfd look = {fd, POLLIN, 0};
    size_t count = 0;
    while (count < room && poll(&look, 1, QUIET_MS) > 0) {
        ssize_t got = read(fd, bytes + count, room - count);
        if (got <= 0) {
            break;
        }
        count += (size_t)got;
    }
    return count;
}

static void real_order(const char *order)
{
    char answer[4096];
    int fd = order[0] != 0 ? real_open() : -1;
    if (fd >= 0) {
        if (dprintf(fd, order, closed_port()) < 0) {
            perror("record: cannot write");
        }
        (void)real_read(fd, answer, sizeof answer);
        close(fd);
    }
}

/* The real one behind the library's socket. */
static int *real_of(const struct socket *socket)
{
    int place = -1;
    for (int i = 0; i < REAL_MAX; i++) {
        if (pairs[i].fd == socket->fd) {
            return &pairs[i].real;
        }
        place = pairs[i].fd == 0 ? i : place;
    }
    FUZZ_CHECK(place >= 0);
    pairs[place].fd = socket->fd;
    pairs[place].real = real_open();
    return &pairs[place].real;
}

static void real_sent(const struct socket *socket, const void *bytes, size_t count)
{
    int *real = real_of(socket);
    if (*real >= 0 && send(*real, bytes, count, MSG_NOSIGNAL) < 0) {
        close(*real);
        *real = -1;
    }
}

static void real_closed(const struct socket *socket)
{
    for (int i = 0; i < REAL_MAX; i++) {
        if (pairs[i].fd == socket->fd) {
            pairs[i].fd = 0;
            if (pairs[i].real >= 0) {
                close(pairs[i].real);
            }
        }
    }
}

/* --------------------------------------------------------------------------------------- seeds */

static FILE *seed_open(const char *target, const char *first, const char *second)
{
    char path[512];
    FILE *file;
    snprintf(path, sizeof path, "%s/%s", directory, target);
    (void)mkdir(path, 0777);
    snprintf(path, sizeof path, "%s/%s/%s%s%s", directory, target, first, second[0] != 0 ? "-" : "",
             second);
    file = fopen(path, "wb");
    if (file == NULL) {
        perror(path);
        exit(1);
    }
    return file;
}

static void seed_write(const char *target, const char *seed_name, const char *bytes, size_t count)
{
    FILE *file = seed_open(target, seed_name, "");
    fwrite(bytes, 1, count, file);
    fclose(file);
}

/* Has an answer that begins so been written already? */
static bool seed_is_known(int kind, const char *bytes, size_t count)
{
    static char known[256][8];
    static int known_count;
    char start[8] = {(char)kind};
    memcpy(start + 1, bytes, count < 7 ? count : 7);
    for (int i = 0; i < known_count; i++) {
        if (memcmp(known[i], start, sizeof start) == 0) {
            return true;
        }
    }
    FUZZ_CHECK(known_count < 256);
    memcpy(known[known_count++], start, sizeof start);
    return false;
}

/* A seed for fuzz/wire.c: what answers this kind of command, or comes on an inbox. */
static void seed_wire(int kind, bool fenced, const char *bytes, size_t count)
{
    static const char *const kinds[] = {"auth",      "select",  "setname", "ping",
                                        "subscribe", "set",     "ask",     "extend",
                                        "give-back", "inspect", "break",   "inbox"};
    char start[] = {0, (char)(fenced ? 3 : 2), 1, 4, 0};
    FILE *file;
    char *copy;
    while (fuzz_wire_modes[(int)start[0]] != kind) {
        start[0]++;
    }
    if ((size_t)start[0] >= sizeof kinds / sizeof *kinds || seed_is_known(start[0], bytes, count)) {
        return;
    }
    file = seed_open("wire", kinds[(int)start[0]], name);
    copy = fuzz_copy(bytes, count, 1);
    for (size_t i = 0; i + 16 <= count; i++) {   /* the target's own channel */
        if (memcmp(copy + i, "0000000000000040", 16) == 0 && i > 0 && copy[i - 1] == ':') {
            memcpy(copy + i, "0123456789abcdef", 16);
        }
    }
    fwrite(start, 1, sizeof start, file);
    fwrite(copy, 1, count, file);
    free(copy);
    fclose(file);
}

/* What one side said: to the library, and into the seeds. */
static void real_side_says(const struct world *world, struct socket *socket)
{
    char bytes[16384];
    size_t count = 0;
    int *real = socket != NULL ? real_of(socket) : NULL;
    if (real == NULL || *real < 0) {
        return;
    }
    count = real_read(*real, bytes, sizeof bytes);
    for (size_t from = 0; from < count; from += 255) {
        size_t part = count - from < 255 ? count - from : 255;
        struct fuzz_input raw;
        uint8_t step[256];
        step[0] = (uint8_t)part;
        memcpy(step + 1, bytes + from, part);
        fputc(socket->inbox ? 'D' : 'd', seed);
        fwrite(step, 1, part + 1, seed);
        raw.at = step;
        raw.left = part + 1;
        if (from == 0 && socket->inbox) {
            seed_wire(FUZZ_WIRE_INBOX, false, bytes, count);
        } else if (from == 0 && socket->answered < socket->count) {
            const struct sent *sent =
                &socket->commands[(socket->first + socket->answered) % COMMANDS];
            seed_wire(sent->kind, sent->fenced, bytes, count);
        }
        server_raw(world, socket, &raw);
    }
}

/* The step S: an order, then the server has the word. */
static void real_says(struct world *world, struct fuzz_input *input)
{
    fwrite(said, 1, (size_t)(input->at - 1 - said), seed);
    real_order(orders[fuzz_byte(input) % (sizeof orders / sizeof *orders)]);
    said = input->at;
    real_side_says(world, world_side(world, false));
    real_side_says(world, world_side(world, true));
}

static void conversation_record(const struct conversation *conversation)
{
    const uint8_t *steps = (const uint8_t *)conversation->steps;
    name = conversation->name;
    real_order("FLUSHALL\r\nSCRIPT FLUSH\r\nACL DELUSER user\r\nCONFIG SET maxmemory 0\r\n"
               "REPLICAOF NO ONE\r\nCONFIG SET maxclients 10000\r\n");
    seed = seed_open("session", name, "");
    said = steps;
    (void)LLVMFuzzerTestOneInput(steps, conversation->length);
    fwrite(said, 1, (size_t)(steps + conversation->length - said), seed);
    fclose(seed);
}

int main(int argc, char **argv)
{
    static const struct recorder recorder = {real_sent, real_says, real_closed};
    if (argc != 2 || argv[1][0] == '-') {
        fprintf(stderr, "usage: record DIRECTORY\n"
                        "Starts a redis-server and writes seeds for the fuzz targets.\n");
        return 2;
    }
    directory = argv[1];
    (void)mkdir(directory, 0777);
    if (!own_server_start(&server, "dlock-record")) {
        fprintf(stderr, "record: %s\n", server.why);
        own_server_stop(&server);
        return 1;
    }
    world_recorder = &recorder;
    for (size_t i = 0; i < sizeof conversations / sizeof *conversations; i++) {
        conversation_record(&conversations[i]);
    }
    for (size_t i = 0; i < sizeof urls / sizeof *urls; i++) {
        seed_write("url", urls[i].name, urls[i].bytes, strlen(urls[i].bytes));
    }
    for (size_t i = 0; i < sizeof streams / sizeof *streams; i++) {
        seed_write("wire", streams[i].name, streams[i].steps, streams[i].length);
    }
    for (size_t i = 0; i < sizeof calls / sizeof *calls; i++) {
        seed_write("ops", calls[i].name, calls[i].steps, calls[i].length);
    }
    own_server_stop(&server);
    printf("record: %zu conversations\n", sizeof conversations / sizeof *conversations);
    return 0;
}
