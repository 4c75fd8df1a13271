/* Inspecting and breaking a lock. */

TEST(an_inspection_tells_what_stands_there)
{
    static const char owner[] = "dl1-0123456789abcdef0123456789abcdef";
    dlock_factory *factory = open_in_world(URL, NULL);
    dlock_error error;
    dlock_info info;
    memset(&info, 0x55, sizeof info);
    memset(&error, 0x55, sizeof error);
    assert_false(dlock_inspect(factory, "key", 0, &info, &error));   /* it is free */
    assert_int_equal(error.code, DLOCK_OK);
    assert_string_equal(error.text, "");
    assert_false(info.held || info.foreign);
    assert_int_equal(info.remaining_ms, 0);
    assert_int_equal(info.fence, 0);
    assert_int_equal(info.waiters, 0);
    assert_string_equal(info.owner, "");
    earth.seen_says = "*5\r\n:7000\r\n:77\r\n:3\r\n$36\r\n"
                      "dl1-0123456789abcdef0123456789abcdef\r\n$4\r\nhost\r\n";
    assert_true(dlock_inspect(factory, "keys", 3, &info, &error));
    assert_int_equal(error.code, DLOCK_OK);
    assert_true(info.held);
    assert_false(info.foreign);
    assert_int_equal(info.remaining_ms, 7000);
    assert_int_equal(info.fence, 77);
    assert_int_equal(info.waiters, 3);
    assert_string_equal(info.owner, owner);
    assert_string_equal(info.label, "host");
    earth.seen_says = "*5\r\n:-1\r\n:0\r\n:0\r\n$6\r\na\x1b\xff\x7f c\r\n$2\r\n\x1b[\r\n";
    assert_true(dlock_inspect(factory, "key", 0, &info, NULL));
    assert_true(info.held && info.foreign);
    assert_int_equal(info.remaining_ms, -1);
    assert_string_equal(info.owner, "a??? c");
    assert_string_equal(info.label, "?[");
    assert_true(dlock_inspect(factory, "key", 0, NULL, NULL));
    close_world(factory);
}

TEST(a_break_says_whether_there_was_something_to_take)
{
    dlock_factory *factory = open_in_world(URL, NULL);
    dlock_error error;
    assert_false(dlock_break(factory, "key", 0, &error));
    assert_int_equal(error.code, DLOCK_OK);
    earth.break_says = ":1\r\n";
    assert_true(dlock_break(factory, "key", 0, &error));
    assert_int_equal(error.code, DLOCK_OK);
    earth.break_says = ":5\r\n";
    assert_true(dlock_break(factory, "keys", 3, NULL));
    earth.break_says = "*3\r\n:1\r\n$0\r\n\r\n:1\r\n";   /* only the command asks for the holder */
    assert_false(dlock_break(factory, "key", 0, &error));
    assert_int_equal(error.code, DLOCK_PROTOCOL);
    earth.break_says = "-NOPERM x\r\n";
    assert_false(dlock_break(factory, "key", 0, &error));
    assert_int_equal(error.code, DLOCK_REFUSED);
    check_text(error.text, __FILE__, __LINE__);
    close_world(factory);
    factory = open_in_world(URL, NULL);
    the_world.address_count = 0;
    assert_false(dlock_break(factory, "key", 0, &error));
    assert_int_equal(error.code, DLOCK_UNREACHABLE);
    assert_false(dlock_inspect(factory, "key", 0, NULL, &error));
    assert_int_equal(error.code, DLOCK_UNREACHABLE);
    close_world(factory);
}
