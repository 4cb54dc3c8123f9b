/* Converts API versions that Kubernetes has removed but that public manifests still use. */
#ifndef SHOAL_SPEC_OUTDATED_H
#define SHOAL_SPEC_OUTDATED_H

#include <jansson.h>
#include <stdbool.h>

#include "spec/kind.h"

/* Converts a document from a removed API version to the current one. Returns false and changes
 * nothing for other versions. Invalid fields are left for validation to report. */
bool spec_outdated_update(json_t *object, const struct spec_kind_info *info);
/* Returns the kind that had this removed API version, or NULL. */
const struct spec_kind_info *spec_outdated_find(const char *api_version, const char *kind);

#endif
