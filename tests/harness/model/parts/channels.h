/* Records which clients are subscribed to which channels. */
#ifndef MODEL_CHANNELS_H
#define MODEL_CHANNELS_H

#include "tests/harness/model/parts/keyspace.h"

static struct channel **channel_place(struct model *model, const char *name, size_t length)
{
    uint64_t hash = hash_of(0, name, length);
    struct channel **at = &model->channels[hash % CHANNEL_BUCKETS];
    while (*at != NULL &&
           !((*at)->hash == hash && same_bytes((*at)->name, (*at)->length, name, length))) {
        at = &(*at)->next;
    }
    return at;
}

static struct channel *channel_make(struct model *model, const char *name, size_t length)
{
    struct channel **at = channel_place(model, name, length);
    if (*at == NULL) {
        *at = (struct channel *)take(&model->lua->pool, sizeof **at + length + 1);
        (*at)->hash = hash_of(0, name, length);
        (*at)->length = length;
        memcpy((*at)->name, name, length);
    }
    return *at;
}

static int count_subscribers(struct model *model, int machine, const char *channel, size_t length)
{
    const struct channel *one = *channel_place(model, channel, length);
    int count = 0;
    for (const struct model_subscription *each = one != NULL ? one->first : NULL; each != NULL;
         each = each->after) {
        count += each->client->machine == machine;
    }
    return count;
}

int model_subscribers(struct model *model, const char *channel, size_t length)
{
    return count_subscribers(model, MODEL_SERVER, channel, length);
}

static void subscribe(struct model *model, struct model_client *client, const char *name,
                      size_t length)
{
    struct channel *channel = channel_make(model, name, length);
    struct model_subscription **at = &client->subscriptions;
    struct model_subscription *one;
    while (*at != NULL) {
        if ((*at)->channel == channel) {
            return;
        }
        at = &(*at)->next;
    }
    one = (struct model_subscription *)take(&model->lua->pool, sizeof *one);
    one->client = client;
    one->channel = channel;
    one->before = channel->last;
    *(channel->last != NULL ? &channel->last->after : &channel->first) = one;
    channel->last = one;
    *at = one;
    client->channel_count++;
}

static void unsubscribe(struct model *model, struct model_client *client,
                        struct model_subscription **at)
{
    struct model_subscription *one = *at;
    struct channel *channel = one->channel;
    *at = one->next;
    client->channel_count--;
    *(one->before != NULL ? &one->before->after : &channel->first) = one->after;
    *(one->after != NULL ? &one->after->before : &channel->last) = one->before;
    if (channel->first == NULL) {
        *channel_place(model, channel->name, channel->length) = channel->next;
        give(&model->lua->pool, channel);
    }
    give(&model->lua->pool, one);
}

void model_client_close(struct model *model, struct model_client *client)
{
    while (client->subscriptions != NULL) {
        unsubscribe(model, client, &client->subscriptions);
    }
}

#endif /* MODEL_CHANNELS_H */
