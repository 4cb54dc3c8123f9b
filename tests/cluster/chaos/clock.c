/* Gives each node of the chaos test its own wall clock. The test links this file into a copy of the
 * binary with --wrap=clock_gettime and --wrap=time, so the product has no hook for it. The offset
 * is a signed 64-bit number of seconds in a file that the test rewrites while the agent runs. */
#include <fcntl.h>
#include <stdint.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

#define OFFSET_PATH "/etc/shoal/clock-offset"

int __real_clock_gettime(clockid_t clock, struct timespec *ret_now);
int __wrap_clock_gettime(clockid_t clock, struct timespec *ret_now);
time_t __wrap_time(time_t *ret_now);

static const int64_t no_offset_s = 0;
static const volatile int64_t *offset_s = &no_offset_s;

/* Maps the file before main(), because some processes later lose access to the file system. */
__attribute__((constructor)) static void map_offset(void)
{
    int fd = open(OFFSET_PATH, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return;
    void *mapping = mmap(NULL, sizeof(*offset_s), PROT_READ, MAP_SHARED, fd, 0);
    if (mapping != MAP_FAILED)
        offset_s = mapping;
    close(fd);
}

int __wrap_clock_gettime(clockid_t clock, struct timespec *ret_now)
{
    int result = __real_clock_gettime(clock, ret_now);
    if (result == 0 && (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE))
        ret_now->tv_sec += *offset_s;
    return result;
}

time_t __wrap_time(time_t *ret_now)
{
    struct timespec now = {0};
    (void)__wrap_clock_gettime(CLOCK_REALTIME, &now);
    if (ret_now != NULL)
        *ret_now = now.tv_sec;
    return now.tv_sec;
}
