#include "stress/mutex/monitor/stragglers.h"

#include "stress/mutex/monitor/planned_failover.h"

#include <poll.h>

enum {
    COLLECT_MS = 60,   /* a holder extends every 50 ms                            */
    HOLD_MS = 420,     /* after that, an extend's lease may end before its reply */
    SWITCH_MS = 300    /* from the end of dlock's pause to "+switch-master"      */
};

bool stragglers_apply(const struct work *work)
{
    return work != NULL && (work->traits & TRAIT_STRAGGLERS) != 0;
}

void stragglers_begin(struct stragglers *stragglers, const struct work *work, struct proxy *proxy)
{
    *stragglers = (struct stragglers){.witness = work->witness, .proxy = proxy};
    atomic_store(&work->witness->straggles, true);
    atomic_store(&work->witness->awaits_gate, true);
}

bool stragglers_are_pending(const struct stragglers *stragglers)
{
    return stragglers->witness != NULL && !stragglers->have_arrived;
}

void stragglers_hold(struct stragglers *stragglers)
{
    const struct proxy_order order = {.gate = PROXY_GATE_CLOSE, .most_us = HOLD_MS * INT64_C(1000)};
    if (stragglers->witness == NULL) {
        return;
    }

    proxy_give(stragglers->proxy, &order);
    stragglers->are_held = true;
    atomic_store(&stragglers->witness->awaits_gate, false);
    (void)poll(NULL, 0, COLLECT_MS);
}

void stragglers_release(struct stragglers *stragglers)
{
    if (stragglers->are_held) {
        proxy_give(stragglers->proxy, &(struct proxy_order){.gate = PROXY_GATE_OPEN});
        stragglers->are_held = false;
    }
}

void stragglers_arrive(struct stragglers *stragglers, int port, int64_t until)
{
    if (!stragglers->are_held) {
        return;
    }

    atomic_store(&stragglers->witness->straggles, false);
    atomic_store(&stragglers->witness->promoted_port, port);
    atomic_store(&stragglers->witness->promoted_until, until);

    stragglers_release(stragglers);
    stragglers->have_arrived = true;

    stragglers->switches_due = until + SWITCH_MS * INT64_C(1000);
    proxy_delay_switches(stragglers->proxy, stragglers->switches_due - now_us());
}

void stragglers_end(struct stragglers *stragglers, struct fault_note *note)
{
    if (stragglers->witness == NULL) {
        return;
    }

    if (stragglers->have_arrived) {
        note->late_grant = proxy_passed_late(stragglers->proxy, PROXY_GRANT);
        note->late_extend = proxy_passed_late(stragglers->proxy, PROXY_EXTEND);
        note->late_switch = proxy_delayed_a_switch(stragglers->proxy);

        int64_t told_at = stragglers->switches_due + PLAN_TOLD_MS * INT64_C(1000);
        note->to = note->to > told_at ? note->to : told_at;
    }

    stragglers_release(stragglers);
    atomic_store(&stragglers->witness->straggles, false);
    atomic_store(&stragglers->witness->awaits_gate, false);
    atomic_store(&stragglers->witness->promoted_until, 0);
    stragglers->witness = NULL;
}
