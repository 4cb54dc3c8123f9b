/* Work that needs no attention (docs/adr/0264, docs/adr/0287). */
#ifndef SHOAL_FINISHED_H
#define SHOAL_FINISHED_H

#include "shoal/core.h"
#include "store/pods.h"

/* Returns true if the pod's final status was restored from disk, so that it needs no adoption. Call
 * it between EVENT_START and EVENT_ADOPTION_DONE. */
bool core_restores_finished_pod(const struct core *core, const uint8_t pod_uid[static 16]);
/* Takes an object of a workload's kind. Returns true if it is known to be a revision, a complete
 * Job, or the mirror of a finished pod. */
bool core_is_passive(const struct core *core, const uint8_t uid[static 16]);
/* Returns true for a finished pod that was deleted while its node is unreachable. Only that node
 * can release the assignment, which stays until it returns or is forgotten. Readers must skip it.
 */
bool core_pod_is_deleted(const struct core *core, const struct wire_assignment *assignment);
/* Returns true if a Job is known to be complete or failed, so that it starts no further pod. */
bool core_job_has_ended(const struct core *core, const uint8_t uid[static 16]);
/* Returns the workload's number of replicas if all are known to be Ready and its rollout has not
 * failed. Otherwise returns -1, and only its status can say more. Does not read the object. */
int64_t core_steady_replicas(const struct core *core, const struct store_object *object);

#endif
