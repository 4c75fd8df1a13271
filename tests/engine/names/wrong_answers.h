/* Scenes in which a lookup gives an address that does not work. */
#ifndef NAMES_WRONG_ANSWERS
#define NAMES_WRONG_ANSWERS

#include "tests/engine/names/pods.h"

enum { OLD, NEW, THIRD, MINUTE = 60000, MISSING = 30000 };
enum {
    IS_REPLICA = FLAWS,
    HIDES_REPLICA,
    HAS_OTHER_PASSWORD,
    LACKS_DATABASE,
    DENIES_SCRIPTS,
    LACKS_BACKEND,
    WRONG_ANSWERS,
    NO_FLAW
};

#define BRIEF (&(dlock_options){.expiry_ms = 600, .auto_renew = true})
#define LONG (&(dlock_options){.expiry_ms = AGES, .auto_renew = true})

static dlock_factory *begin(const char *url)
{
    pods_build(3, 1);
    dns_join(url);
    warm_up();
    return the_crowd.factories[0];
}

/* The name leads to NEW, which has this flaw. */
static void answers_go_wrong(int flaw)
{
    spoil(NEW, flaw);
    world_switches(on(NEW))->read_only = flaw == IS_REPLICA || flaw == HIDES_REPLICA;
    world_switches(on(NEW))->no_scripts = flaw == DENIES_SCRIPTS;
    world_switches(on(NEW))->databases = flaw == LACKS_DATABASE ? 1 : 0;
    server_at(NEW)->password = flaw == HAS_OTHER_PASSWORD ? "other" : NULL;

    if (flaw == HIDES_REPLICA || flaw == LACKS_BACKEND) {   /* a proxy answers PING itself */
        several_answer(NEW, DLOCKI_COMMAND_SELF, "-ERR unknown\r\n")->times = 0;
    }
    if (flaw == LACKS_BACKEND) {
        several_answer(NEW, REQUEST_SCOUT_EXTEND, "-ERR Connection refused\r\n")->times = 0;
    }
    name_moves(OLD, NEW);
}

/* The log is finite, and these scenes are long. */
static void run_unlogged(int64_t span_ms)
{
    for (; span_ms > 0; span_ms -= 1000) {
        the_world.log_count = 0;
        run(1000);
    }
}

/* Without scripts, only the questions show what a server is. */
static dlock_factory *begin_without_scripts(void)
{
    pods_build(2, 1);
    for (int server = OLD; server <= NEW; server++) {
        world_switches(on(server))->lacks_scripts = true;
        world_switches(on(server))->has_set_ifeq = true;
        world_switches(on(server))->has_delifeq = true;
    }
    return dns_join("redis://db");
}

#define PLAIN \
    (&(dlock_options){.expiry_ms = 600, .auto_renew = true, .no_fence = true, .no_queue = true})

#endif /* NAMES_WRONG_ANSWERS */
