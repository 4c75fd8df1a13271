#include "password.h"

#include "cli/base/command.h"
#include "cli/base/password_text.h"
#include "cli/base/reread.h"

#include <openssl/crypto.h>

/* A connection waits for the file at most this long. */
enum { WAIT_MS = 100 };

struct password {
    dlocki_tool_url *url;   /* NULL = it is invalid, which dlock_open reports */
    char last[PASSWORD_MAX + 1];
    struct reread file;
};

/* For reread_open. The command exits without memory; here the file is then read only once. */
void *allocated(void *memory)
{
    return memory;
}

static void wipe_and_free(struct password *password)
{
    OPENSSL_cleanse(password, sizeof *password);
    free(password);
}

/* The error does not name the file, because that argument may be the password itself. */
PyObject *password_read(PyObject *Py_UNUSED(module), PyObject *path)
{
    char *name;
    if (PyBytes_AsStringAndSize(path, &name, NULL) != 0) {
        return NULL;
    }
    struct password *password = calloc(1, sizeof *password);
    if (password == NULL) {
        return PyErr_NoMemory();
    }

    struct text_file *file = &password->file.file;
    PyThreadState *state = PyEval_SaveThread();
    const char *error = text_file_read(name, file);
    PyEval_RestoreThread(state);
    if (error == NULL) {
        error = password_text_parse(file->text, file->length, password->last);
    }

    PyObject *result = NULL;
    if (error == NULL) {
        result = PyBytes_FromString(password->last);
    } else {
        PyErr_Format(PyExc_ValueError, "The password file %s.", error);
    }
    wipe_and_free(password);
    return result;
}

struct password *password_open(const char *url, const char *path, const char *first)
{
    struct password *password = calloc(1, sizeof *password);
    if (password != NULL) {
        password->url = dlocki_tool_parse_url(url, true);
        snprintf(password->last, sizeof password->last, "%s", first);
        reread_open(&password->file, path);
    }
    return password;
}

void password_close(struct password *password)
{
    if (password == NULL) {
        return;
    }
    dlocki_tool_free_url(password->url);

    /* A slow reading may never end, and then its thread keeps the memory. */
    if (password->file.reader == getpid()) {
        if (!password->file.is_done) {
            pthread_detach(password->file.thread);
            return;
        }
        (void)reread_file(&password->file, 0);
    }

    free(password->file.path);
    wipe_and_free(password);
}

static bool has_own_password(const dlocki_tool_url *url, const char *username)
{
    dlocki_tool_login login;
    return dlocki_tool_is_quorum(url) &&
           dlocki_tool_login_at(url, dlocki_tool_server_of_login(url, username), &login) &&
           login.password[0] != '\0';
}

void password_login(char *username, char *secret, size_t size, void *user)
{
    struct password *password = user;
    if (password->url == NULL || has_own_password(password->url, username)) {
        return;
    }

    const struct text_file *file = reread_file(&password->file, WAIT_MS);
    if (file != NULL) {
        (void)password_text_parse(file->text, file->length, password->last);
    }
    snprintf(secret, size, "%s", password->last);
}
