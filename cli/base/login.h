/* Logins that change: before each connection, dlock reads --password-file and --url-file again. */
#ifndef LOGIN_H
#define LOGIN_H

#include "cli/base/command.h"
#include "cli/base/library.h"

/* Call it once, before the first factory is opened. Exits if the password's file is unusable. */
void login_prepare(const struct settings *settings);

/* dlock_open, for a factory that follows the files. `url` is that of the settings, or one server of
 * their quorum. */
dlock_factory *login_open(const char *url, dlock_config config, dlock_error *error);

/* The same with the plain settings. Exits if the URL is invalid. */
dlock_factory *open_factory(const struct settings *settings);

/* dlock_config.login does not apply to sentinels. This gives them their login from --url-file. */
void login_update_sentinels(dlock_factory *factory);

/* Has a server refused a login that a file may yet replace? */
bool login_may_be_late(dlock_factory *factory, const dlock_error *error);

/* If a server has refused a login that came from a file, names that file. */
void login_tell_source(const struct settings *settings, dlock_factory *factory);

/* The passwords that a newer one has replaced, from number 0 on. A server's error can still quote
 * them. False: there is no more. */
bool login_former_password(int i, dlocki_tool_secret *secret);

#endif /* LOGIN_H */
