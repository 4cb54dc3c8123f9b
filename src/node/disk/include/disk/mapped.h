/* Immutable copies of large values, which stop using anonymous memory once the state file has the
 * same bytes (docs/adr/0289). A copy keeps its address and contents until it is released.
 *
 * The disk can change a copy that is mapped from the file, so verify it before it is used. If it is
 * unreadable or damaged, the process restarts or exits with status 1. All calls belong to one
 * thread. */
#ifndef SHOAL_DISK_MAPPED_H
#define SHOAL_DISK_MAPPED_H

#include <signal.h>

#include "disk/disk.h"

/* Returns a copy of `value`, or NULL if it could not be mapped later or there are too many. */
const uint8_t *mapped_copy(struct bytes value);
void mapped_release(const uint8_t *data);
/* A reader uses a copy for a while after it has verified it, so a verification holds this long.
 * Hashing the copy for each lookup would stall a loop over the replicas of a large workload. */
#define MAPPED_VERIFIED_MS 10
/* Verifies the copy that contains `data`, if there is one and its last verification has expired. */
void mapped_verify(const uint8_t *data);
/* Verifies the closed copy that was verified least recently. */
void mapped_verify_oldest(void);

/* Reports the value that a key will have once `sequence` is committed; it is empty for a deletion.
 * Every later change of that key must be reported too, before its commit begins, because LMDB
 * reuses the pages of a replaced value. Sequences must not decrease. */
void mapped_note_change(enum disk_table table, struct bytes key, struct bytes value,
                        uint64_t sequence);

/* Both work for a few milliseconds, and return true if there is more to do. The first maps the
 * copies that are committed. The second leaves those that were verified to the page cache. */
bool mapped_map_some(struct disk *disk, uint64_t committed_sequence);
bool mapped_close_some(void);
bool mapped_is_used(void);

/* A handler of SIGBUS must call this first. */
void mapped_exit_if_unreadable(const siginfo_t *info);
/* Installs such a handler, which passes other faults on. Call it before anything else. `restart` is
 * called for a damaged copy, possibly in that handler. The process exits if it returns. */
void mapped_init(void (*restart)(void));

#endif
