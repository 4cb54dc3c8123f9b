/* The header of a delta between a volume and a replica (proto/volumes.md 2). */
#ifndef SHOAL_VOLUME_DELTA_H
#define SHOAL_VOLUME_DELTA_H

#include <jansson.h>

#include "base/time.h"
#include "volume/manifest.h"

struct volume_delta {
    char pvc[VOLUME_PVC_BYTES_MAX]; /* The PVC's key. */
    char uid[40];                   /* The PVC's UID. */
    wall_ms_t created_wall_ms;      /* When the PVC was created. */
    uint32_t epoch, adopted_epoch;  /* As in the binding. */
    wall_ms_t instant_wall_ms;
    uint64_t sender; /* The ID of the bound node. */
    /* Identifies the volume's data directory on that node. It changes if the directory is
     * replaced. */
    uint64_t origin;
    /* The digests before and after the delta. If they are equal, the header is the whole delta. */
    uint64_t base_digest, digest;
    uint64_t metadata_digest;
    uint64_t used_bytes; /* See `struct dirtree_summary`. */
    bool is_empty;       /* The volume has no files. */
    bool is_live; /* Pods were writing to the data, so the result is not a consistent copy. */
};

/* Returns a new reference. */
json_t *volume_delta_encode(const struct volume_delta *delta);
/* Returns false if `json` is not a header. */
bool volume_delta_decode(const json_t *json, struct volume_delta *ret_delta);

#endif
