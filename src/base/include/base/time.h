/* Time types. The core receives the time with every event and never reads a clock. */
#ifndef SHOAL_BASE_TIME_H
#define SHOAL_BASE_TIME_H

#include <stdint.h>

/* Milliseconds since boot, including suspend (CLOCK_BOOTTIME). Used for durations and deadlines. */
typedef uint64_t boot_ms_t;
/* Milliseconds since the Unix epoch. It can jump, so use it only for hybrid logical clocks and
 * display. */
typedef uint64_t wall_ms_t;

struct instant {
    boot_ms_t boot_ms;
    wall_ms_t wall_ms;
    /* Microseconds past `boot_ms` (0 to 999, or 0 if unknown), for round-trip times. */
    uint32_t sub_us;
};

#define BOOT_MS_NEVER UINT64_MAX

#endif
