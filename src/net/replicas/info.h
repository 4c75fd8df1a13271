/* Reads what a master says about its replicas. */
#pragma once
#include "base/config.h"
#include "base/numbers.h"
#include "base/scan.h"
#include "url/fields.h"
#include "protocol/commands.h"
#include "net/replicas/state.h"

/* The text after `name`, in a line with commas. */
static dlocki_part dlocki_list_value(dlocki_part line, const char *name)
{
    line.from = dlocki_seek(line, name);
    (void)dlocki_strip(&line, name, "");
    return dlocki_part_next(&line, ',');
}

/* Adds one replica. While it loads its copy, it is online too, but its offset is 0. So is that of
 * a sound replica, until it acknowledges the first writes of a new master. */
static void dlocki_replica_line_read(dlocki_replication_info *info, dlocki_part line,
                                     int64_t master_offset)
{
    const dlocki_part state = dlocki_list_value(line, ",state=");
    const bool has_state = dlocki_length(state) > 0;
    if (has_state && !dlocki_among("online", state)) {
        return;
    }

    dlocki_part lag = dlocki_list_value(line, ",lag=");
    const bool is_negative = dlocki_strip(&lag, "-", "");   /* Redis reads two clocks for it */
    int64_t offset = 0;
    int64_t lag_s = 0;
    if (!has_state || !dlocki_number(lag, INT32_MAX, &lag_s) ||
        !dlocki_number(dlocki_list_value(line, ",offset="), DLOCKI_NUMBER_MAX, &offset)) {
        info->responsive++;   /* as from Kvrocks or Dragonfly: only WAIT can tell */
    } else if (lag_s > DLOCKI_LAG_S && !is_negative) {
        info->silent++;
        info->silent_ms = dlocki_least(info->silent_ms, (lag_s - DLOCKI_LAG_S) * 1000);
    } else if (offset > 0 || master_offset < DLOCKI_YOUNG_BYTES) {
        info->responsive++;
        info->unproven += offset == 0 && master_offset > 0;
        info->slowest = dlocki_least(info->slowest, offset);
    }
}

/* Redis counts a backup that has got its copy, but gives it no line. The master's offset follows
 * the lines, so without it the text may have been cut, and a missing line may be a replica's. */
static dlocki_replication_info dlocki_replication_info_read(const char *text)
{
    dlocki_replication_info info = {false, false, 0, 0, 0, 0, INT64_MAX, INT64_MAX};
    int64_t listed = 0;
    int64_t master_offset = 0;
    const bool is_whole = dlocki_number(dlocki_info_value(text, "\nmaster_repl_offset:"),
                                        DLOCKI_NUMBER_MAX, &master_offset);
    if (!dlocki_number(dlocki_info_value(text, "\nconnected_slaves:"), INT16_MAX, &listed)) {
        return info;
    }

    for (; info.listed < listed; info.listed++) {
        char name[24];
        (void)snprintf(name, sizeof name, "\nslave%d:", info.listed);
        const dlocki_part line = dlocki_info_value(text, name);
        if (dlocki_length(line) > 0 || !is_whole) {
            dlocki_replica_line_read(&info, line, master_offset);
        }
    }
    info.had_replica =
        master_offset < DLOCKI_YOUNG_BYTES && strstr(text, "\nrepl_backlog_active:1") != NULL;
    info.is_readable = true;
    return info;
}
