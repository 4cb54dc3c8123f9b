/* Shoal's own annotations and labels. The table drives their validation, and generates
 * docs/reference/annotations.md. scripts/check verifies that it has every name in the source. */
#ifndef SHOAL_MODEL_VALIDATION_OWN_NAMES_H
#define SHOAL_MODEL_VALIDATION_OWN_NAMES_H

#define MODEL_OWN_PREFIX "shoal.dev/"

/* Where a name has an effect. */
struct model_own_level {
    const char *place;      /* The text after "set it on". */
    const char *schemas[9]; /* The kinds and templates whose metadata is read; NULL-terminated. */
};

struct model_own_name {
    const char *name;
    const struct model_own_level *level; /* NULL if Shoal sets it, and users need not. */
    const char *description;
    const char *choices[2]; /* If set, the only valid values. */
    /* Validates the value if `choices` is empty. NULL accepts any string. */
    bool (*fits)(const char *value);
    const char *expected; /* The text after "must be" in the error message. */
    bool is_label;
};

/* Grouped by level. Ends with an entry without a name. */
extern const struct model_own_name model_own_names[];

#endif
