/* See text_file.h. */
#include "cli/base/text_file.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

static const char *unreadable(int number)
{
    static char text[128];
    snprintf(text, sizeof text, "cannot be read: %s", strerror(number));
    return text;
}

/* Reads up to the end and not by the file's size, because the file may be a pipe. */
const char *text_file_read(const char *path, struct text_file *file)
{
    FILE *stream = fopen(path, "r");
    if (stream == NULL) {
        return unreadable(errno);
    }

    file->length = fread(file->text, 1, sizeof file->text, stream);
    const char *error = ferror(stream) ? unreadable(errno) : NULL;
    fclose(stream);
    if (error != NULL) {
        return error;
    }
    if (file->length > TEXT_FILE_MAX) {
        return "is larger than 64 KiB";
    }

    file->text[file->length] = '\0';
    return NULL;
}
