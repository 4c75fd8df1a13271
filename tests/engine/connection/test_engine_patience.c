/* Patience belongs to the connection, not to each who waits for it; a refusal is one in every
 * server's words; and fail_open covers what its name says, and no more: on a scripted server. */
#include "tests/engine/connection/reconnects.h"
#include "tests/engine/connection/late_server.h"
#include "tests/engine/connection/error_replies.h"
#include "tests/engine/connection/dialects.h"
#include "tests/engine/connection/outages.h"
#include "tests/engine/connection/ignored_timeouts.h"

int main(void)
{
    watchdog(300);
    return run_suite();
}
