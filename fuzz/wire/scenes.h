/* A mode of fuzz/wire.c: dialogues whose result is known. The server is healthy apart from one kind
 * of reply. A call that this reply does not concern must succeed, and a refused one must say why.
 * The input after "#%" is the dice of fuzz/dice.h. */
#ifndef FUZZ_SCENES_H
#define FUZZ_SCENES_H

#include "fuzz/wire/dialogue.h"
#include "fuzz/dice.h"

struct scene {
    struct dialogue world;
    dlock_factory *factory;
    dlock_options options;
    dlock_lock lock;
};

/* `line` is the letter of a command, and the reply to it from now on. */
static inline void scene_reply(struct scene *scene, const char *line)
{
    const uint8_t *bytes = (const uint8_t *)line;
    scene->world.standing[bytes[0]] = (struct fuzz_input){bytes + 1, strlen(line) - 1};
}

static inline bool scene_acquire(struct scene *scene)
{
    return dlock_acquire(scene->factory, &scene->lock, "k", &scene->options);
}

static inline bool scene_is_refused(const struct scene *scene, const char *words)
{
    const dlock_error *why = dlock_why(&scene->lock);
    return why->code == DLOCK_REFUSED && strstr(why->text, words) != NULL;
}

static inline void scene_of_holder(struct scene *scene)
{
    scene_reply(scene, DICE_WORD("C+OK", "C-NOPERM", "C-ERR unknown"));   /* a name is optional */
    FUZZ_CHECK(scene_acquire(scene) && dlock_extend(&scene->lock, 0));
    FUZZ_CHECK(dlock_remaining_ms(&scene->lock) > 26300 && scene->factory->strange_error[0] == 0);

    if (dice_one_in(2)) {
        scene_reply(scene, DICE_WORD("o-NOPERM", "o-WRONGTYPE"));
        FUZZ_CHECK(dlock_once_begin(&scene->lock, "1", 0) < 0 && scene_is_refused(scene, ":once"));
    } else {
        scene_reply(scene, "e:0");
        FUZZ_CHECK(!dlock_extend(&scene->lock, 0) && dlock_why(&scene->lock)->code == DLOCK_LOST);
    }
}

static inline void scene_of_waiter(struct scene *scene)
{
    FUZZ_CHECK(scene_acquire(scene) && dlock_release(&scene->lock));

    static char subscribed[48];
    snprintf(subscribed, sizeof subscribed, "S[subscribe|dlock:%.16s|:1]", scene->factory->id);
    scene_reply(scene, subscribed);
    scene_reply(scene, "a[:0|:9000|:1|:0|:0|:0]");
    scene->options.wait_ms = 100;
    FUZZ_CHECK(!scene_acquire(scene) && scene->factory->node.subscription != 0);
}

static inline void scene_of_seat(struct scene *scene)
{
    const bool exists = dice_one_in(2);
    scene->options.holders = exists ? 3 : 2;
    scene_reply(scene, "x[:1|:1700000000000000|:30000|:1700000000000000|:2]");

    FUZZ_CHECK(scene_acquire(scene) == exists);
    FUZZ_CHECK(!exists || dlock_seat(&scene->lock) == 2);
}

/* With a reply too many, the first one may belong to another command. */
static inline void scene_of_surplus(struct scene *scene)
{
    FUZZ_CHECK(scene_acquire(scene) && dlock_extend(&scene->lock, 0));

    scene_reply(scene, "e:1\r\n:1");
    FUZZ_CHECK(!dlock_extend(&scene->lock, 0));
}

static inline void scene_of_denial(struct scene *scene)
{
    const bool is_shared = dice_one_in(2);
    const bool has_prefix = strstr(scene->world.url, "prefix") != NULL;
    scene->options.holders = is_shared ? DLOCK_SHARED : 0;
    scene_reply(scene, is_shared ? "x-NOPERM" : "a-NOPERM");

    FUZZ_CHECK(!scene_acquire(scene) && scene_is_refused(scene, "Several holders") == is_shared);
    FUZZ_CHECK(scene_is_refused(scene, has_prefix ? "~p?\\** and ~{p?\\**" : "are k, {k}"));
}

/* The command shows an error that the library cannot explain. */
static inline void scene_of_strange_error(struct scene *scene)
{
    scene_reply(scene, "a-ERR other");
    FUZZ_CHECK(!scene_acquire(scene) && strcmp(scene->factory->strange_error, "ERR other") == 0);
}

static inline void scene_of_login(struct scene *scene)
{
    const bool has_login = strchr(scene->world.url, '@') != NULL;
    const bool is_wrong = dice_one_in(2);
    scene_reply(scene, is_wrong ? "A-WRONGPASS" : "A-ERR unknown");

    const int cause = is_wrong ? DLOCKI_CAUSE_BAD_LOGIN : DLOCKI_CAUSE_NO_AUTH;
    FUZZ_CHECK(scene_acquire(scene) == !has_login);
    FUZZ_CHECK(scene_is_refused(scene, dlocki_cause_says(cause)) == has_login);
}

static inline void scene_without_scripts(struct scene *scene)
{
    const bool has_delex = dice_one_in(2);
    scene->options.no_queue = true;
    scene->options.no_fence = !dice_one_in(4);
    scene_reply(scene, "a-ERR unknown command 'evalsha'");
    scene_reply(scene, has_delex ? "D:0" : DICE_WORD("D-ERR unknown", "D-ERR other"));

    const bool works = has_delex && scene->options.no_fence;
    FUZZ_CHECK(scene_acquire(scene) == works);
    FUZZ_CHECK(works ? dlock_extend(&scene->lock, 0) : scene_is_refused(scene, "Without scripts"));
}

static inline bool scene_listed(const dlock_listing *lock, void *count)
{
    *(int *)count += lock->info.held;
    return true;
}

static inline void scene_of_listing(struct scene *scene)
{
    int count = 0;
    scene_reply(scene, DICE_WORD("s[x|kp *a|kp *b]", "s[x|kp *b|kp *a|kp *b|pp *c]"));
    scene_reply(scene, "c[9002 7 0 1 9 0 dl1-00000000000000010000000000000007 job]");
    FUZZ_CHECK(dlock_list(scene->factory, NULL, scene_listed, &count, NULL) && count == 2);
}

static inline void scene_case(void)
{
    static const char *const healthy[] = {"A+OK",   "S+OK",         "C+OK",
                                          "P+PONG", "Irole:master", "H[role|master]",
                                          "nnone",  "hshard",       "a:1700000000000000",
                                          "e:1",    "r:1",          "w^connected_slaves:0"};
    static void (*const scenes[])(struct scene *) = {
        scene_of_holder,       scene_of_waiter,        scene_of_surplus,
        scene_of_denial,       scene_of_strange_error, scene_of_login,
        scene_without_scripts, scene_of_listing,       scene_of_seat};
    static struct exchanges log;
    memset(&log, 0, offsetof(struct exchanges, all));

    struct scene scene = {.world = {.now = 1000000, .said = dialogue_said, .log = &log}};
    for (size_t i = 0; i < sizeof healthy / sizeof *healthy; i++) {
        scene_reply(&scene, healthy[i]);
    }

    scene.world.url = DICE_WORD("redis://h", "redis://u:p@h/1", "redis://h?prefix=p%20*");
    scene.factory = dlocki_open_in(&dialogue_kernel, &scene.world, scene.world.url, NULL, NULL);
    scene.world.factory = scene.factory;
    FUZZ_CHECK(scene.factory != NULL);

    DICE_AMONG(scenes)(&scene);
    (void)dlock_release(&scene.lock);
    dlock_close(scene.factory);
}

#endif /* FUZZ_SCENES_H */
