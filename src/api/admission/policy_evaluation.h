/* ValidatingAdmissionPolicies and their bindings (docs/adr/0115). */
#ifndef SHOAL_API_ADMISSION_POLICY_EVALUATION_H
#define SHOAL_API_ADMISSION_POLICY_EVALUATION_H

#include "src/api/admission/step.h"

/* ---- policy_evaluation.c */
extern const struct admission_step policies_step;

/* ---- policy_kinds.c */
/* Returns the bindings whose policy exists, as a borrowed array that is never modified. Each item
 * has the binding's `name` and `spec`, and the policy's spec as `policy`. */
json_t *policies_bindings(struct api *api);
/* Returns the served kind that a ParamKind names, or NULL. */
const struct model_kind_info *policies_param_kind(struct api *api, const json_t *param_kind);

/* Hooks for `struct api_kind`. A policy can show its parameters in its messages, so whoever chooses
 * them must be allowed to read them. */
bool policy_admit(struct api_request *request, const struct model_object *object);
bool policy_binding_admit(struct api_request *request, const struct model_object *object);

#endif
