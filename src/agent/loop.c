/* What every subsystem needs from the event loop: the clock, timers, and a way to mark work as
 * due. */
#include <stdlib.h>
#include <time.h>

#include "base/assert.h"
#include "base/memory.h"
#include "src/agent/agent_internal.h"

static uint64_t clock_us(clockid_t clock)
{
    struct timespec now;
    ASSERT(clock_gettime(clock, &now) == 0);
    return (uint64_t)now.tv_sec * 1000000 + (uint64_t)now.tv_nsec / 1000;
}

/* Offset from the boot clock to the core's wall time, or 0 unless that time is more reliable than
 * the system clock. Worker threads also read it. */
static _Atomic int64_t checked_base_ms;

/* If the system clock is this close to the core's time, it is used without correction. */
#define CLOCK_AGREES_MS 100

struct instant system_now(void)
{
    uint64_t boot_us = clock_us(CLOCK_BOOTTIME);
    return (struct instant){.boot_ms = boot_us / 1000,
                            .wall_ms = clock_us(CLOCK_REALTIME) / 1000,
                            .sub_us = (uint32_t)(boot_us % 1000)};
}

struct instant agent_now(void)
{
    struct instant now = system_now();
    int64_t base_ms = checked_base_ms;
    if (base_ms != 0 && llabs((int64_t)(now.wall_ms - now.boot_ms) - base_ms) > CLOCK_AGREES_MS)
        now.wall_ms = now.boot_ms + (uint64_t)base_ms;
    return now;
}

void agent_set_clock_base(int64_t base_ms)
{
    checked_base_ms = base_ms;
}

void agent_due(struct agent *agent, enum agent_work work)
{
    agent->due |= 1u << work;
}

void agent_stop(struct agent *agent)
{
    agent->closing = true;
    uv_stop(agent->loop);
}

void loop_timer_init(struct agent *agent, uv_timer_t *timer, void *data)
{
    ASSERT(uv_timer_init(agent->loop, timer) == 0);
    timer->data = data;
}

void agent_timer_init(struct agent *agent, uv_timer_t *timer)
{
    loop_timer_init(agent, timer, agent);
}

void loop_free_data(uv_handle_t *handle)
{
    mem_free(handle->data);
}

void loop_free_handle(uv_handle_t *handle)
{
    mem_free(handle);
}
