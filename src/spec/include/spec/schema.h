/*
 * The one authored description of the documents that Shoal reads. It drives validation, defaults
 * and merging. Every field that Kubernetes has for these kinds is listed in one class, so "unknown"
 * always means a mistake; a test compares the tables with proto/kubernetes.schema.
 */
#ifndef SHOAL_SPEC_SCHEMA_H
#define SHOAL_SPEC_SCHEMA_H

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "spec/document.h"
#include "spec/kind.h"

enum spec_type {
    SPEC_TYPE_ANY = 0, /* not looked into: only for fields that are not supported */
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
    SPEC_SHAPE_MAP, /* text keys that users choose */
};

enum spec_support {
    SPEC_SUPPORTED = 0,
    SPEC_IGNORED, /* harmless here: kept, with a warning */
    SPEC_REFUSED, /* would mean something that does not happen here: an error with the reason */
    SPEC_SERVER,  /* written by servers, dropped from what users send */
};

/* What a text (or a map's key) must look like. */
enum spec_format {
    SPEC_FORMAT_ANY = 0,
    SPEC_FORMAT_LABEL_NAME, /* RFC 1123 label */
    SPEC_FORMAT_SUBDOMAIN,  /* RFC 1123 subdomain */
    SPEC_FORMAT_DNS_NAME,   /* the same, perhaps with a dot at its end */
    SPEC_FORMAT_QUALIFIED,  /* label key: [domain/]name */
    SPEC_FORMAT_ANNOTATION, /* the same in any letter case */
    SPEC_FORMAT_LABEL_VALUE,
    SPEC_FORMAT_PORT_NAME,
    SPEC_FORMAT_ENV_NAME,
    SPEC_FORMAT_IMAGE,
    SPEC_FORMAT_PATH,       /* podrules_is_path */
    SPEC_FORMAT_MOUNT_PATH, /* podrules_is_mount_path, and without ":" */
    SPEC_FORMAT_IP,
    SPEC_FORMAT_HEADER_NAME,
    SPEC_FORMAT_HEADER_VALUE,
    SPEC_FORMAT_CAPABILITY,
    SPEC_FORMAT_RESOURCE,     /* of a container */
    SPEC_FORMAT_AMOUNT,       /* the same, or the storage of a volume claim */
    SPEC_FORMAT_PERCENT,      /* of int-or-string: "25%" */
    SPEC_FORMAT_PORT,         /* of int-or-string: 1-65535 or a port's name */
    SPEC_FORMAT_CONFIG_KEY,   /* a key of a ConfigMap: the name of a file */
    SPEC_FORMAT_BASE64,       /* RFC 4648 section 4, padded */
    SPEC_FORMAT_FILE_PATH,    /* relative, without ".." */
    SPEC_FORMAT_PATH_SEGMENT, /* of a URL: no '/', no '%' */
    SPEC_FORMATS_COUNT,
};

struct spec_schema_object;

struct spec_schema_field {
    const char *name;
    enum spec_type type;
    enum spec_shape shape;
    enum spec_support support;
    enum spec_format format;     /* of texts */
    enum spec_format key_format; /* of a map's keys */
    const struct spec_schema_object *object;
    bool required;
    /* A zero value (0, false, "", {}) is different from none, and is kept. */
    bool keep_zero;
    /* Of quantities: may be thousandths. Others follow the resource whose key they have. */
    bool milli;
    int64_t min, max;          /* of numbers; both 0: the type's own */
    uint32_t items_max;        /* of lists and maps; 0: see spec_schema_items_max */
    uint32_t bytes_max;        /* of strings; 0: see spec_schema_bytes_max */
    const char *const *values; /* the only texts allowed, NULL-terminated */
    const char *fallback; /* the default, as it would be written; for fields not supported: what
                             none means */
    const char *harmless; /* for fields not supported: a value that is what happens anyway */
    /* What names an item where lists are merged; "" for a list that is a set of texts; NULL: the
     * list is replaced. Server-side apply tells items apart by `merge_also`, too. */
    const char *merge_key, *merge_also;
    bool retain_keys;   /* clients' strategic patches name the keys that stay: $retainKeys */
    bool atomic;        /* server-side apply: a map that has one owner as a whole */
    const char *reason; /* for fields not supported: why */
};

struct spec_checker;

struct spec_schema_object {
    const char *name; /* Kubernetes' name of the type */
    const struct spec_schema_field *fields;
    size_t fields_count;
    /* Checks between fields. Runs only if all fields, including nested ones, are valid. It sees the
     * normalized object with its defaults and may add to it. May be NULL. */
    void (*check)(struct spec_checker *checker, json_t *object, const struct spec_path *path);
};

/* NULL: no such field. */
const struct spec_schema_field *spec_schema_find(const struct spec_schema_object *object,
                                                 const char *name);

/* Return the limits that validation enforces: the entries of a list or map, and the bytes of each
 * string. A field that sets no limit has a default, so no field is unbounded. */
uint32_t spec_schema_items_max(const struct spec_schema_field *field);
uint32_t spec_schema_bytes_max(const struct spec_schema_field *field);
/* Returns the name under which OpenAPI publishes the format, such as "label-name". */
const char *spec_format_name(enum spec_format format);

#endif
