/* The inventory of the devices that pods request by name (`nvidia.com/gpu: 1`): their identity,
 * their health, and what a container needs to use each one (docs/adr/0197). */
#ifndef SHOAL_DEVICE_H
#define SHOAL_DEVICE_H

#include "base/buf.h"
#include "device/edits.h"

#define DEVICE_KINDS_MAX      32  /* Maximum device kinds, as many as a node's record can hold. */
#define DEVICE_ITEMS_MAX      256 /* Maximum devices per kind, including aliases. */
#define DEVICE_KIND_CHARS_MAX 253

/* If several sources define a kind, only the last one in this list is in effect. */
enum device_source {
    DEVICE_SOURCE_DRIVER, /* The NVIDIA driver's files. Needs no toolkit or configuration. */
    /* Container Device Interface specs in /etc/cdi and /run/cdi, versions 0.3 to 1.0
     * (https://github.com/cncf-tags/container-device-interface, SPEC.md). */
    DEVICE_SOURCE_CDI,
    DEVICE_SOURCE_PLUGIN, /* Not found by a scan, but added afterward (device/plugins.h). */
};

struct device {
    /* Unique within its kind. Allocations refer to it, so it is not an index if there is a
     * choice. */
    const char *name;
    const char *listed_name; /* The device's entry in `list_variable`, which may change. */
    const char *problem;     /* Why it cannot work, and what to do; NULL if it is healthy. */
    /* Another name for one or several devices of the kind, such as "all". It is never offered. */
    bool is_alias;
    /* Its plugin reports no fault, so `problem` is that of the same GPU in another source. */
    bool follows_link;
    bool is_outdated; /* `problem` is that its CDI file is invalid, or names files that are gone. */
    /* Applied first, and once to a container whose devices share it. May be NULL. */
    const struct device_edits *common;
    struct device_edits edits;
};

struct device_kind {
    const char *name; /* Such as "nvidia.com/gpu". */
    enum device_source source;
    const char *list_variable; /* Variable that lists the container's devices; may be NULL. */
    struct device *items;
    size_t count;
};

/* A physical NVIDIA GPU. The devices of any source may refer to it, through its device file. */
struct device_gpu {
    char bus[32];  /* The PCI address. */
    char uuid[64]; /* "" until the GPU is first used. */
    char model[96];
    const char *problem; /* As in `struct device`. */
    bool is_present;     /* The driver manages it, and `node` is valid. */
    struct runtime_device node;
    uint32_t index;   /* Its position in the order of PCI addresses, if it is present. */
    bool has_mig;     /* It is partitioned, so that only its slices can be used. */
    bool is_reported; /* The last run of nvidia-smi has listed it. */
    /* As nvidia-smi reports them; -1 if it does not. Only the total is kept between scans. */
    int64_t utilization_percent, memory_used_bytes, memory_total_bytes;
};

struct device_table {
    struct arena arena; /* Backs all strings and lists. */
    struct device_kind kinds[DEVICE_KINDS_MAX];
    size_t kinds_count;
    struct device_gpu *gpus;
    size_t gpus_count;
    char driver_version[32]; /* Of the NVIDIA kernel module; "" if it is not loaded. */
    struct buf problems;     /* One line for each problem that belongs to no device. */
    const char *warning;     /* Advice that leaves no device unavailable; or NULL. */
    bool is_checked;         /* This scan has tried to run nvidia-smi, if there are GPUs. */
    enum device_smi { DEVICE_SMI_WORKS, DEVICE_SMI_IS_MISSING, DEVICE_SMI_FAILS } smi;
};

enum device_scan_depth {
    /* The scan at startup. It may load the driver, but does not wait for nvidia-smi. */
    DEVICE_SCAN_FIRST,
    /* Leaves the GPUs asleep and keeps their state, unless the GPUs or their driver have changed.
     */
    DEVICE_SCAN_QUIET,
    /* Runs nvidia-smi. That wakes every GPU, and can take many seconds. */
    DEVICE_SCAN_CHECK,
};

/* Scans the host under `root` ("" except in tests), and loads nvidia-uvm if a GPU needs it. GPUs
 * start with their state in `previous`, which only the first scan may lack. Later scans also report
 * those that have disappeared. Free the result with device_table_fini(). If `root` is NULL, the
 * table is empty. */
void device_table_find(const char *root, const struct device_table *previous,
                       enum device_scan_depth depth, struct device_table *ret_table);
/* Returns true if another check could make more GPUs available, or tell more about them. */
bool device_table_awaits_repair(const struct device_table *table);
/* Carry what nvidia-smi has reported over a restart of the agent, in a file that a reboot removes.
 * A failure only leaves the state unknown. The loaded table is the `previous` of the first scan. */
#define DEVICE_GPUS_FILE "gpus"
void device_gpus_save(const struct device_table *table, const char *dir);
void device_gpus_load(const char *dir, struct device_table *ret_table);
void device_table_fini(struct device_table *table);
/* Returns the kind that is in effect under `name`, or NULL if the host has none. */
const struct device_kind *device_table_get(const struct device_table *table, const char *name);
/* Appends one line for each reason why devices are unavailable, with advice for the user. */
void device_table_explain(const struct device_table *table, struct buf *out);

/* Finds or adds a kind. Returns NULL if the table is full. */
struct device_kind *device_kind_add(struct device_table *table, const char *name,
                                    enum device_source source);
/* Adds a healthy device, which moves the others. The kind must have fewer than DEVICE_ITEMS_MAX,
 * and none of this name. */
struct device *device_add(struct device_table *table, struct device_kind *kind, const char *name);
/* Returns the device or alias `name`, or NULL. */
const struct device *device_find(const struct device_kind *kind, const char *name);

static inline bool device_is_offered(const struct device *device)
{
    return device->problem == NULL && !device->is_alias;
}

size_t device_kind_offered_count(const struct device_kind *kind);

#endif
