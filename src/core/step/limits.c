/* Measures the usage of the core's limits (base/limit.h). */
#include "store/limits.h"
#include "core_internal.h"
#include "service/limits.h"

void core_measure_limits(const struct core *core, struct limits *limits)
{
    store_measure_limits(core->store, limits);
    services_measure_limits(core->services, limits);
    registers_measure_limits(core->registers, limits);
    limits->of[LIMIT_BANS] = (struct limit_usage){core->bans.count, BANS_MAX};
    limits->of[LIMIT_QUARANTINES] = (struct limit_usage){core->quarantines.count, QUARANTINES_MAX};
}
