/* Notices that a private server rejects writes because it cannot save, as in a full folder. From
 * then on a run tests nothing, and a crash of that server would lose locks. */
#ifndef DISK_WATCH_H
#define DISK_WATCH_H

#include <stdint.h>

/* For one server; all zero at first. */
struct disk_watch {
    int probe;
    int64_t due_us;
};

/* Returns why the run must end, or NULL. Call it often: it asks rarely, and never waits. */
const char *disk_watch_trouble(struct disk_watch *watch, const char *socket, int64_t now_us);

#endif /* DISK_WATCH_H */
