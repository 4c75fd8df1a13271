/* Runs a program under a filter like systemd's SystemCallFilter=. A call that is not in the macro
 * ALLOWED, a list of numbers, kills the process.
 *
 *     hardened PROGRAM [ARGUMENT...]
 */
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <stddef.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

#ifndef ALLOWED
#define ALLOWED SYS_execve
#endif

static const unsigned allowed[] = {ALLOWED};
enum { COUNT = sizeof allowed / sizeof allowed[0] };

int main(int argc, char **argv)
{
    struct sock_filter rules[2 * COUNT + 2];
    struct sock_filter *rule = rules;
    *rule++ =
        (struct sock_filter){BPF_LD | BPF_W | BPF_ABS, 0, 0, offsetof(struct seccomp_data, nr)};
    for (size_t i = 0; i < COUNT; i++) {
        *rule++ = (struct sock_filter){BPF_JMP | BPF_JEQ | BPF_K, 0, 1, allowed[i]};
        *rule++ = (struct sock_filter){BPF_RET | BPF_K, 0, 0, SECCOMP_RET_ALLOW};
    }
    *rule = (struct sock_filter){BPF_RET | BPF_K, 0, 0, SECCOMP_RET_KILL_PROCESS};

    const struct sock_fprog filter = {sizeof rules / sizeof rules[0], rules};
    if (argc > 1 && prctl(PR_SET_NO_NEW_PRIVS, 1UL, 0UL, 0UL, 0UL) == 0 &&
        prctl(PR_SET_SECCOMP, (unsigned long)SECCOMP_MODE_FILTER, &filter) == 0) {
        execvp(argv[1], argv + 1);
    }
    perror("hardened");
    return 2;
}
