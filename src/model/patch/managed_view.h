/* The form of an object in which its field managers are compared: the one that Kubernetes decodes
 * from a request, in the manager's API version. */
#ifndef SHOAL_MODEL_PATCH_MANAGED_VIEW_H
#define SHOAL_MODEL_PATCH_MANAGED_VIEW_H

#include <jansson.h>

#include "model/kind.h"
#include "model/schema/schema.h"

/* A kind in one of its API versions. */
struct managed_type {
    const struct model_kind_info *kind;
    const struct model_legacy_version *legacy; /* NULL for the current version. */
    /* A version of a custom resource that only a webhook can convert to; otherwise NULL. */
    const struct model_custom_version *foreign;
    const char *api_version;
    const struct model_schema_object *schema;
};
/* Any `api_version` other than the kind's legacy version selects the current one. */
struct managed_type managed_type_of(const struct model_kind_info *kind, const char *api_version);
/* Returns true if the type describes a write to the status subresource. */
bool managed_type_is_status(const struct managed_type *type);
/* Also true for a custom resource without the subresource, whose status is an ordinary field. */
bool managed_type_has_status(const struct managed_type *type);

/* Converts `document` to the type's version, in place. */
void managed_convert(const struct managed_type *type, json_t *document);
/* Returns a shallow copy without the fields that nobody owns, such as the name. */
json_t *managed_strip(const struct managed_type *type, json_t *document);
/* Returns true if both documents have the same pod template. It is most of a workload, so their
 * views are much cheaper without it. */
bool managed_same_template(const struct model_kind_info *kind, const json_t *a, const json_t *b);
/* Returns a new document in the type's version, stripped, and with the implied defaults and the
 * zero values that Kubernetes' Go types have. A NULL `document` gives the empty object, to which a
 * new object is compared. If `request` is not NULL, the view has only those server-chosen fields
 * that the request has too. */
json_t *managed_view(const struct managed_type *type, json_t *document, const json_t *request,
                     bool skips_template);

#endif
