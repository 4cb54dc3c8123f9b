/* Records Events about local pods, the nodes that precede this one in ID order, and objects written
 * through this node. */
#ifndef SHOAL_API_EVENTS_RECORDER_H
#define SHOAL_API_EVENTS_RECORDER_H

#include "src/api/api_internal.h"

struct recorder;

struct recorder *recorder_new(void);
void recorder_free(struct recorder *recorder);

void recorder_tick(struct api *api);
boot_ms_t recorder_deadline(const struct api *api);

/* Record Events for a changed pod assignment or member status. */
void record_assignment(struct api *api, struct bytes pod_uid);
void record_member(struct api *api, uint64_t node);
/* Returns spec.replicas of a stored workload, or -1 if it has none. */
int64_t recorder_replicas(struct api *api, const struct model_kind_info *kind,
                          const struct store_object *object);
/* Records Events for a user's write, and starts checking that the workload's pods get scheduled.
 * `before` is the previous replica count, or -1 for a new workload. */
void record_user_write(struct api *api, const struct model_kind_info *kind,
                       const struct store_object *object, int64_t before);

/* Records an Event on `owner` for its new dependent `object`, such as a CronJob's Job. */
void record_created(struct api *api, const struct store_object *owner,
                    const struct store_object *object);

/* Records an Event if the changed Ingress is a stopped canary and this node made the change. */
void record_stopped(struct api *api, const char *key);

#endif
