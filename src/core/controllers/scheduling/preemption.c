/* Preemption: a high-priority pod that fits nowhere replaces pods of lower priority
 * (PriorityClass). Every node computes from all assignments which node would lose the least, and
 * only that node acts. It assigns the slot, so that no other node does, and after the intent round
 * stops as few pods as possible. The new pod's resources are reserved from the start, so nothing
 * else takes the freed capacity, and it starts once the victims are gone. The victims are
 * rescheduled like any lost pod. */
#include <string.h>

#include "base/ascii.h"
#include "base/memory_auto.h"
#include "control_internal.h"
#include "lifecycle/phase.h"
#include "placement/preemption.h"
#include "scheduling.h"

/* Delay before preempting, so that nodes with free capacity get the first chance. */
#define PREEMPT_DELAY_MS 1000
/* Interval between searches for the node where preemption costs the least. */
#define RETRY_MS 2000
/* Only this many nodes of the preference list are compared, at about 30 microseconds each. */
#define NODES_MAX 64
/* Polling interval while the victims terminate. */
#define POLL_MS 100
/* If a preempted pod is still running this long after its grace period, another node is tried. */
#define OVERTIME_MS 30000

/* ---- Priorities */

void priorities_changed(struct control *control, boot_ms_t boot_ms)
{
    struct control_workload *workload = NULL;
    for (workload = workloads_first(control); workload != NULL;
         workload = workloads_after(workload)) {
        workload->rescaled = true;
        workload_schedule(control, workload, boot_ms);
    }
}

/* ---- Choosing victims */

/* The pod's requests. The order of `amounts` is CPU, memory, ephemeral storage, pods, devices. */
struct demand {
    const struct model_requests *requests;
    uint64_t amounts[PLACE_AMOUNTS_MAX];
    size_t count;
};

#define DEVICES_AT 4

static struct demand demand_of(const struct model_requests *requests)
{
    struct demand demand = {
        .requests = requests,
        .amounts = {requests->cpu_milli, requests->memory_bytes, requests->ephemeral_bytes, 1},
        .count = DEVICES_AT};
    for (size_t i = 0; i < requests->extended_count && demand.count < PLACE_AMOUNTS_MAX; i++)
        demand.amounts[demand.count++] = requests->extended[i].count;
    return demand;
}

static void take_amounts(const struct demand *demand, const struct wire_resources *resources,
                         uint64_t amounts[static PLACE_AMOUNTS_MAX])
{
    amounts[0] = resources->cpu_milli;
    amounts[1] = resources->memory_bytes;
    amounts[2] = resources->ephemeral_bytes;
    amounts[3] = resources->pods;
    for (size_t i = DEVICES_AT; i < demand->count; i++)
        for (size_t j = 0; j < resources->devices_count; j++) {
            const char *name = demand->requests->extended[i - DEVICES_AT].name;
            const struct wire_device_count *device = &resources->devices[j];
            if (device->name.size_bytes == strlen(name) &&
                memcmp(device->name.data, name, device->name.size_bytes) == 0)
                amounts[i] = device->count;
        }
}

struct occupants {
    const struct control *control;
    const struct control_workload *preemptor;
    const struct demand *demand;
    const uint8_t *excluded_uid; /* A pod to exclude, or NULL. */
    struct place_occupant *items;
    size_t count, capacity;
};

/* Collects a possible victim. Skips terminating pods, which free their resources anyway. A gang
 * cannot wait for that, because it needs all of its places at once. It takes such pods first.
 * Any pod first takes what a rank has kept after it succeeded. */
static bool add_occupant(void *context, const struct wire_assignment *assignment)
{
    struct occupants *occupants = context;
    const bool is_stopping = assignment->state == WIRE_ASSIGNMENT_STATE_STOPPING;
    const bool is_idle = assignment_keeps_resources(assignment);
    if ((is_stopping && !occupants->preemptor->is_gang) ||
        (assignment->state == WIRE_ASSIGNMENT_STATE_SUCCEEDED && !is_idle) ||
        assignment->state == WIRE_ASSIGNMENT_STATE_FAILED ||
        (occupants->excluded_uid != NULL &&
         memcmp(occupants->excluded_uid, assignment->pod_uid, 16) == 0))
        return true;
    const struct control_workload *workload =
        workload_find(occupants->control, assignment->slot.workload_uid);
    MEM_GROW(occupants->items, occupants->count, occupants->capacity);
    struct place_occupant *occupant = &occupants->items[occupants->count++];
    *occupant =
        (struct place_occupant){.priority = workload != NULL ? workload->priority : INT32_MAX,
                                .created_wall_ms = assignment->created_wall_ms};
    if ((is_stopping || is_idle) && occupant->priority < occupants->preemptor->priority)
        occupant->priority = INT32_MIN;
    memcpy(occupant->pod_uid, assignment->pod_uid, sizeof(occupant->pod_uid));
    take_amounts(occupants->demand, &assignment->requests, occupant->amounts);
    return true;
}

/* Chooses the pods to preempt on a node. Returns false if preemption would not help. The caller
 * frees `ret_occupants` in either case. */
static bool choose_victims(const struct reconcile_context *ctx,
                           const struct control_workload *workload, const struct demand *demand,
                           const struct control_member *member, const uint8_t *excluded_uid,
                           struct occupants *ret_occupants, struct place_cost *ret_price)
{
    uint64_t capacity[PLACE_AMOUNTS_MAX] = {0};
    *ret_occupants = (struct occupants){.control = ctx->control,
                                        .preemptor = workload,
                                        .demand = demand,
                                        .excluded_uid = excluded_uid,
                                        .items = NULL};
    store_each_assignment_of_node(ctx->view->store, member->node, add_occupant, ret_occupants);
    take_amounts(demand, &member->record->capacity, capacity);
    return place_choose_victims(capacity, demand->amounts, demand->count, workload->priority,
                                ret_occupants->items, ret_occupants->count, ret_price);
}

/* ---- Choosing the node */

/* Returns true if the node has not declined the slot, or declined it only for lack of capacity. */
static bool lacks_only_capacity(const struct reconcile_context *ctx,
                                const struct control_workload *workload, uint32_t ordinal,
                                uint64_t node, bool *ret_declined)
{
    struct wire_slot slot = workload_slot(workload, ordinal);
    struct bytes reason = why_declined(ctx->view, workload, &slot, node);
    size_t prefix_bytes = strlen(PLACE_SHORTAGE_PREFIX);
    *ret_declined = reason.size_bytes > 0;
    return reason.size_bytes == 0 ||
           (reason.size_bytes > prefix_bytes &&
            memcmp(reason.data, PLACE_SHORTAGE_PREFIX, prefix_bytes) == 0);
}

/* Returns the node where preemption costs the least. Returns 0 if preemption cannot help or is not
 * needed. */
static uint64_t cheapest_node(const struct reconcile_context *ctx,
                              const struct control_workload *workload,
                              struct candidates *candidates, uint32_t ordinal)
{
    const struct demand demand = demand_of(&workload->spec->requests);
    struct place_cost best = {.count = 0};
    uint64_t best_node = 0;
    bool has_capacity = false;
    candidates_find(ctx, workload, workload->spec, candidates);
    preferences_auto_t preferences =
        slot_full_preference_list(ctx, workload, workload->spec, candidates, ordinal);
    for (size_t i = 0; i < preferences.count && i < NODES_MAX && !has_capacity; i++) {
        const struct control_member *member = member_of(ctx->view, preferences.nodes[i].node);
        struct occupants occupants;
        struct place_cost price;
        bool declined = false;
        /* Per-node workloads preempt only locally. */
        bool is_alone = workload->controller->per_node;
        if ((is_alone && member->node != ctx->control->config.node) ||
            !affinity_allows(&candidates->affinity, (size_t)(member - ctx->view->members)) ||
            !lacks_only_capacity(ctx, workload, ordinal, member->node, &declined))
            continue;
        bool helps = choose_victims(ctx, workload, &demand, member, NULL, &occupants, &price);
        mem_free(occupants.items);
        has_capacity = helps && price.count == 0;
        if (!helps || (best_node != 0 && !place_cost_is_less(&price, &best)))
            continue;
        best = price;
        best_node = member->node;
    }
    return has_capacity ? 0 : best_node;
}

/* Returns true if the slot is assigned. Reads the store, to see assignments made during this
 * reconciliation. */
static bool is_assigned(const struct reconcile_context *ctx,
                        const struct control_workload *workload, uint32_t ordinal)
{
    MEM_AUTO struct pod_info *pods = slot_pods(ctx->view->store, workload_slot(workload, ordinal));
    for (const struct pod_info *pod = pods; pod->present; pod++)
        if (!slot_is_released(workload, pod->state))
            return true;
    return false;
}

void preempt_for(const struct reconcile_context *ctx, struct control_workload *workload,
                 struct candidates *candidates, uint32_t ordinal, boot_ms_t since_boot_ms)
{
    struct control *control = ctx->control;
    char reason[PLACE_REASON_BYTES];
    const boot_ms_t now_boot_ms = ctx->view->now.boot_ms;
    if (!control->has_priorities || !workload->preempts || !ctx->view->may_heal ||
        ctx->view->leaving || ctx->view->pressure != NULL || is_assigned(ctx, workload, ordinal))
        return;
    if (now_boot_ms < since_boot_ms + PREEMPT_DELAY_MS) {
        workload_schedule(control, workload, since_boot_ms + PREEMPT_DELAY_MS);
        return;
    }
    workload_schedule(control, workload, now_boot_ms + RETRY_MS);
    if (cheapest_node(ctx, workload, candidates, ordinal) != control->config.node ||
        place_allocator_fits(&control->allocator, workload->spec, reason) ||
        !string_has_prefix(reason, PLACE_SHORTAGE_PREFIX))
        return;
    if (pod_assign(ctx, workload, ordinal, candidates->spec->template_hash,
                   &(struct assign_options){.round = true, .preempts = true}))
        candidates_add_replica(candidates, control->config.node);
}

/* ---- Preempting local pods */

static void stop_victims(const struct reconcile_context *ctx,
                         const struct control_workload *workload, struct control_pod *pod)
{
    const struct demand demand = demand_of(&workload->spec->requests);
    const struct control_member *self = member_of(ctx->view, ctx->control->config.node);
    struct occupants occupants = {.items = NULL};
    struct place_cost price;
    buf_auto_t reason = BUF_INIT;
    buf_printf(&reason, "preempted by %s, which has a higher priority", workload->key);
    bool helps =
        self != NULL && choose_victims(ctx, workload, &demand, self, pod->uid, &occupants, &price);
    for (size_t i = 0; i < occupants.count && helps; i++) {
        struct control_pod *victim = occupants.items[i].is_victim
                                         ? pod_find(ctx->control, occupants.items[i].pod_uid)
                                         : NULL;
        if (victim != NULL && pod_is_finished(victim))
            pod_release_kept(ctx, victim);
        else if (victim != NULL && !pod_is_stopping(victim))
            pod_expel(ctx, victim, CAUSE_PREEMPTION, buf_text(&reason));
    }
    /* The pod also depends on pods that were already stopping, such as a sibling's victims. */
    pod->preempts_until_boot_ms =
        ctx->view->now.boot_ms + pods_stopping_grace_ms(ctx) + OVERTIME_MS;
    mem_free(occupants.items);
}

bool preempt_victims(const struct reconcile_context *ctx, struct control_workload *workload,
                     struct control_pod *pod)
{
    const boot_ms_t now_boot_ms = ctx->view->now.boot_ms;
    if (!pod->preempts || place_allocator_is_clear(&ctx->control->allocator, pod->uid)) {
        pod->preempts = false;
        return true;
    }
    if (pod->preempts_until_boot_ms == 0)
        stop_victims(ctx, workload, pod);
    if (now_boot_ms < pod->preempts_until_boot_ms)
        workload_schedule(ctx->control, workload, now_boot_ms + POLL_MS);
    else
        pod_stop(ctx, pod, "the preempted pods did not terminate in time");
    return false;
}
