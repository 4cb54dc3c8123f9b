/* The problems that this node reports. */
#ifndef SHOAL_STEP_PROBLEMS_H
#define SHOAL_STEP_PROBLEMS_H

#include "src/core/step/core_internal.h"

/* Sets a problem, or clears it if `message` is NULL or empty. Returns true if anything changed; the
 * change is published at the end of the step. */
bool problems_set(struct core *core, const char *reason, enum problem_level level,
                  const char *message);
/* The same for a problem that has been built. */
bool problems_put(struct core *core, struct core_problem problem);
/* Fills the list for a node status, errors first, and returns its length. */
size_t problems_publish(struct core *core,
                        struct wire_problem ret_list[static WIRE_NODE_STATUS_PROBLEMS_COUNT_MAX]);

#endif
