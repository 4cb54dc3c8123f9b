/* Binding a PVC to a volume that is already on this node's disk (docs/adr/0061). */
#ifndef SHOAL_API_ADOPT_H
#define SHOAL_API_ADOPT_H

#include "api/api.h"
#include "spec/kind.h"

/* A format for the name of the node. */
#define API_ADOPT_HAS_DATA                                                                         \
    "the PVC already has a volume on %s. Use --replace to keep that as an orphaned volume, or "    \
    "name a new PVC"

/* What api_host.volume_assign does to an orphaned or released volume. */
struct api_volume_assignment {
    char volume[SPEC_NAME_CHARS_MAX + 1]; /* its name now */
    char name[SPEC_NAME_CHARS_MAX + 1];   /* its new name: that of the PVC's volume */
    char claim[SPEC_KEY_TEXT_BYTES_MAX];
    uint8_t claim_uid[16];
    bool is_bound_here; /* the PVC is; the new name then takes effect at once */
    bool replace;       /* data that the PVC has on this node may become an orphaned volume */
    bool discard;       /* an earlier reclaim policy of Retain no longer applies */
};

/* Binds the PVC to this node if it is still bound to `from`, a former identity of this disk. Calls
 * `done` exactly once, possibly before it returns; `error` is NULL on success. ERROR_CONFLICT: the
 * binding has changed. ERROR_UNAVAILABLE or ERROR_TIMEOUT: no majority of the voters responded. */
void api_recover_volume(struct api *api, const char *claim_key, uint64_t from,
                        void (*done)(void *user, const char *claim_key, const struct error *error),
                        void *user);

#endif
