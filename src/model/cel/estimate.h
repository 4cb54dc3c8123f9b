/* Kubernetes' estimate of the highest cost that an expression can have. It has many quirks. They
 * are reproduced, because they decide which rules a definition may have. */
#ifndef SHOAL_MODEL_CEL_ESTIMATE_H
#define SHOAL_MODEL_CEL_ESTIMATE_H

#include "src/model/cel/syntax.h"

#define CEL_UNBOUNDED UINT64_MAX

/* Where in the schema of `self` a value comes from. */
struct cel_place {
    enum {
        CEL_PLACE_NONE,    /* It is computed. Anything selected from it passes for `self`. */
        CEL_PLACE_UNKNOWN, /* The schema does not describe it. */
        CEL_PLACE_KEY,     /* It is the key of a map, and counts as empty. */
        CEL_PLACE_SCHEMA,
        CEL_PLACE_RESOURCE, /* These two have fields that their schema need not list. */
        CEL_PLACE_METADATA,
        CEL_PLACE_NAME, /* Such a field. */
    } kind;
    const json_t *schema;
};

struct cel_estimate {
    uint64_t cost;
    uint64_t size; /* In characters or entries. */
    struct cel_place place;
    /* For a list or map that the expression builds, the sizes of its keys and values. */
    bool has_entries;
    uint64_t key_size, value_size;
};

struct cel_estimator {
    struct cel_meter meter;
    struct cel_place self;
    struct cel_estimate *locals;
};

static inline uint64_t cel_sum(uint64_t a, uint64_t b)
{
    return a > CEL_UNBOUNDED - b ? CEL_UNBOUNDED : a + b;
}

static inline uint64_t cel_product(uint64_t a, uint64_t b)
{
    return b != 0 && a > CEL_UNBOUNDED / b ? CEL_UNBOUNDED : a * b;
}

/* ---- estimate_sizes.c */
enum cel_step { CEL_STEP_ELEMENT, CEL_STEP_KEY, CEL_STEP_INDEX };

struct cel_place cel_place_of(const json_t *schema, bool is_resource);
struct cel_place cel_place_inside(const struct cel_estimator *estimator, struct cel_place place,
                                  enum cel_step step);
struct cel_place cel_place_of_field(struct cel_estimator *estimator, struct cel_place place,
                                    const char *name);
/* Returns the largest size of a value at `place`, or `otherwise` if the schema does not say. */
uint64_t cel_size_at(struct cel_estimator *estimator, struct cel_place place, uint64_t otherwise);
/* Returns how many values with this schema fit into a request. */
uint64_t cel_count_per_request(struct cel_meter *meter, const json_t *schema);

#endif
