/* Moves the data of a volume from a directory into a dedicated file system (volume/filesystem.h).
 * The volume is unchanged until one rename replaces its data, also across a power loss. All of
 * these functions block. */
#ifndef SHOAL_VOLUME_CONVERSION_H
#define SHOAL_VOLUME_CONVERSION_H

#include "volume/volume.h"

/* The strings and `cancelled` must outlive the conversion. */
struct volume_conversion_options {
    const char *data_dir, *name;
    uint64_t size_bytes; /* Of the PVC. */
    uint64_t staging_id; /* An unused ID for volume/captures.h. */
    const atomic_bool *cancelled;
};

struct volume_conversion;

/* Creates the file system, and copies the data while pods may write to it. Call
 * `volume_conversion_close` also after a failure. */
int volume_conversion_open(const struct volume_conversion_options *options,
                           struct volume_conversion **ret_conversion, struct error *error);
/* Copies what has changed since, and compares the metadata of both trees. Nothing may write to the
 * volume from now on. */
int volume_conversion_complete(struct volume_conversion *conversion, struct error *error);
/* Makes the copy the volume's data, and moves the directory to the trash. Fails with ERROR_CONFLICT
 * if the volume has got other data meanwhile. `now_seconds` is only for display. */
int volume_conversion_commit(struct volume_conversion *conversion, uint64_t now_seconds,
                             struct error *error);
/* Removes the copy unless it was committed. */
void volume_conversion_close(struct volume_conversion *conversion);

#endif
