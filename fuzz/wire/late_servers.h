/* The servers of fuzz/wire/late_model.h. All their replies are valid, and show during which call
 * the command was sent. The addresses from LATE_SENTINEL on are sentinels of the server s0. */
#ifndef FUZZ_LATE_SERVERS_H
#define FUZZ_LATE_SERVERS_H

#include "fuzz/wire/late_network.h"

enum { LATE_SENTINEL = 3, LATE_STAMP_STEP = 1000000 };

#define LATE_OWNER "dl1-00000000000000010000000000000007"

struct late_servers {
    struct late_network network;
    const char *url;
    int64_t stamp;    /* a fence that is different for each call            */
    bool agrees;      /* in this call, the lock is free or the caller's own */
    bool confirms;    /* in this call, enough replicas have the writes      */
    int replicas;     /* that INFO reports                                  */
    bool is_cut_off;  /* no elector has heard from the master for a long time */
};

/* Each channel is confirmed separately, and the caller sends the last confirmation. */
static inline void late_subscribe(struct late_network *network, struct mock_link *link,
                                  const struct fuzz_reply *words)
{
    struct late_socket *socket = late_socket_of(network, link);
    for (int i = 1; i < words->count; i++) {
        if (i > 1) {
            late_send(network, link, (struct pairing){0});
        }

        const bool has_plus = words->texts[i][0] == '+';
        socket->channels = link->address >= LATE_SENTINEL ? socket->channels + 1 : 1;
        mock_reply(&network->mock, link, "[subscribe|%s%.*s|:%d]", has_plus ? "&" : "",
                   (int)words->lengths[i] - has_plus, words->texts[i] + has_plus, socket->channels);
    }
}

/* The library awaits none of these confirmations. */
static inline void late_unsubscribe(struct late_network *network, struct mock_link *link)
{
    struct late_socket *socket = late_socket_of(network, link);
    while (socket->channels > 0) {
        mock_reply(&network->mock, link, "[unsubscribe|channel|:%d]", --socket->channels);
        late_send(network, link, (struct pairing){0});
    }
}

/* A message about another master or key comes between the replies. */
static inline void late_publish(struct late_network *network, struct mock_link *link)
{
    if (link->address >= LATE_SENTINEL) {
        mock_reply(&network->mock, link, "[message|&switch-master|other s1 1 s2 1]");
    } else {
        mock_reply(&network->mock, link, "[message|dlock:%.16s|h other]", network->factory->id);
    }
    late_send(network, link, (struct pairing){0});
}

/* Writes the reply to a command of a call. False: it is no such command. */
static inline bool late_call_reply(struct late_servers *servers, struct mock_link *link,
                                   const struct fuzz_reply *words, char letter)
{
    struct mock *mock = &servers->network.mock;
    const int64_t stamp = servers->stamp;

    if (letter == 'a' && !servers->agrees) {
        mock_reply(mock, link, "[:0|:9000|:%" PRId64 "|:5|:%d|:0]", stamp, DLOCKI_LONG_LINE + 1);
    } else if (letter == 'a') {
        mock_reply(mock, link, ":%" PRId64, stamp);
    } else if (letter == 'T') {
        mock_reply(mock, link, "[%" PRId64 "|0]", stamp / LATE_STAMP_STEP);
    } else if (strchr("erb", letter) != NULL) {
        mock_reply(mock, link, ":%d", servers->agrees);
    } else if (letter == 't') {
        mock_reply(mock, link, ":%d", dice(2) * DLOCKI_LUA_TICKET_REMOVED);
    } else if (letter == 'W') {
        mock_reply(mock, link, ":%ld", strtol(words->texts[1], NULL, 10) - !servers->confirms);
    } else if (letter == 'i') {
        mock_reply(mock, link, "[:9000|:%" PRId64 "|:0|" LATE_OWNER "|]", stamp);
    } else if (letter == 's') {
        mock_reply(mock, link, "[x|k%" PRId64 "]", stamp);
    } else if (letter == 'c') {
        mock_reply(mock, link, "[9002 %" PRId64 " 0 1 %" PRId64 " 1 " LATE_OWNER " ]", stamp,
                   stamp);
    } else {
        return false;
    }
    return true;
}

/* Writes what the electors say. False: the command is no question for them. */
static inline bool late_electors_reply(struct late_servers *servers, struct mock_link *link,
                                       char letter)
{
    struct mock *mock = &servers->network.mock;
    const int ping_ms = servers->is_cut_off;   /* 0 = no pong is owed; 1 = since 1970 */

    if (letter == 'm') {
        mock_reply(mock, link,
                   "[name|main|ip|s0|port|6379|runid|0000000000000000|flags|master|config-epoch|1|"
                   "last-ok-ping-reply|%d|num-other-sentinels|2|quorum|2]",
                   servers->is_cut_off ? 86400000 : 0);
    } else if (letter == 'p') {
        mock_reply(mock, link, "[[last-ok-ping-reply|0]|[last-ok-ping-reply|0]]");
    } else if (letter == 'O') {
        mock_reply(mock, link, "b s1 master - %d 0 1 connected 1^c s2 master - %d 0 1 connected 2^",
                   ping_ms, ping_ms);
    } else {
        return false;
    }
    return true;
}

/* Writes the reply to a command about the connection or the server. */
static inline void late_other_reply(struct late_servers *servers, struct mock_link *link,
                                    const struct fuzz_reply *words, char letter)
{
    static const char *const fixed['z' + 1] = {
        ['L'] = "id=1 name=dlock:0000000000000001:h:1:job^",
        ['P'] = "+PONG",
        ['g'] = "[s0|6379]",
        ['h'] = "[shard]",
        ['u'] = "[__sentinel__:hello|:2]",
    };
    struct mock *mock = &servers->network.mock;
    const char *mode = strstr(servers->url, "cluster") != NULL ? "cluster" : "standalone";

    if (fuzz_word_is(words, 0, "SUBSCRIBE")) {
        late_subscribe(&servers->network, link, words);
    } else if (fuzz_word_is(words, 0, "CLUSTER")) {
        mock_reply(mock, link, "[[:0|:99|[s0|:6379|%040d|[]]]|[:100|:16383|[s1|:6379]]]", 0);
    } else if (letter == 'P' && late_socket_of(servers, link)->channels > 0) {
        mock_reply(mock, link, "[pong|]");
    } else if (letter == 'H') {
        mock_reply(mock, link, "[server|redis|mode|%s|role|master|modules|[]]", mode);
    } else if (letter == 'n' || letter == 'M') {
        mock_reply(mock, link, "%s%d%039d", letter == 'n' ? "run_id:" : "", link->address, 0);
    } else if (letter == 'I' || letter == 'w') {
        mock_reply(mock, link,
                   "run_id:%d%039d~uptime_in_seconds:9000~role:master~connected_slaves:%d~"
                   "%srepl_backlog_active:%d~",
                   link->address, 0, servers->replicas,
                   servers->replicas > 0 ? "slave0:ip=s2,state=online,offset=1,lag=0~" : "",
                   servers->replicas);
    } else {
        const char *value = fixed[(unsigned char)letter];
        mock_reply(mock, link, "%s", value != NULL ? value : "+OK");
    }
}

static void late_serve(struct mock *mock, struct mock_link *link, const struct fuzz_reply *words,
                       char letter)
{
    struct late_servers *servers = (struct late_servers *)(void *)mock;
    struct late_network *network = &servers->network;
    struct late_socket *socket = late_socket_of(network, link);

    socket->has_logged_in |= fuzz_word_is(words, 0, "AUTH");
    FUZZ_CHECK(socket->is_secure || network->factory->kernel->shake == NULL);
    FUZZ_CHECK(socket->has_logged_in || strchr(servers->url, '@') == NULL || letter == 'P');
    FUZZ_CHECK(socket->channels == 0 || strchr("SUP", letter) != NULL);

    if (socket->channels > 0 && dice_one_in(2)) {
        late_publish(network, link);
    }
    if (letter == 'U') {
        late_unsubscribe(network, link);
        return;
    }

    if (!late_call_reply(servers, link, words, letter) &&
        !late_electors_reply(servers, link, letter)) {
        late_other_reply(servers, link, words, letter);
    }
    late_send(network, link, (struct pairing){1, pairing_is_login(words)});
}

#endif /* FUZZ_LATE_SERVERS_H */
