/* Lets a test pass time without waiting for it. A program that depends on `fake_clock_dep` replaces
 * the C library's clock, so libuv and Shoal see the same time.
 *
 * The clock still runs. To test a timeout, configure one that no machine is slow enough to reach,
 * and advance the clock past it. The kernel's time does not change: file times, socket options and
 * other processes are not affected. Check cannot report a test that lasts over 35 minutes on this
 * clock. */
#pragma once

#include <stdint.h>

/* Advances the monotonic, boot and wall clocks. A loop notices at its next iteration, or in
 * uv_update_time(). */
void fake_clock_advance_ms(uint64_t duration_ms);

/* From now on, usleep(), nanosleep() and poll() without descriptors advance the clock and return
 * immediately. Do not use this if a sleep waits for another thread or process. */
void fake_clock_skip_sleeps(void);

/* From now on, a loop without events advances the clock to its next timer. Do not use this if
 * events come from another thread or process, because their timeouts would expire first. */
void fake_clock_skip_idle_time(void);
