/*
 * The devices of this machine that pods ask for by name (`nvidia.com/gpu: 1`), and what a container
 * gets with each of them. Sources:
 * - NVIDIA's driver: /proc/driver/nvidia, /proc/devices, and the libraries that came with it. No
 *   toolkit of NVIDIA is needed, and nothing has to be configured;
 * - files of the Container Device Interface in /etc/cdi and /run/cdi, version 0.3 to 1.0
 *   (https://github.com/cncf-tags/container-device-interface, SPEC.md).
 */
#ifndef SHOAL_DEVICE_DEVICE_H
#define SHOAL_DEVICE_DEVICE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/arena.h"
#include "base/buf.h"

#define DEVICE_KINDS_MAX      32  /* as many as a node's record holds */
#define DEVICE_ITEMS_MAX      256 /* of one kind */
#define DEVICE_EDITS_MAX      128 /* device files, files or variables that one device brings */
#define DEVICE_KIND_CHARS_MAX 253

/* A device file for the container's /dev. */
struct device_node {
    const char *path; /* "/dev/nvidia0" */
    bool block;
    uint32_t major, minor;
    uint32_t mode; /* permissions */
    uint32_t uid, gid;
};

/* A file or directory of the machine that the container sees. */
struct device_file {
    const char *source; /* absolute, on the machine */
    /* Absolute, in the container; of a shared library only its name, because images differ in where
     * they look for them: device_library_dir. */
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
    const char *name; /* unique in its kind, and the same after a restart: "GPU-8f6e..." */
    struct device_edits edits;
};

struct device_kind {
    const char *name;           /* "nvidia.com/gpu" */
    struct device_edits common; /* for every container that has one or more */
    const char *list_variable;  /* gets the names of what the container has; NULL: none does */
    bool described;             /* by files of the Container Device Interface */
    struct device *items;
    size_t count, capacity;
};

struct device_table {
    struct arena arena; /* all texts */
    struct device_kind kinds[DEVICE_KINDS_MAX];
    size_t kinds_count;
    struct buf troubles; /* a line for each thing that is wrong and what to do; for people */
};

/* Looks at the machine whose root is `root`: "" for this one, a folder in tests. Some milliseconds.
 * The table is given back with device_table_fini. */
void device_table_find(const char *root, struct device_table *ret_table);
void device_table_fini(struct device_table *table);
/* NULL: the machine has none. */
const struct device_kind *device_table_get(const struct device_table *table, const char *name);

/* Where programs of a root file system find shared libraries without ldconfig having run: what its
 * loader has built in (ld.so(8), "default path"). `layers`: its folders, topmost first. */
const char *device_library_dir(const char *const *layers, size_t count);

#endif
