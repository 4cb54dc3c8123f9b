/* A Job's podFailurePolicy, which decides what the failure of a pod means for the Job. */
#ifndef SHOAL_MODEL_KINDS_BATCH_FAILURE_POLICY_H
#define SHOAL_MODEL_KINDS_BATCH_FAILURE_POLICY_H

#include "model/decode/workload.h"
#include "src/model/kinds/common.h"

/* Checks the policy against the other fields of a Job's `spec`. */
void model_check_failure_policy(struct model_checker *checker, const json_t *spec,
                                const struct model_path *path);

#endif
