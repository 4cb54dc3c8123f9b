/* The usage of ResourceQuotas. Each function reads the namespace, except for finished Jobs. */
#ifndef SHOAL_CONTROLLERS_QUOTA_USAGE_H
#define SHOAL_CONTROLLERS_QUOTA_USAGE_H

#include "base/status/cause.h"
#include "controllers/control.h"

/* These implement `core_quota_check`, `core_quota_check_jobs` and `core_quota_usage`
 * (shoal/quotas.h). */
bool control_quota_check(const struct control *control, const struct control_view *view,
                         const json_t *implicit, const char *key, struct bytes body,
                         struct buf *rejection, enum cause *ret_cause);
void control_quota_check_jobs(const struct store *store, const char *key, struct bytes body,
                              struct buf *rejection);
json_t *control_quota_status(const struct control *control, const struct control_view *view,
                             const json_t *implicit, json_t *quota);

/* Quotas of one namespace. */
struct quotas {
    const struct kube_resource_quota **items;
    size_t count;
};
/* Returns the stored quotas, which are shared (KUBE_OF). Free `items` with `mem_free`. */
struct quotas control_quotas_of(const struct store *store, const char *namespace_name);

/* Returns the usage of `quotas`, of which there is at least one, if the object `key` had
 * `body`, or the current usage if `key` is NULL. The result is a new list that has, for each quota,
 * a map from resources to thousandths. */
json_t *control_quota_usage(const struct control *control, const struct control_view *view,
                            struct quotas quotas, const char *key, struct bytes body);
/* Returns how much data that reads, times the number of quotas; 0 only without quotas. */
size_t control_quota_cost_bytes(const struct control *control, const struct store *store,
                                const char *namespace_name);

/* Returns false if a controller's write of the workload `key` would raise a usage above its quota,
 * or if the namespace is too large to check. */
bool control_quota_has_room(const struct control *control, const struct control_view *view,
                            const char *key, struct bytes body);

#endif
