/* Helpers shared by the OpenAPI v2 and v3 documents, mainly for naming schema types. */
#ifndef SHOAL_API_READ_OPENAPI_H
#define SHOAL_API_READ_OPENAPI_H

#include "api_internal.h"
#include "model/schema/schema.h"

#define OPENAPI_TYPES_MAX 256 /* Maximum schema types across all kinds. */

#define OPENAPI_GVK            "x-kubernetes-group-version-kind"
#define OPENAPI_MERGE_KEY      "x-kubernetes-patch-merge-key"
#define OPENAPI_PATCH_STRATEGY "x-kubernetes-patch-strategy"

/* Schemas in order of first use. The index distinguishes schemas that have the same name. */
struct openapi_types {
    const struct model_schema_object *items[OPENAPI_TYPES_MAX];
    size_t count;
};

/* Returns the schema's index, adding the schema if it is new. */
size_t openapi_type_index(struct openapi_types *types, const struct model_schema_object *object);
/* Appends a name such as "dev.shoal.12.PodSpec". Clients display the part after the last dot. */
void openapi_type_name(struct openapi_types *types, const struct model_schema_object *object,
                       struct buf *name);
/* Appends the name of a custom resource's schema, as in Kubernetes: "com.example.v1.Widget". */
void openapi_custom_name(const struct model_kind_info *kind, struct buf *name);
/* Returns the field's patch strategy: "merge", "retainKeys", both, or NULL. */
const char *openapi_patch_strategy(const struct model_schema_field *field);
/* Appends a path such as "/apis/apps/v1/namespaces/{namespace}/deployments/{name}". */
void openapi_path(const struct model_kind_info *kind, struct buf *path);
/* Returns the kind with this schema, or NULL for a nested schema. */
const struct model_kind_info *openapi_kind_of(const struct model_schema_object *object);

/* NULL-terminated list of PATCH query parameters. Clients check for them before using them. */
extern const char *const openapi_patch_parameters[];

#endif
