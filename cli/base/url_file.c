/* See url_file.h. The parser is in url_text.c. */
#include "cli/base/url_file.h"

const char *url_file_read(const char *path, char url[URL_FILE_MAX + 1])
{
    static struct text_file file;
    const char *error = text_file_read(path, &file);
    if (error != NULL) {
        return error;
    }
    return url_text_parse(file.text, file.length, url);
}
