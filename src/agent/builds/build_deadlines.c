#include "build_deadlines.h"

#define HOUR_MS ((uint64_t)3600 * 1000)

bool build_is_overdue(const char *namespace_name, uint64_t running_ms)
{
    return namespace_name != NULL && running_ms > BUILD_HOURS_MAX * HOUR_MS;
}
