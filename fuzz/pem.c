/* The files of certificates and keys. The first line says what the other bytes are: 'c' a file of
 * certificates, 'k' a file with a key, 'p' an errno and a path, 'd' the dice of fuzz/dice.h. After
 * any other letter they are only repaired, which is a thousand times faster than to let OpenSSL
 * read them.
 *
 * The repair may drop characters and move line ends, but never invents or reorders anything. What
 * was parsed is written again, damaged as people damage it, and must then parse to the same. */
#define DLOCK_TLS
#include "fuzz/dice.h"
#include "fuzz/fuzz.h"
#include "fuzz/shared/quarantine.h"

/* The caller frees the text. */
static char *stripped(const char *bytes, size_t size)
{
    const BUF_MEM file = {.length = size, .data = fuzz_copy(bytes, size, 0)};
    char *text = fuzz_copy(bytes, size, 1);
    dlocki_pem_strip(&file, text);
    free(file.data);
    return text;
}

/* Apart from line ends, is `part` the bytes with some left out? */
static bool is_part_of(const char *part, size_t count, const char *bytes, size_t size)
{
    size_t at = 0;
    for (size_t i = 0; i < count; i++) {
        while (part[i] != '\n' && at < size && bytes[at] != part[i]) {
            at++;
        }
        if (part[i] != '\n' && at++ == size) {
            return false;
        }
    }
    return true;
}

static void repair_check(const char *bytes, size_t size)
{
    char *text = stripped(bytes, size);
    size_t length = strlen(text);
    char *pem = fuzz_copy(text, length, length);
    size_t wrapped = dlocki_pem_wrap(text, pem);
    for (const char *c = text; *c != 0; c++) {
        FUZZ_CHECK(*c == '\n' || (*c >= ' ' && *c <= '~' && strchr("\\\"'", *c) == NULL));
    }
    FUZZ_CHECK(is_part_of(text, length, bytes, size) && is_part_of(pem, wrapped, text, length));
    FUZZ_CHECK(wrapped == 0 || (wrapped < 2 * length && strncmp(pem, "-----BEGIN ", 11) == 0));
    /* With a '#' ahead of each line, nothing may be left. */
    char *comment = fuzz_copy("#", 1, 2 * length + 1);
    for (size_t i = 0, to = 1; i < length; i++) {
        comment[to++] = text[i];
        if (text[i] == '\n') {
            comment[to++] = '#';
        }
    }
    FUZZ_CHECK(dlocki_pem_wrap(comment, pem) == 0);
    free(comment);
    free(pem);
    free(text);
}

/* Parses a file, and returns what OpenSSL writes for the result; NULL: the file is refused. The
 * caller frees the text. */
static char *rewritten(const char *bytes, size_t size, bool is_key)
{
    const BUF_MEM content = {.length = size, .data = fuzz_copy(bytes, size, 0)};
    dlocki_file file = {0};
    void *parsed =
        dlocki_file_parse(&file, &content, is_key ? dlocki_key_parse : dlocki_certificates_parse);
    BIO *out = BIO_new(BIO_s_mem());
    char *text = NULL;
    FUZZ_CHECK(out != NULL && (parsed == NULL) == (file.cause != NULL) && file.os_errno == 0);
    if (parsed != NULL && is_key) {
        (void)PEM_write_bio_PrivateKey(out, parsed, NULL, NULL, 0, NULL, NULL);
        EVP_PKEY_free(parsed);
    } else if (parsed != NULL) {
        FUZZ_CHECK(OPENSSL_sk_num(parsed) > 0);
        for (int i = 0; i < OPENSSL_sk_num(parsed); i++) {
            FUZZ_CHECK(PEM_write_bio_X509(out, OPENSSL_sk_value(parsed, i)) == 1);
        }
        dlocki_certificates_free(parsed);
    }
    long length = BIO_get_mem_data(out, &text);
    text = length > 0 ? fuzz_copy(text, (size_t)length, 1) : NULL;
    BIO_free(out);
    free(content.data);
    ERR_clear_error();
    return text;
}

/* Puts the text into a variable's value in quotes, with other line ends. */
static char *damaged(const char *pem, size_t how)
{
    static const char *const line_ends[] = {"\r\n", "\\n", "\\r\\n", " ", "", "\n    "};
    char *text = fuzz_copy("PEM=\"", 5, 5 * strlen(pem) + 2);
    char *to = text + 5;
    for (; *pem != 0; pem++) {
        if (*pem == '\n') {
            to = stpcpy(to, line_ends[how % (sizeof line_ends / sizeof *line_ends)]);
        } else {
            *to++ = *pem;
        }
    }
    *to = '"';
    return text;
}

/* Does OpenSSL read the file without a repair, as a key or as a single certificate? */
static bool is_intact(const char *bytes, size_t size, bool is_key)
{
    BIO *from = BIO_new_mem_buf(bytes, (int)size);
    EVP_PKEY *key = NULL;
    X509 *certificate = NULL;
    if (is_key) {
        key = PEM_read_bio_PrivateKey(from, NULL, dlocki_tls_phrase, NULL);
    } else if (bytes[0] == '-') {
        certificate = PEM_read_bio_X509_AUX(from, NULL, dlocki_tls_phrase, NULL);
    } else {
        certificate = d2i_X509_bio(from, NULL);
    }

    /* OpenSSL reads some damaged keys that it cannot write. */
    BIO *sink = BIO_new(BIO_s_null());
    bool is_read = certificate != NULL && BIO_ctrl_pending(from) == 0;
    if (key != NULL) {
        is_read = PEM_write_bio_PrivateKey(sink, key, NULL, NULL, 0, NULL, NULL) == 1;
    }

    EVP_PKEY_free(key);
    X509_free(certificate);
    BIO_free(sink);
    BIO_free(from);
    ERR_clear_error();
    return is_read;
}

/* OpenSSL may not write what it has read in the same way, so the comparison starts from its own
 * output. */
static void file_check(const char *bytes, size_t size, bool is_key)
{
    char *proper = rewritten(bytes, size, is_key);
    if (proper == NULL) {
        FUZZ_CHECK(!is_intact(bytes, size, is_key));
        return;
    }
    char *text = damaged(proper, size);
    char *expected = rewritten(proper, strlen(proper), is_key);
    char *repaired = rewritten(text, strlen(text), is_key);
    FUZZ_CHECK(expected == NULL || (repaired != NULL && strcmp(expected, repaired) == 0));
    free(repaired);
    free(expected);
    free(text);
    free(proper);
}

/* A key that stands where its path belongs must not reach a log, nor may a password after '='. */
static void path_check(struct fuzz_input input)
{
    int os_errno = 1 + (int)(fuzz_byte(&input) % 64);
    char *path = fuzz_copy(input.at, input.left, sizeof "=" FUZZ_SECRET);
    bool may_show = strstr(path, FUZZ_SECRET) != NULL;
    dlocki_file file = {0};
    dlock_error error;
    memcpy(path + strlen(path), "=" FUZZ_SECRET, sizeof "=" FUZZ_SECRET);
    FUZZ_CHECK(!dlocki_file_fail_errno(&file, os_errno));
    FUZZ_CHECK(!dlocki_say_file(&error, &file, "tls_key_file", path));
    FUZZ_CHECK(fuzz_is_printable(error.text, sizeof error.text) && error.os_errno == os_errno);
    FUZZ_CHECK(may_show || strstr(error.text, FUZZ_SECRET) == NULL);
    FUZZ_CHECK(strstr(path, "-----") == NULL || strchr(error.text, '"') == NULL);
    free(path);
}

/* The repair must restore a block exactly, unless a person has disabled it. */
static void block_case(void)
{
    const bool is_disabled = dice_one_in(4);
    const char *line_end = is_disabled ? "\n" : DICE_WORD("\n", "\r\n", "\\n", " ", "");
    const int digits = (int)DICE_NUMBER(1, 63, 64);
    struct draft file = {0};
    draft_add(&file, "%s",
              is_disabled ? DICE_WORD(" # ", ";A=", "old ", "~")
                          : DICE_WORD("", "  ", "A='", "a: ", "# a\n"));
    draft_add(&file, "-----BEGIN A B-----%s%060d%s%0*d%s-----END A B-----", line_end, 0, line_end,
              digits + 4, 1, line_end);

    struct draft want = {0};
    if (!is_disabled) {
        draft_add(&want, "-----BEGIN A B-----\n%064d\n%0*d\n-----END A B-----\n", 0, digits, 1);
    }

    if (!is_disabled && dice_one_in(2)) {   /* two files were joined without a line break */
        draft_add(&file, "-----BEGIN C-----\n1\n-----END C-----");
        draft_add(&want, "-----BEGIN C-----\n1\n-----END C-----\n");
    }

    char got[512] = "";
    char *text = stripped(file.text, file.length);
    DRAFT_CHECK(&file, dlocki_pem_wrap(text, got) == want.length && strcmp(got, want.text) == 0);
    free(text);
}

static bool is_refused(const char *bytes, size_t size, bool is_key, const char *words)
{
    const BUF_MEM content = {.length = size, .data = (char *)bytes};
    dlocki_file file = {0};
    const void *parsed =
        dlocki_file_parse(&file, &content, is_key ? dlocki_key_parse : dlocki_certificates_parse);

    ERR_clear_error();
    return parsed == NULL && strstr(file.cause, words) != NULL;
}

/* The error says what a file holds in place of a certificate or a key. */
static void label_case(void)
{
    static const char *const labels[][3] = {
        {"CERTIFICATE", "is damaged", "but no private key"},
        {"PRIVATE KEY", "but no certificate", "is damaged"},
        {"ENCRYPTED PRIVATE KEY", "but no certificate", "pass phrase"},
        {"CERTIFICATE REQUEST", "request", "request"},
        {"PUBLIC KEY", "only a public key", "only a public key"},
        {"OTHER", "holds no certificate", "holds no private key"},
    };
    const char *const *label = DICE_AMONG(labels);
    const bool is_key = dice_one_in(2);
    struct draft text = {0};
    draft_add(&text, dice_one_in(2) && label[0][0] == 'O' ? "%s" : "-----BEGIN %s-----\n",
              label[0]);

    DRAFT_CHECK(&text, is_refused(text.text, text.length, is_key, label[1 + is_key]));
}

/* DER has no labels, so the error goes by its structure. These files have only required fields. */
static void der_case(void)
{
#define DER_TYPE "300306012a"
#define DER_TIME "170d3236303130313030303030305a"
#define DER_ONES "01010101010101010101010101010101"
    static const struct {
        bool is_key;
        const char *words;
        const char *hex;
    } files[] = {
        {false, "PKCS#7", DER_TYPE},
        {true, "PKCS#12", "3008020103" DER_TYPE},
        {true, "pass phrase", "3008" DER_TYPE "040101"},
        {false, "but no certificate", "302e020100300506032b657004220420" DER_ONES DER_ONES},
        {true, "but no private key",
         "30403036020101" DER_TYPE "3000301e" DER_TIME DER_TIME "30003008" DER_TYPE
         "030100" DER_TYPE "030100"},
    };
    const int i = dice(sizeof files / sizeof *files);

    long size = 0;
    char *bytes = (char *)OPENSSL_hexstr2buf(files[i].hex, &size);
    FUZZ_CHECK(bytes != NULL && is_refused(bytes, (size_t)size, files[i].is_key, files[i].words));
    OPENSSL_free(bytes);
}

/* The error has the cause, and the end of a path that does not look like base64. */
static void errno_case(void)
{
    static const struct {
        int os_errno;
        const char *words;
    } causes[] = {{ENOENT, "not exist"},    {EACCES, "permission"}, {EISDIR, "is a directory"},
                  {ENOTDIR, "in its path"}, {ELOOP, "loop"},        {EILSEQ, "ASCII"},
                  {EFBIG, "too large"},     {EMFILE, "descriptor"}, {ENOMEM, "memory"},
                  {EIO, "cannot be read."}};
    const int i = dice(sizeof causes / sizeof *causes);
    const int length = (int)DICE_NUMBER(63, 64, 130, 131);
    struct draft path = {0};
    draft_add(&path, "%s%0*d", DICE_WORD("/", "a"), length - 1, 1);

    dlocki_file file = {0};
    dlock_error error;
    (void)dlocki_file_fail_errno(&file, causes[i].os_errno);
    (void)dlocki_say_file(&error, &file, "tls_key_file", path.text);
    DRAFT_CHECK(&path, strstr(error.text, causes[i].words) != NULL);
    DRAFT_CHECK(&path,
                error.code == (causes[i].os_errno == ENOMEM ? DLOCK_MEMORY : DLOCK_ARGUMENT));

    struct draft shown = {0};
    draft_add(&shown, "\"%s%s\"", length > 130 ? "..." : "", path.text + (length > 130));
    DRAFT_CHECK(&path,
                (strstr(error.text, shown.text) != NULL) == (path.text[0] == '/' || length < 64));
}

static void any_case(void)
{
    block_case();
    errno_case();
    if (dice_one_in(16)) {   /* OpenSSL is slow */
        label_case();
        der_case();
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct fuzz_input all = fuzz_expand((struct fuzz_input){data, size}, 8192);
    struct fuzz_input input = all;
    struct fuzz_input first = fuzz_until(&input, '\n');
    unsigned mode = fuzz_byte(&first);
    repair_check((const char *)input.at, input.left);
    if (mode == 'p') {
        path_check(input);
    } else if (mode == 'd') {
        dice_run(input, any_case);
    } else if ((mode == 'c' || mode == 'k') && input.left > 0) {   /* an empty file is not parsed */
        file_check((const char *)input.at, input.left, mode == 'k');
    }
    free((void *)all.at);
    return 0;
}
