/* Versions of kinds that Kubernetes has withdrawn, but in which public manifests are still written.
 */
#ifndef SHOAL_SPEC_OUTDATED_H
#define SHOAL_SPEC_OUTDATED_H

#include <jansson.h>
#include <stdbool.h>

#include "spec/kind.h"

/* Rewrites a document of a withdrawn version of the kind into the current one. False, and nothing
 * is changed: its version is none of those. What is wrong in it stays wrong, for the check to
 * report. */
bool spec_outdated_update(json_t *object, const struct spec_kind_info *info);
/* The kind that had such a version; NULL: none had. */
const struct spec_kind_info *spec_outdated_find(const char *api_version, const char *kind);

#endif
