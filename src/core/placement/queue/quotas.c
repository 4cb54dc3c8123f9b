/* Adds up what the workloads of a namespace use of its ResourceQuotas. Each limit that is in use
 * has a *counter*. An account has a *charge* for each counter to which its pods contribute, and a
 * shape has a *need* for each one that another pod would raise. */
#include <string.h>

#include "base/assert.h"
#include "base/integer.h"
#include "base/memory.h"
#include "src/core/placement/queue/queue_internal.h"

static int compare_counters(const struct counter *a, const struct counter *b)
{
    const int order = strcmp(a->quota_name, b->quota_name);
    return order != 0 ? order : strcmp(a->resource, b->resource);
}

TREE_GENERATE(counters, counter, link, compare_counters)

static struct counter *hold_counter(struct tenant *tenant, const struct place_quota_limit *limit)
{
    struct counter probe = {.quota_name = limit->quota_name, .resource = limit->resource};
    struct counter *counter = RB_FIND(counters, &tenant->counters, &probe);
    if (counter == NULL) {
        const size_t name_bytes = strlen(probe.quota_name) + 1,
                     resource_bytes = strlen(probe.resource) + 1;
        counter = mem_alloc(1, sizeof(*counter) + name_bytes + resource_bytes);
        counter->quota_name = memcpy(counter->text, probe.quota_name, name_bytes);
        counter->resource = memcpy(counter->text + name_bytes, probe.resource, resource_bytes);
        RB_INSERT(counters, &tenant->counters, counter);
    }
    counter->users_count++;
    return counter;
}

static void release_counter(struct tenant *tenant, struct counter *counter)
{
    ASSERT(counter->users_count > 0);
    if (--counter->users_count > 0)
        return;
    ASSERT(counter->usage.amount == 0 && counter->usage.uncharged == 0);
    RB_REMOVE(counters, &tenant->counters, counter);
    mem_free(counter);
}

/* ---- Charges */

static void add_charge(struct place_account *account, struct counter *counter,
                       const struct place_quota_usage *usage)
{
    place_quota_usage_add(&counter->usage, usage);
    MEM_GROW(account->charges, account->charges_count, account->charges_capacity);
    account->charges[account->charges_count++] = (struct charge){*usage, counter};
    account->queue->has_plan = false;
}

void place_account_charge_quotas(struct place_account *account,
                                 const struct place_quota_limit *limits, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (limits[i].usage.amount > 0 || limits[i].usage.estimated_count > 0)
            add_charge(account, hold_counter(account->tenant, &limits[i]), &limits[i].usage);
}

void account_clear_charges(struct place_account *account)
{
    while (account->charges_count > 0) {
        const struct charge *charge = &account->charges[--account->charges_count];
        const struct place_quota_usage *own = &charge->usage;
        /* The sums are unsigned and wrap around, so adding the negated charge subtracts it. */
        place_quota_usage_add(&charge->counter->usage,
                              &(struct place_quota_usage){-own->amount, -own->uncharged,
                                                          -own->outdated, -own->estimated,
                                                          -own->estimated_count});
        release_counter(account->tenant, charge->counter);
        account->queue->has_plan = false;
    }
}

static struct place_quota_usage usage_of_pods(const struct shape *shape, const struct need *need,
                                              uint32_t count)
{
    const place_quota_sum_t amount = (place_quota_sum_t)need->wanted * count;
    return (struct place_quota_usage){.amount = amount,
                                      .uncharged = shape->traits.is_charged ? 0 : amount};
}

void account_charge_pod(struct place_account *account, const struct shape *shape)
{
    for (size_t i = 0; i < shape->needs.count; i++) {
        const struct need *need = &shape->needs.items[i];
        const struct place_quota_usage usage = usage_of_pods(shape, need, 1);
        need->counter->users_count++;
        add_charge(account, need->counter, &usage);
    }
}

/* ---- Needs */

struct needs needs_of_demand(struct tenant *tenant, const struct place_demand *demand)
{
    struct needs needs = {.items = NULL};
    size_t capacity = 0;
    for (size_t i = 0; i < demand->limits_count; i++) {
        const struct place_quota_limit *limit = &demand->limits[i];
        if (limit->wanted == 0)
            continue;
        MEM_GROW(needs.items, needs.count, capacity);
        needs.items[needs.count++] = (struct need){limit->own_outdated, hold_counter(tenant, limit),
                                                   limit->hard, limit->wanted};
    }
    return needs;
}

struct needs needs_copy(struct needs needs)
{
    for (size_t i = 0; i < needs.count; i++)
        needs.items[i].counter->users_count++;
    if (needs.count > 0)
        needs.items = mem_dup(needs.items, needs.count * sizeof(needs.items[0]));
    return needs;
}

void needs_free(struct tenant *tenant, struct needs needs)
{
    for (size_t i = 0; i < needs.count; i++)
        release_counter(tenant, needs.items[i].counter);
    mem_free(needs.items);
}

int needs_compare(struct needs left, struct needs right)
{
    int order = compare_u64(left.count, right.count);
    for (size_t i = 0; i < left.count && order == 0; i++) {
        const struct need *a = &left.items[i], *b = &right.items[i];
        order = compare_counters(a->counter, b->counter);
        if (order == 0)
            order = compare_u64(a->hard, b->hard);
        if (order == 0)
            order = compare_u64(a->wanted, b->wanted);
        if (order == 0)
            order = (a->own_outdated > b->own_outdated) - (a->own_outdated < b->own_outdated);
    }
    return order;
}

/* ---- The plan */

void tenant_begin_plan(struct tenant *tenant)
{
    struct counter *counter = NULL;
    RB_FOREACH (counter, counters, &tenant->counters) {
        counter->planned = counter->usage;
        counter->awaited = 0;
    }
}

uint32_t shape_quota_places(const struct shape *shape, const struct counter **ret_tightest)
{
    uint32_t count = UINT32_MAX;
    *ret_tightest = NULL;
    for (size_t i = 0; i < shape->needs.count; i++) {
        const struct need *need = &shape->needs.items[i];
        struct place_quota_limit limit = {.hard = need->hard,
                                          .wanted = need->wanted,
                                          .usage = need->counter->planned,
                                          .own_outdated = need->own_outdated};
        if (!shape->traits.is_charged)
            limit.usage.amount += need->counter->awaited;
        const uint32_t places_count = place_quota_places(&limit, shape->traits.is_charged);
        if (places_count < count) {
            count = places_count;
            *ret_tightest = need->counter;
        }
    }
    return count;
}

void shape_plan_quota(const struct shape *shape, uint32_t placed_count, uint32_t waiting_count)
{
    for (size_t i = 0; i < shape->needs.count; i++) {
        const struct need *need = &shape->needs.items[i];
        const struct place_quota_usage usage = usage_of_pods(shape, need, placed_count);
        place_quota_usage_add(&need->counter->planned, &usage);
        if (shape->traits.is_charged)
            need->counter->awaited += (place_quota_sum_t)need->wanted * waiting_count;
    }
}

const struct counter *entry_exceeded_limit(const struct entry *entry)
{
    const struct shape *shape = entry->shape;
    const uint32_t count = shape->traits.is_gang ? entry->account->missing_count : 1;
    for (size_t i = 0; i < shape->needs.count; i++) {
        const struct need *need = &shape->needs.items[i];
        const struct place_quota_limit limit = {.hard = need->hard, .wanted = need->wanted};
        if (place_quota_places(&limit, shape->traits.is_charged) < count)
            return need->counter;
    }
    return NULL;
}
