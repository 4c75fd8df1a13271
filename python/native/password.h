/* The password file of a factory. The command's code reads and parses it. */
#pragma once

#include "objects.h"

PyObject *password_read(PyObject *module, PyObject *path);

/* Returns NULL without memory. */
struct password *password_open(const char *url, const char *path, const char *first);
void password_close(struct password *password);

/* This is dlock_config.login, and `user` is the struct password. */
void password_login(char *username, char *secret, size_t size, void *user);
