/* Replicas and failover of volumes. shoal/volume_replicas.h documents these functions. */
#ifndef SHOAL_CONTROLLERS_VOLUME_REPLICAS_H
#define SHOAL_CONTROLLERS_VOLUME_REPLICAS_H

#include "controllers/control.h"
#include "effect/replica_task.h"

bool control_replica_task_take(struct control *control, struct replica_task *ret_task);
void control_replica_report(struct control *control, const struct replica_report *report);
void control_replicas_loaded(struct control *control);
bool control_replica_event_take(struct control *control, struct replica_event *ret_event);
void control_replica_orphans_set(struct control *control, const struct replica_orphan *orphans,
                                 size_t count);
void control_volume_replaced(struct control *control, const char *claim_key);
/* `advice` may be NULL. */
bool control_volume_has_newer_orphan(const struct control_view *view, const char *claim_key,
                                     struct buf *advice);

json_t *control_failover_plan(struct control *control, const struct control_view *view,
                              const char *claim_key, uint64_t node, struct error *error);
json_t *control_failover_request(struct control *control, const struct control_view *view,
                                 const char *claim_key, const json_t *plan, bool node_is_off,
                                 struct error *error);

#endif
