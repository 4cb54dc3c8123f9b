/* Discovers the devices that pods request by name (`nvidia.com/gpu: 1`), and what a container needs
 * to use each one. There are two sources:
 * - The NVIDIA driver: /proc/driver/nvidia, /proc/devices and its libraries. No NVIDIA toolkit or
 *   configuration is needed.
 * - Container Device Interface (CDI) specs in /etc/cdi and /run/cdi, versions 0.3 to 1.0
 *   (https://github.com/cncf-tags/container-device-interface, SPEC.md). */
#ifndef SHOAL_DEVICE_H
#define SHOAL_DEVICE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/arena.h"
#include "base/buf.h"

#define DEVICE_KINDS_MAX      32  /* Maximum device kinds, as many as a node's record can hold. */
#define DEVICE_ITEMS_MAX      256 /* Maximum devices per kind. */
#define DEVICE_EDITS_MAX      128 /* Maximum device nodes, files or variables per device. */
#define DEVICE_KIND_CHARS_MAX 253

/* A device file for the container's /dev. */
struct device_node {
    const char *path; /* Such as "/dev/nvidia0". */
    bool block;
    uint32_t major, minor;
    uint32_t mode; /* Permission bits. */
    uint32_t uid, gid;
};

/* A host file or directory to mount in the container. */
struct device_file {
    const char *source; /* Absolute path on the host. */
    /* Absolute path in the container. For a library, only the file name, because the directory
     * depends on the image (device_library_dir()). */
    const char *target;
    bool library;
    bool writable;
};

struct device_variable {
    const char *name, *value;
};

struct device_edits {
    struct device_node *nodes;
    size_t nodes_count, nodes_capacity;
    struct device_file *files;
    size_t files_count, files_capacity;
    struct device_variable *variables;
    size_t variables_count, variables_capacity;
};

struct device {
    /* Unique within its kind. Allocations refer to it, so it must not change until a reboot. */
    const char *name;
    const char *listed_name; /* The device's entry in `list_variable`, which may change. */
    struct device_edits edits;
};

struct device_kind {
    const char *name;           /* Such as "nvidia.com/gpu". */
    struct device_edits common; /* Applies to every container that has a device of this kind. */
    const char *list_variable;  /* Variable that lists the container's devices; may be NULL. */
    bool is_from_cdi;           /* Defined by a CDI spec. */
    struct device *items;
    size_t count, capacity;
};

struct device_table {
    struct arena arena; /* Backs all strings. */
    struct device_kind kinds[DEVICE_KINDS_MAX];
    size_t kinds_count;
    struct buf problems; /* One line per discovery problem, with advice for the user. */
};

/* Scans the host under `root` ("" except in tests). Takes a few milliseconds. Free the result with
 * device_table_fini(). */
void device_table_find(const char *root, struct device_table *ret_table);
void device_table_fini(struct device_table *table);
/* Returns the device kind `name`, or NULL if the host has none. */
const struct device_kind *device_table_get(const struct device_table *table, const char *name);

/* Returns a directory in which the image's dynamic loader finds libraries without ldconfig
 * (ld.so(8), "default path"). `layers` are the image's layer directories, topmost first. */
const char *device_library_dir(const char *const *layers, size_t count);

#endif
