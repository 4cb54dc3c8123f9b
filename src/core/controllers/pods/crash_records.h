/* Remembers the crashes of a workload's containers in its failure record
 * (model/object/failure_record.h), and decides when they are a problem (docs/adr/0227). */
#ifndef SHOAL_CONTROLLERS_PODS_CRASH_RECORDS_H
#define SHOAL_CONTROLLERS_PODS_CRASH_RECORDS_H

#include "src/core/controllers/control_internal.h"

struct crash {
    char pod[MODEL_NAME_CHARS_MAX + 1], container[MODEL_NAME_CHARS_MAX + 1], template[17];
    const char *reason; /* NULL if no crash counts. */
    int64_t exit_code;
    bool is_long;
};

/* Compares two successive assignments of one pod, and describes a container's crash in between. The
 * result's `reason` is NULL if there was none that counts. `before` may be NULL. */
struct crash crashes_find(const struct wire_assignment *before,
                          const struct wire_assignment *after);
/* Adds that crash to the workload's record. */
void crashes_record(const struct reconcile_context *ctx, const struct control_workload *workload,
                    const struct crash *crash);

#endif
