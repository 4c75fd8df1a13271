#include "stress/network/stage.h"

#include "dlock.h"
#include "stress/shared/workers/crew.h"
#include "stress/network/hosts.h"
#include "stress/shared/judge/picture.h"
#include "stress/shared/servers/disk_watch.h"
#include "stress/shared/servers/server.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

enum {
    PORT = 6379,
    ROLES_MAX = 16,
    FAULTS_ROOM = 64,
    NOTES_ROOM = 200000,   /* of each process                                   */
    HOLD_US = 2500,        /* for reading and writing                           */
    ROUGH_MS = 3000,       /* allowed besides where the network stays bad      */
    BACK_MS = 15000,       /* until a server that was started answers, at most  */
    PATIENCE_MS = 45000,   /* for an event that takes seconds on an idle machine */
    LOOK_MS = 50,
    QUEUE = 2,             /* connections that may wait, where it is short     */
    FILLERS = 5
};

static struct stage {
    const struct scene *scene;
    struct outcome *outcome;
    struct hosts hosts;
    struct server server;
    struct group group;
    struct disk_watch disk_watch;
    struct work work;
    struct crew crew;
    struct role roles[ROLES_MAX];
    int entered;
    int64_t began;                            /* microseconds */
    int64_t slack;
    struct fault_note faults[FAULTS_ROOM];    /* of any kind                  */
    struct fault_note cuts[FAULTS_ROOM];      /* those that let nothing pass  */
    struct fault_tape fault_tape;
    struct fault_tape cut_tape;
    int fillers[FILLERS];
} stage;

static void fail(const char *why)
{
    if (stage.outcome->why[0] == '\0') {
        snprintf(stage.outcome->why, sizeof stage.outcome->why, "%s", why);
    }
}

static bool goes_on(void)
{
    return stage.crew.interrupted == 0 && stage.outcome->why[0] == '\0' &&
           stage.crew.trouble_count == 0;
}

/* ------------------------------------------------------------------------------- processes */

static const char *usual_url(enum host host)
{
    static char url[NODES_URL_MAX];
    if (stage.group.members == NULL) {
        return SERVER_URL;
    }
    group_url(&stage.group, host, stage.outcome->is_control ? "?replicas=0" : "", url);
    return url;
}

/* In the new process. */
static bool take_role(int self, struct work *work)
{
    const struct role *role = &stage.roles[self];
    work->url = role->url != NULL ? role->url : usual_url(role->host);
    work->stay_ms = role->stay_ms;
    work->wait_ms = role->wait_ms;
    work->renews = role->renews;
    work->anew = role->anew;
    return host_enter(&stage.hosts, role->host);
}

void stage_enter(struct role role)
{
    if (goes_on() && stage.entered < ROLES_MAX) {
        stage.roles[stage.entered] = role;
        if (!crew_start(&stage.crew, stage.entered++)) {
            fail("no new process");
        }
    }
}

uint64_t stage_acquired(int hosts)
{
    uint64_t acquired = 0;
    for (int self = 0; self < stage.entered; self++) {
        if ((hosts & 1 << stage.roles[self].host) != 0) {
            acquired += atomic_load(&stage.work.witness->acquired[self]);
        }
    }
    return acquired;
}

static void count_acquired(void)
{
    atomic_store(&stage.outcome->acquired, stage_acquired(ALL_HOSTS));
}

static void watch_disk(void)
{
    const char *trouble = disk_watch_trouble(&stage.disk_watch, stage.server.socket, now_us());
    if (trouble != NULL) {
        fail(trouble);
    }
}

void stage_wait(int64_t span_ms)
{
    for (int64_t end = now_us() + span_ms * 1000; goes_on() && now_us() < end;) {
        crew_wait(&stage.crew.interrupted);
        crew_reap(&stage.crew, false);
        count_acquired();
        if (stage.group.members == NULL) {
            watch_disk();
        }
    }
}

bool stage_await_grant(int hosts, uint64_t before, int64_t limit_ms)
{
    int64_t end = now_us() + limit_ms * 1000;
    while (goes_on() && stage_acquired(hosts) <= before && now_us() < end) {
        stage_wait(LOOK_MS);
    }
    return stage_acquired(hosts) > before;
}

void stage_require_grant(int hosts, uint64_t before)
{
    if (!stage_await_grant(hosts, before, PATIENCE_MS) && goes_on()) {
        fail("no client acquired the lock from a working master");
    }
}

/* ------------------------------------------------------------------------------- faults */

struct orders *stage_orders(void)
{
    return stage.hosts.orders;
}

/* It lasts until stage_mend(). */
static void note_fault(struct fault_tape *tape, int process)
{
    uint32_t count = atomic_load(&tape->count);
    if (count < tape->room) {
        tape->notes[count] =
            (struct fault_note){.from = now_us(), .fault = FAULT_NETWORK, .process = process};
        atomic_store(&tape->count, count + 1);
    }
}

void stage_cut_off(enum host host)
{
    for (int self = 0; self < stage.entered; self++) {
        if (host != SERVER_HOST && stage.roles[self].host == host) {
            note_fault(&stage.fault_tape, self);
            note_fault(&stage.cut_tape, self);
        }
    }
    if (host == SERVER_HOST) {
        note_fault(&stage.fault_tape, -1);
        note_fault(&stage.cut_tape, -1);
    }
}

void stage_roughen(void)
{
    note_fault(&stage.fault_tape, -1);
    stage.slack = (stage.scene->expiry_ms + ROUGH_MS) * INT64_C(1000);
}

static void end_faults(struct fault_tape *tape, int64_t now)
{
    for (uint32_t i = 0; i < atomic_load(&tape->count); i++) {
        tape->notes[i].to = tape->notes[i].to == 0 ? now : tape->notes[i].to;
    }
}

void stage_mend(void)
{
    memset(stage.hosts.orders, 0, sizeof *stage.hosts.orders);
    host_plug(&stage.hosts, SERVER_HOST, true);
    end_faults(&stage.fault_tape, now_us());
    end_faults(&stage.cut_tape, now_us());
}

/* ------------------------------------------------------------------------------- the server */

void stage_unplug_server(void)
{
    struct cable *cable = &stage.hosts.orders->cables[SERVER_HOST];
    atomic_store(&cable->lose_sent, 100);
    atomic_store(&cable->lose_received, 100);
    host_plug(&stage.hosts, SERVER_HOST, false);
    stage_cut_off(SERVER_HOST);
}

/* With its host: nobody is told. */
void stage_crash_server(void)
{
    stage_unplug_server();
    server_crash(&stage.server);
}

void stage_start_server(void)
{
    int64_t end = now_us() + BACK_MS * INT64_C(1000);
    if (!server_begin(&stage.server)) {
        fail(stage.server.why);
    }
    while (goes_on() && !server_answers(&stage.server)) {
        crew_wait(&stage.crew.interrupted);
        if (server_ended(&stage.server) || now_us() > end) {
            fail("the server does not come back");
        }
    }
}

void stage_freeze_server(void)
{
    server_freeze(&stage.server);
    stage_cut_off(SERVER_HOST);
}

void stage_thaw_server(void)
{
    for (int i = 0; i < FILLERS; i++) {
        close(stage.fillers[i]);
    }
    server_thaw(&stage.server);
}

void stage_move_server(const char *address)
{
    if (!host_move(&stage.hosts, SERVER_HOST, address)) {
        fail("the server gets no other address");
    }
}

/* The setting is that of this process's network. */
void stage_shorten_queue(void)
{
    char text[16];
    int length = snprintf(text, sizeof text, "%d", QUEUE);
    int setting = open("/proc/sys/net/core/somaxconn", O_WRONLY | O_CLOEXEC);
    if (setting < 0 || write(setting, text, (size_t)length) != length) {
        fail("the server's queue cannot be made short");
    }
    close(setting);
    server_crash(&stage.server);
    stage_start_server();
}

/* Connections keep the network in which they began. */
void stage_fill_queue(void)
{
    struct sockaddr_in server = {.sin_family = AF_INET, .sin_port = htons(PORT)};
    inet_pton(AF_INET, SUBNET4 "1", &server.sin_addr);
    host_enter(&stage.hosts, HOST_C);
    for (int i = 0; i < FILLERS; i++) {
        stage.fillers[i] = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
        (void)!connect(stage.fillers[i], (struct sockaddr *)&server, sizeof server);
    }
    host_enter(&stage.hosts, SERVER_HOST);
}

/* The file stays the same one, for it is /etc/hosts from the first time on. */
void stage_name(const char *lines)
{
    static bool named;
    char path[SERVER_PATH_MAX + 8];
    snprintf(path, sizeof path, "%s/hosts", stage.server.directory);
    FILE *file = fopen(path, "w");
    bool written = file != NULL && fputs(lines, file) >= 0;
    if (file == NULL || fclose(file) != 0 || !written || (!named && !hosts_name(path))) {
        fail("the hosts get no /etc/hosts of their own");
    }
    named = true;
}

/* ------------------------------------------------------------------------ servers with replicas */

void stage_open_group(enum layout layout, bool is_control)
{
    stage.outcome->is_control = is_control;
    server_close(&stage.server);
    stage.work.prefix = GROUP_TAG "network";
    if (!group_open(&stage.group, &stage.hosts, layout)) {
        fail(stage.group.why);
    }
}

void stage_separate(enum host one, enum host other)
{
    atomic_fetch_or(&stage.hosts.orders->cables[one].cut_from, 1 << other);
    stage_cut_off(SERVER_HOST);
}

void stage_crash_master(void)
{
    stage_unplug_server();
    group_crash_master(&stage.group);
}

static void require(bool (*is_true)(struct group *group), const char *otherwise)
{
    int64_t end = now_us() + PATIENCE_MS * INT64_C(1000);
    while (goes_on() && !is_true(&stage.group)) {
        stage_wait(LOOK_MS);
        if (now_us() > end) {
            fail(otherwise);
        }
    }
}

void stage_await_replicas(void)
{
    require(group_is_replicated, "the replicas do not follow their master");
}

void stage_fail_over(void)
{
    require(group_hurry, "the far servers accept no shorter timeout");
    require(group_has_failed_over, "no replica was promoted");
    require(group_calm, "the far servers accept no longer timeout");
}

void stage_await_pings(void)
{
    require(group_master_awaits_pongs, "the old master does not ping the other masters");
}

void stage_time_out_master(void)
{
    require(group_master_has_timed_out, "the old master does not notice the partition");
}

void stage_inform_lone_sentinel(void)
{
    require(group_lone_sentinel_has_learned, "the near sentinel does not learn of the failover");
}

/* ------------------------------------------------------------------------------- the outcome */

/* The longest from a note of this kind to the next of that, less what the call was told to wait.
 * Who was told to end is not counted. */
static int64_t longest_call(int from, int to)
{
    int64_t longest = 0;
    for (int self = 0; self < stage.entered; self++) {
        const struct tape *tape = &stage.work.witness->tapes[self];
        int64_t told = to == NOTE_REFUSED ? stage.roles[self].wait_ms * 1000 : 0;
        int64_t began = INT64_MAX;
        for (uint32_t i = 0; i < atomic_load(&tape->count); i++) {
            const struct note *note = &tape->notes[i];
            began = note->kind == from ? note->at : began;
            int64_t took = note->kind == to && note->code != DLOCK_CANCELLED ? note->at - began : 0;
            longest = took - told > longest ? took - told : longest;
        }
    }
    return longest;
}

static void sum_up(const char *pictures, int64_t ended)
{
    struct witness *witness = stage.work.witness;
    struct outcome *outcome = stage.outcome;
    uint64_t ledgers[2] = {atomic_load(&witness->ledger[0]),
                           store_value(&witness->fenced_ledger[0])};
    struct history history = {.processes = stage.entered,
                              .keys = 1,
                              .began = stage.began,
                              .ended = ended,
                              .expiry_ms = stage.scene->expiry_ms,
                              .tapes = witness->tapes,
                              .faults = &stage.cut_tape,
                              .ledger = &ledgers[0],
                              .fenced_ledger = &ledgers[1]};
    bool judged = judge_idle(&history, stage.slack, &outcome->idleness);
    history.faults = &stage.fault_tape;
    if (!judged || !judge(&history, &outcome->verdict)) {
        fail("no verdict: no memory, or the tapes are not what they should be");
        return;
    }
    outcome->verdict.idleness = outcome->idleness;   /* for the picture */
    for (int i = 0; i < stage.crew.trouble_count; i++) {
        verdict_add(&outcome->verdict, &stage.crew.troubles[i]);
    }
    for (int self = 0; self < stage.entered; self++) {
        int64_t close_us = atomic_load(&witness->longest_close[self]);
        outcome->connections += atomic_load(&witness->connections[self]);
        outcome->longest_close =
            close_us > outcome->longest_close ? close_us : outcome->longest_close;
    }
    outcome->longest_overrun = longest_call(NOTE_ASKED, NOTE_REFUSED);
    outcome->longest_release = longest_call(NOTE_LEAVING, NOTE_LEFT);
    if (pictures != NULL) {
        char path[4096];
        snprintf(path, sizeof path, "%s/%s.svg", pictures, stage.scene->name);
        if (!picture_write(path, &history, &outcome->verdict)) {
            fail(strerror(errno));
        }
    }
}

static bool set_up(void)
{
    if (!hosts_open(&stage.hosts)) {
        fail(stage.hosts.why);
        return false;
    }
    stage.work = (struct work){.prefix = "network",
                               .processes = ROLES_MAX,
                               .keys = 1,
                               .expiry_ms = stage.scene->expiry_ms,
                               .hold_us = HOLD_US,
                               .plain = true,
                               .seed = (uint64_t)now_us(),
                               .witness = witness_open(ROLES_MAX, NOTES_ROOM)};
    stage.crew.work = &stage.work;
    stage.crew.enter = take_role;
    stage.fault_tape.notes = stage.faults;
    stage.fault_tape.room = FAULTS_ROOM;
    stage.cut_tape.notes = stage.cuts;
    stage.cut_tape.room = FAULTS_ROOM;
    if (stage.work.witness == NULL) {
        fail("no memory");
    } else if (!server_open_at(&stage.server, PORT)) {
        fail(stage.server.why);
    }
    return stage.outcome->why[0] == '\0';
}

void stage_play(const struct scene *scene, const char *pictures, struct outcome *outcome)
{
    stage.scene = scene;
    stage.outcome = outcome;
    if (set_up()) {
        stage.began = now_us();
        scene->play(scene);
        int64_t ended = now_us();
        stage_mend();
        crew_end(&stage.crew);
        count_acquired();
        sum_up(pictures, ended);
    }

    bool lacks_overlap = outcome->is_control && outcome->verdict.found[FINDING_OVERLAP] == 0;
    if (lacks_overlap && goes_on()) {
        fail("the control had no second holder, so its case proves nothing");
    }
    group_close(&stage.group);
    server_close(&stage.server);
}
