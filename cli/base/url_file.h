/* Reads the URL for --url-file. The errors continue "the file of --url-file ...", and quote nothing
 * from the file, because any line may be a secret. */
#ifndef URL_FILE_H
#define URL_FILE_H

#include "cli/base/text_file.h"

#include <stddef.h>

enum { URL_FILE_MAX = TEXT_FILE_MAX };

/* Returns NULL after it has written the URL, or else the error. */
const char *url_file_read(const char *path, char url[URL_FILE_MAX + 1]);

/* The same for a file's content, which has at most URL_FILE_MAX bytes, and a NUL after them. */
const char *url_text_parse(const char *text, size_t length, char url[URL_FILE_MAX + 1]);

#endif /* URL_FILE_H */
