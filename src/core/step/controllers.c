/* Builds the view that the controllers read (`control_view`), and implements the output through
 * which they act (`control_output`). They know nothing else of the core. */
#include <string.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "controllers/pod_objects.h"
#include "model/kind.h"
#include "model/object/generation.h"
#include "model/object/status_register.h"
#include "shoal/pod_objects.h"
#include "src/core/step/controllers.h"
#include "src/core/step/members/members.h"
#include "src/core/step/members/relay_and_tcp_fallback.h"
#include "src/core/step/records/deletion_scope.h"
#include "src/core/step/records/feature_gates.h"
#include "src/core/step/records/pod_objects.h"
#include "src/core/step/records/records.h"
#include "src/core/step/registers/registers.h"
#include "src/core/step/replication/replication.h"
#include "src/core/step/writes/commits.h"

static bool has_clients(void *context, const struct wire_assignment *assignment)
{
    const struct core *core = context;
    return services_may_route_to(core->services, assignment);
}

static struct control_node find_node(void *context, uint64_t node)
{
    const struct core *core = context;
    struct member_view view;
    if (!member_find(core->members, node, &view))
        return (struct control_node){.presence = CONTROL_NODE_FORGOTTEN,
                                     .is_declared_off = removals_lists(core, node)};
    bool is_live = member_status_is_live(view.status);
    bool is_removed = view.status == MEMBER_LEFT || core_is_banned(core, node) ||
                      (view.status == MEMBER_DEAD && swim_has_successor(core, &view, 0));
    return (struct control_node){
        .presence = is_removed ? CONTROL_NODE_REMOVED
                    : is_live  ? CONTROL_NODE_PRESENT
                               : CONTROL_NODE_UNREACHABLE,
        .since_boot_ms = view.since_boot_ms,
        .waited_ms = view.waited_ms,
        .is_suspect = view.status == MEMBER_SUSPECT,
        .is_leaving = leaving_is_announced(view.record),
        .is_declared_off = !is_live && removals_lists(core, node),
        .name = view.record != NULL ? view.record->name : (struct bytes){.data = NULL},
    };
}

/* Returns how long a commit may take before the disk counts as stuck. */
static uint64_t disk_patience_ms(const struct core *core, uint32_t congestion)
{
    uint64_t patience_ms = (uint64_t)DISK_LATE_MS * (1 + congestion) + 2 * core->commit_took_ms;
    return patience_ms < DISK_LATE_MS_MAX ? patience_ms : DISK_LATE_MS_MAX;
}

struct control_view control_view_between_steps(const struct core *core)
{
    const uint32_t congestion = batches_congestion(core->batches, core->now.boot_ms);
    return (struct control_view){
        .now = core->now,
        .store = core->store,
        .members = core->candidates,
        .members_count = core->candidates_count,
        .disk_late_boot_ms = core->persisted_sequence == core->persist_sequence
                                 ? BOOT_MS_NEVER
                                 : core->disk_moved_boot_ms + disk_patience_ms(core, congestion),
        .congestion = congestion,
        .pressure = core->pressure[0] != '\0' ? core->pressure : NULL,
        .may_heal = swim_may_heal(core),
        .is_synced = core->synced,
        .leaving = core->leaving || core->is_banned,
        .voters_work = core->health.voters_work,
        .has_no_execute_taints = core->has_no_execute_taints,
        .lacks_majority = !strong_has_majority(core),
        .may_lose = core->now.boot_ms < core->commits->doubt_boot_ms,
        .is_minority = side_is_minority(core),
        .is_returning = core->side.state == SIDE_RETURNING,
        .lacks_assignments = core->side.lacks_assignments,
        .side_since_boot_ms = core->side.since_boot_ms,
        .halved_boot_ms = side_is_at_most_half(core) && !strong_sees_majority(core)
                              ? core->side.death_boot_ms
                              : 0,
        .flapping = {.episode_ms = core->flapping.episode_ms,
                     .absent_ms = core->flapping.absent_ms,
                     .present_ms = core->flapping.present_ms,
                     .last_ms = core->flapping.last_ms,
                     .calm_ms = core->flapping.calm_ms},
        .voters_count = registers_roster(core->registers)->voters_count,
        .is_alone = strong_is_alone(core),
        .voter_lineage = strong_voter_lineage(core),
        .disk_requested = core->persist_sequence,
        .disk_reached = core->persisted_sequence,
        .find_node = find_node,
        .has_clients = has_clients,
        .context = (struct core *)(uintptr_t)core, /* The callbacks only read it. */
    };
}

struct control_view control_view_of(struct core *core)
{
    swim_refresh_candidates(core);
    return control_view_between_steps(core);
}

json_t *core_pod_state(const struct core *core, const uint8_t uid[static 16],
                       const struct wire_assignment *live, core_pod_render render, void *context)
{
    /* This is a query, so it must not refresh the cached candidates, and the view leaves them out.
     * The cast is safe because `find_node` only reads its context. */
    const struct control_view view = {.now = core->now,
                                      .store = core->store,
                                      .may_heal = swim_may_heal(core),
                                      .find_node = find_node,
                                      .context = (struct core *)(uintptr_t)core};
    return control_pod_state(core->control, &view, uid, live, render, context);
}

static uint64_t publish_assignment(void *context, struct wire_assignment *assignment,
                                   const uint64_t *notify_first, size_t notify_first_count)
{
    struct core *core = context;
    struct store_change change;
    uint8_t workload_uid[16];
    ARRAY_COPY(workload_uid, assignment->slot.workload_uid);
    pods_assignment_arrives(core, core->node, assignment);
    if (store_write_assignment(core->store, core->now, assignment, &change) == STORE_LIMIT)
        effects_warn(core->effects, "the limit of pod assignments is reached");
    if (notify_first_count > 0) {
        buf_auto_t payload = BUF_INIT;
        store_put_record(core->store, &change, &payload);
        for (size_t i = 0; i < notify_first_count && payload.size_bytes > 0; i++)
            send_to_node(core, notify_first[i], bytes_of_buf(&payload));
    }
    record_changed(core, &change);
    control_assignments_changed(core->control, workload_uid, core->now.boot_ms);
    services_assignments_changed(core->services, workload_uid);
    return core->persist_sequence;
}

static void presume(void *context, const uint8_t workload_uid[static 16],
                    const struct store_assignment_brief *pod, enum store_presumption presumption)
{
    struct core *core = context;
    store_presume(core->store, pod, presumption);
    services_assignments_changed(core->services, workload_uid);
}

static void persist_history(void *context, const struct wire_slot *slot,
                            const struct wire_assignment *history)
{
    struct core *core = context;
    buf_auto_t key = BUF_INIT, payload = BUF_INIT;
    buf_append(&key, slot->workload_uid, sizeof(slot->workload_uid));
    for (int shift = 24; shift >= 0; shift -= 8)
        buf_append_byte(&key, (uint8_t)(slot->ordinal >> shift));
    if (history != NULL)
        wire_assignment_encode(history, &payload);
    effects_persist(core->effects, ++core->persist_sequence, EFFECT_TABLE_ASSIGNMENT,
                    bytes_of_buf(&key), bytes_of_buf(&payload));
}

static bool write_object(void *context, const struct control_write *write)
{
    struct core *core = context;
    const struct store_object *current = store_object(core->store, write->key);
    struct store_change change;
    struct error error = ERROR_INIT;
    struct store_request request = {
        .verb = write->body.size_bytes > 0 ? STORE_APPLY : STORE_DELETE,
        .key = write->key,
        .body = write->body,
        .spec_changed = current != NULL && write->body.size_bytes > 0 &&
                        model_changed(current->body, write->body),
        .no_client = model_status_is_key(write->key) || !model_key_kind(write->key)->writable,
        .by_controller = true,
        .reinstated_wall_ms = write->reinstated_wall_ms,
    };
    buf_auto_t body = BUF_INIT;
    ARRAY_COPY(request.new_uid, write->uid);
    pods_choose_uid(&request);
    request.uses_reserve = capacity_grants_reserve(&request);
    deletion_scope_set(core, write, &request);
    if (core->bootstrap.pending || !quarantine_allows_controller(core, write))
        return false;
    if (request.verb == STORE_DELETE && store_raw_object(core->store, write->key) == NULL)
        return true;
    bool valid = deletion_apply_finalizers(core, current, false, &request, &body, &error) == 0 &&
                 features_stamp(core, false, &request, &error) == 0;
    if (!valid || store_write(core->store, core->now, &request, &change, &error) < 0) {
        effects_warn(core->effects, "a controller's write failed: %s", error.message);
        return false;
    }
    uint8_t uid[16] = {0};
    const struct store_object *written = write->by_name ? change.before : change.object;
    if (written != NULL)
        ARRAY_COPY(uid, written->uid);
    core->in_controller_write = true;
    record_changed(core, &change);
    if (write->by_name)
        deletion_scope_discard_duplicates(core, write->key, uid, store_hlc(core->store));
    core->in_controller_write = false;
    core->controller_write_sequence = core->persist_sequence;
    return true;
}

static void publish_node_status(void *context)
{
    records_publish_status(context);
}

static void publish_decline(void *context, struct wire_decline *decline)
{
    struct core *core = context;
    struct store_change change;
    (void)store_write_decline(core->store, core->now, decline, &change);
    record_changed(core, &change);
}

/* Sends offers together with the workload object, so that the node can act immediately. For a retry
 * (`again`), uses a stream, because the datagram may have been lost. */
static void send_offers(void *context, uint64_t node, const char *workload_key,
                        const struct wire_offer *offers, size_t offers_count, bool again)
{
    struct core *core = context;
    struct address address;
    const struct store_object *object = store_object(core->store, workload_key);
    if (object == NULL)
        return;
    buf_auto_t payload = BUF_INIT;
    store_put_current(core->store, workload_key, &payload);
    for (size_t i = 0; i < offers_count; i++)
        wire_put_offer(&payload, &offers[i]);
    if (again && swim_address(core, node, &address))
        path_send(core, node, &address, MEMBER_VIA_STREAM, bytes_of_buf(&payload));
    else
        send_to_node(core, node, bytes_of_buf(&payload));
}

static void send_usage(void *context, uint64_t node, const struct wire_usage *usage)
{
    buf_auto_t payload = BUF_INIT;
    ASSERT(usage->usages_count <= WIRE_USAGE_USAGES_COUNT_MAX &&
           usage->rates_count <= WIRE_USAGE_RATES_COUNT_MAX &&
           usage->metrics_count <= WIRE_USAGE_METRICS_COUNT_MAX);
    wire_put_usage(&payload, usage);
    send_to_node(context, node, bytes_of_buf(&payload));
}

static void fetch_object(void *context, const char *key, const uint8_t uid[static 16],
                         uint64_t node)
{
    struct store_object wanted = {.key = key};
    ARRAY_COPY(wanted.uid, uid);
    fetch_from_peers(context, store_key_hash(&wanted), node);
}

static void request_lease(void *context, const struct control_lease_request *request)
{
    strong_lease(context, request);
}

/* Queues a controller's request, which `submissions_send` carries out later. Executing it here
 * would change the store while the controller is still reading it. */
static void queue_submission(void *context, const struct control_request *request)
{
    struct submissions *submissions = &((struct core *)context)->submissions;
    const size_t key_bytes = strlen(request->key) + 1;
    struct submission submission = {.request = *request};
    buf_append(&submission.data, request->key, key_bytes);
    buf_append_bytes(&submission.data, request->body);
    if (request->companion_key != NULL) {
        buf_append(&submission.data, request->companion_key, strlen(request->companion_key) + 1);
        submission.request.companion_key =
            (const char *)submission.data.data + key_bytes + request->body.size_bytes;
    }
    submission.request.key = (const char *)submission.data.data;
    submission.request.body.data = submission.data.data + key_bytes;
    MEM_GROW(submissions->items, submissions->count, submissions->capacity);
    submissions->items[submissions->count++] = submission;
}

struct control_output control_output_of(struct core *core)
{
    return (struct control_output){
        .context = core,
        .publish_assignment = publish_assignment,
        .persist_history = persist_history,
        .write_object = write_object,
        .submit = queue_submission,
        .fetch_object = fetch_object,
        .write_register = strong_write,
        .request_lease = request_lease,
        .withdraw = withdrawals_begin,
        .await_assignment = notify_await_assignment,
        .presume = presume,
        .publish_decline = publish_decline,
        .publish_status = publish_node_status,
        .send_usage = send_usage,
        .send_offers = send_offers,
    };
}
