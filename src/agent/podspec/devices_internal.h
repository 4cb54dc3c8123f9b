/* The private state of the node's devices: their inventory, huge pages and device plugins. */
#ifndef SHOAL_AGENT_DEVICES_INTERNAL_H
#define SHOAL_AGENT_DEVICES_INTERNAL_H

#include "device/whole_gpus.h"
#include "src/agent/podspec/devices.h"

struct devices {
    struct device_table table;
    /* Read only at startup, like the memory that they are taken from. */
    struct {
        char name[48];
        uint32_t count;
    } huge_pages[RUNTIME_PAGE_SIZES_MAX];
    size_t huge_pages_count;
    /* Empty unless each nvidia.com/gpu is a whole GPU. The strings are those of `table`. */
    struct wire_gpu gpus[DEVICE_WHOLE_GPUS_MAX];
    size_t gpus_count;
    /* The number of devices of each kind that is in effect, and of huge pages. */
    struct wire_device_count counts[DEVICE_KINDS_MAX];
    size_t counts_count;
    struct device_plugins *plugins; /* NULL unless this agent serves device plugins. */
    /* When a scan last asked nvidia-smi, which the one at startup does not; or 0. */
    boot_ms_t checked_boot_ms;
    boot_ms_t check_wanted_boot_ms; /* Since when a pod has waited for a check; or 0. */
    uint64_t recheck_ms;            /* The pause between checks while a GPU is unavailable. */
    void (*start_scan)(struct agent *agent); /* NULL until scans may start. */
};

#endif
