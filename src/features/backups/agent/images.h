/* Backs up the images that are in no registry. Each image is stored once per series of
 * backups, as a snapshot with its blobs that has the tags "image=DIGEST" and "owner=SERIES". A
 * snapshot of objects names each of its images in a tag "uses=DIGEST". */
#ifndef SHOAL_BACKUPS_AGENT_IMAGES_H
#define SHOAL_BACKUPS_AGENT_IMAGES_H

#include "src/features/backups/agent/store_check_expire.h"

/* Stores the `images` (export.h) that the listed repository lacks, and adds to `tags`. Sets
 * `warning` and continues if no node has an image. Call it from a job's thread. */
int backup_images_store(struct backup_task *task, struct target *target, const json_t *images,
                        json_t *tags, struct error *warning, struct error *error);
/* Sets `expired`, which has a flag for each listed snapshot, for the images of `series` that no
 * remaining snapshot uses. */
void backup_images_expire(const struct target *target, uint64_t series, bool *expired);

#endif
