/* Connection strings with one mistake. Each must be refused, by a text that names the mistake. */
#ifndef FUZZ_SMALL_SLIP_H
#define FUZZ_SMALL_SLIP_H

#include "fuzz/small/plain.h"

/* A string, and words of its error. NULL: it only looks like a mistake. */
static const char *const slips[][2] = {
    {"", "is empty"},
    {"redis:/h", "does not begin"},
    {"other://h", "does not begin"},
    {"https://h", "REST API"},
    {"redis://h redis", "a space"},
    {"redis://h\x7f", "a space"},
    {"redis://h,g", "several servers"},
    {"redis://h,ssl=true", "after a ','"},
    {"redis://[h]", "brackets do not"},
    {"redis://[::1]x", "port is not"},
    {"redis://h:1:2", "needs brackets"},
    {"redis://$h", "invalid character"},
    {"redis://1", "names no host"},
    {"redis://0", NULL},
    {"redis://h:", NULL},
    {"redis://h:0", "port is not"},
    {"redis://h/x", "not a number"},
    {"redis://h/1/x", "goes on"},
    {"redis://h/1?db=2", "two databases"},
    {"redis://h/1?db=1", NULL},
    {"redis://h#x", "has a '#'"},
    {"redis://h?password=a@g", "ambiguous"},
    {"redis://:p@h:1,:p@g:1", "ambiguous"},
    {"redis://:p@ss,word@g:1", NULL},
    {"redis://:p@h?password=q", "two passwords"},
    {"redis://h?password=a+b", "a '+'"},
    {"redis://h?master_name=m", "is unknown"},
    {"redis://h?namespace=n", "?prefix="},
    {"redis://h?prefix=", "is empty"},
    {"redis://h?prefix=a&prefix=a", "given twice"},
    {"redis://h?pool=1?prefix=a", "inside the value"},
    {"redis://h?replicas=1&replicas=1", "given twice"},
    {"redis://h?fence_keep_ms=0", "from 1 to"},
    {"redis://h?lease_ms=80", "from 1000 to"},
    {"rediss://h?ssl=false", "turns it off"},
    {"rediss://h?ssl_verify=false", "weakens"},
    {"rediss://h?insecure", "weakens"},
    {"rediss://h?ssl_other=true", "weakens"},
    {"rediss://h?insecure=false&ssl_verify", NULL},
    {"rediss://h?cafile=", "is empty"},
    {"unix://h/s", "has no host"},
    {"unix:///s?ssl=true", "not supported"},
    {"sentinel://h/0", "no master name"},
    {"sentinel://h/m#n", "two master names"},
    {"sentinel://h/m#m", NULL},
    {"sentinel://h/m?sentinel_tls=true", "contradicts"},
    {"sentinel://h/0;sentinel://g/1", "differ"},
    {"sentinel://h/0;sentinel://g/0", "Celery"},
    {"h?address_map=a:1", "Entry 1 of the URL's address_map has no '='"},
    {"h?address_map=a:1=b:1,", "Entry 2 of the URL's address_map is empty"},
    {"h?address_map=a:1=b:1%2CA:1=c:1", "repeats"},
    {"h?address_map=[::1]:1=b:1,[0::1]:1=c:1", "repeats"},
    {"h?address_map=a:1=b:1,ab:1=c:1,a:2=c:1", NULL},
    {"h?address_map=a:0=b:1", "not 1 to"},
    {"h?address_map=a:1=", "lacks an address"},
    {"h,ssl=true,g", "without '='"},
    {"h,other=1", "unknown option"},
    {"h,password=a@b", NULL},
    {"h.redis.azure.net,g", NULL},
    {"h.redis.cache.windows.net:6380,g", NULL},
    {"h.redis.cache.windows.net:6379,g", "several servers"},
    {"u:p,a=b@h", NULL},
    {"redis-cli -p 1", "names no host"},
    {"redis-cli -h h -p 0", "port is not"},
    {"redis-cli -h h:1 -p 2", "two ports"},
    {"redis-cli -h h -s /s", "only one of"},
    {"redis-cli -h h -h h", "repeated"},
    {"redis-cli -h h -a", "lacks its value"},
    {"redis-cli -h h -a \"$p\"", "a variable"},
    {"redis-cli -h h -a 'p", "stray quote"},
    {"REDISCLI_AUTH='$p' redis-cli -u redis://h", NULL},
};

/* An error names an unknown option, unless that may be a part of a password. */
static inline void slip_name_check(void)
{
    char name[42];
    const char *letters = DICE_WORD("xZ", "xZ09!");
    const size_t length = dice_string(name, 40 + (size_t)dice(2), letters);
    const bool follows_password = dice_one_in(4);
    struct draft draft = {0};
    draft_add(&draft, "redis://h?%s%s=1", follows_password ? "password=p&" : "", name);

    dlocki_url url = {0};
    dlock_error error;
    const bool is_named = length <= 40 && strspn(name, "xZ") == length && !follows_password;
    DRAFT_CHECK(&draft, !dlocki_url_parse(draft.text, &url, &error));
    DRAFT_CHECK(&draft, (strstr(error.text, "The option is") != NULL) == is_named);
}

/* A password has signs that are not encoded. Each later piece has a 'Q', which no text may show. */
static inline void slip_split_check(void)
{
    static const char *const forms[][2] = {
        {"redis://h?password=p", "&"},
        {"unix:///s?auth=", "&"},
        {"redis+sentinel://h/m?sentinel_password=p", "&"},
        {"sentinel://g;sentinel://h?master_name=m&password=p", "&"},
        {"h,password=p", ","},
    };
    const char *const *form = DICE_AMONG(forms);
    struct draft draft = {0};
    draft_add(&draft, "%s", form[0]);
    for (int pieces = 1 + dice(3); pieces > 0; pieces--) {
        draft_add(&draft, "%s", form[1]);
        if (dice_one_in(4)) {
            draft_add(&draft, "%s%s", DICE_WORD("", "user", "user=", "max=1"), form[1]);
        }
        draft_add(&draft, "%sQ", DICE_WORD("", "$", "max", "lib_", "ssl", "timeout", "socket_"));
        draft_add(&draft, "%s", DICE_WORD("", "x", "9", "timeout", "_timeout", ";pool", "/1"));
        draft_add(&draft, "%s", DICE_WORD("", "=", "==", "=5", "=true", "=Q", "=Q?db=1"));
    }

    const bool has_timeout = dice_one_in(2);
    draft_add(&draft, has_timeout ? "%ssocket_timeout=5" : "%s", form[1]);

    dlocki_url url = {0};
    dlock_error error = {0};
    if (dlocki_url_parse(draft.text, &url, &error)) {
        dlocki_ignored_timeout_explain(&url, false, &error);
        DRAFT_CHECK(&draft, strchr(url.ignored, 'Q') == NULL);
        DRAFT_CHECK(&draft, (strstr(error.text, "socket_timeout") != NULL) == has_timeout);
    }
    DRAFT_CHECK(&draft, strchr(error.text, 'Q') == NULL);
}

static inline void slip_case(void)
{
    if (dice_one_in(4)) {
        (dice_one_in(2) ? slip_name_check : slip_split_check)();
        return;
    }

    const char *const *slip = DICE_AMONG(slips);
    struct draft draft = {0};
    draft_add(&draft, dice_one_in(2) ? "%s" : "<%s>\n", slip[0]);

    dlocki_url url = {0};
    dlock_error error = {0};
    DRAFT_CHECK(&draft, dlocki_url_parse(draft.text, &url, &error) == (slip[1] == NULL));
    DRAFT_CHECK(&draft, slip[1] == NULL || strstr(error.text, slip[1]) != NULL);
}

#endif /* FUZZ_SMALL_SLIP_H */
