/* Relates the devices of nvidia.com/gpu, from any source, to the physical GPUs (docs/adr/0321). A
 * GPU's *number* is the minor number of its device file, and a set has a bit for each number. */
#ifndef SHOAL_DEVICE_WHOLE_GPUS_H
#define SHOAL_DEVICE_WHOLE_GPUS_H

#include "device/device.h"

#define DEVICE_WHOLE_GPUS_MAX 32

struct device_whole_gpu {
    const struct device_gpu *gpu; /* Lasts as long as the table. */
    bool is_offered;
};

/* Lists the GPUs by index, and returns their number. Returns 0 unless each offered device is a
 * whole GPU of its own, which rules out MIG slices and a plugin's time slicing. */
size_t device_list_whole_gpus(const struct device_table *table,
                              struct device_whole_gpu ret_gpus[static DEVICE_WHOLE_GPUS_MAX]);
/* Returns a copy of `kind` in `arena` that offers only the listed GPUs in `set`. */
const struct device_kind *device_kind_select_gpus(const struct device_table *table,
                                                  const struct device_kind *kind, uint32_t set,
                                                  struct arena *arena);
/* Returns the set of GPUs whose device files are among `nodes`. */
uint32_t device_gpus_among(const struct runtime_device *nodes, size_t count);

#endif
