/* The retained snapshots of one volume, in a repository next to its data (docs/adr/0082). Except
 * for snapshot_store_list(), these functions block for a long time, and only one of them may run
 * for a volume at a time. */
#ifndef SHOAL_AGENT_SNAPSHOTS_SNAPSHOT_STORE_H
#define SHOAL_AGENT_SNAPSHOTS_SNAPSHOT_STORE_H

#include <jansson.h>
#include <stdatomic.h>

#include "base/buf.h"
#include "src/agent/volumes/capture.h"
#include "volume/volume.h"

struct snapshot_store {
    const char *data_dir, *volume;
    const atomic_bool *cancelled; /* May be NULL. */
};

/* Returns a new array of {"id", "timeMs", "sizeBytes", "addedBytes"}, in the order taken. */
json_t *snapshot_store_list(const struct snapshot_store *store);

/* Adds the capture, unless it is NULL, and then removes all but the last `keep_count` snapshots.
 * Fails with ERROR_CORRUPT, after doing both, if older snapshots are damaged. */
int snapshot_store_update(const struct snapshot_store *store, const struct capture *capture,
                          uint32_t keep_count, struct error *error);

/* Creates the volume `name` from the snapshot whose ID starts with `id`. The volume appears only
 * once it is complete and durable. */
int snapshot_store_restore(const struct snapshot_store *store, const char *id, const char *name,
                           struct bytes about, struct volume_sizing sizing, struct error *error);

#endif
