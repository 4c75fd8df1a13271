/* TLS with OpenSSL. OpenSSL never sees a socket: it reads and writes through the kernel table, so
 * it raises no SIGPIPE, and tests can script every byte. Its error queue belongs to the calling
 * thread, and so to the program: we leave it empty. */
#pragma once
#include "base/config.h"
#include "base/errors.h"
#include "factory/factory.h"

#ifndef DLOCK_TLS   /* without DLOCK_TLS connections use the kernel table directly */

static bool dlocki_tls_open(dlock_factory *factory, const char *const *words, dlock_error *error)
{
    (void)factory;
    (void)words;
    return dlocki_say_argument(
        error, "TLS needs OpenSSL: define DLOCK_TLS where DLOCK_IMPLEMENTATION is, and link "
               "with -lssl -lcrypto (Debian: libssl-dev).");
}

#define dlocki_tls_close(factory) ((void)(factory))
#define dlocki_tls_shake(link) ((void)(link), 0)
#define dlocki_tls_bytes_read(link) ((void)(link), 0u)
#define dlocki_tls_free(tls, polite) ((void)(tls))
#define dlocki_tls_end(link, polite) ((void)(link), (void)(polite))
#define dlocki_tls_send(link, bytes, count) 0
#define dlocki_tls_receive(link, bytes, count) 0
#define dlocki_link_pends(link) ((void)(link), false)

#else

#include "tls/base.h"
#include "tls/pem.h"
#include "tls/files.h"
#include "tls/context.h"
#include "tls/link.h"

#endif

static long dlocki_link_send(dlocki_link *link, const void *bytes, size_t count)
{
    const dlock_factory *factory = link->node->factory;
    return link->tls != NULL ? dlocki_tls_send(link, bytes, count)
                             : (factory->kernel->send)(factory->context, link->fd, bytes, count);
}

static long dlocki_link_receive(dlocki_link *link, void *bytes, size_t count)
{
    const dlock_factory *factory = link->node->factory;
    return link->tls != NULL ? dlocki_tls_receive(link, bytes, count)
                             : factory->kernel->receive(factory->context, link->fd, bytes, count);
}
