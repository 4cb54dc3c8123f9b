/* Computes container restart delays as Kubernetes does. The first restart is immediate, and later
 * delays double from `initial_ms` to `max_ms`. Running for `reset_ms` resets the delay. */
#ifndef SHOAL_RUNTIME_POLICY_RESTART_BACKOFF_H
#define SHOAL_RUNTIME_POLICY_RESTART_BACKOFF_H

#include <stdint.h>

struct backoff_limits {
    uint32_t initial_ms;
    uint32_t max_ms;
    uint32_t reset_ms;
};

/* `next_ms` is the next restart delay: 0 at first, then between `initial_ms` and `max_ms`. */
struct backoff {
    uint32_t next_ms;
};

/* Returns the restart delay for a container that ran for `ran_ms` (0 if it failed to start). */
uint32_t backoff_after(struct backoff *backoff, const struct backoff_limits *limits,
                       uint64_t ran_ms);

#endif
