/* The OpenAPI documents. Both versions are built as JSON, one definition at a time. */
#ifndef SHOAL_API_OPENAPI_OPENAPI_H
#define SHOAL_API_OPENAPI_OPENAPI_H

#include "model/encoding/protobuf_tables.h"
#include "model/schema/schema.h"
#include "src/api/request/request.h"

#define OPENAPI_TYPES_MAX 1024 /* Maximum schema types across all kinds. */
#define OPENAPI_GVK       "x-kubernetes-group-version-kind"

/* A definition. Its name and structure come from its message in Kubernetes, and its descriptions
 * and limits from the schema with which Shoal validates it. Either may be NULL, but not both. */
struct openapi_type {
    const struct protobuf_message *message;
    const struct model_schema_object *object;
    json_t *identity; /* The value of OPENAPI_GVK if the type is a kind, and otherwise NULL. */
};

/* The types of one document, in order of first use. */
struct openapi_types {
    bool is_v2;
    struct openapi_type items[OPENAPI_TYPES_MAX];
    size_t count;
};

/* ---- documents.c */
void openapi_v2_document(struct api_request *request);
void openapi_v3_list(struct api_request *request);
void openapi_v3_document(struct api_request *request);

/* ---- types.c */
void openapi_types_fini(struct openapi_types *types);
/* Returns the type, after adding it and the types of its validated fields if it is new. If
 * `message` is NULL, it is the one with the name of `object`, if any. */
struct openapi_type *openapi_type(struct openapi_types *types,
                                  const struct protobuf_message *message,
                                  const struct model_schema_object *object);
struct openapi_type *openapi_kind_type(struct openapi_types *types,
                                       const struct model_kind_info *kind);
/* Shoal validates some Kubernetes types differently in different places, such as the metadata of a
 * template. Returns the variant that has the name from Kubernetes, to which all fields refer. */
const struct openapi_type *openapi_main_variant(const struct openapi_types *types,
                                                const struct openapi_type *type);
/* Appends a name such as "io.k8s.api.core.v1.PodSpec". */
void openapi_type_name(const struct openapi_types *types, const struct openapi_type *type,
                       struct buf *name);
/* These return NULL if there is none. Their first argument may be NULL. */
const struct protobuf_message *openapi_find_message(const char *name);
const struct protobuf_field *openapi_find_field(const struct protobuf_message *message,
                                                const char *name);
const struct protobuf_message *openapi_message_of(const struct protobuf_field *field);
json_t *openapi_identity(const struct model_kind_info *kind); /* A new reference. */

/* ---- schemas.c. The results are new references. The types to which they refer are added. */
json_t *openapi_type_schema(struct openapi_types *types, const struct openapi_type *type);
/* `item_name` is the name of the kind's own definition. */
json_t *openapi_list_schema(struct openapi_types *types, const struct model_kind_info *kind,
                            const char *item_name);
/* Returns the definitions, by name, of the types that have their own form in JSON. */
json_t *openapi_scalar_schemas(bool is_v2);

/* ---- custom_schemas.c */
/* Appends the name of a custom resource's schema, as in Kubernetes: "com.example.v1.Widget". */
void openapi_custom_name(const struct model_kind_info *kind, struct buf *name);
json_t *openapi_custom_schema(struct api *api, struct openapi_types *types,
                              const struct model_kind_info *kind);

/* ---- protobuf.c */
/* Appends a version 2 document. Concatenated documents decode as their union. */
void openapi_put_protobuf(json_t *document, struct buf *output);

#endif
