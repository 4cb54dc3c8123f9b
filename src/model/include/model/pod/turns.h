/* The pod annotations that say how long a pod keeps its devices while others wait for them
 * (proto/queue.md 5). */
#ifndef SHOAL_MODEL_POD_TURNS_H
#define SHOAL_MODEL_POD_TURNS_H

#include <stdint.h>

#define MODEL_ANNOTATION_TURN  "shoal.dev/turn-seconds"
#define MODEL_ANNOTATION_IDLE  "shoal.dev/idle-seconds"
#define MODEL_ANNOTATION_DRAIN "shoal.dev/drain-seconds"
/* A tenant sets these, so they bound how long it can keep a higher priority waiting. */
#define MODEL_TURN_S_MAX  300
#define MODEL_DRAIN_S_MAX 3600

/* Each is 0 if its annotation is absent. The last one is MODEL_ANNOTATION_IDLE_CONNECTION. */
struct model_turns {
    uint32_t turn_ms, idle_ms, drain_ms, silence_ms;
};

#endif
