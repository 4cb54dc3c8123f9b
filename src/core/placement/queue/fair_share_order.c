/* Defines the order of the queue (proto/queue.md 1), and walks through it.
 *
 * The order of two namespaces depends on their shares of the cluster, which change with every pod
 * that starts or gets a place. A single sorted list would have to be sorted again each time. Only
 * the order within each namespace is therefore stored (`compare_entries`). A walk merges the
 * namespaces, by always taking the next pod from the one that comes first at that point
 * (`compare_tenants`). */
#include "base/assert.h"
#include "base/integer.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "src/core/placement/queue/queue_internal.h"

int compare_ages(const struct place_account *a, const struct place_account *b)
{
    int order = compare_u64(a->created_wall_ms, b->created_wall_ms);
    if (order == 0)
        order = compare_u64(a->hlc, b->hlc);
    if (order == 0)
        order = memcmp(a->uid, b->uid, sizeof(a->uid));
    return order != 0 ? order : b->is_offer - a->is_offer;
}

/* A tenant can easily get a ticket with a pod that waits only for CPU. That must not put its GPU
 * pods ahead of other namespaces, so a ticket counts only for the kinds of extended resources that
 * its holder requested. */
bool entry_is_of_ticket_kind(const struct entry *entry)
{
    const struct reservation *reservation = &entry->account->tenant->reservation;
    return reservation->is_ahead && (entry->shape->kinds & ~reservation->kinds) == 0;
}

/* A ticket does not cover pods that cannot reserve, such as those of a DaemonSet. Such a pod is
 * only in the queue of its own node, so one ticket could put a pod ahead on every node at once. */
uint64_t entry_ticket(const struct entry *entry)
{
    const struct reservation *reservation = &entry->account->tenant->reservation;
    const bool is_covered =
        reservation->account != NULL && reservation->priority == entry->priority &&
        entry_is_of_ticket_kind(entry) && entry->shape->traits.may_reserve &&
        (entry->standing == PLACE_AWAITED ||
         (entry->standing == PLACE_NEW && compare_ages(entry->account, reservation->account) <= 0));
    return is_covered ? reservation->ticket : 0;
}

/* Returns the entry's ticket at this point of a walk, or 0. A ticket is good for one pod or one
 * gang. Once it has given that a place, the namespace's other pods are ordered by its share
 * again. */
static uint64_t unspent_ticket(const struct entry *entry)
{
    const struct place_account *spender = entry->account->tenant->walk.spender;
    const bool is_left =
        spender == NULL || (spender == entry->account && entry->shape->traits.is_gang);
    return is_left ? entry_ticket(entry) : 0;
}

/* Returns the standing by which the entry is compared with those of other namespaces. A ticket
 * raises it to PLACE_BEGUN. A gang that must keep its position (`note_beginning`) counts as new,
 * and so does PLACE_AWAITED, which only matters within a namespace. */
static enum place_standing standing_of(const struct entry *entry)
{
    if (unspent_ticket(entry) != 0)
        return PLACE_BEGUN;
    if (entry->standing == PLACE_BEGUN && entry->account->keeps_position)
        return PLACE_NEW;
    return entry->standing == PLACE_AWAITED ? PLACE_NEW : entry->standing;
}

/* Orders the entries of one namespace: by priority, standing, the workload's age, and the order in
 * which they were added. */
static int compare_entries(const struct entry *a, const struct entry *b)
{
    if (a->priority != b->priority)
        return a->priority > b->priority ? -1 : 1;
    int order = compare_u64(a->standing, b->standing);
    if (order == 0)
        order = compare_ages(a->account, b->account);
    return order != 0 ? order : compare_u64(a->number, b->number);
}

/* Returns the time since which the namespace has waited for its next pod, which breaks ties between
 * equal shares. Such ties are common, as when two tenants want the only GPU. If the older workload
 * won, a tenant could create Jobs in advance and win every tie until they are used up. The wait
 * therefore starts again whenever the namespace is assigned a pod, or the workload is written. */
static wall_ms_t waiting_since(const struct tenant *tenant)
{
    const struct place_account *account = tenant->walk.entry->account;
    return max_u64(tenant->served_wall_ms[tenant->walk.entry->shape->kinds != 0],
                   max_u64(account->created_wall_ms, account->written_wall_ms));
}

/* Orders two namespaces by the entries that the walk has reached in each. Priority decides first,
 * and then standing. Entries that have begun are ordered by their tickets, where a gang without one
 * comes first. All others are ordered by their namespace's share, and new ones then by how long it
 * has waited. `compare_entries` handles different priorities and the remaining ties. */
static int compare_tenants(const struct tenant *left, const struct tenant *right)
{
    const struct entry *a = left->walk.entry, *b = right->walk.entry;
    int order = compare_u64(standing_of(a), standing_of(b));
    if (order == 0)
        order = standing_of(a) == PLACE_BEGUN ? compare_u64(unspent_ticket(a), unspent_ticket(b))
                                              : compare_u64(left->walk.share, right->walk.share);
    if (order == 0 && standing_of(a) == PLACE_NEW)
        order = compare_u64(waiting_since(left), waiting_since(right));
    if (order == 0 && standing_of(a) == PLACE_NEW)
        order = compare_ages(a->account, b->account);
    return order != 0 && a->priority == b->priority ? order : compare_entries(a, b);
}

RB_HEAD(walkers, tenant);
TREE_GENERATE(shape_entries, entry, in_shape, compare_entries)
TREE_GENERATE(heads, entry, in_heads, compare_entries)
TREE_GENERATE(walkers, tenant, in_walk, compare_tenants)

void entry_set_queued(struct entry *entry, bool is_queued)
{
    struct tenant *tenant = entry->account->tenant;
    struct place_queue *queue = entry->account->queue;
    struct shape_entries *entries = &entry->shape->entries;
    if (entry->is_queued == is_queued)
        return;
    if (RB_EMPTY(&tenant->heads))
        LIST_INSERT_HEAD(&queue->waiting, tenant, in_waiting);
    if (!RB_EMPTY(entries))
        RB_REMOVE(heads, &tenant->heads, RB_MIN(shape_entries, entries));
    if (is_queued)
        ASSERT(RB_INSERT(shape_entries, entries, entry) == NULL);
    else
        RB_REMOVE(shape_entries, entries, entry);
    if (!RB_EMPTY(entries))
        ASSERT(RB_INSERT(heads, &tenant->heads, RB_MIN(shape_entries, entries)) == NULL);
    if (RB_EMPTY(&tenant->heads))
        LIST_REMOVE(tenant, in_waiting);
    entry->is_queued = is_queued;
    queue->has_plan = false;
}

void usage_add(struct usage *usage, const struct amounts *requests, uint32_t count)
{
    for (size_t i = 0; i < COLUMNS_MAX; i++)
        usage->of[i] += (uint64_t)requests->of[i] * count;
}

/* Returns amount / total in units of 2^-32. It can be more than 1, because the pods of a dead node
 * count as usage while they keep their slots, but that node's capacity is not in the total. */
static uint64_t fraction_of(uint64_t amount, uint64_t total)
{
    const unsigned __int128 fraction = ((unsigned __int128)amount << 32) / total;
    return fraction < UINT64_MAX ? (uint64_t)fraction : UINT64_MAX;
}

/* Returns the largest fraction of any resource that the namespace uses, in units of 2^-32 (Dominant
 * Resource Fairness). */
static uint64_t dominant_share(const struct place_queue *queue, const struct tenant *tenant)
{
    const struct usage *usage = &tenant->walk.usage;
    uint64_t share = 0;
    for (size_t i = 0; i < queue->columns_count; i++) {
        const uint64_t total = queue->capacity.of[i];
        if (total > 0)
            share = max_u64(share, fraction_of(usage->of[i], total));
    }
    return share;
}

/* Advances a namespace's walk after a step has placed `count` pods of the current entry. For 0, it
 * skips the rest of the entry's shape.
 *
 * `heads` normally has only the first entry of each shape. When an entry is completely placed, the
 * next one of its shape is inserted there, so that the walk reaches it in order. Returns that
 * entry, which the caller must remove after the walk, or NULL. */
static struct entry *advance_tenant(struct tenant *tenant, uint32_t count)
{
    struct entry *entry = tenant->walk.entry, *next = NULL;
    if (count > 0) {
        if (unspent_ticket(entry) != 0)
            tenant->walk.spender = entry->account;
        usage_add(&tenant->walk.usage, &entry->shape->requests, count);
        tenant->walk.placed_count += count;
        if (tenant->walk.placed_count < entry->count)
            return NULL;
        next = RB_NEXT(shape_entries, NULL, entry);
    }
    if (next != NULL)
        RB_INSERT(heads, &tenant->heads, next);
    tenant->walk.entry = RB_NEXT(heads, NULL, entry);
    tenant->walk.placed_count = 0;
    return next;
}

void queue_walk(struct place_queue *queue, queue_step step, void *context)
{
    struct walkers walkers = RB_INITIALIZER(&walkers);
    struct tenant *tenant = NULL;
    MEM_AUTO struct entry **added = NULL;
    size_t added_count = 0, added_capacity = 0;
    LIST_FOREACH (tenant, &queue->waiting, in_waiting) {
        memset(&tenant->walk, 0, sizeof(tenant->walk));
        tenant->walk.entry = RB_MIN(heads, &tenant->heads);
        tenant->walk.usage = tenant->usage;
        tenant->walk.share = dominant_share(queue, tenant);
        RB_INSERT(walkers, &walkers, tenant);
    }
    while ((tenant = RB_MIN(walkers, &walkers)) != NULL) {
        const uint32_t count = step(context, tenant->walk.entry, tenant->walk.placed_count);
        if (count == WALK_END)
            break;
        ASSERT(count <= tenant->walk.entry->count - tenant->walk.placed_count);
        RB_REMOVE(walkers, &walkers, tenant);
        MEM_GROW(added, added_count, added_capacity);
        added[added_count] = advance_tenant(tenant, count);
        added_count += added[added_count] != NULL;
        if (tenant->walk.entry == NULL)
            continue;
        tenant->walk.share = dominant_share(queue, tenant);
        RB_INSERT(walkers, &walkers, tenant);
    }
    for (size_t i = 0; i < added_count; i++)
        RB_REMOVE(heads, &added[i]->account->tenant->heads, added[i]);
}

/* ---- What users see */

struct lister {
    bool (*visit)(void *context, const struct place_listing *listing);
    void *context;
};

/* The `queue_step` of a listing. It reports each entry as completely placed, so the walk visits all
 * entries, and shares grow as if their pods had started. */
static uint32_t list_entry(void *context, struct entry *entry, uint32_t placed_count)
{
    const struct lister *lister = context;
    const struct place_queue *queue = entry->account->queue;
    MEM_AUTO uint64_t *nodes = entry->ticket != 0 || entry->plan.keeps_idle
                                   ? MEM_NEW_ARRAY(uint64_t, queue->allotments_count)
                                   : NULL;
    struct place_listing listing = {entry->account->uid,
                                    entry->count,
                                    entry->priority,
                                    standing_of(entry),
                                    nodes,
                                    .lapse_boot_ms =
                                        entry->account->tenant->reservation.until_boot_ms,
                                    .namespace_name = entry->account->tenant->name,
                                    .ordinal = entry->ordinal,
                                    .has_ticket = entry->ticket != 0};
    if (entry->ticket == 0)
        listing.lapse_boot_ms = queue->planned_boot_ms + PLACE_PATIENCE_MS;
    for (uint32_t i = 0; nodes != NULL && i < queue->allotments_count; i++)
        if (queue->allotments[i].entry == entry && queue->allotments[i].is_reservation)
            nodes[listing.reserved_count++] = queue->nodes[queue->allotments[i].node].id;
    return lister->visit(lister->context, &listing) ? entry->count - placed_count : WALK_END;
}

void place_queue_list(struct place_queue *queue,
                      bool (*visit)(void *context, const struct place_listing *listing),
                      void *context)
{
    ASSERT(queue->has_plan);
    queue_walk(queue, list_entry, &(struct lister){visit, context});
}

bool place_account_will_fit(const struct place_account *account, uint32_t entry_number)
{
    const struct place_queue *queue = account->queue;
    ASSERT(queue->has_plan && entry_number >= 1 && entry_number <= account->entries_count);
    const struct shape *shape = account->entries[entry_number - 1]->shape;
    uint64_t missing_count = shape->traits.is_gang ? shape->gang_count : 1;
    for (size_t i = 0; i < shape->set->count && missing_count > 0; i++) {
        const size_t node = queue_find_node(queue, shape->set->nodes[i]);
        if (node == SIZE_MAX || (queue->nodes[node].has_pressure && !shape->traits.has_volumes))
            continue;
        uint32_t count =
            shape_places(queue, shape, node, queue_whole_row(queue, node, ROW_EVENTUAL));
        count = shape->traits.is_exclusive && count > 1 ? 1 : count;
        missing_count -=
            min_u64(missing_count, account_places_left(account, queue->nodes[node].id, count));
    }
    return missing_count == 0;
}

bool place_account_awaits_turn(const struct place_account *account, uint32_t entry_number)
{
    ASSERT(entry_number >= 1 && entry_number <= account->entries_count);
    const struct entry *entry = account->entries[entry_number - 1];
    return (account->is_batch || entry->shape->traits.takes_turns) &&
           entry_exceeded_limit(entry) == NULL &&
           (entry != RB_MIN(shape_entries, &entry->shape->entries) ||
            place_account_will_fit(account, entry_number));
}
