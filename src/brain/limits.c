/* Measures the usage of the core's limits (base/limit.h). */
#include "store/limits.h"
#include "brain_internal.h"
#include "service/limits.h"

void brain_measure_limits(const struct brain *brain, struct limits *limits)
{
    store_measure_limits(brain->store, limits);
    services_measure_limits(brain->services, limits);
    registers_measure_limits(brain->registers, limits);
    limits->of[LIMIT_BANS] = (struct limit_usage){brain->bans.count, BANS_MAX};
    limits->of[LIMIT_QUARANTINES] = (struct limit_usage){brain->quarantines.count, QUARANTINES_MAX};
}
