#ifndef SHOAL_DEVICE_INTERNAL_H
#define SHOAL_DEVICE_INTERNAL_H

#include "device/device.h"

#define DEVICE_PATH_BYTES_MAX 4096

const char *device_keep(struct device_table *table, const char *text);
/* The kind of that name, new if need be; NULL: the table is full. */
struct device_kind *device_kind_add(struct device_table *table, const char *name);
struct device *device_add(struct device_table *table, struct device_kind *kind, const char *name);

/* Beyond DEVICE_EDITS_MAX nothing is added. Texts are copied. */
void device_edits_node(struct device_table *table, struct device_edits *edits,
                       const struct device_node *node);
void device_edits_file(struct device_table *table, struct device_edits *edits,
                       const struct device_file *file);
void device_edits_variable(struct device_table *table, struct device_edits *edits, const char *name,
                           const char *value);
/* The library `stem`.so* in `dir` below `root`, under all of its names. False: it is not there. */
bool device_edits_library(struct device_table *table, struct device_edits *edits, const char *root,
                          const char *dir, const char *stem);

void device_find_nvidia(struct device_table *table, const char *root);
void device_find_cdi(struct device_table *table, const char *root);

#endif
