/* The controller-uid labels and the selector of a Job. They derive from the Job's UID and are not
 * stored. */
#ifndef SHOAL_API_KINDS_JOBS_H
#define SHOAL_API_KINDS_JOBS_H

#include "read/read.h"

/* Hooks for `struct api_kind`. */
void job_enrich(struct api *api, const struct core_object *object, json_t *json);
bool job_choose(struct api_request *request, const struct resource_path *path, json_t *json);

#endif
