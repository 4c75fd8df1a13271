#include "cli/holder/break.h"

#include "cli/base/database.h"
#include "cli/base/login.h"
#include "cli/base/text.h"
#include "cli/base/words.h"
#include "cli/locks/describe.h"
#include "cli/locks/snapshot.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* NULL if the lock has changed hands since the snapshot, or if the snapshot has failed. */
static const dlock_client *find_holder(const struct snapshot *before, const char *owner)
{
    for (size_t i = 0; before->count > 0 && i < before->locks->holder_count; i++) {
        if (strcmp(before->locks->holders[i].owner, owner) == 0) {
            return &before->locks->holders[i];
        }
    }
    return NULL;
}

struct names {
    char text[200];
};

/* The holder's label and process, as far as they are known, each followed by a comma. */
static struct names names_of(const dlock_client *holder)
{
    struct names names = {""};
    if (holder == NULL || (holder->label[0] == '\0' && holder->name[0] == '\0')) {
        return names;
    }

    struct label label = describe_client(holder);
    bool adds_process = holder->label[0] != '\0' && holder->name[0] != '\0' && !holder->finished &&
                        !describe_label_repeats_name(holder->label, holder);
    if (adds_process) {
        snprintf(names.text, sizeof names.text, "%s, process %s, ", label.shown,
                 describe_name(holder).shown);
    } else {
        snprintf(names.text, sizeof names.text, "%s%s, ", label.shown, label.mark);
    }
    return names;
}

/* A value that dlock has not set may be a secret, so it is not shown. */
static void tell_removed(const char *key, const dlock_info *removed, const struct snapshot *before)
{
    char *escaped = text_escape(key, strlen(key));
    char others[48] = "";
    if (removed->holders > 1) {
        snprintf(others, sizeof others, ", and by %" PRId64 " more", removed->holders - 1);
    }

    if (!removed->held) {
        complain("removed %s, which was not set by dlock", escaped);
    } else if (removed->owner[0] == '\0') {
        complain("broke %s, a shared lock whose holders are unknown", escaped);
    } else {
        complain("broke %s, held by %sowner %s%s", escaped,
                 names_of(find_holder(before, removed->owner)).text, removed->owner, others);
    }
    free(escaped);
}

int break_lock(const struct settings *settings)
{
    dlock_factory *factory = open_factory(settings);
    dlock_error error;

    /* Only the break knows which owner it has removed, but that owner's names can be gone by then.
     * The break needs fewer rights than this snapshot, so it is tried in any case. */
    struct snapshot before = {.locks = NULL};
    (void)snapshot_of_key(&before, factory, settings->key, &error, NULL, 0);

    dlock_info removed;
    bool broken = dlocki_tool_break(factory, settings->key, settings->force, &removed, &error);
    if (broken) {
        tell_removed(settings->key, &removed, &before);
    } else {
        complain("%s", error.code == DLOCK_OK ? "the lock is not held" : error.text);
        words_tell(settings, factory);
        database_tell(factory, &error);
    }

    snapshot_free(&before);
    dlock_close(factory);
    return !broken && error.code == DLOCK_OK ? STATUS_FREE : status_of(settings, error.code);
}
