/* A program's warning flags are meant for its own code, so gcc and clang treat the rest of this
 * file as a system header. dlock's own builds define DLOCKI_WARNINGS. */
#if !defined(DLOCKI_WARNINGS) && defined(__INCLUDE_LEVEL__) && __INCLUDE_LEVEL__ > 0
#pragma GCC system_header
#endif

/* -std=c99 and the like hide POSIX, which only the implementation needs. The program's own choice
 * stays, and after the C library's first header it is too late to ask. */
#if defined(DLOCK_IMPLEMENTATION) && defined(__linux__) && defined(__STRICT_ANSI__) && \
    !defined(_FEATURES_H) && !defined(_POSIX_C_SOURCE) && !defined(_XOPEN_SOURCE) && \
    !defined(_GNU_SOURCE) && !defined(_DEFAULT_SOURCE) && !defined(_BSD_SOURCE)
#define _POSIX_C_SOURCE 200809L
#endif
