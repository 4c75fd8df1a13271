/* What the picture shows of dead holders, and of faults that hit one process. */
#include "stress/shared/judge/picture.h"
#include "stress/shared/program/program.h"
#include "tests/stress/paper.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* Draws what is on paper. The text is valid until the next call. */
static const char *draw(void)
{
    static char text[2000000];   /* the limit that picture.h promises */
    char path[] = "/tmp/dlock-picture-XXXXXX";
    int file = mkstemp(path);
    assert_true(picture_write(path, &paper.history, judged()));
    ssize_t length = read(file, text, sizeof text);
    close(file);
    unlink(path);
    assert_in_range(length, 1, sizeof text - 1);
    text[length] = '\0';
    return text;
}

static void kill_at(int process, int fault, int64_t at)
{
    write_note(process, NOTE_DIED, -1, at);
    write_fault(fault, process, at, at);
}

/* The width of the first remaining lease, in whole pixels; 0 if there is none. */
static long lease_width(const char *picture)
{
    const char *lease = strstr(picture, "class='lease'");
    return lease != NULL ? strtol(strchr(strstr(lease, " d='M"), 'h') + 1, NULL, 10) : 0;
}

/* The run lasts a second, and is 1280 pixels wide. */
TEST(test_a_lease_is_drawn_from_the_death_to_its_end)
{
    clear(2, 1);
    enter(0, 0, 10, 20, 300000, 1);
    write_note(0, NOTE_RENEWED, 0, 100000)->until = 500000;
    kill_at(0, FAULT_KILL_HOLDER, 250000);
    assert_int_equal(lease_width(draw()), 320);
    assert_non_null(strstr(draw(), ">remaining lease of a dead holder<"));
}

TEST(test_no_lease_remains_after_a_wait_a_release_or_its_end)
{
    clear(3, 1);
    write_note(0, NOTE_ASKED, 0, 10);
    kill_at(0, FAULT_KILL_WAITER, 100);
    hold(1, 10, 20, 30, 1);
    kill_at(1, FAULT_KILL_HOLDER, 200);
    enter(2, 0, 40, 50, 250, 2);
    kill_at(2, FAULT_KILL_HOLDER, 300);
    assert_null(strstr(draw(), "class='lease'"));
}

/* Too many holds for one panel. Process 7 and key 1 stay unused. */
static void write_busy_run(void)
{
    clear(PROCESSES, 2);
    for (int64_t i = 1; i < 5000; i++) {
        hold((int)(i % 7), i * 200 - 50, i * 200, i * 200 + 60, (uint64_t)i);
    }
}

TEST(test_a_long_run_shows_the_whole_lease_of_a_dead_holder)
{
    write_busy_run();
    enter(7, 1, 100000, 100010, 300000, 1);
    kill_at(7, FAULT_KILL_HOLDER, 100020);
    const char *picture = draw();
    assert_non_null(strstr(picture, "A fault: kill-holder, at 0.100 s, process 7"));
    assert_int_equal(lease_width(picture), 1280 * 2 / 3);
}

TEST(test_a_long_run_shows_a_fault_of_one_process)
{
    write_busy_run();
    write_fault(FAULT_PROXY_DELAY, 3, 100000, 110000);
    assert_non_null(strstr(draw(), "A fault: proxy-delay, at 0.100 s, process 3"));
}

TEST(test_a_kill_does_not_end_a_fault_of_the_proxy)
{
    clear(2, 1);
    kill_at(0, FAULT_KILL_WAITER, 200000);
    write_fault(FAULT_PROXY_DELAY, 0, 100000, 600000);
    assert_non_null(strstr(draw(), "width='640.0' height='22.0'"));
}

/* The width of the first red frame, in whole pixels. */
static long frame_width(const char *picture)
{
    const char *frame = strstr(picture, "fill='none' stroke='#d00000' stroke-width='3'");
    assert_non_null(frame);
    while (*frame != '<') {
        frame--;
    }
    return strtol(strstr(frame, "width='") + strlen("width='"), NULL, 10);
}

TEST(test_a_short_overlap_within_a_long_hold_is_wide_enough_to_see)
{
    for (int64_t length = 1; length <= 10000; length *= 10) {
        clear(2, 1);
        enter(0, 0, 10, 20, 500000, 1);
        leave(0, 0, 800000, 800005, DLOCK_LOST);
        hold(1, 30000, 37000, 37000 + length, 2);
        assert_in_range(frame_width(draw()), 120, 640);
    }
}

/* Process 0 learns at 5 ms that it has lost its lock. Process 1 gets the lock at 9 ms. */
static void write_lost_lock(void)
{
    clear(4, 1);
    enter(0, 0, 10, 20, 10 + EXPIRY, 1);
    leave(0, 0, 4000, 5000, DLOCK_LOST);
    hold(1, 8000, 9000, 9500, 2);
}

TEST(test_a_lost_lock_is_shown_with_its_lease_its_release_and_the_next_holder)
{
    write_lost_lock();
    const char *picture = draw();
    assert_non_null(strstr(picture, "The first violation: a lock was lost during its lease"));
    assert_non_null(strstr(picture, ">the release returned LOST, with 15.0 ms of the lease left<"));
    assert_non_null(strstr(picture, ">process 1 acquired the lock during that lease<"));
    assert_non_null(strstr(picture, ">process 1<"));
    assert_true(lease_width(picture) > 320);
    assert_null(strstr(picture, "dead holder"));
}

TEST(test_a_holder_after_the_lost_lease_is_not_named)
{
    clear(2, 1);
    enter(0, 0, 10, 20, 10 + EXPIRY, 1);
    leave(0, 0, 18000, 19000, DLOCK_LOST);
    hold(1, 19000, 21000, 22000, 2);
    assert_null(strstr(draw(), "acquired the lock during"));
}

TEST(test_two_holders_are_shown_rather_than_an_earlier_lost_lock)
{
    write_lost_lock();
    hold(2, 50000, 50010, 52000, 3);
    hold(3, 50000, 51000, 53000, 4);
    assert_non_null(strstr(draw(), "A violation: two processes held"));
}

/* The release of process 0 returns OK long after its lease, so the judge counts an overlap. */
TEST(test_an_overlap_of_two_valid_leases_is_preferred)
{
    clear(4, 1);
    hold(0, 10, 20, 40000, 1);
    hold(1, 30000, 30010, 31000, 2);
    assert_non_null(strstr(draw(), ">the later release of process 0 returned OK, so it still"));
    hold(2, 50000, 50010, 52000, 3);
    hold(3, 50000, 51000, 53000, 4);
    assert_non_null(strstr(draw(), "at 0.051 s, key 0, processes 2 and 3"));
    assert_null(strstr(draw(), "returned OK"));
}

static int count_in(const char *picture, const char *words)
{
    int count = 0;
    for (const char *at = picture; (at = strstr(at, words)) != NULL; at++) {
        count++;
    }
    return count;
}

TEST(test_a_good_run_gets_one_small_panel)
{
    write_busy_run();
    assert_non_null(strstr(draw(), ">The middle of the run, key 0<"));

    for (int64_t at = 100000; at < 900000; at += 100000) {
        write_fault(FAULT_STOP_SERVER, -1, at, at + 50000);
    }
    const char *picture = draw();
    assert_int_equal(count_in(picture, "class='title'"), 1);
    assert_in_range(strtol(strstr(picture, "height='") + strlen("height='"), NULL, 10), 300, 600);
}

TEST(test_a_lease_that_is_relied_on_for_too_long_is_shown_with_both_ends)
{
    clear(2, 1);
    enter(0, 0, 10, 20, 10 + EXPIRY, 1);
    struct note *note = write_note(0, NOTE_OVERLONG, 0, 500);
    note->until = 8010;
    note->after = 10 + EXPIRY;
    leave(0, 0, 1000, 1005, DLOCK_OK);

    const char *picture = draw();
    assert_non_null(strstr(picture, ">the lease may end here<"));
    assert_non_null(strstr(picture, ">the holder relies on it for 12.0 ms more<"));
    assert_non_null(strstr(picture, "class='end'"));
    assert_in_range(lease_width(picture), 640, 1100);
    assert_null(strstr(picture, "dead holder"));
}

static void share(int process, int64_t entered, int holders, int seat)
{
    enter(process, 0, entered - 5, entered, entered + EXPIRY / 2, 1);
    struct note *note = &paper.notes[process][1];
    note->holders = (int16_t)holders;
    note->seat = (int16_t)seat;
    leave(process, 0, 5000, 5005, DLOCK_OK);
}

TEST(test_sharers_do_not_look_like_holders_of_a_mutex)
{
    clear(4, 1);
    share(0, 1000, 2, 0);
    share(1, 1500, DLOCK_SHARED, -1);
    share(2, 2000, 2, 1);

    const char *picture = draw();
    assert_non_null(strstr(picture, "more holders than the limit"));
    assert_int_equal(count_in(picture, "class='shared'"), 3);
    assert_non_null(strstr(picture, ">seat 1, limit 2<"));
    assert_non_null(strstr(picture, ">reader<"));
    assert_non_null(strstr(picture, ">sharing<"));
}

TEST(test_a_fence_is_called_a_fence)
{
    clear(2, 1);
    enter(0, 0, 10, 20, 10 + EXPIRY, 77);
    struct note *note = write_note(0, NOTE_FENCED, 0, 500);
    note->code = 1;
    note->fence = 77;
    leave(0, 0, 1000, 1005, DLOCK_OK);
    assert_non_null(strstr(draw(), ">fence 77<"));

    clear(2, 1);
    hold(0, 10, 20, 1000, 77);
    hold(1, 1010, 1020, 2000, 76);
    assert_non_null(strstr(draw(), ">fences 77 and 76<"));
}

TEST(test_complaints_are_shown_escaped_and_wrapped)
{
    clear(2, 1);
    hold(0, 10, 20, 6000, 1);
    keep_complaints();
    complain("a <server> is gone");
    complain("%0150d %0150d", 1, 2);

    assert_non_null(strstr(draw(), ">a &#60;server&#62; is gone</text>"));
    assert_non_null(strstr(draw(), "00001</text>"));
    assert_non_null(strstr(draw(), "00002</text>"));

    hold(1, 4000, 5000, 7000, 2);   /* a violation has another layout */
    assert_non_null(strstr(draw(), " is gone</text>"));
}

int main(void)
{
    return run_suite();
}
