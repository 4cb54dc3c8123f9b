#include "src/core/controllers/volumes/replication/volume_states.h"

#include "base/state_table.h"
#include "src/core/controllers/volumes/replication/replication.h"

/* Pods start only in TENURE_HELD and TENURE_LEASED. A volume that arrives or returns reaches them
 * only through an unconfirmed state, and so only by a write to its register. */
static const struct state_row tenures[] = {
    [TENURE_NONE] = {"none", STATE_BIT(TENURE_UNCONFIRMED)},
    [TENURE_UNCONFIRMED] = {"unconfirmed", STATE_BIT(TENURE_RESUMING) | STATE_BIT(TENURE_HELD) |
                                               STATE_BIT(TENURE_LEASED) | STATE_BIT(TENURE_LOST)},
    [TENURE_RESUMING] = {"resuming", STATE_BIT(TENURE_HELD) | STATE_BIT(TENURE_LEASED) |
                                         STATE_BIT(TENURE_LOST)},
    [TENURE_HELD] = {"held", STATE_BIT(TENURE_LEASED) | STATE_BIT(TENURE_LOST)},
    [TENURE_LEASED] = {"leased", STATE_BIT(TENURE_HELD) | STATE_BIT(TENURE_LOST)},
    [TENURE_LOST] = {"lost", STATE_BIT(TENURE_UNCONFIRMED)},
};

void tenure_set(struct tracked_volume *volume, enum tenure next)
{
    STATE_SET(tenures, volume->tenure, next);
}

bool tenure_is_confirmed(const struct tracked_volume *volume)
{
    return volume->tenure == TENURE_HELD || volume->tenure == TENURE_LEASED;
}

bool tenure_is_fenced(const struct tracked_volume *volume)
{
    return volume->tenure == TENURE_RESUMING || volume->tenure == TENURE_LEASED ||
           volume->tenure == TENURE_LOST;
}

void tracked_validate(const struct tracked_volume *volume, uint64_t self, boot_ms_t now_boot_ms)
{
    const struct model_binding *binding = &volume->claim.binding;
    const bool is_here = volume->tenure != TENURE_NONE && volume->tenure != TENURE_LOST;
    ASSERT(volume->claim_state != CLAIM_BOUND || binding->node != 0);
    ASSERT(is_here == (binding->node == self && !binding->promoting));
    ASSERT(!is_here || !binding->leased || tenure_is_fenced(volume));
    ASSERT(!is_here || volume->failover == FAILOVER_NONE);
    ASSERT(volume->tenure != TENURE_LOST || volume->until_boot_ms <= now_boot_ms);
    ASSERT(volume->idle_id == 0 || tenure_is_confirmed(volume));
}
