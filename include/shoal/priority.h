/* The priority of pods, which decides preemption and eviction. */
#ifndef SHOAL_PRIORITY_H
#define SHOAL_PRIORITY_H

#include "shoal/core.h"

/* Returns the value of a PriorityClass. If the name is "" or unknown, returns that of the default
 * class, or 0. O(PriorityClasses). */
int32_t core_priority(const struct core *core, const char *class_name);

#endif
