/* The entry point for documents. Turns external YAML or JSON into validated canonical objects or a
 * list of issues. No object is returned unless the whole file is valid. */
#ifndef SHOAL_SPEC_LOAD_H
#define SHOAL_SPEC_LOAD_H

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/error.h"
#include "spec/document.h"
#include "spec/kind.h"

#define SPEC_ISSUES_PER_DOCUMENT_MAX 20 /* Applies separately to errors and warnings. */
/* Size of a canonical object other than a Secret or ConfigMap. */
#define SPEC_OBJECT_BYTES_MAX ((size_t)1 << 20)
/* Decoded size of the data in a Secret or ConfigMap, as in Kubernetes. */
#define SPEC_DATA_BYTES_MAX ((size_t)1 << 20)
/* Size of a canonical Secret or ConfigMap. Base64 adds a third, and JSON escaping can double the
 * data. Matches the wire limit (proto/gossip.toml, object.body). */
#define SPEC_DATA_OBJECT_BYTES_MAX ((size_t)2304 << 10)

/* The causes of a Kubernetes Status; see `model_reason_name`. */
enum spec_reason {
    SPEC_REASON_REQUIRED = 0, /* FieldValueRequired */
    SPEC_REASON_INVALID,      /* FieldValueInvalid */
    SPEC_REASON_TYPE_INVALID, /* FieldValueTypeInvalid */
    /* FieldValueNotSupported: not an allowed value, or not supported by Shoal. */
    SPEC_REASON_NOT_SUPPORTED,
    SPEC_REASON_DUPLICATE, /* FieldValueDuplicate */
    SPEC_REASON_FORBIDDEN, /* FieldValueForbidden */
    SPEC_REASON_TOO_LONG,  /* FieldValueTooLong */
    SPEC_REASON_TOO_MANY,  /* FieldValueTooMany */
    /* FieldValueInvalid. The API responds with 400 "strict decoding error". */
    SPEC_REASON_UNKNOWN_FIELD,
    SPEC_REASON_DOCUMENT, /* The whole document is invalid or too large. The path is "". */
};

const char *spec_reason_name(enum spec_reason reason);

struct spec_issue {
    enum spec_reason reason;
    bool warning;    /* The document is still accepted. */
    size_t document; /* Index in the file. */
    struct spec_position position;
    char *path;    /* "spec.containers[0].image"; "" for the whole document. */
    char *message; /* The problem and its fix, without the path. */
};

/* Issues in file order. Issues beyond the per-document limit are counted but not stored. */
struct spec_issues {
    struct spec_issue *items;
    size_t count;
    size_t errors_count; /* Includes dropped errors, but not warnings. */
    size_t dropped_count;
    size_t capacity;
};

void spec_issues_fini(struct spec_issues *issues);
/* Appends an issue, such as "web.yaml:12:9: spec.replicas: ...". If `file` is NULL, appends only
 * the path and message. */
void spec_issue_format(const struct spec_issue *issue, const char *file, struct buf *text);

/* A validated object. */
struct spec_object {
    struct spec_key key;
    char *canonical; /* Compact JSON with sorted keys, NUL-terminated. */
    size_t size_bytes;
    struct spec_position position;
    json_t *source; /* The original document; NULL if not loaded from a file. */
};

struct spec_objects {
    struct spec_object *items;
    size_t count;
    size_t capacity;
};

void spec_object_fini(struct spec_object *object);
void spec_objects_fini(struct spec_objects *objects);

/* Loads a YAML or JSON file. Returns 0 if it is valid, possibly with warnings. Otherwise returns -1
 * with the errors in `ret_issues` and `ret_objects` empty. The caller always frees both.
 * `namespace_default` defaults to "default" and `limits` to MODEL_LIMITS_DEFAULT. Duplicate objects
 * are rejected. */
int spec_load(const void *text, size_t size_bytes, const char *namespace_default,
              const struct spec_limits *limits, struct spec_objects *ret_objects,
              struct spec_issues *ret_issues);

/* Like `model_load`, but for one parsed document such as a request body. Does not modify `json`. */
int spec_load_json(json_t *json, const char *namespace_default, struct spec_object *ret_object,
                   struct spec_issues *ret_issues);

/* How to handle unknown fields, like fieldValidation in Kubernetes. */
enum spec_unknown {
    SPEC_UNKNOWN_REFUSED, /* Report an error. */
    SPEC_UNKNOWN_WARNED,  /* Drop the field with a warning. */
    SPEC_UNKNOWN_DROPPED, /* Drop the field silently. */
};
int spec_load_json_as(json_t *json, const char *namespace_default, enum spec_unknown unknown,
                      struct spec_object *ret_object, struct spec_issues *ret_issues);

/* Checks that an update changes no immutable field, such as a Deployment's selector or a Pod's spec
 * (except images, added tolerations and the grace period). Returns 0, or -1 with issues added. */
int spec_check_update(struct bytes canonical_old, struct bytes canonical_new,
                      struct spec_issues *issues);

#endif
