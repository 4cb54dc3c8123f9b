/* Every field of the Compose specification: its syntax, how files merge it, and what Shoal does
 * with it. The table drives the loader and the converter, and generates docs/reference/compose.md.
 * tests/release/compose-model compares it with the specification's JSON schema. */
#ifndef SHOAL_COMPOSE_SPEC_H
#define SHOAL_COMPOSE_SPEC_H

#include "src/cli/compose/source.h"

/* The type of a value. The comments give its form in the model. */
enum spec_type {
    SPEC_TEXT,
    SPEC_SCALAR, /* A string that may be written as a number or boolean. */
    SPEC_BOOLEAN,
    SPEC_INTEGER,
    SPEC_NUMBER,
    SPEC_BYTES,    /* A decimal string. */
    SPEC_DURATION, /* A string such as "1m30s". */
    SPEC_MODE,     /* An octal string. */
    SPEC_COUNT,    /* An integer; -1 for "all". */
    SPEC_COMMAND,  /* A list of words. */
    SPEC_TEST,     /* A list that starts with CMD, CMD-SHELL or NONE. */
    SPEC_PAIRS,    /* A map of strings that may be written as a list of "NAME=VALUE". */
    SPEC_HOSTS,    /* A sorted list of "NAME=ADDRESS". */
    SPEC_MAP,      /* A map with the keys in `fields`. */
};

enum spec_flag {
    SPEC_LIST = 1 << 0,     /* The field is a list of values. */
    SPEC_SINGLE = 1 << 1,   /* One value may stand for a list. */
    SPEC_UNIQUE = 1 << 2,   /* Equal items are an error. */
    SPEC_NAMED = 1 << 3,    /* The field maps names to values. */
    SPEC_NAMES = 1 << 4,    /* A list of names may stand for that map. */
    SPEC_NULLS = 1 << 5,    /* The values of a named field or of pairs may be null. */
    SPEC_NULLABLE = 1 << 6, /* The field itself may be null. */
    SPEC_MAP_ONLY = 1 << 7, /* Pairs cannot be written as a list. */
    SPEC_REQUIRED = 1 << 8, /* The field must be present after merging. */
    SPEC_ZERO = 1 << 9,     /* The model keeps a false, zero or empty value. */
    SPEC_OPT_OUT = 1 << 10, /* The model keeps false and omits true. */
    SPEC_ALWAYS = 1 << 11,  /* If the field is missing, the model has an empty map or null. */
    SPEC_REPLACE = 1 << 12, /* An override replaces the value instead of merging with it. */
    /* Like SPEC_REPLACE, but only if the override has a different `driver`. */
    SPEC_DRIVER = 1 << 13,
};

enum spec_support {
    SPEC_INHERITED, /* The same as the enclosing field. */
    SPEC_HONORED,
    SPEC_WARNED, /* The field has no effect, and causes a note. */
    /* The field has no effect, but the services do not notice, so its note is only a detail. */
    SPEC_HARMLESS,
    SPEC_REJECTED,
};

struct service;
/* Converts a field of a service. `value` is in the form that the model has. */
typedef void spec_converter(struct service *service, json_t *value, const struct model_path *path);
/* Returns the long syntax of a string as a new value, or NULL after reporting an error. In a list,
 * a result that is itself a list stands for several items. */
typedef json_t *spec_expander(struct compose_source *source, const char *text,
                              const struct model_path *path);
/* Appends what identifies a list item. A later item replaces an earlier one of that identity. */
typedef void spec_identifier(const json_t *item, struct buf *identity);

struct spec_field {
    const char *name;
    enum spec_type type;
    unsigned flags;
    /* Ends with an entry without a name. With a type other than SPEC_MAP, both forms are valid. */
    const struct spec_field *fields;
    const char *choices;   /* The valid strings, separated by "|", or NULL for any. */
    const char *short_key; /* A string in place of the map is the value of this key. */
    spec_expander *expand;
    spec_identifier *identify;
    enum spec_support support;
    spec_converter *convert; /* NULL if the loader or the converter of a related field reads it. */
    /* What the field becomes, or else why it is not honored and what to use instead. */
    const char *note;
};

/* The top-level fields. */
extern const struct spec_field spec_project[];

/* Returns NULL if there is no such field. */
const struct spec_field *spec_find(const struct spec_field *fields, const char *name);

/* Visits a field of `object`, which may lack it. Returns true to visit the field's children. */
typedef bool spec_visitor(void *context, const struct spec_field *field, json_t *object,
                          const struct model_path *path);
/* Visits `fields` in the order of the table, parents first. */
void spec_walk(const struct spec_field *fields, json_t *object, const struct model_path *path,
               spec_visitor *visit, void *context);

#endif
