/* Keeps a shared library loaded, because its code may still run after the program unloads it. */
#pragma once
#include "base/config.h"

#if !defined(DLOCK_NO_THREADS) || defined(DLOCK_TLS)
#ifdef __GLIBC__
/* Weak, because before glibc 2.34 these need -ldl. dladdr is also hidden without _GNU_SOURCE. */
static int dlocki_dladdr(const void *, void *) __attribute__((weakref("dladdr")));
static void *dlocki_dlopen(const char *, int) __attribute__((weakref("dlopen")));
static void *dlocki_dlsym(void *, const char *) __attribute__((weakref("dlsym")));
static int dlocki_dlclose(void *) __attribute__((weakref("dlclose")));
extern char *dlocki_argv_0 __asm__("__progname_full");   /* program_invocation_name */

/* The library that contains an address. NULL if that is unknown, or is the program itself, for
 * which dlopen() would search the folders of libraries in vain. */
static const char *dlocki_module_name(const void *inside)
{
    const char *info[4];   /* a Dl_info, which begins with the name of the file */
    bool is_known =
        dlocki_dladdr != NULL && dlocki_dlopen != NULL && dlocki_dladdr(inside, info) != 0;
    return is_known && info[0] != dlocki_argv_0 ? info[0] : NULL;
}
#endif

/* `inside` is any constant text of that library. */
static void dlocki_module_keep(const char *inside)
{
#if defined(_WIN32)
    HMODULE module;
    (void)GetModuleHandleExA(GET_MODULE_HANDLE_EX_FLAG_FROM_ADDRESS | GET_MODULE_HANDLE_EX_FLAG_PIN,
                             inside, &module);
#elif defined(__GLIBC__)
    const char *name = dlocki_module_name(inside);
    if (name != NULL) {
        (void)dlocki_dlopen(name, RTLD_LAZY | RTLD_NOLOAD);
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

#ifdef __GLIBC__
/* The library in which `user` or its dependencies define the symbol; NULL = none. */
static inline const char *dlocki_module_provider(const char *user, const char *symbol)
{
    const char *name;
    void *handle = dlocki_dlopen(user, RTLD_LAZY | RTLD_NOLOAD);
    if (handle == NULL) {
        return NULL;
    }

    name = dlocki_module_name(dlocki_dlsym(handle, symbol));
    (void)dlocki_dlclose(handle);
    return name;
}
#endif

/* dlocki_module_keep takes the loader's lock, which another thread may hold while it waits for the
 * caller. So a constructor tries this first, with a symbol of that library. False: call
 * dlocki_module_keep at the first use. */
static inline bool dlocki_module_keep_at_load(const char *inside, const char *symbol)
{
#ifdef __GLIBC__
    const char *ours = dlocki_module_name(__func__);
    const char *its = dlocki_module_name(inside);
    if (ours == NULL || its == NULL) {
        return true;   /* the program and its dependencies are never unloaded */
    }

    /* dlock's own library may be unloaded while it is unused. For a library that is no dependency,
     * dlopen() could run the constructors too early. */
    if (its == ours || its != dlocki_module_provider(ours, symbol)) {
        return false;
    }
    dlocki_module_keep(inside);
    return true;
#else
    (void)inside;
    (void)symbol;
    return false;
#endif
}
#endif
