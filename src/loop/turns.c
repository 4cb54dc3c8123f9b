#include "turns.h"

#include <time.h>

#include "base/assert.h"

#define WINDOW_NS UINT64_C(30000000000)
/* No input may keep the loop busy for longer, or peers would begin to suspect this node. */
#define STALL_CPU_US 200000

static uint64_t cpu_ns(void)
{
    struct timespec time;
    ASSERT(clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time) == 0);
    return (uint64_t)time.tv_sec * 1000000000 + (uint64_t)time.tv_nsec;
}

uint64_t turns_cpu_us(void)
{
    return cpu_ns() / 1000;
}

static uint64_t larger(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

static void note(struct turns *turns, uint64_t now_ns, uint64_t busy_us, uint64_t cpu_us)
{
    if (now_ns - turns->window_ns > WINDOW_NS) {
        turns->window_ns = now_ns;
        turns->longest_us[1] = turns->longest_us[0];
        turns->longest_cpu_us[1] = turns->longest_cpu_us[0];
        turns->longest_us[0] = turns->longest_cpu_us[0] = 0;
    }
    turns->stalls_count += cpu_us > STALL_CPU_US;
    turns->longest_us[0] = larger(turns->longest_us[0], busy_us);
    turns->longest_cpu_us[0] = larger(turns->longest_cpu_us[0], cpu_us);
}

uint64_t turns_current_cpu_us(const struct turns *turns)
{
    return turns->count > 0 ? (cpu_ns() - turns->cpu_ns) / 1000 : 0;
}

uint64_t turns_longest_us(const struct turns *turns)
{
    return larger(turns->longest_us[0], turns->longest_us[1]);
}

uint64_t turns_longest_cpu_us(const struct turns *turns)
{
    return larger(turns->longest_cpu_us[0], turns->longest_cpu_us[1]);
}

/* libuv calls this before it polls. All callbacks since the previous call form one iteration. */
static void on_prepare(uv_prepare_t *prepare)
{
    struct turns *turns = prepare->data;
    uint64_t now_ns = uv_hrtime(), idle_ns = uv_metrics_idle_time(prepare->loop),
             now_cpu = cpu_ns();
    uint64_t waited_ns = idle_ns - turns->idle_ns;
    uint64_t took_ns = now_ns - turns->began_ns;
    uint64_t busy_us = took_ns > waited_ns ? (took_ns - waited_ns) / 1000 : 0;
    uint64_t cpu_us = (now_cpu - turns->cpu_ns) / 1000;
    if (turns->count++ > 0)
        note(turns, now_ns, busy_us, cpu_us);
    turns->began_ns = now_ns;
    turns->idle_ns = idle_ns;
    turns->cpu_ns = now_cpu;
}

void turns_open(struct turns *turns, uv_loop_t *loop)
{
    ASSERT(uv_loop_configure(loop, UV_METRICS_IDLE_TIME) == 0);
    ASSERT(uv_prepare_init(loop, &turns->prepare) == 0);
    turns->prepare.data = turns;
    ASSERT(uv_prepare_start(&turns->prepare, on_prepare) == 0);
    uv_unref((uv_handle_t *)&turns->prepare);
}
