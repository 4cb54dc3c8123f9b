/* Decides whether the voters may be reset (proto/registers.md 4.6). */
#ifndef SHOAL_STEP_REGISTERS_ROSTER_RESET_H
#define SHOAL_STEP_REGISTERS_ROSTER_RESET_H

#include "base/buf.h"
#include "base/time.h"

struct core;

/* The question to a peer whether the voters have changed while this node was out of contact. */
struct roster_check {
    uint64_t peer; /* The node whose response is awaited, or 0. */
    boot_ms_t query_boot_ms;
};

/* Returns true if the other voters cannot form a majority again, given that the nodes in the
 * comma-separated list `off` never return. Otherwise appends the reason to `why`. */
bool roster_reset_is_safe(const struct core *core, struct bytes off, struct buf *why);
/* If a takeover would help, ends the sentence in `message` and appends one with the command. */
void roster_reset_advise(const struct core *core, struct buf *message);
/* Asks a peer for its roster, even if that is no newer. Returns when to ask again. */
boot_ms_t roster_ask_peer(struct core *core, uint64_t node);
/* Call this when a node becomes alive. Either of the two may then have an outdated roster. */
void roster_reset_peer_returned(struct core *core, uint64_t node);
/* Call this when a node has sent its roster. */
void roster_reset_heard(struct core *core, uint64_t node);
void roster_reset_timer(struct core *core);

#endif
