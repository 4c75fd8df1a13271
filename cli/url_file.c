/* See url_file.h. The parser is in url_text.c. */
#include "url_file.h"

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
const char *url_file_read(const char *path, char url[URL_FILE_MAX + 1])
{
    static char text[URL_FILE_MAX + 1];
    FILE *file = fopen(path, "r");
    if (file == NULL) {
        return unreadable(errno);
    }
    size_t length = fread(text, 1, sizeof text, file);
    const char *error = ferror(file) ? unreadable(errno) : NULL;
    fclose(file);
    if (error != NULL || length > URL_FILE_MAX) {
        return error != NULL ? error : "is larger than 64 KiB";
    }
    text[length] = '\0';
    return url_text_parse(text, length, url);
}
