/* How much of the core's limits is in use (base/limit.h). */
#include "store/limits.h"
#include "brain_internal.h"
#include "service/limits.h"

void brain_measure_limits(const struct brain *brain, struct limits *limits)
{
    struct registers_stats registers;
    registers_stats(brain->registers, &registers);
    store_measure_limits(brain->store, limits);
    services_measure_limits(brain->services, limits);
    limits->of[LIMIT_REGISTERS] = (struct limit_usage){registers.records, REGISTERS_MAX_DEFAULT};
    limits->of[LIMIT_BANS] = (struct limit_usage){brain->bans.count, BANS_MAX};
    limits->of[LIMIT_QUARANTINES] = (struct limit_usage){brain->quarantines.count, QUARANTINES_MAX};
}
