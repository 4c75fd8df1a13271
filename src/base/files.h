/* The files and the authorities of TLS, as the system provides them. */
#pragma once
#include "base/config.h"
#include "base/descriptors.h"

#if defined(DLOCK_TLS) && defined(_WIN32)
#include "windows/files.h"
#elif defined(DLOCK_TLS)
#define dlocki_path_read(fd, bytes, count) read(fd, bytes, count)
#define dlocki_path_is_stream(fd) (lseek(fd, 0, SEEK_CUR) < 0)
#define dlocki_path_close(fd) (void)close(fd)

static void dlocki_authorities_default(SSL_CTX *context)
{
    const unsigned plugs = dlocki_plug();
    (void)SSL_CTX_set_default_verify_paths(context);
    dlocki_unplug(plugs);
}

/* `again`: the file was read before, and must not block if it has become a pipe. */
static int dlocki_path_open(const char *path, bool again)
{
    return dlocki_open_to_read(path, O_NOCTTY | (again ? O_NONBLOCK : 0));
}

/* Stores the absolute path, because the program may call chdir(). Symbolic links stay unresolved:
 * Kubernetes replaces a file by changing a link. */
static void dlocki_path_locate(const char *name, char *path, size_t size)
{
    size_t used = 0;
    if (name[0] != '/' && getcwd(path, size) != NULL) {
        used = strlen(path);
        path[used++] = '/';
    }

    const bool is_absolute = name[0] == '/' || used > 0;
    if (is_absolute && used + strlen(name) < size) {
        memcpy(path + used, name, strlen(name) + 1);
    } else {
        path[0] = 0;
    }
}

/* Writes a path under which OpenSSL finds the directory. The name stays relative if the absolute
 * path cannot be reached, or has a colon, which OpenSSL reads as a separator. Returns 0 or an
 * errno. */
static int dlocki_directory_locate(const char *name, char *path, size_t size)
{
    int directory = dlocki_open_to_read(name, O_DIRECTORY);
    if (directory < 0) {
        return errno;
    }
    (void)close(directory);

    dlocki_path_locate(name, path, size);
    if (strchr(path, ':') != NULL || access(path, F_OK) != 0) {
        (void)snprintf(path, size, "%s", name);
    }
    return 0;
}
#endif
