/*
 * How long the turns of the agent's loop take: a member that pings this one waits for the end of
 * the turn under way. Costs three clock readings a turn.
 */
#ifndef SHOAL_LOOP_TURNS_H
#define SHOAL_LOOP_TURNS_H

#include <stdint.h>
#include <uv.h>

struct turns {
    uv_prepare_t prepare;
    uint64_t stalls_count; /* turns that took more than 200 ms of CPU time */
    uint64_t count;
    uint64_t began_ns, idle_ns, cpu_ns; /* at the beginning of the one under way */
    uint64_t window_ns;                 /* when the present half minute began */
    /* The longest of the present half minute and of the one before it: by the clock, in which a
     * busy machine's other programs count, and of this thread's processor time. */
    uint64_t longest_us[2], longest_cpu_us[2];
};

/* Before the loop runs. `prepare` is closed by the caller. */
void turns_open(struct turns *turns, uv_loop_t *loop);
/* Returns the CPU time that the calling thread has used. */
uint64_t turns_cpu_us(void);
/* Returns the CPU time that the current turn has used so far. */
uint64_t turns_current_cpu_us(const struct turns *turns);
/* Of the last 30 to 60 seconds. */
uint64_t turns_longest_us(const struct turns *turns);
uint64_t turns_longest_cpu_us(const struct turns *turns);

#endif
