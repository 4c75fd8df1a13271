/* A server around the guide's sample for clients that hang up, which test_guide.sh extracts. Three
 * clients ask for one lock, and hang up one by one. */
#include "dlock.h"

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "hang_up.h"

static const char KEY[] = "lock:orders:42";

static struct client *connect_client(dlock_factory *factory)
{
    struct client *client = calloc(1, sizeof *client);
    client->fd = dup(STDOUT_FILENO);
    on_request(factory, client, KEY);
    return client;
}

static void run_loop(dlock_factory *factory)
{
    struct pollfd loop = {dlock_fd(factory), POLLIN, 0};
    if (poll(&loop, 1, 50) > 0) {
        dlock_process(factory);
    }
}

static void await_answer(dlock_factory *factory, const struct client *client)
{
    while (dlock_is_pending(&client->lock)) {
        run_loop(factory);
    }
}

static void await_state(dlock_factory *factory, bool held, int64_t waiters)
{
    dlock_info info = DLOCK_INIT;
    while (dlock_inspect(factory, KEY, 0, &info, NULL) != held || info.waiters != waiters) {
        run_loop(factory);
    }
}

int main(void)
{
    dlock_factory *factory = dlock_open(getenv("DLOCK_URL"), NULL, NULL);
    struct client *holder = connect_client(factory);
    await_answer(factory, holder);
    struct client *impatient = connect_client(factory);
    await_state(factory, true, 1);
    struct client *patient = connect_client(factory);
    await_state(factory, true, 2);

    on_hang_up(impatient);
    await_state(factory, true, 1);
    on_hang_up(holder);
    await_answer(factory, patient);
    on_hang_up(patient);
    await_state(factory, false, 0);
    dlock_close(factory);
    return 0;
}
