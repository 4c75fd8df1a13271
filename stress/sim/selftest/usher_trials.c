/* Tests of usher.c. Each trial has one command with two outcomes: a right one and a wrong one. */
#include "stress/sim/world/kernel.h"
#include "stress/sim/selftest/trials.h"
#include "stress/sim/checks/usher.h"
#include "stress/sim/checks/witness.h"
#include "stress/sim/world/world.h"

/* A holder is a letter and its seat, a waiter a letter and its limit. A reader has * for both, and
 * a writer that holds the lock has ! for a seat. The command is always that of owner a. */
static const struct outcomes {
    enum command command;
    const char *before;
    const char *line;
    const char *right;
    const char *wrong;
    const char *rule;
} trials[] = {
    {COMMAND_ASK, "b!", "a*", "b!", "a*", "no reader gets a writer's lock"},
    {COMMAND_ASK, "b*", "a1", "b*", "b*a0", "no writer gets in beside a reader"},
    {COMMAND_ASK, "b*c*", "a2", "b*c*", "b*c*a0", "no permit exceeds its limit"},
    {COMMAND_ASK, "b0", "a3", "b0a1", "b0a0", "no seat is given twice"},
    {COMMAND_ASK, "b1", "a3", "b1a0", "b1a2", "a permit gets the lowest free seat"},
    {COMMAND_ASK, "b0", "a*", "b0a*", "b0a1", "a reader gets no seat"},
    {COMMAND_ASK, "a1", "a3", "a1", "a0", "a seat never changes"},
    {COMMAND_ASK, "b*", "c1a*", "b*", "b*a*", "no waiter is overtaken"},
    {COMMAND_GIVE_BACK, "a!", "b2c*d1", "b0c*", "b0", "every waiter that fits is served"},
    {COMMAND_GIVE_BACK, "b*", "c*", "b*c*", "b*", "a waiter that leaves lets the next one in"},
    {COMMAND_EXTEND, "b0", "", "b0", "b0a1", "no expired lease comes back"},
};

static void holders_parse(const char *text, struct holders *holders)
{
    *holders = (struct holders){.ends_us = SECOND, .shared = text[1] != '!', .fence = 1};
    for (; *text != 0; text += 2) {
        int seat = text[1] == '*' ? -1 : text[1] == '!' ? 0 : text[1] - '0';
        holders->all[holders->count++] = (struct holder){{text[0]}, seat, .ends_us = SECOND};
    }
}

static void scene_parse(const struct outcomes *trial, const char *after, struct scene *scene)
{
    static struct place place = {.given = 1};
    *scene = (struct scene){.place = &place,
                            .can_serve = true,
                            .in_line = trial->command != COMMAND_EXTEND || trial->line[0] == 'a'};
    holders_parse(trial->before, &scene->before);
    holders_parse(after, &scene->after);
    for (const char *text = trial->line; *text != 0; text += 2) {
        scene->line.all[scene->line.count++] =
            (struct waiter){{text[0]}, .limit = text[1] == '*' ? UNLIMITED : text[1] - '0'};
    }
}

static bool is_blamed(struct world *world, enum command command, const struct scene *scene)
{
    struct order order = {.command = command, .owner = "a", .has_ticket = true, .limit = 2};
    world->broken = false;
    judge_admission(world, &order, scene);
    return world->broken;
}

static bool blames_the_key(struct world *world, int64_t ends_us, uint64_t fence)
{
    static const struct outcomes hand_off = {.before = "a!", .line = "b*"};
    struct scene scene;
    scene_parse(&hand_off, "b*", &scene);
    scene.before.fence = 0;
    scene.after.fence = fence;
    scene.after.ends_us = ends_us;
    return is_blamed(world, COMMAND_GIVE_BACK, &scene);
}

static bool blames_an_extend(struct world *world, bool haunted)
{
    static const struct outcomes extend = {COMMAND_EXTEND, "b!", .line = "a2"};
    struct scene scene;
    scene_parse(&extend, "b!", &scene);
    scene.haunted = haunted;
    return is_blamed(world, COMMAND_EXTEND, &scene);
}

bool usher_trials_run(struct world *world, FILE *out)
{
    bool all = trial_report(out,
                            !blames_the_key(world, SECOND, 2) && blames_the_key(world, SECOND, 1) &&
                                blames_the_key(world, SECOND - 1, 2) &&
                                blames_the_key(world, 2 * SECOND, 2),
                            "script", "a shared key has a new fence and the longest lease");
    all &=
        trial_report(out, blames_an_extend(world, false) && !blames_an_extend(world, true),
                     "client", "the ticket that it has while it extends came back in a failover");
    for (size_t i = 0; i < sizeof trials / sizeof *trials; i++) {
        const struct outcomes *trial = &trials[i];
        struct scene right;
        struct scene wrong;
        scene_parse(trial, trial->right, &right);
        scene_parse(trial, trial->wrong, &wrong);
        all &= trial_report(out,
                            !is_blamed(world, trial->command, &right) &&
                                is_blamed(world, trial->command, &wrong),
                            "script", trial->rule);
    }
    return all;
}
