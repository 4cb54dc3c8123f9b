/* Evaluates Kubernetes' rules for where a pod may run. It reads the pod's JSON and the node's own
 * record, and shares no code with the core's placement or with the decoder that feeds it.
 * A `template` is a Pod or a pod template. A `node` must have a running agent. */
#ifndef SHOAL_SIM_ELIGIBILITY_H
#define SHOAL_SIM_ELIGIBILITY_H

#include "tests/sim/src/sim_internal.h"

/* Returns the template of a workload or Pod as a new reference. */
json_t *sim_template_parse(struct bytes body);
/* Returns the CPU and memory that the containers request. */
struct wire_resources sim_template_requests(const json_t *template);

/* Returns the node's record in its own view, valid until its next step. */
const struct wire_member *sim_node_record(const struct sim_node *node);
/* Returns NULL if the node lacks the label. */
const struct bytes *sim_node_label(const struct sim_node *node, const char *name);

/* Returns what keeps a new pod off the node, such as "a cordon", or NULL. Ignores resources. */
const char *sim_node_excludes(const struct sim_node *node, const json_t *template);
/* Returns true if the node has a taint with this effect that the pod does not tolerate. */
bool sim_node_has_untolerated_taint(const struct sim_node *node, const json_t *template,
                                    const char *effect);
/* Returns true if the node has the resources for one more such pod. */
bool sim_node_has_capacity(const struct sim_node *node, const json_t *template);
/* Returns true if it is also eligible. */
bool sim_node_fits(const struct sim_node *node, const json_t *template);

#endif
