/* The API versions of a request's resource, for `matchPolicy: Equivalent`. */
#ifndef SHOAL_API_ADMISSION_VERSION_CONVERSION_H
#define SHOAL_API_ADMISSION_VERSION_CONVERSION_H

#include "src/api/admission/step.h"

/* Returns the kind that serves `resource` in `api_version`, or NULL. It is valid until the next
 * `api_tick`. */
const struct model_kind_info *versions_find_kind(struct api *api, const char *api_version,
                                                 const char *resource);
/* Returns the value of `request->equivalents`, as a new reference. */
json_t *versions_equivalents(struct api *api, const struct model_admission_request *request);
/* Replaces the chain's object, in any version, and takes ownership of it. */
void versions_set_object(struct admission_chain *chain, json_t *object);

#endif
