/* The usage of ResourceQuotas. Each function reads all objects of the namespace. */
#ifndef SHOAL_QUOTA_USAGE_H
#define SHOAL_QUOTA_USAGE_H

#include "shoal/core.h"

/* Returns the usage of `quotas`, a list of stored quotas of one namespace, if the object `key` had
 * `body`, or the current usage if `key` is NULL. The result is a new list that has, for each quota,
 * a map from resources to thousandths. */
json_t *core_quota_usage(struct core *core, const json_t *quotas, const char *key,
                         struct bytes body);
/* Returns how much data `core_quota_usage` reads, times the number of quotas in the namespace. */
size_t core_quota_cost_bytes(const struct core *core, const char *namespace_name);

#endif
