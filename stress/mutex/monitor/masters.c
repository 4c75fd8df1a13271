#include "stress/mutex/monitor/masters.h"

#include "stress/mutex/monitor/queries.h"
#include "stress/shared/workers/witness.h"

#include <poll.h>
#include <stdio.h>
#include <string.h>

enum {
    LOOK_MS = 50,
    RECONNECT_MS = 6000,   /* dlock needs up to this long to reconnect to a restarted sentinel */
    WHY_MAX = 256
};

/* Element i of an array, if it has this type; else NULL. */
static const redisReply *element(const redisReply *array, size_t i, int type)
{
    bool exists = array != NULL && array->type == REDIS_REPLY_ARRAY && i < array->elements;
    return exists && array->element[i]->type == type ? array->element[i] : NULL;
}

static const char *text_at(const redisReply *array, size_t i)
{
    const redisReply *text = element(array, i, REDIS_REPLY_STRING);
    return text != NULL ? text->str : "";
}

static long long number_at(const redisReply *array, size_t i)
{
    const redisReply *number = element(array, i, REDIS_REPLY_INTEGER);
    return number != NULL ? number->integer : -1;
}

/* ------------------------------------------------------------------------------------ sentinels */

struct ear {
    struct listener *listener;
    redisContext *commands;
    redisContext *messages;
    bool refused;
    int64_t back_at;   /* when it was subscribed again; 0 = the first attempt succeeded */
};

/* Sentinels send the same warning before a failover of their own. Their flags for the master tell
 * the two apart. Not all versions have the first flag, and Valkey 9 sets s_down for both. */
static bool failover_is_planned(struct ear *ear)
{
    redisReply *state =
        guest_ask(&ear->commands, "SENTINEL MASTER %s", ear->listener->all->setup.master);
    bool planned = false;
    for (size_t i = 0; element(state, i, REDIS_REPLY_STRING) != NULL; i += 2) {
        const char *flags = text_at(state, i + 1);
        if (strcmp(text_at(state, i), "flags") == 0) {
            planned = strstr(flags, "force_failover") != NULL || strstr(flags, "o_down") == NULL;
        }
    }
    ear->refused = ear->refused || guest_is_error(state);
    freeReplyObject(state);
    return planned;
}

static void subscribe(struct ear *ear, bool first)
{
    struct sentinels *all = ear->listener->all;
    int nth = (int)(ear->listener - all->listeners);
    if (ear->commands == NULL) {
        ear->commands = link_open_sentinel(all->url, nth, MASTERS_ASK_MS);
    }
    if (ear->commands != NULL && ear->messages == NULL && !ear->refused) {
        ear->messages = link_open_sentinel(all->url, nth, MASTERS_ASK_MS);
        redisReply *reply = guest_ask(&ear->messages, "SUBSCRIBE +try-failover");
        ear->refused = guest_is_error(reply);
        ear->back_at = first ? 0 : now_us();
        freeReplyObject(reply);
        (void)failover_is_planned(ear);   /* finds out now whether we have that right */
    }
}

/* How long a process that starts now waits for this sentinel. */
static int64_t time_first_reply(const struct listener *listener)
{
    const struct sentinels *all = listener->all;
    int64_t began = now_us();
    redisContext *link =
        link_open_sentinel(all->url, (int)(listener - all->listeners), MASTERS_ASK_MS);
    redisReply *reply = guest_ask(&link, "SENTINEL MASTER %s", all->setup.master);
    int64_t took_us = reply != NULL ? now_us() - began : INT64_MAX;

    freeReplyObject(reply);
    guest_drop(&link);
    return took_us;
}

/* The message is "master NAME HOST PORT". A sentinel has sent all its warnings before it replies to
 * a further command, so the time is read after that reply. */
static void hear(struct ear *ear, const redisReply *message)
{
    struct sentinels *all = ear->listener->all;
    char ours[LINK_ADDRESS_MAX + sizeof "master  "];
    (void)snprintf(ours, sizeof ours, "master %s ", all->setup.master);
    if (strncmp(text_at(message, 2), ours, strlen(ours)) != 0 || !failover_is_planned(ear)) {
        return;
    }
    int64_t now = now_us();
    bool just_back = ear->back_at != 0 && now - ear->back_at < RECONNECT_MS * INT64_C(1000);
    (void)pthread_mutex_lock(&all->mutex);
    all->news.warning = (struct warning){now, just_back, INT64_MAX};
    (void)pthread_mutex_unlock(&all->mutex);

    int64_t reached_us = time_first_reply(ear->listener);   /* the failover may end meanwhile */
    (void)pthread_mutex_lock(&all->mutex);
    all->news.warning.reached_us = reached_us;
    (void)pthread_mutex_unlock(&all->mutex);
}

static void await_warning(struct ear *ear)
{
    struct pollfd readable = {ear->messages != NULL ? ear->messages->fd : -1, POLLIN, 0};
    if (poll(&readable, 1, LOOK_MS) <= 0 || ear->messages == NULL) {
        return;
    }
    void *message = NULL;
    bool good = redisBufferRead(ear->messages) == REDIS_OK;
    while (good && redisGetReplyFromReader(ear->messages, &message) == REDIS_OK &&
           message != NULL) {
        hear(ear, message);
        freeReplyObject(message);
    }
    if (ear->messages->err != 0) {
        guest_drop(&ear->messages);
    }
}

/* Only a sentinel that changes its mind brings news. One that repeats itself may be outdated. */
void sentinels_note_master(struct sentinels *sentinels, int nth, const char *master, int64_t now)
{
    struct listener *listener = &sentinels->listeners[nth];
    struct news *news = &sentinels->news;
    (void)pthread_mutex_lock(&sentinels->mutex);
    listener->replies = master != NULL;
    if (listener->replies) {
        bool switched = listener->master[0] != '\0' && strcmp(master, listener->master) != 0;
        if (news->master[0] == '\0' || (switched && strcmp(master, news->master) != 0)) {
            (void)snprintf(news->master, sizeof news->master, "%s", master);
        }
        news->spread_at = switched ? now : news->spread_at;
        (void)snprintf(listener->master, sizeof listener->master, "%s", master);
    }
    (void)pthread_mutex_unlock(&sentinels->mutex);
}

static void ask_for_master(struct ear *ear, bool first)
{
    struct sentinels *all = ear->listener->all;
    char master[LINK_ADDRESS_MAX];
    redisReply *reply =
        guest_ask(&ear->commands, "SENTINEL GET-MASTER-ADDR-BY-NAME %s", all->setup.master);
    (void)snprintf(master, sizeof master, "%s:%s", text_at(reply, 0), text_at(reply, 1));
    sentinels_note_master(all, (int)(ear->listener - all->listeners),
                          text_at(reply, 1)[0] != '\0' ? master : NULL, now_us());
    (void)pthread_mutex_lock(&all->mutex);
    all->news.refused = all->news.refused || ear->refused;
    all->news.tried += first;
    (void)pthread_mutex_unlock(&all->mutex);
    freeReplyObject(reply);
}

static void *listen_to_sentinel(void *listener)
{
    struct ear ear = {.listener = listener};
    for (bool first = true;; first = false) {
        subscribe(&ear, first);
        ask_for_master(&ear, first);
        await_warning(&ear);
    }
    return NULL;
}

bool sentinels_listen(struct sentinels *sentinels, const char *url)
{
    sentinels->url = url;
    sentinels->setup = link_setup_of(url, 0);
    bool good = pthread_mutex_init(&sentinels->mutex, NULL) == 0;
    for (int i = 0; good && i < sentinels->setup.sentinels && i < MASTERS_KNOWN_MAX; i++) {
        pthread_t thread;
        sentinels->listeners[i].all = sentinels;
        good = pthread_create(&thread, NULL, listen_to_sentinel, &sentinels->listeners[i]) == 0;
    }
    return good;
}

struct news sentinels_news(struct sentinels *sentinels)
{
    (void)pthread_mutex_lock(&sentinels->mutex);
    struct news news = sentinels->news;
    news.agreed = true;
    for (int i = 0; i < MASTERS_KNOWN_MAX; i++) {
        const struct listener *listener = &sentinels->listeners[i];
        news.agreed =
            news.agreed && (!listener->replies || strcmp(listener->master, news.master) == 0);
    }
    (void)pthread_mutex_unlock(&sentinels->mutex);
    return news;
}

int64_t news_spread_until(const struct news *news, int64_t now)
{
    return news->agreed ? news->spread_at : now;
}

/* -------------------------------------------------------------------------------------- cluster */

static void name_node(const redisReply *node, char address[LINK_ADDRESS_MAX])
{
    (void)snprintf(address, LINK_ADDRESS_MAX, "%s:%lld", text_at(node, 0), number_at(node, 1));
}

/* A range is its first slot, its last slot, its master, and then the replicas. */
static void read_range(struct shard *shard, const redisReply *range, const char *former)
{
    const redisReply *master = element(range, 2, REDIS_REPLY_ARRAY);
    shard->former_is_master = shard->former_is_master || strcmp(text_at(master, 2), former) == 0;
    if (number_at(range, 0) <= shard->slot && shard->slot <= number_at(range, 1)) {
        name_node(master, shard->address);
        (void)snprintf(shard->id, sizeof shard->id, "%s", text_at(master, 2));
    }
    for (size_t i = 2;
         element(range, i, REDIS_REPLY_ARRAY) != NULL && shard->known_count < MASTERS_KNOWN_MAX;
         i++) {
        shard->is_master[shard->known_count] = i == 2;
        name_node(range->element[i], shard->known[shard->known_count++]);
    }
}

bool shard_find(struct shard *shard, const char *url, redisContext **link, const char *former)
{
    char why[WHY_MAX];
    int seeds = link_servers(url);
    if (*link == NULL) {
        int nth = (int)(shard->turn++ % (unsigned)(seeds + shard->known_count));
        *link = nth < seeds ? link_open_nth(url, nth, MASTERS_ASK_MS, why, sizeof why)
                            : link_open_at(url, shard->known[nth - seeds], MASTERS_ASK_MS);
    }
    redisReply *ranges = guest_ask(link, "CLUSTER SLOTS");
    bool found = element(ranges, 0, REDIS_REPLY_ARRAY) != NULL;
    if (found) {
        shard->known_count = 0;
        shard->former_is_master = false;
    }
    for (size_t i = 0; element(ranges, i, REDIS_REPLY_ARRAY) != NULL; i++) {
        read_range(shard, ranges->element[i], former);
    }
    freeReplyObject(ranges);
    if (!found) {
        guest_drop(link);
    }
    return found;
}

bool shard_knows_master(const struct shard *shard, const char *address)
{
    for (int i = 0; i < shard->known_count; i++) {
        if (shard->is_master[i] && strcmp(shard->known[i], address) == 0) {
            return true;
        }
    }
    return false;
}
