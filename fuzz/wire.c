/* Bytes into verdicts, and commands into bytes. The first byte says which: a kind of command whose
 * replies follow; what comes on an inbox; a command that is to be written; or, after a '#', a
 * dialogue with a whole factory, as fuzz/wire/dialogue.h describes it. After "#=" or "#-" come the
 * lines of fuzz/wire/pieces.h. After "#%", "#*", "#@" and "#/" come the dice of scenes.h,
 * listing_model.h, dns_model.h and late_model.h in fuzz/wire. The input may have repetitions: see
 * fuzz_expand.
 *
 * A stream of replies has to be judged the same however it is cut, and each reply the same as if it
 * had come alone. No verdict may say what its reply does not say: a reply is read once more, by
 * stricter rules, and compared. What is written has to be read as the command that was meant. */
#include "fuzz/wire/dialogue_calls.h"
#include "fuzz/fuzz.h"
#include "fuzz/wire/late_model.h"
#include "fuzz/wire/listing_model.h"
#include "fuzz/wire/pieces.h"
#include "fuzz/shared/edges.h"
#include "fuzz/shared/quarantine.h"
#include "fuzz/wire/retype.h"
#include "fuzz/wire/scenes.h"
#include "fuzz/wire/stalls.h"
#include "fuzz/wire/dns_model.h"

enum { REPLIES = 64 };   /* of one stream, which are compared */

static const char factory_id[] = "0123456789abcdef";

/* What was made of a stream. */
struct outcome {
    int count;
    bool broken;   /* the reader has given up */
    bool partial;  /* the beginning of another reply */
    size_t ends[REPLIES];   /* where in the stream each reply ended */
    dlocki_verdict verdicts[REPLIES];
    dlocki_message messages[REPLIES];
    char texts[REPLIES][DLOCKI_PART_MAX + 1];   /* what they point at: an owner or a key */
};

struct mode {
    int kind;
    bool fenced;
    int64_t expiry_ms;
};

/* ------------------------------------------------------------------------------------ verdicts */

/* What holds for every verdict on a command of that kind. */
static void verdict_check(const struct mode *mode, const dlocki_verdict *verdict, int type)
{
    static const unsigned kinds[] = {
        [DLOCKI_COMMAND_AUTH] = 1u << DLOCKI_VERDICT_FINE,
        [DLOCKI_COMMAND_SELECT] = 1u << DLOCKI_VERDICT_FINE,
        [DLOCKI_COMMAND_SETNAME] = 1u << DLOCKI_VERDICT_FINE,
        [DLOCKI_COMMAND_ROLE] = 1u << DLOCKI_VERDICT_FINE | 1u << DLOCKI_VERDICT_LATER,
        [DLOCKI_COMMAND_PING] = 1u << DLOCKI_VERDICT_FINE,
        [DLOCKI_COMMAND_SEEK] = 0,
        [DLOCKI_COMMAND_WAIT] = 1u << DLOCKI_VERDICT_FINE,
        [DLOCKI_COMMAND_SUBSCRIBE] = 0,
        [DLOCKI_COMMAND_SET] = 1u << DLOCKI_VERDICT_GRANTED | 1u << DLOCKI_VERDICT_HELD,
        [DLOCKI_COMMAND_ASK] = 1u << DLOCKI_VERDICT_GRANTED | 1u << DLOCKI_VERDICT_HELD |
                               1u << DLOCKI_VERDICT_AGAIN | 1u << DLOCKI_VERDICT_REFUSED,
        [DLOCKI_COMMAND_ADOPT] = 1u << DLOCKI_VERDICT_GRANTED | 1u << DLOCKI_VERDICT_FLAGS,
        [DLOCKI_COMMAND_EXTEND] = 1u << DLOCKI_VERDICT_FLAGS,
        [DLOCKI_COMMAND_RELEASE] = 1u << DLOCKI_VERDICT_FLAGS,
        [DLOCKI_COMMAND_INSPECT] = 1u << DLOCKI_VERDICT_SEEN,
        [DLOCKI_COMMAND_BREAK] = 1u << DLOCKI_VERDICT_FLAGS | 1u << DLOCKI_VERDICT_REFUSED,
    };
    const unsigned errors = 1u << DLOCKI_VERDICT_LATER | 1u << DLOCKI_VERDICT_REFUSED |
                            1u << DLOCKI_VERDICT_NOSCRIPT | 1u << DLOCKI_VERDICT_DOUBT;
    unsigned may_be =
        type == REDIS_REPLY_ERROR ? errors : kinds[mode->kind] | 1u << DLOCKI_VERDICT_GARBAGE;
    FUZZ_CHECK(verdict->kind >= 0 && verdict->kind <= DLOCKI_VERDICT_GARBAGE);
    FUZZ_CHECK((may_be >> verdict->kind & 1u) != 0);
    FUZZ_CHECK(verdict->fence < (uint64_t)DLOCKI_NUMBER_MAX);
    FUZZ_CHECK(verdict->score >= 0 && verdict->score < DLOCKI_NUMBER_MAX && verdict->place >= 0);
    FUZZ_CHECK(verdict->waiters >= 0);
    bool has_mark = verdict->kind == DLOCKI_VERDICT_FLAGS && verdict->score != 0;
    int64_t least_ms = verdict->kind == DLOCKI_VERDICT_SEEN ? -2 : -1;
    FUZZ_CHECK(verdict->lease_ms >= (has_mark ? -DLOCKI_MARK_MS : least_ms));
    FUZZ_CHECK(!has_mark || verdict->lease_ms < DLOCKI_NUMBER_MAX);
    FUZZ_CHECK(verdict->now_us >= 0 && verdict->mark_age_ms <= DLOCKI_MARK_MS);
    FUZZ_CHECK(verdict->seat >= -1 && verdict->seat < DLOCKI_SEATS && verdict->holders >= 0);
    bool is_data =
        verdict->kind == DLOCKI_VERDICT_HELD && verdict->foreign && verdict->lease_ms < 0;
    bool is_restart =
        verdict->kind == DLOCKI_VERDICT_AGAIN && verdict->cause == DLOCKI_CAUSE_RESTARTED;
    FUZZ_CHECK((verdict->cause != DLOCKI_CAUSE_NONE) ==
               (is_data || is_restart || (errors >> verdict->kind & 1u) != 0));
    if (verdict->cause != DLOCKI_CAUSE_NONE) {
        FUZZ_CHECK(strstr(dlocki_cause_says(verdict->cause), FUZZ_SERVER_WORD) == NULL);
    }
    if (verdict->kind == DLOCKI_VERDICT_GRANTED) {
        bool fenced = mode->kind != DLOCKI_COMMAND_SET && mode->fenced;
        FUZZ_CHECK(fenced ? verdict->fence > 0 : verdict->fence == 0);
    } else if (verdict->kind == DLOCKI_VERDICT_FLAGS) {
        FUZZ_CHECK(verdict->flags >= 0);
        FUZZ_CHECK(verdict->flags <= (mode->kind == DLOCKI_COMMAND_EXTEND ? 1 : 15));
        FUZZ_CHECK(verdict->flags == 0 || mode->kind != DLOCKI_COMMAND_ADOPT);
        FUZZ_CHECK((verdict->flags & 12) == 0 ||
                   ((verdict->flags & 3) != 0 && (verdict->flags & 12) != 12));
    } else if (verdict->kind == DLOCKI_VERDICT_SEEN) {
        FUZZ_CHECK(verdict->owner.from != NULL && dlocki_length(verdict->owner) <= 64);
    }
}

/* Has the reply the shape of a grant, of exactly that? */
static bool is_granted(const struct mode *mode, const struct fuzz_reply *reply,
                       const dlocki_verdict *verdict)
{
    const int64_t *n = reply->numbers;
    if (mode->kind == DLOCKI_COMMAND_SET) {
        return reply->type == '+' && fuzz_word_is(reply, 0, "OK") &&
               verdict->lease_ms == mode->expiry_ms;
    }
    if (reply->type == ':') {
        return n[0] >= INT64_C(1) << 32 && verdict->fence == (uint64_t)n[0] &&
               verdict->lease_ms == mode->expiry_ms && verdict->now_us == 0;
    }
    return reply->type == '*' && (reply->count == 4 || reply->count == 5) && n[0] == 1 &&
           n[3] > 0 && verdict->seat == (reply->count == 5 ? n[4] : -1) &&
           memchr(reply->is_text, true, sizeof reply->is_text) == NULL &&
           verdict->fence == (uint64_t)n[1] && verdict->lease_ms == n[2] && verdict->now_us == n[3];
}

static bool is_held(const struct mode *mode, const struct fuzz_reply *reply,
                    const dlocki_verdict *verdict)
{
    const int64_t *n = reply->numbers;
    if (mode->kind == DLOCKI_COMMAND_SET) {
        return reply->type == 0;
    }
    return reply->type == '*' && reply->count == 6 && n[0] == 0 && verdict->lease_ms == n[1] &&
           verdict->now_us == n[2] && verdict->score == n[3] && verdict->place == n[4] &&
           verdict->foreign == ((n[5] & 1) != 0);
}

static bool has_flags(const struct mode *mode, const struct fuzz_reply *reply,
                      const dlocki_verdict *verdict)
{
    const int64_t *n = reply->numbers;
    if (verdict->has_attempt) {
        return mode->kind == DLOCKI_COMMAND_EXTEND && reply->type == '*' && reply->count == 2 &&
               n[0] == 5 && verdict->attempt == n[1] && n[1] >= 0 && n[1] <= DLOCKI_LUA_ATTEMPT_MAX;
    }
    if (verdict->fence != 0) {
        return mode->kind == DLOCKI_COMMAND_RELEASE && mode->fenced && reply->type == '*' &&
               reply->count == 3 && n[0] == 6 && verdict->flags == 0 &&
               verdict->fence == (uint64_t)n[1] && verdict->now_us == n[2] && n[1] <= n[2];
    }
    if (verdict->score == 0) {
        return reply->type == ':' && verdict->flags == n[0];
    }
    return mode->kind == DLOCKI_COMMAND_EXTEND && reply->type == '*' && reply->count == 4 &&
           n[0] == 4 && verdict->flags == 1 && verdict->score == n[1] &&
           verdict->lease_ms == n[2] && verdict->mark_age_ms >= 0 &&
           (verdict->mark_age_ms == 0 || verdict->mark_age_ms <= n[3]);
}

/* The verdict against the reply as it is read here. */
static void verdict_compare(const struct mode *mode, const char *bytes, size_t count,
                            const dlocki_verdict *verdict)
{
    struct fuzz_reply reply;
    long used = fuzz_parse(bytes, count, &reply);
    bool fits = used == (long)count;
    switch (verdict->kind) {
    case DLOCKI_VERDICT_GRANTED:
        FUZZ_CHECK(fits && is_granted(mode, &reply, verdict));
        break;
    case DLOCKI_VERDICT_HELD:
        FUZZ_CHECK(fits && is_held(mode, &reply, verdict));
        break;
    case DLOCKI_VERDICT_FLAGS:
        FUZZ_CHECK(fits && has_flags(mode, &reply, verdict));
        break;
    case DLOCKI_VERDICT_SEEN:
        FUZZ_CHECK(fits && reply.type == '*' && reply.count >= 5 && reply.count <= 7 &&
                   reply.is_text[3] && reply.is_text[4]);
        FUZZ_CHECK(verdict->lease_ms == reply.numbers[0] &&
                   verdict->fence == (uint64_t)reply.numbers[1] &&
                   verdict->waiters == reply.numbers[2]);
        FUZZ_CHECK(dlocki_length(verdict->owner) == reply.lengths[3] &&
                   memcmp(verdict->owner.from, reply.texts[3], reply.lengths[3]) == 0);
        FUZZ_CHECK(dlocki_length(verdict->label) == reply.lengths[4] && reply.lengths[4] <= 64);
        FUZZ_CHECK(verdict->holders ==
                   (reply.count > 5 ? reply.numbers[5] : reply.numbers[0] != -2));
        FUZZ_CHECK(verdict->seat == (reply.count > 6 ? reply.numbers[6] : -1));
        break;
    case DLOCKI_VERDICT_FINE:
        if (mode->kind == DLOCKI_COMMAND_ROLE) {
            FUZZ_CHECK(fits && reply.type == '$');
        } else if (mode->kind == DLOCKI_COMMAND_WAIT) {
            FUZZ_CHECK(fits && reply.type == ':' && verdict->replicas == reply.numbers[0]);
        } else {
            FUZZ_CHECK(fits &&
                       fuzz_word_is(&reply, 0, mode->kind == DLOCKI_COMMAND_PING ? "PONG" : "OK"));
        }
        break;
    default:
        break;
    }
}

/* The numbers of a grant: "fence time", and perhaps " seat". */
static void grant_check(const dlocki_message *message, const char *bytes, size_t count)
{
    char *text = fuzz_copy(bytes, count, 1);
    int64_t n[3] = {0, 0, -1};
    FUZZ_CHECK(strspn(text, "0123456789 ") == count);
    FUZZ_CHECK(sscanf(text, "%" SCNd64 " %" SCNd64 " %" SCNd64, &n[0], &n[1], &n[2]) >= 2);
    FUZZ_CHECK(message->fence == (uint64_t)n[0] && message->now_us == n[1] &&
               message->seat == n[2]);
    free(text);
}

/* What holds for every message, and what it says against what came. */
static void message_check(const dlocki_message *message, const char *bytes, size_t count)
{
    struct fuzz_reply reply;
    char payload[DLOCKI_PART_MAX + 1];
    char channel[32];
    int length;
    bool fits = fuzz_parse(bytes, count, &reply) == (long)count && reply.type == '*';
    FUZZ_CHECK(message->kind >= DLOCKI_MESSAGE_NONE && message->kind <= DLOCKI_MESSAGE_HEARSAY);
    snprintf(channel, sizeof channel, "dlock:%s", factory_id);
    switch (message->kind) {
    case DLOCKI_MESSAGE_NONE:
        break;
    case DLOCKI_MESSAGE_SUBSCRIBED:
        FUZZ_CHECK(fits && fuzz_word_is(&reply, 0, "subscribe") &&
                   fuzz_word_is(&reply, 1, channel) && reply.numbers[2] == 1);
        break;
    case DLOCKI_MESSAGE_PONG:
        FUZZ_CHECK(fits && reply.count == 2 && fuzz_word_is(&reply, 0, "pong"));
        break;
    default:
        FUZZ_CHECK(fits && reply.count == 3 && fuzz_word_is(&reply, 0, "message") &&
                   fuzz_word_is(&reply, 1, channel) && reply.is_text[2]);
        if (message->kind == DLOCKI_MESSAGE_HEARSAY) {
            break;
        }
        if (message->kind == DLOCKI_MESSAGE_HINT) {
            length =
                snprintf(payload, sizeof payload, "h %.*s", (int)message->key_length, message->key);
            FUZZ_CHECK(reply.lengths[2] >= (size_t)length &&
                       memcmp(reply.texts[2], payload, (size_t)length) == 0);
            break;
        }
        FUZZ_CHECK(dlocki_is_owner(message->owner, DLOCKI_OWNER_LENGTH));
        if (message->kind == DLOCKI_MESSAGE_BROKEN) {
            snprintf(payload, sizeof payload, "b %.36s", message->owner);
            FUZZ_CHECK(fuzz_word_is(&reply, 2, payload));
            break;
        }
        if (message->kind != DLOCKI_MESSAGE_GRANT) {   /* small/message.h checks its fields */
            snprintf(payload, sizeof payload, "%c %.36s ",
                     message->kind == DLOCKI_MESSAGE_PROMISE ? 'o' : 'a', message->owner);
            FUZZ_CHECK(reply.lengths[2] > 39 && memcmp(reply.texts[2], payload, 39) == 0);
            break;
        }
        FUZZ_CHECK(message->fence < (uint64_t)DLOCKI_NUMBER_MAX && message->now_us > 0 &&
                   message->now_us < DLOCKI_NUMBER_MAX);
        snprintf(payload, sizeof payload, "g %.36s ", message->owner);
        FUZZ_CHECK(reply.lengths[2] > 39 && memcmp(reply.texts[2], payload, 39) == 0);
        grant_check(message, reply.texts[2] + 39, reply.lengths[2] - 39);
        break;
    }
}

/* ------------------------------------------------------------------------------------- streams */

/* One reply of the reader, judged. */
static void outcome_add(struct outcome *outcome, const struct mode *mode, dlocki_reply *reply,
                        size_t end)
{
    int n = outcome->count;
    const char *text = NULL;
    size_t length = 0;
    FUZZ_CHECK(reply->count <= DLOCKI_VALUE_MAX);
    if (n >= REPLIES) {
        return;
    }
    memset(&outcome->verdicts[n], 0, sizeof *outcome->verdicts);
    memset(&outcome->messages[n], 0, sizeof *outcome->messages);
    memset(outcome->texts[n], 0, sizeof *outcome->texts);
    if (mode->kind == FUZZ_WIRE_INBOX) {
        dlocki_message *message = &outcome->messages[n];
        *message = dlocki_judge_inbox(reply, factory_id);
        if (message->kind == DLOCKI_MESSAGE_GRANT || message->kind == DLOCKI_MESSAGE_BROKEN) {
            text = message->owner;
            length = DLOCKI_OWNER_LENGTH;
        } else if (message->kind == DLOCKI_MESSAGE_HINT) {
            text = message->key;
            length = message->key_length;
        } else if (message->history != NULL) {
            text = message->owner;
            length = (size_t)(message->replicas.to - text);
        }
        message->owner = outcome->texts[n];
        message->key = outcome->texts[n];
    } else {
        dlocki_verdict *verdict = &outcome->verdicts[n];
        *verdict = dlocki_judge(mode->kind, mode->fenced, mode->expiry_ms, reply);
        verdict_check(mode, verdict, reply->type);
        if (verdict->kind == DLOCKI_VERDICT_SEEN) {
            text = verdict->owner.from;
            length = dlocki_length(verdict->owner);
            /* The reply is freed before these are read. Of the label, only the length counts. */
            const size_t label_length = dlocki_length(verdict->label);
            verdict->owner = (dlocki_part){outcome->texts[n], outcome->texts[n] + length};
            verdict->label = (dlocki_part){outcome->texts[n], outcome->texts[n] + label_length};
        }
    }
    if (text != NULL) {
        FUZZ_CHECK(length <= DLOCKI_PART_MAX);
        memcpy(outcome->texts[n], text, length);
    }
    outcome->ends[n] = end;
    outcome->count++;
}

/* Feeds a stream in pieces; their sizes come from `cuts`, one byte each, over and over. Without
 * cuts it is one piece. */
static void stream_read(struct outcome *outcome, const struct mode *mode, const char *bytes,
                        size_t count, const uint8_t *cuts, size_t cut_count)
{
    dlocki_reply *reply = (dlocki_reply *)calloc(1, sizeof *reply);
    redisReader *reader;
    size_t fed = 0;
    FUZZ_CHECK(reply != NULL);
    outcome->count = 0;
    outcome->broken = false;
    fuzz_block_add(reply, sizeof *reply);
    reader = dlocki_reader_open(reply);
    FUZZ_CHECK(reader != NULL);
    for (size_t i = 0; fed < count && !outcome->broken; i++) {
        size_t piece = cut_count > 0 ? (size_t)cuts[i % cut_count] + 1 : count;
        piece = piece < count - fed ? piece : count - fed;
        outcome->broken = redisReaderFeed(reader, bytes + fed, piece) != REDIS_OK;
        fed += piece;
        while (!outcome->broken && reader->len > reader->pos) {
            void *parsed = NULL;
            reply->strange = false;
            outcome->broken = redisReaderGetReply(reader, &parsed) != REDIS_OK;
            FUZZ_CHECK(reader->ridx <= 1);   /* no array in an array */
            if (parsed == NULL) {
                break;
            }
            fuzz_watched_check();
            outcome_add(outcome, mode, reply, fed - (reader->len - reader->pos));
        }
    }
    outcome->partial = !outcome->broken && (reader->ridx != -1 || reader->len > reader->pos);
    dlocki_reader_close(reader);
    fuzz_unwatch(reply, sizeof *reply);
    free(reply);
}

static void outcomes_compare(const struct outcome *one, const struct outcome *other)
{
    FUZZ_CHECK(one->count == other->count && one->broken == other->broken);
    FUZZ_CHECK(one->partial == other->partial);
    for (int i = 0; i < one->count; i++) {
        dlocki_verdict verdicts[2] = {one->verdicts[i], other->verdicts[i]};
        dlocki_message messages[2] = {one->messages[i], other->messages[i]};
        FUZZ_CHECK((verdicts[0].owner.from != NULL) == (verdicts[1].owner.from != NULL));
        FUZZ_CHECK(dlocki_length(verdicts[0].owner) == dlocki_length(verdicts[1].owner) &&
                   dlocki_length(verdicts[0].label) == dlocki_length(verdicts[1].label));
        verdicts[0].owner = verdicts[1].owner;
        verdicts[0].label = verdicts[1].label;
        messages[0].owner = messages[1].owner;
        messages[0].key = messages[1].key;
        messages[0].history = messages[1].history;
        messages[0].replicas = messages[1].replicas;
        FUZZ_CHECK(memcmp(&verdicts[0], &verdicts[1], sizeof verdicts[0]) == 0);
        FUZZ_CHECK(memcmp(&messages[0], &messages[1], sizeof messages[0]) == 0);
        FUZZ_CHECK(memcmp(one->texts[i], other->texts[i], sizeof one->texts[i]) == 0);
    }
}

static void stream_try(const struct mode *mode, struct fuzz_input *input)
{
    size_t cut_count = fuzz_byte(input) % 8 + 1;
    const uint8_t *cuts = input->at;
    const uint8_t zero = 0;
    static struct outcome outcomes[3];   /* too large to clear for each reply */
    struct outcome *whole = &outcomes[0];
    struct outcome *cut = &outcomes[1];
    struct outcome *one = &outcomes[2];
    size_t from = 0;
    cut_count = cut_count < input->left ? cut_count : input->left;
    input->at += cut_count;
    input->left -= cut_count;
    stream_read(whole, mode, (const char *)input->at, input->left, NULL, 0);
    for (int i = 0; i < 2; i++) {
        stream_read(cut, mode, (const char *)input->at, input->left, i == 0 ? cuts : &zero,
                    i == 0 ? cut_count : 1);
        outcomes_compare(whole, cut);
    }
    for (int i = 0; i < whole->count; i++) {
        const char *bytes = (const char *)input->at + from;
        stream_read(cut, mode, bytes, whole->ends[i] - from, NULL, 0);
        one->count = 1;
        one->broken = false;
        one->partial = false;
        one->verdicts[0] = whole->verdicts[i];
        one->messages[0] = whole->messages[i];
        memcpy(one->texts[0], whole->texts[i], sizeof one->texts[0]);
        outcomes_compare(one, cut);
        if (mode->kind == FUZZ_WIRE_INBOX) {
            message_check(&whole->messages[i], bytes, whole->ends[i] - from);
        } else {
            verdict_compare(mode, bytes, whole->ends[i] - from, &whole->verdicts[i]);
        }
        from = whole->ends[i];
    }
}

/* ------------------------------------------------------------------------------------ commands */

/* The bytes that were written, read again. */
static void command_check(const dlocki_command *command, const char *bytes, size_t count)
{
    struct fuzz_reply words;
    struct fuzz_command seen;
    FUZZ_CHECK(fuzz_parse(bytes, count, &words) == (long)count);
    FUZZ_CHECK(fuzz_command_look(&words, &seen) && seen.kind == command->kind);
    FUZZ_CHECK(seen.key_length == command->key_length &&
               memcmp(seen.key, command->key, seen.key_length) == 0);
    FUZZ_CHECK(!command->seated || seen.seat == command->seat);
    if (command->kind == DLOCKI_COMMAND_INSPECT || command->kind == DLOCKI_COMMAND_BREAK) {
        return;
    }
    FUZZ_CHECK(memcmp(seen.owner, command->owner, DLOCKI_OWNER_LENGTH) == 0);
    if (command->kind != DLOCKI_COMMAND_RELEASE) {
        FUZZ_CHECK(seen.expiry_ms == command->expiry_ms);
    }
    if (command->kind == DLOCKI_COMMAND_ASK) {
        FUZZ_CHECK(seen.fenced == command->fenced && seen.letter == command->letter);
        FUZZ_CHECK(seen.holders == command->holders && seen.has_label == (command->label != NULL));
    } else if (command->kind == DLOCKI_COMMAND_RELEASE) {
        FUZZ_CHECK(seen.letter == command->letter);
    } else if (command->kind == DLOCKI_COMMAND_EXTEND) {
        FUZZ_CHECK(seen.has_label == (command->label != NULL) && seen.exactly == command->exactly);
        FUZZ_CHECK((seen.holders != 0) == (command->holders != 0));
    }
    FUZZ_CHECK(command->kind == DLOCKI_COMMAND_SET || seen.whole == command->whole);
}

/* Makes it the command of a reader, or of the holder of a seat. */
static void command_share(dlocki_command *command, unsigned how)
{
    static const int32_t holders[] = {0, DLOCK_SHARED, 2, DLOCKI_SEATS};
    command->holders = holders[how];
    if (command->holders != 0) {
        command->fenced = true;
        command->letter = command->letter != 0 ? 's' : 0;
    }
    command->seated = command->holders > 0 && (command->kind == DLOCKI_COMMAND_EXTEND ||
                                               command->kind == DLOCKI_COMMAND_INSPECT);
    command->seat = command->holders - 1;
}

/* Fills a connection that holds back two replies: with this command, then with short commands, and
 * then with a WAIT. A dialogue cannot do that, because its few calls leave flights free. */
static void crowd_try(dlocki_command command, size_t used)
{
    static dlock_factory crowded;
    dlock_factory *factory = (dlock_factory *)memset(&crowded, 0, sizeof crowded);
    dlocki_acks *acks = dlocki_acks_new(factory);
    FUZZ_CHECK(acks != NULL);
    acks->needed = true;
    acks->count = 2;
    factory->replicas = 1;

    dlocki_node *node = &factory->node;
    dlocki_link *link = &node->link;
    node->factory = factory;
    node->acks = acks;
    link->node = node;
    link->state = DLOCKI_LINK_OPEN;
    link->out.to = used;
    while (dlocki_launch(node, &command) != NULL) {
        const int flights = link->connection.flight_count;
        const bool may_be_held_back = command.kind <= DLOCKI_COMMAND_EXTEND;
        FUZZ_CHECK(flights < DLOCKI_FLIGHT_MAX);
        FUZZ_CHECK(!may_be_held_back || flights + acks->count <= acks->room);
    }
    while (dlocki_link_has_room(link)) {
        dlocki_put_ping(link);
    }
    dlocki_wait_request(node);
    FUZZ_CHECK(link->connection.flight_count <= DLOCKI_FLIGHT_MAX &&
               link->out.to <= DLOCKI_OUT_MAX);
    dlocki_acks_free(factory, acks);
}

/* Commands into a buffer that has bytes in it already, some of them sent. */
static void write_try(struct fuzz_input *input)
{
    dlocki_out *out = (dlocki_out *)calloc(1, sizeof *out);
    static const int kinds[] = {
        DLOCKI_COMMAND_SET,     DLOCKI_COMMAND_ASK,   DLOCKI_COMMAND_EXTEND, DLOCKI_COMMAND_RELEASE,
        DLOCKI_COMMAND_INSPECT, DLOCKI_COMMAND_BREAK, DLOCKI_COMMAND_ADOPT};
    dlocki_command command = {.kind = kinds[fuzz_byte(input) % (sizeof kinds / sizeof *kinds)]};
    unsigned flags = fuzz_byte(input);
    size_t full;
    char *key;
    char *owner = fuzz_copy("dl1-0123456789abcdeffedcba9876543210", DLOCKI_OWNER_LENGTH, 0);
    FUZZ_CHECK(out != NULL);
    out->to = (size_t)fuzz_number(input) % (DLOCKI_OUT_MAX + 1);
    out->from = (size_t)fuzz_number(input) % (out->to + 1);
    command.expiry_ms = fuzz_number(input);
    command.score = fuzz_number(input);
    command.fenced = (flags & 1) != 0;
    command.whole = (flags & 2) != 0;
    command.letter = (char)((flags & 4) == 0 ? 0 : (flags & 8) != 0 ? 'n' : 'g');
    command.label = (flags & 16) != 0 ? "a label" : NULL;
    command.labelled = command.label != NULL && command.kind == DLOCKI_COMMAND_ASK;
    command.exactly = (flags & 32) != 0;
    command_share(&command, flags >> 6);
    command.keep_ms = command.fenced && command.score % 2 != 0 ? command.score : 0;
    command.owner = owner;
    command.key_length = input->left < DLOCK_KEY_MAX ? input->left : DLOCK_KEY_MAX;
    command.key_length = command.key_length > 0 ? command.key_length : 1;
    key = fuzz_copy(input->left > 0 ? (const char *)input->at : "k", command.key_length, 0);
    command.key = key;
    for (int i = 0; i < DLOCKI_FLIGHT_MAX; i++) {
        size_t unsent = out->to - out->from;
        full = out->to;
        if (!dlocki_put_command(out, &command)) {
            FUZZ_CHECK(out->to - out->from == unsent && out->to <= DLOCKI_OUT_MAX);
            FUZZ_CHECK(DLOCKI_OUT_MAX - unsent < DLOCKI_COMMAND_BYTES + 1);
            break;
        }
        FUZZ_CHECK(out->to <= DLOCKI_OUT_MAX && out->to - out->from > unsent);
        FUZZ_CHECK(out->to - out->from - unsent <= DLOCKI_COMMAND_BYTES);
        FUZZ_CHECK(full <= DLOCKI_OUT_MAX);
        command_check(&command, (const char *)out->bytes + out->from + unsent,
                      out->to - out->from - unsent);
    }
    crowd_try(command, out->to);
    free(key);
    free(owner);
    free(out);
}

static bool is_pieces(const uint8_t *data, size_t size)
{
    return size > 1 && fuzz_wire_modes[data[0] % FUZZ_WIRE_MODES] == FUZZ_WIRE_DIALOGUE &&
           (data[1] == '=' || data[1] == '-');
}

static enum edges_form form_of(const uint8_t *data, size_t size)
{
    if (size == 0 || fuzz_wire_modes[data[0] % FUZZ_WIRE_MODES] != FUZZ_WIRE_DIALOGUE) {
        return EDGES_RESP;
    }
    return is_pieces(data, size) ? EDGES_TEXT : EDGES_DIALOGUE;
}

/* Cutting a text at each byte would take most of a run, so few mutations ask for it. */
size_t LLVMFuzzerCustomMutator(uint8_t *data, size_t size, size_t most, unsigned seed)
{
    if (seed % 8 == 1 && stalls_fit(data, size, most)) {
        return stalls_add(data, size, seed);
    }
    if (seed % 8 == 2 && stalls_fit(data, size, most)) {
        return retype(data, size, seed / 8);
    }

    struct edges_text text = {form_of(data, size), data, size};
    size = edges_mutate(&text, most, seed) ? text.size : LLVMFuzzerMutate(data, size, most);
    if (is_pieces(data, size)) {
        data[1] = seed % 32 == 0 ? '=' : '-';
    }
    return size;
}

/* The modes that run a whole factory. */
static void factory_try(struct fuzz_input input)
{
    enum { MODEL_CASES = 100 };   /* each takes as long as several dialogues */
    struct fuzz_input rest = input;
    const unsigned sign = fuzz_byte(&rest);

    if (sign == '%') {
        dice_run(rest, scene_case);
    } else if (sign == '*') {
        dice_repeat(rest, listing_case, 1, MODEL_CASES);
    } else if (sign == '@') {
        dice_repeat(rest, dns_case, 1, MODEL_CASES);
        dice_repeat(rest, dns_password_case, 1, MODEL_CASES);
    } else if (sign == '/') {
        late_try(rest);
    } else {
        dialogue_try(input);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct fuzz_input all = fuzz_expand((struct fuzz_input){data, size}, DIALOGUE_INPUT);
    struct fuzz_input input = all;
    struct mode mode = {.kind = fuzz_wire_modes[fuzz_byte(&input) % FUZZ_WIRE_MODES]};
    if (mode.kind == FUZZ_WIRE_WRITE) {
        write_try(&input);
    } else if (is_pieces(all.at, all.left)) {
        pieces_try(input);
    } else if (mode.kind == FUZZ_WIRE_DIALOGUE) {
        factory_try(input);
    } else {
        unsigned flags = fuzz_byte(&input);
        mode.fenced = (flags & 1) != 0;
        mode.expiry_ms = 1 + (int64_t)(flags >> 1) * 1000;
        stream_try(&mode, &input);
    }
    free((void *)all.at);
    return 0;
}
