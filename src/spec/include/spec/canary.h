/*
 * A canary that gets its requests step by step. Its Ingress names the steps; a controller keeps the
 * step that it has reached in a CanaryProgress, which the Ingress owns. Every proxy joins the two.
 */
#ifndef SHOAL_SPEC_CANARY_H
#define SHOAL_SPEC_CANARY_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/error.h"
#include "spec/kind.h"

/* "5:10m, 25:30m, 100": rising weights, each but the last with the pause that follows it. */
#define SPEC_ANNOTATION_CANARY_STEPS "shoal.dev/canary-steps"
#define SPEC_CANARY_STEPS_MAX        20 /* enough to go to 100 by fives */

/* Invariant: weights rise, and only the last step has no pause. */
struct spec_canary_steps {
    struct spec_canary_step {
        uint32_t weight;
        uint64_t pause_ms;
    } items[SPEC_CANARY_STEPS_MAX];
    size_t count; /* 0: the canary has one fixed weight */
};

/* Reads the annotation's value. ERROR_INVALID says what would be right. */
int spec_canary_steps_parse(const char *text, uint32_t weight_total,
                            struct spec_canary_steps *ret_steps, struct error *error);
/* Returns the index of the last step that takes at most `weight`, or else 0. Progress is kept as a
 * weight, so that a user who edits the steps makes the canary skip none. There must be steps. */
size_t spec_canary_step_at(const struct spec_canary_steps *steps, uint32_t weight);

/* Returns the key of the CanaryProgress of an Ingress. Its name is the Ingress's uid. */
struct spec_key spec_canary_progress_key(const char *namespace_name, const uint8_t uid[static 16]);
/* Returns the weight that a canonical CanaryProgress has reached. */
uint32_t spec_canary_progress_weight(struct bytes progress);

#endif
