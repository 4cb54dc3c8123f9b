/* Fills in and classifies the reasons for which a node cannot run a pod. */
#include "placement/reason.h"
#include "base/status/cause.h"

#include <stdarg.h>
#include <stdio.h>

void place_reason_set(struct place_reason *reason, enum cause cause, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(reason->text, sizeof(reason->text), format, arguments);
    va_end(arguments);
    reason->cause = cause;
    reason->resource = NULL;
}

bool place_is_resolvable(enum cause cause)
{
    return cause == CAUSE_SHORTAGE || cause == CAUSE_HOST_PORT || cause == CAUSE_ANTI_AFFINITY;
}
