/* What the simulated servers have in common: how they read a request, and how bytes travel. */
#include <setjmp.h>
#include <stdarg.h>

#include "tests/harness/model/request.h"
#include "tests/harness/model/stream.h"

#include "tests/harness/test.h"

TEST(a_request_is_read_when_all_of_it_is_there)
{
    static const char text[] = "*3\r\n$3\r\nSET\r\n$0\r\n\r\n$12\r\n17 and\r\nmore\r\n*1\r\n";
    size_t whole = sizeof text - 1 - 4;
    struct request request;
    for (size_t count = 0; count < whole; count++) {
        assert_int_equal(request_read(&request, text, count), 0);
    }
    assert_int_equal(request_read(&request, text, sizeof text - 1), whole);
    assert_int_equal(request.count, 3);
    assert_true(word_is(&request, 0, "SET") && word_is(&request, 1, ""));
    assert_true(word_is(&request, 2, "17 and\r\nmore"));
    assert_false(word_is(&request, 0, "SE") || word_is(&request, 0, "SETS"));
    assert_false(word_is(&request, 3, ""));
    assert_int_equal(word_number(&request, 2), 17);
    assert_int_equal(word_number(&request, 3), 0);
}

TEST(what_is_no_request_is_refused)
{
    static const char *const texts[] = {"PING\r\n",
                                        "*0\r\n",
                                        "*21\r\n",
                                        "*\r\n",
                                        "*-1\r\n",
                                        "*1\n$4\r\nPING\r\n",
                                        "*1 \r\n$4\r\nPING\r\n",
                                        "*1\r\n:4\r\n",
                                        "*1\r\n$x\r\n",
                                        "*1\r\n$3\r\nPING\r\n",
                                        "*2\r\n$4\r\nPING\r\n*1\r\n"};
    struct request request;
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        if (request_read(&request, texts[i], strlen(texts[i])) != -1) {
            fail_msg("taken: %s", texts[i]);
        }
    }
}

TEST(bytes_arrive_in_order_and_when_they_are_due)
{
    static struct stream stream;
    stream_clear(&stream);
    assert_int_equal(stream_next(&stream, 0), STREAM_NEVER);
    assert_int_equal(stream_put(&stream, "abc", 3, 10), 3);
    assert_int_equal(stream_put(&stream, "de", 2, 5), 2);   /* behind them, so not before them */
    assert_int_equal(stream_put(&stream, "fgh", 3, 20), 3);
    assert_int_equal(stream_arrived(&stream, 9), 0);
    assert_int_equal(stream_arrived(&stream, 10), 5);
    assert_int_equal(stream_next(&stream, 4), 10);
    assert_int_equal(stream_next(&stream, 5), 20);
    stream_take(&stream, 4);
    assert_int_equal(stream_arrived(&stream, 20), 4);
    assert_int_equal(stream_last(&stream), 20);
    stream_cut(&stream, 19);
    assert_int_equal(stream_arrived(&stream, 20), 1);
    assert_memory_equal(stream.bytes + stream.from, "e", 1);
}

TEST(a_full_stream_takes_what_fits_and_goes_on_when_it_was_read)
{
    static struct stream stream;
    static char bytes[STREAM_ROOM];
    stream_clear(&stream);
    for (int i = 0; i < 2 * STREAM_MARKS; i++) {
        assert_int_equal(stream_put(&stream, "x", 1, i), 1);
    }
    assert_int_equal(stream_arrived(&stream, STREAM_MARKS - 2), STREAM_MARKS - 1);
    assert_int_equal(stream_put(&stream, bytes, sizeof bytes, 0), STREAM_ROOM - 2 * STREAM_MARKS);
    assert_int_equal(stream_put(&stream, bytes, 1, 0), 0);
    stream_take(&stream, 100);
    assert_int_equal(stream_put(&stream, bytes, sizeof bytes, 0), 100);
}

int main(void)
{
    return run_suite();
}
