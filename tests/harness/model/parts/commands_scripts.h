/* The cache of scripts, and the commands that query and flush it. */
#ifndef MODEL_COMMANDS_SCRIPTS_H
#define MODEL_COMMANDS_SCRIPTS_H

#include "tests/harness/model/parts/arguments.h"

/* lua_run.h defines these later, because a script calls commands through dispatch.h. */
static void run_eval(struct call *call);
static void run_script_load(struct call *call);

bool model_knows_script(const struct model *model, const char *sha1)
{
    for (size_t i = 0; i < model->script_count; i++) {
        if (memcmp(model->scripts[i], sha1, 40) == 0) {
            return true;
        }
    }
    return false;
}

static void script_remember(struct model *model, const char *sha1)
{
    if (model_knows_script(model, sha1)) {
        return;
    }
    if (model->script_count == model->script_room) {
        model->script_room = model->script_room * 2 + 8;
        model->scripts = (char (*)[40])take_more(&model->lua->pool, model->scripts,
                                                 model->script_room * sizeof *model->scripts);
    }
    memcpy(model->scripts[model->script_count++], sha1, 40);
}

/* Digits as they stand in an argument, in lower case; false: no digits of a SHA-1. */
static bool sha1_at(const struct call *call, int i, char *sha1)
{
    if (call->lengths[i] != 40) {
        return false;
    }
    for (int j = 0; j < 40; j++) {
        char letter = call->argv[i][j];
        sha1[j] = (char)(letter >= 'A' && letter <= 'Z' ? letter + 32 : letter);
    }
    sha1[40] = 0;
    return true;
}

static void run_script_exists(struct call *call)
{
    put_number(call->out, '*', call->argc - 2);
    for (int i = 2; i < call->argc; i++) {
        char sha1[41];
        put_number(call->out, ':', sha1_at(call, i, sha1) && model_knows_script(call->model, sha1));
    }
}

static void run_script_flush(struct call *call)
{
    if (call->argc > 3 ||
        (call->argc == 3 && !word_is_like(call, 2, "SYNC") && !word_is_like(call, 2, "ASYNC"))) {
        put_error(call, "ERR SCRIPT FLUSH only support SYNC|ASYNC option");
        return;
    }
    model_forget_scripts(call->model);
    put_status(call, "OK");
}

#endif /* MODEL_COMMANDS_SCRIPTS_H */
