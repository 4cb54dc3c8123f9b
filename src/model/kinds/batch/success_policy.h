/* A Job's successPolicy, which lets an Indexed Job succeed before all of its indexes have. */
#ifndef SHOAL_MODEL_KINDS_BATCH_SUCCESS_POLICY_H
#define SHOAL_MODEL_KINDS_BATCH_SUCCESS_POLICY_H

#include "model/decode/workload.h"
#include "src/model/kinds/common.h"

/* Checks the policy against the other fields of a Job's `spec`. */
void model_check_success_policy(struct model_checker *checker, const json_t *spec,
                                const struct model_path *path);

#endif
