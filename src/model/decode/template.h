/* Derives the parts of a `struct model_workload`. The `decode` function of each kind calls these.
 */
#ifndef SHOAL_MODEL_DECODE_TEMPLATE_H
#define SHOAL_MODEL_DECODE_TEMPLATE_H

#include "model/decode/workload.h"
#include "src/model/decode/derive.h"

/* Sets the fields that describe the pods. `invalid_field` is that of the enclosing spec.
 * `slot_claims` names the volumes for which each slot has its own PVC. */
void derive_template(struct derivation *decoder, const struct kube_pod_template_spec *template,
                     const char *invalid_field, struct model_strings slot_claims,
                     struct model_workload *workload);
#define NO_SLOT_CLAIMS ((struct model_strings){.count = 0})

void derive_affinity(struct model_arena *arena, const struct kube_pod_spec *spec,
                     struct model_workload *workload);
struct model_pairs derive_labels(struct derivation *decoder, struct model_pairs labels);
/* Converts 1 or "25%". The result is 0 unless `is_set`. */
struct model_int_or_percent derive_share(struct derivation *decoder, bool is_set,
                                         struct kube_int_or_string value);

#endif
