/* Finds the stored objects from which a user's access derives. */
#ifndef SHOAL_API_MAJORITY_ACCESS_SOURCES_H
#define SHOAL_API_MAJORITY_ACCESS_SOURCES_H

#include "src/api/request/request.h"

/* Returns a new, nonempty set of keys. The caller of the authenticated request loses the right to
 * make it only if one of these objects is created, changed or deleted, or if its token expires.
 * O(credentials + the caller's bindings and their roles). */
json_t *access_sources(const struct api_request *request);

#endif
