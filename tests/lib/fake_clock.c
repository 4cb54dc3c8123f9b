/* These definitions take precedence over the C library's, in static and in shared libraries. The
 * linker's --wrap would not reach a shared libuv. */
#include "tests/lib/fake_clock.h"

#include <poll.h>
#include <signal.h>
#include <stdatomic.h>
#include <sys/epoll.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#define MS_NS     INT64_C(1000000)
#define SECOND_NS INT64_C(1000000000)

static _Atomic int64_t offset_ns;
static atomic_bool skips_sleeps, skips_idle_time;

void fake_clock_advance_ms(uint64_t duration_ms)
{
    offset_ns += (int64_t)duration_ms * MS_NS;
}

void fake_clock_skip_sleeps(void)
{
    skips_sleeps = true;
}

void fake_clock_skip_idle_time(void)
{
    skips_idle_time = true;
}

static struct timespec timespec_of(int64_t time_ns)
{
    return (struct timespec){time_ns / SECOND_NS, time_ns % SECOND_NS};
}

int clock_gettime(clockid_t clock, struct timespec *ret_now)
{
    const bool is_cpu_time =
        clock < 0 || clock == CLOCK_PROCESS_CPUTIME_ID || clock == CLOCK_THREAD_CPUTIME_ID;
    if (syscall(SYS_clock_gettime, clock, ret_now) < 0)
        return -1;
    if (!is_cpu_time)
        *ret_now = timespec_of(ret_now->tv_sec * SECOND_NS + ret_now->tv_nsec + offset_ns);
    return 0;
}

int nanosleep(const struct timespec *duration, struct timespec *ret_left)
{
    if (!skips_sleeps)
        return (int)syscall(SYS_clock_nanosleep, CLOCK_MONOTONIC, 0, duration, ret_left);
    offset_ns += duration->tv_sec * SECOND_NS + duration->tv_nsec;
    return 0;
}

int usleep(useconds_t duration_us)
{
    const struct timespec duration = timespec_of((int64_t)duration_us * 1000);
    return nanosleep(&duration, NULL);
}

int poll(struct pollfd *polled, nfds_t count, int timeout_ms)
{
    const struct timespec timeout = timespec_of(timeout_ms * MS_NS);
    if (count == 0 && timeout_ms > 0)
        return nanosleep(&timeout, NULL);
    return ppoll(polled, count, timeout_ms < 0 ? NULL : &timeout, NULL);
}

int epoll_pwait(int fd, struct epoll_event *events, int events_max, int timeout_ms,
                const sigset_t *mask)
{
    const bool skips = skips_idle_time && timeout_ms > 0;
    const int count = (int)syscall(SYS_epoll_pwait, fd, events, events_max, skips ? 0 : timeout_ms,
                                   mask, (size_t)(_NSIG / 8));
    if (skips && count == 0)
        offset_ns += timeout_ms * MS_NS;
    return count;
}

int epoll_wait(int fd, struct epoll_event *events, int events_max, int timeout_ms)
{
    return epoll_pwait(fd, events, events_max, timeout_ms, NULL);
}
