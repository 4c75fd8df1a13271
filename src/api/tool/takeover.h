/* For the command: passes a held lock to another process, without asking a server. */
#pragma once
#include "tool.h"
#include "servers/quorum/quorum.h"
#include "api/verbs.h"

/* This does not compile if a tenure's label has another size than a record's. */
typedef char
    dlocki_label_fits[sizeof((dlocki_record *)0)->_label == DLOCKI_TOOL_LABEL_MAX + 1 ? 1 : -1];

DLOCK_DEF void dlocki_tool_read_tenure(const dlock_lock *lock, dlocki_tool_tenure *tenure)
{
    dlocki_record *record = dlocki_record_lock(lock, NULL);
    memset(tenure, 0, sizeof *tenure);
    if (record == NULL) {
        return;
    }

    tenure->is_held = DLOCKI_HOLDS(record->_phase);
    (void)snprintf(tenure->label, sizeof tenure->label, "%s", record->_label);

    const dlocki_record *parts = record->_quorum != NULL ? record->_quorum->parts : record;
    int count = record->_quorum != NULL ? record->_factory->node_count : 1;
    for (int i = 0; tenure->is_held && i < count; i++) {
        if (DLOCKI_HOLDS(parts[i]._phase)) {
            memcpy(tenure->servers[i].owner, parts[i]._owner, DLOCKI_TOOL_OWNER_LENGTH);
            tenure->servers[i].release = parts[i]._plain;
        }
    }
    dlocki_factory_unlock(record->_factory);
}

DLOCK_DEF bool dlocki_tool_take_over(dlock_factory *factory, dlock_lock *lock, const char *key,
                                     const dlock_options *options, const dlocki_tool_tenure *tenure,
                                     int server, int64_t remaining_ms)
{
    dlocki_subject subject = DLOCK_INIT;
    subject.owner = tenure->servers[server].owner;
    dlocki_request request = dlocki_key_request(DLOCKI_EVENT_ADOPT, factory, key, options);
    request.subject = &subject;

    dlocki_use use;
    dlocki_record *record = dlocki_call_enter(lock, &request, &use);
    if (record == NULL) {
        return false;
    }

    memcpy(record->_label, tenure->label, sizeof record->_label);   /* in its stored form */
    record->_plain = tenure->servers[server].release;
    /* The default lease may have had a reserve. */
    record->_lease_ms = dlocki_most(options->expiry_ms, dlocki_lease_for(remaining_ms, true));
    dlocki_say_ok(&record->_why);

    dlocki_event granted = DLOCK_INIT;
    granted.now = factory->now;
    (void)dlocki_acquired(record, &granted, factory->now + remaining_ms);
    dlocki_phase_enter(factory, record, DLOCKI_PHASE_HELD);
    dlocki_settle(factory, record);
    return dlocki_use_end(factory, &use);
}
