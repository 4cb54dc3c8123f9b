/* The usage of ResourceQuotas. Each function reads all objects of the namespace. */
#ifndef SHOAL_CONTROLLERS_QUOTA_USAGE_H
#define SHOAL_CONTROLLERS_QUOTA_USAGE_H

#include "controllers/control.h"

/* These implement shoal/quota_usage.h. The cost is 0 only for a namespace without quotas. */
json_t *control_quota_usage(const struct control *control, const struct control_view *view,
                            const json_t *quotas, const char *key, struct bytes body);
size_t control_quota_cost_bytes(const struct store *store, const char *namespace_name);

/* Returns false if a controller's write of the workload `key` would raise a usage above its quota,
 * or if the namespace is too large to check. */
bool control_quota_has_room(const struct control *control, const struct control_view *view,
                            const char *key, struct bytes body);

#endif
