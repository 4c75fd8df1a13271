/* Finds the password in the content of a file. */
#ifndef PASSWORD_TEXT_H
#define PASSWORD_TEXT_H

#include "cli/base/library.h"

#include <stddef.h>

enum { PASSWORD_MAX = DLOCKI_TOOL_SECRET_MAX };

/* `text` has a NUL after its `length` bytes. Returns NULL after it has written the password.
 * Otherwise the password stays, and the error continues "the file of --password-file ...". */
const char *password_text_parse(const char *text, size_t length, char password[PASSWORD_MAX + 1]);

#endif /* PASSWORD_TEXT_H */
