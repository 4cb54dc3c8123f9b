/* How pods ask for part of a GPU, or for a particular one (docs/adr/0321). A pod that requests one
 * GPU shares it with the pods of its namespace and group if it also requests GPU memory, or names a
 * group. */
#ifndef SHOAL_MODEL_POD_GPU_SHARING_H
#define SHOAL_MODEL_POD_GPU_SHARING_H

#include <stdint.h>

#include "base/bytes.h"

#define MODEL_GPU "nvidia.com/gpu"
/* Objects give this resource in bytes. Placement counts whole units. */
#define MODEL_GPU_MEMORY            "shoal.dev/gpu-memory"
#define MODEL_GPU_MEMORY_UNIT_BYTES (1 << 20)
#define MODEL_ANNOTATION_GPU_GROUP  "shoal.dev/gpu-group"
/* A comma-separated list of the GPUs from which a pod gets its own. As in Docker, each is an index,
 * or a UUID such as "GPU-8f6e", which may be abbreviated. */
#define MODEL_ANNOTATION_GPU_IDS "shoal.dev/gpu-ids"

bool model_gpu_ids_are_valid(const char *ids);
/* Returns true if the list names the GPU. It ends at the first entry that is not valid. */
bool model_gpu_ids_contain(const char *ids, uint32_t index, struct bytes uuid);

#endif
