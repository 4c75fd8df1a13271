/* See login.h. */
#include "cli/base/login.h"

#include "cli/base/password_text.h"
#include "cli/base/reread.h"
#include "cli/base/url_file.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* A connection waits for a file at most this long, and at most this part of the lease. */
enum { WAIT_MS = 100, LEASE_PART = 20 };

enum { FORMER_MAX = 2 * QUORUM_MAX };

/* The files belong to the whole process. The guard's threads log in at the same time. */
static pthread_mutex_t files_mutex = PTHREAD_MUTEX_INITIALIZER;
static struct {
    dlocki_tool_url *url;              /* with the last logins; NULL = there is no file to follow */
    char password[PASSWORD_MAX + 1];   /* the last one; "" = there is no password file            */
    struct reread url_file;
    struct reread password_file;
    int64_t wait_ms;
    bool has_sent_password;            /* sentinels do not get it, so they may have refused first */
    char former[FORMER_MAX][PASSWORD_MAX + 1];
    size_t former_count;
} files;

static bool has_password_file(void)
{
    return files.password[0] != '\0';
}

/* ---------------------------------------------------------------------------- the first reading */

static bool has_all_passwords(const dlocki_tool_url *url)
{
    dlocki_tool_login login;
    for (int i = 0; dlocki_tool_login_at(url, i, &login); i++) {
        if (login.password[0] == '\0') {
            return false;
        }
    }
    return true;
}

/* A job inherits the variable, and may run a dlock with the URL of another server. */
static bool uses_password_file(const struct settings *settings, const dlocki_tool_url *url)
{
    bool is_overridden =
        settings->is_password_file_variable && !settings->is_url_variable && has_all_passwords(url);
    return settings->password_file != NULL && !is_overridden;
}

static const char *password_option(const struct settings *settings)
{
    return settings->is_password_file_variable ? "$DLOCK_PASSWORD_FILE" : "--password-file";
}

/* The error does not name the file, because that argument may be the password itself. */
static void read_first_password(const struct settings *settings)
{
    static struct text_file file;
    const char *error = text_file_read(settings->password_file, &file);
    if (error == NULL) {
        error = password_text_parse(file.text, file.length, files.password);
    }

    if (error != NULL) {
        complain("the file of %s %s; see dlock --help", password_option(settings), error);
        exit(STATUS_USAGE);
    }
}

void login_prepare(const struct settings *settings)
{
    if (settings->password_file == NULL && settings->url_file == NULL) {
        return;
    }

    files.wait_ms = earlier(WAIT_MS, settings->lease_ms / LEASE_PART);
    files.url = dlocki_tool_parse_url(settings->url, settings->password_file != NULL);
    if (files.url == NULL) {
        return;   /* dlock_open reports the error */
    }

    if (uses_password_file(settings, files.url)) {
        read_first_password(settings);
        reread_open(&files.password_file, settings->password_file);
    }
    if (settings->url_file != NULL && dlocki_tool_has_text_logins(files.url)) {
        reread_open(&files.url_file, settings->url_file);
    }
}

/* ------------------------------------------------------------------------------- later readings */

static void reread_password(void)
{
    const struct text_file *file = reread_file(&files.password_file, files.wait_ms);
    if (file != NULL) {
        (void)password_text_parse(file->text, file->length, files.password);
    }
}

/* A login for other servers must not be sent to these. */
static void reread_url(void)
{
    static char text[URL_FILE_MAX + 1];
    const struct text_file *file = reread_file(&files.url_file, files.wait_ms);
    if (file == NULL || url_text_parse(file->text, file->length, text) != NULL) {
        return;
    }

    dlocki_tool_url *url = dlocki_tool_parse_url(text, has_password_file());
    if (url != NULL && dlocki_tool_has_text_logins(url) &&
        dlocki_tool_has_same_servers(url, files.url)) {
        dlocki_tool_free_url(files.url);
        files.url = url;
    } else {
        dlocki_tool_free_url(url);
    }
}

/* Only doctor connects to a server that a quorum's URL does not name: the replica of one of its
 * servers. It gets the login that its factory began with, which is that server's. */
static dlocki_tool_login choose_login(const char *username, const char *password)
{
    dlocki_tool_login login = {username, password};
    (void)dlocki_tool_login_at(files.url, dlocki_tool_server_of_login(files.url, username), &login);

    bool has_own_password = dlocki_tool_is_quorum(files.url) && login.password[0] != '\0';
    if (has_password_file() && !has_own_password) {
        login.password = files.password;
        files.has_sent_password = true;
    }
    return login;
}

/* This is dlock_config.login. */
static void write_login(char *username, char *password, size_t size, void *user)
{
    (void)user;
    pthread_mutex_lock(&files_mutex);
    reread_url();
    reread_password();

    dlocki_tool_login login = choose_login(username, password);
    if (strcmp(username, login.username) != 0) {
        snprintf(username, size, "%s", login.username);
    }
    if (strcmp(password, login.password) != 0) {
        snprintf(files.former[files.former_count++ % FORMER_MAX], PASSWORD_MAX + 1, "%s", password);
        snprintf(password, size, "%s", login.password);
    }
    pthread_mutex_unlock(&files_mutex);
}

void login_update_sentinels(dlock_factory *factory)
{
    dlocki_tool_sentinel first;
    if (files.url_file.path == NULL || !dlocki_tool_sentinel_at(factory, 0, &first)) {
        return;
    }

    pthread_mutex_lock(&files_mutex);
    reread_url();
    dlocki_tool_copy_sentinel_login(factory, files.url);
    pthread_mutex_unlock(&files_mutex);
}

/* With `login`, the library refuses to go from a unix socket to config.host, as doctor does for a
 * replica. Without a password it may, so these brief visits do not follow --url-file. */
dlock_factory *login_open(const char *url, dlock_config config, dlock_error *error)
{
    bool follows_url = files.url_file.path != NULL && config.host == NULL;
    if (has_password_file() || follows_url) {
        config.login = write_login;
    }

    dlock_factory *factory = dlock_open(url, &config, error);
    if (factory != NULL) {
        login_update_sentinels(factory);
    }
    return factory;
}

dlock_factory *open_factory(const struct settings *settings)
{
    dlock_error error;
    dlock_config config = {.tls_insecure = settings->insecure};
    dlock_factory *factory = login_open(settings->url, config, &error);
    if (factory == NULL) {
        complain("%s", error.text);
        exit(status_of(settings, error.code));
    }
    tell_ignored(settings, factory);
    return factory;
}

bool login_may_be_late(dlock_factory *factory, const dlock_error *error)
{
    bool can_change = files.url_file.path != NULL || files.password_file.path != NULL;
    return can_change && error->code == DLOCK_REFUSED && dlocki_tool_refuses_login(factory);
}

/* Both files have been read, so their names are not secrets that were given in their place. */
void login_tell_source(const struct settings *settings, dlock_factory *factory)
{
    if (factory == NULL || !dlocki_tool_refuses_login(factory)) {
        return;
    }

    if (files.has_sent_password) {
        complain("a password came from the file %s of %s, not from the URL; blanks in that file "
                 "are part of it",
                 settings->password_file, password_option(settings));
    } else if (settings->url_file != NULL) {
        complain("the login came from the file %s of --url-file; no $ or \\ in it is expanded",
                 settings->url_file);
    }
}

bool login_former_password(int i, dlocki_tool_secret *secret)
{
    if (i >= FORMER_MAX) {
        return false;
    }
    *secret = (dlocki_tool_secret){files.former[i], strlen(files.former[i])};
    return true;
}
