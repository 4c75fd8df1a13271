/* The authorities that a factory trusts, and the certificate that it presents. */
#pragma once
#include "base/config.h"
#include "base/errors.h"
#include "base/modules.h"
#include "url/url.h"
#include "factory/factory.h"
#include "tls/base.h"
#include "tls/files.h"

/* Replaces the trusted authorities as a whole, so that one that left the file is no longer trusted.
 * If that fails, the old ones stay. */
static bool dlocki_authorities_load(dlocki_tls *tls)
{
    dlocki_file *file = &tls->files[DLOCKI_TLS_CA_FILE];
    const char *directory = tls->files[DLOCKI_TLS_CA_DIR].path;
    OPENSSL_STACK *list = NULL;
    X509_STORE *store;
    bool loaded;
    int i;
    if (file->bytes != NULL) {
        list = (OPENSSL_STACK *)dlocki_file_parse(file, file->bytes, dlocki_certificates_parse);
        if (list == NULL) {
            return false;
        }
    } else if (directory[0] == 0) {
        dlocki_authorities_default(tls->context);
        return true;
    }
    store = X509_STORE_new();
    loaded = store != NULL &&
             (directory[0] == 0 || X509_STORE_load_locations(store, NULL, directory) == 1);
    for (i = 0; loaded && i < OPENSSL_sk_num(list); i++) {
        loaded = X509_STORE_add_cert(store, (X509 *)OPENSSL_sk_value(list, i)) == 1;
    }
    if (loaded) {
        SSL_CTX_set1_cert_store(tls->context, store);
    }
    X509_STORE_free(store);
    dlocki_certificates_free(list);
    return loaded;
}

static void dlocki_identity_free(const dlocki_identity *identity)
{
    X509_free(identity->certificate);
    dlocki_certificates_free(identity->chain);
    EVP_PKEY_free(identity->key);
}

/* Each connection gets the identity itself: an SSL_CTX would keep an old RSA certificate beside a
 * new EC one. Given no chain, not even an empty one, OpenSSL builds one from the authorities. */
static bool dlocki_identity_use(const dlocki_identity *identity, SSL *connection)
{
    void *chain = OPENSSL_sk_num(identity->chain) > 0 ? identity->chain : NULL;
    return identity->certificate == NULL ||
           SSL_use_cert_and_key(connection, identity->certificate, identity->key,
                                (STACK_OF(X509) *)chain, 1) == 1;
}

static bool dlocki_identity_check(dlocki_tls *tls, const dlocki_identity *identity)
{
    SSL *trial;
    bool accepted;
    if (X509_check_private_key(identity->certificate, identity->key) != 1) {
        return dlocki_file_fail(&tls->files[DLOCKI_TLS_KEY_FILE],
                                "does not match the first certificate in tls_cert_file");
    }
    trial = SSL_new(tls->context);
    accepted = trial != NULL &&
               (dlocki_identity_use(identity, trial) ||
                dlocki_file_fail(&tls->files[DLOCKI_TLS_CERT_FILE],
                                 "has a key or signature that is too weak, or unfit for TLS"));
    SSL_free(trial);
    return accepted;
}

/* Replaces the client's certificate and key together. If that fails, the old pair stays. */
static bool dlocki_identity_load(dlocki_tls *tls)
{
    dlocki_file *cert = &tls->files[DLOCKI_TLS_CERT_FILE];
    dlocki_file *key = &tls->files[DLOCKI_TLS_KEY_FILE];
    dlocki_identity next;
    if (cert->bytes == NULL) {
        return key->bytes == NULL || dlocki_file_fail(key, "is given without tls_cert_file");
    }
    next.chain = (OPENSSL_STACK *)dlocki_file_parse(cert, cert->bytes, dlocki_certificates_parse);
    if (next.chain == NULL) {
        return false;
    }
    next.certificate = (X509 *)OPENSSL_sk_shift(next.chain);
    next.key = (EVP_PKEY *)dlocki_file_parse(key, key->bytes != NULL ? key->bytes : cert->bytes,
                                             dlocki_key_parse);
    if (next.key == NULL || !dlocki_identity_check(tls, &next)) {
        dlocki_identity_free(&next);
        return false;
    }
    dlocki_identity_free(&tls->identity);
    tls->identity = next;
    return true;
}

/* Runs before each new connection. What fails to load is tried again before the next one. */
static void dlocki_tls_refresh(dlocki_tls *tls)
{
    dlocki_file_refresh(&tls->files[DLOCKI_TLS_CA_FILE], &tls->authorities_changed);
    dlocki_file_refresh(&tls->files[DLOCKI_TLS_CERT_FILE], &tls->identity_changed);
    dlocki_file_refresh(&tls->files[DLOCKI_TLS_KEY_FILE], &tls->identity_changed);
    tls->authorities_changed = tls->authorities_changed && !dlocki_authorities_load(tls);
    tls->identity_changed = tls->identity_changed && !dlocki_identity_load(tls);
}

/* The first file that cannot be used; -1 = none. */
static int dlocki_tls_faulty(const dlocki_tls *tls)
{
    int i;
    for (i = 0; i < DLOCKI_TLS_FILES; i++) {
        if (tls->files[i].cause != NULL) {
            return i;
        }
    }
    return -1;
}

/* If this fails and no file is faulty, memory ran out. */
static bool dlocki_tls_load(dlocki_tls *tls, const char *const *words)
{
    dlocki_file *files = tls->files;
    const char *ca_dir = words[DLOCKI_TLS_CA_DIR];
    const char *cert = words[DLOCKI_TLS_CERT_FILE];
    const char *key = words[DLOCKI_TLS_KEY_FILE];
    bool is_one_file = cert != NULL && key != NULL && strcmp(cert, key) == 0;   /* maybe a pipe */
    return (ca_dir == NULL || dlocki_directory_open(&files[DLOCKI_TLS_CA_DIR], ca_dir)) &&
           dlocki_file_open(&files[DLOCKI_TLS_CA_FILE], words[DLOCKI_TLS_CA_FILE]) &&
           dlocki_file_open(&files[DLOCKI_TLS_CERT_FILE], cert) &&
           dlocki_file_open(&files[DLOCKI_TLS_KEY_FILE], is_one_file ? NULL : key) &&
           dlocki_authorities_load(tls) && dlocki_identity_load(tls);
}

static bool dlocki_tls_configure(dlocki_tls *tls, bool insecure)
{
    tls->method = BIO_meth_new(BIO_TYPE_SOURCE_SINK, "dlock");
    tls->context = SSL_CTX_new(TLS_client_method());
    if (tls->method == NULL || tls->context == NULL) {
        return false;
    }
    (void)BIO_meth_set_write(tls->method, dlocki_bio_write);
    (void)BIO_meth_set_read(tls->method, dlocki_bio_read);
    (void)BIO_meth_set_ctrl(tls->method, dlocki_bio_control);
    if (SSL_CTX_get_min_proto_version(tls->context) < TLS1_2_VERSION) {   /* see openssl.cnf */
        (void)SSL_CTX_set_min_proto_version(tls->context, TLS1_2_VERSION);
    }
    (void)SSL_CTX_set_options(tls->context, SSL_OP_NO_RENEGOTIATION);
    (void)SSL_CTX_set_mode(tls->context,
                           SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
    SSL_CTX_set_read_ahead(tls->context, 1);   /* one system call for a record, not two */
    SSL_CTX_set_verify(tls->context, insecure ? SSL_VERIFY_NONE : SSL_VERIFY_PEER, NULL);
    return true;
}

/* Says why dlocki_tls_configure has failed, and empties OpenSSL's error queue. OpenSSL reports some
 * faults of its configuration only to the first caller, so the queue may be empty already. */
static bool dlocki_say_unconfigured(const dlocki_tls *tls, dlock_error *error)
{
    const char *reason = NULL;
    bool lacks_memory = tls == NULL || tls->method == NULL;
    for (unsigned long code = ERR_get_error(); code != 0; code = ERR_get_error()) {
        lacks_memory = lacks_memory || ERR_GET_REASON(code) == ERR_R_MALLOC_FAILURE;
        reason = reason != NULL ? reason : ERR_reason_error_string(code);
    }

    if (lacks_memory) {
        return dlocki_say_memory(error);
    }
    return dlocki_say(error, DLOCK_REFUSED, 0,
                      "OpenSSL cannot set up TLS (%s): check openssl.cnf and its providers.",
                      reason != NULL ? reason : "it gives no reason");
}

static bool dlocki_tls_open(dlock_factory *factory, const char *const *words, dlock_error *error)
{
    dlocki_tls *tls;
    bool opened;
    int faulty;
    if (!dlocki_tls_usable()) {
        return dlocki_say(error, DLOCK_REFUSED, 0, "The server %s.", dlocki_says_shut_down);
    }

    if (!dlocki_openssl_is_kept) {
        dlocki_module_keep(OpenSSL_version(OPENSSL_VERSION));   /* a plugin may contain OpenSSL */
    }

    ERR_clear_error();   /* the program's errors are not the reason for a failure here */
    tls = (dlocki_tls *)OPENSSL_zalloc(sizeof *tls);
    factory->tls = tls;
    if (tls == NULL || !dlocki_tls_configure(tls, factory->tls_insecure)) {
        return dlocki_say_unconfigured(tls, error);
    }

    opened = dlocki_tls_load(tls, words);
    ERR_clear_error();
    faulty = dlocki_tls_faulty(tls);
    if (faulty < 0) {
        return opened || dlocki_say_memory(error);
    }
    if (words[faulty] == NULL) {
        return dlocki_say_file(error, &tls->files[faulty], "tls_key_file is not set, and",
                               words[DLOCKI_TLS_CERT_FILE]);
    }
    return dlocki_say_file(error, &tls->files[faulty], dlocki_tls_settings[faulty], words[faulty]);
}

static void dlocki_tls_close(dlock_factory *factory)
{
    dlocki_tls *tls = (dlocki_tls *)factory->tls;
    int i;
    if (tls == NULL || !dlocki_tls_usable()) {
        return;
    }
    for (i = 0; i < DLOCKI_TLS_FILES; i++) {
        BUF_MEM_free(tls->files[i].bytes);
    }
    dlocki_identity_free(&tls->identity);
    SSL_CTX_free(tls->context);
    BIO_meth_free(tls->method);
    OPENSSL_clear_free(tls, sizeof *tls);
}
