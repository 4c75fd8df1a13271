/* The world of fuzz/session.c: a kernel in which nothing happens by itself, a server that reads
 * what it is sent and answers as the steps want, and a witness who writes down what was granted to
 * whom. Its clock moves by steps, and while a call blocks. */
#ifndef FUZZ_SESSION_H
#define FUZZ_SESSION_H

#include "fuzz/session/world.h"
#include "fuzz/session/witness.h"
#include "fuzz/session/kernel.h"
#include "fuzz/session/server.h"
#include "fuzz/session/steps.h"

#endif /* FUZZ_SESSION_H */
