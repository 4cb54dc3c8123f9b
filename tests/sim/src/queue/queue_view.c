/* Reads from a node's objects and assignments what runs, what waits, and what is free. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "shoal/queue.h"
#include "tests/sim/src/causes/backoff.h"
#include "tests/sim/src/queue/queue.h"

/* A node batches updates for less than this before it reconciles: of a workload, of a member. */
#define UPDATE_BATCH_MS 10
#define MEMBER_BATCH_MS 100
/* A node that was paused for 3 s counts as cut off. It waits up to 10 s for its peers after it has
 * noticed its return (proto/gossip.md 7.2). */
#define PAUSE_MS  2500
#define RETURN_MS 15000

struct queued *queued_find(struct sim_queue *queue, const uint8_t uid[static 16])
{
    for (uint32_t i = queue->count; i-- > 0;)
        if (memcmp(queue->all[i].uid, uid, 16) == 0)
            return &queue->all[i];
    return NULL;
}

/* Returns -1 if the node does not have the class, as after the loss of its disk. */
static int64_t read_priority(const struct core *core, const char *class_name)
{
    char key[96];
    TEXT_FORMAT(key, "priorityclasses.scheduling.k8s.io//%s", class_name);
    const struct store_object *stored = core_get(core, key);
    if (stored == NULL)
        return -1;
    json_auto_t *object = model_body_parse(stored->body);
    return field_number(object, "value", 0);
}

/* Returns false if the node does not have the object. */
static bool read_object(const struct sim *sim, const struct core *core, struct queued *workload)
{
    const struct store_object *stored = core_get(core, workload->key);
    if (stored == NULL)
        return false;
    if (workload->units != 0 && workload->priority >= 0)
        return true;
    json_auto_t *object = model_body_parse(stored->body);
    const json_t *pod = field_at(object, "spec.template.spec");
    const json_t *limits =
        field_at(json_array_get(field_at(pod, "containers"), 0), "resources.limits");
    const json_t *units = json_object_get(limits, sim->queue->uses_cpus ? "cpu" : QUEUE_GPU);
    const int64_t replicas = field_number(object, "spec.replicas", 0);
    memcpy(workload->uid, stored->uid, sizeof(workload->uid));
    TEXT_COPY(workload->namespace_name, field_text(object, "metadata.namespace"));
    workload->units = (uint32_t)strtoul(json_text(units), NULL, 10);
    workload->slots_count = (uint32_t)field_number(object, "spec.completions", replicas);
    workload->parallelism = (uint32_t)field_number(object, "spec.parallelism", replicas);
    workload->priority = read_priority(core, field_text(pod, "priorityClassName"));
    workload->created_wall_ms = stored->created_wall_ms;
    workload->hlc = stored->version.hlc;
    workload->zone = field_text(pod, "nodeSelector.zone")[0];
    workload->is_job = replicas == 0;
    workload->is_gang =
        json_object_get(field_at(object, "metadata.annotations"), "shoal.dev/gang") != NULL;
    workload->has_retries = field_number(object, "spec.backoffLimit", 1) > 0;
    return true;
}

void queued_note_object(struct sim *sim, const struct sim_node *node, struct bytes key)
{
    for (uint32_t i = 0; i < sim->queue->count; i++) {
        struct queued *workload = &sim->queue->all[i];
        if (bytes_equal_string(key, workload->key) && read_object(sim, node->core, workload))
            workload->changed_ms[node->index] = sim->now_ms;
    }
}

static int32_t units_of(const struct sim *sim, const struct wire_resources *resources)
{
    if (resources != NULL && sim->queue->uses_cpus)
        return (int32_t)(resources->cpu_milli / 1000);
    return resources != NULL && resources->devices_count > 0 ? (int32_t)resources->devices[0].count
                                                             : 0;
}

void view_attempt_add(struct view_attempt *attempt, const struct wire_assignment *pod)
{
    if (pod->attempt > attempt->number)
        *attempt = (struct view_attempt){.number = pod->attempt};
    if (pod->attempt == attempt->number && pod->state != WIRE_ASSIGNMENT_STATE_FAILED &&
        pod->state != WIRE_ASSIGNMENT_STATE_STOPPING)
        attempt->slots |= 1u << pod->slot.ordinal;
}

bool view_attempt_is_whole(const struct view_attempt *attempt, uint32_t slots_count)
{
    return attempt->slots == (1u << slots_count) - 1;
}

struct slot_reader {
    const struct sim *sim;
    struct queue_view *view;
    struct view_entry entry;
    struct view_attempt attempt;
    uint32_t taken_slots, done_slots;
    bool is_disrupted, has_stopping_pod;
};

static void read_assignment(struct slot_reader *reader, const struct wire_assignment *pod)
{
    const bool is_done = pod->state == WIRE_ASSIGNMENT_STATE_SUCCEEDED,
               has_failed = pod->state == WIRE_ASSIGNMENT_STATE_FAILED,
               is_stopping = pod->state == WIRE_ASSIGNMENT_STATE_STOPPING;
    reader->is_disrupted |= has_failed || is_stopping;
    reader->has_stopping_pod |= is_stopping;
    view_attempt_add(&reader->attempt, pod);
    reader->taken_slots |= (uint32_t)(!has_failed && !is_done) << pod->slot.ordinal;
    reader->done_slots |= (uint32_t)is_done << pod->slot.ordinal;
    reader->entry.active_count += !is_done && !has_failed && !is_stopping;
    /* A rank that has succeeded keeps its requests until its gang ends. */
    if (has_failed || (is_done && !reader->entry.workload->is_gang))
        return;
    reader->view->inactive_units += is_done || is_stopping ? reader->entry.workload->units : 0;
    for (uint32_t i = 0; i < reader->sim->options.nodes; i++) {
        const int32_t units =
            reader->sim->nodes[i].node_id == pod->node ? units_of(reader->sim, &pod->requests) : 0;
        reader->entry.kept_counts[i] += reader->entry.workload->is_gang && units > 0 &&
                                        pod->state == WIRE_ASSIGNMENT_STATE_INTENT;
        reader->view->nodes[i].unused -= units;
        reader->view->nodes[i].eventual -= reader->entry.workload->is_job ? 0 : units;
    }
}

static bool has_finished(struct core *core, const struct queued *job)
{
    json_auto_t *status = core_workload_status(core, job->uid);
    const json_t *conditions = field_at(status, "conditions");
    return field_find(conditions, "type", "Complete") != NULL ||
           field_find(conditions, "type", "Failed") != NULL;
}

void view_note_isolation(struct sim *sim, const struct sim_node *node)
{
    struct sim_queue *queue = sim->queue;
    uint32_t members_count = 0, alive_count = 0, reached_count = 0;
    CORE_MEMBERS_FOREACH (member, node->core) {
        members_count++;
        alive_count += member->status == CORE_MEMBER_ALIVE;
    }
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        reached_count += sim_reaches(sim, node->index, i);
    if (2 * alive_count <= members_count || 2 * reached_count <= sim->options.nodes ||
        sim->now_ms > queue->active_ms[node->index] + PAUSE_MS)
        queue->isolated_ms[node->index] = sim->now_ms;
    queue->active_ms[node->index] = sim->now_ms;
}

/* A slot of a Job that has lost its pod may be backing off, for as long as invariant 264 allows.
 * So may any workload after the death of nodes. A minority leaves older Jobs to the other nodes. */
static bool may_be_held_back(const struct sim *sim, const struct sim_node *node,
                             const struct queued *workload, uint32_t ordinal)
{
    if (workload->is_job && (workload->assigned_slots >> ordinal & 1) != 0)
        return true;
    if (workload->is_calm)
        return false;
    return backoff_delay_ms(sim, workload->uid, sim->now_ms) > 0 ||
           (workload->is_job && sim->now_ms < sim->queue->isolated_ms[node->index] + RETURN_MS);
}

static bool note_decline(void *context, const struct wire_decline *decline, boot_ms_t until_boot_ms)
{
    boot_ms_t *end_boot_ms = context;
    *end_boot_ms = max_u64(*end_boot_ms, until_boot_ms);
    return true;
}

/* Returns when the last valid decline of the slot expires, or 0 if there is none. */
static boot_ms_t decline_end(const struct sim *sim, const struct sim_node *node,
                             const uint8_t uid[static 16], uint32_t ordinal)
{
    struct wire_slot slot = {.ordinal = ordinal};
    boot_ms_t end_boot_ms = 0;
    memcpy(slot.workload_uid, uid, sizeof(slot.workload_uid));
    store_each_decline_of_slot(core_store(node->core), node_now(sim, node), &slot, note_decline,
                               &end_boot_ms);
    return end_boot_ms;
}

bool view_has_decline(const struct sim *sim, const struct sim_node *node,
                      const uint8_t uid[static 16], uint32_t ordinal)
{
    return decline_end(sim, node, uid, ordinal) != 0;
}

/* Returns true if a decline is gone, but may still count toward the share. The restart of its
 * author removes it early, and the node notices that only when it would have expired. */
static bool follow_declines(const struct sim *sim, const struct sim_node *node,
                            struct queued *workload)
{
    boot_ms_t *known_boot_ms = &workload->decline_end_boot_ms[node->index], end_boot_ms = 0;
    for (uint32_t i = 0; i < workload->slots_count; i++)
        end_boot_ms = max_u64(end_boot_ms, decline_end(sim, node, workload->uid, i));
    *known_boot_ms = max_u64(*known_boot_ms, end_boot_ms);
    return end_boot_ms < *known_boot_ms &&
           node_now(sim, node).boot_ms < *known_boot_ms + UPDATE_BATCH_MS;
}

static void read_slots(const struct sim *sim, const struct sim_node *node, struct queued *workload,
                       bool is_recent, struct queue_view *view)
{
    struct slot_reader reader = {sim, view, .entry = {workload, .is_recent = is_recent}};
    struct view_entry *entry = &reader.entry;
    STORE_ASSIGNMENTS_FOREACH (pod, core_store(node->core), .workload_uid = workload->uid)
        read_assignment(&reader, pod);
    /* Once an attempt has lost a rank, those that have succeeded must run again in the next one. */
    if (workload->is_gang && !view_attempt_is_whole(&reader.attempt, workload->slots_count))
        reader.done_slots = 0;
    reader.taken_slots |= reader.done_slots;
    /* A Job without retries fails if a lost disk may have recorded its start. */
    reader.is_disrupted |=
        !workload->has_retries && !workload->is_calm && durability_lost_disks(sim);
    if (workload->is_job && (workload->assigned_slots != 0 || reader.is_disrupted) &&
        entry->active_count == 0 && !is_recent && has_finished(node->core, workload)) {
        /* A Job can fail before its pods have terminated. Later views must count their units. */
        if (!reader.has_stopping_pod)
            workload->finished_nodes |= 1u << node->index;
        return;
    }
    for (uint32_t i = 0, open = 0; i < workload->slots_count && open < workload->parallelism; i++) {
        const bool is_missing = (reader.taken_slots >> i & 1) == 0;
        open += (reader.done_slots >> i & 1) == 0;
        entry->missing_count += is_missing;
        const bool is_declined = is_missing && view_has_decline(sim, node, workload->uid, i);
        view->inactive_units += is_declined ? workload->units : 0;
        /* A fault can make a node decline a slot, which then waits for more than capacity. */
        reader.is_disrupted |= is_declined && !workload->is_calm;
        reader.is_disrupted |= is_missing && may_be_held_back(sim, node, workload, i);
    }
    /* The ranks that succeeded in an attempt that has ended must run again. */
    if (workload->is_gang && entry->active_count == 0 && !reader.has_stopping_pod)
        entry->missing_count = workload->slots_count;
    entry->waits = entry->missing_count > 0 && !reader.is_disrupted && !is_recent &&
                   !(workload->is_gang && workload->assigned_slots != 0);
    view->entries[view->count++] = *entry;
}

struct queue_view *view_read(struct sim *sim, const struct sim_node *node)
{
    struct queue_view *view = MEM_NEW(struct queue_view);
    view->node_index = node->index;
    bool is_recent = false;
    uint32_t live_count = 0, known_count = 0;
    CORE_MEMBERS_FOREACH (each, node->core)
        live_count += each->status == CORE_MEMBER_ALIVE || each->status == CORE_MEMBER_SUSPECT;
    for (uint32_t i = 0; i < sim->options.nodes; i++) {
        struct core_member member;
        if (!core_member(node->core, sim->nodes[i].node_id, &member))
            continue;
        const int32_t units = units_of(sim, &member.record->capacity);
        is_recent |= node_now(sim, node).boot_ms < member.since_boot_ms + MEMBER_BATCH_MS;
        if (member.status != CORE_MEMBER_ALIVE && member.status != CORE_MEMBER_SUSPECT)
            continue;
        known_count++;
        view->nodes[i] = (struct view_node){
            (char)member.record->labels[0].value.data[0],
            units - units_of(sim, core_member_details(node->core, member.node).allocated), units,
            units};
    }
    is_recent |= live_count > known_count; /* It still counts on a node that has lost its disk. */
    for (uint32_t i = 0; i < sim->queue->count; i++) {
        struct queued *workload = &sim->queue->all[i];
        if ((workload->finished_nodes >> node->index & 1) == 0 &&
            read_object(sim, node->core, workload))
            read_slots(sim, node, workload,
                       follow_declines(sim, node, workload) || is_recent ||
                           sim->now_ms < workload->changed_ms[node->index] + UPDATE_BATCH_MS,
                       view);
    }
    return view;
}

static bool sees_all(void *context, const char *namespace_name)
{
    (void)context;
    (void)namespace_name;
    return true;
}

void view_read_tickets(struct queue_view *view, const struct sim_node *node)
{
    json_auto_t *report = core_queue(
        node->core, &(struct core_queue_query){.namespace_name = "", .may_see = sees_all});
    for (struct view_entry *entry = view->entries; entry < view->entries + view->count; entry++)
        JSON_ARRAY_FOREACH (reservation, field_at(report, "reservations"))
            entry->has_ticket |= field_true(reservation, "hasTicket") &&
                                 string_equal(field_text(reservation, "name"),
                                              strrchr(entry->workload->key, '/') + 1);
}

bool view_allows(const struct view_node *node, const struct queued *workload)
{
    return node->zone != 0 && (workload->zone == 0 || workload->zone == node->zone);
}

uint32_t view_places(const struct queue_view *view, const struct queued *workload,
                     enum view_capacity capacity)
{
    uint32_t count = 0;
    for (const struct view_node *node = view->nodes; node < view->nodes + QUEUE_NODES_MAX; node++) {
        const int32_t units = capacity == VIEW_REPORTED ? node->reported
                              : capacity == VIEW_UNUSED ? node->unused
                                                        : node->eventual;
        if (view_allows(node, workload) && units > 0)
            count += (uint32_t)units / workload->units;
    }
    return count;
}

bool view_fits(const struct queue_view *view, const struct view_entry *entry,
               enum view_capacity capacity)
{
    return entry->missing_count > 0 && view_places(view, entry->workload, capacity) >=
                                           (entry->workload->is_gang ? entry->missing_count : 1);
}

void views_trace(struct sim *sim)
{
    for (uint32_t i = 0; i < sim->options.nodes && sim->options.trace; i++) {
        if (sim->nodes[i].core == NULL)
            continue;
        MEM_AUTO struct queue_view *view = view_read(sim, &sim->nodes[i]);
        for (uint32_t k = 0; k < sim->options.nodes; k++)
            sim_trace(sim, "view of m%u: m%u has %d free, reports %d, has %d without Jobs", i, k,
                      view->nodes[k].unused, view->nodes[k].reported, view->nodes[k].eventual);
        VIEW_FOREACH (entry, view) {
            const struct queued *workload = entry->workload;
            char why[400];
            sim_trace(sim, "view of m%u: %s%s, priority %d, size %u, has %u, lacks %u: %s", i,
                      workload->key, workload->is_gang ? " (gang)" : "", (int)workload->priority,
                      workload->units, entry->active_count, entry->missing_count,
                      core_why_pending(sim->nodes[i].core, workload->uid, workload->slots_count - 1,
                                       why, sizeof(why)));
        }
    }
}
