/* Measures how long event loop iterations take, because a long one delays the response to a peer's
 * ping. Costs three clock reads per iteration. */
#ifndef SHOAL_AGENT_LOOP_STATS_H
#define SHOAL_AGENT_LOOP_STATS_H

#include <stdint.h>
#include <uv.h>

struct iterations {
    uv_prepare_t prepare;
    uint64_t stalls_count; /* Iterations that took more than 200 ms of CPU time. */
    uint64_t count;
    uint64_t began_ns, idle_ns, cpu_ns; /* At the start of the current iteration. */
    uint64_t window_ns;                 /* Start of the current 30-second window. */
    /* The longest iteration in the current and previous windows, in elapsed time (which other
     * processes affect) and in this thread's CPU time. */
    uint64_t longest_us[2], longest_cpu_us[2];
};

/* Call it before the loop runs. The caller closes `prepare`. */
void iterations_open(struct iterations *iterations, uv_loop_t *loop);
/* Returns the CPU time that the calling thread has used. */
uint64_t iterations_cpu_us(void);
/* Returns true if the current iteration has used so much CPU time that other work should wait for
 * the next one (docs/adr/0059). */
bool iterations_is_busy(const struct iterations *iterations);
/* Both return the maximum over the last 30 to 60 seconds. */
uint64_t iterations_longest_us(const struct iterations *iterations);
uint64_t iterations_longest_cpu_us(const struct iterations *iterations);

#endif
