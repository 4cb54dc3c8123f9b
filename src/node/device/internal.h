#ifndef SHOAL_DEVICE_INTERNAL_H
#define SHOAL_DEVICE_INTERNAL_H

#include "device/device.h"

#define DEVICE_PATH_BYTES_MAX 4096

const char *device_copy_string(struct device_table *table, const char *text);
/* Finds or adds a kind. Returns NULL if the table is full. */
struct device_kind *device_kind_add(struct device_table *table, const char *name);
struct device *device_add(struct device_table *table, struct device_kind *kind, const char *name);

/* Add an entry to `edits`, copying its strings. Entries beyond DEVICE_EDITS_MAX are ignored. */
void device_edits_node(struct device_table *table, struct device_edits *edits,
                       const struct device_node *node);
void device_edits_file(struct device_table *table, struct device_edits *edits,
                       const struct device_file *file);
void device_edits_variable(struct device_table *table, struct device_edits *edits, const char *name,
                           const char *value);
/* Adds every `stem`.so* file in `dir` under `root`. Returns false if there is none. */
bool device_edits_library(struct device_table *table, struct device_edits *edits, const char *root,
                          const char *dir, const char *stem);

void device_find_nvidia(struct device_table *table, const char *root);
void device_find_cdi(struct device_table *table, const char *root);

#endif
