/* Progressive canary releases. The Ingress lists the steps, and a controller records the current
 * step in a CanaryProgress owned by the Ingress. Each proxy reads both objects. */
#ifndef SHOAL_MODEL_OBJECT_CANARY_H
#define SHOAL_MODEL_OBJECT_CANARY_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/error.h"
#include "model/kind.h"

/* Annotation with a canary's steps as WEIGHT:PAUSE, such as "5:10m, 25:30m, 100". */
#define MODEL_ANNOTATION_CANARY_STEPS "shoal.dev/canary-steps"
/* Maximum steps; enough to reach a weight of 100 in increments of 5. */
#define MODEL_CANARY_STEPS_MAX 20

/* Invariant: weights increase, and only the last step has no pause. */
struct model_canary_steps {
    struct model_canary_step {
        uint32_t weight;
        uint64_t pause_ms;
    } items[MODEL_CANARY_STEPS_MAX];
    size_t count; /* 0 if the canary has a fixed weight. */
};

/* Parses the annotation. Fails with ERROR_INVALID, whose message describes the expected format. */
int model_canary_steps_parse(const char *text, uint32_t weight_total,
                             struct model_canary_steps *ret_steps, struct error *error);
/* Returns the index of the last step whose weight is at most `weight`, or 0. `steps` must not be
 * empty. A canary's progress is stored as a weight, not an index, so that editing the list never
 * skips a step. */
size_t model_canary_step_at(const struct model_canary_steps *steps, uint32_t weight);

/* Returns the key of an Ingress's CanaryProgress, which is named after the Ingress's UID. */
struct model_key model_canary_progress_key(const char *namespace_name,
                                           const uint8_t uid[static 16]);
/* Returns the canary's current traffic weight from a canonical CanaryProgress. */
uint32_t model_canary_progress_weight(struct bytes progress);

#endif
