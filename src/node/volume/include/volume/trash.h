/* Deletes volume data (docs/adr/0061). `volume_delete` is the only way to do so, and it requires a
 * proof. It moves the volume to DATA_DIR/volumes/.trash/TIME-NAME and records the proof there. The
 * data is removed once the agent has run for another VOLUME_TRASH_SECONDS. scripts/checks/calls
 * rejects any other code that removes or renames volumes. */
#ifndef SHOAL_VOLUME_TRASH_H
#define SHOAL_VOLUME_TRASH_H

#include "volume/orphan_detection.h"
#include "volume/replica.h"
#include "volume/volume.h"

#define VOLUME_TRASH_SECONDS 86400

/* Permission to delete a volume. Only the volume_proof_of_*() functions create one. They return
 * NULL if deletion is not known to be safe. */
struct volume_proof;

/* Proves that this node has the tombstone of the volume's PVC and that the reclaim policy is
 * Delete. */
struct volume_proof *volume_proof_of_tombstone(const char *name,
                                               const struct volume_manifest *manifest,
                                               const struct volume_facts *facts);
/* Proves that this copy has a receipt (volume/receipt.h) for a move that the binding shows as
 * verified. */
struct volume_proof *volume_proof_of_move(const char *name, const struct volume_manifest *manifest,
                                          const struct volume_facts *facts);
/* Proves that the volume, whose files have `digest`, equals the replica that a failover has
 * promoted in its place. */
struct volume_proof *volume_proof_of_failover(const char *name,
                                              const struct volume_manifest *manifest,
                                              const struct volume_facts *facts, uint64_t digest);
/* Proves that a replica is no longer needed. Only `replica_remove` may use it, to hold the lock. */
struct volume_proof *volume_proof_of_replica(const struct replica *replica,
                                             const struct replica_facts *facts);
/* Moves the proof's volume to the trash and frees the proof. `now_seconds` is only for display.
 * Fails with ERROR_DENIED if `proof` is NULL. */
int volume_delete(const char *data_dir, struct volume_proof *proof, uint64_t now_seconds,
                  struct error *error) __attribute__((warn_unused_result));

/* Ages each trash entry by `elapsed_seconds` and removes expired entries. The time comes from the
 * boot clock, never the wall clock. May take minutes. */
int volume_age_trash(const char *data_dir, uint64_t elapsed_seconds, struct error *error);
/* Moves volumes that were trashed without a deletion proof back out of the trash, newest first.
 * A crash can leave such entries. A volume is renamed if its name is taken. */
int volume_rescue_trash(const char *data_dir, struct error *error);

#endif
