#!/bin/sh
# Lets minutes pass for dlock in an instant. A test reads this file with "." after command.sh, and
# runs $later in place of $dlock.
# shellcheck disable=SC2154 # variables of the other files

# The offset is the size of a file. A timer that is already set still waits for the real time.
# ASan's allocator reads the clock, so these functions must not allocate or free, as dlsym does.
cat >"$work/later.c" <<'END'
#define _GNU_SOURCE
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/timerfd.h>
#include <unistd.h>

static time_t offset(void)
{
    struct stat file;
    return stat(OFFSET, &file) == 0 ? file.st_size : 0;
}

int clock_gettime(clockid_t clock, struct timespec *now)
{
    int result = (int)syscall(SYS_clock_gettime, clock, now);
    now->tv_sec += clock == CLOCK_BOOTTIME ? offset() : 0;
    return result;
}

int timerfd_settime(int fd, int flags, const struct itimerspec *when, struct itimerspec *old)
{
    struct itimerspec earlier = *when;
    time_t seconds = offset();
    earlier.it_value.tv_sec -= earlier.it_value.tv_sec > seconds ? seconds : 0;
    return (int)syscall(SYS_timerfd_settime, fd, flags, &earlier, old);
}
END
"${CC:-cc}" -shared -fPIC -DOFFSET="\"$work/offset\"" "$work/later.c" -o "$work/later.so"

later=$work/later
cat >"$later" <<END
#!/bin/sh
export LD_PRELOAD="$work/later.so" ASAN_OPTIONS="\${ASAN_OPTIONS:-}:verify_asan_link_order=0"
exec "$dlock" "\$@"
END
chmod +x "$later"

# passes SECONDS
passes() { truncate -s "+$1" "$work/offset"; }
