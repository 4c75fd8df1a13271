/* The server of these tests, in the scripted world. Unlike the model, it keeps no locks and
 * allocates nothing, so a test may set the clock to any value, and count allocations. */

static struct {
    int commands;
    int asks;              /* of them, for a lock                                      */
    int granted_after;     /* so many asks are told that somebody holds it             */
    int tickets;           /* asks that would line up                                  */
    int subscriptions;
    int extends;
    int releases;
    int tickets_back;      /* of the releases, with a ticket                           */
    int64_t px;            /* the last expiry that was asked for                       */
    const char *auth_says; /* instead of +OK                                           */
    const char *seen_says; /* to inspect; NULL: it is free                             */
    const char *break_says;
    const char *extend_says;
} earth;

static void grant(struct model_reply *to, const struct request *command)
{
    char text[128];
    bool script = command->count > 6;
    bool fenced = command->count < 11 || *command->words[10] != '0';
    int place = command->count > 8 && command->lengths[8] == 1;
    earth.px = word_number(command, script ? 7 : 5);
    earth.asks++;
    earth.tickets += place;
    if (earth.asks <= earth.granted_after) {
        (void)snprintf(text, sizeof text,
                       "*6\r\n:0\r\n:-1\r\n:1795398000123456\r\n:%d\r\n:%d\r\n:0\r\n", place,
                       place);
        reply_say(to, script ? text : "$-1\r\n");
    } else if (!script) {
        reply_say(to, "+OK\r\n");
    } else if (fenced) {
        (void)snprintf(text, sizeof text, ":%lld\r\n", (long long)FENCE);
        reply_say(to, text);
    } else {
        (void)snprintf(text, sizeof text, "*4\r\n:1\r\n:0\r\n:%lld\r\n:1795398000123456\r\n",
                       (long long)earth.px);
        reply_say(to, text);
    }
}

static void subscribe(struct model_reply *to, const struct request *command)
{
    char text[128];
    earth.subscriptions++;
    assert_int_equal(command->lengths[1], 22);
    (void)snprintf(text, sizeof text, "*3\r\n$9\r\nsubscribe\r\n$22\r\n%.22s\r\n:1\r\n",
                   command->words[1]);
    reply_say(to, text);
}

static const char *or_else(const char *says, const char *otherwise)
{
    return says != NULL ? says : otherwise;
}

/* What the server says to one command. */
static void answer(struct world *world, const struct fake_socket *socket,
                   const struct request *command)
{
    struct model_reply *to = &world->reply;
    earth.commands++;
    assert_true(earth.commands < 100000);   /* somebody asks without end */
    switch (request_kind(command)) {
    case DLOCKI_COMMAND_AUTH:
        reply_say(to, or_else(earth.auth_says, "+OK\r\n"));
        break;
    case DLOCKI_COMMAND_SUBSCRIBE:
        subscribe(to, command);
        break;
    case DLOCKI_COMMAND_PING:
        reply_say(to, socket->inbox ? "*2\r\n$4\r\npong\r\n$0\r\n\r\n" : "+PONG\r\n");
        break;
    case DLOCKI_COMMAND_SET:
    case DLOCKI_COMMAND_ASK:
        grant(to, command);
        break;
    case DLOCKI_COMMAND_EXTEND:
        earth.px = word_number(command, 4 + (int)word_number(command, 2));
        earth.extends++;
        reply_say(to, or_else(earth.extend_says, ":1\r\n"));
        break;
    case DLOCKI_COMMAND_RELEASE:
        earth.releases++;
        earth.tickets_back += command->count > 7;
        reply_say(to, ":1\r\n");
        break;
    case DLOCKI_COMMAND_INSPECT:
        reply_say(to, or_else(earth.seen_says, "*5\r\n:-2\r\n:0\r\n:0\r\n$0\r\n\r\n$0\r\n\r\n"));
        break;
    case DLOCKI_COMMAND_BREAK:
        reply_say(to, or_else(earth.break_says, ":0\r\n"));
        break;
    default:
        reply_say(to, "+OK\r\n");
        break;
    }
}

/* Calls that reach the network, or would. */
static int network_calls(void)
{
    return the_world.resolves + the_world.connects + the_world.sends + the_world.receives;
}

static void earth_begin(void)
{
    struct world *world = world_begin();
    memset(&earth, 0, sizeof earth);
    world->stand_in = answer;
    world->woken = true;   /* these tests call dlock_cancel themselves */
}

static dlock_factory *open_in_world(const char *url, const dlock_config *config)
{
    earth_begin();
    the_world.url = url;
    dlock_factory *factory = world_open(&the_world, config);
    assert_int_equal(network_calls(), 0);   /* to open reaches nobody */
    return factory;
}

static void close_world(dlock_factory *factory)
{
    loop_close(factory);
    assert_int_equal(the_world.open_wakes + the_world.open_sets + the_world.open_sockets, 0);
    assert_true(the_world.polled <= 3 * the_world.waits);   /* two connections and the waker */
}

static void check_holds_nothing(const dlock_lock *lock)
{
    assert_false(dlock_is_acquired(lock));
    assert_false(dlock_is_degraded(lock));
    assert_int_equal(dlock_remaining_ms(lock), 0);
    assert_int_equal(dlock_fence(lock), 0);
    assert_string_equal(dlock_owner(lock), "");
}

/* What a poll of dlock_fd would lead to: time passes until something is due. */
static void turn(dlock_factory *factory)
{
    int64_t next = dlocki_next_wake(factory);
    bool ready = false;
    int i;
    for (i = 0; i < the_world.socket_count; i++) {
        const struct fake_socket *socket = &the_world.sockets[i];
        ready = ready || (socket->open && socket_readable(&the_world, socket));
    }
    ready = ready || factory->node.link.state == DLOCKI_LINK_CONNECTING;
    ready = ready || factory->node.inbox.state == DLOCKI_LINK_CONNECTING;
    ready = ready || factory->callbacks.done.first != NULL || factory->callbacks.news.first != NULL;
    ready = ready || factory->handles.lost.first != NULL;
    if (!ready) {
        assert_true(next < DLOCKI_NEVER);   /* nothing will ever come */
        the_world.now = next > the_world.now ? next : the_world.now;
    }
    loop_process(factory);
}

#define TURN_UNTIL(factory, condition) \
    for (int turns_ = 0; !(condition); turns_++) { \
        assert_true(turns_ < 10000); \
        turn(factory); \
    }
