/* The built-in checks and defaults that a namespace's own objects ask for. */
#ifndef SHOAL_API_ADMISSION_PLUGINS_H
#define SHOAL_API_ADMISSION_PLUGINS_H

#include "src/api/request/request.h"
#include "src/api/write/stages.h"

/* ---- limit_ranges.c */
/* Applies the defaults of the namespace's LimitRanges to a document before validation. */
void limitranges_complete(struct api *api, const struct resource_path *path, json_t *json);
/* Adds an error to `issues` for each violation of a LimitRange. */
void limitranges_check(struct api *api, const struct model_object *object,
                       struct model_issues *issues);
/* Checks the object against the LimitRanges. Sends an error response and returns false if it
 * fails. */
bool limitranges_allow(struct api_request *request, const struct model_object *object);
/* Gives a LimitRange without a name a random one, as Kubernetes does. */
bool limitrange_choose(struct api_request *request, const struct resource_path *path, json_t *json);

#endif
