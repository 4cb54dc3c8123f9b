/* Validates the fields of a Node that users may edit. */
#ifndef SHOAL_MODEL_VALIDATION_NODE_H
#define SHOAL_MODEL_VALIDATION_NODE_H

#include <jansson.h>

#include "base/buf.h"
#include "base/error.h"

/* These match the member record in proto/gossip.toml. */
#define MODEL_NODE_LABELS_MAX 512
#define MODEL_NODE_TAINTS_MAX 32
/* The size of the labels, and of the annotations, as compact JSON. */
#define MODEL_NODE_MAP_BYTES_MAX 32768

#define MODEL_LABEL_GPU_PRODUCT      "nvidia.com/gpu.product"
#define MODEL_LABEL_GPU_MEMORY       "nvidia.com/gpu.memory"
#define MODEL_LABEL_GPU_COUNT        "nvidia.com/gpu.count"
#define MODEL_LABEL_GPU_DRIVER       "nvidia.com/cuda.driver-version.full"
#define MODEL_LABEL_GPU_DRIVER_MAJOR "nvidia.com/cuda.driver-version.major"

/* Parses the annotations in a member record. Returns NULL if there are none, or they are invalid.
 */
json_t *model_node_annotations(struct bytes text);
/* Validates a Node's labels, annotations and taints by the Kubernetes rules. Fails with
 * ERROR_INVALID, naming the field. */
int model_node_check_edits(const json_t *node, struct error *error);

#endif
