/* Volumes that arrive from another node. */
#ifndef SHOAL_VOLUME_IMPORT_H
#define SHOAL_VOLUME_IMPORT_H

#include "volume/volume.h"

struct volume_arrival {
    /* The stream, as in struct dirtree_receiving. */
    int (*read)(void *context, struct bytes *ret_piece, struct error *error);
    void *context;
    struct bytes about;
    const atomic_bool *cancelled; /* may be NULL */
};

/* Receives the data, syncs it, reads it back, and compares its digest with the sender's. Only then
 * it becomes the volume, durably, and an older copy is kept as an orphaned volume. After a failure
 * the volume is as it was. ERROR_NO_SPACE: too little of the disk would be free. ERROR_CORRUPT: the
 * digests differ. */
int volume_import(const char *data_dir, const char *name, const struct volume_arrival *arrival,
                  uint64_t *ret_digest, struct error *error);
/* Returns how many bytes of volumes this node can still accept. */
uint64_t volume_available_bytes(const char *data_dir);

#endif
