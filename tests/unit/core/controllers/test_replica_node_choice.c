/* Tests which nodes keep replicas, and when a node gives up its volumes. Node 1 is under test. */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "controllers/volume_moves.h"
#include "model/validation/canonical.h"
#include "src/core/controllers/pods/lifecycle.h"
#include "src/core/controllers/state/local_pods.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/templates/templates.h"
#include "src/core/controllers/volumes/binding_changes.h"
#include "src/core/controllers/volumes/move_check.h"
#include "src/core/controllers/volumes/placement_constraints.h"
#include "src/core/controllers/volumes/replication/replication.h"
#include "tests/unit/core/controllers/world.h"

static struct world world;
static struct control_member members[3];
static struct control_view view;
static struct reconcile_context ctx;
static struct model_replication published;
static uint32_t requests_count;
static char written[512]; /* The value of the last request to a register. */

static bool write_object(void *context, const struct control_write *write)
{
    KUBE_LOCAL(volume_replication, record, write->body);
    if (model_key_kind(write->key) == &model_kind_volumereplication)
        ck_assert(model_replication_decode(record->spec, &published));
    return true;
}

static void write_register(void *context, const struct control_register_write *write)
{
    TEXT_FORMAT(written, "%.*s", (int)write->value.size_bytes, write->value.data);
    requests_count++;
}

static void setup(void)
{
    static struct control_output output = {.write_object = write_object,
                                           .write_register = write_register};
    world_init(&world, 2);
    for (size_t i = 0; i < 2; i++)
        members[i] = (struct control_member){.node = i + 1, .record = &world.nodes[i].record};
    view = (struct control_view){.store = world.nodes[0].store,
                                 .members = members,
                                 .members_count = 2,
                                 .may_heal = true,
                                 .is_synced = true,
                                 .now = {.boot_ms = 1000, .wall_ms = UINT64_C(1748736000000)}};
    output.effects = &world.nodes[0].effects;
    ctx = (struct reconcile_context){
        .control = world.nodes[0].control, .view = &view, .output = &output};
    published = (struct model_replication){.node = 0};
    requests_count = 0;
}

static void teardown(void)
{
    world_fini(&world);
}

/* Takes ownership of `spec`. Returns the object. */
static const struct store_object *put(const char *key, json_t *spec)
{
    static uint8_t count;
    size_t size_bytes = 0;
    json_t *json = json_pack("{s:{s:{s:s}}, s:o}", "metadata", "annotations", MODEL_VOLUME_REPLICAS,
                             "1", "spec", spec);
    char *body = model_dump_generated(json, &size_bytes);
    const struct store_request request = {.verb = STORE_APPLY,
                                          .key = key,
                                          .body = {(const uint8_t *)body, size_bytes},
                                          .new_uid = {7, ++count}};
    struct store_change change;
    struct error error = ERROR_INIT;
    ck_assert_msg(store_write(world.nodes[0].store, view.now, &request, &change, &error) == 0, "%s",
                  error.message);
    mem_free(body);
    json_decref(json);
    return change.object;
}

static struct tracked_volume *add_volume(const char *name, uint64_t group)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    TEXT_FORMAT(key, "persistentvolumeclaims/default/%s", name);
    struct tracked_volume *volume = tracked_ensure(ctx.control, key, put(key, json_object())->uid);
    struct model_binding *binding = &volume->claim.binding;
    binding->node = volume->sequence = 1;
    binding->leased = true;
    binding->lease_ms = LEASE_MS_MIN;
    volume->claim_state = CLAIM_BOUND;
    volume->plan = (struct model_replication){
        .node = 1, .group = group, .fails_over = true, .failover_ms = LEASE_MS_MIN};
    model_binding_volume_name(binding->claim_uid, binding->volume);
    ck_assert(model_binding_key(volume->claim.key, binding->claim_uid, key));
    (void)put(key, model_binding_encode(binding));
    return volume;
}

static size_t count_chosen(struct tracked_volume *volume)
{
    volume->tenure = TENURE_LEASED;
    volume->survey_boot_ms = published.node = 0;
    replica_nodes_reconcile(&ctx, volume);
    ck_assert_uint_eq(published.node, 1);
    volume->plan = published;
    return published.nodes_count;
}

START_TEST(a_tainted_node_keeps_its_replica_but_gets_no_new_one)
{
    struct wire_member *record = &world.nodes[1].record;
    struct wire_taint taint = {.name = bytes_of_string("dedicated"),
                               .effect = bytes_of_string("NoSchedule")};
    struct tracked_volume *volume = add_volume("data", 1);
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    ck_assert_uint_eq(count_chosen(volume), 1);
    record->taints = &taint;
    record->taints_count = _i == 0;
    record->unschedulable = _i == 1;
    ck_assert_uint_eq(count_chosen(volume), 0);
    ck_assert_ptr_nonnull(strstr(published.problem, "does not tolerate"));
    ck_assert(model_replica_key(volume->claim.key, volume->claim.binding.claim_uid, 2, key));
    (void)put(key, model_replica_encode(&(struct model_replica){.node = 2, .instant_wall_ms = 1}));
    ck_assert_uint_eq(count_chosen(volume), 1);
}
END_TEST

START_TEST(a_new_replica_goes_through_a_relay_only_if_it_must)
{
    struct wire_relayed_peer detour = {.node = 2 + (uint64_t)_i};
    struct wire_node_status status = {.detours = &detour, .detours_count = 1};
    struct store_change change;
    (void)store_write_node_status(world.nodes[0].store, view.now, &status, &change);
    members[0].has_detours = true;
    members[2] = (struct control_member){.node = 3, .record = members[1].record};
    view.members_count = 3;
    ck_assert_uint_eq(count_chosen(add_volume("data", 1)), 1);
    ck_assert_uint_ne(published.nodes[0], detour.node);
    view.members_count = 2;
    ck_assert_uint_eq(count_chosen(add_volume("more", 2)), 1);
}
END_TEST

static struct control_node find_absent_node(void *context, uint64_t node)
{
    return (struct control_node){.presence = *(const enum control_presence *)context};
}

/* `shoal node drain` waits for a listed node, unless the plan says that no node can keep a replica.
 */
START_TEST(a_node_that_is_down_stays_listed_until_it_is_removed)
{
    enum control_presence presence = CONTROL_NODE_UNREACHABLE;
    struct tracked_volume *volume = add_volume("data", 1);
    ck_assert_uint_eq(count_chosen(volume), 1);
    view.members_count = 1;
    view.find_node = find_absent_node;
    view.context = &presence;
    ck_assert_uint_eq(count_chosen(volume), 1);
    presence = _i == 0 ? CONTROL_NODE_REMOVED : CONTROL_NODE_FORGOTTEN;
    ck_assert_uint_eq(count_chosen(volume), 0);
    ck_assert_ptr_nonnull(strstr(published.problem, "only 0 of 1 replicas have a node"));
}
END_TEST

START_TEST(a_surplus_replica_from_before_an_adoption_is_kept)
{
    struct tracked_volume *volume = add_volume("data", 1);
    volume->claim.binding.node = volume->plan.node = 2;
    volume->claim.binding.epoch = volume->plan.epoch = 4;
    volume->claim.binding.adopted_epoch = _i == 0 ? 4 : 3;
    volume->replica = (struct local_replica){.exists = true, .epoch = 3, .unlisted_boot_ms = 1};
    volume->read_boot_ms = view.now.boot_ms = 60000;
    replica_reconcile(&ctx, volume, true);
    ck_assert_int_eq(volume->replica.task.verb, _i == 0 ? REPLICA_ORPHAN : REPLICA_DROP);
}
END_TEST

static void put_replica(const struct tracked_volume *volume, struct model_replica replica)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    ck_assert(
        model_replica_key(volume->claim.key, volume->claim.binding.claim_uid, replica.node, key));
    (void)put(key, model_replica_encode(&replica));
}

static struct control_node find_removed_node(void *context, uint64_t node)
{
    return (struct control_node){.presence = CONTROL_NODE_REMOVED, .is_declared_off = node != 4};
}

/* Nodes 2 and 3 were removed, but the administrator may have confirmed only one of them as off. */
START_TEST(a_confirmation_ends_no_lease_of_a_group_on_two_other_nodes)
{
    static const struct {
        uint64_t holders[2], confirmed;
    } examples[] = {{{2, 2}, 2}, {{1, 3}, 3}, {{2, 3}, 0}, {{4, 4}, 0}};
    struct volume_group group = {.count = 2};
    view.find_node = find_removed_node;
    for (size_t i = 0; i < ARRAY_LENGTH(examples); i++) {
        group.volumes[0].binding.node = examples[i].holders[0];
        group.volumes[1].binding.node = examples[i].holders[1];
        ck_assert_uint_eq(failover_confirmed_node(ctx.control, &view, &group),
                          examples[i].confirmed);
    }
}
END_TEST

/* Node 3 is down. The replica of node 1 looks oldest, but is complete in the second run. */
START_TEST(a_failover_prefers_a_complete_replica_and_names_a_newer_one)
{
    struct tracked_volume *volume = add_volume("data", 1);
    const struct model_replication plan = {
        .node = 4, .interval_ms = 1, .idle_id = 7, .nodes = {3}, .nodes_count = 1};
    struct failover_choice choice;
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    volume->claim.binding.node = 4;
    ck_assert(model_replication_key(volume->claim.key, volume->claim.binding.claim_uid, key));
    (void)put(key, model_replication_encode(&plan));
    for (uint64_t node = 1; node <= 3; node++)
        put_replica(volume, (struct model_replica){.node = node,
                                                   .instant_wall_ms = node,
                                                   .idle_id = node == 1 && _i == 1 ? 7 : 5});
    const struct volume_group group = {.volumes = {volume->claim}, .count = 1};
    failover_choose(ctx.control, &view, &group, 0, &choice);
    ck_assert_uint_eq(choice.node, _i == 0 ? 2 : 1);
    ck_assert_uint_eq(choice.newer_node, _i == 0 ? 3 : 0);
    failover_choose(ctx.control, &view, &group, 2, &choice);
    ck_assert_uint_eq(choice.node, 2);
    ck_assert_uint_eq(choice.newer_node, _i == 0 ? 3 : 1);
}
END_TEST

START_TEST(a_former_node_that_lost_nothing_gets_a_minute_to_become_the_replica)
{
    enum control_presence presence = CONTROL_NODE_UNREACHABLE;
    struct tracked_volume *volume = add_volume("data", 1);
    view.find_node = find_absent_node;
    view.context = &presence;
    volume->plan = (struct model_replication){.node = 3, .nodes = {1}, .nodes_count = 1};
    volume->replica.failover =
        (struct model_failover){.lost_ms = (uint64_t)_i, .promoted.source = 3};
    for (int i = 0; i < 2; i++) {
        ck_assert_uint_eq(count_chosen(volume), 1);
        ck_assert_uint_eq(published.nodes[0], _i == 0 ? 3 : 2);
    }
    view.now.boot_ms += 60000;
    (void)count_chosen(volume);
    ck_assert_uint_eq(published.nodes[0], 2);
}
END_TEST

static bool renews(struct tracked_volume *volume)
{
    uint32_t before_count = requests_count;
    volume->request = (struct binding_request){.number = 0};
    fencing_reconcile(&ctx, volume, false);
    return requests_count > before_count;
}

START_TEST(a_node_yields_the_rest_of_a_group_that_is_failing_over)
{
    struct tracked_volume *data = add_volume("data", 1), *log = add_volume("log", 1);
    struct tracked_volume *other = add_volume("other", 2);
    bool has_moved = _i == 1;
    ck_assert(renews(data) && renews(log));
    data->claim.binding.node = data->claim.binding.epoch = 2;
    data->claim.binding.moved_from = has_moved;
    ck_assert(!renews(data));
    view.now.boot_ms += LEASE_MS_MIN + 5000;
    ck_assert(renews(log) == has_moved && renews(other));
    view.now.boot_ms += LEASE_MS_MIN; /* The other node has not taken it. */
    ck_assert(!renews(data) && renews(log));
}
END_TEST

START_TEST(a_binding_is_not_confirmed_before_the_node_has_caught_up)
{
    struct tracked_volume *volume = add_volume("data", 1);
    volume->claim.binding.leased = false;
    volume->tenure = TENURE_NONE;
    view.is_synced = false;
    ck_assert(!renews(volume));
    view.is_synced = true;
    ck_assert(renews(volume));
}
END_TEST

/* Responds to the outstanding write, and reconciles the volume. */
static void respond(struct tracked_volume *volume, enum control_register_result result)
{
    ck_assert_uint_ne(volume->request.number, 0);
    replication_on_response(ctx.control,
                            &(struct control_register_response){.number = volume->request.number,
                                                                .kind = result,
                                                                .value = bytes_of_string(written),
                                                                .sequence = 2});
    view.now.boot_ms += 300;
    fencing_reconcile(&ctx, volume, binding_request_finish(&ctx, volume));
}

START_TEST(no_pod_starts_while_the_register_may_call_the_volume_idle)
{
    struct tracked_volume *volume = add_volume("data", 1);
    const struct store_object *pvc = store_object(view.store, volume->claim.key);
    volume->tracked_boot_ms = view.now.boot_ms;
    ck_assert(renews(volume));
    respond(volume, CONTROL_REGISTER_WRITTEN);
    ck_assert_ptr_nonnull(strstr(written, "\"idle\""));
    respond(volume, _i == 0 ? CONTROL_REGISTER_WRITTEN : CONTROL_REGISTER_UNDECIDED);
    view.may_heal = false; /* Stands in for the waiting pod: no new idle period begins. */
    ck_assert_ptr_nonnull(fencing_obstacle(&ctx, pvc));
    fencing_reconcile(&ctx, volume, false);
    if (_i == 1) { /* A read does not show that the undecided write will never happen. */
        respond(volume, CONTROL_REGISTER_CONFLICT);
        ck_assert_ptr_nonnull(fencing_obstacle(&ctx, pvc));
    }
    ck_assert_ptr_null(strstr(written, "\"idle\""));
    respond(volume, CONTROL_REGISTER_WRITTEN);
    ck_assert_ptr_null(fencing_obstacle(&ctx, pvc));
}
END_TEST

START_TEST(a_volume_that_returns_is_confirmed_again)
{
    struct tracked_volume *volume = add_volume("data", 1);
    ck_assert(renews(volume) && volume->tenure == TENURE_RESUMING);
    respond(volume, CONTROL_REGISTER_WRITTEN);
    ck_assert_int_eq(volume->tenure, TENURE_LEASED);
    volume->claim.binding.node = 2;
    ck_assert(!renews(volume) && volume->tenure == TENURE_LOST);
    tracked_validate(volume, 1, view.now.boot_ms);
    volume->claim.binding.node = 1;
    ck_assert(renews(volume) && volume->tenure == TENURE_RESUMING);
    tracked_validate(volume, 1, view.now.boot_ms);
}
END_TEST

START_TEST(a_lost_volume_cannot_be_held_without_a_confirmation)
{
    struct tracked_volume *volume = add_volume("data", 1);
    volume->tenure = TENURE_LOST;
    tenure_set(volume, TENURE_HELD);
}
END_TEST

static struct tracked_volume *add_idle_volume(void)
{
    struct tracked_volume *volume = add_volume("data", 1);
    ck_assert(renews(volume));
    respond(volume, CONTROL_REGISTER_WRITTEN);
    respond(volume, CONTROL_REGISTER_WRITTEN);
    ck_assert_uint_ne(volume->stored_idle_id, 0);
    return volume;
}

START_TEST(replaced_data_begins_another_idle_period)
{
    struct tracked_volume *volume = add_idle_volume();
    const uint32_t idle_id = volume->stored_idle_id;
    fencing_note_replaced(ctx.control, volume->claim.key);
    fencing_reconcile(&ctx, volume, false);
    ck_assert(volume->idle_id != 0 && volume->idle_id != idle_id);
    respond(volume, CONTROL_REGISTER_WRITTEN);
    ck_assert_uint_eq(volume->stored_idle_id, volume->idle_id);
}
END_TEST

START_TEST(a_volume_is_not_idle_while_a_finished_pod_has_a_running_sidecar)
{
    world_apply_pod(&world, 0, 1);
    world_kill(&world, 1);
    world_run(&world, 5000);
    struct control_pod *pod = pods_first(ctx.control);
    struct tracked_volume *volume = add_idle_volume();
    struct wire_container_status sidecar = {.name = bytes_of_string("sidecar"),
                                            .state = WIRE_CONTAINER_STATE_RUNNING};
    struct wire_assignment assignment = *store_assignment(view.store, 1, pod->uid);
    struct store_change change;
    buf_append(&pod->claim_keys, volume->claim.key, strlen(volume->claim.key) + 1);
    pod_set_state(pod, POD_FINISHED);
    pod->finished_boot_ms = view.now.boot_ms;
    assignment.containers = &sidecar;
    assignment.containers_count = 1;
    (void)store_write_assignment(world.nodes[0].store, view.now, &assignment, &change);
    fencing_reconcile(&ctx, volume, false);
    ck_assert_uint_eq(volume->idle_id, 0);
    if (_i == 0) {
        assignment = *store_assignment(view.store, 1, pod->uid);
        sidecar.state = WIRE_CONTAINER_STATE_TERMINATED;
        assignment.containers = &sidecar;
        (void)store_write_assignment(world.nodes[0].store, view.now, &assignment, &change);
    } else { /* The status is from before a reboot, so the runtime never updates it. */
        view.now.boot_ms += pod->grace_ms + 60000;
    }
    fencing_reconcile(&ctx, volume, false);
    ck_assert_uint_ne(volume->idle_id, 0);
}
END_TEST

/* Returns the message of the last Event since the previous call, or "". */
static const char *take_event(void)
{
    static char message[1024];
    struct effects *effects = ctx.output->effects;
    message[0] = '\0';
    for (size_t i = 0; i < effects->count; i++)
        if (effects->items[i].kind == EFFECT_OBJECT_EVENT)
            TEXT_COPY(message, effects->items[i].text.data);
    effects_clear(effects);
    return message;
}

/* The lease was last renewed at 100 s, and the maximum age is 15 s. */
static const struct loss_example {
    int64_t captured_boot_ms; /* 0 if the age is unknown. */
    uint32_t stored_idle_id, idle_id;
    const char *reason; /* NULL if the replica is promoted. */
} loss_examples[] = {
    {85000, 0, 0, NULL},
    {84999, 0, 0, "up to 16s old"},
    {-5000, 0, 7, "up to 105s old"},
    {0, 0, 0, "since its agent started"},
    {1000, 7, 7, NULL},
    {0, 7, 7, NULL},
    {99000, 7, 0, "after its pod stopped"},
    {99000, 7, 5, "after its pod stopped"},
};

START_TEST(a_failover_that_loses_too_much_is_withheld_with_one_event)
{
    const struct loss_example *example = &loss_examples[_i];
    struct tracked_volume *volume = add_volume("data", 1);
    volume->claim.binding.node = 2;
    volume->written_boot_ms = 100000;
    volume->stored_idle_id = example->stored_idle_id;
    volume->replica = (struct local_replica){.knows_age = example->captured_boot_ms != 0,
                                             .captured_boot_ms = example->captured_boot_ms,
                                             .source = {.node = 2},
                                             .idle_id = example->idle_id};
    const struct volume_group group = {
        .volumes = {volume->claim}, .count = 1, .failover_age_ms_max = 15000};
    ck_assert(failover_withhold(&ctx, &group) == (example->reason != NULL));
    const char *message = take_event();
    ck_assert((message[0] != '\0') == (example->reason != NULL));
    if (example->reason != NULL) {
        ck_assert_msg(strstr(message, example->reason) != NULL, "%s", message);
        ck_assert_ptr_nonnull(strstr(message, "`shoal volume failover data -n default`"));
    }
    (void)failover_withhold(&ctx, &group);
    ck_assert_str_eq(take_event(), "");
}
END_TEST

START_TEST(a_replica_of_replaced_data_is_withheld_until_it_is_refreshed)
{
    struct tracked_volume *volume = add_volume("data", 1);
    struct model_binding *binding = &volume->claim.binding;
    binding->node = 2;
    binding->epoch = 5;
    *(_i % 2 == 0 ? &binding->restored_epoch : &binding->adopted_epoch) = 5;
    volume->stored_idle_id = _i / 2 == 0 ? 0 : 7;
    volume->replica = (struct local_replica){.exists = true,
                                             .epoch = 4,
                                             .knows_age = true,
                                             .source = {.node = 2},
                                             .idle_id = volume->stored_idle_id};
    const struct volume_group group = {
        .volumes = {volume->claim}, .count = 1, .failover_age_ms_max = 15000};
    ck_assert(failover_withhold(&ctx, &group));
    ck_assert_ptr_nonnull(strstr(volume->withheld, "before its data was restored"));
    failover_announce(&ctx, volume); /* An administrator promotes it anyway. */
    ck_assert_ptr_nonnull(strstr(take_event(), "is undone"));
    volume->replica.epoch = 5;
    ck_assert(!failover_withhold(&ctx, &group));
}
END_TEST

/* After a restart, the age comes from the clock of the volume's node, which last renewed at 1000 s.
 */
static const struct outage_example {
    wall_ms_t instant_wall_ms;
    uint64_t waited_ms;
    bool is_complete;
    const char *reason; /* NULL if the replica is promoted. */
} outage_examples[] = {
    {990000, 59999, false, "gets 60s to return"},
    {990000, 59999, true, NULL},
    {990000, 60000, false, NULL},
    {984000, 60000, false, "up to 16s old"},
    {984000, 60000, true, NULL},
    {1000000 + LEASE_MS_MIN, 60000, false, "since its agent started"},
};

START_TEST(after_an_outage_a_failover_waits_for_the_delay_and_keeps_the_maximum_age)
{
    const struct outage_example *example = &outage_examples[_i];
    struct tracked_volume *volume = add_volume("data", 1);
    volume->claim.binding.node = 2;
    volume->renewed_wall_ms = 1000000;
    volume->stored_idle_id = example->is_complete;
    volume->replica = (struct local_replica){.instant_wall_ms = example->instant_wall_ms,
                                             .idle_id = example->is_complete,
                                             .outage_boot_ms = view.now.boot_ms};
    view.now.boot_ms += example->waited_ms;
    const struct volume_group group = {.volumes = {volume->claim},
                                       .count = 1,
                                       .failover_age_ms_max = 15000,
                                       .outage_delay_ms = 60000};
    ck_assert(failover_withhold(&ctx, &group) == (example->reason != NULL));
    if (example->reason != NULL)
        ck_assert_msg(strstr(volume->withheld, example->reason) != NULL, "%s", volume->withheld);
}
END_TEST

static struct control_node find_given_node(void *context, uint64_t node)
{
    return *(const struct control_node *)context;
}

/* The replica was captured at 100 s, the voters changed at 400 s, and the maximum age is 15 s. */
static const struct witness_example {
    wall_ms_t renewed_wall_ms;
    struct control_node node;
    bool is_withheld;
} witness_examples[] = {
    {110000, {.presence = CONTROL_NODE_UNREACHABLE, .since_boot_ms = 115000}, false},
    {110000, {.presence = CONTROL_NODE_REMOVED, .since_boot_ms = 115000}, false},
    /* The clock was set back, or the node could only extend its lease. */
    {110000, {.presence = CONTROL_NODE_UNREACHABLE, .since_boot_ms = 116000}, true},
    /* The node kept running behind a partition. */
    {116000, {.presence = CONTROL_NODE_UNREACHABLE, .since_boot_ms = 105000}, true},
    {0, {.presence = CONTROL_NODE_UNREACHABLE, .since_boot_ms = 105000}, true},
    {110000, {.presence = CONTROL_NODE_FORGOTTEN}, true},
};

START_TEST(a_change_of_the_voters_does_not_age_a_replica)
{
    struct witness_example example = witness_examples[_i];
    struct tracked_volume *volume = add_volume("data", 1);
    view.find_node = find_given_node;
    view.context = &example.node;
    view.now.boot_ms = 1000000;
    volume->claim.binding.node = 2;
    volume->written_boot_ms = 400000;
    volume->renewed_wall_ms = example.renewed_wall_ms;
    volume->replica = (struct local_replica){.exists = true,
                                             .knows_age = true,
                                             .captured_boot_ms = 100000,
                                             .instant_wall_ms = 100000,
                                             .source = {.node = 2}};
    const struct volume_group group = {
        .volumes = {volume->claim}, .count = 1, .failover_age_ms_max = 15000};
    ck_assert(failover_withhold(&ctx, &group) == example.is_withheld);
    /* The report relies on neither witness. */
    ck_assert_uint_ge(failover_measure(&ctx, volume, 11).lost_ms, 300000 + LEASE_MS_MIN);
}
END_TEST

/* Refreshes the replica from node 2, at revision 10 and epoch 3 of the binding. */
static void refresh_from_node_2(struct tracked_volume *volume)
{
    struct model_binding *binding = &volume->claim.binding;
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    binding->node = 2;
    binding->revision = 10;
    binding->epoch = 3;
    ck_assert(model_binding_key(volume->claim.key, binding->claim_uid, key));
    (void)put(key, model_binding_encode(binding));
    replica_start_task(&ctx, volume, REPLICA_REFRESH);
    struct replica_report report = {.number = volume->replica.task.number,
                                    .claim_key = volume->claim.key,
                                    .exists = true,
                                    .epoch = 3,
                                    .instant_wall_ms = view.now.wall_ms};
    memcpy(report.claim_uid, binding->claim_uid, sizeof(report.claim_uid));
    replica_take_report(ctx.control, &report);
    volume->written_boot_ms = (int64_t)view.now.boot_ms;
}

/* What the register turns out to hold after that refresh. */
static const struct source_example {
    uint64_t node, moved_from;
    uint32_t revision, epoch;
    bool promoting, is_withheld;
} source_examples[] = {
    {2, 0, 10, 3, false, false}, {2, 0, 14, 3, false, false}, /* Two moves were canceled. */
    {2, 3, 12, 3, false, false}, /* One was canceled, and an earlier one had completed. */
    {3, 0, 11, 11, true, false}, /* Node 3 failed before it could start a pod. */
    {3, 0, 12, 11, false, true}, /* A failover. */
    {4, 0, 13, 13, true, true},  /* A failover, and the start of another. */
    {2, 0, 14, 13, false, true}, /* A failover, and another one back. */
    {3, 2, 12, 3, false, true},  /* A move. */
    {2, 3, 13, 3, false, true},  /* The end of a move, and a move back. */
};

START_TEST(a_refresh_from_a_former_node_does_not_make_a_replica_recent)
{
    const struct source_example *example = &source_examples[_i];
    struct tracked_volume *volume = add_volume("data", 1);
    struct model_binding *binding = &volume->claim.binding;
    refresh_from_node_2(volume);
    binding->node = example->node;
    binding->moved_from = example->moved_from;
    binding->revision = example->revision;
    binding->epoch = example->epoch;
    binding->promoting = example->promoting;
    const struct volume_group group = {
        .volumes = {volume->claim}, .count = 1, .failover_age_ms_max = 15000};
    ck_assert(failover_withhold(&ctx, &group) == example->is_withheld);
    ck_assert((strstr(volume->withheld, "changed nodes") != NULL) == example->is_withheld);
    ck_assert((failover_measure(&ctx, volume, 20).lost_ms == MODEL_LOST_UNKNOWN) ==
              example->is_withheld);
}
END_TEST

/* The failover comes an hour after the refresh, and the clock of node 2 was a day ahead. */
START_TEST(the_reported_loss_ends_with_the_lease_and_ignores_a_wrong_clock)
{
    struct tracked_volume *volume = add_volume("data", 1);
    const wall_ms_t refreshed_wall_ms = view.now.wall_ms;
    refresh_from_node_2(volume);
    volume->replica.instant_wall_ms += 86400000;
    volume->claim.binding.leased = _i == 0;
    view.now.boot_ms += 3600000;
    view.now.wall_ms += 3600000;
    const struct model_failover failover = failover_measure(&ctx, volume, 11);
    const uint64_t lost_ms = _i == 0 ? LEASE_MS_MIN : 3600000;
    ck_assert_uint_ge(failover.lost_ms, lost_ms);
    ck_assert_uint_le(failover.lost_ms, lost_ms + lost_ms / 10);
    ck_assert_uint_eq(failover.since_wall_ms, refreshed_wall_ms);
}
END_TEST

START_TEST(a_stopping_agent_gives_up_the_lease_of_a_volume_in_use)
{
    struct tracked_volume *volume = add_volume("data", 1);
    view.may_heal = false; /* Stands in for a pod: no idle period begins. */
    volume->tracked_boot_ms = view.now.boot_ms;
    volume->claim.binding.moving_to = _i == 0 ? 0 : 2;
    ck_assert(renews(volume));
    respond(volume, CONTROL_REGISTER_WRITTEN);
    handover_begin(ctx.control);
    fencing_reconcile(&ctx, volume, false);
    ck_assert_ptr_null(strstr(written, "lease"));
    ck_assert(!control_volumes_are_released(ctx.control, view.store, view.now.boot_ms));
    respond(volume, CONTROL_REGISTER_WRITTEN);
    ck_assert(control_volumes_are_released(ctx.control, view.store, view.now.boot_ms));
    ck_assert_uint_eq(tracked_until(volume), BOOT_MS_NEVER);
}
END_TEST

/* Only a volume that this node may have leased delays an agent whose controllers have not run. */
START_TEST(a_stopping_agent_waits_for_the_first_reconciliation_of_a_leased_volume)
{
    struct tracked_volume *volume = add_volume("data", 1);
    struct model_binding *binding = &volume->claim.binding;
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    binding->node = _i == 1 ? 2 : 1;
    binding->leased = _i < 2;
    ck_assert(model_binding_key(volume->claim.key, binding->claim_uid, key));
    (void)put(key, model_binding_encode(binding));
    volume->plan.fails_over = _i == 3;
    volume->plan.interval_ms = 20000;
    ck_assert(model_replication_key(volume->claim.key, binding->claim_uid, key));
    (void)put(key, model_replication_encode(&volume->plan));
    handover_begin(ctx.control);
    ck_assert(control_volumes_are_released(ctx.control, view.store, view.now.boot_ms) ==
              (_i == 1 || _i == 2));
}
END_TEST

START_TEST(unanswered_extensions_end_with_the_lease)
{
    struct tracked_volume *volume = add_volume("data", 1);
    volume->until_boot_ms = LEASE_MS_MIN;
    volume->extension =
        (struct lease_extension){.ballot = {.counter = 5}, .sent_counter = 5, .ticket = 9};
    ctx.control->replication->requests_count++;
    control_on_lease_response(
        ctx.control,
        &(struct control_lease_response){.ticket = 9, .outcome = CONTROL_LEASE_UNDECIDED},
        LEASE_MS_MIN - 1 + (uint64_t)_i);
    ck_assert_uint_eq(volume->extension.ballot.counter, _i == 0 ? 5 : 0);
}
END_TEST

START_TEST(no_refresh_starts_while_the_driver_would_ask_a_former_node)
{
    struct tracked_volume *volume = add_volume("data", 1);
    refresh_from_node_2(volume);
    volume->claim.binding.node = 3; /* The VolumeBinding still names node 2. */
    replica_start_task(&ctx, volume, REPLICA_REFRESH);
    ck_assert_uint_eq(volume->replica.task.number, 0);
}
END_TEST

/* The VolumeReplication of node 3 may arrive before the VolumeBinding that names that node. */
START_TEST(only_the_node_that_is_idle_completes_a_replica)
{
    struct tracked_volume *volume = add_volume("data", 1);
    volume->plan.node = _i == 0 ? 2 : 3;
    volume->plan.idle_id = volume->stored_idle_id = 7;
    refresh_from_node_2(volume);
    volume->claim.binding.node = volume->plan.node;
    const struct volume_group group = {
        .volumes = {volume->claim}, .count = 1, .failover_age_ms_max = 15000};
    ck_assert(failover_withhold(&ctx, &group) == (_i == 1));
}
END_TEST

/* The report at startup has the digest of what was once received, which the disk may have lost. */
START_TEST(a_failover_publishes_only_a_digest_that_was_verified)
{
    struct tracked_volume *volume = add_volume("data", 1);
    if (_i == 1)
        replica_start_task(&ctx, volume, REPLICA_VERIFY);
    struct replica_report report = {.number = volume->replica.task.number,
                                    .claim_key = volume->claim.key,
                                    .volume = "",
                                    .exists = true,
                                    .data_digest = 7};
    memcpy(report.claim_uid, volume->claim.binding.claim_uid, 16);
    replica_take_report(ctx.control, &report);
    ck_assert_uint_eq(failover_measure(&ctx, volume, 2).promoted.digest, _i == 1 ? 7 : 0);
}
END_TEST

/* The administrator has said that node 2 is off, but a move may have completed since. */
START_TEST(a_volume_without_a_lease_is_taken_only_from_the_node_that_is_off)
{
    struct tracked_volume *volume = add_volume("data", 1);
    struct model_binding *binding = &volume->claim.binding;
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    binding->node = _i == 0 ? 2 : 3;
    binding->leased = false;
    ck_assert(model_binding_key(volume->claim.key, binding->claim_uid, key));
    (void)put(key, model_binding_encode(binding));
    volume->replica = (struct local_replica){.exists = true, .is_verified = true};
    volume->requested_until_boot_ms = BOOT_MS_NEVER;
    volume->off_node = 2;
    written[0] = '\0';
    ck_assert(failover_reconcile(&ctx, volume));
    ck_assert((strstr(written, "promoting") != NULL) == (_i == 0));
}
END_TEST

START_TEST(a_lease_that_was_seen_to_expire_long_ago_is_read_again)
{
    struct tracked_volume *volume = add_volume("data", 1);
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    volume->claim.binding.node = 2;
    ck_assert(model_binding_key(volume->claim.key, volume->claim.binding.claim_uid, key));
    (void)put(key, model_binding_encode(&volume->claim.binding));
    volume->replica = (struct local_replica){.exists = true, .is_verified = true};
    volume->requested_until_boot_ms = BOOT_MS_NEVER;
    view.now.boot_ms = volume->age_ms = 2 * LEASE_MS_MIN;
    view.now.boot_ms += _i == 0 ? 0 : LEASE_MS_MIN;
    ck_assert(failover_reconcile(&ctx, volume));
    ck_assert_uint_eq(requests_count, 1);
    ck_assert(volume->request.is_write == (_i == 0));
}
END_TEST

/* Lets the change's register request find `stored`. */
static void respond_to_change(struct binding_change *change, const struct model_binding *stored)
{
    json_auto_t *json = model_binding_encode(stored);
    MEM_AUTO char *text = model_dump_generated(json, &(size_t){0});
    replication_on_response(ctx.control,
                            &(struct control_register_response){.number = change->request.number,
                                                                .kind = CONTROL_REGISTER_CONFLICT,
                                                                .value = bytes_of_string(text),
                                                                .sequence = requests_count});
    control_change_bindings(ctx.control, &view, ctx.output, NULL);
}

/* The write conflicts with a renewal of the lease, or with the start of another move. */
START_TEST(a_cancellation_that_loses_its_write_spares_a_newer_move)
{
    const struct tracked_volume *volume = add_volume("data", 1);
    struct model_binding stored = volume->claim.binding;
    boot_ms_t due_boot_ms = 0;
    struct binding_change *change =
        binding_change_begin(ctx.control, volume->claim.key,
                             (struct volume_request){.verb = VOLUME_MOVE_CANCEL}, &due_boot_ms);
    control_change_bindings(ctx.control, &view, ctx.output, NULL);
    stored.moving_to = 2;
    stored.revision = 1;
    respond_to_change(change, &stored);
    ck_assert_int_eq(change->state, CHANGE_WRITING);
    stored.revision += 2 * (uint32_t)_i;
    respond_to_change(change, &stored);
    ck_assert_int_eq(change->state, _i == 0 ? CHANGE_WRITING : CHANGE_DONE);
}
END_TEST

static void fail_request(const struct binding_change *change, enum error_code code)
{
    replication_on_response(ctx.control,
                            &(struct control_register_response){.number = change->request.number,
                                                                .kind = CONTROL_REGISTER_UNDECIDED,
                                                                .code = code,
                                                                .message = "undecided"});
    control_change_bindings(ctx.control, &view, ctx.output, NULL);
}

static const struct volume_request writing_requests[] = {
    {.verb = VOLUME_ADOPT},
    {.verb = VOLUME_RECOVER, .node = 1, .revision = 5},
    {.verb = VOLUME_MOVE_BEGIN, .node = 2},
};

/* Returns a change whose first write has had an unknown outcome. */
static struct binding_change *begin_unknown_write(const struct tracked_volume *volume,
                                                  struct volume_request wanted)
{
    static boot_ms_t due_boot_ms;
    struct binding_change *change =
        binding_change_begin(ctx.control, volume->claim.key, wanted, &due_boot_ms);
    control_change_bindings(ctx.control, &view, ctx.output, NULL);
    respond_to_change(change, &volume->claim.binding);
    ck_assert_int_eq(change->state, CHANGE_WRITING);
    fail_request(change, ERROR_TIMEOUT);
    ck_assert_int_eq(change->state, CHANGE_READING);
    return change;
}

/* The first write can still take effect, so the client must not hear that nothing has changed. */
START_TEST(an_unknown_outcome_outlasts_a_retry_without_effect)
{
    const struct tracked_volume *volume = add_volume("data", 1);
    struct binding_change *change = begin_unknown_write(volume, writing_requests[_i]);
    respond_to_change(change, &volume->claim.binding);
    ck_assert_int_eq(change->state, CHANGE_WRITING);
    fail_request(change, ERROR_UNAVAILABLE);
    ck_assert_int_eq(change->state, CHANGE_DONE);
    ck_assert_int_eq(change->error.code, ERROR_TIMEOUT);
}
END_TEST

/* The end of the lease has the revision that the adoption would have had. */
START_TEST(an_adoption_does_not_mistake_another_write_for_its_own)
{
    const struct tracked_volume *volume = add_volume("data", 1);
    struct model_binding stored = volume->claim.binding;
    struct binding_change *change = begin_unknown_write(volume, writing_requests[0]);
    stored.leased = false;
    stored.revision++;
    respond_to_change(change, &stored);
    ck_assert_int_eq(change->error.code, ERROR_CONFLICT);
}
END_TEST

START_TEST(the_retries_of_a_write_are_bounded)
{
    const struct tracked_volume *volume = add_volume("data", 1);
    struct binding_change *change = begin_unknown_write(volume, writing_requests[0]);
    for (int i = 0; i < 10 && change->state != CHANGE_DONE; i++) {
        respond_to_change(change, &volume->claim.binding);
        fail_request(change, ERROR_TIMEOUT);
    }
    ck_assert_int_eq(change->state, CHANGE_DONE);
    ck_assert_int_ne(change->error.code, ERROR_NONE);
}
END_TEST

START_TEST(the_target_of_a_move_needs_a_free_device)
{
    static struct wire_device_count device = {.name = {(const uint8_t *)"example.com/gpu", 15},
                                              .count = 2};
    const struct wire_resources capacity = {.cpu_milli = 4000,
                                            .memory_bytes = (uint64_t)8 << 30,
                                            .pods = 50,
                                            .devices = &device,
                                            .devices_count = 1};
    struct place_reason reason;
    struct version version;
    world_restart(&world, 1, false, &capacity);
    world_apply(&world, 0,
                &(struct world_spec){
                    .replicas = _i == 0 ? 1 : 2, .image = 1, .devices = "example.com/gpu"});
    world_run(&world, 20000);
    const struct control_workload *workload = workloads_from(ctx.control, "");
    ck_assert(version_current(&view, workload, &version));
    const struct mounter mounter = {.workload = workload, .spec = version.spec};
    ck_assert_int_eq(mounter_fit(ctx.control, &view, &mounter, &members[1], &reason),
                     _i == 0 ? FIT_NOW : FIT_LATER);
    version_fini(&version);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/controllers/replica_node_choice");
    TCase *tcase = tcase_create("all");
    tcase_set_timeout(tcase, 60);
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_loop_test(tcase, a_tainted_node_keeps_its_replica_but_gets_no_new_one, 0, 2);
    tcase_add_loop_test(tcase, a_new_replica_goes_through_a_relay_only_if_it_must, 0, 2);
    tcase_add_loop_test(tcase, a_node_that_is_down_stays_listed_until_it_is_removed, 0, 2);
    tcase_add_test(tcase, a_confirmation_ends_no_lease_of_a_group_on_two_other_nodes);
    tcase_add_loop_test(tcase, a_failover_prefers_a_complete_replica_and_names_a_newer_one, 0, 2);
    tcase_add_loop_test(tcase, a_former_node_that_lost_nothing_gets_a_minute_to_become_the_replica,
                        0, 2);
    tcase_add_loop_test(tcase, a_surplus_replica_from_before_an_adoption_is_kept, 0, 2);
    tcase_add_loop_test(tcase, a_node_yields_the_rest_of_a_group_that_is_failing_over, 0, 2);
    tcase_add_test(tcase, a_binding_is_not_confirmed_before_the_node_has_caught_up);
    tcase_add_loop_test(tcase, no_pod_starts_while_the_register_may_call_the_volume_idle, 0, 2);
    tcase_add_test(tcase, a_volume_that_returns_is_confirmed_again);
    tcase_add_test_raise_signal(tcase, a_lost_volume_cannot_be_held_without_a_confirmation,
                                SIGABRT);
    tcase_add_test(tcase, replaced_data_begins_another_idle_period);
    tcase_add_loop_test(tcase, a_volume_is_not_idle_while_a_finished_pod_has_a_running_sidecar, 0,
                        2);
    tcase_add_loop_test(tcase, a_failover_that_loses_too_much_is_withheld_with_one_event, 0,
                        ARRAY_LENGTH(loss_examples));
    tcase_add_loop_test(tcase, a_replica_of_replaced_data_is_withheld_until_it_is_refreshed, 0, 4);
    tcase_add_loop_test(tcase, a_refresh_from_a_former_node_does_not_make_a_replica_recent, 0,
                        ARRAY_LENGTH(source_examples));
    tcase_add_loop_test(tcase,
                        after_an_outage_a_failover_waits_for_the_delay_and_keeps_the_maximum_age, 0,
                        ARRAY_LENGTH(outage_examples));
    tcase_add_loop_test(tcase, the_reported_loss_ends_with_the_lease_and_ignores_a_wrong_clock, 0,
                        2);
    tcase_add_loop_test(tcase, a_stopping_agent_gives_up_the_lease_of_a_volume_in_use, 0, 2);
    tcase_add_loop_test(
        tcase, a_stopping_agent_waits_for_the_first_reconciliation_of_a_leased_volume, 0, 4);
    tcase_add_loop_test(tcase, unanswered_extensions_end_with_the_lease, 0, 2);
    tcase_add_loop_test(tcase, a_change_of_the_voters_does_not_age_a_replica, 0,
                        ARRAY_LENGTH(witness_examples));
    tcase_add_test(tcase, no_refresh_starts_while_the_driver_would_ask_a_former_node);
    tcase_add_loop_test(tcase, only_the_node_that_is_idle_completes_a_replica, 0, 2);
    tcase_add_loop_test(tcase, a_failover_publishes_only_a_digest_that_was_verified, 0, 2);
    tcase_add_loop_test(tcase, a_volume_without_a_lease_is_taken_only_from_the_node_that_is_off, 0,
                        2);
    tcase_add_loop_test(tcase, a_cancellation_that_loses_its_write_spares_a_newer_move, 0, 2);
    tcase_add_loop_test(tcase, an_unknown_outcome_outlasts_a_retry_without_effect, 0,
                        ARRAY_LENGTH(writing_requests));
    tcase_add_test(tcase, an_adoption_does_not_mistake_another_write_for_its_own);
    tcase_add_test(tcase, the_retries_of_a_write_are_bounded);
    tcase_add_loop_test(tcase, the_target_of_a_move_needs_a_free_device, 0, 2);
    tcase_add_loop_test(tcase, a_lease_that_was_seen_to_expire_long_ago_is_read_again, 0, 2);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
