/* Binds a PVC to a volume that already exists on this node's disk (docs/adr/0061). */
#ifndef SHOAL_API_ADOPT_H
#define SHOAL_API_ADOPT_H

#include "api/api.h"
#include "model/kind.h"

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

#endif
