/* Which side of a partition this node is on (proto/gossip.md 7.2). */
#ifndef SHOAL_STEP_MEMBERS_SIDE_H
#define SHOAL_STEP_MEMBERS_SIDE_H

#include <stddef.h>

#include "base/time.h"

struct core;

/* If this process is paused for this long, its peers have probably declared it dead and acted
 * without it. */
#define SIDE_PAUSE_MS 3000

enum side_state {
    /* At least half of the permanent nodes are live. Of two such nodes, either one is enough. */
    SIDE_MAJORITY,
    SIDE_MINORITY,
    /* The node was in a minority or paused, and has not yet caught up with its peers. */
    SIDE_RETURNING,
};

struct side {
    enum side_state state;
    /* When the node last lost or regained half of the nodes, or resumed after a pause. */
    boot_ms_t since_boot_ms;
    boot_ms_t death_boot_ms; /* Since when this node has waited for the last of the dead members. */
    boot_ms_t step_boot_ms;  /* The time of the previous step. */
    uint64_t gaps;           /* The last value of `member_gaps`. */
    /* No peer has responded since the agent started, and some were running when it stopped. Their
     * pods are unknown. */
    bool lacks_assignments;
    /* How many of `permanent_count` have long been dead, and when that next rises (0 for never). */
    size_t long_dead_count;
    boot_ms_t recount_boot_ms;
    size_t restarting_count; /* Of the permanent members. */
    /* What the controllers were last told. */
    bool was_minority;
    uint32_t incarnation;
};

/* Returns true unless at least half of the permanent nodes respond, and this node has caught up
 * with them. */
bool side_is_minority(const struct core *core);
/* Returns true if this node reaches at most half of the permanent nodes. */
bool side_is_at_most_half(const struct core *core);
/* Follows the membership, and sets `members_changed` if the controllers need to know. */
void side_settle(struct core *core);
/* Reports that a peer has the same state as this node. */
void side_note_equal_digest(struct core *core);

#endif
