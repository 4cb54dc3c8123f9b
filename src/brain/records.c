#include <string.h>

#include "base/assert.h"
#include "base/memory.h"
#include "brain_internal.h"
#include "spec/changed.h"
#include "spec/kind.h"
#include "spec/revision.h"

/* ---- inputs and outputs of the controllers */

static bool has_clients(void *context, const struct wire_claim *claim)
{
    const struct brain *brain = context;
    return services_may_lead_to(brain->services, claim);
}

static struct control_node find_node(void *context, uint64_t node)
{
    const struct brain *brain = context;
    struct member_view view;
    if (!member_find(brain->members, node, &view))
        return (struct control_node){.presence = CONTROL_NODE_FORGOTTEN};
    bool is_live = view.status == MEMBER_ALIVE || view.status == MEMBER_SUSPECT;
    bool is_removed = view.status == MEMBER_LEFT || brain_is_banned(brain, node) ||
                      (view.status == MEMBER_DEAD && swim_has_successor(brain, &view, 0));
    return (struct control_node){
        .presence = is_removed ? CONTROL_NODE_REMOVED
                    : is_live  ? CONTROL_NODE_PRESENT
                               : CONTROL_NODE_UNREACHABLE,
        .since_boot_ms =
            view.since_boot_ms > brain->start_boot_ms ? view.since_boot_ms : brain->start_boot_ms,
        .name = view.record != NULL ? view.record->name : (struct bytes){.data = NULL},
    };
}

struct control_view control_view_of(struct brain *brain)
{
    swim_refresh_candidates(brain);
    return (struct control_view){
        .now = brain->now,
        .store = brain->store,
        .members = brain->candidates,
        .members_count = brain->candidates_count,
        .disk_late_boot_ms = brain->persisted_sequence == brain->persist_sequence
                                 ? BOOT_MS_NEVER
                                 : brain->disk_moved_boot_ms + DISK_LATE_MS,
        .pressure = brain->pressure[0] != '\0' ? brain->pressure : NULL,
        .may_heal = swim_may_heal(brain),
        .leaving = brain->leaving || brain->expelled,
        .repelled = brain->repelled,
        .lacks_majority = !strong_has_majority(brain),
        .is_minority = brain->candidates_count * 2 < brain->expected_count,
        .has_old_members = brain->has_old_members,
        .disk_asked = brain->persist_sequence,
        .disk_reached = brain->persisted_sequence,
        .find_node = find_node,
        .has_clients = has_clients,
        .context = brain,
    };
}

void tell(struct brain *brain, uint64_t node, struct bytes payload)
{
    struct address address;
    if (node == brain->node || !swim_address(brain, node, &address))
        return;
    if (payload.size_bytes <= DATAGRAM_BYTES_MAX)
        effects_datagram(brain->effects, node, &address, payload);
    else
        effects_stream(brain->effects, node, &address, payload);
}

static uint64_t publish_claim(void *context, struct wire_claim *claim, const uint64_t *tell_first,
                              size_t tell_first_count)
{
    struct brain *brain = context;
    struct store_change change;
    uint8_t workload_uid[16];
    memcpy(workload_uid, claim->slot.workload_uid, sizeof(workload_uid));
    if (store_write_claim(brain->store, brain->now, claim, &change) == STORE_LIMIT)
        effects_trace(brain->effects, "the limit of pod assignments is reached");
    if (tell_first_count > 0) {
        struct buf payload = BUF_INIT;
        store_put_record(brain->store, &change, &payload);
        for (size_t i = 0; i < tell_first_count && payload.size_bytes > 0; i++)
            tell(brain, tell_first[i], (struct bytes){payload.data, payload.size_bytes});
        buf_fini(&payload);
    }
    record_changed(brain, &change);
    control_claims_changed(brain->control, workload_uid, brain->now.boot_ms);
    services_claims_changed(brain->services, workload_uid);
    return brain->persist_sequence;
}

static void keep_past(void *context, const struct wire_slot *slot, const struct wire_claim *past)
{
    struct brain *brain = context;
    struct buf key = BUF_INIT, payload = BUF_INIT;
    buf_append(&key, slot->workload_uid, sizeof(slot->workload_uid));
    for (int shift = 24; shift >= 0; shift -= 8)
        buf_append_byte(&key, (uint8_t)(slot->ordinal >> shift));
    if (past != NULL)
        wire_claim_encode(past, &payload);
    effects_persist(brain->effects, ++brain->persist_sequence, EFFECT_TABLE_CLAIM,
                    (struct bytes){key.data, key.size_bytes},
                    (struct bytes){payload.data, payload.size_bytes});
    buf_fini(&key);
    buf_fini(&payload);
}

static bool write_object(void *context, const struct control_write *write)
{
    struct brain *brain = context;
    const struct store_object *current = store_object(brain->store, write->key);
    struct store_change change;
    struct error error = ERROR_INIT;
    struct store_request request = {
        .verb = write->body.size_bytes > 0 ? STORE_APPLY : STORE_DELETE,
        .key = write->key,
        .body = write->body,
        .spec_changed = current != NULL && write->body.size_bytes > 0 &&
                        spec_changed(current->body, write->body),
        .no_client = !spec_key_kind(write->key)->writable,
        .reinstated_wall_ms = write->reinstated_wall_ms,
    };
    struct buf body = BUF_INIT;
    memcpy(request.new_uid, write->uid, sizeof(request.new_uid));
    if (brain->bootstrap.pending || !quarantine_allows_controller(brain, write))
        return false;
    if (request.verb == STORE_DELETE && store_raw_object(brain->store, write->key) == NULL)
        return true;
    bool written = deletion_shape(brain, current, false, &request, &body, &error) == 0 &&
                   store_write(brain->store, brain->now, &request, &change, &error) == 0;
    if (!written) {
        buf_fini(&body);
        effects_trace(brain->effects, "a controller's write failed: %s", error.message);
        return false;
    }
    uint8_t uid[16] = {0};
    if (change.object != NULL)
        memcpy(uid, change.object->uid, sizeof(uid));
    record_changed(brain, &change);
    control_submitted(brain->control, uid, brain->now.boot_ms);
    buf_fini(&body);
    return true;
}

static void publish_decline(void *context, struct wire_decline *decline)
{
    struct brain *brain = context;
    struct store_change change;
    (void)store_write_decline(brain->store, brain->now, decline, &change);
    record_changed(brain, &change);
}

static void publish_status(void *context, const struct wire_resources *allocated)
{
    struct brain *brain = context;
    struct store_change change;
    struct wire_problem problems[WIRE_NODE_STATUS_PROBLEMS_COUNT_MAX];
    struct wire_node_status status = {
        .problems = problems,
        .problems_count = problems_publish(brain, problems),
        .allocated = *allocated,
        .claims_complete = brain->claims_complete,
        .holding = member_is_holding(brain->members),
        .pressure = {(const uint8_t *)brain->pressure, strlen(brain->pressure)},
        .cut_off = {(const uint8_t *)brain->cut_off, strlen(brain->cut_off)},
        .overlap = {(const uint8_t *)brain->overlap, strlen(brain->overlap)},
    };
    (void)store_write_node_status(brain->store, brain->now, &status, &change);
    record_changed(brain, &change);
}

/* The object is sent with the offers, so that the node can act immediately. With `again`, a stream
 * is used, because a datagram may have been lost. */
static void send_offers(void *context, uint64_t node, const char *workload_key,
                        const struct wire_offer *offers, size_t offers_count, bool again)
{
    struct brain *brain = context;
    struct address address;
    const struct store_object *object = store_object(brain->store, workload_key);
    if (object == NULL)
        return;
    struct buf payload = BUF_INIT;
    store_put_current(brain->store, workload_key, &payload);
    for (size_t i = 0; i < offers_count; i++)
        wire_put_offer(&payload, &offers[i]);
    if (again && swim_address(brain, node, &address))
        effects_stream(brain->effects, node, &address,
                       (struct bytes){payload.data, payload.size_bytes});
    else
        tell(brain, node, (struct bytes){payload.data, payload.size_bytes});
    buf_fini(&payload);
}

static void send_usage(void *context, uint64_t node, const struct wire_usage *usage)
{
    struct buf payload = BUF_INIT;
    ASSERT(usage->uses_count <= WIRE_USAGE_USES_COUNT_MAX &&
           usage->rates_count <= WIRE_USAGE_RATES_COUNT_MAX);
    wire_put_usage(&payload, usage);
    tell(context, node, (struct bytes){payload.data, payload.size_bytes});
    buf_fini(&payload);
}

static void fetch_object(void *context, const char *key, const uint8_t uid[static 16],
                         uint64_t node)
{
    struct store_object wanted = {.key = key};
    memcpy(wanted.uid, uid, sizeof(wanted.uid));
    held_fetch(context, store_key_hash(&wanted), node);
}

static void ask_lease(void *context, const struct control_lease_request *request)
{
    strong_lease(context, request);
}

struct control_output control_output_of(struct brain *brain)
{
    return (struct control_output){
        .context = brain,
        .effects = brain->effects,
        .publish_claim = publish_claim,
        .keep_past = keep_past,
        .write_object = write_object,
        .fetch_object = fetch_object,
        .write_register = strong_write,
        .ask_lease = ask_lease,
        .withdraw = withdrawals_begin,
        .await_claim = notify_await_claim,
        .publish_decline = publish_decline,
        .publish_status = publish_status,
        .send_usage = send_usage,
        .send_offers = send_offers,
    };
}

void records_restate_status(struct brain *brain)
{
    struct wire_resources allocated;
    struct wire_device_count devices[PLACE_DEVICES_MAX];
    place_ledger_allocated(control_ledger(brain->control), &allocated, devices);
    publish_status(brain, &allocated);
}

/* ---- store changes */

static void persist(struct brain *brain, const struct store_change *change)
{
    if (change->persists_count == 0)
        return;
    brain->persist_sequence++;
    for (size_t i = 0; i < change->persists_count; i++) {
        const struct store_persist *one = &change->persists[i];
        effects_persist(brain->effects, brain->persist_sequence, one->table, one->key,
                        one->payload);
    }
}

static void spread(struct brain *brain, const struct store_change *change)
{
    struct buf record = BUF_INIT;
    struct wire_summary summary = {.key_hash = 0};
    bool may_hint = store_summary_of(brain->store, change, &summary);
    store_put_record(brain->store, change, &record);
    /* A newer version replaces an older one that is still queued. */
    if (record.size_bytes > 0)
        (void)gossip_enqueue(brain->gossip, brain->now,
                             &(struct gossip_news){.class = GOSSIP_STATE,
                                                   .key = change->key_hash,
                                                   .origin = brain->node,
                                                   .high = summary.high,
                                                   .low = summary.low,
                                                   .may_hint = may_hint,
                                                   .message = {record.data, record.size_bytes}});
    buf_fini(&record);
}

bool is_workload(const struct store_object *object)
{
    const struct spec_kind_info *info =
        object != NULL && object->body.size_bytes > 0 ? spec_key_kind(object->key) : NULL;
    return info != NULL && spec_kind_is_workload(info) &&
           !spec_is_revision(object->key, object->body);
}

void records_mark_object(struct brain *brain, const char *key)
{
    if (brain->config.safe_mode)
        return;
    store_enter(brain->store, key);
    const struct store_object *object = store_object(brain->store, key);
    const struct store_object *quarantined = store_quarantined_object(brain->store, key);
    if (is_workload(object)) {
        control_object_changed(brain->control, object->uid, key, brain->now.boot_ms);
        services_workload_changed(brain->services, object->uid);
    }
    control_name_changed(brain->control, key, brain->now.boot_ms);
    services_object_changed(brain->services, key);
    if (quarantined == NULL)
        control_object_written(brain->control, brain->store, key, brain->takes_write, brain->now);
    store_leave(brain->store);
}

static void mark(struct brain *brain, const struct store_change *change)
{
    if (change->type == WIRE_MESSAGE_OBJECT) {
        records_mark_object(brain, change->key);
        if (quarantine_is_record(change->key))
            quarantine_apply(brain);
        if (brain->started && brain_ban_node(change->key) != 0)
            bans_apply(brain);
    } else if (change->type == WIRE_MESSAGE_NODE_STATUS && !brain->candidates_stale) {
        struct wire_node_status space;
        const struct wire_node_status *status =
            store_node_status_passing(brain->store, change->node_status->node, &space);
        if (status != NULL)
            swim_refresh_candidate(brain, status);
        else
            brain->candidates_stale = true;
    }
}

/* Returns true if a write lost to one with different content. Controllers on several nodes may
 * write identical objects at once. */
static bool loses_content(const struct store_change *change)
{
    struct bytes lost = {.data = NULL}, kept = {.data = NULL};
    if (change->loser == NULL)
        return false;
    lost = change->loser->body;
    if (change->object != NULL)
        kept = change->object->body;
    return lost.size_bytes != kept.size_bytes || lost.size_bytes == 0 ||
           memcmp(lost.data, kept.data, lost.size_bytes) != 0;
}

void record_changed(struct brain *brain, const struct store_change *change)
{
    persist(brain, change);
    if (change->spread && !brain->hushed)
        spread(brain, change);
    if (loses_content(change))
        effects_trace(brain->effects,
                      "ConflictLost: the write of %s by node %016llx lost to a concurrent one",
                      change->key, (unsigned long long)change->loser->version.node);
    /* An object also shows the writes that lost to it. */
    if (change->visible || change->loser != NULL)
        notify_change(brain, change);
    if (change->visible || change->spread)
        mark(brain, change);
}

/* ---- records from peers */

static void mark_slot(struct brain *brain, const struct wire_message *message)
{
    if (message->type == WIRE_MESSAGE_CLAIM) {
        control_claim_came(brain->control, &message->as.claim, brain->now.boot_ms);
        services_claims_changed(brain->services, message->as.claim.slot.workload_uid);
    } else if (message->type == WIRE_MESSAGE_DECLINE) {
        control_claims_changed(brain->control, message->as.decline.slot.workload_uid,
                               brain->now.boot_ms);
    }
}

void records_mark_holder(struct brain *brain, uint64_t node)
{
    control_holder_changed(brain->control, brain->store, node, brain->now.boot_ms);
    services_holder_changed(brain->services, brain->store, node);
}

void records_say_complete(struct brain *brain)
{
    records_mark_holder(brain, brain->node);
    brain->claims_complete = true;
    brain->claims_complete_boot_ms = BOOT_MS_NEVER;
    records_restate_status(brain);
}

/* Once a restarted node has announced all its assignments, those of its earlier generations are
 * stale. */
static void mark_before(struct brain *brain, const struct wire_message *message)
{
    const struct wire_node_status *status = &message->as.node_status;
    if (message->type == WIRE_MESSAGE_NODE_STATUS && status->claims_complete &&
        status->generation > 0 &&
        !store_claim_is_void(brain->store, status->node, status->generation - 1)) {
        records_mark_holder(brain, status->node);
        notify_claims_of(brain, status->node, status->generation - 1, true);
    }
}

/* A peer has a newer record of this node than this node does. Republishes the local state with a
 * higher sequence number. */
static void contradict(struct brain *brain, const struct wire_message *message)
{
    struct store_change change;
    if (message->type == WIRE_MESSAGE_NODE_STATUS)
        records_restate_status(brain);
    if (message->type != WIRE_MESSAGE_CLAIM)
        return;
    const struct wire_claim *held =
        store_claim(brain->store, brain->node, message->as.claim.pod_uid);
    struct wire_claim claim;
    if (held != NULL) {
        claim = *held;
        (void)store_write_claim(brain->store, brain->now, &claim, &change);
    } else {
        (void)store_release_foreign(brain->store, brain->now, &message->as.claim, &claim, &change);
    }
    record_changed(brain, &change);
}

/* Returns true if membership does not know the record's node or its generation. */
static bool comes_from_stranger(const struct brain *brain, const struct wire_message *message)
{
    struct member_view view;
    uint64_t node = 0, generation = 0;
    if (message->type == WIRE_MESSAGE_NODE_STATUS) {
        node = message->as.node_status.node;
        generation = message->as.node_status.generation;
    } else if (message->type == WIRE_MESSAGE_CLAIM) {
        node = message->as.claim.node;
    } else if (message->type == WIRE_MESSAGE_DECLINE) {
        node = message->as.decline.node;
    }
    return node != 0 &&
           (!member_find(brain->members, node, &view) || view.record->generation < generation);
}

uint64_t records_apply(struct brain *brain, const struct wire_message *message, struct buf *answer)
{
    struct store_change change;
    mark_before(brain, message);
    enum store_verdict verdict =
        store_apply(brain->store, brain->now, STORE_REMOTE, message, &change);
    if (change.answer && answer != NULL)
        store_put_record(brain->store, &change, answer);
    if (verdict == STORE_LIMIT || verdict == STORE_NONSENSE || verdict == STORE_AHEAD)
        brain->stats.messages_refused++;
    clocks_note(brain, &change, message);
    /* Do not gossip a bulk transfer onward. Other nodes get the rest through anti-entropy. */
    brain->hushed = brain->spread_left == 0;
    if (change.spread && brain->spread_left > 0)
        brain->spread_left--;
    record_changed(brain, &change);
    brain->hushed = false;
    brain->strangers_stale = brain->strangers_stale || comes_from_stranger(brain, message);
    if (change.visible || change.spread)
        mark_slot(brain, message);
    if (verdict == STORE_FOREIGN_OWN && brain->adoption_done)
        contradict(brain, message);
    bool holds = verdict == STORE_NEW || verdict == STORE_REPLACED || verdict == STORE_DUPLICATE;
    return holds ? change.key_hash : 0;
}
