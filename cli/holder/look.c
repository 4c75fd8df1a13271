/* See look.h. A look is one inspect. Only a new holder, or one without a label, can need more
 * requests. */
#include "cli/holder/look.h"

#include "cli/base/library.h"
#include "cli/base/words.h"
#include "cli/holder/outer_text.h"

#include <string.h>

/* CLIENT LIST is slow on a server with many clients, so it is rare even if holders change often. */
enum { NAMES_PAUSE_MS = 10000, REPLY_MAX = 256 * 1024 };

static char reply_text[REPLY_MAX];
static dlock_client unlabelled[DLOCK_LISTED_MAX];

/* look_continue() reads the result once the request is no longer pending. */
static void ignore_answer(dlock_lock *request, bool answer, void *user)
{
    (void)request;
    (void)answer;
    (void)user;
}

static void ask(struct look *look, enum look_step step, enum dlocki_tool_question question)
{
    int quorum = dlocki_tool_setup_of(look->factory).quorum;
    bool started = dlocki_tool_question_start(look->factory, &look->request, look->settings->key,
                                              question, quorum > 0 ? look->server % quorum + 1 : 0,
                                              (dlocki_tool_buffer){reply_text, sizeof reply_text},
                                              ignore_answer);
    look->step = started ? step : LOOK_IDLE;
}

void look_search_ancestors(struct look *look)
{
    if (!look->has_searched) {
        look->has_searched = true;
        look->has_hidden_outer = outer_is_hidden();
        look->seeks_outer = look->seeks_outer || look->has_hidden_outer;
    }
}

void look_start(struct look *look, bool wants_holder)
{
    look->wants_holder = wants_holder;
    if (look->step != LOOK_IDLE || look->is_refused) {
        return;
    }

    if (look->settings->no_scripts) {
        look->server = 0;
        look->without_expiry = 0;
        ask(look, LOOK_EXPIRY, DLOCKI_TOOL_ASK_EXPIRY);
    } else if (dlock_inspect_start(look->factory, &look->request, look->settings->key, 0,
                                   &look->reply, ignore_answer, NULL)) {
        look->step = LOOK_LOCK;
    }
}

/* A quorum's lock never becomes free if the other servers are no majority. */
static void note_expiry(struct look *look, bool has_reply)
{
    int quorum = dlocki_tool_setup_of(look->factory).quorum;
    if (has_reply && strcmp(reply_text, "-1") == 0) {
        look->without_expiry++;
    }
    look->never_expires = look->without_expiry > 0 && 2 * look->without_expiry >= quorum;

    look->server++;
    if (look->server < quorum && !look->never_expires) {
        ask(look, LOOK_EXPIRY, DLOCKI_TOOL_ASK_EXPIRY);
    } else if (look->seeks_outer) {
        look->server = 0;
        ask(look, LOOK_VALUE, DLOCKI_TOOL_ASK_VALUE);
    }
}

static void suspect(struct look *look, const dlock_client *holder)
{
    look->suspects_outer = look->suspects_outer || outer_may_be(holder);
}

static void consider(struct look *look, const dlock_client *holder)
{
    outer_consider(&look->outer, holder);
    if (look->outer.is_found || holder->finished || !outers_is_owner(holder->owner)) {
        return;
    }

    look_search_ancestors(look);
    if (!look->has_hidden_outer) {
        return;
    }

    if (holder->label[0] != '\0') {
        suspect(look, holder);
    } else if (look->unlabelled_count < DLOCK_LISTED_MAX) {
        unlabelled[look->unlabelled_count++] = *holder;
    }
}

/* At the end of a look, with the names that it could get. */
static void suspect_unlabelled(struct look *look)
{
    for (int i = 0; i < look->unlabelled_count; i++) {
        suspect(look, &unlabelled[i]);
    }
    look->unlabelled_count = 0;
}

/* Without scripts, look->info is all zeros. */
static void note_only_holder(struct look *look, const char *value)
{
    dlock_client holder = {.mode = DLOCK_MODE_EXCLUSIVE, .finished = look->info.finished};
    memcpy(holder.label, look->info.label, sizeof holder.label);
    if (strlen(value) < sizeof holder.owner) {
        memcpy(holder.owner, value, strlen(value));
        consider(look, &holder);
    }

    look->seeks_outer = false;
}

static void note_value(struct look *look, bool has_reply)
{
    note_only_holder(look, has_reply ? reply_text : "");
    if (look->outer.is_found) {
        return;
    }

    look->server++;
    if (look->server < dlocki_tool_setup_of(look->factory).quorum) {
        ask(look, LOOK_VALUE, DLOCKI_TOOL_ASK_VALUE);
    }
}

static void note_sharers(struct look *look)
{
    dlock_client sharer;
    for (const char *rest = reply_text; dlocki_tool_next_sharer(&rest, &sharer);) {
        consider(look, &sharer);
    }
    look->seeks_outer = false;
}

static bool has_same_holder(const dlock_info *one, const dlock_info *other)
{
    return one->fence == other->fence && one->holders == other->holders &&
           strcmp(one->owner, other->owner) == 0 && strcmp(one->label, other->label) == 0;
}

static void note_lock(struct look *look)
{
    const dlock_info *now = &look->reply;
    if (!has_same_holder(now, &look->info)) {
        memset(&look->first, 0, sizeof look->first);
        memcpy(look->first.label, now->label, sizeof now->label);
        look->first.finished = now->finished;
        if (!now->foreign) {
            memcpy(look->first.owner, now->owner, sizeof look->first.owner - 1);
        }

        look->has_read_clients = now->owner[0] != '\0' && look->offset_ms != 0;
        look->factory_id[0] = '\0';
        look->has_read_names = false;
    }

    /* An adoption keeps the owner, so only the clients show whose name is the right one. */
    bool needs_name = !look->has_read_names && clock_ms() >= look->names_due_at;
    if (look->first.label[0] == '\0' && (needs_name || look->first.name[0] != '\0')) {
        look->has_read_clients = false;
    }

    look->info = *now;
    look->never_expires = now->held && now->remaining_ms < 0;

    bool is_shared = now->held && !now->foreign && now->owner[0] == '\0';
    if (look->seeks_outer && !is_shared) {
        note_only_holder(look, now->owner);
    }
}

static void note_clients(struct look *look)
{
    const dlock_client before = look->first;
    dlocki_tool_clients clients = dlocki_tool_read_clients(reply_text, &look->first);
    if (strcmp(clients.factory_id, look->factory_id) == 0) {
        memcpy(look->first.name, before.name, sizeof before.name);
    } else {
        memcpy(look->factory_id, clients.factory_id, sizeof look->factory_id);
        look->first.name[0] = '\0';
        look->has_read_names = false;
    }

    look->offset_ms = clients.now_us > 0 ? clients.now_us / 1000 - clock_ms() : 0;
    if (!clients.has_names) {
        look->names_due_at = NEVER;
    }
    look->has_read_clients = true;
}

static void note_names(struct look *look)
{
    dlocki_tool_read_name(reply_text, look->factory_id, &look->first);
    for (int i = 0; i < look->unlabelled_count; i++) {
        const char *factory_id = unlabelled[i].owner + strlen("dl1-");
        dlocki_tool_read_name(reply_text, factory_id, &unlabelled[i]);
    }
}

static void note_holders(struct look *look, enum look_step step)
{
    if (step == LOOK_LOCK) {
        note_lock(look);
    } else if (step == LOOK_SHARERS) {
        note_sharers(look);
    } else {
        note_clients(look);
    }
}

static void ask_about_holder(struct look *look)
{
    if (look->seeks_outer) {
        ask(look, LOOK_SHARERS, DLOCKI_TOOL_ASK_SHARERS);
        return;
    }

    bool needs_names = look->unlabelled_count > 0 && !look->outer.is_found;
    if (!(look->wants_holder || needs_names) || !look->info.held || look->info.foreign) {
        return;
    }

    bool lacks_name = look->first.label[0] == '\0' && !look->has_read_names;
    bool asks_name = (lacks_name || needs_names) && clock_ms() >= look->names_due_at;
    if (!look->has_read_clients) {
        ask(look, LOOK_CLIENTS, DLOCKI_TOOL_ASK_CLIENTS);
    } else if (asks_name && look->factory_id[0] != '\0') {
        look->has_read_names = true;
        look->names_due_at = clock_ms() + NAMES_PAUSE_MS;
        ask(look, LOOK_NAMES, DLOCKI_TOOL_ASK_NAMES);
    }
}

static void note_failure(struct look *look, enum look_step step, bool is_refused)
{
    look->server++;
    if (is_refused && step == LOOK_NAMES) {
        look->names_due_at = NEVER;
    } else if (is_refused) {
        look->is_refused = true;
    }
}

bool look_continue(struct look *look)
{
    enum look_step step = look->step;
    if (step == LOOK_IDLE || dlock_is_pending(&look->request)) {
        return step != LOOK_IDLE;
    }

    int code = dlock_why(&look->request)->code;
    bool is_refused = code == DLOCK_REFUSED && !dlocki_tool_is_refused_for_now(&look->request);
    look->step = LOOK_IDLE;
    if (code != DLOCK_OK) {
        (void)words_take(look->factory);   /* they explain no later failure */
    }

    if (step == LOOK_EXPIRY) {
        look->is_refused = is_refused;
        note_expiry(look, code == DLOCK_OK);
    } else if (step == LOOK_VALUE) {
        note_value(look, code == DLOCK_OK);
    } else if (code != DLOCK_OK) {
        note_failure(look, step, is_refused);
    } else if (step == LOOK_NAMES) {
        note_names(look);
    } else {
        note_holders(look, step);
        ask_about_holder(look);
    }

    if (look->step == LOOK_IDLE) {
        suspect_unlabelled(look);
    }
    return look->step != LOOK_IDLE;
}

const dlock_error *look_why(const struct look *look)
{
    static const dlock_error unfinished = {.code = DLOCK_CANCELLED, .node = -1};
    return look->step == LOOK_IDLE ? dlock_why(&look->request) : &unfinished;
}

bool look_reads_names(const struct look *look)
{
    return look->step == LOOK_NAMES;
}

int64_t look_held_ms(const struct look *look)
{
    int64_t granted_us = dlocki_tool_granted_us(&look->info);
    if (granted_us == 0 || look->offset_ms == 0) {
        return -1;
    }

    int64_t held_ms = clock_ms() + look->offset_ms - granted_us / 1000;
    return held_ms > 0 ? held_ms : 0;
}
