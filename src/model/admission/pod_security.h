/* Pod security functions that are private to this module. */
#ifndef SHOAL_MODEL_ADMISSION_POD_SECURITY_PRIVATE_H
#define SHOAL_MODEL_ADMISSION_POD_SECURITY_PRIVATE_H

#include <jansson.h>

#include "model/admission/pod_security.h"

struct model_checker;
struct model_path;

/* Returns the privileges that a pod or template requests. `pod` has "metadata" and "spec". */
model_privileges_t model_pod_privileges(const json_t *pod);
/* Reports namespace labels with an invalid level or version. */
void model_check_pod_security_labels(struct model_checker *checker, json_t *labels,
                                     const struct model_path *path);

#endif
