/* The OpenAPI documents. Both versions are built as JSON, one definition at a time. */
#ifndef SHOAL_API_OPENAPI_OPENAPI_H
#define SHOAL_API_OPENAPI_OPENAPI_H

#include "model/schema/schema.h"
#include "request/request.h"

#define OPENAPI_TYPES_MAX 320 /* Maximum schema types across all kinds. */
#define OPENAPI_GVK       "x-kubernetes-group-version-kind"

/* The built-in schemas of one document, in order of first use. The index distinguishes schemas
 * that have the same name. */
struct openapi_types {
    bool is_v2;
    const struct model_schema_object *items[OPENAPI_TYPES_MAX];
    size_t count;
};

/* ---- documents.c */
void openapi_v2_document(struct api_request *request);
void openapi_v3_list(struct api_request *request);
void openapi_v3_document(struct api_request *request);

/* ---- schemas.c. JSON results are new references. */
/* Returns the schema's index, adding the schema if it is new. */
size_t openapi_type_index(struct openapi_types *types, const struct model_schema_object *object);
/* Appends a name such as "dev.shoal.12.PodSpec". Clients display the part after the last dot. */
void openapi_type_name(struct openapi_types *types, const struct model_schema_object *object,
                       struct buf *name);
/* Also adds the types to which the result refers. */
json_t *openapi_object_schema(struct openapi_types *types,
                              const struct model_schema_object *object);
json_t *openapi_identity(const struct model_kind_info *kind); /* The value of OPENAPI_GVK. */

/* ---- custom_schemas.c */
/* Appends the name of a custom resource's schema, as in Kubernetes: "com.example.v1.Widget". */
void openapi_custom_name(const struct model_kind_info *kind, struct buf *name);
json_t *openapi_custom_schema(struct api *api, struct openapi_types *types,
                              const struct model_kind_info *kind);

/* ---- protobuf.c */
/* Appends a version 2 document. Concatenated documents decode as their union. */
void openapi_put_protobuf(json_t *document, struct buf *output);

#endif
