/* Replies are matched with commands by their order, also after a timeout. So each reply reaches its
 * command only if the library awaits as many replies as the server owes. A target counts these on
 * the wire, and compares them here. */
#ifndef FUZZ_PAIRING_H
#define FUZZ_PAIRING_H

#include "fuzz/fuzz.h"

/* The commands of one socket that are sent, and whose replies have not been read in full. */
struct pairing {
    int replies;
    int logins;   /* of those, the replies to AUTH and SELECT */
};

static inline bool pairing_is_login(const struct fuzz_reply *words)
{
    return fuzz_word_is(words, 0, "AUTH") || fuzz_word_is(words, 0, "SELECT");
}

/* The link that uses this socket, or NULL. */
static FUZZ_PLAIN dlocki_link *pairing_link(const dlock_factory *factory, int fd)
{
    DLOCKI_EACH_LINK (link, factory) {
        if (link->fd == fd) {
            return link;
        }
    }
    return NULL;
}

/* NULL: this socket is not parked. */
static FUZZ_PLAIN const dlocki_parked *pairing_parked(const dlock_factory *factory, int fd)
{
    DLOCKI_EACH_PARKED (parked, factory) {
        if (parked->link != NULL && parked->fd == fd) {
            return parked;
        }
    }
    return NULL;
}

/* The number of flights whose last byte is sent. */
static FUZZ_PLAIN int pairing_flights(dlocki_link *link)
{
    int count = link->connection.flight_count;
    for (uint64_t end = link->connection.queued; count > 0 && end > link->connection.sent;) {
        end = dlocki_flight_at(link, --count)->begins;
    }
    return count;
}

/* Checks an open socket. One that is neither in use nor parked would stay open for ever. */
static FUZZ_PLAIN void pairing_check(const dlock_factory *factory, int fd, struct pairing owed)
{
    dlocki_link *link = pairing_link(factory, fd);
    const dlocki_parked *parked = pairing_parked(factory, fd);
    FUZZ_CHECK((link != NULL) != (parked != NULL));

    const dlocki_session *session = link != NULL ? &link->session : &parked->session;
    if (link != NULL && dlocki_is_up(link)) {
        FUZZ_CHECK(pairing_flights(link) == owed.replies);
    } else if (!session->is_given_up) {
        FUZZ_CHECK(session->late_replies == owed.replies && session->late_logins == owed.logins);
    }
}

#endif /* FUZZ_PAIRING_H */
