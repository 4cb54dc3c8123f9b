/* How pods ask for part of a GPU (docs/adr/0321). A pod that requests one GPU shares it with the
 * pods of its namespace and group if it also requests GPU memory, or names a group. */
#ifndef SHOAL_MODEL_POD_GPU_SHARING_H
#define SHOAL_MODEL_POD_GPU_SHARING_H

#define MODEL_GPU "nvidia.com/gpu"
/* Objects give this resource in bytes. Placement counts whole units. */
#define MODEL_GPU_MEMORY            "shoal.dev/gpu-memory"
#define MODEL_GPU_MEMORY_UNIT_BYTES (1 << 20)
#define MODEL_ANNOTATION_GPU_GROUP  "shoal.dev/gpu-group"

#endif
