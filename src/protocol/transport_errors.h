/* The failures below the Redis protocol: the errors of socket() and connect(), and the alerts of
 * TLS. Each one fits an outage, or is a refusal: a mistake that persists while the server is
 * healthy and may have a holder, so that fail_open must not apply.
 *
 * An alert that is not listed is a refusal, because a peer that sends one is alive. An errno that
 * is not listed is an outage, because systems have many more for a broken network.
 *
 * An alert that is a refusal gives the code REFUSED, and dlocki_tls_may_recover says whether it
 * ends a wait. An errno never gives that code, so waits go on: a server that restarts sets the
 * rights of its unix socket a moment after it creates the socket. */
#pragma once
#include "base/config.h"
#include "base/kernel.h"

enum dlocki_transport_source { DLOCKI_ERRNO, DLOCKI_ALERT };

enum dlocki_transport_class {
    DLOCKI_IS_OUTAGE,
    DLOCKI_IS_TCP_OUTAGE,   /* a firewall or a route can cause it; on a unix socket, a refusal */
    DLOCKI_IS_REFUSAL,
    DLOCKI_IS_OWN_FAULT     /* a refusal that blames the client's certificate                  */
};

typedef struct dlocki_transport_error {
    int source;
    int number;
    int kind;           /* enum dlocki_transport_class                      */
    const char *says;   /* continues "The server at HOST"; NULL = a default */
} dlocki_transport_error;

static const char dlocki_says_denied[] = "cannot be reached: permission denied";
static const char dlocki_says_no_descriptor[] = "cannot be reached: no descriptor is left";
static const char dlocki_says_no_socket[] =
    "cannot be reached: this process cannot create a socket for that kind of address";
static const char dlocki_says_bad_path[] = "cannot be reached: its path leads to no stream socket";
static const char dlocki_says_certificate[] =
    "wants a client certificate that it trusts: tls_cert_file and tls_key_file";
static const char dlocki_says_server_name[] =
    "refuses the TLS handshake; it may want another server name: tls_server_name";

/* The alerts have the numbers of the RFCs, because OpenSSL's names differ between versions. */
static const dlocki_transport_error dlocki_transport_errors[] = {
    /* The server or the network has failed. */
    {DLOCKI_ERRNO, ECONNREFUSED, DLOCKI_IS_OUTAGE, "refuses connections"},
    {DLOCKI_ERRNO, ENOENT, DLOCKI_IS_OUTAGE, "cannot be found"},
    {DLOCKI_ERRNO, ETIMEDOUT, DLOCKI_IS_OUTAGE, "did not accept a connection in time"},
    {DLOCKI_ERRNO, DLOCKI_ETIME, DLOCKI_IS_OUTAGE,
     "did not answer the TLS handshake in time; perhaps it does not speak TLS"},
    {DLOCKI_ERRNO, EPROTO, DLOCKI_IS_OUTAGE,
     "aborted the TLS handshake; it may have reached its client limit (maxclients), or be a proxy "
     "whose server is down"},
    {DLOCKI_ERRNO, ECONNRESET, DLOCKI_IS_OUTAGE, NULL},
    {DLOCKI_ERRNO, ECONNABORTED, DLOCKI_IS_OUTAGE, NULL},
    {DLOCKI_ERRNO, ENETDOWN, DLOCKI_IS_OUTAGE, NULL},
    {DLOCKI_ERRNO, ENETUNREACH, DLOCKI_IS_OUTAGE, NULL},
    {DLOCKI_ERRNO, EHOSTUNREACH, DLOCKI_IS_OUTAGE, NULL},
#ifdef EHOSTDOWN   /* POSIX and Windows lack it */
    {DLOCKI_ERRNO, EHOSTDOWN, DLOCKI_IS_OUTAGE, NULL},
#endif
    {DLOCKI_ERRNO, ENOPROTOOPT, DLOCKI_IS_OUTAGE, NULL},
    {DLOCKI_ERRNO, EMSGSIZE, DLOCKI_IS_OUTAGE, NULL},
    {DLOCKI_ERRNO, EIO, DLOCKI_IS_OUTAGE, NULL},

    /* This host lacks a resource for now, such as a free port. ENOMEM gives the code MEMORY, for
     * which fail_open never applies. */
    {DLOCKI_ERRNO, EMFILE, DLOCKI_IS_OUTAGE, dlocki_says_no_descriptor},
    {DLOCKI_ERRNO, ENFILE, DLOCKI_IS_OUTAGE, dlocki_says_no_descriptor},
    {DLOCKI_ERRNO, ENOMEM, DLOCKI_IS_OUTAGE, "cannot be reached: no memory is left"},
    {DLOCKI_ERRNO, ENOBUFS, DLOCKI_IS_OUTAGE, NULL},
    {DLOCKI_ERRNO, EADDRINUSE, DLOCKI_IS_OUTAGE, NULL},
    {DLOCKI_ERRNO, EADDRNOTAVAIL, DLOCKI_IS_OUTAGE, NULL},

    {DLOCKI_ERRNO, EACCES, DLOCKI_IS_TCP_OUTAGE, dlocki_says_denied},
    {DLOCKI_ERRNO, EPERM, DLOCKI_IS_TCP_OUTAGE, dlocki_says_denied},
    {DLOCKI_ERRNO, EINVAL, DLOCKI_IS_TCP_OUTAGE, NULL},       /* a "blackhole" route on Linux */
    {DLOCKI_ERRNO, EOPNOTSUPP, DLOCKI_IS_TCP_OUTAGE, NULL},   /* from ICMP on Linux           */

    /* A sandbox forbids the socket, or the system lacks its kind. */
    {DLOCKI_ERRNO, EACCES | DLOCKI_FROM_SOCKET, DLOCKI_IS_REFUSAL, dlocki_says_no_socket},
    {DLOCKI_ERRNO, EPERM | DLOCKI_FROM_SOCKET, DLOCKI_IS_REFUSAL, dlocki_says_no_socket},
    {DLOCKI_ERRNO, EAFNOSUPPORT, DLOCKI_IS_REFUSAL, dlocki_says_no_socket},
    {DLOCKI_ERRNO, EPROTONOSUPPORT, DLOCKI_IS_REFUSAL, dlocki_says_no_socket},
    {DLOCKI_ERRNO, ENOSYS, DLOCKI_IS_REFUSAL, dlocki_says_no_socket},

    /* No server can listen at this path. */
    {DLOCKI_ERRNO, ENOTDIR, DLOCKI_IS_REFUSAL, dlocki_says_bad_path},
    {DLOCKI_ERRNO, ELOOP, DLOCKI_IS_REFUSAL, dlocki_says_bad_path},
    {DLOCKI_ERRNO, ENAMETOOLONG, DLOCKI_IS_REFUSAL, dlocki_says_bad_path},
    {DLOCKI_ERRNO, EPROTOTYPE, DLOCKI_IS_REFUSAL, dlocki_says_bad_path},

    /* The program has a bug, such as closing our descriptor. That says nothing about the server. */
    {DLOCKI_ERRNO, EBADF, DLOCKI_IS_REFUSAL, NULL},
    {DLOCKI_ERRNO, ENOTSOCK, DLOCKI_IS_REFUSAL, NULL},   /* on macOS also a path to a plain file */
    {DLOCKI_ERRNO, EFAULT, DLOCKI_IS_REFUSAL, NULL},
    {DLOCKI_ERRNO, EISCONN, DLOCKI_IS_REFUSAL, NULL},
    {DLOCKI_ERRNO, EALREADY, DLOCKI_IS_REFUSAL, NULL},

    /* The peer is closing or failing, or a record was damaged or cut on its way. */
    {DLOCKI_ALERT, 0, DLOCKI_IS_OUTAGE, NULL},    /* close_notify          */
    {DLOCKI_ALERT, 20, DLOCKI_IS_OUTAGE, NULL},   /* bad_record_mac        */
    {DLOCKI_ALERT, 21, DLOCKI_IS_OUTAGE, NULL},   /* decryption_failed     */
    {DLOCKI_ALERT, 22, DLOCKI_IS_OUTAGE, NULL},   /* record_overflow       */
    {DLOCKI_ALERT, 30, DLOCKI_IS_OUTAGE, NULL},   /* decompression_failure */
    {DLOCKI_ALERT, 50, DLOCKI_IS_OUTAGE, NULL},   /* decode_error          */
    {DLOCKI_ALERT, 80, DLOCKI_IS_OUTAGE, NULL},   /* internal_error        */
    {DLOCKI_ALERT, 90, DLOCKI_IS_OUTAGE, NULL},   /* user_canceled         */

    /* The refusals for which we have advice. */
    {DLOCKI_ALERT, 40, DLOCKI_IS_REFUSAL,                              /* handshake_failure       */
     "refuses the TLS handshake; perhaps it wants a certificate: tls_cert_file"},
    {DLOCKI_ALERT, 42, DLOCKI_IS_OWN_FAULT, dlocki_says_certificate},  /* bad_certificate         */
    {DLOCKI_ALERT, 43, DLOCKI_IS_OWN_FAULT, dlocki_says_certificate},  /* unsupported_certificate */
    {DLOCKI_ALERT, 44, DLOCKI_IS_OWN_FAULT, dlocki_says_certificate},  /* certificate_revoked     */
    {DLOCKI_ALERT, 45, DLOCKI_IS_OWN_FAULT, dlocki_says_certificate},  /* certificate_expired     */
    {DLOCKI_ALERT, 46, DLOCKI_IS_OWN_FAULT, dlocki_says_certificate},  /* certificate_unknown     */
    {DLOCKI_ALERT, 48, DLOCKI_IS_OWN_FAULT, dlocki_says_certificate},  /* unknown_ca              */
    {DLOCKI_ALERT, 49, DLOCKI_IS_OWN_FAULT, dlocki_says_certificate},  /* access_denied           */
    {DLOCKI_ALERT, 51, DLOCKI_IS_OWN_FAULT, dlocki_says_certificate},  /* decrypt_error           */
    {DLOCKI_ALERT, 116, DLOCKI_IS_OWN_FAULT, dlocki_says_certificate}, /* certificate_required    */
    {DLOCKI_ALERT, 109, DLOCKI_IS_REFUSAL, dlocki_says_server_name},   /* missing_extension       */
    {DLOCKI_ALERT, 112, DLOCKI_IS_REFUSAL, dlocki_says_server_name},   /* unrecognized_name       */
};

static dlocki_transport_error dlocki_transport_error_of(int source, int number)
{
    const size_t count = sizeof dlocki_transport_errors / sizeof *dlocki_transport_errors;
    for (size_t i = 0; i < count; i++) {
        const dlocki_transport_error *error = &dlocki_transport_errors[i];
        if (error->source == source && error->number == number) {
            return *error;
        }
    }

    const dlocki_transport_error unlisted = {
        source, number, source == DLOCKI_ALERT ? DLOCKI_IS_REFUSAL : DLOCKI_IS_OUTAGE, NULL};
    return unlisted;
}

static bool dlocki_errno_is_refusal(int os_errno, bool is_unix)
{
    int kind = dlocki_transport_error_of(DLOCKI_ERRNO, os_errno).kind;
    return kind == DLOCKI_IS_REFUSAL || (kind == DLOCKI_IS_TCP_OUTAGE && is_unix);
}

static const char *dlocki_errno_says(int os_errno)
{
    const char *says = dlocki_transport_error_of(DLOCKI_ERRNO, os_errno).says;
    return says != NULL ? says : "cannot be reached";
}
