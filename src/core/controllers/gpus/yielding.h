/* What a workload with devices knows about sharing them (proto/queue.md 5). */
#ifndef SHOAL_CONTROLLERS_GPUS_YIELDING_H
#define SHOAL_CONTROLLERS_GPUS_YIELDING_H

#include <stdint.h>

#include "base/time.h"
#include "model/pod/turns.h"

/* When a pod gives up its resources for another one. */
enum yield_time { YIELD_NOW, YIELD_AFTER_TURN, YIELD_WHEN_IDLE, YIELD_NEVER };

/* The pod that keeps a workload waiting, as of the last search for victims. */
struct yield_obstacle {
    enum yield_time time; /* YIELD_NOW if there is none. */
    uint8_t workload_uid[16];
    wall_ms_t turn_end_wall_ms;
};

/* A *model* requests devices, and an autoscaler scales it to zero and back on requests. */
struct yielding {
    struct model_turns settings; /* The settings of the current template. */
    bool is_model;
    bool hands_over; /* It is a model, or has devices and the strategy Recreate. */
    /* A local pod has yielded its devices, and the replica count has not been lowered yet. */
    bool has_yielded;
    bool has_pod; /* A pod has a node, but may not have started. */
    /* The highest `short_turns` in any of its assignments so far. Each doubles the turn of a Job's
     * pod. */
    uint32_t short_turns;
    uint64_t turns_hash;         /* Changes with the `turn` of its pods. */
    wall_ms_t requested_wall_ms; /* Since when requests have waited for its first pod; or 0. */
    /* The same for the requests at this node, and when they were last reported. */
    wall_ms_t waiting_wall_ms;
    boot_ms_t reported_boot_ms;
    struct yield_obstacle obstacle;
};

/* Returns true for a model that has neither a pod nor a request. It displaces nothing. */
static inline bool yielding_is_unused(const struct yielding *yielding)
{
    return yielding->is_model && !yielding->has_pod && yielding->requested_wall_ms == 0;
}

#endif
