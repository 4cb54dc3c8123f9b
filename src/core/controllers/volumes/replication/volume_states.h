/* The states of a tracked volume (replication.h). volume_states.c has the legal transitions. */
#ifndef SHOAL_CONTROLLERS_VOLUMES_REPLICATION_VOLUME_STATES_H
#define SHOAL_CONTROLLERS_VOLUMES_REPLICATION_VOLUME_STATES_H

#include <stdint.h>

#include "base/time.h"

struct tracked_volume;

/* What this node's store has of the PVC. Gossip and quarantines allow any order. */
enum claim_state {
    CLAIM_UNKNOWN, /* The PVC or its binding is missing, hidden, or replaced by a duplicate. */
    CLAIM_BOUND,
    CLAIM_DELETED, /* This node has the PVC's tombstone. */
};

/* Whether this node's pods may use the volume. To confirm a binding is to rewrite its register. */
enum tenure {
    TENURE_NONE,        /* The volume has not been here while it was tracked. */
    TENURE_UNCONFIRMED, /* Bound here. Pods keep running, but none starts. */
    TENURE_RESUMING,    /* The same, under a lease that this agent has yet to renew. */
    TENURE_HELD,        /* Confirmed. Pods run without a deadline. */
    TENURE_LEASED,      /* Confirmed. Pods run until `until_boot_ms`. */
    TENURE_LOST,        /* It has moved or failed over. Pods must stop. */
};

/* What the last reconciliation did to take the volume over. */
enum failover_phase {
    FAILOVER_NONE,
    FAILOVER_PREPARING, /* It checked the replica and the lease, or tried to take the register. */
    FAILOVER_PROMOTING, /* The register names this node, whose replica becomes the volume. */
};

/* Panics if the transition is illegal. */
void tenure_set(struct tracked_volume *volume, enum tenure next);
bool tenure_is_confirmed(const struct tracked_volume *volume);
/* Returns true if local pods have a deadline, or must get one. */
bool tenure_is_fenced(const struct tracked_volume *volume);
/* Asserts that the states agree with each other and with the binding, after a reconciliation. */
void tracked_validate(const struct tracked_volume *volume, uint64_t self, boot_ms_t now_boot_ms);

#endif
