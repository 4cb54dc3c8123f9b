/* Preemption: a high-priority pod that fits nowhere replaces pods of lower priority
 * (PriorityClass). Every node computes from all assignments which node would lose the least, and
 * only that node acts. It assigns the slot, so that no other node does, and after the intent round
 * stops as few pods as possible. The new pod's resources are reserved from the start, so nothing
 * else takes the freed capacity, and it starts once the victims are gone. The victims are
 * rescheduled like any lost pod. */
#include <string.h>

#include "base/memory.h"
#include "control_internal.h"
#include "place/victims.h"
#include "spec/priority.h"
#include "where.h"

/* Gives offers and successors with free capacity the first chance. */
#define PATIENCE_MS 1000
/* Interval between searches for the cheapest node. That node acts immediately. */
#define RETRY_MS 2000
/* Only this many nodes of the preference list are compared, at about 30 microseconds each. */
#define NODES_MAX 64
/* Polling interval while the victims terminate. */
#define LOOK_MS 100
/* If a victim outlasts its grace period by this long, another node is tried. */
#define OVERTIME_MS 30000

/* ---- priorities */

struct default_search {
    struct spec_priority priority;
    bool found;
};

/* Of several default classes the lowest applies, as in Kubernetes. */
static bool note_default(void *context, const struct store_object *object)
{
    struct default_search *search = context;
    bool is_default = false;
    struct spec_priority priority = spec_priority_read(object->body, &is_default);
    if (is_default && (!search->found || priority.value < search->priority.value)) {
        search->priority = priority;
        search->found = true;
    }
    return true;
}

static struct spec_priority priority_of(const struct store *store, const char *class_name)
{
    char text[SPEC_KEY_TEXT_BYTES_MAX];
    struct spec_key key;
    struct default_search search = {.priority = {.value = 0, .preempts = true}};
    bool is_default = false;
    size_t builtin = spec_priority_builtin_find(class_name);
    if (builtin < SPEC_PRIORITY_BUILTINS_COUNT)
        return (struct spec_priority){.value = spec_priority_builtins[builtin].value,
                                      .preempts = true};
    const struct store_object *object =
        class_name[0] != '\0' && spec_key_set(&key, SPEC_KIND_PRIORITYCLASS, NULL, class_name)
            ? store_object(store, spec_key_format(&key, text))
            : NULL;
    if (object != NULL)
        return spec_priority_read(object->body, &is_default);
    store_each_object(store, spec_key_prefix(&spec_kind_priorityclass, NULL, text), note_default,
                      &search);
    return search.priority;
}

void priority_take(struct control *control, const struct store *store,
                   struct control_workload *workload)
{
    const struct spec_priority priority = priority_of(store, workload->spec->priority_class);
    workload->priority = priority.value;
    workload->preempts = priority.preempts;
    control->has_priorities = control->has_priorities || priority.value != 0;
}

void priorities_changed(struct control *control, const char *key, boot_ms_t boot_ms)
{
    struct control_workload *workload = NULL;
    if (spec_key_kind(key) != &spec_kind_priorityclass)
        return;
    for (workload = workloads_first(control); workload != NULL;
         workload = workloads_after(workload)) {
        workload->redecided = true;
        workload_due(control, workload, boot_ms);
    }
}

/* ---- choosing victims */

/* The pod's requests. The order of `amounts` is CPU, memory, ephemeral storage, pods, devices. */
struct demand {
    const struct spec_requests *requests;
    uint64_t amounts[PLACE_AMOUNTS_MAX];
    size_t count;
};

#define DEVICES_AT 4

static struct demand demand_of(const struct spec_requests *requests)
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
    const struct demand *demand;
    const uint8_t *but; /* A pod to exclude, or NULL. */
    struct place_occupant *items;
    size_t count, capacity;
};

/* Terminating pods are skipped, because they free their resources anyway. */
static bool add_occupant(void *context, const struct wire_claim *claim)
{
    struct occupants *occupants = context;
    if (claim->state == WIRE_CLAIM_STATE_STOPPING || claim->state == WIRE_CLAIM_STATE_SUCCEEDED ||
        claim->state == WIRE_CLAIM_STATE_FAILED ||
        (occupants->but != NULL && memcmp(occupants->but, claim->pod_uid, 16) == 0))
        return true;
    const struct control_workload *workload =
        workload_find(occupants->control, claim->slot.workload_uid);
    MEM_GROW(occupants->items, occupants->count, occupants->capacity);
    struct place_occupant *occupant = &occupants->items[occupants->count++];
    *occupant =
        (struct place_occupant){.priority = workload != NULL ? workload->priority : INT32_MAX,
                                .created_wall_ms = claim->created_wall_ms};
    memcpy(occupant->pod_uid, claim->pod_uid, sizeof(occupant->pod_uid));
    take_amounts(occupants->demand, &claim->requests, occupant->amounts);
    return true;
}

/* Chooses the pods to preempt on a node. Returns false if preemption would not help. The caller
 * frees `ret_occupants` in either case. */
static bool choose_victims(const struct reconcile_context *scene,
                           const struct control_workload *workload, const struct demand *demand,
                           const struct control_member *member, const uint8_t *but,
                           struct occupants *ret_occupants, struct place_price *ret_price)
{
    uint64_t capacity[PLACE_AMOUNTS_MAX] = {0};
    *ret_occupants =
        (struct occupants){.control = scene->control, .demand = demand, .but = but, .items = NULL};
    store_each_claim_of_node(scene->view->store, member->node, add_occupant, ret_occupants);
    take_amounts(demand, &member->record->capacity, capacity);
    return place_choose_victims(capacity, demand->amounts, demand->count, workload->priority,
                                ret_occupants->items, ret_occupants->count, ret_price);
}

/* ---- choosing the node */

/* Returns true unless the node declined for a reason other than capacity. */
static bool lacks_room_only(const struct reconcile_context *scene,
                            const struct control_workload *workload, uint32_t ordinal,
                            uint64_t node, bool *ret_declined)
{
    struct wire_slot slot = {.ordinal = ordinal};
    memcpy(slot.workload_uid, workload->uid, sizeof(slot.workload_uid));
    struct bytes reason = why_declined(scene->view, workload, &slot, node);
    size_t prefix_bytes = strlen(PLACE_SHORTAGE_PREFIX);
    *ret_declined = reason.size_bytes > 0;
    return reason.size_bytes == 0 ||
           (reason.size_bytes > prefix_bytes &&
            memcmp(reason.data, PLACE_SHORTAGE_PREFIX, prefix_bytes) == 0);
}

/* Returns the node that would lose the least; 0 if none can help or one needs no preemption. */
static uint64_t cheapest_node(const struct reconcile_context *scene,
                              const struct control_workload *workload,
                              struct candidates *candidates, uint32_t ordinal)
{
    const struct demand demand = demand_of(&workload->spec->requests);
    struct place_price best = {.count = 0};
    uint64_t best_node = 0;
    bool has_room = false;
    candidates_find(scene, workload, workload->spec, candidates);
    struct chain chain = slot_chain_whole(scene, workload, workload->spec, candidates, ordinal);
    for (size_t i = 0; i < chain.count && i < NODES_MAX && !has_room; i++) {
        const struct control_member *member = member_of(scene->view, chain.nodes[i].node);
        struct occupants occupants;
        struct place_price price;
        bool declined = false;
        bool is_alone = workload->controller->everywhere; /* Each node fills its own slot. */
        if ((is_alone && member->node != scene->control->config.node) ||
            !neighbours_allow(&candidates->neighbours, (size_t)(member - scene->view->members)) ||
            !lacks_room_only(scene, workload, ordinal, member->node, &declined))
            continue;
        bool helps = choose_victims(scene, workload, &demand, member, NULL, &occupants, &price);
        mem_free(occupants.items);
        has_room = helps && price.count == 0;
        if (!helps || (best_node != 0 && !place_price_is_less(&price, &best)))
            continue;
        best = price;
        best_node = member->node;
    }
    chain_fini(&chain);
    return has_room ? 0 : best_node;
}

static bool note_claim(void *context, const struct store_claim_brief *claim)
{
    (void)claim;
    *(bool *)context = true;
    return false;
}

/* Checks the store, because the slot may have been assigned during this reconciliation. */
static bool is_claimed(const struct reconcile_context *scene,
                       const struct control_workload *workload, uint32_t ordinal)
{
    struct wire_slot slot = {.ordinal = ordinal};
    bool claimed = false;
    memcpy(slot.workload_uid, workload->uid, sizeof(slot.workload_uid));
    store_each_claim_brief_of_slot(scene->view->store, &slot, note_claim, &claimed);
    return claimed;
}

void preempt_for(const struct reconcile_context *scene, struct control_workload *workload,
                 struct candidates *candidates, uint32_t ordinal, boot_ms_t since_boot_ms)
{
    struct control *control = scene->control;
    char reason[PLACE_REASON_BYTES];
    const boot_ms_t now_boot_ms = scene->view->now.boot_ms;
    if (!control->has_priorities || !workload->preempts || !scene->view->may_heal ||
        scene->view->leaving || scene->view->pressure != NULL ||
        is_claimed(scene, workload, ordinal))
        return;
    if (now_boot_ms < since_boot_ms + PATIENCE_MS) {
        workload_due(control, workload, since_boot_ms + PATIENCE_MS);
        return;
    }
    workload_due(control, workload, now_boot_ms + RETRY_MS);
    if (cheapest_node(scene, workload, candidates, ordinal) != control->config.node ||
        place_ledger_fits(&control->ledger, workload->spec, reason) ||
        strncmp(reason, PLACE_SHORTAGE_PREFIX, strlen(PLACE_SHORTAGE_PREFIX)) != 0)
        return;
    if (pod_claim_current(scene, workload, ordinal,
                          &(struct claim_terms){.round = true, .preempts = true}))
        candidates_add_replica(candidates, control->config.node);
}

/* ---- preempting local pods */

static void stop_victims(const struct reconcile_context *scene,
                         const struct control_workload *workload, struct control_pod *pod)
{
    const struct demand demand = demand_of(&workload->spec->requests);
    const struct control_member *self = member_of(scene->view, scene->control->config.node);
    struct occupants occupants = {.items = NULL};
    struct place_price price;
    struct buf reason = BUF_INIT;
    uint64_t grace_ms = 0;
    buf_printf(&reason, "preempted by %s, which has a higher priority", workload->key);
    bool helps = self != NULL &&
                 choose_victims(scene, workload, &demand, self, pod->uid, &occupants, &price);
    for (size_t i = 0; i < occupants.count && helps; i++) {
        struct control_pod *victim =
            occupants.items[i].goes ? pod_find(scene->control, occupants.items[i].pod_uid) : NULL;
        if (victim == NULL)
            continue;
        grace_ms = victim->grace_ms > grace_ms ? victim->grace_ms : grace_ms;
        pod_disrupt(scene, victim, buf_text(&reason));
    }
    pod->preempts_until_boot_ms = scene->view->now.boot_ms + grace_ms + OVERTIME_MS;
    mem_free(occupants.items);
    buf_fini(&reason);
}

bool preempt_is_over(const struct reconcile_context *scene, struct control_workload *workload,
                     struct control_pod *pod)
{
    const boot_ms_t now_boot_ms = scene->view->now.boot_ms;
    if (!pod->preempts || place_ledger_is_clear(&scene->control->ledger, pod->uid)) {
        pod->preempts = false;
        return true;
    }
    if (pod->preempts_until_boot_ms == 0)
        stop_victims(scene, workload, pod);
    if (now_boot_ms < pod->preempts_until_boot_ms)
        workload_due(scene->control, workload, now_boot_ms + LOOK_MS);
    else
        pod_stop(scene, pod, "the preempted pods did not terminate in time", false);
    return false;
}
