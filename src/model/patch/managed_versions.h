/* Field managers in the versions of a custom resource that has a conversion webhook. A set of
 * fields has a meaning only in its own version, so the object is converted, and never the set. */
#ifndef SHOAL_MODEL_PATCH_MANAGED_VERSIONS_H
#define SHOAL_MODEL_PATCH_MANAGED_VERSIONS_H

#include "model/custom/definition.h"
#include "model/patch/managed_fields.h"
#include "src/model/patch/managed_view.h"

/* The current version, the legacy one, and those of a definition. */
#define MANAGED_TYPES_MAX (2 + MODEL_VERSIONS_MAX)
/* Returns a number below MANAGED_TYPES_MAX that is the same for types with the same fields. */
size_t managed_type_index(const struct managed_type *type);

/* Returns a new reference to `document`, which may be NULL, converted if the type is foreign. */
json_t *managed_in_version(const struct managed_type *type, const struct model_writer *writer,
                           json_t *document);

/* Returns a new document: `merged` without the fields of `applied`, an entry, unless one of the
 * entries in `kept` owns them. */
json_t *managed_prune_versions(const struct managed_type *type, const struct model_writer *writer,
                               json_t *merged, const json_t *applied, const json_t *kept);

#endif
