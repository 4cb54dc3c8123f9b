/* Binds a PVC to a volume that already exists on this node's disk (docs/adr/0061). */
#ifndef SHOAL_API_ADOPT_H
#define SHOAL_API_ADOPT_H

#include "api/api.h"
#include "model/kind.h"

/* Error for a PVC that already has data. The format takes the node name. */
#define API_ADOPT_HAS_DATA                                                                         \
    "the PVC already has a volume on %s. Use --replace to keep it as an orphaned volume, or "      \
    "use a new PVC"

/* Describes how `api_host_volumes.assign` attaches an orphaned or released volume to a PVC. */
struct api_volume_assignment {
    char volume[MODEL_NAME_CHARS_MAX + 1]; /* The volume's current name. */
    char name[MODEL_NAME_CHARS_MAX + 1];   /* New name, which is the name of the PVC's volume. */
    char pvc[MODEL_KEY_TEXT_BYTES_MAX];
    uint8_t pvc_uid[16];
    /* The PVC is bound to this node, so renaming the volume takes effect immediately. */
    bool is_bound_here;
    /* Allows replacing the PVC's current volume on this node, which then becomes orphaned. */
    bool replace;
    /* The volume belongs to a temporary PVC, which gets the PVC's current data in exchange. */
    bool exchange;
    bool discard; /* Clears the volume's earlier Retain reclaim policy. */
    /* Set by `api_host_volumes.reserve` if `exchange` applies, because the PVC has data here. */
    bool is_in_place;
};

/* What this node's disk knows about a PVC's binding. */
struct api_volume_recovery {
    char pvc[MODEL_KEY_TEXT_BYTES_MAX];
    uint64_t from; /* The bound node: this one, or a former node ID of this disk. */
    /* The binding has reached these. It is lower only if it was restored from an earlier state. */
    uint32_t revision, epoch;
};

/* Binds the PVC to this node if it is still bound to `from`, and raises its revision and epoch to
 * those of the disk. Calls `done` exactly once, possibly before returning, with a NULL `error` on
 * success. Fails with ERROR_CONFLICT if the binding has changed, and with ERROR_UNAVAILABLE or
 * ERROR_TIMEOUT if no majority of the voters responded. */
void api_recover_volume(struct api *api, const struct api_volume_recovery *recovery,
                        void (*done)(void *user, const char *pvc_key, const struct error *error),
                        void *user);

#endif
