/* Certificates for tests, made on the spot: a key on P-256 costs less than a millisecond. A file is
 * one in memory, which other programs open by the name given here as long as this one runs, and of
 * which nothing is left. For C and C++. */
#ifndef CERTIFICATES_H
#define CERTIFICATES_H

#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include <openssl/ec.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/rsa.h>
#include <openssl/x509v3.h>

struct certificate {
    X509 *x509;
    EVP_PKEY *key;
    char file[48];
    char key_file[48];
};

enum { CERTIFICATE_DAY = 24 * 60 * 60 };

static inline bool certificate_extend(X509 *x509, int kind, const char *value)
{
    X509_EXTENSION *extension = X509V3_EXT_conf_nid(NULL, NULL, kind, value);
    bool added = extension != NULL && X509_add_ext(x509, extension, -1) == 1;
    X509_EXTENSION_free(extension);
    return added;
}

/* A file in memory with a certificate, a key, or both; the key is locked by a pass phrase if there
 * is one. */
static inline bool certificate_write(char path[48], X509 *x509, EVP_PKEY *key, const char *phrase)
{
    int fd = memfd_create("certificate", MFD_CLOEXEC);
    BIO *file = fd >= 0 ? BIO_new_fd(fd, BIO_NOCLOSE) : NULL;
    bool written = file != NULL && (x509 == NULL || PEM_write_bio_X509(file, x509) == 1) &&
                   (key == NULL ||
                    PEM_write_bio_PrivateKey(file, key, phrase != NULL ? EVP_aes_128_cbc() : NULL,
                                             NULL, 0, NULL, (void *)(uintptr_t)phrase) == 1);
    BIO_free(file);
    (void)snprintf(path, 48, "/proc/%ld/fd/%d", (long)getpid(), fd);
    return written;
}

/* An RSA key of this size, or with 0 a key on P-256. */
static inline EVP_PKEY *certificate_key(int rsa_bits)
{
    EVP_PKEY_CTX *maker = EVP_PKEY_CTX_new_id(rsa_bits > 0 ? EVP_PKEY_RSA : EVP_PKEY_EC, NULL);
    EVP_PKEY *key = NULL;
    if (maker != NULL && EVP_PKEY_keygen_init(maker) == 1 &&
        (rsa_bits > 0 ? EVP_PKEY_CTX_set_rsa_keygen_bits(maker, rsa_bits)
                      : EVP_PKEY_CTX_set_ec_paramgen_curve_nid(maker, NID_X9_62_prime256v1)) == 1) {
        (void)EVP_PKEY_keygen(maker, &key);
    }
    EVP_PKEY_CTX_free(maker);
    return key;
}

/* Signs a certificate and writes new files for it. Call it again after changing one. */
static inline bool certificate_sign(struct certificate *made, const struct certificate *authority)
{
    return X509_set_issuer_name(made->x509, X509_get_subject_name(authority->x509)) == 1 &&
           X509_set_pubkey(made->x509, made->key) == 1 &&
           X509_sign(made->x509, authority->key, EVP_sha256()) > 0 &&
           certificate_write(made->file, made->x509, NULL, NULL) &&
           certificate_write(made->key_file, NULL, made->key, NULL);
}

static inline bool certificate_entitle(X509 *x509, const unsigned char *title)
{
    X509_NAME *name = X509_NAME_new();
    bool is_set = name != NULL &&
                  X509_NAME_add_entry_by_txt(name, "CN", MBSTRING_ASC, title, -1, -1, 0) == 1 &&
                  X509_set_subject_name(x509, name) == 1;
    X509_NAME_free(name);
    return is_set;
}

/* One that an authority has signed, and is good for `names`, such as "DNS:localhost,IP:127.0.0.1";
 * or, where that is NULL, an authority of this name. It begins and ends so many days from now. */
static inline bool certificate_make(struct certificate *made, const struct certificate *authority,
                                    const char *names, long begins, long ends)
{
    static long serial;
    const unsigned char *title = (const unsigned char *)(authority == NULL ? names : "peer");
    X509 *x509 = X509_new();
    made->x509 = x509;
    made->key = certificate_key(0);
    authority = authority != NULL ? authority : made;
    return x509 != NULL && made->key != NULL && X509_set_version(x509, 2) == 1 &&
           ASN1_INTEGER_set(X509_get_serialNumber(x509), ++serial) == 1 &&
           X509_gmtime_adj(X509_getm_notBefore(x509), begins * CERTIFICATE_DAY) != NULL &&
           X509_gmtime_adj(X509_getm_notAfter(x509), ends * CERTIFICATE_DAY) != NULL &&
           certificate_entitle(x509, title) &&
           (authority == made ? certificate_extend(x509, NID_basic_constraints, "critical,CA:TRUE")
                              : certificate_extend(x509, NID_subject_alt_name, names)) &&
           certificate_sign(made, authority);
}

#endif /* CERTIFICATES_H */
