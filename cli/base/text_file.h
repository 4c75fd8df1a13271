/* Reads a small file that holds a secret. The errors continue "the file of --option ...". */
#ifndef TEXT_FILE_H
#define TEXT_FILE_H

#include <stddef.h>

enum { TEXT_FILE_MAX = 65536 };

struct text_file {
    size_t length;
    char text[TEXT_FILE_MAX + 1];   /* ends with a NUL, and may contain more of them */
};

/* Returns NULL, or else the error. Has no time limit, because the file may be a pipe. */
const char *text_file_read(const char *path, struct text_file *file);

#endif /* TEXT_FILE_H */
