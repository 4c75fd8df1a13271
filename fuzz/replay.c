/* Runs inputs of a fuzz target as plain tests, without a fuzzer, compiled by any compiler; linked
 * with one target. Every file is run as it is, and then changed a few hundred times, always in the
 * same ways. Each file is a process of its own, so that the others are run when one ends badly.
 *
 *     TARGET [--mutations N] [--keep DIRECTORY] FILE|DIRECTORY...
 *
 * The last line is "N passed, N failed", of files. With --keep the input that failed is written to
 * the directory, to be run again or to be looked at. */
#include "tests/harness/random.h"

#include <dirent.h>
#include <errno.h>
#include <signal.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { MUTATIONS = 200, SECONDS = 60, SIZE_MAX_MUTATED = 70000 };

bool fuzz_is_unchanged;   /* a target may expect more of a seed than of its mutations */

static int mutations = MUTATIONS;
static const char *keep;
static int passed;
static int failed;
static volatile int *progress;   /* of the child: which change it is at */

struct input {
    uint8_t *bytes;
    size_t size;
};

static uint64_t random_state;

static size_t random_below(size_t most)
{
    uint64_t drawn = random_next(&random_state);
    return most > 0 ? (size_t)(drawn % most) : 0;
}

static void give_up(const char *what)
{
    fprintf(stderr, "replay: %s: %s\n", what, strerror(errno));
    exit(2);
}

static struct input input_read(const char *path)
{
    struct input input = {NULL, 0};
    FILE *file = fopen(path, "rb");
    struct stat is;
    if (file == NULL || fstat(fileno(file), &is) != 0) {
        give_up(path);
    }
    input.size = (size_t)is.st_size;
    input.bytes = (uint8_t *)malloc(input.size + 1);
    if (input.bytes == NULL || fread(input.bytes, 1, input.size, file) != input.size) {
        give_up(path);
    }
    fclose(file);
    return input;
}

/* One change: some bytes are set, cut out, doubled, or moved. */
static void input_change(struct input *input)
{
    size_t at = random_below(input->size + 1);
    size_t rest = input->size - at;
    size_t count = 1 + random_below(rest < 32 ? rest + 1 : 32);
    count = count < rest ? count : rest;
    switch (random_below(6)) {
    case 0:
        if (rest > 0) {
            input->bytes[at] ^= (uint8_t)(1u << random_below(8));
        }
        break;
    case 1:
        if (rest > 0) {
            input->bytes[at] = (uint8_t)random_below(256);
        }
        break;
    case 2:
        memmove(input->bytes + at, input->bytes + at + count, rest - count);
        input->size -= count;
        break;
    case 3:
        if (input->size < SIZE_MAX_MUTATED) {
            memmove(input->bytes + at + count, input->bytes + at, rest);
            input->size += count;
        }
        break;
    case 4:
        input->size = at;
        break;
    default:
        if (count > 0) {
            memmove(input->bytes + random_below(input->size - count + 1), input->bytes + at, count);
        }
        break;
    }
}

/* The n-th of the changed ones; 0 is the input itself. The caller frees it. */
static struct input input_mutated(const struct input *from, int n)
{
    struct input input;
    size_t changes;
    random_state = (uint64_t)n * 1000003 + from->size;
    changes = n > 0 ? 1 + random_below(4) : 0;
    input.size = from->size;
    input.bytes = (uint8_t *)malloc(from->size + 32 * (changes + 1));
    if (input.bytes == NULL) {
        give_up("memory");
    }
    memcpy(input.bytes, from->bytes, from->size);
    for (size_t i = 0; i < changes; i++) {
        input_change(&input);
    }
    return input;
}

/* As a fuzzer would: the bytes end where their block ends. */
static void input_run(const struct input *input)
{
    uint8_t *exact = (uint8_t *)malloc(input->size + (input->size == 0));
    if (exact == NULL) {
        give_up("memory");
    }
    memcpy(exact, input->bytes, input->size);
    (void)LLVMFuzzerTestOneInput(exact, input->size);
    free(exact);
}

static void input_keep(const struct input *from, const char *path, int n)
{
    struct input input = input_mutated(from, n);
    const char *base = strrchr(path, '/');
    char name[512];
    FILE *file;
    snprintf(name, sizeof name, "%s/%s-%d", keep, base != NULL ? base + 1 : path, n);
    (void)mkdir(keep, 0777);
    file = fopen(name, "wb");
    if (file == NULL || fwrite(input.bytes, 1, input.size, file) != input.size) {
        give_up(name);
    }
    fclose(file);
    printf("    kept as %s\n", name);
    free(input.bytes);
}

static void file_replay(const char *path)
{
    struct input input = input_read(path);
    int status = 0;
    pid_t child;
    *progress = 0;
    fflush(stdout);
    child = fork();
    if (child < 0) {
        give_up("fork");
    }
    if (child == 0) {
        for (int i = 0; i <= mutations; i++) {
            struct input changed = input_mutated(&input, i);
            *progress = i;
            fuzz_is_unchanged = i == 0;
            alarm(SECONDS);
            input_run(&changed);
            free(changed.bytes);
        }
        free(input.bytes);
        exit(0);
    }
    while (waitpid(child, &status, 0) < 0 && errno == EINTR) {
    }
    if (WIFEXITED(status) && WEXITSTATUS(status) == 0) {
        passed++;
    } else {
        failed++;
        printf("not ok - %s", path);
        printf(*progress > 0 ? ", changed for the %d. time: " : ": ", *progress);
        printf(WIFSIGNALED(status) ? "ended by signal %d\n" : "exit status %d\n",
               WIFSIGNALED(status) ? WTERMSIG(status) : WEXITSTATUS(status));
        if (keep != NULL) {
            input_keep(&input, path, *progress);
        }
    }
    free(input.bytes);
}

static int is_visible(const struct dirent *entry)
{
    return entry->d_name[0] != '.';
}

static void path_replay(const char *path)
{
    struct stat is;
    struct dirent **names;
    int count;
    if (stat(path, &is) != 0) {
        give_up(path);
    }
    if (!S_ISDIR(is.st_mode)) {
        file_replay(path);
        return;
    }
    count = scandir(path, &names, is_visible, alphasort);
    if (count < 0) {
        give_up(path);
    }
    for (int i = 0; i < count; i++) {
        char inner[1024];
        snprintf(inner, sizeof inner, "%s/%s", path, names[i]->d_name);
        path_replay(inner);
        free(names[i]);
    }
    free(names);
}

int main(int argc, char **argv)
{
    int i = 1;
    for (; i + 1 < argc && argv[i][0] == '-'; i += 2) {
        if (strcmp(argv[i], "--mutations") == 0) {
            mutations = atoi(argv[i + 1]);
        } else if (strcmp(argv[i], "--keep") == 0) {
            keep = argv[i + 1];
        } else {
            break;
        }
    }
    if (i >= argc || argv[i][0] == '-') {
        fprintf(stderr,
                "usage: %s [--mutations N] [--keep DIRECTORY] FILE|DIRECTORY...\n"
                "Runs each input as it is, and changed in N ways (default: %d).\n",
                argv[0], MUTATIONS);
        return 2;
    }
    progress = (volatile int *)mmap(NULL, sizeof *progress, PROT_READ | PROT_WRITE,
                                    MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (progress == MAP_FAILED) {
        give_up("mmap");
    }
    for (; i < argc; i++) {
        path_replay(argv[i]);
    }
    printf("%d passed, %d failed\n", passed, failed);
    return failed != 0 || passed == 0;
}
