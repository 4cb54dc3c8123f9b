/* Declarations shared by the files of the object fuzzer. objects.c describes the input. */
#ifndef SHOAL_TESTS_FUZZ_OBJECTS_H
#define SHOAL_TESTS_FUZZ_OBJECTS_H

#include <jansson.h>

#include "base/array.h"
#include "base/prng.h"
#include "model/schema/schema.h"
#include "tests/unit/api/rig.h"

#define STEPS_MAX 16 /* Per input; longer scenarios are slow and rarely reach more code. */

/* ---- objects.c */

/* How much work reached each stage, over all inputs. */
enum stage {
    STAGE_ACCEPTED,
    STAGE_REJECTED,
    STAGE_POD_PLACED,
    STAGE_POD_SPEC,
    STAGE_SERVICE_RULES,
    STAGE_POLICY_RULES,
    STAGE_DNS_NAME,
    STAGE_BACKEND,
    STAGE_ROUTE,
    STAGES_COUNT,
};
extern uint64_t stage_counts[STAGES_COUNT];

/* Returns the steps of an input as a new array, which is empty if the input is not YAML. */
json_t *steps_parse(const uint8_t *data, size_t size_bytes);
/* Returns NULL if the step is not an object of a kind that model/kind.h lists. */
const struct model_kind_info *step_kind(const json_t *step);

/* ---- objects_node.c: what an agent builds from the cluster's objects */

void node_open(struct rig *rig);
void node_close(void);
/* Builds the nftables rules, the DNS names and the proxy's routes for the current state. */
void node_sync(void);
/* Terminates every running pod. `message` is the termination message of its containers. */
void node_end_pods(bool succeeded, const char *message);
/* Reports that each running pod uses this much CPU and memory. */
void node_report_usage(uint32_t cpu_milli, uint32_t memory_kib);
/* Returns "namespace/name" of some running pod, or NULL. */
const char *node_any_pod(void);

/* ---- objects_values.c: every function returns a new reference */

struct mutation {
    struct prng prng;
    json_t *strings; /* For each key in the input, an array of its values. */
    size_t budget;   /* Number of objects that may still be generated. */
};

static inline bool chance(struct mutation *mutation, uint32_t percent)
{
    return prng_below(&mutation->prng, 100) < percent;
}

static inline size_t below(struct mutation *mutation, size_t bound)
{
    return bound > 0 ? (size_t)prng_below(&mutation->prng, bound) : 0;
}

/* Returns a key of the object, borrowed, or NULL if it has none. */
const char *random_key(struct mutation *mutation, json_t *object);
/* Generates a value for the field, or one item if the field is a list or a map. */
json_t *generate_item(struct mutation *mutation, const struct model_schema_field *field);
json_t *generate_field(struct mutation *mutation, const struct model_schema_field *field);
json_t *generate_object(struct mutation *mutation, const struct model_schema_object *schema);
json_t *generate_string(struct mutation *mutation, const char *key, enum model_format format);
/* Generates a small value of any type. */
json_t *generate_any(struct mutation *mutation);
json_t *mutate_string(struct mutation *mutation, const char *text);
/* Returns a list of `count` items made from `item`. Usually they differ from each other. */
json_t *repeat_item(struct mutation *mutation, json_t *item, size_t count);

#endif
