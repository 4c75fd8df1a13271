/* dlock - runs a command while it holds a lock that many machines share: flock(1) on Redis
 *
 *     make build/release/dlock
 *     build/release/dlock --help
 */
#include "cli/base/command.h"
#include "cli/base/library.h"
#include "cli/base/login.h"
#include "cli/doctor/examine.h"
#include "cli/holder/break.h"
#include "cli/holder/hold.h"
#include "cli/holder/once.h"
#include "cli/job/run.h"
#include "cli/options/arguments.h"
#include "cli/options/slips.h"
#include "cli/status/overview.h"

#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

/* If descriptor 0, 1 or 2 is closed, keeps a connection from getting that number. The user's
 * command still finds the descriptor closed. */
static void occupy_standard_descriptors(void)
{
    int fd;
    do {
        fd = open("/dev/null", O_RDWR | O_CLOEXEC);
    } while (fd >= 0 && fd <= 2);
    close(fd);
}

/* The grace period and the guard depend on the lease, so the command must know it too. An invalid
 * URL is reported when it is opened. */
static void read_lease_of_url(struct settings *settings)
{
    dlocki_tool_url *url = dlocki_tool_parse_url(settings->url, settings->password_file != NULL);
    if (url != NULL && dlocki_tool_url_lease_ms(url) > 0) {
        set_default_lease(settings, dlocki_tool_url_lease_ms(url));
    }
    dlocki_tool_free_url(url);
}

int main(int argc, char **argv)
{
    static int (*const actions[])(const struct settings *) = {
        [ACTION_RUN] = run_command,       [ACTION_HOLD] = hold_lock,
        [ACTION_STATUS] = show_status,    [ACTION_BREAK] = break_lock,
        [ACTION_DOCTOR] = examine_server, [ACTION_FORGET] = once_forget,
    };
    struct settings settings;
    occupy_standard_descriptors();
    read_arguments(&settings, argc, argv);
    read_lease_of_url(&settings);
    login_prepare(&settings);
    refuse_slip(&settings);
    int status = actions[settings.action](&settings);
    free(settings.url);
    return status;
}
