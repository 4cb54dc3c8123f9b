/* The operations on a plan, and its encoding. */
#include "src/core/controllers/rollouts/plan.h"

#include <inttypes.h>
#include <string.h>

#include "base/assert.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "model/object/owner.h"
#include "src/core/controllers/state/index_ranges.h"
#include "src/core/controllers/state/workloads.h"

void plan_fini(struct replica_plan *plan)
{
    mem_free(plan->slots);
    *plan = (struct replica_plan){.slots = NULL};
}

struct replica_plan plan_copy(const struct replica_plan *plan)
{
    struct replica_plan copy = *plan;
    copy.slots = MEM_NEW_ARRAY(uint16_t, plan->slots_count + 1);
    for (uint32_t i = 0; i < plan->slots_count; i++)
        copy.slots[i] = plan->slots[i];
    return copy;
}

static uint16_t templates_of_slot(const struct replica_plan *plan, uint32_t ordinal)
{
    return ordinal < plan->slots_count ? plan->slots[ordinal] : 0;
}

bool plan_equal(const struct replica_plan *a, const struct replica_plan *b)
{
    bool is_equal = a->replicas == b->replicas && a->pods_max == b->pods_max &&
                    a->stable_template == b->stable_template &&
                    a->templates_count == b->templates_count &&
                    memcmp(a->templates, b->templates, a->templates_count * sizeof(uint64_t)) == 0;
    for (uint32_t i = 0; i < max_u64(a->slots_count, b->slots_count) && is_equal; i++)
        is_equal = templates_of_slot(a, i) == templates_of_slot(b, i);
    return is_equal;
}

/* ---- Templates */

uint32_t plan_find(const struct replica_plan *plan, uint64_t template_hash)
{
    uint32_t index = 0;
    while (index < plan->templates_count && plan->templates[index] != template_hash)
        index++;
    return index;
}

static void drop_smallest_template(struct replica_plan *plan)
{
    uint32_t index = 0;
    for (uint32_t i = 1; i < plan->templates_count; i++)
        if (plan_count(plan, i) < plan_count(plan, index))
            index = i;
    const uint32_t older = (1U << index) - 1; /* These bits stay, and the higher ones move down. */
    for (uint32_t i = 0; i < plan->slots_count; i++)
        plan->slots[i] = (uint16_t)((plan->slots[i] & older) | (plan->slots[i] >> 1 & ~older));
    plan->templates_count--;
    memmove(&plan->templates[index], &plan->templates[index + 1],
            (plan->templates_count - index) * sizeof(plan->templates[0]));
}

uint32_t plan_ensure(struct replica_plan *plan, uint64_t template_hash)
{
    const uint32_t index = plan_find(plan, template_hash);
    if (index < plan->templates_count)
        return index;
    if (plan->templates_count == PLAN_TEMPLATES_MAX)
        drop_smallest_template(plan);
    plan->templates[plan->templates_count] = template_hash;
    return plan->templates_count++;
}

/* ---- Slots */

bool plan_has(const struct replica_plan *plan, uint32_t index, uint32_t ordinal)
{
    return (templates_of_slot(plan, ordinal) >> index & 1) != 0;
}

uint32_t plan_slot_size(const struct replica_plan *plan, uint32_t ordinal)
{
    return (uint32_t)__builtin_popcount(templates_of_slot(plan, ordinal));
}

void plan_set(struct replica_plan *plan, uint32_t index, uint32_t ordinal, bool has)
{
    ASSERT(index < plan->templates_count && ordinal < SLOTS_MAX);
    if (plan_has(plan, index, ordinal) == has)
        return;
    if (ordinal >= plan->slots_count) {
        const uint32_t count = (uint32_t)min_u64(2 * ordinal + 1, SLOTS_MAX);
        plan->slots = mem_realloc(plan->slots, count, sizeof(plan->slots[0]));
        while (plan->slots_count < count)
            plan->slots[plan->slots_count++] = 0;
    }
    plan->slots[ordinal] ^= (uint16_t)(1U << index);
    ASSERT(plan_slot_size(plan, ordinal) <= 2);
}

uint32_t plan_count(const struct replica_plan *plan, uint32_t index)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < plan->slots_count; i++)
        count += plan_has(plan, index, i);
    return count;
}

uint32_t plan_slots_used(const struct replica_plan *plan)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < plan->slots_count; i++)
        count += plan->slots[i] != 0;
    return count;
}

void plan_fill(struct replica_plan *plan, uint32_t index, uint32_t count)
{
    ASSERT(index < plan->templates_count);
    for (uint32_t i = 0, has = plan_count(plan, index); i < SLOTS_MAX && has < count; i++)
        if (plan_slot_size(plan, i) == 0) {
            plan_set(plan, index, i, true);
            has++;
        }
}

/* ---- The record */

struct encoded_template {
    const struct replica_plan *plan;
    uint32_t index;
};

static bool template_has_slot(const void *context, uint32_t ordinal)
{
    const struct encoded_template *template = context;
    return plan_has(template->plan, template->index, ordinal);
}

static json_t *encode_hash(uint64_t hash)
{
    return json_sprintf("%016" PRIx64, hash);
}

json_t *plan_encode(const struct replica_plan *plan)
{
    json_t *templates = json_array();
    for (uint32_t i = 0; i < plan->templates_count; i++)
        json_array_append_new(
            templates, json_pack("{s:o, s:o}", "hash", encode_hash(plan->templates[i]), "slots",
                                 ranges_write(plan->slots_count, template_has_slot,
                                              &(struct encoded_template){plan, i})));
    return json_pack("{s:I, s:I, s:I, s:I, s:o, s:I, s:o}", "step", (json_int_t)plan->step,
                     "version", (json_int_t)plan->version, "replicas", (json_int_t)plan->replicas,
                     "podsMax", (json_int_t)plan->pods_max, "stableTemplate",
                     encode_hash(plan->stable_template), "stableGeneration",
                     (json_int_t)plan->stable_generation, "templates", templates);
}

static uint64_t decode_hash(const char *text)
{
    uint64_t hash = 0;
    (void)model_node_id_parse(text, strlen(text), &hash);
    return hash;
}

static void add_to_last_template(void *context, uint32_t ordinal)
{
    struct replica_plan *plan = context;
    if (plan_slot_size(plan, ordinal) < 2)
        plan_set(plan, plan->templates_count - 1, ordinal, true);
}

struct replica_plan plan_decode(const struct kube_replica_plan *record)
{
    struct replica_plan plan = {.step = record->step,
                                .version = record->version,
                                .replicas = record->replicas,
                                .pods_max = record->pods_max,
                                .stable_template = decode_hash(record->stable_template),
                                .stable_generation = record->stable_generation};
    for (size_t i = 0; i < min_u64(record->templates.count, PLAN_TEMPLATES_MAX); i++) {
        const struct kube_replica_plan_template *template = record->templates.items[i];
        (void)plan_ensure(&plan, decode_hash(template->hash));
        ranges_read(template->slots, SLOTS_MAX, add_to_last_template, &plan);
    }
    return plan;
}
