/* A Job's successPolicy, which lets an Indexed Job succeed before all of its indexes have. */
#ifndef SHOAL_MODEL_KINDS_BATCH_SUCCESS_POLICY_H
#define SHOAL_MODEL_KINDS_BATCH_SUCCESS_POLICY_H

#include "decode/decoder.h"
#include "kinds/common.h"

/* Checks the policy against the other fields of a Job's `spec`. */
void model_check_success_policy(struct model_checker *checker, const json_t *spec,
                                const struct model_path *path);
/* Decodes the rules in a Job's `spec` into `run`. */
void model_decode_success_policy(struct model_decoder *decoder, const json_t *spec,
                                 struct model_job *run);

#endif
