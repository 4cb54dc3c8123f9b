/* Keeps a node whose disk has lost objects from vouching for them (proto/state.md 11). */
#ifndef SHOAL_STEP_REPLICATION_DAMAGED_VOTER_H
#define SHOAL_STEP_REPLICATION_DAMAGED_VOTER_H

#include "src/core/step/core_internal.h"

/* Implements `core_awaits_administrator`. */
static inline bool damage_waits_alone(const struct core *core)
{
    return core->damage.had_no_peers && core->bootstrap.pending &&
           member_live_count(core->members) == 1 &&
           registers_roster(core->registers)->voters_count <= 1;
}

/* Returns true if this node must take no part in coordinated writes, because a quorum may rely on
 * it for a write that it has lost. */
static inline bool damage_abstains(const struct core *core)
{
    return core->damage.has_lost_objects && !damage_waits_alone(core) &&
           (registers_has_lost_votes(core->registers) ||
            register_roster_has(registers_roster(core->registers), core->node));
}

void damage_take_reply(struct core *core, uint64_t node, const struct wire_digest *digest);
/* Returns false while a live voter may have an object that this node has lost. */
bool damage_has_heard_live_voters(const struct core *core);
/* Returns true if one of several voters, which may be this node, reports that its votes are lost.
 * The only voter needs no takeover, but the consent of an administrator. */
bool damage_has_lost_votes(const struct core *core, uint64_t node);
/* Returns a live voter whose objects this node may still lack, or 0. */
uint64_t damage_next_peer(struct core *core);
void damage_settle(struct core *core);

#endif
