/*
 * What an autoscaler has decided stands in an object of its own, a ScaleDecision, so that no
 * controller writes into what users write. Readers of the scaled object join the two: the count of
 * pods is the decided one, but for an object that users have scaled to 0.
 */
#ifndef SHOAL_SPEC_SCALING_H
#define SHOAL_SPEC_SCALING_H

#include "base/buf.h"
#include "spec/kind.h"

/* The name of the decision on an object: "deployment.web". False: it is too long. */
bool spec_decision_name(const struct spec_key *target,
                        char ret_name[static SPEC_NAME_CHARS_MAX + 1]);
/* Its key, from that of the object; false: the kind is not scaled, or the name too long. */
bool spec_decision_key(const char *target, char ret_key[static SPEC_KEY_TEXT_BYTES_MAX]);
/* The way back, from the key of a decision; false: it is none. */
bool spec_decision_target(const char *key, char ret_target[static SPEC_KEY_TEXT_BYTES_MAX]);
/* `body`: of the decision, canonical; empty: there is none. */
uint32_t spec_decided_replicas(struct bytes body, uint32_t replicas);

/* The metric of an Ingress or a Service that an autoscaler may go by. */
#define SPEC_METRIC_REQUESTS "requests-per-second"

#endif
