/* Faults that the proxy does to connections and to single replies. */
#include "stress/mutex/faults/nemesis_lanes.h"

uint64_t struck_by_proxy(const struct nemesis *nemesis, const struct lane *lane)
{
    int fault = PROXY_DELAY + lane->wanted - FAULT_PROXY_DELAY;
    return lane->wanted >= FAULT_LOSE_ACQUIRE
               ? proxy_hits(&nemesis->proxy)
               : proxy_struck(&nemesis->proxy, (enum proxy_fault)fault);
}

/* dlock keeps a TLS socket that has timed out, and must skip its late replies. Such delays take
 * turns with short ones. */
static bool exceeds_timeout(const struct nemesis *nemesis, const struct lane *lane)
{
    const struct work *work = nemesis->options.work;
    bool has_tls = work != NULL && (work->traits & TRAIT_TLS) != 0;
    return has_tls && lane->wanted == FAULT_PROXY_DELAY && nemesis->turns[lane->wanted] % 2 == 1;
}

bool proxy_begins(struct nemesis *nemesis, struct lane *lane)
{
    static const int shares[] = {1000, 500, 200};
    struct proxy_order order = {.seed = lane->dice};
    order.share = shares[draw(&lane->dice, sizeof shares / sizeof *shares)];
    int64_t late_us = nemesis->options.expiry_ms * 600;
    order.fault = PROXY_DELAY + lane->wanted - FAULT_PROXY_DELAY;
    order.exceeds_timeout = exceeds_timeout(nemesis, lane);
    if (order.exceeds_timeout) {
        order.share = shares[0];
        order.least_us = TIMED_OUT_MIN_US;
        order.most_us = TIMED_OUT_MAX_US;
    } else if (order.fault == PROXY_DELAY) {
        order.most_us = between(lane, 1000, late_us < DELAY_MAX_US ? late_us : DELAY_MAX_US);
        order.least_us = order.most_us / 10;
    } else if (order.fault == PROXY_DRIP) {
        order.most_us = between(lane, 0, DRIP_MAX_US);
    }

    int64_t least_ms = order.exceeds_timeout ? TIMING_OUT_MS : SHORT_MS;
    lane->from = now_us();
    lane->until = lane->from + mostly_short(lane, least_ms, PROXY_MAX_MS) * 1000;
    lane->lingers = order.exceeds_timeout ? order.most_us : 0;
    lane->active = true;
    lane->waits = false;
    lane->struck = struck_by_proxy(nemesis, lane);
    proxy_give(&nemesis->proxy, &order);
    return true;
}

static struct proxy_order delay_of(enum proxy_aim aim, int64_t late_us)
{
    int64_t most_us = late_us < GRANT_MAX_US ? late_us : GRANT_MAX_US;
    return (struct proxy_order){.fault = PROXY_DELAY, .aim = (int)aim, .most_us = most_us};
}

bool reply_begins(struct nemesis *nemesis, struct lane *lane)
{
    struct proxy_order order = {.fault = PROXY_SWALLOW, .aim = PROXY_RELEASE};
    lane->from = now_us();
    lane->until = lane->from + AIM_MS * 1000;
    if (lane->wanted == FAULT_DELAY_GRANT) {
        order = delay_of(PROXY_GRANT, leases(nemesis, lane, GRANT_LATE_MIN, GRANT_LATE_MAX));
    } else if (lane->wanted == FAULT_DELAY_EXTEND) {
        order = delay_of(PROXY_EXTEND, leases(nemesis, lane, BRIEF_LATE_MIN, BRIEF_LATE_MAX));
    } else if (lane->wanted == FAULT_LOSE_HAND_OFF) {
        /* The cut makes the waiter ask again. By then, a part of its lease has passed. */
        order = delay_of(PROXY_HAND_OFF, leases(nemesis, lane, BRIEF_LATE_MIN, BRIEF_LATE_MAX));
        order.fault = PROXY_CUT;
    } else if (lane->wanted == FAULT_LOSE_ACQUIRE) {
        order.aim = PROXY_GRANT;
    }
    lane->lingers = order.most_us;
    lane->active = true;
    lane->waits = false;
    lane->struck = struck_by_proxy(nemesis, lane);
    proxy_give(&nemesis->proxy, &order);
    return true;
}

/* What the proxy held back comes when it reads the order, so that the fault has ended then only.
 * One that met no reply was none. */
void proxy_ends(struct nemesis *nemesis, struct lane *lane)
{
    bool aimed = lane->wanted >= FAULT_LOSE_ACQUIRE;
    const struct proxy_order pass = {.fault = PROXY_PASS, .aim = aimed ? PROXY_GRANT : PROXY_ANY};
    if (!lane->waits) {
        proxy_give(&nemesis->proxy, &pass);
        lane->waits = true;
    }
    if (nemesis->proxy.pid == 0 || proxy_obeys(&nemesis->proxy)) {
        bool none = struck_by_proxy(nemesis, lane) == lane->struck;
        finish(nemesis, lane, none ? NOT_DONE : -1);
    }
}
