/* Parses certificates and keys, repairs their PEM, and says why a file cannot be used. No I/O. */
#pragma once
#include "base/config.h"
#include "base/errors.h"
#include "tls/base.h"

/* Gives no pass phrase. Without this callback OpenSSL would ask for one on the terminal. */
static int dlocki_tls_phrase(char *phrase, int room, int writes, void *user)
{
    (void)phrase;
    (void)room;
    (void)writes;
    (void)user;
    return 0;
}

/* Copies bytes to a string, without quotes, the escapes \n and \r, other backslashes, byte order
 * marks and the zeros of UTF-16. Of control characters only the line feed stays. */
static void dlocki_pem_strip(const BUF_MEM *bytes, char *text)
{
    bool escaped = false;
    size_t i;
    for (i = 0; i < bytes->length; i++) {
        char c = bytes->data[i];
        bool is_text = c == '\n' || (c >= ' ' && c <= '~');
        if (is_text && strchr(escaped ? "\\\"'nr" : "\\\"'", c) == NULL) {
            *text++ = c;
        }
        escaped = c == '\\';
    }
    *text = 0;
}

/* Does a PEM block begin at `at`? A block that a person has disabled must stay disabled: one in a
 * comment, or one with other text than NAME= or NAME: ahead of an intact BEGIN line. */
static bool dlocki_pem_begins(const char *line, const char *at)
{
    enum { BEGIN_LINE_MAX = 64 };
    const char *end = at;
    if (strncmp(at, "-----BEGIN ", 11) != 0) {
        return false;
    }
    line += strspn(line, " ");
    while (end > line && end[-1] == ' ') {
        end--;
    }
    return strchr("#;/", line[0]) == NULL &&
           (end == line || strchr("=:", end[-1]) != NULL || strcspn(at, "\n") > BEGIN_LINE_MAX);
}

/* Writes the PEM blocks of a stripped text with proper line ends, and returns the length. That is
 * less than twice the length of the text. */
static size_t dlocki_pem_wrap(const char *text, char *pem)
{
    enum { OUTSIDE, BEGIN_LINE, BODY, END_LINE, PARTS };   /* five dashes end each part */
    static const char *const dashes[PARTS] = {"-----", "-----", "\n-----", "-----\n"};
    int part = OUTSIDE;
    size_t length = 0;
    size_t digits = 0;
    const char *line = text;
    for (; *text != 0; text++) {
        if (*text == '\n' || (part == OUTSIDE && !dlocki_pem_begins(line, text))) {
            line = *text == '\n' ? text + 1 : line;
        } else if (strncmp(text, "-----", 5) == 0) {
            memcpy(pem + length, dashes[part], strlen(dashes[part]));
            length += strlen(dashes[part]);
            text += 4;
            line = text + 1;
            digits = 0;
            part = (part + 1) % PARTS;
        } else if (part != BODY || *text != ' ') {
            if (part == BODY && digits++ % 64 == 0) {
                pem[length++] = '\n';
            }
            pem[length++] = *text;
        }
    }
    return length;
}

/* A list of X509 *. The typed sk_X509_* would add symbols without our prefix to the program. */
static void dlocki_certificates_free(OPENSSL_STACK *list)
{
    while (OPENSSL_sk_num(list) > 0) {
        X509_free((X509 *)OPENSSL_sk_pop(list));
    }
    OPENSSL_sk_free(list);
}

/* A list of all certificates; NULL if there is none, or if one is damaged. */
static void *dlocki_certificates_parse(BIO *from, bool is_der)
{
    OPENSSL_STACK *list = OPENSSL_sk_new_null();
    bool at_end = false;
    while (list != NULL) {
        bool is_empty = BIO_ctrl_pending(from) == 0;
        X509 *next = is_der ? d2i_X509_bio(from, NULL)
                            : PEM_read_bio_X509_AUX(from, NULL, dlocki_tls_phrase, NULL);
        if (next == NULL || OPENSSL_sk_push(list, next) <= 0) {
            at_end = is_empty || ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE;
            X509_free(next);
            break;
        }
    }
    if (!at_end || OPENSSL_sk_num(list) == 0) {
        dlocki_certificates_free(list);
        return NULL;
    }
    return list;
}

/* The first private key, an EVP_PKEY *; or NULL. */
static void *dlocki_key_parse(BIO *from, bool is_der)
{
    return is_der ? d2i_PrivateKey_bio(from, NULL)
                  : PEM_read_bio_PrivateKey(from, NULL, dlocki_tls_phrase, NULL);
}

typedef void *dlocki_tls_parser(BIO *from, bool is_der);

static void *dlocki_tls_try(dlocki_tls_parser *parse, const char *bytes, size_t size, bool is_der)
{
    BIO *from = BIO_new_mem_buf(bytes, (int)size);
    void *parsed = from != NULL ? parse(from, is_der) : NULL;
    BIO_free(from);
    ERR_clear_error();
    return parsed;
}

/* The PEM label that DER bytes would have; "" if they are nothing known. */
static const char *dlocki_der_label(const BUF_MEM *bytes)
{
    const ASN1_ITEM *types[] = {ASN1_ITEM_rptr(X509), ASN1_ITEM_rptr(X509_SIG),
                                ASN1_ITEM_rptr(PKCS12), ASN1_ITEM_rptr(PKCS7)};
    static const char *const labels[] = {"CERTIFICATE-", "ENCRYPTED PRIVATE KEY-", "PKCS12-",
                                         "PKCS7-"};
    void *key = dlocki_tls_try(dlocki_key_parse, bytes->data, bytes->length, true);
    const char *label = key != NULL ? "PRIVATE KEY-" : "";
    size_t i;
    EVP_PKEY_free((EVP_PKEY *)key);
    for (i = 0; i < sizeof labels / sizeof *labels; i++) {
        const unsigned char *from = (const unsigned char *)bytes->data;
        ASN1_VALUE *value = ASN1_item_d2i(NULL, &from, (long)bytes->length, types[i]);
        label = value != NULL ? labels[i] : label;
        ASN1_item_free(value, types[i]);
    }
    return label;
}

/* Why a file gave no key, or no certificate, judged by the labels in its text. */
static const char *dlocki_tls_diagnose(const char *text, bool wants_key)
{
    static const char *const causes[][2] = {
        {"PKCS12-", "is a PKCS#12 file: convert it with openssl pkcs12 -nodes"},
        {"PKCS7-", "is a PKCS#7 file: convert it with openssl pkcs7 -print_certs"},
        {"REQUEST-", "holds a certificate request"},
        {"PRIVATE KEY-", "holds a private key, but no certificate"},
        {"CERTIFICATE-", "holds a certificate, but no private key"},
        {"PUBLIC KEY-", "holds only a public key"},
    };
    size_t i;
    if (wants_key && strstr(text, "ENCRYPTED") != NULL) {
        return "holds a key with a pass phrase: remove the phrase with openssl pkey";
    }
    if (strstr(text, wants_key ? "PRIVATE KEY-" : "CERTIFICATE-") != NULL) {
        return wants_key ? "holds a key that is damaged, cut off or of an unknown type"
                         : "holds a certificate that is damaged, cut off or commented out";
    }
    for (i = 0; i < sizeof causes / sizeof *causes; i++) {
        if (strstr(text, causes[i][0]) != NULL) {
            return causes[i][1];
        }
    }
    return wants_key ? "holds no private key in PEM or DER format"
                     : "holds no certificate in PEM or DER format";
}

/* --- files */

/* Notes why a file cannot be used, and returns false. */
static bool dlocki_file_fail(dlocki_file *file, const char *cause)
{
    file->cause = cause;
    file->os_errno = 0;
    return false;
}

static bool dlocki_file_fail_errno(dlocki_file *file, int os_errno)
{
    file->cause = os_errno == ENOENT    ? "does not exist"
                  : os_errno == EACCES  ? "cannot be read: permission denied"
                  : os_errno == EISDIR  ? "is a directory, not a file"
                  : os_errno == ENOTDIR ? "has a file in its path where a directory is needed"
                  : os_errno == ELOOP   ? "is a loop of symbolic links"
                  : os_errno == EILSEQ  ? "needs a path in ASCII, without a semicolon"
                  : os_errno == EFBIG   ? "is too large: the limit is 16 MiB"
                  : os_errno == EMFILE  ? "cannot be read: no descriptor is left"
                  : os_errno == ENOMEM  ? "cannot be read: no memory is left"
                                        : "cannot be read";
    file->os_errno = os_errno;
    return false;
}

/* Parses bytes as DER, as repaired PEM, or as they are; NULL: `file` has the cause. Repair comes
 * first, because OpenSSL silently skips a block with a malformed BEGIN line. */
static void *dlocki_file_parse(dlocki_file *file, const BUF_MEM *bytes, dlocki_tls_parser *parse)
{
    size_t size = bytes->length;
    char *text = (char *)OPENSSL_malloc(3 * size + 1);
    char *pem;
    void *parsed;
    if (text == NULL) {
        dlocki_file_fail_errno(file, ENOMEM);
        return NULL;
    }
    pem = text + size + 1;
    dlocki_pem_strip(bytes, text);
    parsed = dlocki_tls_try(parse, bytes->data, size, true);
    if (parsed == NULL) {
        parsed = dlocki_tls_try(parse, pem, dlocki_pem_wrap(text, pem), false);
    }
    if (parsed == NULL) {
        parsed = dlocki_tls_try(parse, bytes->data, size, false);
    }
    if (parsed == NULL) {
        const char *labels = strstr(text, "-----") != NULL ? text : dlocki_der_label(bytes);
        dlocki_file_fail(file, dlocki_tls_diagnose(labels, parse == dlocki_key_parse));
    }
    OPENSSL_clear_free(text, 3 * size + 1);
    return parsed;
}

/* Is this PEM or base64 where a path belongs? Then it may be a private key. */
static bool dlocki_path_is_content(const char *name)
{
    static const char base64[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    const char *c;
    for (c = name; name[0] != '/' && *c != 0; c++) {
        if (strspn(c, base64) >= 64) {
            return true;
        }
    }
    return strstr(name, "-----") != NULL;
}

/* Names the setting, the file and the cause. A long path is shown by its end. Nothing after a = is
 * shown: in a URL with a wrong separator that may be a password. */
static bool dlocki_say_file(dlock_error *error, const dlocki_file *file, const char *setting,
                            const char *name)
{
    enum { SHOWN_MAX = 130 };
    size_t length = strcspn(name, "=");
    size_t skipped = length > SHOWN_MAX ? length - SHOWN_MAX : 0;
    int code = file->os_errno == ENOMEM ? DLOCK_MEMORY : DLOCK_ARGUMENT;
    if (file->os_errno != 0 && dlocki_path_is_content(name)) {
        return dlocki_say(error, code, file->os_errno,
                          "%s %s. It must be the path of a file, but looks like PEM or base64 "
                          "text, so it is not shown.",
                          setting, file->cause);
    }
    return dlocki_say(error, code, file->os_errno, "%s \"%s%.*s%s\" %s.", setting,
                      skipped > 0 ? "..." : "", (int)(length - skipped), name + skipped,
                      name[length] != 0 ? "=..." : "", file->cause);
}
