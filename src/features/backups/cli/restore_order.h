/* The order in which a restore writes objects (docs/adr/0143). */
#ifndef SHOAL_BACKUPS_CLI_RESTORE_ORDER_H
#define SHOAL_BACKUPS_CLI_RESTORE_ORDER_H

#include "src/features/backups/cli/backup_objects.h"

/* A failure stops its namespace at the end of its stage, so
 * that no pod starts without its Secret or NetworkPolicy, and no operator generates a new one. */
enum restore_stage {
    STAGE_NAMESPACES,
    STAGE_SETTINGS,
    STAGE_CUSTOM, /* Operators act on these at once, so what they would generate comes first. */
    STAGE_WORKLOADS,
    STAGE_DEPENDENTS,
    STAGE_ADMISSION, /* Webhooks and policies, which must not block or change the other objects. */
    STAGES_COUNT
};

enum restore_stage restore_stage_of(const struct backup_object *object);
/* Compares two pointers to objects of one stage, for qsort. */
int restore_compare_objects(const void *left, const void *right);
/* Keeps a new object that had no floating address from getting one that a later object of the
 * backup will ask for. `json` is the document to write, or NULL. */
void restore_decline_address(const struct backup_objects *objects,
                             const struct backup_object *object, json_t *json);

#endif
