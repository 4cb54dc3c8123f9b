/* The entry point for documents. Turns external YAML or JSON into validated canonical objects or a
 * list of issues. No object is returned unless the whole file is valid. */
#ifndef SHOAL_MODEL_LOAD_H
#define SHOAL_MODEL_LOAD_H

#include <jansson.h>
#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/error.h"
#include "model/encoding/yaml_reader.h"
#include "model/kind.h"

/* Maximum issues stored per document. Errors and warnings are counted separately. */
#define MODEL_ISSUES_PER_DOCUMENT_MAX 20
/* Maximum size of a canonical object other than a Secret or ConfigMap. */
#define MODEL_OBJECT_BYTES_MAX ((size_t)1 << 20)
/* Maximum decoded size of the data in a Secret or ConfigMap, as in Kubernetes. */
#define MODEL_DATA_BYTES_MAX ((size_t)1 << 20)
/* Maximum size of a canonical Secret or ConfigMap. Base64 adds a third, and JSON escaping can
 * double the data. Matches the wire limit (proto/gossip.toml, object.body). */
#define MODEL_DATA_OBJECT_BYTES_MAX ((size_t)2304 << 10)

/* The causes that a Kubernetes Status object reports; see `model_reason_name`. */
enum model_reason {
    MODEL_REASON_REQUIRED = 0, /* Reported as FieldValueRequired. */
    MODEL_REASON_INVALID,      /* Reported as FieldValueInvalid. */
    MODEL_REASON_TYPE_INVALID, /* Reported as FieldValueTypeInvalid. */
    /* FieldValueNotSupported: not an allowed value, or not supported by Shoal. */
    MODEL_REASON_NOT_SUPPORTED,
    MODEL_REASON_DUPLICATE, /* Reported as FieldValueDuplicate. */
    MODEL_REASON_FORBIDDEN, /* Reported as FieldValueForbidden. */
    MODEL_REASON_TOO_LONG,  /* Reported as FieldValueTooLong. */
    MODEL_REASON_TOO_MANY,  /* Reported as FieldValueTooMany. */
    MODEL_REASON_NOT_FOUND, /* Reported as FieldValueNotFound. */
    /* Reported as FieldValueInvalid. The API responds with 400 "strict decoding error". */
    MODEL_REASON_UNKNOWN_FIELD,
    MODEL_REASON_DOCUMENT, /* The whole document is invalid or too large. The path is "". */
};

const char *model_reason_name(enum model_reason reason);

struct model_issue {
    enum model_reason reason;
    bool warning; /* The document is still accepted. */
    /* A warning about a rule that earlier releases lacked. See `model_issues_ratchet`. */
    bool is_ratcheted;
    bool has_lines;  /* The message may contain line breaks, which are otherwise escaped. */
    size_t document; /* Index of the document in the file. */
    struct model_position position;
    char *path; /* Field path, such as "spec.containers[0].image", or "" for the whole document. */
    char *message; /* The problem and its fix, without the path. */
};

/* Issues in file order. Issues beyond the per-document limit are counted but not stored. */
struct model_issues {
    struct model_issue *items;
    size_t count;
    /* Total errors, including those that were not stored. Excludes warnings. */
    size_t errors_count;
    size_t dropped_count;
    /* Values that Kubernetes accepts although they cannot work. */
    size_t dubious_count;
    size_t capacity;
};

void model_issues_fini(struct model_issues *issues);
bool model_issues_have_ratcheted(const struct model_issues *issues);
/* Turns the violations of ratcheted rules into errors. Skip this for an object whose stored version
 * violates such a rule too, so that it can still be updated. */
void model_issues_ratchet(struct model_issues *issues);
/* Appends an issue, such as "web.yaml:12:9: spec.replicas: ...". If `file` is NULL, appends only
 * the path and message. */
void model_issue_format(const struct model_issue *issue, const char *file, struct buf *text);

/* A validated object. */
struct model_object {
    struct model_key key;
    char *canonical; /* Compact JSON with sorted keys, NUL-terminated. */
    size_t size_bytes;
    struct model_position position;
    json_t *source; /* The original document; NULL if not loaded from a file. */
    json_t *tree;   /* NULL until `model_object_tree` or `model_load_json_tree` sets it. */
};

struct model_objects {
    struct model_object *items;
    size_t count;
    size_t capacity;
};

static inline struct bytes model_object_body(const struct model_object *object)
{
    return (struct bytes){(const uint8_t *)object->canonical, object->size_bytes};
}
/* Returns the object as a borrowed, read-only tree. It may lack what the server has recorded since
 * validation, such as the field managers. */
json_t *model_object_tree(struct model_object *object);
/* Replaces the object's text with a canonical dump of `json`, which is not validated. */
void model_object_set(struct model_object *object, const json_t *json);
void model_object_fini(struct model_object *object);
void model_objects_fini(struct model_objects *objects);

/* Loads a YAML or JSON file. Returns 0 if it is valid, possibly with warnings. Otherwise returns -1
 * with the errors in `ret_issues` and `ret_objects` empty. The caller always frees both.
 * `namespace_default` defaults to "default" and `limits` to MODEL_LIMITS_DEFAULT. Duplicate objects
 * are rejected. */
int model_load(const void *text, size_t size_bytes, const char *namespace_default,
               const struct model_limits *limits, struct model_objects *ret_objects,
               struct model_issues *ret_issues);

/* Like `model_load`, but for one parsed document such as a request body. Does not modify `json`.
 * Follows kube-apiserver where `model_load` is more helpful: errors have the same causes, and a
 * value that only fails when a pod starts is a warning. */
int model_load_json(json_t *json, const char *namespace_default, struct model_object *ret_object,
                    struct model_issues *ret_issues);

/* How to handle unknown fields, like fieldValidation in Kubernetes. */
enum model_unknown {
    MODEL_UNKNOWN_REJECTED, /* Report an error. */
    MODEL_UNKNOWN_WARNED,   /* Drop the field with a warning. */
    MODEL_UNKNOWN_DROPPED,  /* Drop the field silently. */
};
int model_load_json_as(json_t *json, const char *namespace_default, enum model_unknown unknown,
                       struct model_object *ret_object, struct model_issues *ret_issues);
/* The same, but keeps the tree that validation has built, which saves parsing the result. */
int model_load_json_tree(json_t *json, const char *namespace_default, enum model_unknown unknown,
                         struct model_object *ret_object, struct model_issues *ret_issues);
/* Like `model_load_json`, but drops the values that mean the same as unset, such as `privileged:
 * false`. In this form, a toleration always has an operator. `json` must be known to be valid. */
int model_load_json_minimal(json_t *json, const char *namespace_default,
                            struct model_object *ret_object);

/* Checks that an update changes no immutable field, such as a Deployment's selector or a Pod's spec
 * (except images, added tolerations and the grace period). Returns 0, or -1 with issues added. */
int model_check_update(struct bytes canonical_old, struct bytes canonical_new,
                       struct model_issues *issues);
/* The same for trees. It modifies those of a Pod. */
int model_check_update_trees(json_t *before, json_t *after, struct model_issues *issues);

#endif
