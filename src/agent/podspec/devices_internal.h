/* The private state of the node's devices: their inventory, huge pages and device plugins. */
#ifndef SHOAL_AGENT_DEVICES_INTERNAL_H
#define SHOAL_AGENT_DEVICES_INTERNAL_H

#include "src/agent/podspec/devices.h"

struct devices {
    struct device_table table;
    /* Read only at startup, like the memory that they are taken from. */
    struct {
        char name[48];
        uint32_t count;
    } huge_pages[RUNTIME_PAGE_SIZES_MAX];
    size_t huge_pages_count;
    uint32_t card_mib; /* The memory of the smallest GPU, as last reported; 0 if it never was. */
    /* The number of devices of each kind that is in effect, and of huge pages. */
    struct wire_device_count counts[DEVICE_KINDS_MAX];
    size_t counts_count;
    struct device_plugins *plugins; /* NULL unless this agent serves device plugins. */
    bool is_checked; /* A scan has asked nvidia-smi, which the one at startup does not. */
};

#endif
