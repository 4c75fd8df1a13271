#include "stress/shared/servers/disk_watch.h"

#include "tests/harness/servers/servers.h"

enum { PERIOD_US = 250000 };

/* Such a server rejects PING too. The workers cannot tell, because their waits only retry. */
const char *disk_watch_trouble(struct disk_watch *watch, const char *socket, int64_t now_us)
{
    static char why[320];
    char reply[REDIS_REPLY_MAX];
    if (watch->probe == 0 && now_us < watch->due_us) {
        return NULL;
    }

    watch->due_us = now_us + PERIOD_US;
    redis_ping_text(socket, &watch->probe, reply);
    if (strncmp(reply, "-MISCONF", strlen("-MISCONF")) != 0) {
        return NULL;
    }

    reply[strcspn(reply, "\r")] = '\0';
    (void)snprintf(why, sizeof why,
                   "the run proves too little, because a private server rejects writes (%.90s); "
                   "make room in %.60s, or set TMPDIR",
                   reply + 1, tempdir_parent());
    return why;
}
