/* The schema tables, which drive validation, defaulting and merging. They list every Kubernetes
 * field of the supported kinds, so an unknown field is always a user error. A test compares the
 * tables with proto/kubernetes.schema. */
#ifndef SHOAL_SPEC_SCHEMA_H
#define SHOAL_SPEC_SCHEMA_H

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "spec/document.h"
#include "spec/kind.h"

enum spec_type {
    SPEC_TYPE_ANY = 0, /* Not validated; only for unsupported fields. */
    SPEC_TYPE_STRING,
    SPEC_TYPE_BOOL,
    SPEC_TYPE_INT,
    SPEC_TYPE_QUANTITY,
    SPEC_TYPE_INT_OR_STRING,
    SPEC_TYPE_OBJECT,
};

enum spec_shape {
    SPEC_SHAPE_SINGLE = 0,
    SPEC_SHAPE_LIST,
    SPEC_SHAPE_MAP, /* User-defined string keys. */
};

enum spec_support {
    SPEC_SUPPORTED = 0,
    SPEC_IGNORED, /* Has no effect; kept with a warning. */
    SPEC_REFUSED, /* Shoal cannot honor it; rejected with a reason. */
    SPEC_SERVER,  /* Server-managed; dropped from user input. */
};

/* The required format of a string or map key. */
enum spec_format {
    SPEC_FORMAT_ANY = 0,
    SPEC_FORMAT_LABEL_NAME, /* RFC 1123 label */
    SPEC_FORMAT_SUBDOMAIN,  /* RFC 1123 subdomain */
    SPEC_FORMAT_DNS_NAME,   /* A subdomain with an optional trailing dot. */
    SPEC_FORMAT_QUALIFIED,  /* Label key: [domain/]name. */
    SPEC_FORMAT_ANNOTATION, /* A label key in any letter case. */
    SPEC_FORMAT_LABEL_VALUE,
    SPEC_FORMAT_PORT_NAME,
    SPEC_FORMAT_ENV_NAME,
    SPEC_FORMAT_IMAGE,
    SPEC_FORMAT_PATH,       /* See `podrules_is_path`. */
    SPEC_FORMAT_MOUNT_PATH, /* See `podrules_is_mount_path`; ":" is not allowed. */
    SPEC_FORMAT_IP,
    SPEC_FORMAT_HEADER_NAME,
    SPEC_FORMAT_HEADER_VALUE,
    SPEC_FORMAT_CAPABILITY,
    SPEC_FORMAT_RESOURCE,     /* A container resource name. */
    SPEC_FORMAT_AMOUNT,       /* A container resource name or a PVC's "storage". */
    SPEC_FORMAT_PERCENT,      /* An int-or-string such as "25%". */
    SPEC_FORMAT_PORT,         /* An int-or-string: 1-65535 or a port name. */
    SPEC_FORMAT_CONFIG_KEY,   /* A ConfigMap key, usable as a file name. */
    SPEC_FORMAT_BASE64,       /* RFC 4648 section 4, padded */
    SPEC_FORMAT_FILE_PATH,    /* Relative, without "..". */
    SPEC_FORMAT_PATH_SEGMENT, /* A URL path segment, without '/' or '%'. */
    SPEC_FORMATS_COUNT,
};

struct spec_schema_object;

struct spec_schema_field {
    const char *name;
    enum spec_type type;
    enum spec_shape shape;
    enum spec_support support;
    enum spec_format format;     /* For strings. */
    enum spec_format key_format; /* For map keys. */
    const struct spec_schema_object *object;
    bool required;
    /* Keep a zero value (0, false, "", {}), because it differs from unset. */
    bool keep_zero;
    /* The quantity may have thousandths. Otherwise, its resource name decides. */
    bool milli;
    int64_t min, max;          /* For numbers. If both are 0, the type's range applies. */
    uint32_t items_max;        /* For lists and maps; 0 for the default limit. */
    uint32_t bytes_max;        /* For strings; 0 for the default limit. */
    const char *const *values; /* The allowed strings, NULL-terminated. */
    /* The default, in manifest syntax. For unsupported fields, the meaning of unset. */
    const char *fallback;
    const char *harmless; /* For unsupported fields, a value that matches Shoal's behavior. */
    /* The field that identifies an item when lists are merged. "" means a set of strings, and NULL
     * means that the list is replaced. Server-side apply also compares `merge_also`. */
    const char *merge_key, *merge_also;
    bool retain_keys;   /* Strategic merge patches use $retainKeys. */
    bool atomic;        /* Server-side apply gives the whole map one owner. */
    const char *reason; /* Why the field is not supported. */
};

struct spec_checker;

struct spec_schema_object {
    const char *name; /* The Kubernetes type name. */
    const struct spec_schema_field *fields;
    size_t fields_count;
    /* Validates relationships between fields. Runs only if all fields, including nested ones, are
     * valid. It receives the normalized object with defaults and may add to it. May be NULL. */
    void (*check)(struct spec_checker *checker, json_t *object, const struct spec_path *path);
};

/* Returns the named field, or NULL. */
const struct spec_schema_field *spec_schema_find(const struct spec_schema_object *object,
                                                 const char *name);

/* Return the limits that validation enforces: the entries of a list or map, and the bytes of each
 * string. A field that sets no limit has a default, so no field is unbounded. */
uint32_t spec_schema_items_max(const struct spec_schema_field *field);
uint32_t spec_schema_bytes_max(const struct spec_schema_field *field);
/* Returns the name under which OpenAPI publishes the format, such as "label-name". */
const char *spec_format_name(enum spec_format format);

#endif
