/* What the library may send on a connection, whatever the servers have replied. For rules that
 * depend on the meaning of a reply, see fuzz/wire/transcript.h. */
#ifndef FUZZ_CONDUCT_H
#define FUZZ_CONDUCT_H

#include "fuzz/fuzz.h"

/* What has happened on one connection. A time of 0 means never. */
struct conduct {
    bool has_logged_in;
    bool has_subscribed;
    int64_t heard_at;
    int64_t asked_at;   /* the last INFO */
};

/* A quorum's server may have become a replica, and a cluster's node may have left its cluster. */
static inline void conduct_acquire_check(const struct conduct *link, const dlock_factory *factory,
                                         int64_t now)
{
    const int64_t quiet_ms = now - dlocki_most(link->heard_at, link->asked_at);
    FUZZ_CHECK(factory->quorums == NULL || quiet_ms < DLOCKI_ROLE_MS);
    FUZZ_CHECK(factory->cluster == NULL || quiet_ms < DLOCKI_MEMBER_MS);
}

/* A scout's extend is part of its check of the server. Its owner is one that no client has. */
static inline void conduct_write_check(const struct conduct *link, const dlock_factory *factory,
                                       const struct fuzz_reply *words)
{
    const bool has_login = factory->login != NULL || factory->url.username_length > 0;
    FUZZ_CHECK(link->has_logged_in || !has_login);
    FUZZ_CHECK(!link->has_subscribed);

    const bool checks_server =
        factory->quorums != NULL || factory->cluster != NULL || factory->url.is_sentinel;
    const bool is_harmless = fuzz_word_is(words, 4, DLOCKI_NO_OWNER);
    FUZZ_CHECK(link->heard_at != 0 || !checks_server || is_harmless);
}

/* `letter` is that of fuzz/wire/exchanges.h. */
static inline void conduct_command_check(struct conduct *link, const dlock_factory *factory,
                                         const struct fuzz_reply *words, char letter, int64_t now)
{
    link->has_logged_in |= fuzz_word_is(words, 0, "AUTH");
    link->has_subscribed |= fuzz_word_is(words, 0, "SUBSCRIBE");
    if (letter == 'I') {
        link->asked_at = now;
    }

    if (strchr("aerbo", letter) != NULL) {
        conduct_write_check(link, factory, words);
    }
    if (letter == 'a') {
        conduct_acquire_check(link, factory, now);
    }
}

#endif /* FUZZ_CONDUCT_H */
