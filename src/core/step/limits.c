/* Measures the usage of the core's limits (base/limit.h). */
#include "store/limits.h"

#include <string.h>

#include "base/minmax.h"
#include "base/text.h"
#include "controllers/quota_usage.h"
#include "model/admission/quota.h"
#include "service/limits.h"
#include "shoal/quotas.h"
#include "src/core/step/core_internal.h"

void core_measure_limits(const struct core *core, struct limits *limits)
{
    store_measure_limits(core->store, limits);
    services_measure_limits(core->services, limits);
    registers_measure_limits(core->registers, limits);
    limits->of[LIMIT_BANS] = (struct limit_usage){core->bans.count, BANS_MAX};
    limits->of[LIMIT_QUARANTINES] = (struct limit_usage){core->quarantines.count, QUARANTINES_MAX};
}

void core_measure_workload_limits(const struct core *core, struct limits *limits)
{
    struct model_key last = {0};
    uint64_t largest_bytes = 0;
    STORE_OBJECTS_FOREACH (quota, core->store, MODEL_KEY_PREFIX(&model_kind_resourcequota, NULL)) {
        struct model_key key;
        if (!model_key_parse(quota->key, &key) ||
            string_equal(key.namespace_name, last.namespace_name))
            continue;
        last = key;
        largest_bytes = max_u64(largest_bytes, control_quota_cost_bytes(core->control, core->store,
                                                                        key.namespace_name));
    }
    control_measure_limits(core->control, limits);
    limits->of[LIMIT_NAMESPACE_QUOTA_BYTES] =
        (struct limit_usage){largest_bytes, MODEL_QUOTA_COST_BYTES_MAX};
}
