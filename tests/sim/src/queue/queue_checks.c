/* The invariants of the queue, except for starvation. They compute no plan, and demand only what
 * holds for every plan that proto/queue.md allows. */
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "tests/sim/src/queue/queue.h"

/* If a proposer fails, the last of eight nodes has its turn after 4.6 s. */
#define IDLE_S_MAX 5
/* Longer than the periods of declines (15 s), of spreading (30 s) and of a gang's rounds (35 s). */
#define SILENCE_MS 40000

void queue_configure(struct sim *sim, const struct sim_node *node, struct wire_member *self)
{
    struct sim_queue *queue = sim->queue;
    if (queue == NULL)
        return;
    self->capacity.devices = &queue->capacities[node->index];
    self->capacity.devices_count = 1;
    self->capacity.cpu_milli = self->capacity.devices->count * UINT64_C(1000);
    queue->isolated_ms[node->index] = sim->now_ms;
    for (uint32_t i = 0; i < queue->count; i++)
        queue->all[i].finished_nodes &= ~(1u << node->index);
}

static bool share_namespace(const struct queued *a, const struct queued *b)
{
    return string_equal(a->namespace_name, b->namespace_name);
}

/* ---- Invariant 263: order */

static bool is_older(const struct queued *a, const struct queued *b)
{
    return a->created_wall_ms != b->created_wall_ms ? a->created_wall_ms < b->created_wall_ms
                                                    : a->hlc < b->hlc;
}

/* Returns true if the namespace of `a` has the smaller share even with all free units. */
static bool has_smaller_share(const struct queue_view *view, const struct queued *a,
                              const struct queued *b)
{
    uint32_t most = view->inactive_units, least = 0;
    for (size_t i = 0; i < QUEUE_NODES_MAX; i++)
        most += view->nodes[i].reported > 0 ? (uint32_t)view->nodes[i].reported : 0;
    VIEW_FOREACH (entry, view) {
        const struct queued *other = entry->workload;
        if (share_namespace(other, a))
            most +=
                other->units * (entry->active_count + (entry->is_recent ? other->slots_count : 0));
        if (share_namespace(other, b) && !entry->is_recent && other != b)
            least += other->units * entry->active_count;
    }
    return most < least;
}

/* A replica whose first pod the node has yet to hear of is new there. */
static bool is_lost_replica(const struct queue_view *view, const struct queued *workload)
{
    return !workload->is_job && workload->is_calm &&
           workload->seen_slots[view->node_index] == (1u << workload->slots_count) - 1;
}

/* A pod of one unit never needs a ticket, but shares that of a later workload of its namespace and
 * priority (proto/queue.md 1). */
static bool may_have_ticket(const struct queue_view *view, const struct queued *workload)
{
    VIEW_FOREACH (entry, view) {
        const struct queued *holder = entry->workload;
        if (entry->has_ticket && (holder->units > 1 || holder->is_gang) &&
            share_namespace(holder, workload) && holder->priority == workload->priority &&
            is_older(workload, holder))
            return true;
    }
    return workload->units > 1 || workload->is_gang;
}

/* Returns true if `a` is certainly earlier in the queue. */
static bool precedes(const struct queue_view *view, const struct queued *a, const struct queued *b)
{
    if (a->priority != b->priority)
        return a->priority > b->priority;
    if (a == b || ((!b->is_job || b->is_gang) && b->assigned_slots != 0))
        return false;
    if (is_lost_replica(view, a))
        return true;
    if (!share_namespace(a, b))
        return !may_have_ticket(view, b) && has_smaller_share(view, a, b);
    return is_older(a, b);
}

/* An earlier pod that is no larger could have had the place, so all such pods must have others. */
static bool lacks_place(const struct queue_view *view, const struct queued *earlier,
                        const struct queued *taker)
{
    uint32_t count = 0;
    VIEW_FOREACH (entry, view) {
        const struct queued *other = entry->workload;
        if (entry->waits && !other->is_gang && other->zone == earlier->zone &&
            other->units >= earlier->units && other->units <= taker->units &&
            precedes(view, other, taker))
            count += entry->missing_count;
    }
    return !earlier->is_gang && count > view_places(view, earlier, VIEW_REPORTED);
}

/* The head of the queue, whatever its size, must still fit if it did before. */
static bool displaces_head(struct queue_view *view, const struct view_entry *head,
                           const struct queued *taker, struct view_node *node)
{
    VIEW_FOREACH (entry, view)
        if (entry != head && (entry->is_recent || view_fits(view, entry, VIEW_EVENTUAL)) &&
            !precedes(view, head->workload, entry->workload))
            return false;
    node->reported += (int32_t)taker->units;
    const bool did_fit = view_fits(view, head, VIEW_REPORTED);
    node->reported -= (int32_t)taker->units;
    return did_fit && !view_fits(view, head, VIEW_REPORTED);
}

/* The view is from the end of the step. Of the ranks that another node has offered together, only
 * the first needs room beside older pods, because the gang has then begun. Returns the units of the
 * others. A node that proposes the gang itself must have had places for all. */
static int32_t later_rank_units(const struct sim_node *node, const struct queued *taker)
{
    const struct store_object *stored = core_get(node->core, taker->key);
    uint32_t count = 0;
    if (!taker->is_gang || taker->assigned_slots != 0 || stored == NULL ||
        stored->version.node == node->node_id)
        return 0;
    STORE_ASSIGNMENTS_FOREACH (pod, core_store(node->core), .workload_uid = taker->uid)
        count += pod->node == node->node_id;
    return count > 1 ? (int32_t)((count - 1) * taker->units) : 0;
}

const struct queued *queue_find_displaced(struct queue_view *view, struct view_node *here,
                                          const struct queued *taker, int32_t later_units)
{
    const int32_t reported = here->reported;
    VIEW_FOREACH (entry, view) {
        /* A gang that has begun still comes after higher priorities and lost replicas. */
        const bool is_overtaken =
            entry->workload->priority == taker->priority && !is_lost_replica(view, entry->workload);
        here->reported = reported + (is_overtaken ? later_units : 0);
        const bool is_displaced =
            entry->waits && view_allows(here, entry->workload) &&
            precedes(view, entry->workload, taker) &&
            (lacks_place(view, entry->workload, taker) || displaces_head(view, entry, taker, here));
        here->reported = reported;
        if (is_displaced)
            return entry->workload;
    }
    return NULL;
}

static void check_order(struct sim *sim, const struct sim_node *node, const struct queued *taker)
{
    MEM_AUTO struct queue_view *view = view_read(sim, node);
    struct view_node *here = &view->nodes[node->index];
    const int32_t later_units = later_rank_units(node, taker);
    if (queue_find_displaced(view, here, taker, later_units) == NULL)
        return;
    view_read_tickets(view, node);
    const struct queued *displaced = queue_find_displaced(view, here, taker, later_units);
    if (displaced != NULL)
        sim_break(sim, "invariant 263: m%u gives %s a place for which %s was due", node->index,
                  taker->key, displaced->key);
}

/* The classes with odd values preempt. */
static bool may_preempt(const struct queued *preemptor, const struct queued *victim)
{
    return preemptor->priority % 2 == 1 && preemptor->priority > victim->priority;
}

/* Returns true if the node's assignments exceed its capacity, and `taker` may preempt some. */
static bool needs_victims(struct sim *sim, const struct sim_node *node, const struct queued *taker)
{
    uint32_t units = 0;
    bool has_victim = false;
    STORE_NODE_ASSIGNMENTS_FOREACH (pod, core_store(node->core), node->node_id) {
        const struct queued *other = queued_find(sim->queue, pod->slot.workload_uid);
        if (other == NULL || pod->state == WIRE_ASSIGNMENT_STATE_FAILED ||
            (pod->state == WIRE_ASSIGNMENT_STATE_SUCCEEDED && !other->is_gang))
            continue;
        units += other->units;
        has_victim |= may_preempt(taker, other);
    }
    return has_victim && units > sim->queue->capacities[node->index].count;
}

/* Returns true if the node has taken a pod that has not started yet, and that may preempt `job`. */
static bool has_preemptor(struct sim *sim, const struct sim_node *node, const struct queued *job)
{
    STORE_NODE_ASSIGNMENTS_FOREACH (pod, core_store(node->core), node->node_id) {
        const struct queued *other = queued_find(sim->queue, pod->slot.workload_uid);
        if (other != NULL && pod->state == WIRE_ASSIGNMENT_STATE_INTENT && may_preempt(other, job))
            return true;
    }
    return false;
}

/* Call when the pod begins to drain, and when it is told to stop, which can come first. A victim
 * can exit while it drains, and its preemptor can find another node. */
static void note_stopping(struct sim *sim, const struct sim_node *node, struct sim_pod *pod)
{
    if (pod == NULL || pod->finished)
        return;
    const struct queued *workload = queued_find(sim->queue, pod->slot.workload_uid);
    pod->is_preempted |= workload != NULL && has_preemptor(sim, node, workload);
}

/* A node decides on a start when it creates the assignment. */
static void note_assignment(struct sim *sim, const struct sim_node *node,
                            const struct wire_assignment *pod)
{
    struct sim_queue *queue = sim->queue;
    struct queued *workload = queued_find(queue, pod->slot.workload_uid);
    const char *uid = (const char *)pod->pod_uid;
    if (workload == NULL)
        return;
    queue->changed_ms = workload->changed_ms[node->index] = sim->now_ms;
    workload->seen_slots[node->index] |= 1u << pod->slot.ordinal;
    if (pod->node != node->node_id ||
        json_object_getn(queue->assigned, uid, sizeof(pod->pod_uid)) != NULL)
        return;
    json_object_setn_new_nocheck(queue->assigned, uid, sizeof(pod->pod_uid), json_true());
    sim_trace(sim, "m%u takes slot %u of %s", node->index, pod->slot.ordinal, workload->key);
    /* A rank keeps its place between attempts, and a pod that preempts creates its own. */
    if (pod->ended_attempt == 0 &&
        (workload->rank_nodes[pod->slot.ordinal] >> node->index & 1) == 0 &&
        !needs_victims(sim, node, workload))
        check_order(sim, node, workload);
    if (workload->rank_nodes[pod->slot.ordinal] != 0)
        queue->regrouped_ms = sim->now_ms;
    workload->assigned_slots |= 1u << pod->slot.ordinal;
    queue->idle_s[node->index] = 0;
}

/* ---- Invariant 266: one start */

static void note_start(struct sim *sim, const struct sim_node *node, struct queued *job,
                       struct sim_pod *pod)
{
    const bool runs_once = !job->has_retries && !job->is_gang && !durability_lost_disks(sim);
    pod->ends_ms = sim->now_ms + job->run_ms;
    job->rank_nodes[pod->slot.ordinal] |= (uint8_t)(job->is_gang << node->index);
    if (job <= &sim->queue->all[sim->queue->last_work]) /* An older filler rightly goes first. */
        sim->queue->progress_ms = sim->now_ms;
    if (++job->starts_count[pod->slot.ordinal] > 1 && (job->is_calm || runs_once))
        sim_break(sim, "invariant 266: slot %u of %s starts twice", pod->slot.ordinal, job->key);
}

static void note_preemption(struct queued *job, const struct sim_pod *pod)
{
    for (uint32_t i = 0; i < job->slots_count; i++)
        job->starts_count[i] -= job->is_gang || (i == pod->slot.ordinal && job->has_retries);
}

void queue_check_effect(struct sim *sim, struct sim_node *node, const struct effect *effect)
{
    if (sim->queue == NULL)
        return;
    view_note_isolation(sim, node);
    if (effect->kind == EFFECT_NOTIFY && effect->table == EFFECT_TABLE_OBJECT) {
        queued_note_object(sim, node, effect->key);
    } else if (effect->kind == EFFECT_NOTIFY && effect->table == EFFECT_TABLE_ASSIGNMENT &&
               effect->payload.size_bytes > 0) {
        struct wire_arena arena;
        struct wire_assignment assignment;
        wire_arena_init(&arena, (size_t)1 << 20);
        ASSERT(wire_assignment_decode(effect->payload, &arena, &assignment) == WIRE_OK);
        note_assignment(sim, node, &assignment);
        if (assignment.node == node->node_id && assignment.state == WIRE_ASSIGNMENT_STATE_STOPPING)
            note_stopping(sim, node, sim_pods_find(node, assignment.pod_uid));
        wire_arena_fini(&arena);
    } else if (effect->kind == EFFECT_POD_START || effect->kind == EFFECT_POD_STOP) {
        struct sim_pod *pod = sim_pods_find(node, effect->pod_uid);
        struct queued *job = pod != NULL ? queued_find(sim->queue, pod->slot.workload_uid) : NULL;
        if (effect->kind == EFFECT_POD_STOP)
            note_stopping(sim, node, pod);
        if (job != NULL && job->is_job && effect->kind == EFFECT_POD_START)
            note_start(sim, node, job, pod);
        else if (job != NULL && effect->kind == EFFECT_POD_STOP && pod->is_preempted)
            note_preemption(job, pod);
    }
}

/* ---- Invariant 265: idle capacity */

static bool names_holder(const char *verdict, const struct queued *holder,
                         const struct queued *denied)
{
    char text[96];
    TEXT_FORMAT(text, "is reserved for %s",
                share_namespace(holder, denied) ? strrchr(holder->key, '/') + 1
                                                : "a workload of another namespace");
    const char *found = strstr(verdict, text);
    return found != NULL && strspn(found + strlen(text), "0123456789") == 0;
}

/* Returns true if the verdict names a workload that may reserve this node ahead of `denied`.
 * Without a verdict, it is enough that there is such a workload. */
static bool names_reservation(const struct queue_view *view, const struct view_node *node,
                              const struct queued *denied, const char *verdict)
{
    VIEW_FOREACH (entry, view) {
        const struct queued *holder = entry->workload;
        const uint32_t pods_count = 1u + entry->kept_counts[node - view->nodes];
        if ((verdict == NULL || names_holder(verdict, holder, denied)) && holder != denied &&
            holder->priority >= denied->priority && view_allows(node, holder) &&
            node->eventual >= (int32_t)(pods_count * holder->units) &&
            view_fits(view, entry, VIEW_EVENTUAL))
            return true;
    }
    return false;
}

/* Returns a bit for each node on which the workload could start, and that is not reserved. */
static uint32_t find_idle_nodes(const struct sim *sim, const struct sim_node *observer,
                                const struct queue_view *view, const struct view_entry *entry)
{
    const struct queued *workload = entry->workload;
    json_auto_t *slots = core_explain(observer->core, workload->uid, NULL);
    const json_t *verdicts = field_at(json_array_get(slots, 0), "nodes");
    uint32_t nodes = 0, places_count = 0;
    for (uint32_t i = 0; i < QUEUE_NODES_MAX; i++) {
        const struct view_node *node = &view->nodes[i];
        const char name[] = {'m', (char)('0' + i), '\0'};
        const char *verdict = field_text(field_find(verdicts, "name", name), "verdict");
        if (!view_allows(node, workload) || node->unused < (int32_t)workload->units ||
            names_reservation(view, node, workload, sim->options.any_wording ? NULL : verdict))
            continue;
        nodes |= 1u << i;
        places_count += (uint32_t)node->unused / workload->units;
    }
    return workload->is_gang && places_count < entry->missing_count ? 0 : nodes;
}

void queue_check_idle(struct sim *sim, const struct sim_node *observer, bool is_settled)
{
    MEM_AUTO struct queue_view *view = view_read(sim, observer);
    uint32_t *idle_s = sim->queue->idle_s, nodes = 0;
    VIEW_FOREACH (entry, view) {
        if (entry->waits && view_fits(view, entry, VIEW_UNUSED))
            nodes |= find_idle_nodes(sim, observer, view, entry);
        for (uint32_t i = 0; i < sim->options.nodes; i++)
            if ((nodes >> i & 1) != 0 && (is_settled || idle_s[i] >= IDLE_S_MAX))
                sim_break(sim, "invariant 265: %s fits on m%u, and m%u names no reservation",
                          entry->workload->key, i, observer->index);
    }
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        idle_s[i] = (nodes >> i & 1) != 0 ? idle_s[i] + 1 : 0;
}

/* ---- Invariant 267: silence */

/* Counts the reconciliations and the published records, including declines, of all nodes. */
static uint64_t count_activity(const struct sim *sim)
{
    uint64_t count = 0;
    for (uint32_t i = 0; i < sim->options.nodes; i++) {
        struct core_stats stats;
        const struct core_member_details self =
            core_member_details(sim->nodes[i].core, sim->nodes[i].node_id);
        core_stats(sim->nodes[i].core, &stats);
        /* A node whose clock drifts keeps publishing by how much. */
        count += stats.workload_reconciles +
                 (sim_has_fault(sim, SIM_FAULT_DRIFT) ? 0 : self.records_seq);
    }
    return count;
}

/* A node with several replicas of a service looks for another node every 30 s. Only the first
 * service has several. */
static uint64_t count_crowded_nodes(struct sim *sim)
{
    uint64_t count = 0;
    for (uint32_t i = 0; i < sim->options.nodes; i++) {
        uint32_t replicas = 0;
        for (struct sim_pod *pod = sim_pods_first(&sim->nodes[i]); pod != NULL;
             pod = sim_pods_next(pod))
            replicas += memcmp(pod->slot.workload_uid, sim->queue->all[0].uid, 16) == 0;
        count += replicas > 1;
    }
    return count;
}

void queue_check_silence(struct sim *sim)
{
    /* Timers that fire once, such as the end of a backoff, may still be set. */
    const uint64_t give_up_ms = sim->now_ms + 5 * SILENCE_MS;
    uint64_t count = 0, since_ms = sim->now_ms;
    while (sim->now_ms < since_ms + SILENCE_MS && sim_run_until(sim, sim->now_ms + 2000)) {
        if (count_activity(sim) <= count + count_crowded_nodes(sim))
            continue;
        count = count_activity(sim);
        since_ms = sim->now_ms;
        if (since_ms > give_up_ms)
            sim_break(sim,
                      "invariant 267: nodes keep reconciling or publishing; a pod last changed "
                      "%u s ago",
                      (unsigned)((sim->now_ms - sim->queue->changed_ms) / 1000));
    }
}
