/* A process whose hiredis is not the one that dlock was compiled for. */
#pragma once
#include "tests/unit/platform/other_hiredis.h"

#ifndef DLOCK_IMPLEMENTATION
#define DLOCK_IMPLEMENTATION
#include "dlock.h"
#endif

enum { OWN_PLACE = offsetof(redisReader, fn), WORD = sizeof(void *) };

static void use_other_hiredis(size_t place, size_t second_place)
{
    other_hiredis.is_other = true;
    other_hiredis.places[0] = place;
    other_hiredis.places[1] = second_place;
}

static int use_real_hiredis(void **state)
{
    (void)state;
    memset(&other_hiredis, 0, sizeof other_hiredis);
    return 0;
}

static void assert_refused_for_hiredis(void)
{
    dlock_error error;
    assert_null(dlock_open("unix:///unused.sock", NULL, &error));
    assert_int_equal(error.code, DLOCK_ARGUMENT);
    assert_non_null(strstr(error.text, "incompatible hiredis"));
    assert_int_equal(error.text[strlen(error.text) - 1], '.');

    assert_null(dlocki_plain("unix:///unused.sock", NULL, NULL));
    assert_int_equal(other_hiredis.unfreed, 0);
}

TEST(a_hiredis_with_a_larger_reader_is_refused, NULL, use_real_hiredis)
{
    use_other_hiredis(OWN_PLACE + WORD, OWN_PLACE + WORD);
    assert_refused_for_hiredis();
}

TEST(the_memory_after_a_smaller_reader_is_not_trusted, NULL, use_real_hiredis)
{
    use_other_hiredis(OWN_PLACE - 2 * WORD, OWN_PLACE);
    assert_refused_for_hiredis();
}

TEST(a_hiredis_without_memory_is_not_refused, NULL, use_real_hiredis)
{
    other_hiredis.has_no_memory = true;
    dlock_factory *factory = dlock_open("unix:///unused.sock", NULL, NULL);
    assert_non_null(factory);
    dlock_close(factory);
}

TEST(a_hiredis_that_gets_the_programs_own_sds_is_refused, NULL, use_real_hiredis)
{
    dlock_error error;
    other_hiredis.has_foreign_sds = true;
    assert_null(dlock_open("unix:///unused.sock", NULL, &error));
    assert_int_equal(error.code, DLOCK_ARGUMENT);
    assert_non_null(strstr(error.text, "sds"));
    assert_int_equal(error.text[strlen(error.text) - 1], '.');

    other_hiredis.cannot_grow = true;   /* without memory, an empty buffer proves nothing */
    dlock_factory *factory = dlock_open("unix:///unused.sock", NULL, NULL);
    assert_non_null(factory);
    dlock_close(factory);
}

TEST(a_connection_uses_no_reader_of_another_hiredis, NULL, use_real_hiredis)
{
    dlocki_reply reply;
    use_other_hiredis(OWN_PLACE + WORD, OWN_PLACE + WORD);
    assert_null(dlocki_reader_open(&reply));
    assert_int_equal(other_hiredis.unfreed, 0);
}
