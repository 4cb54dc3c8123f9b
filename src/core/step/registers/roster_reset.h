/* Decides whether the voters may be reset (proto/registers.md 4.6). */
#ifndef SHOAL_STEP_REGISTERS_ROSTER_RESET_H
#define SHOAL_STEP_REGISTERS_ROSTER_RESET_H

#include "base/buf.h"
#include "src/core/step/registers/roster_check.h"

struct core;

/* A request for a reset that waits for the rosters of the peers. */
struct pending_reset {
    bool is_waiting;
    uint64_t request;
    struct buf off; /* The names of the nodes that are off, separated by commas; owned. */
    struct roster_check check;
};

/* Returns true if the other voters cannot form a majority again, given that the nodes in the
 * comma-separated list `off` never return. Otherwise appends the reason to `why`. */
bool roster_reset_is_safe(const struct core *core, struct bytes off, struct buf *why);
/* If a takeover would help, ends the sentence in `message` and appends one with the command. */
void roster_reset_advise(const struct core *core, struct buf *message);
/* Tells a node that has returned about a reset. An old voter keeps deciding until it knows. */
void roster_reset_announce(struct core *core, uint64_t node);

#endif
