/* Gives an object the form in which Kubernetes shows it to a mutating webhook. */
#ifndef SHOAL_API_ADMISSION_DEFAULTS_H
#define SHOAL_API_ADMISSION_DEFAULTS_H

#include "src/api/request/request.h"

/* Like `model_admission_defaults`, but also for an object in the kind's legacy version. The result
 * is in the current version. */
json_t *admission_decode(struct api *api, const struct model_kind_info *kind, json_t *json,
                         enum model_unknown unknown, struct model_issues *ret_issues);
/* Returns a copy of a new object with all defaults, including those that the built-in admission
 * plugins of Kubernetes give a pod. `json` may be invalid. */
json_t *admission_defaults(struct api *api, const struct model_kind_info *kind,
                           const char *namespace_name, json_t *json);

#endif
