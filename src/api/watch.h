/* dlock_watch and dlock_watch_start. */
#pragma once
#include "api/checks.h"
#include "api/verbs.h"

static bool dlocki_watch(dlock_lock *watch, dlocki_request request, dlock_info *info)
{
    const dlock_options *given = request.options != NULL ? request.options : &dlocki_no_options;
    dlock_options options = DLOCK_INIT;
    options.wait_ms = given->wait_ms != 0 ? given->wait_ms : DLOCK_FOREVER;
    options.key_length = given->key_length;
    options.cancel_token = given->cancel_token;

    dlocki_subject subject = DLOCK_INIT;
    subject.info = info;
    subject.watches = true;

    request.subject = &subject;
    request.options = &options;
    return dlocki_perform(watch, request);
}

DLOCK_DEF bool dlock_watch(dlock_factory *factory, dlock_lock *watch, const char *key,
                           dlock_info *info, const dlock_options *options)
{
    return dlocki_watch(watch, dlocki_key_request(DLOCKI_EVENT_INSPECT, factory, key, options),
                        info);
}

DLOCK_DEF bool dlock_watch_start(dlock_factory *factory, dlock_lock *watch, const char *key,
                                 dlock_info *info, const dlock_options *options, dlock_done *done,
                                 void *user)
{
    dlocki_request request = dlocki_key_request(DLOCKI_EVENT_INSPECT, factory, key, options);
    request.starts = true;
    request.done = done;
    request.user = user;
    return dlocki_watch(watch, request, info);
}
