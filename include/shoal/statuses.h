/* Tells a reader whose status may have changed without an EFFECT_NOTIFY (docs/adr/0180). A status
 * is computed from the store and from the controllers' state, which follows the store with a delay.
 */
#ifndef SHOAL_STATUSES_H
#define SHOAL_STATUSES_H

#include "shoal/core.h"

/* `key` and `uid` name a workload, whose object may be gone. It must not step the core. */
typedef void (*core_workload_visit)(void *context, const char *key, const uint8_t uid[static 16]);

/* Visits the workloads that were reconciled since the call that set `*position`, which starts at 0.
 * O(visited workloads). */
void core_each_reconciled(const struct core *core, uint64_t *position, core_workload_visit visit,
                          void *context);
/* Visits the first workload after the key `after` that has the key prefix and lacks a Ready pod.
 * Its status gives a reason, which depends on the whole cluster. Returns its key, which is valid
 * until the next step, or NULL if there is none. O(unfinished workloads that it skips). */
const char *core_next_waiting(const struct core *core, const char *prefix, const char *after,
                              core_workload_visit visit, void *context);

#endif
