/* How the revisions of a workload are identified, and how they record the result of a rollout. */
#ifndef SHOAL_CONTROLLERS_ROLLOUTS_REVISION_STATUS_H
#define SHOAL_CONTROLLERS_ROLLOUTS_REVISION_STATUS_H

#include "src/core/controllers/control_internal.h"

/* Fills in the status of a revision object. Returns false for any other object. */
bool revision_status(const struct control *control, const struct control_view *view,
                     const struct store_object *object, json_t *status);
void revision_copy_hash(const struct model_kind_info *workload, const struct store_object *revision,
                        char hash[static MODEL_REVISION_HASH_BYTES]);

#define ROLLOUT_COMPLETE "complete"
#define ROLLOUT_FAILED   "failed"

/* Sets `ret_view->rollout`. */
void rollout_show(const struct control_view *view, const struct control_workload *workload,
                  struct workload_view *ret_view);
/* Returns the workload's revision for the template, or NULL if there is none yet. */
const struct store_object *revision_find(const struct store *store,
                                         const struct store_object *workload,
                                         uint64_t template_hash);

#endif
