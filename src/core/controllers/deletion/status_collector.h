/* Deletes the stored status of a deleted object (model/object/status_register.h). */
#ifndef SHOAL_CONTROLLERS_DELETION_STATUS_COLLECTOR_H
#define SHOAL_CONTROLLERS_DELETION_STATUS_COLLECTOR_H

#include "src/core/controllers/control_internal.h"

/* Returns true if `object` is a status that does not belong to a current stored object. */
bool status_is_orphaned(const struct store *store, const struct store_object *object);
/* Returns when to look at the status again, or BOOT_MS_NEVER. */
boot_ms_t status_collector_run(const struct reconcile_context *ctx, const char *key);

#endif
