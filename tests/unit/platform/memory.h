/* Wiping, atomics, and the page that detects fork(). */

TEST(wiping_clears_what_it_is_told_to_and_nothing_else)
{
    static unsigned char bytes[64];
    size_t from;
    size_t size;
    for (from = 0; from < 8; from++) {
        for (size = 0; size <= sizeof bytes - from; size++) {
            size_t i;
            memset(bytes, 0xa5, sizeof bytes);
            dlocki_wipe(bytes + from, size);
            for (i = 0; i < sizeof bytes; i++) {
                assert_int_equal(bytes[i], i >= from && i < from + size ? 0 : 0xa5);
            }
        }
    }
}

TEST(a_swap_happens_only_from_what_was_expected)
{
    int value = DLOCKI_CLAIM_FREE;
    assert_true(dlocki_swap(&value, DLOCKI_CLAIM_FREE, DLOCKI_CLAIM_FIRM));
    assert_int_equal(dlocki_load(&value), DLOCKI_CLAIM_FIRM);
    assert_false(dlocki_swap(&value, DLOCKI_CLAIM_FREE, DLOCKI_CLAIM_CANCELLABLE));
    assert_int_equal(dlocki_load(&value), DLOCKI_CLAIM_FIRM);
    dlocki_store(&value, DLOCKI_CLAIM_CANCELLABLE);
    assert_true(dlocki_swap(&value, DLOCKI_CLAIM_CANCELLABLE, DLOCKI_CLAIM_CANCELLED));
    assert_int_equal(value, DLOCKI_CLAIM_CANCELLED);
}

/* ---------------------------------------------------------------- a page that no child inherits */

static int look_at_the_mark(void *argument)
{
    const int *mark = (const int *)argument;
    child_check(*mark == 0);
    pid_t pid = fork();
    if (pid == 0) {
        _exit(*mark);
    }
    int status = 1;
    child_check(waitpid(pid, &status, 0) == pid && status == 0);
    return 0;
}

TEST(a_mark_is_one_here_and_zero_in_all_who_descend_from_us)
{
    const int *mark = dlocki_mark_open();
    if (mark == NULL) {
        print_message("             not tried: this kernel wipes no pages\n");
        return;
    }
    assert_int_equal(*mark, 1);
    for (int i = 0; i < 2; i++) {
        assert_int_equal(child_wait(child_start(look_at_the_mark, (void *)(uintptr_t)mark)), 0);
        assert_int_equal(*mark, 1);
    }
    dlocki_mark_close(mark);
}

/* Kilobytes of this process that the kernel would wipe in a child. */
static long wiped_on_fork(void)
{
    FILE *file = fopen("/proc/self/smaps", "r");
    char line[512];
    long size = 0;
    long sum = 0;
    assert_non_null(file);
    while (fgets(line, sizeof line, file) != NULL) {
        (void)sscanf(line, "Size: %ld kB", &size);
        sum += begins_with(line, "VmFlags:") && strstr(line, " wf") != NULL ? size : 0;
    }
    assert_int_equal(fclose(file), 0);
    return sum;
}

/* The first factory of a process maps a page for the gates, which are never freed. */
static int pages_after_a_first_factory(void)
{
    dlock_close(open_factory("unix:///nowhere/redis.sock", NULL));
    return fake_call.pages;
}

TEST(a_thousand_factories_leave_no_page_behind)
{
    int pages = pages_after_a_first_factory();
    long before = wiped_on_fork();
    for (int i = 0; i < 1000; i++) {
        dlock_factory *factory = open_factory(MISSING_SOCKET_URL, NULL);
        if (i == 0 && factory->life->mark != NULL) {
            assert_int_equal(wiped_on_fork(), before + sysconf(_SC_PAGESIZE) / 1024);
        }
        assert_null(dlock_open("http://nonsense", NULL, NULL));
        dlock_close(factory);
    }
    assert_int_equal(wiped_on_fork(), before);
    assert_int_equal(fake_call.pages, pages);
}

/* Then a factory knows its process by the number. */
TEST(a_kernel_that_wipes_no_pages_is_not_left_with_one)
{
    source *const each[] = {&fake_call.mmap, &fake_call.posix_madvise, &fake_call.posix_madvise};
    const long answers[] = {-ENOMEM, -EINVAL, 0};   /* 0: qemu-user accepts any advice */
    for (size_t i = 0; i < COUNT(each); i++) {
        int pages = pages_after_a_first_factory();
        dlock_factory *factory;
        *each[i] = (source)GIVES(answers[i]);
        assert_null(dlocki_mark_open());
        assert_int_equal(fake_call.pages, pages);
        factory = open_factory(MISSING_SOCKET_URL, NULL);
        each[i]->count = 0;
        assert_int_equal(child_wait(child_start(use_the_parents_factory, factory)), 0);
        assert_true(dlock_fd(factory) >= 0);
        dlock_close(factory);
        assert_int_equal(fake_call.pages, pages);
    }
}
