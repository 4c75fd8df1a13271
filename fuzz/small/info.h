/* What a server says about itself. The text is a reply to INFO, or the copy of one to HELLO. */
#ifndef FUZZ_SMALL_INFO_H
#define FUZZ_SMALL_INFO_H

#include "fuzz/small/plain.h"

/* The rest of the first line that has this name. */
static inline struct fuzz_input info_field(const char *text, const char *name)
{
    const char *found = fuzz_find(text, strlen(text), name);
    struct fuzz_input rest = plain_input(found != NULL ? found + strlen(name) : "");
    rest = fuzz_until(&rest, '\n');
    return fuzz_until(&rest, '\r');
}

/* All the modes that the text claims. */
static inline int info_modes(const char *text)
{
    int modes = 0;
    if (strstr(text, "vmode\nvstandalone") || strstr(text, "cluster support disabled")) {
        modes |= DLOCKI_MODE_PLAIN;
    }
    if (strstr(text, "vmode\nvcluster") || strstr(text, "_mode:cluster")) {
        modes |= DLOCKI_MODE_CLUSTER;
    }
    if (strstr(text, "vmode\nvsentinel") || strstr(text, "_mode:sentinel")) {
        modes |= DLOCKI_MODE_SENTINEL;
    }
    return modes;
}

/* A clock that was set back gives a negative uptime. */
static inline void info_uptime_check(const dlocki_peer *peer, struct fuzz_input field)
{
    const bool has_minus = field.left > 0 && *field.at == '-';
    if (has_minus) {
        (void)fuzz_byte(&field);
    }

    const int64_t seconds = expected_number(field, has_minus ? INT64_C(1) << 40 : INT32_MAX);
    FUZZ_CHECK(peer->has_uptime == (seconds >= 0));
    FUZZ_CHECK(peer->uptime == (seconds < 0 ? 0 : has_minus ? -seconds : seconds));
}

static inline void info_try(const char *text)
{
    const dlocki_peer peer = dlocki_peer_read(text);

    const int modes = info_modes(text);
    FUZZ_CHECK(modes == 0 ? peer.mode == 0 : (peer.mode & modes) != 0);
    FUZZ_CHECK(peer.is_replica == (strstr(text, "role:slave") != NULL));
    info_uptime_check(&peer, info_field(text, "uptime_in_seconds:"));

    const struct fuzz_input id = info_field(text, "run_id:");
    FUZZ_CHECK(peer.run_id == (id.left >= 16 ? (const char *)id.at : NULL));
    FUZZ_CHECK(dlocki_has_run_id(&peer, "0123456789abcdef") ==
               plain_begins((const char *)id.at, "0123456789abcdef"));
}

#endif /* FUZZ_SMALL_INFO_H */
