/* The node labels that describe NVIDIA GPUs, as NVIDIA's GPU Feature Discovery formats them. */
#ifndef SHOAL_DEVICE_GPU_LABELS_H
#define SHOAL_DEVICE_GPU_LABELS_H

#include <jansson.h>

#include "device/device.h"

/* Returns a new map of labels for the driver, and the model of the largest GPU. What the driver or
 * nvidia-smi fails to report is taken from the `previous` result, which may be NULL. */
json_t *device_gpu_labels(const struct device_table *table, bool is_shared, const json_t *previous);

#endif
