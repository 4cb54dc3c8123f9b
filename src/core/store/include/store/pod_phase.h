/* The order of a pod's phases, and the phase of a pod that several nodes have taken (ADR 0182). */
#ifndef SHOAL_STORE_POD_PHASE_H
#define SHOAL_STORE_POD_PHASE_H

#include "store/assignments.h"

static inline bool phase_is_final(enum wire_pod_phase phase)
{
    return phase == WIRE_POD_PHASE_SUCCEEDED || phase == WIRE_POD_PHASE_FAILED;
}

/* Returns the later of two phases; `first` if that is final. */
static inline enum wire_pod_phase phase_later(enum wire_pod_phase first, enum wire_pod_phase second)
{
    return phase_is_final(first) || first > second ? first : second;
}

struct store_pod_phase {
    enum wire_pod_phase phase;
    uint64_t node; /* The node that has announced it; 0 for Pending. */
};

/* Returns the latest phase in any assignment with this UID, including stale and released ones. A
 * pod that has become separate counts at most as Running. O(nodes). Invalidates no earlier result.
 */
struct store_pod_phase store_pod_phase(const struct store *store, const uint8_t pod_uid[static 16]);

#endif
