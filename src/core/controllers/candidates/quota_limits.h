/* A Job waits for its ResourceQuotas, instead of being rejected (proto/queue.md 2). The plan knows
 * the quotas without scopes. pods/quota_wait.c checks all of them before a pod starts. */
#ifndef SHOAL_CONTROLLERS_CANDIDATES_QUOTA_LIMITS_H
#define SHOAL_CONTROLLERS_CANDIDATES_QUOTA_LIMITS_H

#include "src/core/controllers/state/workloads.h"

/* The least that any quota without scopes allows; UINT64_MAX where none has a limit. */
struct quota_limits {
    struct model_requests requests; /* Its `extended` points to the next member. */
    struct model_resource extended[PLACE_DEVICES_MAX];
    uint64_t pods_count;
};
/* Finds the limits on what `spec` requests. Returns false if its namespace has no such quota. */
bool quota_limits_find(const struct store *store, const struct model_workload *spec,
                       struct quota_limits *ret_limits);
/* Schedules the workloads that wait in the namespace of the quota at `key`. O(its Jobs). */
void quota_limits_changed(struct control *control, const char *key, boot_ms_t now_boot_ms);

#endif
