#include "src/agent/images/prefetch_disk_budget.h"

#include "base/memory.h"

struct plan {
    struct prefetch_image *images;
    size_t count;
    uint64_t *usage_bytes; /* For each image, the space that its namespace uses. */
    uint64_t share_bytes;
};

static void measure_namespaces(struct plan *plan, struct prefetch_space space)
{
    size_t namespaces_count = 0;
    for (size_t i = 0; i < plan->count; i++) {
        bool is_first = true;
        for (size_t j = 0; j < plan->count; j++) {
            const struct prefetch_image *other = &plan->images[j];
            if (other->tenant != plan->images[i].tenant)
                continue;
            is_first = is_first && j >= i;
            plan->usage_bytes[i] += other->state == PREFETCH_STORED ? other->size_bytes : 0;
        }
        namespaces_count += is_first;
    }
    plan->share_bytes =
        (space.used_bytes + space.room_bytes) / (namespaces_count > 0 ? namespaces_count : 1);
}

/* Returns true if image `a` deserves space more than image `b`. */
static bool precedes(const struct plan *plan, size_t a, size_t b)
{
    uint32_t a_rank = plan->images[a].rank, b_rank = plan->images[b].rank;
    if (a_rank == PREFETCH_RANK_NONE || b_rank == PREFETCH_RANK_NONE ||
        plan->usage_bytes[a] == plan->usage_bytes[b])
        return a_rank < b_rank;
    return plan->usage_bytes[a] < plan->usage_bytes[b];
}

static bool may_displace(const struct plan *plan, size_t missing, size_t stored)
{
    const struct prefetch_image *image = &plan->images[missing], *victim = &plan->images[stored];
    if (victim->rank == PREFETCH_RANK_NONE || victim->tenant == image->tenant)
        return victim->rank > image->rank;
    return plan->usage_bytes[stored] > plan->share_bytes &&
           plan->usage_bytes[missing] + image->size_bytes <= plan->share_bytes;
}

/* Returns the first image to remove for the image `missing`, or for the disk if that is SIZE_MAX.
 * Returns NULL if removing all such images would free less than `needed_bytes`. */
static struct prefetch_image *find_victim(const struct plan *plan, size_t missing,
                                          uint64_t needed_bytes)
{
    size_t victim = SIZE_MAX;
    uint64_t freed_bytes = 0;
    for (size_t i = 0; i < plan->count; i++) {
        if (plan->images[i].state != PREFETCH_STORED ||
            (missing != SIZE_MAX && !may_displace(plan, missing, i)))
            continue;
        freed_bytes += plan->images[i].size_bytes;
        if (victim == SIZE_MAX || precedes(plan, victim, i))
            victim = i;
    }
    return victim != SIZE_MAX && freed_bytes >= needed_bytes ? &plan->images[victim] : NULL;
}

static struct prefetch_step fill(const struct plan *plan, uint64_t room_bytes,
                                 boot_ms_t now_boot_ms)
{
    struct prefetch_step step = {.fetch = NULL};
    size_t best = SIZE_MAX;
    for (size_t i = 0; i < plan->count; i++) {
        struct prefetch_image *image = &plan->images[i];
        if (image->state != PREFETCH_MISSING || image->rank == PREFETCH_RANK_NONE ||
            now_boot_ms < image->retry_boot_ms || (best != SIZE_MAX && !precedes(plan, i, best)))
            continue;
        bool fits = image->size_bytes <= room_bytes;
        struct prefetch_image *victim =
            fits ? NULL : find_victim(plan, i, image->size_bytes - room_bytes);
        if (!fits && victim == NULL)
            continue;
        best = i;
        step = (struct prefetch_step){.fetch = fits ? image : NULL, .remove = victim};
    }
    return step;
}

struct prefetch_step prefetch_plan(struct prefetch_image *images, size_t count,
                                   struct prefetch_space space, boot_ms_t now_boot_ms)
{
    struct plan plan = {images, count, MEM_NEW_ARRAY(uint64_t, count + 1), 0};
    measure_namespaces(&plan, space);
    struct prefetch_step step = {.fetch = NULL};
    if (space.is_exceeded)
        step.remove = find_victim(&plan, SIZE_MAX, 0);
    else
        step = fill(&plan, space.room_bytes, now_boot_ms);
    mem_free(plan.usage_bytes);
    return step;
}
