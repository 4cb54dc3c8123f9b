/* Keeps the old templates that are in use (proto/placement.md 19). A node copies a template when it
 * leaves the store, and holds the copy until it is unused or saved (saved_templates.h). */
#ifndef SHOAL_CONTROLLERS_TEMPLATES_TEMPLATE_RETENTION_H
#define SHOAL_CONTROLLERS_TEMPLATES_TEMPLATE_RETENTION_H

#include "src/core/controllers/templates/saved_templates.h"

/* Finds a version with an old template and at least this generation. The result is zeroed if there
 * is none. For a template that was in use at the last reconciliation, this decodes nothing. */
struct saved_template retention_find(const struct store *store,
                                     const struct control_workload *workload, uint64_t generation,
                                     uint64_t template_hash);
/* Gives the copies from `control_queue_displaced` to their workloads. */
void retention_take_displaced(struct control *control);
/* Writes and deletes the workload's records. Call this after the slots are reconciled. */
void retention_reconcile(const struct reconcile_context *ctx, struct control_workload *workload);
void retention_free(struct control *control, struct control_workload *workload);

#endif
