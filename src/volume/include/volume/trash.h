/*
 * Deleting volume data (docs/adr/0061). volume_delete is the only way, and it needs a proof. It
 * moves the volume to DATA_DIR/volumes/.trash/TIME-NAME and records the proof there. The data is
 * removed once the agent has run for another VOLUME_TRASH_SECONDS.
 * scripts/check-calls rejects any other code that removes or renames volumes.
 */
#ifndef SHOAL_VOLUME_TRASH_H
#define SHOAL_VOLUME_TRASH_H

#include "volume/state.h"
#include "volume/volume.h"

#define VOLUME_TRASH_SECONDS 86400

/* Only the next two functions can create one. They return NULL if the evidence is insufficient. */
struct volume_proof;

/* This node has the tombstone of the volume's PVC, and the reclaim policy is Delete. */
struct volume_proof *volume_proof_of_tombstone(const char *name,
                                               const struct volume_manifest *manifest,
                                               const struct volume_facts *facts);
/* This copy has a receipt (volume/receipt.h), and the PVC's binding shows that move as verified. */
struct volume_proof *volume_proof_of_move(const char *name, const struct volume_manifest *manifest,
                                          const struct volume_facts *facts);
/* Moves the volume of the proof to the trash, and frees the proof. `now_seconds` is shown to users
 * and has no other effect. ERROR_DENIED: `proof` is NULL. */
int volume_delete(const char *data_dir, struct volume_proof *proof, uint64_t now_seconds,
                  struct error *error);

/* Adds `elapsed_seconds`, measured by the boot clock, to the age of everything in the trash, and
 * removes what is old enough. The wall clock plays no part. May take minutes. */
int volume_age_trash(const char *data_dir, uint64_t elapsed_seconds, struct error *error);
/* Moves what is in the trash without a proof back among the volumes, newest first. Earlier versions
 * of Shoal left such entries. A volume whose name is taken gets another. */
int volume_rescue_trash(const char *data_dir, struct error *error);

#endif
