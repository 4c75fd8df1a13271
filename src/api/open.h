/* dlock_open, which builds a factory, and the sizes that its callers must agree on. */
#pragma once
#include "base/config.h"
#include "base/kernel.h"
#include "base/threads.h"
#include "base/numbers.h"
#include "base/errors.h"
#include "base/scan.h"
#include "base/sockets.h"
#include "protocol/replies.h"
#include "protocol/clients.h"
#include "factory/factory.h"
#include "factory/resources.h"
#include "factory/lives.h"
#include "factory/lists.h"
#include "factory/records.h"
#include "factory/binding.h"
#include "tls/tls.h"
#include "net/link.h"
#include "servers/sentinel/sentinel.h"
#include "servers/cluster/cluster.h"
#include "servers/quorum/quorum.h"
#include "api/settings.h"
#include "api/abi.h"

static void dlocki_factory_free(dlock_factory *factory)
{
    const dlocki_allocator allocator = {factory->free, factory->user};
    dlocki_records_free(factory);
    dlocki_list_free(factory, &factory->callbacks.news, sizeof(dlocki_news));
    dlocki_list_free(factory, &factory->callbacks.news_spare, sizeof(dlocki_news));
    dlocki_sentinels_free(factory);
    dlocki_cluster_free(factory);
    dlocki_quorums_free(factory);
    while (factory->node_count > 0) {
        dlocki_node_free(factory, factory->nodes[--factory->node_count]);
    }
    dlocki_list_free(factory, &factory->delayed, sizeof(dlocki_debt));   /* no node's own is left */
    dlocki_tls_close(factory);
    if (factory->context == &factory->own_context) {
        factory->kernel->context_close(factory->context);
    }
    dlocki_allocator_free(allocator, factory, sizeof *factory);
}

static bool dlocki_nodes_start(dlock_factory *factory, const dlock_config *config,
                               dlock_error *error)
{
    dlocki_node *first;
    if (factory->quorums != NULL) {
        return (dlocki_quorums_start(factory) &&
                dlocki_parts_reserve(factory, (int32_t)factory->url.reserve_locks)) ||
               dlocki_say_memory(error);
    }
    first = dlocki_node_add(factory, &dlocki_one_server);
    if (first == NULL || (factory->url.is_cluster && !dlocki_cluster_start(factory))) {
        return dlocki_say_memory(error);
    }
    first->place = factory->url.places[0];
    if (!dlocki_sentinels_start(first, config, error)) {
        return false;
    }
    dlocki_node_activate(first);
    return true;
}

/* Gives the factory its life and its first records. False: out of memory. */
static bool dlocki_handles_start(dlock_factory *factory, int32_t reserve)
{
    const dlocki_kernel *kernel = factory->kernel;
    dlocki_life *life = factory->life = dlocki_life_begin();
    if (life == NULL) {
        return false;
    }
    if (!dlocki_records_grow(factory, (size_t)dlocki_most(reserve, DLOCKI_RECORDS))) {
        dlocki_life_end(life);
        return false;
    }
    factory->ref.gate = life->gates;
    factory->ref.epoch = life->epoch;
    factory->ref.seal = dlocki_seal(life->gates, life->epoch, NULL, 0);
    life->factory = factory;
    life->kernel = kernel;
    life->context = factory->context;
    life->mark = kernel->mark_open != NULL ? kernel->mark_open() : NULL;
    life->pid = factory->pid = kernel->pid(factory->context);
    factory->cancel_fd = factory->waker.write_fd;
    dlocki_store(&life->is_open, 1);
    return true;
}

/* `program` NULL: the one that is running. */
static void dlocki_factory_name(dlock_factory *factory, const char *program)
{
    char host[DLOCKI_HOST_MAX + 2] = "";
    const char *running = factory->kernel->identify(host, sizeof host);
    dlocki_name_write(factory->own_name, factory->id, host, factory->kernel->pid(factory->context),
                      program != NULL ? program : running);
}

static bool dlocki_factory_start(dlock_factory *factory, const dlock_config *config,
                                 dlock_error *error)
{
    int failed;
    if (!dlocki_id_draw(factory)) {
        return dlocki_say(error, DLOCK_UNREACHABLE, 0, "The system provides no random numbers.");
    }
    factory->id_is_due = true;
    if (config->client_name == NULL && factory->client_name[0] == 0 &&
        factory->kernel->identify != NULL) {
        dlocki_factory_name(factory, NULL);
    }
    if (!dlocki_nodes_start(factory, config, error)) {
        return false;
    }
    failed = -dlocki_waker_open(factory, &factory->waker);
    if (failed != 0) {
        return dlocki_say(error, DLOCK_UNREACHABLE, failed,
                          dlocki_is_shortage(failed) ? "The system has no descriptor left."
                                                     : DLOCKI_NO_WAKER);
    }
    if (!dlocki_handles_start(factory, (int32_t)factory->url.reserve_locks)) {
        dlocki_waker_close(factory, &factory->waker);
        return dlocki_say_memory(error);
    }
    factory->ends_at = DLOCKI_NEVER;
    factory->names.collect_at = DLOCKI_NEVER;
    factory->names.due_at = DLOCKI_NEVER;
    factory->loop_fd = -1;
    factory->crew.renewer_waker.read_fd = factory->crew.renewer_waker.write_fd = -1;
    dlocki_mutex_open(&factory->waits.mutex);
    dlocki_condition_open(&factory->waits.told);
    dlocki_condition_open(&factory->waits.changed);
    dlocki_condition_open(&factory->waits.answered);
    return true;
}

static bool dlocki_context_start(dlock_factory *factory, dlock_error *error)
{
    if (factory->kernel->context_open != NULL) {
        if (!factory->kernel->context_open(&factory->own_context)) {
            return dlocki_say(error, DLOCK_UNREACHABLE, 0, "The system provides no sockets.");
        }
        factory->context = &factory->own_context;
    }
    return true;
}

/* dlock_open with a given table of system calls. */
static dlock_factory *dlocki_open_in(const dlocki_kernel *kernel, void *context, const char *url,
                                     const dlock_config *config, dlock_error *error)
{
    static const dlock_config none = DLOCK_INIT;
    dlock_factory *factory;
    config = config != NULL ? config : &none;
    if (!dlocki_config_check(config, error)) {
        return NULL;
    }
    factory = (dlock_factory *)(config->alloc != NULL ? config->alloc(sizeof *factory, config->user)
                                                      : DLOCK_MALLOC(sizeof *factory));
    if (factory == NULL) {
        dlocki_say_memory(error);
        return NULL;
    }
    memset(factory, 0, sizeof *factory);
    factory->kernel = kernel;
    factory->context = context;
    factory->alloc = config->alloc;
    factory->free = config->free;
    factory->on_event = config->on_event;
    factory->login = config->login;
    factory->user = config->user;
    if (!dlocki_context_start(factory, error) || !dlocki_urls_parse(factory, url, config, error) ||
        !dlocki_config_apply(factory, config, error) ||
        !dlocki_config_secure(factory, config, error) ||
        !dlocki_factory_start(factory, config, error)) {
        dlocki_factory_free(factory);
        return NULL;
    }
    if (error != NULL) {
        dlocki_say_ok(error);
    }
    return factory;
}

DLOCK_DEF dlock_factory *dlocki_open(const char *url, const dlock_config *config,
                                     dlock_error *error, size_t lock_size, int version)
{
    if (!dlocki_header_check(version, DLOCK_VERSION, lock_size, error) ||
        !dlocki_hiredis_check(error)) {
        return NULL;
    }
    return dlocki_open_in(&dlocki_system, NULL, url, config, error);
}

#ifndef DLOCKI_MSVC   /* dlock_open for other languages, which check the sizes themselves */
DLOCK_DEF __typeof__(dlock_open)
    dlocki_plain __asm__(DLOCKI_QUOTED(__USER_LABEL_PREFIX__) "dlock_open");
DLOCK_DEF dlock_factory *dlocki_plain(const char *url, const dlock_config *config, dlock_error *why)
{
    if (!dlocki_hiredis_check(why)) {
        return NULL;
    }
    return dlocki_open_in(&dlocki_system, NULL, url, config, why);
}
#endif

#define DLOCKI_SIZE(name) (type && !strcmp(type, "dlock_" #name) ? sizeof(dlock_##name) : 0)
DLOCK_DEF size_t dlock_sizeof(const char *type)
{
    return DLOCKI_SIZE(lock) + DLOCKI_SIZE(token) + DLOCKI_SIZE(options) + DLOCKI_SIZE(config) +
           DLOCKI_SIZE(error) + DLOCKI_SIZE(info) + DLOCKI_SIZE(client) + DLOCKI_SIZE(listing) +
           DLOCKI_SIZE(progress) + DLOCKI_SIZE(stats) + DLOCKI_SIZE(event);
}
