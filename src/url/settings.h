/* The fields of dlock_config that a URL can set under the same names. */
#pragma once
#include "base/config.h"
#include "base/errors.h"
#include "base/scan.h"
#include "url/fields.h"
#include "url/slips.h"

#define DLOCKI_SETTING(field) #field, offsetof(dlocki_url, field)

static const struct dlocki_setting {
    const char *name;
    size_t offset;
    int64_t least;
    int64_t most;
    int64_t zero;      /* what 0 is stored as, because a stored 0 means "not given" */
    bool is_lenient;   /* other clients may use the name too: invalid values are ignored */
} dlocki_settings[] = {
    {DLOCKI_SETTING(connect_timeout_ms), 1, INT32_MAX, 0, true},
    {DLOCKI_SETTING(command_timeout_ms), 1, INT32_MAX, 0, true},
    {DLOCKI_SETTING(replicas), 0, INT32_MAX, 0, false},
    {DLOCKI_SETTING(replicas_timeout_ms), 1, INT32_MAX, 0, false},
    {DLOCKI_SETTING(reserve_locks), 0, DLOCKI_RESERVE_MAX, 0, false},
    {DLOCKI_SETTING(abstain_ms), 0, DLOCK_EXPIRY_MAX_MS, DLOCK_NO_ABSTAIN, false},
    {DLOCKI_SETTING(fence_keep_ms), 1, DLOCK_EXPIRY_MAX_MS, 0, false},
    {NULL, 0, 0, 0, 0, false},
};

static int64_t *dlocki_setting_in(dlocki_url *url, const struct dlocki_setting *setting)
{
    return (int64_t *)(void *)((char *)url + setting->offset);
}

/* NULL: no setting has this name. */
static const struct dlocki_setting *dlocki_setting_find(dlocki_part name)
{
    const struct dlocki_setting *setting = dlocki_settings;
    while (setting->name != NULL && !dlocki_among(setting->name, name)) {
        setting++;
    }
    return setting->name != NULL ? setting : NULL;
}

static bool dlocki_setting_read(dlocki_url *url, const struct dlocki_setting *setting,
                                dlocki_part value, dlock_error *error)
{
    int64_t *field = dlocki_setting_in(url, setting);
    int64_t number;
    bool is_in_range = dlocki_number(value, setting->most, &number) && number >= setting->least;
    if (is_in_range && (*field == 0 || setting->is_lenient)) {
        *field = number != 0 ? number : setting->zero;
        return true;
    }

    if (setting->is_lenient) {
        return dlocki_url_ignore(url, dlocki_part_of(setting->name));
    }
    return dlocki_say(error, DLOCK_ARGUMENT, 0,
                      "The URL's %s is given twice, or is not a number from %lld to %lld.",
                      setting->name, (long long)setting->least, (long long)setting->most);
}

static bool dlocki_is_client_name(const char *name)
{
    const char *c = name;
    while (*c > ' ' && *c <= '~') {
        c++;
    }
    return *c == 0 && c - name <= DLOCKI_NAME_MAX;
}

/* A name that dlock cannot use is ignored: the URL may be shared with another client. */
static void dlocki_url_client_name(dlocki_url *url, dlocki_part value)
{
    char name[sizeof url->client_name];
    if (dlocki_decode_text(value, url->is_literal, name, sizeof name) &&
        dlocki_is_client_name(name)) {
        memcpy(url->client_name, name, sizeof name);
    } else {
        (void)dlocki_url_ignore(url, dlocki_part_of("client_name"));
    }
}

/* An empty prefix is probably an unset variable, and would share the locks of other programs. */
static bool dlocki_url_prefix(dlocki_url *url, dlocki_part value, dlock_error *error)
{
    bool is_first = url->prefix[0] == 0;
    bool is_read =
        is_first && dlocki_decode_text(value, url->is_literal, url->prefix, sizeof url->prefix);
    if (is_read && url->prefix[0] != 0) {
        return dlocki_variable_check(url, value, error);
    }

    return dlocki_say(error, DLOCK_ARGUMENT, 0,
                      "The URL's prefix is given twice, is empty or longer than %d bytes, or has "
                      "%%00 or a '%%' that must be written as %%25.",
                      DLOCK_KEY_MAX - 1);
}

/* A quorum has one set of settings: the largest of each number, and the first name. */
static void dlocki_settings_join(dlocki_url *common, dlocki_url *url)
{
    const struct dlocki_setting *setting;
    for (setting = dlocki_settings; setting->name != NULL; setting++) {
        int64_t *field = dlocki_setting_in(common, setting);
        int64_t number = *dlocki_setting_in(url, setting);
        if (number != 0 && (*field == 0 || number > *field)) {
            *field = number;
        }
    }

    if (common->client_name[0] == 0) {
        memcpy(common->client_name, url->client_name, sizeof url->client_name);
    }
}
