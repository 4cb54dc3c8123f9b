#include "src/agent/loop_stats.h"

#include <time.h>

#include "base/assert.h"
#include "base/minmax.h"
#include "os/clock.h"

#define WINDOW_NS UINT64_C(30000000000)
/* CPU time above which an iteration is a stall, which could make peers suspect this node. */
#define STALL_CPU_US 200000
#define BUSY_CPU_US  20000

uint64_t iterations_cpu_us(void)
{
    return clock_ns(CLOCK_THREAD_CPUTIME_ID) / 1000;
}

static void note(struct iterations *iterations, uint64_t now_ns, uint64_t busy_us, uint64_t cpu_us)
{
    if (now_ns - iterations->window_ns > WINDOW_NS) {
        iterations->window_ns = now_ns;
        iterations->longest_us[1] = iterations->longest_us[0];
        iterations->longest_cpu_us[1] = iterations->longest_cpu_us[0];
        iterations->longest_us[0] = iterations->longest_cpu_us[0] = 0;
    }
    iterations->stalls_count += cpu_us > STALL_CPU_US;
    iterations->longest_us[0] = max_u64(iterations->longest_us[0], busy_us);
    iterations->longest_cpu_us[0] = max_u64(iterations->longest_cpu_us[0], cpu_us);
}

static uint64_t current_cpu_us(const struct iterations *iterations)
{
    return iterations->count > 0 ? (clock_ns(CLOCK_THREAD_CPUTIME_ID) - iterations->cpu_ns) / 1000
                                 : 0;
}

bool iterations_is_busy(const struct iterations *iterations)
{
    /* Reading the CPU time is a system call, and reading the elapsed time is not. */
    return (uv_hrtime() - iterations->began_ns) / 1000 > BUSY_CPU_US &&
           current_cpu_us(iterations) > BUSY_CPU_US;
}

uint64_t iterations_longest_us(const struct iterations *iterations)
{
    return max_u64(iterations->longest_us[0], iterations->longest_us[1]);
}

uint64_t iterations_longest_cpu_us(const struct iterations *iterations)
{
    return max_u64(iterations->longest_cpu_us[0], iterations->longest_cpu_us[1]);
}

/* libuv calls this before it polls. All callbacks since the previous call form one iteration. */
static void on_prepare(uv_prepare_t *prepare)
{
    struct iterations *iterations = prepare->data;
    uint64_t now_ns = uv_hrtime(), idle_ns = uv_metrics_idle_time(prepare->loop),
             now_cpu = clock_ns(CLOCK_THREAD_CPUTIME_ID);
    uint64_t waited_ns = idle_ns - iterations->idle_ns;
    uint64_t took_ns = now_ns - iterations->began_ns;
    uint64_t busy_us = took_ns > waited_ns ? (took_ns - waited_ns) / 1000 : 0;
    uint64_t cpu_us = (now_cpu - iterations->cpu_ns) / 1000;
    if (iterations->count++ > 0)
        note(iterations, now_ns, busy_us, cpu_us);
    iterations->began_ns = now_ns;
    iterations->idle_ns = idle_ns;
    iterations->cpu_ns = now_cpu;
}

void iterations_open(struct iterations *iterations, uv_loop_t *loop)
{
    ASSERT(uv_loop_configure(loop, UV_METRICS_IDLE_TIME) == 0);
    ASSERT(uv_prepare_init(loop, &iterations->prepare) == 0);
    iterations->prepare.data = iterations;
    ASSERT(uv_prepare_start(&iterations->prepare, on_prepare) == 0);
    uv_unref((uv_handle_t *)&iterations->prepare);
}
