/* Multiplexes timers onto one uv_timer. A deadline is embedded in its owner and can be reset or
 * canceled at any time, even from a callback, so the owner can be freed immediately. */
#ifndef SHOAL_RUNTIME_COMMON_DEADLINE_H
#define SHOAL_RUNTIME_COMMON_DEADLINE_H

#include <stdint.h>

#include <bsd/sys/tree.h>
#include <uv.h>

struct deadline {
    RB_ENTRY(deadline) node;
    uint64_t at_ms; /* In uv_now() time. */
    uint64_t order; /* Orders deadlines with the same `at_ms`. */
    bool is_set;
    void (*expired)(void *user);
    void *user;
};

RB_HEAD(deadline_tree, deadline);

struct deadlines {
    uv_timer_t timer;
    struct deadline_tree tree;
    uint64_t order;
};

void deadlines_init(struct deadlines *deadlines, uv_loop_t *loop);
/* The event loop calls `on_closed` later, with `user` as the `data` of the handle. */
void deadlines_close(struct deadlines *deadlines, uv_close_cb on_closed, void *user);

void deadline_init(struct deadline *deadline, void (*expired)(void *user), void *user);
/* Schedules `deadline` for `delay_ms` from now, replacing any earlier setting. */
void deadline_set(struct deadlines *deadlines, struct deadline *deadline, uint64_t delay_ms);
void deadline_cancel(struct deadlines *deadlines, struct deadline *deadline);

#endif
