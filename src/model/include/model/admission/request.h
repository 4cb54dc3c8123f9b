/* A request as admission webhooks and policies see it, and the functions that decide whether one of
 * them applies to it. They follow k8s.io/apiserver/pkg/admission, and do no I/O. */
#ifndef SHOAL_MODEL_ADMISSION_REQUEST_H
#define SHOAL_MODEL_ADMISSION_REQUEST_H

#include "base/buf.h"
#include "model/cel.h"

#define MODEL_ADMISSION_GROUP "admissionregistration.k8s.io"

/* All members are borrowed. No string is NULL, and any JSON value may be. */
struct model_admission_request {
    const char *operation;   /* "CREATE", "UPDATE", "DELETE" or "CONNECT". */
    const char *api_version; /* Of the resource, as in the URL: "v1", "apps/v1". */
    const char *resource, *subresource;
    /* The type of the objects, which a subresource may have of its own: "autoscaling/v1", "Scale".
     */
    const char *kind_api_version, *kind;
    const char *namespace_name, *name; /* Both are the name for a Namespace. */
    json_t *object, *old_object, *options, *user_info;
    bool dry_run;
    bool is_name_unknown;     /* It matches if it would under some name. */
    bool is_by_administrator; /* A quarantined configuration does not block it. */
    uint64_t tenant;          /* Whose budget the calls of webhooks use; 0 for none. */
    json_t *equivalents;      /* The resource's other API versions, as an array of strings. */
    json_t *namespace_object; /* NULL if there is no namespace, or it does not exist. */
};

/* Returns the request as an AdmissionRequest without `uid`, `object` and `oldObject`, for a webhook
 * or policy that matched it in `api_version`. The result is a new reference. */
json_t *model_admission_describe(const struct model_admission_request *request,
                                 const char *api_version);

/* ---- Rules and selectors */

/* Returns true for policies and their bindings, which are never subject to admission. */
bool model_admission_is_exempt(const struct model_admission_request *request);
/* Returns true for those kinds and for webhook configurations, which only policies see. */
bool model_admission_skips_webhooks(const struct model_admission_request *request);
/* Returns the API version in which one of `rules` matches, or NULL. It is the request's own, or one
 * of its equivalents unless `match_policy` is "Exact". `rules` is an array of RuleWithOperations or
 * NamedRuleWithOperations. Does not read the objects. */
const char *model_admission_match_rules(const json_t *rules, const char *match_policy,
                                        const struct model_admission_request *request);

enum model_match { MODEL_MATCH_NO, MODEL_MATCH_YES, MODEL_MATCH_ERROR };

/* Applies the `namespaceSelector` and `objectSelector` of a webhook or of MatchResources. The only
 * error is that the namespace is needed and does not exist. */
enum model_match model_admission_match_selectors(const json_t *selectors,
                                                 const struct model_admission_request *request);
/* Returns true if a LabelSelector, which may be NULL, is empty or matches a map of labels. */
bool model_label_selector_matches(const json_t *selector, const json_t *labels);

/* ---- Expressions */

/* The variables of every admission expression. A policy appends its own. */
enum {
    MODEL_VARIABLE_OBJECT,
    MODEL_VARIABLE_OLD_OBJECT,
    MODEL_VARIABLE_REQUEST,
    MODEL_VARIABLE_NAMESPACE,
    MODEL_VARIABLE_AUTHORIZER,
    MODEL_VARIABLE_REQUEST_RESOURCE,
    MODEL_ADMISSION_VARIABLES_COUNT
};

/* Declares those variables. The caller releases the result, which owns their schemas.
 * `authorizer` is borrowed, and may be NULL if nothing will be evaluated. */
json_t *
model_admission_declare(const struct cel_authorizer *authorizer,
                        struct cel_variable ret_variables[static MODEL_ADMISSION_VARIABLES_COUNT]);
/* Gives them the values that match conditions see. `request` is from `model_admission_describe`. */
void model_admission_bind(const json_t *request, const json_t *object, const json_t *old_object,
                          const json_t *ret_values[static MODEL_ADMISSION_VARIABLES_COUNT]);

/* Limit for the work of one list of match conditions: about 20 ms. */
#define MODEL_CONDITIONS_STEPS_MAX 2000000

/* Evaluates an array of MatchConditions with `variables` bound to `values`. A false condition
 * outweighs an error in another. For an error, appends Kubernetes' message to `message`. */
enum model_match model_admission_match_conditions(const json_t *list,
                                                  const struct cel_variable *variables,
                                                  const json_t *const *values,
                                                  size_t variables_count, struct buf *message);

#endif
