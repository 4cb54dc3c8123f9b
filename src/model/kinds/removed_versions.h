/* Converts API versions that Kubernetes has removed but that public manifests still use. */
#ifndef SHOAL_MODEL_KINDS_REMOVED_VERSIONS_H
#define SHOAL_MODEL_KINDS_REMOVED_VERSIONS_H

#include <jansson.h>

#include "model/kind.h"

/* Converts a document from a removed API version to the current one. Returns false and changes
 * nothing for other versions. Invalid fields are left for validation to report. */
bool model_removed_version_convert(json_t *object, const struct model_kind_info *info);
/* Returns the kind that had this removed API version, or NULL. */
const struct model_kind_info *model_removed_version_find(const char *api_version, const char *kind);

#endif
