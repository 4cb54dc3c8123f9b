/* Declarations that the files of the device module share, grouped by the file that defines them. */
#ifndef SHOAL_DEVICE_INTERNAL_H
#define SHOAL_DEVICE_INTERNAL_H

#include <jansson.h>

#include "base/error.h"
#include "device/device.h"

#define DEVICE_PATH_BYTES_MAX 4096
/* Any user in the container may use a device, as with the NVIDIA driver's own device files. */
#define DEVICE_PERMISSIONS 0666

/* ---- edits.c */

const char *device_copy_string(struct arena *arena, const char *text);
/* Returns `items` with space for one more. A list's capacity is the next power of two. */
void *device_grow(struct arena *arena, void *items, size_t count, size_t item_bytes);
#define DEVICE_APPEND(arena, items, count, value)                                                  \
    ((items) = device_grow(arena, items, count, sizeof(*(items))), (items)[(count)++] = (value))

/* ---- table.c */

bool device_is_mig_slice(const struct device *device);
/* Returns true for a path such as /dev/nvidia0. */
bool device_is_gpu_file(const char *path);
const char *device_format(struct device_table *table, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* ---- The sources */

void device_find_nvidia(struct device_table *table, const char *root,
                        const struct device_table *previous, enum device_scan_depth depth);
/* Requires the table's GPUs. */
void device_find_cdi(struct device_table *table, const char *root);
/* Adds the "containerEdits" of a CDI spec or device. */
int cdi_add_edits(struct arena *arena, struct device_edits *edits, const char *root,
                  const json_t *json, struct error *error);

/* ---- nvidia_gpu_discovery.c */

/* Fills in the table's GPUs and the driver's version. */
void nvidia_list_gpus(struct device_table *table, const char *root,
                      const struct device_table *previous, enum device_scan_depth depth);
/* Looks up a character device's major number in /proc/devices. Returns 0 if it is not there. */
uint32_t nvidia_major_of(const char *root, const char *name);

/* ---- nvidia_smi_health.c */

/* Updates the health, memory and usage of the table's GPUs. */
void nvidia_check_gpus(struct device_table *table, const char *root);

/* ---- nvidia_driver_files.c */

/* Returns the directory with the driver's libraries, or NULL. Prefers those of `version`, and sets
 * `ret_matches` if it has found them. */
const char *nvidia_find_libraries(const char *root, const char *version, bool *ret_matches);
/* Adds the driver's libraries in `dir`, its firmware, its programs and its sockets. */
void nvidia_add_files(struct device_table *table, struct device_edits *edits, const char *root,
                      const char *dir);

#endif
