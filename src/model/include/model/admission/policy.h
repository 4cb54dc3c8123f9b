/* Evaluates a ValidatingAdmissionPolicy as kube-apiserver does. Its expressions are compiled for
 * each evaluation, and nothing is kept. Every function tolerates any JSON. */
#ifndef SHOAL_MODEL_ADMISSION_POLICY_H
#define SHOAL_MODEL_ADMISSION_POLICY_H

#include "model/admission/request.h"

/* Returns the API version in which the rules of a MatchResources match, or NULL. Without
 * `resourceRules`, they match everything that is not excluded. Ignores the selectors. */
const char *model_policy_match_rules(const json_t *resources,
                                     const struct model_admission_request *request);
/* Returns true if the spec of a binding has "Deny", "Warn" or "Audit" among its actions. */
bool model_binding_has_action(const json_t *spec, const char *action);

/* All members are borrowed. */
struct model_policy_input {
    const json_t *spec;
    const json_t *request;             /* From `model_admission_describe`. */
    const json_t *object, *old_object; /* In the version in which the policy matched, or NULL. */
    const json_t *namespace_object, *params; /* Either may be NULL. */
    const struct cel_authorizer *authorizer;
};

/* The caller releases both values. */
struct model_policy_result {
    /* What the binding's actions apply to, as objects with `message`, `reason` and
     * `expressionIndex`. Errors are included unless the failure policy is Ignore. The error of an
     * audit annotation has `denies`, because it denies the request whatever the actions are. */
    json_t *failures;
    json_t *annotations; /* Maps keys to the values that are not empty. */
};

/* Takes at most MODEL_CONDITIONS_STEPS_MAX + CEL_REQUEST_STEPS_MAX steps. */
struct model_policy_result model_policy_evaluate(const struct model_policy_input *input);

#endif
