/* Selects among a node's GPUs by health, memory and ID, and explains why none suits a pod. */
#include "placement/gpus.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/status/cause.h"
#include "model/pod/gpu_sharing.h"
#include "src/core/placement/shortage.h"

static place_gpu_set_t bit_of(const struct wire_gpu *gpu)
{
    return (place_gpu_set_t)1 << gpu->number;
}

static struct bytes copy_text(uint8_t **cursor, struct bytes text)
{
    const struct bytes copy = {*cursor, text.size_bytes};
    if (text.size_bytes > 0)
        memcpy(*cursor, text.data, text.size_bytes);
    *cursor += text.size_bytes;
    return copy;
}

struct place_gpus place_gpus_copy(struct place_gpus gpus)
{
    size_t size_bytes = gpus.count * sizeof(gpus.items[0]);
    if (gpus.count == 0)
        return (struct place_gpus){};
    for (size_t i = 0; i < gpus.count; i++)
        size_bytes += gpus.items[i].uuid.size_bytes + gpus.items[i].model.size_bytes;
    struct wire_gpu *items = mem_alloc(1, size_bytes);
    uint8_t *cursor = (uint8_t *)(items + gpus.count);
    for (size_t i = 0; i < gpus.count; i++) {
        items[i] = gpus.items[i];
        items[i].uuid = copy_text(&cursor, gpus.items[i].uuid);
        items[i].model = copy_text(&cursor, gpus.items[i].model);
        items[i].unknown = (struct bytes){};
    }
    return (struct place_gpus){items, gpus.count};
}

bool place_gpus_equal(struct place_gpus a, struct place_gpus b)
{
    bool is_equal = a.count == b.count;
    for (size_t i = 0; i < a.count && is_equal; i++) {
        const struct wire_gpu *left = &a.items[i], *right = &b.items[i];
        is_equal = left->number == right->number && left->index == right->index &&
                   left->memory_mib == right->memory_mib && left->healthy == right->healthy &&
                   bytes_equal(left->uuid, right->uuid) && bytes_equal(left->model, right->model);
    }
    return is_equal;
}

struct place_gpu_need place_gpu_need_of(const struct model_requests *requests)
{
    return (struct place_gpu_need){model_requests_count(requests, MODEL_GPU_MEMORY),
                                   requests->gpu_ids};
}

place_gpu_set_t place_gpus_suitable(struct place_gpus gpus, struct place_gpu_need need)
{
    place_gpu_set_t set = 0;
    for (size_t i = 0; i < gpus.count; i++) {
        const struct wire_gpu *gpu = &gpus.items[i];
        if (gpu->healthy && gpu->memory_mib >= need.memory_mib &&
            (need.ids == NULL || model_gpu_ids_contain(need.ids, gpu->index, gpu->uuid)))
            set |= bit_of(gpu);
    }
    return set;
}

place_gpu_set_t place_gpus_healthy(struct place_gpus gpus)
{
    return place_gpus_suitable(gpus, (struct place_gpu_need){});
}

uint64_t place_gpus_memory_mib(struct place_gpus gpus, place_gpu_set_t set)
{
    uint64_t total_mib = 0;
    for (size_t i = 0; i < gpus.count; i++)
        total_mib += (set & bit_of(&gpus.items[i])) != 0 ? gpus.items[i].memory_mib : 0;
    return total_mib;
}

/* Returns the smallest of `candidates` if the pod states its memory, and otherwise the largest. Of
 * equal GPUs, it returns the first. Returns 0 if there are no candidates. */
static place_gpu_set_t choose_one(struct place_gpus gpus, struct place_gpu_need need,
                                  place_gpu_set_t candidates)
{
    const struct wire_gpu *best = NULL;
    for (size_t i = 0; i < gpus.count; i++) {
        const struct wire_gpu *gpu = &gpus.items[i];
        if ((candidates & bit_of(gpu)) != 0 &&
            (best == NULL || (need.memory_mib > 0 ? gpu->memory_mib < best->memory_mib
                                                  : gpu->memory_mib > best->memory_mib)))
            best = gpu;
    }
    return best != NULL ? bit_of(best) : 0;
}

place_gpu_set_t place_gpus_choose(struct place_gpus gpus, struct place_gpu_need need,
                                  place_gpu_set_t candidates, place_gpu_set_t spared,
                                  uint64_t count)
{
    place_gpu_set_t chosen = 0;
    for (size_t i = 0; i < count && i < gpus.count; i++) {
        const place_gpu_set_t left = candidates & ~chosen;
        chosen |= choose_one(gpus, need, (left & ~spared) != 0 ? left & ~spared : left);
    }
    ASSERT((chosen & ~candidates) == 0 && place_gpus_count(chosen) <= count);
    return chosen;
}

/* Explains why the node could not run the pod even if all of its GPUs were free. */
static void explain_unsuitable(struct place_gpus gpus, struct place_gpu_need need, uint64_t count,
                               struct place_reason *reason)
{
    const struct place_gpu_need any_size = {.ids = need.ids};
    const place_gpu_set_t named = place_gpus_suitable(gpus, any_size);
    if (gpus.count > 0 && place_gpus_count(named) >= count) {
        (void)is_short_of(MODEL_GPU_MEMORY, AMOUNT_COUNT, need.memory_mib, 0,
                          place_gpus_memory_mib(gpus, choose_one(gpus, any_size, named)), reason);
        return;
    }
    if (gpus.count == 0)
        place_reason_set(reason, CAUSE_SHORTAGE,
                         "not enough " MODEL_GPU ": the pod selects GPU %.40s, but the node has no "
                         "whole GPUs that can be selected",
                         need.ids);
    else
        place_reason_set(reason, CAUSE_SHORTAGE,
                         "not enough " MODEL_GPU
                         ": the pod selects GPU %.60s, of which the node has "
                         "%u in working order",
                         need.ids, place_gpus_count(named));
    reason->resource = MODEL_GPU;
}

bool place_gpus_are_short(struct place_gpus gpus, const struct model_requests *requests,
                          place_gpu_set_t held, struct place_reason *reason)
{
    if (requests->gpu_group == 0 && requests->gpu_ids == NULL)
        return false;
    const struct place_gpu_need need = place_gpu_need_of(requests);
    const uint64_t count = model_requests_count(requests, MODEL_GPU);
    const place_gpu_set_t suitable = place_gpus_suitable(gpus, need);
    if ((need.ids == NULL && suitable == place_gpus_healthy(gpus)) ||
        place_gpus_count(suitable & ~held) >= count)
        return false;
    if (reason != NULL && place_gpus_count(suitable) < count) {
        explain_unsuitable(gpus, need, count, reason);
    } else if (reason != NULL) {
        place_reason_set(reason, CAUSE_SHORTAGE,
                         "not enough " MODEL_GPU ": the pod requests %" PRIu64
                         ", %u of the %u that it can use are free",
                         count, place_gpus_count(suitable & ~held), place_gpus_count(suitable));
        reason->resource = MODEL_GPU;
    }
    return true;
}
