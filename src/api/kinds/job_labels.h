/* The controller-uid labels and the selector of a Job. They derive from the Job's UID and are not
 * stored. */
#ifndef SHOAL_API_KINDS_JOB_LABELS_H
#define SHOAL_API_KINDS_JOB_LABELS_H

#include "src/api/resource/resource.h"

/* Hooks for `struct api_kind`. */
void job_enrich(struct api *api, const struct store_object *object, json_t *json);
#define JOB_TEMPLATE_LABELS "spec.template.metadata.labels"

#endif
