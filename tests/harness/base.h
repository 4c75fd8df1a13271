/* The headers, macros and limits that every test uses. */
#ifndef SUPPORT_BASE_H
#define SUPPORT_BASE_H

#include <setjmp.h>
#include <stdarg.h>
#ifndef __cplusplus
#include <stdatomic.h>
#endif
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/types.h>

#include <hiredis/hiredis.h>
#include <poll.h>

#include "tests/harness/test.h"

#define COUNT(table) (sizeof(table) / sizeof *(table))

/* Does a sanitizer look on? What takes seconds takes minutes then, and malloc is not ours. */
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
#define SANITIZED 1
#elif defined(__has_feature)
#if __has_feature(address_sanitizer) || __has_feature(thread_sanitizer)
#define SANITIZED 1
#endif
#endif
#ifndef SANITIZED
#define SANITIZED 0
#endif

enum { SERVER_OPTIONS_MAX = 32, SERVER_PATH_MAX = 108, SERVER_URL_MAX = 160 };

static inline bool begins_with(const char *text, const char *beginning)
{
    return strncmp(text, beginning, strlen(beginning)) == 0;
}

#endif /* SUPPORT_BASE_H */
