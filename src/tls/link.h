/* TLS on one connection. */
#pragma once
#include "base/config.h"
#include "url/url.h"
#include "protocol/transport_errors.h"
#include "factory/factory.h"
#include "factory/calls.h"
#include "tls/base.h"
#include "tls/context.h"

/* Does this error of OpenSSL report an alert that the server has sent? */
static bool dlocki_is_alert(int reason)
{
    return reason >= SSL_AD_REASON_OFFSET && reason <= SSL_AD_REASON_OFFSET + UCHAR_MAX;
}

static bool dlocki_alert_blames_client(int alert)
{
    return dlocki_transport_error_of(DLOCKI_ALERT, alert).kind == DLOCKI_IS_OWN_FAULT;
}

/* NULL = the alert fits an outage. */
static const char *dlocki_alert_says(int alert, const char **detail)
{
    const dlocki_transport_error error = dlocki_transport_error_of(DLOCKI_ALERT, alert);
    if (error.kind == DLOCKI_IS_OUTAGE || error.says != NULL) {
        return error.says;
    }

    *detail = SSL_alert_desc_string_long(alert);
    return "refuses this client with a TLS alert: ";
}

/* Why the server's certificate is refused, or the server refuses us; NULL = neither happened.
 * For a rare fault it sets `detail` to OpenSSL's words. `minimum` is our oldest version of TLS. */
static const char *dlocki_tls_says(long verified, int reason, long minimum, const char **detail)
{
    switch (verified) {
    case X509_V_OK:
        break;
    case X509_V_ERR_HOSTNAME_MISMATCH:
    case X509_V_ERR_IP_ADDRESS_MISMATCH:
        return "has a certificate for another host: if that is intended, set tls_server_name "
               "(replicas need that name too)";
    case X509_V_ERR_CERT_HAS_EXPIRED:
        return "has a certificate that has expired";
    case X509_V_ERR_CERT_NOT_YET_VALID:
        return "has a certificate that is not valid yet: check the clock";
    case X509_V_ERR_INVALID_PURPOSE:
        return "has a certificate with the wrong purpose: its key usage does not allow a server";
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT:
        return "has a certificate whose root authority is missing: add the root to tls_ca_file";
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
    case X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
    case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
    case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
        return "has a certificate of an unknown authority: name the authority in tls_ca_file";
    default:
        *detail = X509_verify_cert_error_string(verified);
        return "has a certificate that fails verification: ";
    }
    switch (reason) {
    case SSL_R_WRONG_VERSION_NUMBER:
    case SSL_R_PACKET_LENGTH_TOO_LONG:
    case SSL_R_UNEXPECTED_MESSAGE:
        return "does not speak TLS: without it the URL begins with redis://";
    case SSL_R_DH_KEY_TOO_SMALL:
    case SSL_R_WRONG_SIGNATURE_TYPE:
    case SSL_R_UNSAFE_LEGACY_RENEGOTIATION_DISABLED:
        return "uses weak TLS settings that this host's OpenSSL does not allow: its DH key, its "
               "signature or its renegotiation";
    case SSL_R_UNSUPPORTED_PROTOCOL:
    case SSL_R_TLSV1_ALERT_PROTOCOL_VERSION:
        return minimum > TLS1_2_VERSION
                   ? "speaks only versions of TLS before 1.3, the MinProtocol of openssl.cnf"
                   : "speaks only versions of TLS before 1.2";
    default:
        return dlocki_is_alert(reason) ? dlocki_alert_says(reason - SSL_AD_REASON_OFFSET, detail)
                                       : NULL;
    }
}

/* dlocki_tls_says, with OpenSSL's words for a rare fault. If a file could not be loaded again, the
 * text says so: the old certificates may be why the connection is refused. */
static const char *dlocki_tls_explain(dlocki_tls *tls, long verified, int reason)
{
    const char *detail = "";
    const long minimum = SSL_CTX_get_min_proto_version(tls->context);
    const char *says = dlocki_tls_says(verified, reason, minimum, &detail);
    int faulty = dlocki_tls_faulty(tls);
    if (says == NULL) {
        return NULL;
    }
    if (faulty < 0) {
        (void)snprintf(tls->says, sizeof tls->says, "%s%s", says, detail);
    } else {
        (void)snprintf(tls->says, sizeof tls->says, "%s%s. Not reloaded: %s %s", says, detail,
                       dlocki_tls_settings[faulty], tls->files[faulty].cause);
    }
    return tls->says;
}

/* Prepares a call of OpenSSL on a connection; false: OpenSSL must no longer be called. */
static bool dlocki_tls_enter(dlocki_link *link)
{
    if (!dlocki_tls_usable()) {
        link->connection.tls_says = dlocki_says_shut_down;
        return false;
    }
    ERR_clear_error();   /* SSL_get_error would mistake the program's errors for ours */
    return true;
}

/* The result of a call of OpenSSL. Above 0: success; 0: the server closed the connection; -EAGAIN:
 * retry later; else -errno, and `tls_says` may be set. Sets `wanted` if it waits for `wants`. */
static long dlocki_tls_result(dlocki_link *link, int done, int wants, bool *wanted)
{
    SSL *tls = (SSL *)link->tls;
    int error = done > 0 ? SSL_ERROR_NONE : SSL_get_error(tls, done);
    int reason = ERR_GET_REASON(ERR_peek_error());
    ERR_clear_error();
    *wanted = error == wants;
    if (error == SSL_ERROR_NONE) {
        return done;
    }
    if (error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE) {
        return link->tls_errno != 0 ? -link->tls_errno : -EAGAIN;
    }
    if (error != SSL_ERROR_ZERO_RETURN) {
        const dlock_factory *factory = link->node->factory;
        long verified = factory->tls_insecure ? X509_V_OK : SSL_get_verify_result(tls);
        link->connection.tls_says =
            dlocki_tls_explain((dlocki_tls *)factory->tls, verified, reason);
    }
    if (link->connection.tls_says != NULL) {
        link->connection.has_alert = dlocki_is_alert(reason);
        link->connection.peer_may_be_at_fault =
            !dlocki_is_alert(reason) || !dlocki_alert_blames_client(reason - SSL_AD_REASON_OFFSET);
        return -EPROTO;
    }
    return error == SSL_ERROR_ZERO_RETURN || link->tls_ended || link->tls_errno != 0
               ? -link->tls_errno
               : -EPROTO;
}

/* Sets the name that the certificate must have. A final dot is for the resolver: SNI forbids it,
 * and few certificates have it. A lone dot stays, because an empty name turns the check off.
 * False: no memory, or `says` is set. */
static bool dlocki_tls_expect(SSL *tls, const char *host, const char **says)
{
    X509_VERIFY_PARAM *checks = SSL_get0_param(tls);
    char name[DLOCKI_HOST_MAX + 1];
    int length = (int)strlen(host);
    length -= length > 1 && host[length - 1] == '.';
    (void)snprintf(name, sizeof name, "%.*s", length, host);
    if (X509_VERIFY_PARAM_set1_ip_asc(checks, name) == 1) {
        return true;
    }
    if (X509_VERIFY_PARAM_set1_host(checks, name, 0) != 1) {
        /* OpenSSL 4 rejects some names, and reports that in the same way as a lack of memory. */
        if (X509_VERIFY_PARAM_set1_host(checks, "localhost", 0) == 1) {
            *says = "has a name that OpenSSL rejects: set tls_server_name to a valid name that its "
                    "certificate has";
        }
        return false;
    }
    if (host[length] != 0) {   /* OpenSSL 4 rejects the dot, and then only `name` matches */
        (void)X509_VERIFY_PARAM_add1_host(checks, host, 0);
    }
    return SSL_set_tlsext_host_name(tls, name) == 1;
}

/* Sets up TLS on a new connection; false: no memory, or `tls_says` is set. */
static bool dlocki_tls_begin(dlocki_link *link)
{
    const dlock_factory *factory = link->node->factory;
    const char *name = link->node->url->tls[DLOCKI_TLS_SERVER_NAME];
    dlocki_tls *shared = (dlocki_tls *)factory->tls;
    BIO *bio;
    SSL *tls;
    dlocki_tls_refresh(shared);
    bio = BIO_new(shared->method);
    tls = SSL_new(shared->context);
    link->tls = tls;
    if (bio == NULL || tls == NULL || !dlocki_identity_use(&shared->identity, tls) ||
        !dlocki_tls_expect(tls, name[0] != 0 ? name : link->place->host,
                           &link->connection.tls_says)) {
        BIO_free(bio);
        ERR_clear_error();
        return false;
    }
    BIO_set_data(bio, link);
    BIO_set_init(bio, 1);
    SSL_set_bio(tls, bio, bio);
    SSL_set_connect_state(tls);
    return true;
}

/* Starts or continues the handshake. Returns 0 when it is complete, else an errno. */
static int dlocki_tls_shake(dlocki_link *link)
{
    long shaken;
    if (link->tls == NULL && dlocki_tls_usable() && !dlocki_tls_begin(link)) {
        return link->connection.tls_says != NULL ? EPROTO : ENOMEM;
    }
    if (!dlocki_tls_enter(link)) {
        return EPROTO;
    }
    shaken = dlocki_tls_result(link, SSL_do_handshake((SSL *)link->tls), SSL_ERROR_WANT_READ,
                               &link->tls_reads);
    if (shaken > 0 && link->tls_errno != 0) {   /* its last send has failed: look for an alert */
        char byte;
        (void)dlocki_tls_result(link, SSL_read((SSL *)link->tls, &byte, 1), SSL_ERROR_WANT_READ,
                                &link->tls_reads);
        return EPROTO;
    }
    return shaken > 0 ? 0 : shaken == -EAGAIN ? EAGAIN : EPROTO;
}

static uint64_t dlocki_tls_bytes_read(const dlocki_link *link)
{
    bool has_tls = link->tls != NULL && dlocki_tls_usable();
    return has_tls ? BIO_number_read(SSL_get_rbio((const SSL *)link->tls)) : 0;
}

/* `polite`: sends close_notify, without waiting for the server's. Accepts NULL. */
static void dlocki_tls_free(void *tls, bool polite)
{
    if (tls == NULL || !dlocki_tls_usable()) {
        return;
    }
    if (polite) {
        (void)SSL_shutdown((SSL *)tls);
    }
    SSL_free((SSL *)tls);
    ERR_clear_error();
}

static void dlocki_tls_end(dlocki_link *link, bool polite)
{
    SSL *tls = (SSL *)link->tls;
    link->tls = NULL;   /* first: a child that is forked meanwhile must not free it again */
    link->tls_record = 0;
    link->tls_reads = false;
    link->tls_writes = false;
    link->tls_ended = false;
    link->tls_errno = 0;
    dlocki_tls_free(tls, polite);
}

/* Sends one record at a time. A record that was sent in part is retried with the same length:
 * otherwise we could not know how many bytes have been sent. */
static long dlocki_tls_send(dlocki_link *link, const void *bytes, size_t count)
{
    long sent;
    if (link->tls_record == 0) {
        link->tls_record = count < SSL3_RT_MAX_PLAIN_LENGTH ? count : SSL3_RT_MAX_PLAIN_LENGTH;
    }
    if (!dlocki_tls_enter(link)) {
        return -EPROTO;
    }
    sent = dlocki_tls_result(link, SSL_write((SSL *)link->tls, bytes, (int)link->tls_record),
                             SSL_ERROR_WANT_READ, &link->tls_reads);
    link->tls_record = sent == -EAGAIN ? link->tls_record : 0;
    return sent > 0 && link->tls_errno != 0 ? -link->tls_errno : sent;
}

static long dlocki_tls_receive(dlocki_link *link, void *bytes, size_t count)
{
    if (link->tls_record != 0) {
        return -EAGAIN;   /* a read may need to write, and a record is still half sent */
    }
    if (!dlocki_tls_enter(link)) {
        return -EPROTO;
    }
    return dlocki_tls_result(link, SSL_read((SSL *)link->tls, bytes, (int)count),
                             SSL_ERROR_WANT_WRITE, &link->tls_writes);
}

/* Has OpenSSL buffered bytes that we have not read yet? poll does not report those. */
static bool dlocki_link_pends(const dlocki_link *link)
{
    return link->tls != NULL && SSL_has_pending((const SSL *)link->tls) == 1;
}
