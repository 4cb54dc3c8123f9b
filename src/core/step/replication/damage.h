/* Keeps a node whose disk has lost objects from vouching for them (proto/state.md 11). */
#ifndef SHOAL_STEP_REPLICATION_DAMAGE_H
#define SHOAL_STEP_REPLICATION_DAMAGE_H

#include "src/core/step/core_internal.h"

/* Returns true if this node must take no part in coordinated writes, because a quorum may rely on
 * it for a write that it has lost. */
static inline bool damage_abstains(const struct core *core)
{
    return core->damage.has_lost_objects &&
           (registers_has_lost_votes(core->registers) ||
            register_roster_has(registers_roster(core->registers), core->node));
}

void damage_take_reply(struct core *core, uint64_t node, const struct wire_digest *digest);
/* Returns a live voter whose objects this node may still lack, or 0. */
uint64_t damage_next_peer(struct core *core);
void damage_settle(struct core *core);

#endif
