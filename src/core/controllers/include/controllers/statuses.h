/* These implement the functions of shoal/statuses.h. */
#ifndef SHOAL_CONTROLLERS_STATUSES_H
#define SHOAL_CONTROLLERS_STATUSES_H

#include "controllers/control.h"

typedef void (*control_workload_visit)(void *context, const char *key,
                                       const uint8_t uid[static 16]);

void control_each_reconciled(const struct control *control, uint64_t *position,
                             control_workload_visit visit, void *context);
const char *control_next_waiting(const struct control *control, const struct store *store,
                                 const char *prefix, const char *after,
                                 control_workload_visit visit, void *context);

#endif
