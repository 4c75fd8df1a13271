/* For targets that allocate much. AddressSanitizer holds back 256 MB of freed memory, so no new
 * block is ever in the processor's cache. A use after free happens within one input, for which far
 * less is enough. ASAN_OPTIONS=quarantine_size_mb=256 restores the default. */
#ifndef FUZZ_QUARANTINE_H
#define FUZZ_QUARANTINE_H

/* NOLINTNEXTLINE(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the sanitizer's name */
__attribute__((no_sanitize_address)) const char *__asan_default_options(void)
{
    return "quarantine_size_mb=16:allocator_release_to_os_interval_ms=-1";
}

#endif /* FUZZ_QUARANTINE_H */
