/* What users see of the queue of waiting pods (proto/queue.md). */
#ifndef SHOAL_QUEUE_H
#define SHOAL_QUEUE_H

#include "shoal/core.h"

struct core_queue_query {
    const uint8_t *workload_uid; /* Selects the entries of one workload, unless it is NULL. */
    const char *namespace_name;  /* Selects those of one namespace, unless it is "". */
    /* Returns true if the result may name the namespace and its workloads. It is called once for
     * each, and must not use the queue. */
    bool (*may_see)(void *context, const char *namespace_name);
    void *context;
};
/* Returns a new reference to a Queue (docs/reference/problems.md#the-queue).
 * O(entries * log entries + nodes). */
json_t *core_queue(const struct core *core, const struct core_queue_query *query);

/* Returns true for a Job, batch Pod or model whose missing pods merely wait their turn, and for a
 * model whose first pod is starting. Of Jobs that are alike, and would not fit even if all others
 * ended, it is false only for the first. */
bool core_awaits_turn(const struct core *core, const uint8_t workload_uid[static 16]);

#endif
