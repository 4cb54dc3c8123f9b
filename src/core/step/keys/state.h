/* The state of keys/, which `struct core` embeds. */
#ifndef SHOAL_STEP_KEYS_STATE_H
#define SHOAL_STEP_KEYS_STATE_H

#include "shoal/core.h"
#include "src/core/step/keys/ring.h"

/* The cluster keys. Changes to `ring` take effect only once they are on disk and copied to
 * `durable`. */
struct keys {
    bool present; /* False if this core runs without keys and nothing is sealed. */
    struct ring ring, durable;
    /* Disk sequence number of the pending write of `ring`; 0 if there is none. */
    uint64_t pending_sequence;
    bool wants_digests; /* The removal of a data key waits for the peers' digests. */
    /* The last `stale_secrets` digest that this node sent since the members changed, or 0. */
    uint64_t confirmed_digest;
    /* When to contact members whose keys differ; BOOT_MS_NEVER if none does. */
    boot_ms_t check_boot_ms;
    boot_ms_t lost_boot_ms; /* Earliest time to contact unreachable members again. */
    boot_ms_t
        response_boot_ms; /* Earliest time to respond again to a peer that uses an older key. */
};

#endif
