#include "routing/budget.h"

#include <stdlib.h>

#include "base/array.h"

/* Memory usage is summed per address hash. A collision only makes both addresses look heavier. */
#define BUCKETS_COUNT 1024
/* Added to each connection's stall time, so that connections that are not stalled are ranked by
 * size. */
#define GRACE_MS 100

static int compare(const void *left, const void *right)
{
    const struct budget_usage *a = left, *b = right;
    if (a->is_preferred != b->is_preferred)
        return a->is_preferred ? 1 : -1;
    return a->score > b->score ? -1 : a->score < b->score;
}

static size_t choose_for_total(enum budget_kind kind, size_t bytes_max, struct budget_usage *usages,
                               size_t count)
{
    size_t by_address[BUCKETS_COUNT] = {0}, total_bytes = 0, chosen_count = 0;
    for (size_t i = 0; i < count; i++) {
        total_bytes += usages[i].bytes[kind];
        by_address[usages[i].address_hash % BUCKETS_COUNT] += usages[i].bytes[kind];
    }
    if (total_bytes <= bytes_max)
        return 0;
    for (size_t i = 0; i < count; i++)
        usages[i].score = (double)usages[i].bytes[kind] *
                          (double)(usages[i].stalled_ms + GRACE_MS) *
                          (double)by_address[usages[i].address_hash % BUCKETS_COUNT];
    ARRAY_SORT(usages, count, compare);
    while (total_bytes > bytes_max / 8 * 7)
        total_bytes -= usages[chosen_count++].bytes[kind];
    return chosen_count;
}

size_t budget_choose(const struct budget *budget, struct budget_usage *usages, size_t count)
{
    size_t chosen_count = 0;
    for (size_t i = 0; i < count; i++) {
        if (usages[i].bytes[BUDGET_BUFFERS] <= budget->connection_bytes_max)
            continue;
        struct budget_usage chosen = usages[i];
        usages[i] = usages[chosen_count];
        usages[chosen_count++] = chosen;
    }
    for (enum budget_kind kind = 0; kind < BUDGET_KINDS_COUNT; kind++)
        chosen_count += choose_for_total(kind, budget->total_bytes_max[kind], usages + chosen_count,
                                         count - chosen_count);
    return chosen_count;
}
