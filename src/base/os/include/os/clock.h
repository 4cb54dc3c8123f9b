/* Reads the system clocks. See clock_gettime(2). */
#ifndef SHOAL_OS_CLOCK_H
#define SHOAL_OS_CLOCK_H

#include <time.h>

#include "base/assert.h"
#include "base/time.h"

static inline struct timespec clock_read(clockid_t clock)
{
    struct timespec now;
    int result = clock_gettime(clock, &now);
    ASSERT(result == 0);
    return now;
}

static inline uint64_t clock_ns(clockid_t clock)
{
    struct timespec now = clock_read(clock);
    return (uint64_t)now.tv_sec * 1000000000 + (uint64_t)now.tv_nsec;
}

static inline uint64_t clock_ms(clockid_t clock)
{
    struct timespec now = clock_read(clock);
    return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

static inline wall_ms_t wall_now_ms(void)
{
    return clock_ms(CLOCK_REALTIME);
}

static inline uint64_t monotonic_ms(void)
{
    return clock_ms(CLOCK_MONOTONIC);
}

#endif
