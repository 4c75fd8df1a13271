/* Keeps a shared library loaded, because its code may still run after the program unloads it. */
#pragma once
#include "base/config.h"

#if !defined(DLOCK_NO_THREADS) || defined(DLOCK_TLS)
#ifdef __GLIBC__
/* Weak, because before glibc 2.34 these need -ldl. dladdr is also hidden without _GNU_SOURCE. */
static int dlocki_dladdr(const void *, void *) __attribute__((weakref("dladdr")));
static void *dlocki_dlopen(const char *, int) __attribute__((weakref("dlopen")));
extern char *dlocki_argv_0 __asm__("__progname_full");   /* program_invocation_name */
#endif

/* `inside` is any constant text of that library. */
static void dlocki_module_keep(const char *inside)
{
#if defined(_WIN32)
    HMODULE module;
    (void)GetModuleHandleExA(GET_MODULE_HANDLE_EX_FLAG_FROM_ADDRESS | GET_MODULE_HANDLE_EX_FLAG_PIN,
                             inside, &module);
#elif defined(__GLIBC__)
    /* For the program itself, dlopen() would search the folders of libraries in vain. */
    const char *info[4];   /* a Dl_info, which begins with the name of the file */
    if (dlocki_dladdr != NULL && dlocki_dlopen != NULL && dlocki_dladdr(inside, info) != 0 &&
        info[0] != dlocki_argv_0) {
        (void)dlocki_dlopen(info[0], RTLD_LAZY | RTLD_NOLOAD);
    }
#elif defined(__linux__)
    (void)inside;   /* musl never unmaps a library */
#else
    Dl_info info;
    if (dladdr(inside, &info) != 0) {
        (void)dlopen(info.dli_fname, RTLD_LAZY | RTLD_LOCAL | RTLD_NOLOAD);
    }
#endif
}
#endif
