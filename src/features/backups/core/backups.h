/* Which node runs which off-site backup (docs/adr/0090). The rules for when are in
 * ../model/backup.h. */
#ifndef SHOAL_BACKUPS_CORE_BACKUPS_H
#define SHOAL_BACKUPS_CORE_BACKUPS_H

#include "shoal/core.h"
#include "src/features/backups/model/backup.h"

/* Returns false if off-site backup is not configured. */
bool core_backup_plan(const struct core *core, struct model_backup_plan *ret_plan);

/* Something to back up: a volume, or the cluster's objects and images. */
struct core_backup {
    char key[MODEL_KEY_TEXT_BYTES_MAX]; /* Of the record. */
    uint64_t node;                      /* The volume's node, or the coordinator. */
    /* For a volume. `subject` differs between PVCs of the same name. */
    uint64_t subject, epoch;
    wall_ms_t bound_wall_ms;
    bool is_excluded; /* By shoal.dev/backup. */
    struct model_backup_record record;
};

void core_backup_of_cluster(const struct core *core, struct core_backup *ret_backup);
/* Returns what identifies the backups of a PVC, also before it is bound. */
uint64_t core_backup_subject(const struct store_object *pvc);
/* Returns false if the PVC is not bound to a volume that Shoal provisioned. */
bool core_backup_of_volume(const struct core *core, const struct store_object *pvc,
                           struct core_backup *ret_backup);
/* Returns true if the object is the record of a volume whose PVC no longer exists. */
bool core_backup_record_is_stale(const struct core *core, const struct store_object *record);

#endif
