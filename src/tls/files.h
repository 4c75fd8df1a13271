/* Reads certificates and keys from files. */
#pragma once
#include "base/config.h"
#include "base/errors.h"
#include "base/files.h"
#include "tls/base.h"
#include "tls/pem.h"

/* Reads to the end; returns 0 or an errno. */
static int dlocki_read_all(int fd, BUF_MEM *bytes)
{
    enum { STEP = 4096 };
    size_t size = 0;
    while (size <= DLOCKI_FILE_MAX) {
        ptrdiff_t got;
        if (bytes == NULL || BUF_MEM_grow_clean(bytes, size + STEP) == 0) {
            return ENOMEM;
        }
        got = dlocki_path_read(fd, bytes->data + size, STEP);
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
static bool dlocki_file_read(dlocki_file *file, const char *path, bool again, bool *changed)
{
    BUF_MEM *old = file->bytes;
    BUF_MEM *bytes = BUF_MEM_new();
    int fd = dlocki_path_open(path, again);
    int failed = fd < 0 ? errno : dlocki_read_all(fd, bytes);
    if (fd >= 0) {
        file->is_stream = old == NULL && dlocki_path_is_stream(fd);
        dlocki_path_close(fd);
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
        (void)dlocki_file_read(file, file->path, true, changed);
    }
}

static bool dlocki_file_open(dlocki_file *file, const char *name)
{
    bool changed;
    if (name == NULL) {
        return true;
    }
    dlocki_path_locate(name, file->path, sizeof file->path);
    return dlocki_file_read(file, name, false, &changed);
}

/* Checks tls_ca_dir now: OpenSSL only stores the name. */
static bool dlocki_directory_open(dlocki_file *file, const char *name)
{
    int failed = dlocki_directory_locate(name, file->path, sizeof file->path);
    return failed == 0 || dlocki_file_fail_errno(file, failed);
}
