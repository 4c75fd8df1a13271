/* Reads certificates and keys from files. */
#pragma once
#include "base/config.h"
#include "base/errors.h"
#include "net/tls_base.h"
#include "net/tls_pem.h"

/* Reads to the end; returns 0 or an errno. */
static int dlocki_read_all(int fd, BUF_MEM *bytes)
{
    enum { STEP = 4096 };
    size_t size = 0;
    while (size <= DLOCKI_FILE_MAX) {
        ssize_t got;
        if (bytes == NULL || BUF_MEM_grow_clean(bytes, size + STEP) == 0) {
            return ENOMEM;
        }
        got = read(fd, bytes->data + size, STEP);
        if (got == 0 || (got < 0 && errno != EINTR)) {
            bytes->length = size;
            return got == 0 ? 0 : errno;
        }
        size += got > 0 ? (size_t)got : 0;
    }
    return EFBIG;
}

/* Reads a file, and sets `changed` if it differs from the last reading. It compares the content,
 * because a file can be rewritten with the same size and time. */
static bool dlocki_file_read(dlocki_file *file, const char *path, int flags, bool *changed)
{
    BUF_MEM *old = file->bytes;
    BUF_MEM *bytes = BUF_MEM_new();
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOCTTY | flags);
    int failed = fd < 0 ? errno : dlocki_read_all(fd, bytes);
    if (fd >= 0) {
        file->is_stream = old == NULL && lseek(fd, 0, SEEK_CUR) < 0;
        (void)close(fd);
    }
    if (failed != 0 || bytes->length == 0) {
        BUF_MEM_free(bytes);
        return failed != 0 ? dlocki_file_fail_errno(file, failed)
                           : dlocki_file_fail(file, "is empty");
    }
    if (old == NULL || old->length != bytes->length ||
        memcmp(old->data, bytes->data, old->length) != 0) {
        *changed = true;
    }
    file->bytes = bytes;
    BUF_MEM_free(old);   /* this wipes it */
    return true;
}

/* Does the path name a descriptor? Its number may belong to another file later. */
static bool dlocki_path_is_descriptor(const char *path)
{
    return strncmp(path, "/dev/fd/", 8) == 0 || strcmp(path, "/dev/stdin") == 0 ||
           (strncmp(path, "/proc/", 6) == 0 && strstr(path, "/fd/") != NULL);
}

/* Reads a file again, if it is one that can be read twice. A file that can no longer be read keeps
 * its last content. */
static void dlocki_file_refresh(dlocki_file *file, bool *changed)
{
    file->cause = NULL;
    if (file->path[0] != 0 && !file->is_stream && !dlocki_path_is_descriptor(file->path)) {
        (void)dlocki_file_read(file, file->path, O_NONBLOCK, changed);
    }
}

/* Stores the absolute path, because the program may call chdir(). Symbolic links stay unresolved:
 * Kubernetes replaces a file by changing a link. */
static void dlocki_file_locate(dlocki_file *file, const char *name)
{
    char *path = file->path;
    size_t used = 0;
    if (name[0] != '/' && getcwd(path, sizeof file->path) != NULL) {
        used = strlen(path);
        path[used++] = '/';
    }
    if ((name[0] == '/' || used > 0) && used + strlen(name) < sizeof file->path) {
        memcpy(path + used, name, strlen(name) + 1);
    } else {
        path[0] = 0;
    }
}

static bool dlocki_file_open(dlocki_file *file, const char *name)
{
    bool changed;
    if (name == NULL) {
        return true;
    }
    dlocki_file_locate(file, name);
    return dlocki_file_read(file, name, 0, &changed);
}

/* Checks tls_ca_dir now: OpenSSL only stores the name. The name stays relative if the absolute path
 * cannot be reached, or has a colon, which OpenSSL reads as a separator. */
static bool dlocki_directory_open(dlocki_file *file, const char *name)
{
    int directory = open(name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (directory < 0) {
        return dlocki_file_fail_errno(file, errno);
    }
    (void)close(directory);
    dlocki_file_locate(file, name);
    if (strchr(file->path, ':') != NULL || access(file->path, F_OK) != 0) {
        (void)snprintf(file->path, sizeof file->path, "%s", name);
    }
    return true;
}
