/* Replicas and failover of volumes. shoal/volume_replicas.h documents these functions. */
#ifndef SHOAL_CONTROLLERS_VOLUME_REPLICAS_H
#define SHOAL_CONTROLLERS_VOLUME_REPLICAS_H

#include "controllers/control.h"
#include "effect/replica_task.h"

void control_volume_event(struct control *control, const struct control_view *view,
                          const struct volume_event *event);
/* `advice` may be NULL. */
bool control_volume_has_newer_orphan(const struct control_view *view, const char *claim_key,
                                     struct buf *advice);
/* After VOLUME_AGENT_STOPPING: returns true once no volume that is in use has a lease. */
bool control_volumes_are_released(const struct control *control, const struct store *store,
                                  boot_ms_t now_boot_ms);
/* Returns the key of an unused volume on this node whose replicas are not complete yet, or NULL. */
const char *control_volume_awaiting_replica(const struct control *control,
                                            const struct control_view *view);

json_t *control_failover_plan(struct control *control, const struct control_view *view,
                              const char *claim_key, uint64_t node, struct error *error);
json_t *control_failover_progress(struct control *control, const struct control_view *view,
                                  const struct volume_event *request, struct error *error);

#endif
