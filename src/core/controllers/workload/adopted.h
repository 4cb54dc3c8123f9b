/* Counts what a workload has adopted (objects/adoption.c). Adopted objects run their own pods, and
 * the workload has that many fewer slots. */
#ifndef SHOAL_CONTROLLERS_WORKLOAD_ADOPTED_H
#define SHOAL_CONTROLLERS_WORKLOAD_ADOPTED_H

#include "controllers/control.h"
#include "kinds/controller.h"
#include "store/objects.h"

struct reconcile_context;
struct control_workload;

/* Sets the workload's parent from its current version. */
void adopted_note_spec(const struct reconcile_context *ctx, struct control_workload *workload,
                       struct bytes body);
/* Makes the workload with this UID, if there is one, reconcile and count again. */
void adopted_recount(struct control *control, const uint8_t uid[static 16], boot_ms_t now_boot_ms);
/* Makes the workload's parent, if it has one, count again. */
void adopted_wake_parent(const struct reconcile_context *ctx,
                         const struct control_workload *workload);
/* Returns how many of `slots_count` slots the workload needs. Its spec must be decoded. */
uint32_t adopted_limit_slots(const struct reconcile_context *ctx, struct control_workload *workload,
                             uint32_t slots_count);
/* Adds the adopted pods to `ret_view`. O(1) if the workload has adopted nothing. */
void adopted_show(const struct control *control, const struct control_view *view,
                  const struct control_workload *workload, struct workload_view *ret_view);

/* Returns the object with `key` if the workload with this key and UID has adopted it, else NULL. */
const struct store_object *adopted_object(const struct store *store, const char *parent_key,
                                          const uint8_t parent_uid[static 16], const char *key);
/* Returns true if the ReplicaSet is named after the Deployment's current template. */
bool adopted_is_current(const char *parent_key, const struct model_workload *spec, const char *key);
enum adopted_pod { ADOPTED_POD_ACTIVE, ADOPTED_POD_ABSENT, ADOPTED_POD_FINISHED };
/* Returns whether a standalone Pod counts as a replica. A Pod that is bound to a node and does not
 * run there is absent, because its node may have failed. */
enum adopted_pod adopted_pod_state(const struct control *control, const struct store *store,
                                   const struct store_object *pod);

#endif
