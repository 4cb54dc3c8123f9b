/* What other modules need to know about the spec and status of a Job. */
#ifndef SHOAL_MODEL_OBJECT_JOB_H
#define SHOAL_MODEL_OBJECT_JOB_H

#include <jansson.h>
#include <stdint.h>

#include "model/kube/kubernetes.h"

/* Returns true if managedBy in the Job's `spec`, which may be NULL, names another controller. That
 * controller then runs the Job and writes its status. */
bool model_job_is_external(const json_t *spec);
/* Returns how many pods of the Job must fit at once for it to start: all of a gang, or else one.
 * Returns 0 if Shoal starts none, as for a suspended Job. Also accepts a CronJob's jobTemplate. */
uint32_t model_job_pods_to_start(const json_t *job);
/* Returns "Complete" or "Failed" if that condition is true, or else NULL. */
const char *model_job_result(const struct kube_job_status *status);
/* Returns how many indexes a list such as "1,3-5" has, or -1 unless they are in ascending order and
 * below `completions`. Sets their entries in `ret_is_listed`, unless that is NULL. */
int64_t model_job_count_indexes(const char *text, int64_t completions, bool *ret_is_listed);

#endif
