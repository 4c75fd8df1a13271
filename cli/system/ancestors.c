/* See ancestors.h. */
#include "cli/system/ancestors.h"

#include "cli/system/descendants.h"
#include "cli/system/processes.h"

#include <string.h>

/* The program may be installed under any name, so a guard's parent counts. The name alone counts
 * too: a guard that replaces a killed one is no ancestor, and on macOS a guard is named dlock. */
static bool is_dlock(const struct process *process, const struct process *child)
{
    return strcmp(child->name, GUARD_NAME) == 0 || strcmp(process->name, "dlock") == 0;
}

struct ancestors ancestors_find_dlocks(void)
{
    struct ancestors dlocks = {.count = 0};
    struct process child;
    struct process parent;
    if (!processes_read(processes_own_id(), &child)) {
        return dlocks;
    }

    bool follows_dlock = false;
    for (int i = 0; i < ANCESTORS_MAX && processes_read(child.parent_id, &parent); i++) {
        bool is_found = is_dlock(&parent, &child);
        if (is_found && follows_dlock) {   /* the child was this dlock's guard */
            dlocks.pids[dlocks.count - 1] = parent.pid;
        } else if (is_found) {
            dlocks.pids[dlocks.count++] = parent.pid;
        }

        follows_dlock = is_found && !follows_dlock && strcmp(child.name, GUARD_NAME) != 0;
        child = parent;
    }
    return dlocks;
}
