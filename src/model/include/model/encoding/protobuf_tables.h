/*
 * The tables that scripts/generate/protobuf builds from proto/kubernetes.schema, which explains the
 * forms and types. They contain no pointers, so a position-independent executable does not have to
 * relocate them and they take no memory until they are read.
 */
#ifndef SHOAL_MODEL_ENCODING_PROTOBUF_TABLES_H
#define SHOAL_MODEL_ENCODING_PROTOBUF_TABLES_H

#include <stddef.h>
#include <stdint.h>

#define PROTOBUF_MAGIC "k8s" /* With its NUL, it starts every body. */

/* The generated file asserts that every name fits. */
#define PROTOBUF_NAME_BYTES_MAX    52
#define PROTOBUF_PACKAGE_BYTES_MAX 60

enum protobuf_form {
    PROTOBUF_POINTER,
    PROTOBUF_OMITEMPTY,
    PROTOBUF_ALWAYS,
    PROTOBUF_INLINE,
    PROTOBUF_LIST,
    PROTOBUF_MAP,
};

enum protobuf_type {
    PROTOBUF_STRING,
    PROTOBUF_BYTES,
    PROTOBUF_BOOL,
    PROTOBUF_INT32,
    PROTOBUF_INT64,
    PROTOBUF_DOUBLE,
    PROTOBUF_QUANTITY,
    PROTOBUF_INT_OR_STRING,
    PROTOBUF_TIME,
    PROTOBUF_MICRO_TIME,
    PROTOBUF_RAW_JSON,
    PROTOBUF_STRINGS,
    PROTOBUF_MESSAGE,
};

struct protobuf_field {
    char name[PROTOBUF_NAME_BYTES_MAX]; /* The JSON name. */
    uint16_t number;
    enum protobuf_form form;
    enum protobuf_type type;
    uint16_t message_index; /* Only for PROTOBUF_MESSAGE. */
};

struct protobuf_message {
    char name[PROTOBUF_NAME_BYTES_MAX];
    /* Empty unless the message is a Kubernetes kind, such as Pod. */
    char api_version[PROTOBUF_NAME_BYTES_MAX];
    char package[PROTOBUF_PACKAGE_BYTES_MAX]; /* As in OpenAPI: "io.k8s.api.apps.v1". */
    uint16_t first_field_index, fields_count;
    bool is_union;
};

extern const struct protobuf_field model_protobuf_fields[];
extern const struct protobuf_message model_protobuf_messages[];
extern const size_t model_protobuf_messages_count;

/* Finds the message of a kind. Returns false if the schema has none. */
bool model_protobuf_find_kind(const char *api_version, const char *kind, uint16_t *ret_index);

#endif
