/* The state of leases/, which `struct control` embeds. */
#ifndef SHOAL_CONTROLLERS_LEASES_STATE_H
#define SHOAL_CONTROLLERS_LEASES_STATE_H

#include "controllers/control.h"

/* See leases/lease_stops_counter.c. Further slots overwrite the oldest. */
#define LEASE_STOPS_MAX 128
struct lease_stops {
    struct stopped_slot {
        uint8_t workload_uid[16];
        uint32_t ordinal, count;
        /* The slots whose last pod, on any node, was stopped because its lease ran out. */
    } slots[LEASE_STOPS_MAX];
    size_t noted_count;
    uint32_t reported_count; /* The pods of this node. */
    boot_ms_t reported_until_boot_ms;
    char problem[WIRE_PROBLEM_MESSAGE_BYTES_MAX + 1];
};

#endif
