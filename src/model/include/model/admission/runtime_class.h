/* Applies a RuntimeClass to a pod spec. All JSON arguments may be NULL. */
#ifndef SHOAL_MODEL_ADMISSION_RUNTIME_CLASS_H
#define SHOAL_MODEL_ADMISSION_RUNTIME_CLASS_H

#include <jansson.h>

#include "base/error.h"

/* Adds the class's node selector and tolerations to an unvalidated `pod_spec`, and its overhead if
 * the pod has none. */
void model_runtime_class_apply(const json_t *class, json_t *pod_spec);
/* Returns the field of the canonical `pod_spec` that contradicts the class, or NULL. Without a
 * class, a pod may have no overhead. */
const char *model_runtime_class_conflict(const json_t *class, const json_t *pod_spec);
/* Returns a new reference to the class that `name` means if no object has that name, or NULL. */
json_t *model_runtime_class_builtin(const char *name);
/* Fails with ERROR_UNSUPPORTED unless the class's handler stands for ordinary Linux containers. Any
 * other handler may promise isolation that Shoal does not provide. */
int model_runtime_class_check_handler(const json_t *class, struct error *error);

#endif
