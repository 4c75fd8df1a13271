/* Notices an overflow from one member of a struct into the next, which AddressSanitizer cannot see.
 * Include it ahead of the code under test. It needs no compiler flag, and moves no member.
 *
 * - memcpy, snprintf and the like fail if their size is more than the room in their buffer. The
 *   compiler knows that room if the call names an array.
 * - Through a pointer, the room is looked up in the structs that are watched: see fuzz_watch.
 * - A loop through a pointer is noticed afterwards: a watched string no longer ends with a NUL.
 *
 * UndefinedBehaviorSanitizer checks the indexes of arrays. */
#ifndef FUZZ_BOUNDS_H
#define FUZZ_BOUNDS_H

#include "fuzz/input.h"

#include <stdarg.h>
#include <stddef.h>

/* A member that holds bytes or other structs. A list of them ends with {0}. */
struct fuzz_member {
    const char *name;
    size_t offset;
    size_t size;
    size_t each;                       /* the size of one buffer or struct in it */
    const struct fuzz_member *inner;   /* the members of those structs           */
    bool (*is_sound)(const void *at, size_t size);   /* of one buffer; may be NULL */
};

/* NOLINTBEGIN(bugprone-macro-parentheses): the name of a member can have none */
#define FUZZ_MEMBER(type, name, first, inner, is_sound) \
    {#type "." #name, \
     offsetof(type, name), \
     sizeof((type *)0)->name, \
     sizeof((type *)0)->first, \
     inner, \
     is_sound}
#define FUZZ_BYTES(type, name) FUZZ_MEMBER(type, name, name, NULL, NULL)
#define FUZZ_STRING(type, name) FUZZ_MEMBER(type, name, name, NULL, fuzz_ends_with_nul)
#define FUZZ_STRINGS(type, name) FUZZ_MEMBER(type, name, name[0], NULL, fuzz_ends_with_nul)
#define FUZZ_STRUCT(type, name, inner) FUZZ_MEMBER(type, name, name, inner, NULL)
#define FUZZ_STRUCTS(type, name, inner) FUZZ_MEMBER(type, name, name[0], inner, NULL)
/* NOLINTEND(bugprone-macro-parentheses) */

/* Strings begin as zeros, so their last byte shows an overflow even after a shorter string. */
static FUZZ_PLAIN bool fuzz_ends_with_nul(const void *at, size_t size)
{
    return ((const char *)at)[size - 1] == 0;
}

/* Each watched array of structs is a member of the whole memory: its offset is its address. */
FUZZ_SHARED struct fuzz_member fuzz_watched[64];
FUZZ_SHARED size_t fuzz_watched_count;

static FUZZ_PLAIN void fuzz_members_check(uintptr_t base, const struct fuzz_member *member)
{
    for (; member->size != 0; member++) {
        for (size_t at = 0; at < member->size; at += member->each) {
            /* NOLINTNEXTLINE(performance-no-int-to-ptr): see fuzz_watched */
            const void *one = (const void *)(base + member->offset + at);
            if (member->inner != NULL) {
                fuzz_members_check((uintptr_t)one, member->inner);
            } else if (member->is_sound == fuzz_ends_with_nul &&
                       fuzz_ends_with_nul(one, member->each)) {
                continue;   /* most are strings, and this saves them a call through the pointer */
            } else if (member->is_sound != NULL && !member->is_sound(one, member->each)) {
                fuzz_fail(__FILE__, __LINE__, member->name, "its content fits");
            }
        }
    }
}

static FUZZ_PLAIN void fuzz_watched_check(void)
{
    fuzz_members_check(0, fuzz_watched);
}

/* Watches an array of `count` structs. */
static FUZZ_PLAIN void fuzz_watch(const void *first, size_t count, size_t each,
                                  const struct fuzz_member *members)
{
    FUZZ_CHECK(fuzz_watched_count + 1 < sizeof fuzz_watched / sizeof *fuzz_watched);
    fuzz_watched[fuzz_watched_count++] =
        (struct fuzz_member){"", (uintptr_t)first, count * each, each, members, NULL};
}

/* Checks the structs that begin in this memory a last time. */
static FUZZ_PLAIN void fuzz_unwatch(const void *memory, size_t size)
{
    size_t kept = 0;
    for (size_t i = 0; i < fuzz_watched_count; i++) {
        const struct fuzz_member one[2] = {fuzz_watched[i], {0}};
        fuzz_watched[i].size = 0;
        if (one->offset - (uintptr_t)memory < size) {
            fuzz_members_check(0, one);
        } else {
            fuzz_watched[kept++] = *one;
        }
    }
    fuzz_watched_count = kept;
}

/* The bytes from `pointer` to the end of its watched buffer; SIZE_MAX: it is in none. */
static FUZZ_PLAIN size_t fuzz_room(const void *pointer)
{
    const struct fuzz_member *member = fuzz_watched;
    uintptr_t at = (uintptr_t)pointer;
    while (member->size != 0) {
        if (at - member->offset >= member->size) {
            member++;
            continue;
        }
        at = (at - member->offset) % member->each;
        if (member->inner == NULL) {
            return member->each - at;
        }
        member = member->inner;
    }
    return SIZE_MAX;
}

/* An argument of a call, with what the compiler knows about it. */
struct fuzz_buffer {
    const void *at;
    size_t room;
    bool is_bytes;   /* else it may be a whole struct that begins with a buffer */
    const char *file;
    int line;
};

#define FUZZ_IS_BYTES(p) _Generic((p), char *: 1, const char *: 1, unsigned char *: 1, default: 0)
#define FUZZ_IS_ARRAY(p) (!__builtin_types_compatible_p(__typeof__(p), __typeof__(1 ? (p) : 0)))
#define FUZZ_BUFFER(p) \
    (&(const struct fuzz_buffer){p, \
                                 FUZZ_IS_ARRAY(p)   ? sizeof(__typeof__(p)) \
                                 : FUZZ_IS_BYTES(p) ? __builtin_object_size(p, 1) \
                                                    : SIZE_MAX, \
                                 FUZZ_IS_BYTES(p), __FILE__, __LINE__})

static FUZZ_PLAIN void *fuzz_fit(const struct fuzz_buffer *buffer, size_t size)
{
    if (size > buffer->room || (buffer->is_bytes && size > fuzz_room(buffer->at))) {
        fuzz_fail(buffer->file, buffer->line, "overflow", "the size fits the buffer");
    }
    return (void *)buffer->at;
}

static inline void *fuzz_copy_by(void *(*copy)(void *, const void *, size_t),
                                 const struct fuzz_buffer *to, const struct fuzz_buffer *from,
                                 size_t size)
{
    return copy(fuzz_fit(to, size), fuzz_fit(from, size), size);
}

/* For ids and owners. Words are too many to look up, and anything longer may be a whole struct. */
static inline int fuzz_memcmp(const void *one, const void *other, size_t size)
{
    FUZZ_CHECK(size < 16 || size > 64 || (size <= fuzz_room(one) && size <= fuzz_room(other)));
    return memcmp(one, other, size);
}

static inline void *fuzz_memset(const struct fuzz_buffer *to, int byte, size_t size)
{
    return memset(fuzz_fit(to, size), byte, size);
}

static inline char *fuzz_strcpy(const struct fuzz_buffer *to, const char *from)
{
    return (char *)memcpy(fuzz_fit(to, strlen(from) + 1), from, strlen(from) + 1);
}

/* A size that is too large is an error even if the text is short. The read of the last byte shows
 * that size to AddressSanitizer. */
static inline __attribute__((format(printf, 3, 0))) int
fuzz_vsnprintf(const struct fuzz_buffer *to, size_t size, const char *format, va_list values)
{
    if (size > 0) {
        (void)((const volatile char *)to->at)[size - 1];
    }
    return vsnprintf((char *)fuzz_fit(to, size), size, format, values);
}

static inline __attribute__((format(printf, 3, 4))) int
fuzz_snprintf(const struct fuzz_buffer *to, size_t size, const char *format, ...)
{
    va_list values;
    va_start(values, format);
    int length = fuzz_vsnprintf(to, size, format, values);
    va_end(values);
    return length;
}

static inline __attribute__((format(printf, 2, 3))) int fuzz_sprintf(const struct fuzz_buffer *to,
                                                                     const char *format, ...)
{
    va_list values;
    va_start(values, format);
    int length = vsprintf((char *)to->at, format, values);
    va_end(values);
    (void)fuzz_fit(to, (size_t)length + 1);
    return length;
}

#undef memcmp
#undef memcpy
#undef memmove
#undef memset
#undef strcpy
#undef sprintf
#undef snprintf
#undef vsnprintf
#define memcmp(one, other, size) fuzz_memcmp(one, other, size)
#define memcpy(to, from, size) fuzz_copy_by(memcpy, FUZZ_BUFFER(to), FUZZ_BUFFER(from), size)
#define memmove(to, from, size) fuzz_copy_by(memmove, FUZZ_BUFFER(to), FUZZ_BUFFER(from), size)
#define memset(to, byte, size) fuzz_memset(FUZZ_BUFFER(to), byte, size)
#define strcpy(to, from) fuzz_strcpy(FUZZ_BUFFER(to), from)
#define sprintf(to, ...) fuzz_sprintf(FUZZ_BUFFER(to), __VA_ARGS__)
#define snprintf(to, ...) fuzz_snprintf(FUZZ_BUFFER(to), __VA_ARGS__)
#define vsnprintf(to, ...) fuzz_vsnprintf(FUZZ_BUFFER(to), __VA_ARGS__)

#endif /* FUZZ_BOUNDS_H */
