/* Without TLS, any server that has got a remembered address would read the password. dlock takes
 * that risk only to extend, release or adopt a lock. The run id cannot help: it needs the login. */
#pragma once
#include "base/config.h"
#include "base/numbers.h"
#include "machine/phases.h"
#include "factory/factory.h"
#include "factory/resources.h"
#include "factory/lists.h"
#include "factory/debts.h"
#include "net/link_state.h"

static bool dlocki_shows_password(const dlocki_link *link)
{
    const dlocki_node *node = link->node;
    bool has_password = dlocki_is_server_link(link)
                            ? node->url->has_password || node->factory->login != NULL
                            : node->has_sentinel_login;
    return has_password && !dlocki_needs_tls(link);
}

static bool dlocki_has_held_lock(const dlock_factory *factory)
{
    const dlocki_list *lists[2] = {&factory->handles.held, &factory->handles.pending};
    for (int i = 0; i < 2; i++) {
        DLOCKI_EACH_LOCK (lock, _in_phase, lists[i]->first) {
            bool is_stored = DLOCKI_HOLDS(lock->_phase) && lock->_phase != DLOCKI_PHASE_DEGRADED;
            bool is_adopted = lock->_phase == DLOCKI_PHASE_ADOPT;
            if ((is_stored && factory->now < lock->_expired_by) || is_adopted) {
                return true;
            }
        }
    }
    return false;
}

static bool dlocki_owes_held_lock(const dlock_factory *factory)
{
    DLOCKI_EACH_NODE (node, factory) {
        DLOCKI_EACH_DEBT (debt, node->debts.owed.first) {
            if (factory->now < debt->held_until) {
                return true;
            }
        }
    }
    return false;
}

/* A lock at any node counts, because its holder may need the others to find its master. */
static bool dlocki_withholds_password(const dlocki_link *link)
{
    const dlocki_node *node = link->node;
    bool may_be_stranger = dlocki_has_doubt(link, DLOCKI_REMEMBERED) ||
                           (dlocki_is_server_link(link) && node->is_rumoured);
    return may_be_stranger && dlocki_shows_password(link) && !dlocki_has_held_lock(node->factory) &&
           !dlocki_owes_held_lock(node->factory);
}

static void dlocki_say_withheld(const dlocki_link *link, dlock_error *why)
{
    dlocki_say_place(link->node, link->place, link->purpose->noun, why, DLOCK_UNREACHABLE, 0,
                     "gets no password without TLS while lookups fail or hang, unless a lock is "
                     "held");
}
