/* The network of fuzz/wire/late_model.h. It delays replies and TLS handshakes, cuts replies in two,
 * and loses whole connections. It never changes a byte, so it knows what each socket is owed. */
#ifndef FUZZ_LATE_NETWORK_H
#define FUZZ_LATE_NETWORK_H

#include "fuzz/shared/pairing.h"
#include "fuzz/wire/mock_servers.h"

enum { LATE_PIECES = 128, LATE_LONGEST_MS = 35000 };

/* Bytes that arrive together. */
struct late_piece {
    size_t length;
    int64_t due_at;
    bool is_head;          /* more of its reply or message follows                  */
    struct pairing pays;   /* zero for a message, and for the first half of a reply */
};

struct late_socket {
    int64_t stalls_until;
    int64_t shaken_at;   /* the end of the handshake; 0 = it has not begun */
    bool is_secure;
    bool is_dead;        /* the other host acknowledges nothing            */
    bool is_half_read;   /* a reply or a message                           */
    bool has_logged_in;
    int channels;        /* that it has subscribed to                      */
    struct pairing owed;
    int first;
    int count;
    struct late_piece pieces[LATE_PIECES];
};

struct late_network {
    struct mock mock;
    const dlock_factory *factory;
    int faults_left;
    int64_t stalls_until[MOCK_ADDRESSES];
    struct late_socket sockets[DIALOGUE_LINKS];
};

static inline struct late_socket *late_socket_of(void *context, const struct mock_link *link)
{
    struct late_network *network = (struct late_network *)context;
    return &network->sockets[link - network->mock.links];
}

/* Now and then, begins a fault. The delays lie around the library's timeouts and its patience. */
static inline void late_fault_draw(struct late_network *network, const struct mock_link *link)
{
    if (network->faults_left == 0 || !dice_one_in(6)) {
        return;
    }
    network->faults_left--;

    struct late_socket *socket = late_socket_of(network, link);
    const int64_t until = network->mock.world.now + DICE_NUMBER(5, 300, 1050, 1300, 1600, 2100,
                                                                2600, 6000, 12000, LATE_LONGEST_MS);
    if (dice_one_in(6)) {
        socket->stalls_until = DLOCKI_NEVER;
        socket->is_dead = dice_one_in(2);   /* or a proxy has forgotten it */
    } else if (dice_one_in(3)) {
        socket->stalls_until = dlocki_most(socket->stalls_until, until);
    } else {
        network->stalls_until[link->address] = until;
    }
}

/* When do bytes arrive that the server writes now? */
static inline int64_t late_arrival(struct late_network *network, const struct mock_link *link)
{
    late_fault_draw(network, link);
    const int64_t at = dlocki_most(network->mock.world.now, network->stalls_until[link->address]);
    return dlocki_most(at, late_socket_of(network, link)->stalls_until);
}

static inline void late_piece_add(struct late_network *network, const struct mock_link *link,
                                  struct late_piece piece)
{
    struct late_socket *socket = late_socket_of(network, link);
    FUZZ_CHECK(socket->count < LATE_PIECES);
    piece.due_at = late_arrival(network, link);
    socket->pieces[(socket->first + socket->count++) % LATE_PIECES] = piece;

    socket->owed.replies += piece.pays.replies;
    socket->owed.logins += piece.pays.logins;
}

/* Sends what the last mock_reply has written. */
static inline void late_send(struct late_network *network, const struct mock_link *link,
                             struct pairing pays)
{
    const size_t length = network->mock.world.length;
    const size_t head = dice_one_in(4) ? (size_t)dice(length) : 0;
    if (head > 0) {
        late_piece_add(network, link, (struct late_piece){.length = head, .is_head = true});
    }
    late_piece_add(network, link, (struct late_piece){.length = length - head, .pays = pays});
}

static FUZZ_PLAIN void late_sockets_check(const struct late_network *network)
{
    for (int i = 0; i < DIALOGUE_LINKS; i++) {
        if (!network->mock.links[i].is_open) {
            continue;
        }
        pairing_check(network->factory, DIALOGUE_FD + i, network->sockets[i].owed);

        /* A new reader could take the rest of a reply for a whole one. */
        const dlocki_parked *parked = pairing_parked(network->factory, DIALOGUE_FD + i);
        const bool may_be_resumed = parked != NULL && !parked->session.is_given_up;
        FUZZ_CHECK(!may_be_resumed || !network->sockets[i].is_half_read);
    }
}

/* --- the kernel */

static int late_connect(void *context, const dlocki_address *address)
{
    const struct mock *mock = (const struct mock *)context;
    int used = 0;
    for (int i = 0; i < DIALOGUE_LINKS; i++) {
        used += mock->links[i].is_open;
    }
    if (used == DIALOGUE_LINKS) {
        return -EMFILE;
    }

    const int fd = mock_connect(context, address);
    *late_socket_of(context, mock_link_of(context, fd)) = (struct late_socket){0};
    return fd;
}

static int late_shake(void *context, int fd)
{
    struct late_network *network = (struct late_network *)context;
    const struct mock_link *link = mock_link_of(context, fd);
    struct late_socket *socket = late_socket_of(context, link);
    FUZZ_CHECK(!socket->is_secure);

    if (socket->shaken_at == 0) {
        socket->shaken_at = late_arrival(network, link);
    }
    socket->is_secure = network->mock.world.now >= socket->shaken_at;
    return socket->is_secure ? 0 : EAGAIN;
}

static bool late_is_unheard(void *context, int fd)
{
    return late_socket_of(context, mock_link_of(context, fd))->is_dead;
}

static FUZZ_PLAIN int64_t late_readable_at(struct mock *mock, const struct mock_link *link)
{
    const struct late_socket *socket = late_socket_of(mock, link);
    if (socket->shaken_at != 0 && !socket->is_secure) {
        return socket->shaken_at;
    }
    return socket->count > 0 ? socket->pieces[socket->first].due_at : DLOCKI_NEVER;
}

static long late_receive(void *context, int fd, void *bytes, size_t room)
{
    if (fd == dialogue_wake_fd(context)) {
        return -EAGAIN;
    }

    struct mock *mock = (struct mock *)context;
    const struct mock_link *link = mock_link_of(mock, fd);
    struct late_socket *socket = late_socket_of(mock, link);
    size_t count = 0;
    while (count < room && socket->count > 0 && late_readable_at(mock, link) <= mock->world.now) {
        struct late_piece *piece = &socket->pieces[socket->first];
        const size_t part = piece->length < room - count ? piece->length : room - count;
        piece->length -= part;
        count += part;
        socket->is_half_read = piece->is_head || piece->length > 0;

        if (piece->length == 0) {
            socket->owed.replies -= piece->pays.replies;
            socket->owed.logins -= piece->pays.logins;
            socket->first = (socket->first + 1) % LATE_PIECES;
            socket->count--;
        }
    }
    return count > 0 ? mock_receive(context, fd, bytes, count) : -EAGAIN;
}

static int late_wait(void *context, struct pollfd *fds, int count, int timeout_ms)
{
    late_sockets_check((const struct late_network *)context);
    return mock_wait(context, fds, count, timeout_ms);
}

/* Most systems have TLS here, and can tell a dead path from a slow server. */
static inline dlocki_kernel late_kernel_draw(void)
{
    dlocki_kernel kernel = mock_kernel;
    kernel.connect = late_connect;
    kernel.receive = late_receive;
    kernel.wait = late_wait;
    kernel.shake = dice_one_in(8) ? NULL : late_shake;
    kernel.is_unheard = dice_one_in(3) ? NULL : late_is_unheard;
    return kernel;
}

#endif /* FUZZ_LATE_NETWORK_H */
