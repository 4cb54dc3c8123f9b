/* Builds the Pod that admission webhooks see for a workload's pod, and applies their changes to a
 * copy of the workload (docs/adr/0114).
 *
 * A *mutated workload* is a copy of a workload whose template is one complete pod, as webhooks have
 * left it. It can be used wherever a version of the workload can, and keeps that version's template
 * hash. It is marked by the top-level field "shoal", which clients cannot write. All bodies are
 * canonical. */
#ifndef SHOAL_MODEL_POD_ADMITTED_H
#define SHOAL_MODEL_POD_ADMITTED_H

#include "base/error.h"
#include "model/pod/mirror.h"

/* Returns the Pod that a controller of Kubernetes would create in place of `mirror`, which has no
 * node, as a new reference. It has a name only if the workload's pods have stable names.
 * `node_name` is used only for a workload that runs on each node. */
json_t *model_admitted_request(struct bytes mirror, struct bytes workload, uint32_t ordinal,
                               const char *node_name);
/* Fails with ERROR_INVALID if the Pod `after` differs from the request `before` in a way that a
 * workload's pod cannot follow. */
int model_admitted_check(const json_t *before, struct bytes after, struct error *error);

/* Appends the mutated workload that runs `pod`, which is a Pod or a pod template. */
void model_admitted_workload(struct bytes workload, uint64_t template_hash, struct bytes pod,
                             struct buf *ret_body);
/* Returns true if the template of the workload is a mutated pod. */
bool model_admitted_is_mutated(const json_t *workload);
/* Returns the pod template of any workload. */
struct bytes model_admitted_template(struct bytes workload);
/* Returns true if the template has schedulingGates, or waits for another scheduler. */
bool model_admitted_is_gated(struct bytes workload);
/* Returns the name of the node that another scheduler has chosen for the pod, or nothing. */
struct bytes model_admitted_binding(struct bytes workload);
/* Returns a hash of the fields that decide which nodes the workload's pods may run on. */
uint64_t model_admitted_placement(struct bytes workload);

#define MODEL_DIGEST_TEXT_BYTES 65
/* Computes the SHA-256 of what the template hash covers, in hex. Users can make template hashes
 * collide, but not these. */
void model_admitted_digest(struct bytes workload, char ret_text[static MODEL_DIGEST_TEXT_BYTES]);

#endif
