/* What travels: commands byte for byte, and what is made of whatever comes back. No socket, no
 * server: bytes in, verdicts out. */
#define _GNU_SOURCE
#include "tests/harness/library.h"
#include "tests/harness/model/model.h"
#include "tests/harness/model/request.h"

#define OWNER "dl1-0123456789abcdeffedcba9876543210"
#define MARKER "S3CRET"
#define MEGABYTE (1024 * 1024)

static dlocki_out out;

static void empty(void)
{
    memset(&out, 0x55, sizeof out);
    out.from = 0;
    out.to = 0;
}

/* What lies in `out` is exactly this. */
static void check_out(const char *expected, size_t length)
{
    if (out.to - out.from != length || memcmp(out.bytes + out.from, expected, length) != 0) {
        fail_msg("%.*s\ninstead of\n%.*s", (int)(out.to - out.from),
                 (const char *)out.bytes + out.from, (int)length, expected);
    }
}

static dlocki_command command_of(int kind, const char *key, size_t length)
{
    dlocki_command command;
    memset(&command, 0, sizeof command);
    command.kind = kind;
    command.fenced = true;
    command.owner = OWNER;
    command.expiry_ms = 30000;
    command.key = key;
    command.key_length = length;
    return command;
}

/* Each part may use the code above, and the parts that are included before it. */
#include "tests/unit/wire/encoder.h"
#include "tests/unit/wire/reader.h"
#include "tests/unit/wire/verdicts.h"
#include "tests/unit/wire/inbox.h"
#include "tests/unit/wire/errors.h"
#include "tests/unit/wire/random_bytes.h"

TEST(a_name_with_a_nul_hides_no_other_name)
{
    static const char clients[] = "id=1 name=dlock:a\0b db=0\nid=2 name=dlock:c db=0\n";
    char names[64] = "";
    dlocki_text copy = {names, sizeof names, 0, dlocki_names_sift};

    dlocki_names_sift(&copy, (dlocki_part){clients, clients + sizeof clients - 1});
    assert_string_equal(names, "dlock:c\n");
}

int main(void)
{
    watchdog(120);
    return run_suite();
}
