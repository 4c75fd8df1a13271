/* The names of a lock's keys, their slot in a cluster, and the limits of a lease. */
#pragma once
#include "base/config.h"
#include "base/scan.h"

/* A key has a hash tag if there is text between its first '{' and the next '}' (Redis Cluster
 * specification, "Hash tags"). */
static inline bool dlocki_key_has_tag(const char *key, size_t length)
{
    const char *open = (const char *)memchr(key, '{', length);
    const char *close =
        open != NULL ? (const char *)memchr(open, '}', (size_t)(key + length - open)) : NULL;
    return close != NULL && close > open + 1;
}

/* Does a cluster keep the key in the same slot as its helper keys? */
static bool dlocki_key_fits_slot(const char *key, size_t length)
{
    return memchr(key, '}', length) == NULL || dlocki_key_has_tag(key, length);
}

/* The key's slot in a cluster: CRC-16/XMODEM of its hash tag, or else of the whole key. */
static int dlocki_key_slot(const char *key, size_t length)
{
    dlocki_part hashed = {key, key + length};
    unsigned crc = 0;
    if (dlocki_key_has_tag(key, length)) {
        hashed.from = dlocki_find(hashed, '{', false) + 1;
        hashed.to = dlocki_find(hashed, '}', false);
    }
    for (; hashed.from < hashed.to; hashed.from++) {
        unsigned top = (crc >> 8 ^ (unsigned char)*hashed.from) & 0xff;
        top ^= top >> 4;
        crc = (crc << 8 ^ top << 12 ^ top << 5 ^ top) & 0xffff;
    }
    return (int)(crc % DLOCKI_SLOTS);
}

/* The prefix and suffixes that name a lock's helper keys, in the lock's hash slot. Keys with and
 * without a hash tag get different suffixes, so that two locks never share a helper key. */
typedef struct dlocki_helpers {
    const char *head;
    const char *queue;
    const char *fence;
    const char *label;   /* this key exists only if the holder has a label */
    const char *once;    /* the latest job; with ":ID" after it, the record of a job */
} dlocki_helpers;

static const dlocki_helpers *dlocki_helpers_of(const char *key, size_t length)
{
    static const dlocki_helpers plain = {"{", "}:queue", "}:fence", "}:label", "}:once"};
    static const dlocki_helpers tagged = {"", ":dlock:queue", ":dlock:fence", ":dlock:label",
                                          ":dlock:once"};
    return dlocki_key_has_tag(key, length) ? &tagged : &plain;
}

/* How far two clocks may drift apart during a lease. */
static int64_t dlocki_drift_ms(int64_t expiry_ms)
{
    return expiry_ms / 100 + 2;
}

static int64_t dlocki_expiry_of(const dlock_options *options)
{
    return options->expiry_ms > 0 ? options->expiry_ms : DLOCK_DEFAULT_EXPIRY_MS;
}

static bool dlocki_expiry_is_legal(int64_t expiry_ms)
{
    return expiry_ms > 0 && expiry_ms <= DLOCK_EXPIRY_MAX_MS &&
           expiry_ms > dlocki_drift_ms(expiry_ms);
}
