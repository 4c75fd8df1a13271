/* One name may lead to several sentinels. Each of its addresses then gets a sentinel of its own,
 * whose link is pinned to it. Only one family counts, so that A and AAAA do not look like two
 * sentinels. A connection has to show which: sentinels may listen on IPv4 alone. */
#pragma once
#include "servers/sentinel/votes.h"

/* How many sentinels can this URL lead to? */
static int dlocki_sentinels_room(const dlocki_url *url)
{
    for (int i = 0; i < url->place_count; i++) {
        if (dlocki_place_may_move(dlocki_place_mapped(url, &url->places[i]))) {
            return DLOCKI_PLACES_MAX;
        }
    }
    return url->place_count;
}

/* Takes a sentinel into use, for one address of a place or for all. NULL: there is no room. */
static dlocki_sentinel *dlocki_sentinel_add(dlocki_sentinels *sentinels, const dlocki_place *place)
{
    for (dlocki_sentinel *spare = sentinels->all; spare < sentinels->all + sentinels->room;
         spare++) {
        if (!spare->is_used) {
            spare->is_used = true;
            spare->epoch = -1;
            spare->link.place = place;
            spare->link.is_spare = false;
            sentinels->count++;
            return spare;
        }
    }
    return NULL;
}

static void dlocki_sentinel_drop(dlocki_sentinel *sentinel)
{
    dlocki_link *link = &sentinel->link;
    dlocki_link_close(link);
    dlocki_link_back_off(link, true);
    link->naming = DLOCKI_NAMING_NONE;
    link->pin.length = 0;
    link->is_spare = true;

    memset(sentinel, 0, offsetof(dlocki_sentinel, text));
    link->node->sentinels->count_at = link->node->factory->now;
}

static int dlocki_family_size(const dlocki_host *name, int family)
{
    int count = 0;
    for (int i = 0; i < name->last.count; i++) {
        count += name->last.addresses[i].at.ss_family == family;
    }
    return count;
}

/* The family whose addresses are the place's sentinels. AF_UNSPEC: that is open, also if all of
 * them have failed and the name has another family. */
static int dlocki_sentinels_family(const dlocki_node *node, const dlocki_place *place,
                                   const dlocki_host *name)
{
    int family = AF_UNSPEC;
    DLOCKI_EACH_SENTINEL (each, node) {
        const dlocki_link *link = &each->link;
        bool is_up = dlocki_is_up(link);
        if (link->place != place || (!is_up && link->pin.length == 0)) {
            continue;
        }

        int own = is_up ? dlocki_link_address(link)->at.ss_family : link->pin.at.ss_family;
        int size = dlocki_family_size(name, own);
        if (size == name->last.count || (size > 0 && each->state != DLOCKI_SENTINEL_FAILED)) {
            family = own;
        }
    }
    return family;
}

static int dlocki_sentinels_at(const dlocki_node *node, const dlocki_place *place)
{
    int count = 0;
    DLOCKI_EACH_SENTINEL (each, node) {
        count += each->link.place == place;
    }
    return count;
}

/* An address that has left the name goes when its connection ends. The last sentinel of a place
 * stays, and tries all addresses again. */
static void dlocki_sentinels_prune(dlocki_node *node, const dlocki_place *place,
                                   const dlocki_host *name, int family)
{
    DLOCKI_EACH_SENTINEL (each, node) {
        dlocki_link *link = &each->link;
        bool belongs = link->pin.at.ss_family == family && dlocki_name_has(name, &link->pin);
        if (link->place != place || link->pin.length == 0 || dlocki_is_up(link) || belongs) {
            continue;
        }

        if (dlocki_sentinels_at(node, place) > 1) {
            dlocki_sentinel_drop(each);
            continue;
        }

        bool has_new_address = !dlocki_name_has(name, &link->pin);
        link->pin.length = 0;
        if (has_new_address) {
            dlocki_sentinel_doubt(each);
        }
    }
}

/* Pins the only sentinel of a place to its address. False: it has yet to find one that works. */
static bool dlocki_sentinels_pin(dlocki_node *node, const dlocki_place *place)
{
    DLOCKI_EACH_SENTINEL (each, node) {
        dlocki_link *link = &each->link;
        if (link->place == place && link->pin.length == 0) {
            if (!dlocki_is_up(link)) {
                return false;
            }
            link->pin = each->address;
        }
    }
    return true;
}

static bool dlocki_has_sentinel_at(const dlocki_node *node, const dlocki_address *address)
{
    DLOCKI_EACH_SENTINEL (each, node) {
        bool is_there = dlocki_is_up(&each->link) && dlocki_is_address(&each->address, address);
        if (is_there || dlocki_is_address(&each->link.pin, address)) {
            return true;
        }
    }
    return false;
}

/* If all the room is taken, drops the address that its name has lacked for the longest time. */
static void dlocki_sentinels_make_room(dlocki_node *node)
{
    dlocki_sentinel *oldest = NULL;
    int used = 0;
    DLOCKI_EACH_SENTINEL (each, node) {
        const dlocki_link *link = &each->link;
        bool may_go = dlocki_is_up(link) && link->connection.missing_until != 0 &&
                      dlocki_sentinels_at(node, link->place) > 1;
        if (may_go && (oldest == NULL ||
                       link->connection.missing_until < oldest->link.connection.missing_until)) {
            oldest = each;
        }
        used++;
    }

    if (used == node->sentinels->room && oldest != NULL) {
        dlocki_sentinel_drop(oldest);
    }
}

/* Gives each address of the place's name a sentinel, as far as there is room. */
static void dlocki_sentinels_spread(dlocki_node *node, const dlocki_place *place,
                                    const dlocki_host *name)
{
    int family = dlocki_sentinels_family(node, place, name);
    dlocki_sentinels_prune(node, place, name, family);

    bool is_single = dlocki_family_size(name, family) < 2 && dlocki_sentinels_at(node, place) == 1;
    if (is_single || !dlocki_sentinels_pin(node, place)) {
        return;
    }

    for (int i = 0; i < name->last.count; i++) {
        const dlocki_address *address = &name->last.addresses[i];
        if (address->at.ss_family != family || dlocki_has_sentinel_at(node, address)) {
            continue;
        }

        dlocki_sentinels_make_room(node);
        dlocki_sentinel *added = dlocki_sentinel_add(node->sentinels, place);
        if (added != NULL) {
            added->state = DLOCKI_SENTINEL_DUE;
            added->link.pin = *address;
            added->link.naming = DLOCKI_NAMING_ANSWERED;
        }
    }
}

/* Brings the sentinels in line with the last answers for the names of the URL. */
static DLOCKI_ATTRIBUTE((cold)) void dlocki_sentinels_update(dlocki_node *node)
{
    const dlocki_url *url = node->url;
    node->sentinels->is_outdated = false;

    bool are_needed = !node->factory->closing || node->sentinels->searching;
    for (int i = 0; i < url->place_count && are_needed; i++) {
        const dlocki_place *target = dlocki_place_mapped(url, &url->places[i]);
        const dlocki_host *name = dlocki_name_find(node->factory, target);
        if (dlocki_place_may_move(target) && name != NULL && name->last.count > 0) {
            dlocki_sentinels_spread(node, &url->places[i], name);
        }
    }
}

/* A search should ask all sentinels. If we may lack one, their names are looked up again. */
static void dlocki_sentinels_seek(dlocki_node *node)
{
    dlock_factory *factory = node->factory;
    DLOCKI_EACH_SENTINEL (each, node) {
        const dlocki_link *link = &each->link;
        int64_t known = dlocki_sentinels_known_to(each);
        bool may_lack_one = known == 0 || known > node->sentinels->count;
        if (!may_lack_one || !dlocki_is_up(link) || !dlocki_link_may_move(link)) {
            continue;
        }

        dlocki_host *name = dlocki_name_find(factory, dlocki_link_target(link));
        bool is_old = name != NULL && name->lookup == NULL &&
                      factory->now - name->began_at >= DLOCKI_LOOKUP_FRESH_MS;
        if (is_old && !factory->closing) {
            (void)dlocki_name_begin(factory, name);
        }
    }
}
