/* Finds out whether a server has denied a call because of the database. The library can name that
 * cause only if SELECT fails, and it sends none for database 0. */
#ifndef DATABASE_H
#define DATABASE_H

#include "cli/base/command.h"

/* Returns what to do, or NULL if this error has another cause. After a refusal it asks the server,
 * so do not call it from a callback. */
const char *database_advice(dlock_factory *factory, const dlock_error *error);

/* Follows the complaint about a failure: prints that advice, if there is any. */
void database_tell(dlock_factory *factory, const dlock_error *error);

#endif /* DATABASE_H */
