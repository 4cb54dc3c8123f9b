/* Records what each workload runs and waits for. A workload has an *account*, with one *entry* for
 * each group of its waiting pods that are alike. Entries of one namespace that have the same
 * requests, allowed nodes and other constraints share a *shape*, so a plan can skip all of them
 * once one does not fit. plan.c introduces the queue. */
#include "base/array.h"
#include "base/assert.h"
#include "base/compare.h"
#include "base/integer.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "base/text.h"
#include "src/core/placement/published_hash.h"
#include "src/core/placement/queue/queue_internal.h"

static int compare_sets(const struct node_set *a, const struct node_set *b)
{
    return a->count != b->count ? compare_u64(a->count, b->count)
                                : memcmp(a->nodes, b->nodes, a->count * sizeof(a->nodes[0]));
}

static int compare_shapes(const struct shape *a, const struct shape *b)
{
    int order = memcmp(&a->requests, &b->requests, sizeof(a->requests));
    if (order == 0)
        order = memcmp(&a->traits, &b->traits, sizeof(a->traits));
    if (order == 0)
        order = compare_u64(a->gang_count, b->gang_count);
    if (order == 0)
        order = compare_u64(a->files_hash, b->files_hash);
    if (order == 0)
        order = compare_u64(a->gpus.group, b->gpus.group);
    if (order == 0)
        order = strcmp(string_or_empty(a->gpus.need.ids), string_or_empty(b->gpus.need.ids));
    if (order == 0)
        order = needs_compare(a->needs, b->needs);
    return order != 0 || a->set == b->set ? order : compare_sets(a->set, b->set);
}

TREE_GENERATE(node_sets, node_set, link, compare_sets)
TREE_GENERATE(shapes, shape, link, compare_shapes)
TREE_GENERATE_BY_STRING(tenants, tenant, by_name, name)

struct place_queue *place_queue_new(void)
{
    struct place_queue *queue = MEM_NEW(struct place_queue);
    queue->columns_count = COLUMN_EXTENDED;
    return queue;
}

void place_queue_free(struct place_queue *queue)
{
    ASSERT(RB_EMPTY(&queue->tenants) && RB_EMPTY(&queue->sets) && LIST_EMPTY(&queue->visited));
    for (size_t i = 0; i < COLUMNS_MAX; i++)
        mem_free(queue->names[i]);
    queue_free_nodes(queue);
    mem_free(queue->allotments);
    mem_free(queue);
}

bool place_queue_is_empty(const struct place_queue *queue)
{
    return LIST_EMPTY(&queue->waiting);
}

/* ---- Shapes */

/* Returns the queue's shared copy of a list of nodes, and creates it if necessary. A new set has no
 * users until a shape refers to it. */
static struct node_set *ensure_set(struct place_queue *queue, const uint64_t *nodes, size_t count)
{
    struct node_set probe = {.count = count, .nodes = nodes};
    struct node_set *set = RB_FIND(node_sets, &queue->sets, &probe);
    if (set != NULL)
        return set;
    set = mem_alloc(1, sizeof(*set) + count * sizeof(*nodes));
    set->count = count;
    set->nodes = memcpy(set->storage, nodes, count * sizeof(*nodes));
    RB_INSERT(node_sets, &queue->sets, set);
    return set;
}

/* Returns the namespace's shape that equals `probe`, and creates it if necessary. The caller gets a
 * reference, which it drops with `release_shape`. */
static struct shape *hold_shape(const struct place_account *account, struct shape probe)
{
    struct shape *shape = RB_FIND(shapes, &account->tenant->shapes, &probe);
    if (shape == NULL) {
        const char *ids = probe.gpus.need.ids;
        shape = mem_alloc(1, sizeof(*shape) + (ids != NULL ? strlen(ids) + 1 : 0));
        *shape = probe;
        if (ids != NULL)
            shape->gpus.need.ids = memcpy(shape + 1, ids, strlen(ids) + 1);
        shape->users_count = 0;
        shape->needs = needs_copy(probe.needs);
        for (size_t i = COLUMN_EXTENDED; i < COLUMNS_MAX; i++)
            shape->kinds |= (uint32_t)(probe.requests.of[i] > 0) << i;
        RB_INIT(&shape->entries);
        shape->set->users_count++;
        RB_INSERT(shapes, &account->tenant->shapes, shape);
    }
    shape->users_count++;
    return shape;
}

static void release_shape(const struct place_account *account, struct shape *shape)
{
    ASSERT(shape->users_count > 0);
    if (--shape->users_count > 0)
        return;
    ASSERT(RB_EMPTY(&shape->entries) && shape->set->users_count > 0);
    RB_REMOVE(shapes, &account->tenant->shapes, shape);
    if (--shape->set->users_count == 0) {
        RB_REMOVE(node_sets, &account->queue->sets, shape->set);
        mem_free(shape->set);
    }
    needs_free(account->tenant, shape->needs);
    mem_free(shape);
}

/* Moves a gang's entry to the shape for its current number of pods. The size of a gang is part of
 * its shape, because the plan skips a whole shape when its first entry does not fit, and a smaller
 * gang might. The gang stops being atomic unless `may_be_atomic` is true. */
static void reshape_gang(struct entry *entry, bool may_be_atomic)
{
    /* A queued entry is linked into the tree of its shape, so its shape must not change. */
    ASSERT(entry->shape->traits.is_gang && !entry->is_queued);
    struct shape *old = entry->shape, probe = *old;
    probe.gang_count = entry->count;
    probe.traits.is_atomic &= may_be_atomic;
    entry->shape = hold_shape(entry->account, probe);
    release_shape(entry->account, old);
}

/* ---- Accounts */

static struct place_account *open_account(struct place_queue *queue, const char *namespace_name)
{
    struct tenant probe = {.name = namespace_name};
    struct tenant *tenant = RB_FIND(tenants, &queue->tenants, &probe);
    if (tenant == NULL) {
        const size_t name_bytes = strlen(namespace_name) + 1;
        tenant = mem_alloc(1, sizeof(*tenant) + name_bytes);
        tenant->name = memcpy(tenant->text, namespace_name, name_bytes);
        RB_INSERT(tenants, &queue->tenants, tenant);
    }
    tenant->accounts_count++;
    return mem_dup(&(struct place_account){.queue = queue, .tenant = tenant},
                   sizeof(struct place_account));
}

/* Replaces the account's usage, updates its namespace's total, and invalidates the plan if the
 * usage has changed. */
static void set_usage(struct place_account *account, const struct usage *usage)
{
    struct usage *total = &account->tenant->usage;
    for (size_t i = 0; i < COLUMNS_MAX; i++)
        total->of[i] += usage->of[i] - account->usage.of[i];
    account->queue->has_plan &= memcmp(usage, &account->usage, sizeof(*usage)) == 0;
    account->usage = *usage;
}

static void set_kept_nodes(struct place_account *account, const uint64_t *nodes, uint32_t count)
{
    mem_free(account->kept_nodes);
    account->kept_nodes = count > 0 ? mem_dup(nodes, count * sizeof(*nodes)) : NULL;
    account->kept_count = count;
    if (count > 0)
        ARRAY_SORT(account->kept_nodes, count, compare_u64_items);
}

static void remove_entries(struct place_account *account)
{
    while (account->entries_count > 0) {
        struct entry *entry = account->entries[--account->entries_count];
        entry_set_queued(entry, false);
        if (entry->is_visited)
            LIST_REMOVE(entry, in_visited);
        release_shape(account, entry->shape);
        mem_free(entry);
    }
}

/* Handles the assignment of a new pod of the workload. Call it before removing the account's old
 * entries, because they show whether the namespace's ticket covered that pod. */
static void note_assigned(struct place_account *account, const struct place_workload *workload)
{
    struct tenant *tenant = account->tenant;
    account->assigned_wall_ms = workload->assigned_wall_ms;
    reservation_spend(account, workload->priority);
    /* The new pod may have replaced one of the same size and a higher priority. Its node's status
     * then looks the same, although waiting pods may now have a victim there. */
    place_queue_victims_changed(account->queue);
    if (workload->requests == NULL)
        return;
    /* Restart the namespace's wait (`waiting_since`), even if this pod never had to queue. The next
     * pod of a Job enters the queue just as its predecessor frees the capacity. If such pods did
     * not count, the Job would win every tie with other namespaces. */
    wall_ms_t *served_wall_ms = &tenant->served_wall_ms[workload->requests->extended_count > 0];
    *served_wall_ms = max_u64(*served_wall_ms, workload->assigned_wall_ms);
    account->queue->has_plan = false;
}

void place_account_reset(struct place_queue *queue, struct place_account **account,
                         const struct place_workload *workload)
{
    struct usage usage = {.of = {0}};
    if (*account == NULL)
        *account = open_account(queue, workload->namespace_name);
    struct place_account *own = *account;
    /* The account's age orders its entries, so it must not change while they are queued. */
    for (uint32_t i = 0; i < own->entries_count; i++)
        entry_set_queued(own->entries[i], false);
    memcpy(own->uid, workload->uid, sizeof(own->uid));
    own->hlc = workload->hlc;
    own->written_wall_ms = workload->written_wall_ms;
    own->created_wall_ms = workload->created_wall_ms;
    own->is_offer = workload->is_offer;
    own->is_batch = workload->is_batch;
    own->missing_count = workload->missing_count;
    set_kept_nodes(own, workload->kept_nodes, workload->kept_count);
    if (workload->has_started)
        own->began_behind = own->keeps_position = false;
    if (workload->assigned_wall_ms > own->assigned_wall_ms)
        note_assigned(own, workload);
    remove_entries(own);
    account_clear_charges(own);
    if (workload->running_count > 0) {
        queue_add_columns(queue, workload->requests);
        const struct amounts requests = queue_amounts(queue, workload->requests);
        usage_add(&usage, &requests, workload->running_count);
    }
    set_usage(own, &usage);
}

void place_account_charge(struct place_account *account, const struct wire_resources *requests)
{
    struct amounts amounts = queue_admitted_amounts(account->queue, requests);
    amounts.of[COLUMN_PODS] = 1;
    struct usage usage = account->usage;
    usage_add(&usage, &amounts, 1);
    set_usage(account, &usage);
}

uint32_t place_account_add(struct place_account *account, const struct place_demand *demand)
{
    struct place_queue *queue = account->queue;
    const char *namespace_name = account->tenant->name;
    ASSERT(demand->count > 0 && demand->nodes_count > 0);
    queue_add_columns(queue, demand->requests);
    const struct needs needs = needs_of_demand(account->tenant, demand);
    struct shape *shape = hold_shape(
        account, (struct shape){.requests = queue_amounts(queue, demand->requests),
                                .needs = needs,
                                .files_hash = published_hash(namespace_name, demand->files_hash),
                                .gpus = gpu_demand_of(namespace_name, demand->requests),
                                .set = ensure_set(queue, demand->nodes, demand->nodes_count),
                                .traits = demand->traits});
    needs_free(account->tenant, needs);
    for (uint32_t i = 0; i < account->entries_count; i++) {
        struct entry *entry = account->entries[i];
        if (entry->shape == shape && entry->priority == demand->priority &&
            entry->standing == demand->standing) {
            release_shape(account, shape);
            entry->count += demand->count;
            return entry->number;
        }
    }
    const struct entry entry = {.account = account,
                                .shape = shape,
                                .number = account->entries_count + 1,
                                .ordinal = demand->ordinal,
                                .count = demand->count,
                                .priority = demand->priority,
                                .standing = demand->standing};
    MEM_GROW(account->entries, account->entries_count, account->entries_capacity);
    account->entries[account->entries_count++] = mem_dup(&entry, sizeof(entry));
    return entry.number;
}

bool place_account_has_waited(const struct place_account *account)
{
    return account->has_waited;
}

void place_account_commit(struct place_account **account)
{
    struct place_account *own = *account;
    struct tenant *tenant = own->tenant;
    bool has_ticket = false;
    for (uint32_t i = 0; i < own->entries_count; i++) {
        struct entry *entry = own->entries[i];
        if (entry->shape->traits.is_gang)
            reshape_gang(entry, own->entries_count == 1);
        has_ticket = has_ticket || reservation_adopt(entry);
        entry_set_queued(entry, true);
    }
    /* Forget the reservation and its lapses if the pod that held the ticket has left the queue, or
     * if the namespace has no ticket and nothing left in the queue. */
    if ((tenant->reservation.account == own && !has_ticket) ||
        (tenant->reservation.account == NULL && RB_EMPTY(&tenant->heads)))
        tenant->reservation = (struct reservation){.account = NULL};
    own->has_waited &= own->entries_count > 0;
    /* Free the account only if the workload neither has nor lacks pods. A missing pod has no entry
     * while no node may run it, but still keeps the account. Otherwise the namespace's record could
     * be freed, and with it the time at which it was last served. */
    if (own->entries_count > 0 || own->missing_count > 0 || own->usage.of[COLUMN_PODS] > 0)
        return;
    ASSERT(tenant->accounts_count > 0);
    account_clear_charges(own);
    if (--tenant->accounts_count == 0) {
        ASSERT(RB_EMPTY(&tenant->shapes) && RB_EMPTY(&tenant->counters) &&
               RB_EMPTY(&tenant->heads));
        RB_REMOVE(tenants, &own->queue->tenants, tenant);
        mem_free(tenant);
    }
    mem_free(own->charges);
    mem_free(own->kept_nodes);
    mem_free(own->entries);
    mem_free(own);
    *account = NULL;
}

void place_account_close(struct place_account **account)
{
    if (*account == NULL)
        return;
    remove_entries(*account);
    (*account)->missing_count = 0;
    set_usage(*account, &(struct usage){.of = {0}});
    place_account_commit(account);
}

void place_account_take(struct place_account *account, uint32_t entry_number)
{
    ASSERT(entry_number >= 1 && entry_number <= account->entries_count);
    struct entry *entry = account->entries[entry_number - 1];
    struct usage usage = account->usage;
    ASSERT(entry->count > 0);
    usage_add(&usage, &entry->shape->requests, 1);
    set_usage(account, &usage);
    account_charge_pod(account, entry->shape);
    account->missing_count -= account->missing_count > 0;
    entry_set_queued(entry, false);
    entry->count--;
    if (entry->shape->traits.is_gang) {
        entry->standing = PLACE_BEGUN;
        reshape_gang(entry, false);
    }
    if (entry->count > 0)
        entry_set_queued(entry, true);
}
