#include "stress/mutex/monitor/restarts.h"

#include "stress/mutex/monitor/queries.h"
#include "stress/shared/workers/witness.h"

#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>

enum { BYSTANDERS_MAX = 128, LOOK_MS = 250, ASK_MS = 2000 };

struct bystander {
    char address[LINK_ADDRESS_MAX];
    redisContext *link;
    struct guest_run run;
    int64_t seen_at;    /* 0 = it has never replied           */
    bool broke;         /* it has failed to reply since       */
    bool refuses_info;
};

static struct {
    const char *url;
    bystanders_report *report;
    pthread_mutex_t mutex;   /* for those that add */
    int sentinels;           /* they come first    */
    _Atomic int count;
    struct bystander list[BYSTANDERS_MAX];
} all = {.mutex = PTHREAD_MUTEX_INITIALIZER};

void bystanders_add(const char *address)
{
    (void)pthread_mutex_lock(&all.mutex);
    int i = 0;
    while (i < all.count && strcmp(all.list[i].address, address) != 0) {
        i++;
    }
    if (i == all.count && i < BYSTANDERS_MAX) {
        (void)snprintf(all.list[i].address, LINK_ADDRESS_MAX, "%s", address);
        all.count++;
    }
    (void)pthread_mutex_unlock(&all.mutex);
}

static void look_at(int index)
{
    struct bystander *server = &all.list[index];
    if (server->link == NULL) {
        server->link = index < all.sentinels ? link_open_sentinel(all.url, index, ASK_MS)
                                             : link_open_at(all.url, server->address, ASK_MS);
    }
    redisReply *reply = guest_ask(&server->link, server->refuses_info ? "PING" : "INFO server");
    if (reply == NULL) {
        server->broke = true;
        return;
    }
    struct guest_run run = guest_run_of(reply);
    server->refuses_info = server->refuses_info || guest_refuses(reply);
    freeReplyObject(reply);
    if (guest_is_other_run(&server->run, &run)) {
        all.report(server->address, CHANGE_BYSTANDER,
                   run.started_at > server->seen_at ? run.started_at : server->seen_at);
    } else if (server->refuses_info && server->broke && server->seen_at != 0) {
        all.report(server->address, CHANGE_OUTAGE, server->seen_at);
    }
    server->run = run.id[0] != '\0' ? run : server->run;
    server->seen_at = now_us();
    server->broke = false;
}

static void *keep_looking(void *nothing)
{
    for (;;) {
        for (int i = 0; i < all.count; i++) {
            look_at(i);
        }
        (void)poll(NULL, 0, LOOK_MS);
    }
    return nothing;
}

bool bystanders_watch(const char *url, bystanders_report *report)
{
    pthread_t thread;
    all.url = url;
    all.report = report;
    all.sentinels = link_setup_of(url, 0).sentinels;
    for (; all.count < all.sentinels; all.count++) {
        memcpy(all.list[all.count].address, link_setup_of(url, all.count).address,
               LINK_ADDRESS_MAX);
    }
    return pthread_create(&thread, NULL, keep_looking, NULL) == 0;
}
