/* The commands that publish and subscribe. */
#ifndef MODEL_COMMANDS_MESSAGES_H
#define MODEL_COMMANDS_MESSAGES_H

#include "tests/harness/model/parts/channels.h"

/* To whoever has subscribed on this machine, and on its replica. How many are on this one? */
static int publish(struct model *model, int machine, const char *const *words,
                   const size_t *lengths)
{
    const struct channel *channel = *channel_place(model, words[0], lengths[0]);
    struct model_reply *message = &model->lua->message;
    int count = 0;
    if (channel != NULL) {
        message->length = 0;
        put(message, "*3\r\n$7\r\nmessage\r\n", 17);
        put_bulk(message, words[0], lengths[0]);
        put_bulk(message, words[1], lengths[1]);
        for (struct model_subscription *one = channel->first; one != NULL; one = one->after) {
            bool copied = machine == MODEL_SERVER && one->client->machine == MODEL_REPLICA;
            count += one->client->machine == machine;
            if (model->deliver != NULL && (copied || one->client->machine == machine)) {
                model->deliver(model->user, one->client, message->bytes, message->length);
            }
        }
    }
    return count;
}

void model_publish(struct model *model, const char *channel, const char *text)
{
    const char *words[] = {channel, text};
    size_t lengths[] = {strlen(channel), strlen(text)};
    (void)publish(model, MODEL_SERVER, words, lengths);
}

static void run_publish(struct call *call)
{
    struct model *model = call->model;
    if (model->switches.master != NULL) {
        put_error(call, "ERR Only HELLO messages are accepted by Sentinel instances.");
        return;
    }
    put_number(call->out, ':',
               model->switches.monitors +
                   publish(model, call->client->machine, call->argv + 1, call->lengths + 1));
    const struct model_cluster *cluster = model->switches.cluster;
    for (int i = 0; cluster != NULL && i < cluster->node_count; i++) {
        struct model *other = cluster->nodes[i].model;
        if (other != NULL && other != model) {
            (void)publish(other, MODEL_SERVER, call->argv + 1, call->lengths + 1);
        }
    }
}

static void put_subscription(struct call *call, const char *what, const char *name, size_t length)
{
    put_number(call->out, '*', 3);
    put_text(call->out, what);
    if (name != NULL) {
        put_bulk(call->out, name, length);
    } else {
        put_null(call->out);
    }
    put_number(call->out, ':', call->client->channel_count);
}

static void run_subscribe(struct call *call)
{
    for (int i = 1; i < call->argc; i++) {
        subscribe(call->model, call->client, call->argv[i], call->lengths[i]);
        put_subscription(call, "subscribe", call->argv[i], call->lengths[i]);
    }
}

static void run_unsubscribe(struct call *call)
{
    struct model_client *client = call->client;
    if (call->argc == 1 && client->subscriptions == NULL) {
        put_subscription(call, "unsubscribe", NULL, 0);
    }
    while (call->argc == 1 && client->subscriptions != NULL) {
        const struct channel *channel = client->subscriptions->channel;
        char *name = copy_of(&call->model->lua->pool, channel->name, channel->length);
        size_t length = channel->length;
        unsubscribe(call->model, client, &client->subscriptions);
        put_subscription(call, "unsubscribe", name, length);
        give(&call->model->lua->pool, name);
    }
    for (int i = 1; i < call->argc; i++) {
        struct model_subscription **at = &client->subscriptions;
        while (*at != NULL && !same_bytes((*at)->channel->name, (*at)->channel->length,
                                          call->argv[i], call->lengths[i])) {
            at = &(*at)->next;
        }
        if (*at != NULL) {
            unsubscribe(call->model, client, at);
        }
        put_subscription(call, "unsubscribe", call->argv[i], call->lengths[i]);
    }
}

static void run_numsub(struct call *call)
{
    int machine = call->client->machine;
    put_number(call->out, '*', 2 * (call->argc - 2));
    for (int i = 2; i < call->argc; i++) {
        put_bulk(call->out, call->argv[i], call->lengths[i]);
        int count = count_subscribers(call->model, machine, call->argv[i], call->lengths[i]);
        count += call->model->switches.watched && word_is_like(call, i, "__sentinel__:hello");
        put_number(call->out, ':', count);
    }
}

#endif /* MODEL_COMMANDS_MESSAGES_H */
