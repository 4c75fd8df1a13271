/* The late replies on a resumed socket, in pieces of any size. The socket must be ready exactly
 * when all of them are in, and must be dropped exactly when the stream is wrong. */
#ifndef FUZZ_SMALL_LATE_H
#define FUZZ_SMALL_LATE_H

#include "fuzz/small/plain.h"

enum late_link { LATE_COMMANDS, LATE_INBOX, LATE_SENTINEL, LATE_LINKS };
enum { LATE_VALUES = 16 };

struct late_stream {
    struct nowhere world;   /* first: it is the kernel's context */
    struct draft draft;
    size_t arrived;
    size_t read;
    int reads;              /* in this turn                              */
    long at_end;            /* what a read returns after the last byte   */
    size_t complete_at;     /* the end of the last reply that is owed    */
    size_t wrong_at;        /* this number of bytes shows a flaw         */
    int count;
    size_t ends[LATE_VALUES];   /* of each reply and message             */
};

static long late_receive(void *context, int fd, void *bytes, size_t room)
{
    struct late_stream *stream = (struct late_stream *)context;
    (void)fd;
    FUZZ_CHECK(++stream->reads <= DLOCKI_READS_MAX);
    if (stream->read == stream->arrived) {
        return stream->read == stream->draft.length ? stream->at_end : -EAGAIN;
    }

    const size_t unread = stream->arrived - stream->read;
    const size_t count = unread < room ? unread : room;
    memcpy(bytes, stream->draft.text + stream->read, count);
    stream->read += count;
    return (long)count;
}

/* --- writing a stream */

static inline void late_value_add(struct late_stream *stream, const char *value)
{
    draft_add(&stream->draft, "%s\r\n", value);
    stream->ends[stream->count++] = stream->draft.length;
}

static inline void late_flaw_note(struct late_stream *stream, size_t at)
{
    stream->wrong_at = at < stream->wrong_at ? at : stream->wrong_at;
}

/* A value that is a message on one kind of link is a reply on the kinds ahead of it. */
static inline const char *late_value_draw(int link, bool is_message)
{
    static const struct {
        int message_from;
        const char *bytes;
    } values[] = {
        {LATE_INBOX, "*3\r\n$7\r\nmessage\r\n$1\r\nc\r\n$3\r\nh k"},
        {LATE_SENTINEL, "*3\r\n$9\r\nsubscribe\r\n$1\r\nc\r\n:1"},
        {LATE_SENTINEL, "*3\r\n$11\r\nunsubscribe\r\n$1\r\nc\r\n:2"},
        {LATE_LINKS, "*3\r\n$9\r\nsubscribe\r\n$1\r\nc\r\n:2"},
        {LATE_LINKS, "*2\r\n$4\r\npong\r\n$0\r\n"},
        {LATE_LINKS, "*4\r\n$1\r\na\r\n$1\r\nb\r\n$1\r\nc\r\n:1"},
        {LATE_LINKS, "*9\r\n:1\r\n:1\r\n:1\r\n:1\r\n:1\r\n:1\r\n$-1\r\n:1\r\n$1\r\nx"},
        {LATE_LINKS, "*1\r\n*3\r\n:0\r\n:1\r\n*3\r\n$1\r\nh\r\n:1\r\n*0"},
        {LATE_LINKS, "*0"},
        {LATE_LINKS, "+OK"},
        {LATE_LINKS, "-NOSCRIPT"},
        {LATE_LINKS, ":1700000000000000"},
        {LATE_LINKS, "$-1"},
        {LATE_LINKS, "$5\r\n+OK\r\n"},
    };
    enum { COUNT = sizeof values / sizeof *values };

    int i = dice(is_message ? 3 : COUNT);
    while ((link >= values[i].message_from) != is_message) {
        i = (i + 1) % COUNT;
    }
    return values[i].bytes;
}

static inline void late_replies_write(struct late_stream *stream, int link,
                                      const dlocki_session *owed)
{
    for (int i = 0; i < owed->late_replies; i++) {
        const bool is_login = i < owed->late_logins;
        if (is_login && dice_one_in(4)) {
            late_value_add(stream, DICE_WORD("-WRONGPASS", "-ERR", ":1", "$2\r\nOK", "$-1"));
            late_flaw_note(stream, stream->draft.length);
        } else {
            late_value_add(stream, is_login ? "+OK" : late_value_draw(link, false));
        }
        stream->complete_at = stream->draft.length;

        if (link != LATE_COMMANDS && dice_one_in(3)) {
            late_value_add(stream, late_value_draw(link, true));
        }
    }
}

static inline void late_flaw_write(struct late_stream *stream, int link)
{
    enum { SURPLUS, GARBAGE, LONG_LINE, CLOSED, FLAWS };
    struct draft *draft = &stream->draft;
    const int flaw = dice(FLAWS);

    if (flaw == SURPLUS) {
        late_value_add(stream, late_value_draw(link, false));
        late_flaw_note(stream, draft->length);
    } else if (flaw == GARBAGE) {
        draft_add(draft, "%s", DICE_WORD("?", "*2\r\n:1\r\n?", "*1\r\n+OK\r\n"));
        late_flaw_note(stream, draft->length);
    } else if (flaw == LONG_LINE) {
        late_flaw_note(stream, draft->length + strlen("+") + DLOCKI_REPLY_MAX + 1);
        draft_add(draft, "+%0*d", DLOCKI_REPLY_MAX + dice(2), 0);
    } else {
        stream->at_end = (long)DICE_NUMBER(0, -ECONNRESET);
        late_flaw_note(stream, draft->length);
    }
}

/* --- reading it */

static inline int late_expected(const struct late_stream *stream)
{
    if (stream->arrived >= stream->wrong_at) {
        return EPROTO;
    }

    bool is_between = stream->arrived == 0;
    for (int i = 0; i < stream->count; i++) {
        is_between |= stream->arrived == stream->ends[i];
    }
    return is_between && stream->arrived >= stream->complete_at ? 0 : EAGAIN;
}

/* Gives the link turns, until it has a result or asks to wait for bytes. */
static inline int late_turns(struct late_stream *stream, dlocki_link *link)
{
    for (int turns = 0;; turns++) {
        DRAFT_CHECK(&stream->draft, turns < 8);
        stream->reads = 0;

        const int result = dlocki_session_advance(link);
        if (result != EAGAIN || link->session.awaits_bytes) {
            return result;
        }
    }
}

static inline void late_stream_check(struct late_stream *stream, dlocki_link *link)
{
    dlock_factory *factory = link->node->factory;
    const struct draft *draft = &stream->draft;
    int result;
    do {
        const size_t left = draft->length - stream->arrived;
        const size_t count = dice_one_in(4) ? left : (size_t)dice(left + 1);
        stream->arrived += count;
        factory->now++;

        result = late_turns(stream, link);
        DRAFT_CHECK(draft, result == late_expected(stream));
        if (result != EPROTO) {
            DRAFT_CHECK(draft, stream->read == stream->arrived);
            DRAFT_CHECK(draft, (link->session.silent_since == factory->now) == (count > 0));
        }
    } while (result == EAGAIN && stream->arrived < draft->length);
}

static inline void late_case(void)
{
    struct late_stream stream = {.world.now = 1000, .at_end = -EAGAIN, .wrong_at = SIZE_MAX};
    dlocki_kernel kernel = nowhere_kernel;
    kernel.receive = late_receive;
    dlock_factory *factory =
        dlocki_open_in(&kernel, &stream, "redis+sentinel://s/main", NULL, NULL);
    FUZZ_CHECK(factory != NULL);

    dlocki_node *node = &factory->node;
    dlocki_link *const links[LATE_LINKS] = {&node->link, &node->inbox, &node->sentinels->all->link};
    const int link = dice(LATE_LINKS);
    dlocki_session owed = {.stage = DLOCKI_TLS_LOGGED_IN, .late_logins = dice(3)};
    owed.late_replies = owed.late_logins + dice(5);
    dlocki_session_resume(links[link], &owed);

    late_replies_write(&stream, link, &owed);
    if (dice_one_in(2)) {
        late_flaw_write(&stream, link);
    }
    late_stream_check(&stream, links[link]);

    dlocki_link_hang_up(links[link]);
    FUZZ_CHECK(links[link]->late_reader == NULL);
    dlock_close(factory);
}

#endif /* FUZZ_SMALL_LATE_H */
