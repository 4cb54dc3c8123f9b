/* The schema tables, which drive validation, defaulting and merging. They list every Kubernetes
 * field of the supported kinds, so an unknown field is always a user error. Those of built-in kinds
 * are generated from the schemas in proto/ (proto/schema.md). */
#ifndef SHOAL_MODEL_SCHEMA_H
#define SHOAL_MODEL_SCHEMA_H

#include <jansson.h>
#include <stddef.h>
#include <stdint.h>

#include "model/encoding/yaml_reader.h"
#include "model/kind.h"
#include "model/load.h"

enum model_type {
    MODEL_TYPE_ANY = 0, /* Any value is accepted, and stored as it is. */
    MODEL_TYPE_STRING,
    MODEL_TYPE_BOOL,
    MODEL_TYPE_INT,
    MODEL_TYPE_QUANTITY,
    MODEL_TYPE_INT_OR_STRING,
    MODEL_TYPE_OBJECT,
};

enum model_shape {
    MODEL_SHAPE_SINGLE = 0,
    MODEL_SHAPE_LIST,
    MODEL_SHAPE_MAP, /* User-defined string keys. */
};

enum model_support {
    MODEL_SUPPORTED = 0,
    MODEL_IGNORED,  /* The field has no effect. It is kept, with a warning. */
    MODEL_REJECTED, /* Shoal cannot honor the field, and rejects it with a reason. */
    MODEL_SERVER,   /* Server-managed; dropped from user input. */
};

/* The required format of a string or map key. */
enum model_format {
    MODEL_FORMAT_ANY = 0,
    MODEL_FORMAT_LABEL_NAME, /* RFC 1123 label */
    MODEL_FORMAT_SUBDOMAIN,  /* RFC 1123 subdomain */
    MODEL_FORMAT_DNS_NAME,   /* A subdomain with an optional trailing dot. */
    MODEL_FORMAT_QUALIFIED,  /* Label key: [domain/]name. */
    MODEL_FORMAT_ANNOTATION, /* Like a label key, but uppercase letters are allowed anywhere. */
    MODEL_FORMAT_LABEL_VALUE,
    MODEL_FORMAT_PORT_NAME,
    MODEL_FORMAT_ENV_NAME,
    MODEL_FORMAT_IMAGE,
    MODEL_FORMAT_PATH,       /* See `podrules_is_path`. */
    MODEL_FORMAT_MOUNT_PATH, /* See `podrules_is_mount_path`; ":" is not allowed. */
    MODEL_FORMAT_IP,
    MODEL_FORMAT_HEADER_NAME,
    MODEL_FORMAT_HEADER_VALUE,
    MODEL_FORMAT_CAPABILITY,
    MODEL_FORMAT_RESOURCE,     /* A container resource name. */
    MODEL_FORMAT_AMOUNT,       /* A container resource name or a PVC's "storage". */
    MODEL_FORMAT_PERCENT,      /* An int-or-string such as "25%". */
    MODEL_FORMAT_PORT,         /* An int-or-string: 1-65535 or a port name. */
    MODEL_FORMAT_CONFIG_KEY,   /* A ConfigMap key, usable as a file name. */
    MODEL_FORMAT_BASE64,       /* RFC 4648 section 4, padded */
    MODEL_FORMAT_FILE_PATH,    /* Relative, without "..". */
    MODEL_FORMAT_PATH_SEGMENT, /* A URL path segment, without '/' or '%'. */
    MODEL_FORMATS_COUNT,
};

struct model_schema_object;

/* One of the causes that Kubernetes reports for a missing or invalid field. */
struct model_cause {
    enum model_reason reason; /* MODEL_REASON_DOCUMENT ends a list. */
    /* A dotted path below the enclosing object, "" for that object, or NULL for the value. Each
     * leading "../" first removes one key or index from the object's path. */
    const char *field;
    const char *message; /* NULL for the message that describes the value. */
};

struct model_schema_field {
    const char *name;
    enum model_type type;
    enum model_shape shape;
    enum model_support support;
    enum model_format format;     /* Required format of a string. */
    enum model_format key_format; /* Required format of a map's keys. */
    const struct model_schema_object *object;
    bool required;
    /* The causes that the API reports if a required field is missing or zero, and if a value or
     * map key violates its format, range or `values`. They are set
     * where Kubernetes departs from the usual ones (validation/causes.c). */
    const struct model_cause *if_missing, *if_invalid;
    /* For a request, those errors do not stop the `check` functions, which then see the invalid
     * value or none. Kubernetes derives further causes from it. */
    bool is_checked_further;
    /* For a list. The API reports errors as if the items' fields were in the enclosing object. */
    bool is_flattened;
    /* Keep a zero value (0, false, "", {}), because it differs from unset. */
    bool keep_zero;
    /* Keep a value that means the same as unset, because Kubernetes returns it to clients. See
     * `model_load_json_minimal`. */
    bool keep_explicit;
    /* The quantity may have thousandths. If false, the resource name decides whether it may. */
    bool milli;
    int64_t min, max;   /* Allowed range of a number. If both are 0, the type's range applies. */
    uint32_t items_max; /* Maximum items in a list or map; 0 for the default limit. */
    uint32_t bytes_max; /* Maximum length of a string; 0 for the default limit. */
    const char *const *values; /* The allowed strings, NULL-terminated. */
    /* The default, in manifest syntax. For an unsupported field, the value that applies when the
     * field is omitted. */
    const char *default_value;
    /* For an unsupported field: a value that is accepted because Shoal already behaves that way. */
    const char *harmless;
    /* For an ignored field that is addressed to another program: warn only under strict validation.
     */
    bool quiet;
    /* The field that identifies a list item during merges. "" means that the list is a set of
     * strings, and NULL that it is replaced as a whole. Server-side apply also compares the fields
     * in `merge_also`, which is NULL or NULL-terminated. */
    const char *merge_key;
    const char *const *merge_also;
    bool retain_keys;   /* Strategic merge patches of this field use $retainKeys. */
    bool atomic;        /* Server-side apply treats the map as one value with a single owner. */
    const char *reason; /* Why the field is not supported. */
};

struct model_checker;
typedef void model_check_t(struct model_checker *checker, json_t *object,
                           const struct model_path *path);

struct model_schema_object {
    const char *name; /* The Kubernetes type name. */
    const struct model_schema_field *fields;
    size_t fields_count;
    /* Validates relationships between fields. Runs only if all fields, including nested ones, are
     * valid or `is_checked_further`. It receives the normalized object with defaults and may add to
     * it. May be NULL. */
    model_check_t *check;
};

/* In the schema of a custom resource, a field of this name describes all unlisted members. */
#define MODEL_OTHER_FIELDS "*"

/* Returns the named field, or NULL. */
const struct model_schema_field *model_schema_find(const struct model_schema_object *object,
                                                   const char *name);

/* Return a field's maximum number of list or map entries, and maximum bytes per string. A default
 * applies if the field sets no limit. */
uint32_t model_schema_items_max(const struct model_schema_field *field);
uint32_t model_schema_bytes_max(const struct model_schema_field *field);
/* Returns the name under which OpenAPI publishes the format, such as "label-name". */
const char *model_format_name(enum model_format format);

#endif
