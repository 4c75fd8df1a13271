/* Preloaded into a server, this library counts its TLS handshakes, and can slow them down. */
#define _GNU_SOURCE   /* RTLD_NEXT */
#include "stress/fleet/meter.h"

#include <dlfcn.h>
#include <fcntl.h>
#include <openssl/ssl.h>
#include <stdbool.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

static struct meter *meter;
static void (*real_set_accept_state)(SSL *);
static void (*real_free)(SSL *);

__attribute__((constructor)) static void prepare(void)
{
    real_set_accept_state = (void (*)(SSL *))dlsym(RTLD_NEXT, "SSL_set_accept_state");
    real_free = (void (*)(SSL *))dlsym(RTLD_NEXT, "SSL_free");

    const char *path = getenv(METER_VARIABLE);
    int fd = path != NULL ? open(path, O_RDWR) : -1;
    if (fd >= 0) {
        void *mapped = mmap(NULL, sizeof *meter, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
        meter = mapped != MAP_FAILED ? mapped : NULL;
        close(fd);
    }
}

/* The server signs right after it has written its certificate, even if the client has left. */
static void on_handshake_step(const SSL *session, int step, int result)
{
    (void)result;
    bool signs_next = step == SSL_CB_ACCEPT_LOOP && SSL_get_state(session) == TLS_ST_SW_CERT;
    if (!signs_next) {
        return;
    }

    meter->handshakes++;
    SSL_set_app_data((SSL *)session, meter);   /* a mark for SSL_free */
    if (meter->delay_ms > 0) {
        usleep((useconds_t)meter->delay_ms * 1000);
    }
}

/* Redis and Valkey call this for each connection that they accept. */
void SSL_set_accept_state(SSL *s)
{
    real_set_accept_state(s);
    if (meter != NULL) {
        SSL_set_info_callback(s, on_handshake_step);
    }
}

void SSL_free(SSL *ssl)
{
    bool was_counted = meter != NULL && ssl != NULL && SSL_get_app_data(ssl) == meter;
    if (was_counted) {
        meter->closed++;
    }
    real_free(ssl);
}
