/* Makes Events of what happens: to the pods of this node, to its neighbours, to objects written
 * here. */
#ifndef SHOAL_API_RECORDER_H
#define SHOAL_API_RECORDER_H

#include "api_internal.h"

struct recorder;

struct recorder *recorder_new(void);
void recorder_free(struct recorder *recorder);

void recorder_tick(struct api *api);
boot_ms_t recorder_deadline(const struct api *api);

/* The claim of the pod, or the status of the member, has changed. */
void record_claim(struct api *api, struct bytes pod_uid);
void record_member(struct api *api, uint64_t node);
/* The number of replicas in the spec of a stored workload; -1: it has none. */
int64_t recorder_replicas(const struct spec_kind_info *kind, struct bytes body);
/* A user has written it here; `before` -1: there was no such workload. From now on it is looked
 * whether all its pods find a node. */
void record_written(struct api *api, const struct spec_kind_info *kind,
                    const struct brain_object *object, int64_t before);

/* `object`, which `owner` owns, is new: a CronJob tells which Jobs are made for it. */
void record_made(struct api *api, const struct brain_object *owner,
                 const struct brain_object *object);

/* The object has changed: tells if this node wrote it as a stopped canary. */
void record_stopped(struct api *api, const char *key);

#endif
