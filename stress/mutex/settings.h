/* The settings of a run, from the command line. */
#ifndef MUTEX_SETTINGS
#define MUTEX_SETTINGS

#include <stdbool.h>
#include <stdint.h>

struct settings {
    const char *url;             /* NULL: a server of our own */
    const char *faults;
    const char *holders;
    const char *json;
    const char *junit;
    const char *markdown;
    const char *svg;
    int64_t processes;
    int64_t keys;
    int64_t seconds;
    int64_t expiry_ms;
    int64_t hold_us;
    int64_t seed;                /* -1: none was given */
    int64_t replicas;
    int64_t quorum;
    bool sentinel;
    bool cluster;
    bool tls;
    bool demo;
    bool fail_fast;
    bool require_exercised;
};

extern struct settings settings;

/* False: *status is how to end. */
bool read_settings(int argc, char **argv, int *status);

int64_t or_else(int64_t given, int64_t otherwise);

#endif /* MUTEX_SETTINGS */
