/* The files and the authorities of TLS on Windows. Paths are UTF-8. */
#pragma once
#include "base/config.h"

#define DLOCKI_WIDE_MAX 4096

#define dlocki_path_read(fd, bytes, count) _read(fd, bytes, count)
#define dlocki_path_is_stream(fd) (_lseek(fd, 0, SEEK_CUR) < 0)
#define dlocki_path_close(fd) (void)_close(fd)

static bool dlocki_path_widen(const char *path, WCHAR *wide)
{
    return MultiByteToWideChar(CP_UTF8, MB_ERR_INVALID_CHARS, path, -1, wide, DLOCKI_WIDE_MAX) > 0;
}

/* `length` is what the function that wrote `wide` has returned. If it failed, `path` is "". */
static void dlocki_path_narrow(const WCHAR *wide, DWORD length, char *path, size_t size)
{
    if (length == 0 || length >= DLOCKI_WIDE_MAX ||
        WideCharToMultiByte(CP_UTF8, 0, wide, -1, path, (int)size, NULL, NULL) == 0) {
        path[0] = 0;
    }
}

/* Returns 0 for a directory, or else an errno. */
static int dlocki_directory_check(const char *path)
{
    WCHAR wide[DLOCKI_WIDE_MAX];
    DWORD kind = INVALID_FILE_ATTRIBUTES;
    if (dlocki_path_widen(path, wide)) {
        kind = GetFileAttributesW(wide);
    }

    if (kind == INVALID_FILE_ATTRIBUTES) {
        return GetLastError() == ERROR_ACCESS_DENIED ? EACCES : ENOENT;
    }
    return (kind & FILE_ATTRIBUTE_DIRECTORY) != 0 ? 0 : ENOTDIR;
}

static int dlocki_path_open(const char *path, bool again)
{
    WCHAR wide[DLOCKI_WIDE_MAX];
    (void)again;

    if (dlocki_directory_check(path) == 0) {
        errno = EISDIR;
        return -1;
    }
    if (!dlocki_path_widen(path, wide)) {
        errno = ENOENT;
        return -1;
    }

    int fd = -1;
    errno = _wsopen_s(&fd, wide, _O_RDONLY | _O_BINARY | _O_NOINHERIT, _SH_DENYNO, 0);
    return fd;
}

static void dlocki_path_locate(const char *name, char *path, size_t size)
{
    WCHAR wide[DLOCKI_WIDE_MAX];
    WCHAR whole[DLOCKI_WIDE_MAX];
    DWORD length = 0;

    if (dlocki_path_widen(name, wide)) {
        length = GetFullPathNameW(wide, DLOCKI_WIDE_MAX, whole, NULL);
    }
    dlocki_path_narrow(whole, length, path, size);
}

/* OpenSSL searches a directory with the ANSI code page, and reads a semicolon as a separator. */
static bool dlocki_is_plain_path(const char *path)
{
    const char *at = path;
    while (*at >= ' ' && *at <= '~' && *at != ';') {
        at++;
    }
    return at > path && *at == 0;
}

/* Writes a path under which OpenSSL finds the directory. Returns 0 or an errno. */
static int dlocki_directory_locate(const char *name, char *path, size_t size)
{
    WCHAR wide[DLOCKI_WIDE_MAX];
    int failed = dlocki_directory_check(name);
    dlocki_path_locate(name, path, size);
    if (failed != 0) {
        return failed;
    }

    if (!dlocki_is_plain_path(path) && dlocki_path_widen(path, wide)) {
        dlocki_path_narrow(wide, GetShortPathNameW(wide, wide, DLOCKI_WIDE_MAX), path, size);
    }
    return dlocki_is_plain_path(path) ? 0 : EILSEQ;
}

/* Not OpenSSL's default paths: on Windows any user may be able to create them. */
static void dlocki_authorities_default(SSL_CTX *context)
{
#if OPENSSL_VERSION_NUMBER >= 0x30200000L
    (void)SSL_CTX_load_verify_store(context, "org.openssl.winstore:");
#else
    (void)context;
#endif
}
