/* Collects the command's output, and passes arguments to it. */
#ifndef FUZZ_CLI_CALLS_H
#define FUZZ_CLI_CALLS_H

#include "fuzz/command/command.h"

enum { ARGUMENTS_MAX = 40 };

static inline void capture_end(struct capture *capture)
{
    if (capture->file != NULL) {
        fclose(capture->file);
        free(capture->text);
    }
    *capture = (struct capture){NULL, NULL, 0};
}

static inline void capture_begin(struct capture *capture)
{
    capture_end(capture);
    capture->file = open_memstream(&capture->text, &capture->length);
    FUZZ_CHECK(capture->file != NULL);
}

/* Returns the output so far. It has no control character but the line feed. */
static inline const char *captured(struct capture *capture)
{
    FUZZ_CHECK(fflush(capture->file) == 0);
    const unsigned char *bytes = (const unsigned char *)capture->text;
    for (size_t i = 0; i < capture->length; i++) {
        FUZZ_CHECK(bytes[i] == '\n' || (bytes[i] >= ' ' && bytes[i] != 0x7f));
        FUZZ_CHECK(bytes[i] != 0xc2 || bytes[i + 1] < 0x80 || bytes[i + 1] > 0x9f);
    }
    return capture->text;
}

struct arguments {
    int count;
    char *all[ARGUMENTS_MAX + 32];   /* room for the options that settings_write adds */
    char **argv;                     /* a copy that ends after its NULL */
    struct settings settings;
};

static inline __attribute__((format(printf, 2, 3))) void argument_add(struct arguments *arguments,
                                                                      const char *format, ...)
{
    struct capture word = {NULL, NULL, 0};
    va_list values;
    capture_begin(&word);
    va_start(values, format);
    vfprintf(word.file, format, values);
    va_end(values);
    FUZZ_CHECK(fflush(word.file) == 0);
    arguments->all[arguments->count++] = fuzz_copy(word.text, word.length, 1);
    capture_end(&word);
}

/* False: dlock would have exited. */
static inline bool arguments_read(struct arguments *arguments)
{
    size_t size = (size_t)(arguments->count + 1) * sizeof *arguments->all;
    arguments->argv = (char **)(void *)fuzz_copy(arguments->all, size, 0);
    optind = 0;   /* makes getopt start again */
    if (setjmp(world.exited) != 0) {
        return false;
    }
    read_arguments(&arguments->settings, arguments->count, arguments->argv);
    return true;
}

static inline void arguments_free(struct arguments *arguments)
{
    for (int i = 0; i < arguments->count; i++) {
        free(arguments->all[i]);
    }
    free(arguments->argv);
    free(arguments->settings.url);
}

#endif /* FUZZ_CLI_CALLS_H */
