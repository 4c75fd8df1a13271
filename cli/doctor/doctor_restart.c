/* Judges whether a restart keeps a server's settings and users. No command shows a configuration
 * file, but INFO counts the commands that change a server, and those that save the changes. */
#include "cli/doctor/doctor.h"

#include <stdio.h>
#include <stdlib.h>

static bool has_file(const struct report *report)
{
    return server_info(&report->server, "config_file").text[0] != '\0';
}

/* CONFIG SET comes first: a server with data restarts empty if only its file has appendonly yes. */
const char *how_to_set(const struct report *report)
{
    return has_file(report)
               ? "with CONFIG SET, then run CONFIG REWRITE"
               : "with CONFIG SET, then in the server's arguments (or in your service's settings)";
}

static struct value counts_of(const struct server *counts, const char *command)
{
    char name[64];
    snprintf(name, sizeof name, "cmdstat_%s", command);
    return server_info(counts, name);
}

static bool has_succeeded(const struct server *counts, const char *command)
{
    struct value fields = counts_of(counts, command);
    return strtoll(list_field(fields.text, "calls").text, NULL, 10) >
           strtoll(list_field(fields.text, "failed_calls").text, NULL, 10);
}

/* Before Redis 7, all subcommands share one count. A server that counts them separately has counted
 * doctor's CONFIG GET, even if it has denied it. */
static bool read_counts(struct server *counts)
{
    return server_read_section(counts, "commandstats") &&
           counts_of(counts, "config|get").text[0] != '\0' &&
           !has_succeeded(counts, "config|resetstat");
}

/* Asks only a server that answers CONFIG GET, because a denial would be recorded in ACL LOG. */
static bool has_acl_file(struct report *report, const struct server *counts)
{
    return has_succeeded(counts, "config|get") &&
           server_setting(&report->server, "aclfile").text[0] != '\0';
}

static bool is_unsaved(const struct server *counts)
{
    return has_succeeded(counts, "config|set") && !has_succeeded(counts, "config|rewrite");
}

bool has_unsaved_settings(const struct report *report)
{
    struct server counts = {.factory = report->server.factory};
    return read_counts(&counts) && is_unsaved(&counts);
}

/* False: there is nothing to warn of. */
static bool warn_of_settings(struct report *report, const struct server *counts)
{
    if (!is_unsaved(counts)) {
        return false;
    }
    say(report, LEVEL_WARNING, "restart", "a restart undoes what CONFIG SET has changed%s",
        !has_file(report)
            ? ", unless the server's arguments have it: there is no configuration file"
        : counts_of(counts, "config|rewrite").text[0] != '\0'
            ? ", unless the configuration file has it: CONFIG REWRITE has failed"
            : ": run CONFIG REWRITE");
    return true;
}

/* CONFIG REWRITE saves no users if the server has an aclfile. */
static bool warn_of_users(struct report *report, const struct server *counts)
{
    if (!has_succeeded(counts, "acl|setuser") || has_succeeded(counts, "acl|save") ||
        has_succeeded(counts, "acl|load")) {
        return false;
    }
    bool needs_acl_save = has_acl_file(report, counts);
    if (!needs_acl_save && has_succeeded(counts, "config|rewrite")) {
        return false;
    }
    say(report, LEVEL_WARNING, "restart", "a restart undoes what ACL SETUSER has changed: %s",
        needs_acl_save     ? "run ACL SAVE"
        : has_file(report) ? "run CONFIG REWRITE, or ACL SAVE if the server has an aclfile"
                           : "give the server a configuration file or an aclfile with its users");
    return true;
}

void check_restart(struct report *report)
{
    struct server counts = {.factory = report->server.factory};
    if (!read_counts(&counts)) {
        say(report, LEVEL_OK, "restart", "unknown whether these settings last: set them %s",
            how_to_set(report));
        return;
    }
    /* The change may have nothing to do with locks, so scripts keep the status that they know.
     * The line about persistence raises it if appendonly may be among the changes. */
    enum level worst = report->worst;
    bool has_warned = warn_of_settings(report, &counts);
    has_warned = warn_of_users(report, &counts) || has_warned;
    report->worst = worst;
    if (has_warned) {
        return;
    }
    say(report, LEVEL_OK, "restart", "%s",
        has_succeeded(&counts, "config|set") || has_succeeded(&counts, "acl|setuser")
            ? "changes were saved at least once; a restart undoes any later ones"
            : "no setting or user has changed since the server started");
}
