/* job NAME MODE: works until the file "stop" exists, and then exits with 5. It adds a line to the
 * file "notes" when it starts, when it ends, and for each signal that it handles. The modes:
 *
 *     plain          dies of signals
 *     count          notes them, and goes on
 *     counts-apart   the same, in its own process group
 *     quit           notes one, and exits with 20
 *     turn           works for 0.1 s, and exits with 0 */
#include <fcntl.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

enum { STEP_US = 20000, TURN_STEPS = 5, MOST_STEPS = 15000 };

static int notes;
static bool quits;
static char lines[NSIG][40];
static size_t lengths[NSIG];

static void note(int number)
{
    (void)!write(notes, lines[number], lengths[number]);
    if (quits) {
        _exit(20);
    }
}

static void handle_signals(const char *name)
{
    static const int handled[] = {SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGWINCH};
    for (size_t i = 0; i < sizeof handled / sizeof *handled; i++) {
        int number = handled[i];
        snprintf(lines[number], sizeof lines[number], "signal %.8s %d\n", name, number);
        lengths[number] = strlen(lines[number]);
        if (signal(number, note) == SIG_IGN) {
            signal(number, SIG_IGN);
        }
    }
}

int main(int argc, char **argv)
{
    if (argc != 3) {
        return 2;
    }
    const char *mode = argv[2];
    bool is_turn = strcmp(mode, "turn") == 0;
    notes = open("notes", O_WRONLY | O_APPEND | O_CREAT, 0600);
    quits = strcmp(mode, "quit") == 0;
    if (strcmp(mode, "counts-apart") == 0) {
        setpgid(0, 0);
    }
    if (!is_turn && strcmp(mode, "plain") != 0) {
        handle_signals(argv[1]);
    }
    dprintf(notes, "start %s %d\n", argv[1], (int)getpid());
    for (int i = 0; i < (is_turn ? TURN_STEPS : MOST_STEPS) && access("stop", F_OK) != 0; i++) {
        usleep(STEP_US);
    }
    dprintf(notes, "end %s 0\n", argv[1]);
    return is_turn ? 0 : 5;
}
