/* Validates the fields of a Node that users may edit. */
#ifndef SHOAL_MODEL_VALIDATION_NODE_H
#define SHOAL_MODEL_VALIDATION_NODE_H

#include <jansson.h>

#include "base/error.h"

#define MODEL_NODE_LABELS_MAX 64 /* Matches the member record in proto/gossip.toml. */
#define MODEL_NODE_TAINTS_MAX 32

/* Validates a Node's labels and taints by the Kubernetes rules. Fails with ERROR_INVALID, naming
 * the field. */
int model_node_check_labels_and_taints(const json_t *node, struct error *error);

#endif
