/* Parses multi-document YAML or JSON as the Kubernetes tools do: YAML 1.1 scalars, exact 64-bit
 * integers, string keys and "<<" merges; quoted scalars stay strings. The position of every field
 * is recorded so that errors can show file:line:column. Limits are checked before memory is
 * allocated.
 *
 * Syntax errors, duplicate keys, non-core tags, recursive aliases and exceeded limits fail with one
 * message that includes the line and column. */
#ifndef SHOAL_MODEL_ENCODING_YAML_READER_H
#define SHOAL_MODEL_ENCODING_YAML_READER_H

#include <jansson.h>
#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/error.h"

struct model_limits {
    size_t size_bytes_max;
    uint32_t depth_max;     /* Maximum nesting of maps and lists. */
    uint32_t documents_max; /* Maximum documents, counting each item of a List. */
    uint32_t nodes_max;     /* Maximum values in the file. An alias counts each time it is used. */
    uint32_t keys_max;      /* Maximum keys per map. */
};

#define MODEL_LIMITS_DEFAULT                                                                       \
    (struct model_limits){.size_bytes_max = (size_t)8 << 20,                                       \
                          .depth_max = 64,                                                         \
                          .documents_max = 1000,                                                   \
                          .nodes_max = 200000,                                                     \
                          .keys_max = 4096}

/* A position in a file, counted from 1. Line 0 means unknown. */
struct model_position {
    uint32_t line;
    uint32_t column;
};

/* The path of a field in a document, linked from the innermost element outward and kept on the
 * stack. */
struct model_path {
    const struct model_path *parent; /* NULL for the root, whose other members are unused. */
    const char *key;                 /* Field name, or NULL for a list item. */
    size_t index;
    bool map_key; /* A user-defined map key, printed as labels[key] instead of labels.key. */
};

#define MODEL_PATH_ROOT                                                                            \
    (&(const struct model_path){                                                                   \
        .parent = NULL,                                                                            \
    })
#define MODEL_PATH_KEY(parent_, key_)                                                              \
    (&(const struct model_path){.parent = (parent_), .key = (key_)})
#define MODEL_PATH_MAP_KEY(parent_, key_)                                                          \
    (&(const struct model_path){.parent = (parent_), .key = (key_), .map_key = true})
#define MODEL_PATH_INDEX(parent_, index_)                                                          \
    (&(const struct model_path){.parent = (parent_), .index = (index_)})

/* Appends the path, such as "spec.containers[0].image". */
void model_path_format(const struct model_path *path, struct buf *text);

struct model_positions; /* The position of every value in a file. */

struct model_document {
    json_t *json;  /* Owned by the list. */
    uint32_t root; /* Index of the document's root in `struct model_positions`. */
    /* The document's position in the enclosing List, counted from 1, or 0 if it is not in a
     * List. */
    uint32_t list_item;
};

struct model_documents {
    struct model_document *items;
    size_t count;
    struct model_positions *positions;
};

/* Parses a file, skipping empty documents. Error messages start with "line:column: " if the
 * position is known; the caller adds the file name. */
int model_documents_parse(const void *text, size_t size_bytes, const struct model_limits *limits,
                          struct model_documents *ret_documents, struct error *error);
void model_documents_fini(struct model_documents *documents);

/* Returns the position of a field's key or a list item, or else of the nearest ancestor that
 * exists. */
struct model_position model_documents_locate(const struct model_documents *documents,
                                             const struct model_document *document,
                                             const struct model_path *path);

/* Returns a number or boolean as written in the file ("1.10", "0644", "yes"), or NULL if the value
 * is missing or a string. */
const char *model_documents_source(const struct model_documents *documents,
                                   const struct model_document *document,
                                   const struct model_path *path);

#endif
