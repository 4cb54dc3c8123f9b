/* The state of rebalance.c, which `struct control` embeds. */
#ifndef SHOAL_CONTROLLERS_SCHEDULING_REBALANCE_H
#define SHOAL_CONTROLLERS_SCHEDULING_REBALANCE_H

#include "controllers/control.h"

/* The number of recently joined nodes that are tracked for rebalancing (scheduling/rebalance.c). */
#define NEWCOMERS_MAX 16
struct newcomer {
    uint64_t node;
    boot_ms_t until_boot_ms;
    wall_ms_t after_wall_ms; /* It gets only the pods that were created later. */
};
/* A member's state, which changes with each cordon, uncordon and silence. */
struct member_state {
    uint64_t node;
    bool cordoned;
    wall_ms_t silent_wall_ms; /* When it became unreachable, or 0. */
};
struct balance {
    boot_ms_t due_boot_ms;      /* When this node next checks whether it has too many pods. */
    uint8_t last_uid[16];       /* The last pod that was examined. */
    struct member_state *known; /* The known members, sorted by ID. */
    size_t known_count;
    bool members_changed; /* Members changed since `known` was built. */
    bool has_begun;       /* This node's startup period is over. */
    struct newcomer newcomers[NEWCOMERS_MAX];
    size_t newcomers_count; /* Number of entries ever added to the ring buffer `newcomers`. */
};

#endif
