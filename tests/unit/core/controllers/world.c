#include "tests/unit/core/controllers/world.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/memory.h"
#include "base/text.h"
#include "controllers/pod_use.h"
#include "model/load.h"
#include "model/object/owner.h"
#include "src/core/controllers/state/workloads.h"
#include "store/loops.h"

#define WALL_0   UINT64_C(1748736000000)
#define BOOT_0   UINT64_C(1000)
#define CPU_NODE 4000
#define WAIT_MS  2000

static const char workload_key[] = "deployments.apps/default/w";
static const char pod_key[] = "pods/default/p";
static const char statefulset_key[] = "statefulsets.apps/default/s";
static const char daemonset_key[] = "daemonsets.apps/default/d";

static struct instant instant_of(const struct world *world)
{
    return (struct instant){.boot_ms = BOOT_0 + world->now_ms, .wall_ms = WALL_0 + world->now_ms};
}

static struct bytes bytes_of(const char *text)
{
    return (struct bytes){(const uint8_t *)text, strlen(text)};
}

/* ---- disk: a commit completes after WORLD_DISK_MS, unless the disk is stuck */

static uint64_t write_to_disk(const struct world *world, struct world_node *node)
{
    if (node->written == node->persisted) {
        node->disk_moved_ms = world->now_ms;
        node->disk_due_ms = world->now_ms + WORLD_DISK_MS;
    }
    return ++node->written;
}

static void run_disk(struct world *world, size_t index)
{
    struct world_node *node = &world->nodes[index];
    if (node->written == node->persisted || world->disk_stuck[index] ||
        node->disk_due_ms > world->now_ms)
        return;
    node->persisted = node->written;
    control_persisted(node->control, node->persisted, instant_of(world).boot_ms);
}

static boot_ms_t disk_late_boot_ms(const struct world_node *node)
{
    if (node->written == node->persisted)
        return BOOT_MS_NEVER;
    return BOOT_0 + node->disk_moved_ms + WORLD_DISK_LATE_MS;
}

/* ---- callbacks that the core would provide to the controller */

struct port {
    struct world *world;
    struct world_node *node;
};

static void spread(struct port *port, const struct store_change *change)
{
    struct buf payload = BUF_INIT;
    for (size_t i = 0; i < change->persists_count; i++)
        port->world->assignments_erased += change->persists[i].table == EFFECT_TABLE_ASSIGNMENT &&
                                           change->persists[i].payload.size_bytes == 0;
    store_put_record(port->node->store, change, &payload);
    for (size_t i = 0; i < port->world->nodes_count && payload.size_bytes > 0; i++) {
        struct world *world = port->world;
        if (&world->nodes[i] == port->node)
            continue;
        MEM_GROW(world->packets, world->packets_count, world->packets_capacity);
        struct world_packet *packet = &world->packets[world->packets_count++];
        *packet = (struct world_packet){.due_ms = world->now_ms + 1, .to = i};
        buf_append(&packet->payload, payload.data, payload.size_bytes);
    }
    buf_fini(&payload);
}

/* Reconciles the workload that owns a record. Returns false for other objects. */
static bool wake_owner(struct world_node *node, const char *key, struct bytes body,
                       boot_ms_t now_boot_ms)
{
    struct model_owner owners[MODEL_OWNERS_MAX];
    if (model_key_kind(key) != &model_kind_jobprogress || model_owners_of(body, owners) == 0)
        return false;
    control_assignments_changed(node->control, owners[0].uid, now_boot_ms);
    return true;
}

/* Stores the records of workloads. Discards other writes, which no test on this fixture inspects.
 */
static bool write_record(void *context, const struct control_write *write)
{
    struct port *port = context;
    struct store_request request = {.verb = STORE_APPLY, .key = write->key, .body = write->body};
    struct store_change change;
    struct error error = ERROR_INIT;
    if (!wake_owner(port->node, write->key, write->body, instant_of(port->world).boot_ms))
        return true;
    memcpy(request.new_uid, write->uid, sizeof(request.new_uid));
    ck_assert_int_eq(
        store_write(port->node->store, instant_of(port->world), &request, &change, &error), 0);
    spread(port, &change);
    return true;
}

static uint64_t publish_assignment(void *context, struct wire_assignment *assignment,
                                   const uint64_t *tell_first, size_t tell_first_count)
{
    struct port *port = context;
    struct store_change change;
    uint8_t uid[16];
    memcpy(uid, assignment->slot.workload_uid, sizeof(uid));
    (void)store_write_assignment(port->node->store, instant_of(port->world), assignment, &change);
    spread(port, &change);
    control_assignments_changed(port->node->control, uid, instant_of(port->world).boot_ms);
    return write_to_disk(port->world, port->node);
}

static void keep_past(void *context, const struct wire_slot *slot,
                      const struct wire_assignment *past)
{
    struct port *port = context;
    ck_assert_uint_lt(slot->ordinal, WORLD_HISTORIES_MAX);
    struct buf *kept = &port->node->histories[slot->ordinal];
    buf_fini(kept);
    *kept = BUF_INIT;
    if (past != NULL)
        wire_assignment_encode(past, kept);
}

/* This fixture forgets a node when it dies, so no pod waits for it. */
static void await_assignment(void *context, uint64_t node, const uint8_t pod_uid[static 16],
                             bool awaited)
{
    const struct port *port = context;
    (void)store_await_assignment(port->node->store, node, pod_uid, awaited);
}

static void presume(void *context, const uint8_t workload_uid[static 16],
                    const struct store_assignment_brief *pod, enum store_presumption presumption)
{
    const struct port *port = context;
    store_presume(port->node->store, pod, presumption);
}

static void publish_decline(void *context, struct wire_decline *decline)
{
    struct port *port = context;
    struct store_change change;
    (void)store_write_decline(port->node->store, instant_of(port->world), decline, &change);
    spread(port, &change);
}

static void publish_status(void *context)
{
    struct port *port = context;
    struct store_change change;
    struct place_report space;
    const char *pressure = port->world->pressure[port->node - port->world->nodes];
    struct wire_node_status status = {.assignments_complete = true,
                                      .pressure = bytes_of(pressure != NULL ? pressure : "")};
    place_allocator_report(control_allocator(port->node->control), &space, &status);
    (void)store_write_node_status(port->node->store, instant_of(port->world), &status, &change);
    spread(port, &change);
}

static void send_offers(void *context, uint64_t node, const char *key,
                        const struct wire_offer *offers, size_t offers_count, bool again)
{
    struct port *port = context;
    struct world *world = port->world;
    MEM_GROW(world->packets, world->packets_count, world->packets_capacity);
    struct world_packet *packet = &world->packets[world->packets_count++];
    *packet = (struct world_packet){.due_ms = world->now_ms + 1, .to = (size_t)node - 1};
    store_put_current(port->node->store, key, &packet->payload);
    for (size_t i = 0; i < offers_count; i++)
        wire_put_offer(&packet->payload, &offers[i]);
}

static void ask_lease(void *context, const struct control_lease_request *request)
{
    const struct port *port = context;
    voters_ask(port->world, port->node->control, instant_of(port->world).boot_ms, request);
}

static void withdraw(void *context, const uint8_t pod_uid[static 16], boot_ms_t until_boot_ms)
{
    const struct port *port = context;
    if (!port->world->nobody_confirms)
        control_withdrawn(port->node->control, pod_uid, instant_of(port->world).boot_ms);
}

static struct control_output output_of(struct port *port)
{
    return (struct control_output){
        .context = port,
        .effects = &port->node->effects,
        .publish_assignment = publish_assignment,
        .write_object = write_record,
        .persist_history = keep_past,
        .await_assignment = await_assignment,
        .presume = presume,
        .publish_decline = publish_decline,
        .request_lease = ask_lease,
        .withdraw = withdraw,
        .publish_status = publish_status,
        .send_offers = send_offers,
    };
}

static bool has_clients(void *context, const struct wire_assignment *assignment)
{
    const struct world *world = context;
    return world->has_clients;
}

static struct control_view view_of(const struct world *world, struct world_node *node)
{
    node->members_count = 0;
    for (size_t i = 0; i < world->nodes_count; i++) {
        const struct world_node *other = &world->nodes[i];
        if (!other->on)
            continue;
        struct control_member *member = &node->members[node->members_count++];
        *member = (struct control_member){.node = other->id, .record = &other->record};
        const struct wire_node_status *status = store_node_status(node->store, other->id);
        if (status != NULL)
            member->allocated = status->allocated;
        member->allocated.devices_count = 0;
    }
    struct instant now = instant_of(world);
    now.wall_ms -= node->behind_ms;
    return (struct control_view){.now = now,
                                 .store = node->store,
                                 .members = node->members,
                                 .members_count = node->members_count,
                                 .disk_late_boot_ms = disk_late_boot_ms(node),
                                 .pressure = world->pressure[node - world->nodes],
                                 .may_heal = true,
                                 .congestion = world->congestion,
                                 .has_backlog = world->has_backlog[node - world->nodes],
                                 .has_no_execute_taints = world->has_no_execute_taints,
                                 .has_clients = has_clients,
                                 .context = (void *)(uintptr_t)world};
}

struct control_view world_view(struct world *world, size_t at)
{
    return view_of(world, &world->nodes[at]);
}

/* ---- lifecycle */

static void node_start(struct world_node *node, const struct wire_resources *capacity)
{
    node->generation++;
    node->on = true;
    node->written = node->persisted = 0;
    node->record = (struct wire_member){.node = node->id,
                                        .generation = node->generation,
                                        .name = bytes_of("n"),
                                        .capacity = *capacity};
    const struct store_config store = {.node = node->id, .generation = node->generation};
    const struct control_config control = {
        .node = node->id, .generation = node->generation, .seed = node->id, .capacity = *capacity};
    node->store = store_new(&store);
    node->control = control_new(&control);
    effects_init(&node->effects);
}

static void node_stop(struct world_node *node)
{
    node->on = false;
    control_free(node->control);
    store_free(node->store);
    effects_fini(&node->effects);
    node->control = NULL;
    node->store = NULL;
}

void world_init(struct world *world, size_t count)
{
    const struct wire_resources capacity = {
        .cpu_milli = CPU_NODE, .memory_bytes = (uint64_t)8 << 30, .pods = 50};
    ck_assert_uint_le(count, WORLD_NODES_MAX);
    *world = (struct world){
        .nodes_count = count, .grace_ms = WORLD_GRACE_MS, .workload_key = workload_key};
    for (size_t i = 0; i < count; i++) {
        world->nodes[i].id = i + 1;
        node_start(&world->nodes[i], &capacity);
    }
}

static void pod_clear(struct world_pod *pod)
{
    buf_fini(&pod->tag);
    *pod = (struct world_pod){.there = false};
}

void world_fini(struct world *world)
{
    for (size_t i = 0; i < world->nodes_count; i++) {
        if (world->nodes[i].on)
            node_stop(&world->nodes[i]);
        for (size_t j = 0; j < WORLD_PODS_MAX; j++)
            pod_clear(&world->nodes[i].pods[j]);
        for (size_t j = 0; j < WORLD_HISTORIES_MAX; j++)
            buf_fini(&world->nodes[i].histories[j]);
    }
    for (size_t i = 0; i < world->packets_count; i++)
        buf_fini(&world->packets[i].payload);
    mem_free(world->packets);
}

void world_kill(struct world *world, size_t index)
{
    struct world_node *dead = &world->nodes[index];
    uint64_t generation = dead->generation;
    node_stop(dead);
    for (size_t i = 0; i < world->nodes_count; i++) {
        if (!world->nodes[i].on)
            continue;
        store_set_node_stale(world->nodes[i].store, dead->id, generation);
        control_node_changed(world->nodes[i].control, world->nodes[i].store, dead->id,
                             instant_of(world).boot_ms);
        control_members_changed(world->nodes[i].control, instant_of(world).boot_ms);
    }
}

static bool copy_version(void *context, const struct store_object *object)
{
    struct world_node *node = context;
    struct store_change change;
    struct wire_object copy = {.key = bytes_of(object->key),
                               .version = object->version,
                               .generation = object->generation,
                               .created_wall_ms = object->created_wall_ms,
                               .body = object->body};
    memcpy(copy.uid, object->uid, sizeof(copy.uid));
    (void)store_put_object(node->store, (struct instant){.boot_ms = BOOT_0, .wall_ms = WALL_0},
                           &copy, STORE_DISK, &change);
    return true;
}

static void copy_assignment(struct world_node *node, const struct wire_assignment *assignment)
{
    struct store_change change;
    if (assignment->node != node->id)
        (void)store_put_assignment(node->store,
                                   (struct instant){.boot_ms = BOOT_0, .wall_ms = WALL_0},
                                   assignment, STORE_REMOTE, &change);
}

static void remember_pasts(struct world_node *node, const struct control_view *view,
                           const struct control_output *output)
{
    for (size_t i = 0; i < WORLD_HISTORIES_MAX; i++) {
        const struct bytes encoded = {node->histories[i].data, node->histories[i].size_bytes};
        struct wire_arena arena;
        struct wire_assignment past;
        wire_arena_init(&arena, 1 << 20);
        if (encoded.size_bytes > 0) {
            ck_assert_int_eq(wire_assignment_decode(encoded, &arena, &past), WIRE_OK);
            control_restore_history(node->control, view, &past, output);
        }
        wire_arena_fini(&arena);
    }
}

static void copy_statuses(const struct world *world, const struct world_node *peer,
                          struct world_node *node)
{
    struct store_change change;
    for (size_t i = 0; i < world->nodes_count; i++) {
        const struct wire_node_status *status = store_node_status(peer->store, world->nodes[i].id);
        if (status != NULL && &world->nodes[i] != node)
            (void)store_put_node_status(node->store, instant_of(world), status, STORE_REMOTE,
                                        &change);
    }
}

/* A restarted node gets its objects from a peer and keeps its own assignments. It is synchronized
 * with that peer before it acts. */
void world_restart(struct world *world, size_t index, bool adopt,
                   const struct wire_resources *capacity)
{
    struct world_node *node = &world->nodes[index];
    struct world_node *peer = &world->nodes[index == 0 ? 1 : 0];
    struct buf *assignments = NULL;
    size_t count = 0;
    size_t disk_capacity = 0;
    struct wire_resources own = node->record.capacity;
    STORE_NODE_ASSIGNMENTS_FOREACH (each, peer->store, node->id) {
        MEM_GROW(assignments, count, disk_capacity);
        assignments[count] = BUF_INIT;
        wire_assignment_encode(each, &assignments[count++]);
    }
    if (node->on)
        node_stop(node);
    node_start(node, capacity != NULL ? capacity : &own);
    STORE_OBJECTS_FOREACH (object, peer->store, "")
        copy_version(node, object);
    store_each_version(peer->store, world->workload_key, copy_version, node);
    STORE_ASSIGNMENTS_FOREACH (other, peer->store)
        copy_assignment(node, other);
    copy_statuses(world, peer, node);
    for (size_t i = 0; i < world->nodes_count; i++)
        if (world->nodes[i].on)
            store_set_node_stale(world->nodes[i].store, node->id, 0);
    struct port port = {.world = world, .node = node};
    struct control_output output = output_of(&port);
    struct control_view view = view_of(world, node);
    control_object_changed(node->control, world->workload_uid, world->workload_key,
                           view.now.boot_ms);
    remember_pasts(node, &view, &output);
    for (size_t i = 0; i < count; i++) {
        struct wire_arena arena;
        struct wire_assignment assignment;
        wire_arena_init(&arena, 1 << 20);
        struct bytes encoded = {assignments[i].data, assignments[i].size_bytes};
        ck_assert_int_eq(wire_assignment_decode(encoded, &arena, &assignment), WIRE_OK);
        if (adopt)
            control_adopt(node->control, &view, &assignment, &assignment, &assignment, &output);
        else
            control_resume(node->control, &view, &assignment, WAIT_MS, &output);
        wire_arena_fini(&arena);
        buf_fini(&assignments[i]);
    }
    mem_free(assignments);
    for (size_t i = 0; i < WORLD_PODS_MAX && !adopt; i++)
        pod_clear(&node->pods[i]);
    for (size_t i = 0; i < world->nodes_count; i++)
        if (world->nodes[i].on)
            control_members_changed(world->nodes[i].control, view.now.boot_ms);
}

/* ---- users */

static void write_body(const char *name, const struct world_spec *spec, struct buf *text)
{
    buf_printf(text,
               "{\"apiVersion\":\"apps/v1\",\"kind\":\"Deployment\",\"metadata\":{\"name\":\"%s\","
               "\"annotations\":{%s}},\"spec\":{\"replicas\":%u,\"paused\":%s,\"selector\":{"
               "\"matchLabels\":{\"app\":\"w\"}},",
               name, spec->annotation != NULL ? spec->annotation : "", spec->replicas,
               spec->paused ? "true" : "false");
    if (spec->strategy != NULL)
        buf_printf(text, "\"strategy\":%s,", spec->strategy);
    buf_printf(text,
               "\"template\":{\"metadata\":{\"labels\":{\"app\":\"w\",\"own\":\"%s\"}},"
               "\"spec\":{%s\"containers\":[{\"name\":\"c\",\"image\":\"i:%d\",%s\"resources\":{"
               "\"requests\":{\"cpu\":\"%s\"",
               name, spec->pod != NULL ? spec->pod : "", spec->image,
               spec->has_host_port ? "\"ports\":[{\"containerPort\":9,\"hostPort\":9}]," : "",
               spec->cpu != NULL ? spec->cpu : "100m");
    if (spec->devices != NULL)
        buf_printf(text, ",\"%s\":1},\"limits\":{\"%s\":1", spec->devices, spec->devices);
    buf_append_text(text, "}}}]}}}}");
}

/* Writes an object, using `new_uid` if it does not exist yet. Stores its UID in `ret_uid`. */
static void write_object(struct world *world, size_t at, const char *key, uint32_t new_uid,
                         const struct buf *text, uint8_t ret_uid[static 16])
{
    struct model_objects objects;
    struct model_issues issues;
    struct world_node *node = &world->nodes[at];
    ck_assert_int_eq(model_load(buf_text(text), text->size_bytes, NULL, NULL, &objects, &issues),
                     0);
    struct store_request request = {
        .verb = STORE_APPLY,
        .key = key,
        .body = {(const uint8_t *)objects.items[0].canonical, objects.items[0].size_bytes},
        .spec_changed = true,
        .new_uid = {7, (uint8_t)new_uid, (uint8_t)(new_uid >> 8)},
    };
    struct store_change change;
    struct error error = ERROR_INIT;
    struct port port = {.world = world, .node = node};
    ck_assert_msg(store_write(node->store, instant_of(world), &request, &change, &error) == 0, "%s",
                  error.message);
    memcpy(ret_uid, change.object->uid, 16);
    spread(&port, &change);
    control_object_changed(node->control, ret_uid, key, instant_of(world).boot_ms);
    control_submitted(node->control, ret_uid, instant_of(world).boot_ms);
    model_objects_fini(&objects);
    model_issues_fini(&issues);
}

static void apply(struct world *world, size_t at, const char *key, uint32_t new_uid,
                  const struct world_spec *spec, uint8_t ret_uid[static 16])
{
    struct buf text = BUF_INIT;
    write_body(strrchr(key, '/') + 1, spec, &text);
    write_object(world, at, key, new_uid, &text, ret_uid);
    buf_fini(&text);
}

void world_apply_text(struct world *world, const char *key, uint32_t number, const char *manifest)
{
    buf_auto_t text = BUF_INIT;
    uint8_t uid[16];
    buf_append_text(&text, manifest);
    write_object(world, 0, key, number, &text, uid);
}

void world_apply_pod(struct world *world, size_t at, int image)
{
    struct buf text = BUF_INIT;
    uint8_t uid[16];
    buf_printf(&text,
               "{\"apiVersion\":\"v1\",\"kind\":\"Pod\",\"metadata\":{\"name\":\"p\"},"
               "\"spec\":{\"containers\":[{\"name\":\"c\",\"image\":\"i:%d\"}]}}",
               image);
    write_object(world, at, pod_key, (uint32_t)image, &text, uid);
    buf_fini(&text);
}

void world_apply_quota(struct world *world, size_t at, uint32_t pods)
{
    struct buf text = BUF_INIT;
    uint8_t uid[16];
    buf_printf(&text,
               "{\"apiVersion\":\"v1\",\"kind\":\"ResourceQuota\",\"metadata\":{\"name\":\"q\"},"
               "\"spec\":{\"hard\":{\"pods\":\"%u\"}}}",
               pods);
    write_object(world, at, "resourcequotas/default/q", 96, &text, uid);
    buf_fini(&text);
}

void world_apply_daemonset(struct world *world, size_t at, int image, const char *pod_spec,
                           const char *strategy)
{
    struct buf text = BUF_INIT;
    buf_printf(&text,
               "{\"apiVersion\":\"apps/v1\",\"kind\":\"DaemonSet\",\"metadata\":{\"name\":\"d\"},"
               "\"spec\":{\"updateStrategy\":%s,\"selector\":{\"matchLabels\":{\"app\":\"d\"}},"
               "\"template\":{"
               "\"metadata\":{\"labels\":{\"app\":\"d\"}},\"spec\":{%s\"containers\":[{"
               "\"name\":\"c\",\"image\":\"i:%d\"}]}}}}",
               strategy != NULL ? strategy : "{}", pod_spec, image);
    world->workload_key = daemonset_key;
    write_object(world, at, daemonset_key, 99, &text, world->workload_uid);
    buf_fini(&text);
}

void world_apply_statefulset(struct world *world, size_t at, int image, uint32_t replicas,
                             const char *members)
{
    struct buf text = BUF_INIT;
    buf_printf(&text,
               "{\"apiVersion\":\"apps/v1\",\"kind\":\"StatefulSet\",\"metadata\":{\"name\":\"s\"},"
               "\"spec\":{\"replicas\":%u,%s\"selector\":{\"matchLabels\":{\"app\":\"s\"}},"
               "\"template\":{\"metadata\":{\"labels\":{\"app\":\"s\"}},\"spec\":{\"containers\":[{"
               "\"name\":\"c\",\"image\":\"i:%d\"}]}}}}",
               replicas, members, image);
    world->workload_key = statefulset_key;
    write_object(world, at, statefulset_key, 98, &text, world->workload_uid);
    buf_fini(&text);
}

void world_apply_gang(struct world *world, size_t at, int image, uint32_t size, const char *members)
{
    struct buf text = BUF_INIT;
    buf_printf(&text,
               "{apiVersion: batch/v1, kind: Job, metadata: {name: g, annotations: "
               "{shoal.dev/gang: 'true'}}, spec: {%s completions: %u, parallelism: %u, "
               "completionMode: Indexed, template: {spec: {restartPolicy: Never, containers: "
               "[{name: c, image: 'i:%d', resources: {requests: {cpu: 2}}}]}}}}",
               members, size, size, image);
    world->workload_key = "jobs.batch/default/g";
    write_object(world, at, world->workload_key, 97, &text, world->workload_uid);
    buf_fini(&text);
}

void world_apply(struct world *world, size_t at, const struct world_spec *spec)
{
    apply(world, at, workload_key, 0, spec, world->workload_uid);
}

void world_apply_other(struct world *world, size_t at, uint32_t number,
                       const struct world_spec *spec)
{
    char key[64];
    uint8_t uid[16];
    TEXT_FORMAT(key, "%s-%u", workload_key, number);
    apply(world, at, key, number, spec, uid);
}

void world_crowd(struct world *world, size_t at, uint32_t count, uint32_t replicas)
{
    const struct world_spec spec = {
        .image = (int)world->now_ms, .cpu = "100", .replicas = replicas};
    for (uint32_t i = 1; i <= count; i++) {
        char key[64];
        uint8_t uid[16];
        TEXT_FORMAT(key, "deployments.apps/default/crowd-%u", i);
        apply(world, at, key, i, &spec, uid);
    }
}

const struct control_workload *world_crowd_workload(const struct world *world, size_t at,
                                                    uint32_t number)
{
    const uint8_t uid[16] = {7, (uint8_t)number, (uint8_t)(number >> 8)};
    return workload_find(world->nodes[at].control, uid);
}

static void delete_object(struct world *world, size_t at, const char *key)
{
    struct world_node *node = &world->nodes[at];
    struct store_request request = {.verb = STORE_DELETE, .key = key};
    struct store_change change;
    struct error error = ERROR_INIT;
    struct port port = {.world = world, .node = node};
    ck_assert_msg(store_write(node->store, instant_of(world), &request, &change, &error) == 0, "%s",
                  error.message);
    spread(&port, &change);
    control_name_changed(node->control, key, instant_of(world).boot_ms);
}

void world_delete(struct world *world, size_t at)
{
    delete_object(world, at, workload_key);
}

void world_delete_daemonset(struct world *world, size_t at)
{
    delete_object(world, at, daemonset_key);
}

void world_delete_pod(struct world *world, size_t at)
{
    delete_object(world, at, pod_key);
}

void world_label(struct world *world, size_t per_zone)
{
    static char names[WORLD_NODES_MAX][2][4];
    static struct wire_label labels[WORLD_NODES_MAX][2];
    for (size_t i = 0; i < world->nodes_count; i++) {
        TEXT_FORMAT(names[i][0], "n%zu", i);
        TEXT_FORMAT(names[i][1], "z%zu", per_zone > 0 ? i / per_zone : 0);
        labels[i][0] = (struct wire_label){.name = bytes_of("kubernetes.io/hostname"),
                                           .value = bytes_of(names[i][0])};
        labels[i][1] = (struct wire_label){.name = bytes_of("topology.kubernetes.io/zone"),
                                           .value = bytes_of(names[i][1])};
        world->nodes[i].record.labels = labels[i];
        world->nodes[i].record.labels_count = per_zone > 0 ? 2 : 1;
    }
}

void world_taint_no_execute(struct world *world, size_t index)
{
    static struct wire_taint taint;
    taint = (struct wire_taint){.name = bytes_of("shoal.dev/leaving"),
                                .value = bytes_of(""),
                                .effect = bytes_of("NoExecute")};
    world->has_no_execute_taints = true;
    world->nodes[index].record.taints = &taint;
    world->nodes[index].record.taints_count = 1;
    world->nodes[index].record.unschedulable = true;
    for (size_t i = 0; i < world->nodes_count; i++)
        control_node_changed(world->nodes[i].control, world->nodes[i].store, world->nodes[index].id,
                             instant_of(world).boot_ms);
}

void world_press(struct world *world, size_t index, const char *reason)
{
    struct world_node *node = &world->nodes[index];
    world->pressure[index] = reason;
    if (reason == NULL)
        control_capacity_freed(node->control, instant_of(world).boot_ms);
    control_status_changed(node->control, node->id, instant_of(world).boot_ms);
    publish_status(&(struct port){.world = world, .node = node});
}

void world_cordon(struct world *world, size_t index, bool cordoned)
{
    world->nodes[index].record.unschedulable = cordoned;
    for (size_t i = 0; i < world->nodes_count; i++)
        control_members_changed(world->nodes[i].control, instant_of(world).boot_ms);
}

/* ---- fake runtime */

static struct world_pod *pod_of(struct world_node *node, const uint8_t uid[static 16])
{
    for (size_t i = 0; i < WORLD_PODS_MAX; i++)
        if (node->pods[i].there && memcmp(node->pods[i].uid, uid, 16) == 0)
            return &node->pods[i];
    return NULL;
}

static void pod_started(struct world *world, struct world_node *node, const struct effect *effect)
{
    for (size_t i = 0; i < WORLD_PODS_MAX; i++) {
        struct world_pod *pod = &node->pods[i];
        if (pod->there)
            continue;
        char *body = mem_strndup((const char *)effect->body.data, effect->body.size_bytes);
        const char *image = strstr(body, "\"image\":\"i:");
        ck_assert_ptr_nonnull(image);
        *pod = (struct world_pod){.there = true, .due_ms = world->now_ms + WORLD_READY_MS};
        pod->image = (int)strtol(image + strlen("\"image\":\"i:"), NULL, 10);
        memcpy(pod->uid, effect->pod_uid, sizeof(pod->uid));
        world->pods_started++;
        mem_free(body);
        return;
    }
    ck_abort_msg("more than %d pods on a node", WORLD_PODS_MAX);
}

/* A node has all images. The report causes no effect. */
static void report_files(struct world *world, struct world_node *node, const uint8_t uid[static 16])
{
    struct port port = {.world = world, .node = node};
    const struct control_output output = output_of(&port);
    const struct control_view view = view_of(world, node);
    struct pod_use use = {.needs_files = true};
    memcpy(use.pod_uid, uid, sizeof(use.pod_uid));
    control_report_pod_use(node->control, &view, &use, &output);
}

static void take_effects(struct world *world, struct world_node *node)
{
    for (size_t i = 0; i < node->effects.count; i++) {
        const struct effect *effect = &node->effects.items[i];
        if (effect->kind == EFFECT_POD_START) {
            pod_started(world, node, effect);
        } else if (effect->kind == EFFECT_POD_FETCH) {
            report_files(world, node, effect->pod_uid);
        } else if (effect->kind == EFFECT_POD_STOP) {
            struct world_pod *pod = pod_of(node, effect->pod_uid);
            if (pod == NULL)
                continue;
            pod->stopping = true;
            pod->ready = false;
            pod->due_ms = world->now_ms + world->grace_ms;
        }
    }
    effects_clear(&node->effects);
}

static void say_status(struct world *world, struct world_node *node, const uint8_t uid[static 16],
                       enum wire_assignment_state state, bool ready, bool rejected)
{
    struct port port = {.world = world, .node = node};
    struct control_output output = output_of(&port);
    struct control_view view = view_of(world, node);
    struct wire_assignment status = {.state = state, .ready = ready};
    if (rejected)
        status.message = bytes_of("no such command");
    memcpy(status.pod_uid, uid, sizeof(status.pod_uid));
    control_pod_status(node->control, &view, &status, rejected, &output);
}

void world_pod_lost(struct world *world, size_t index, const uint8_t pod_uid[static 16])
{
    struct world_pod *pod = pod_of(&world->nodes[index], pod_uid);
    uint8_t uid[16];
    memcpy(uid, pod_uid, sizeof(uid));
    ck_assert_ptr_nonnull(pod);
    pod_clear(pod);
    say_status(world, &world->nodes[index], uid, WIRE_ASSIGNMENT_STATE_RELEASED, false, false);
    take_effects(world, &world->nodes[index]);
}

void world_pod_failed(struct world *world, size_t index, const uint8_t pod_uid[static 16])
{
    struct world_pod *pod = pod_of(&world->nodes[index], pod_uid);
    uint8_t uid[16];
    memcpy(uid, pod_uid, sizeof(uid));
    ck_assert_ptr_nonnull(pod);
    pod->finished = true;
    pod->ready = false;
    say_status(world, &world->nodes[index], uid, WIRE_ASSIGNMENT_STATE_FAILED, false, false);
    take_effects(world, &world->nodes[index]);
}

void world_all_decline(struct world *world, enum cause cause, const char *reason, uint32_t hold_ms)
{
    for (size_t i = 0; i < world->nodes_count; i++) {
        const struct store_object *workload =
            store_object_by_uid(world->nodes[i].store, world->workload_uid);
        struct wire_decline decline = {.object_generation = workload->version.hlc,
                                       .reason = bytes_of(reason),
                                       .cause = cause,
                                       .hold_ms = hold_ms};
        ARRAY_COPY(decline.slot.workload_uid, world->workload_uid);
        publish_decline(&(struct port){.world = world, .node = &world->nodes[i]}, &decline);
    }
}

void world_pod_waits(struct world *world, size_t index, const uint8_t pod_uid[static 16],
                     enum cause cause, const char *message)
{
    struct world_node *node = &world->nodes[index];
    struct port port = {.world = world, .node = node};
    const struct control_output output = output_of(&port);
    const struct control_view view = view_of(world, node);
    struct wire_assignment status = {
        .state = WIRE_ASSIGNMENT_STATE_WAITING, .cause = cause, .message = bytes_of(message)};
    memcpy(status.pod_uid, pod_uid, sizeof(status.pod_uid));
    control_pod_status(node->control, &view, &status, false, &output);
    take_effects(world, node);
}

void world_pod_exited(struct world *world, size_t index, const uint8_t pod_uid[static 16],
                      int exit_code)
{
    struct world_node *node = &world->nodes[index];
    struct world_pod *pod = pod_of(node, pod_uid);
    struct port port = {.world = world, .node = node};
    const struct control_output output = output_of(&port);
    const struct control_view view = view_of(world, node);
    struct wire_container_status container = {.name = bytes_of("c"),
                                              .state = WIRE_CONTAINER_STATE_TERMINATED,
                                              .exit_code = exit_code,
                                              .finished_wall_ms = view.now.wall_ms};
    struct wire_assignment status = {.state = exit_code == 0 ? WIRE_ASSIGNMENT_STATE_SUCCEEDED
                                                             : WIRE_ASSIGNMENT_STATE_FAILED,
                                     .containers = &container,
                                     .containers_count = 1};
    ck_assert_ptr_nonnull(pod);
    memcpy(status.pod_uid, pod_uid, sizeof(status.pod_uid));
    pod->finished = true;
    pod->ready = false;
    control_pod_status(node->control, &view, &status, false, &output);
    take_effects(world, node);
}

json_t *world_status(struct world *world, size_t at)
{
    const struct control_view view = view_of(world, &world->nodes[at]);
    return control_status(world->nodes[at].control, &view, world->workload_uid);
}

/* Returns true if the node cannot start the pod, and reports that failure once. */
static bool is_rejected(struct world *world, struct world_node *node, struct world_pod *pod)
{
    bool rejected = (world->rejected_at[pod->image] >> (node - world->nodes) % 32 & 1) != 0;
    if (pod->stopping || !rejected)
        return false;
    if (!pod->rejected)
        say_status(world, node, pod->uid, WIRE_ASSIGNMENT_STATE_WAITING, false, true);
    pod->rejected = true;
    return true;
}

static void run_pods(struct world *world, struct world_node *node)
{
    for (size_t i = 0; i < WORLD_PODS_MAX; i++) {
        struct world_pod *pod = &node->pods[i];
        if (!pod->there || pod->ready || (pod->finished && !pod->stopping) ||
            pod->due_ms > world->now_ms || (!pod->stopping && world->broken[pod->image]) ||
            is_rejected(world, node, pod))
            continue;
        uint8_t uid[16];
        memcpy(uid, pod->uid, sizeof(uid));
        pod->ready = !pod->stopping;
        enum wire_assignment_state state =
            pod->ready ? WIRE_ASSIGNMENT_STATE_RUNNING : WIRE_ASSIGNMENT_STATE_RELEASED;
        if (pod->stopping)
            pod_clear(pod);
        say_status(world, node, uid, state, state == WIRE_ASSIGNMENT_STATE_RUNNING, false);
        take_effects(world, node);
    }
}

static void object_changed(struct world_node *node, const struct wire_object *object,
                           boot_ms_t now_boot_ms)
{
    struct buf key = BUF_INIT;
    buf_append(&key, object->key.data, object->key.size_bytes);
    if (!wake_owner(node, buf_text(&key), object->body, now_boot_ms))
        control_object_changed(node->control, object->uid, buf_text(&key), now_boot_ms);
    buf_fini(&key);
}

size_t world_offer(struct world *world, size_t at, uint32_t ordinal)
{
    struct world_node *node = &world->nodes[at];
    struct port port = {.world = world, .node = node};
    const struct control_output output = output_of(&port);
    const struct control_view view = view_of(world, node);
    struct wire_offer offer = {.slot.ordinal = ordinal,
                               .object_generation =
                                   workload_find(node->control, world->workload_uid)->generation};
    memcpy(offer.slot.workload_uid, world->workload_uid, sizeof(offer.slot.workload_uid));
    const size_t before_bytes = node->control->run_bytes;
    control_offered(node->control, &view, &offer, &output);
    take_effects(world, node);
    return node->control->run_bytes - before_bytes;
}

/* ---- time */

static void deliver(struct world *world, struct world_node *node, struct bytes payload)
{
    struct wire_arena arena;
    struct port port = {.world = world, .node = node};
    wire_arena_init(&arena, 1 << 20);
    while (payload.size_bytes > 0) {
        struct wire_message message;
        struct store_change change;
        size_t consumed_bytes = 0;
        boot_ms_t now_boot_ms = instant_of(world).boot_ms;
        ck_assert_int_eq(wire_message_decode(payload, &arena, &message, &consumed_bytes), WIRE_OK);
        payload.data += consumed_bytes;
        payload.size_bytes -= consumed_bytes;
        if (world->is_lost != NULL &&
            world->is_lost(world, (size_t)(node - world->nodes), &message))
            continue;
        if (message.type == WIRE_MESSAGE_OFFER) {
            struct control_output output = output_of(&port);
            struct control_view view = view_of(world, node);
            control_offered(node->control, &view, &message.as.offer, &output);
            take_effects(world, node);
            continue;
        }
        (void)store_apply(node->store, instant_of(world), STORE_REMOTE, &message, &change);
        if (message.type == WIRE_MESSAGE_OBJECT && change.visible)
            object_changed(node, &message.as.object, now_boot_ms);
        else if (message.type == WIRE_MESSAGE_ASSIGNMENT)
            control_assignment_received(node->control, &message.as.assignment, now_boot_ms);
        else if (message.type == WIRE_MESSAGE_NODE_STATUS)
            control_status_changed(node->control, message.as.node_status.node, now_boot_ms);
        else if (message.type == WIRE_MESSAGE_DECLINE)
            control_assignments_changed(node->control, message.as.decline.slot.workload_uid,
                                        now_boot_ms);
    }
    wire_arena_fini(&arena);
}

static void deliver_due(struct world *world)
{
    size_t kept_count = 0;
    size_t count = world->packets_count;
    for (size_t i = 0; i < count; i++) {
        struct world_packet packet = world->packets[i];
        if (packet.due_ms > world->now_ms || world->hold_updates[packet.to]) {
            world->packets[kept_count++] = packet;
            continue;
        }
        world->packets[i].payload = BUF_INIT;
        if (world->nodes[packet.to].on)
            deliver(world, &world->nodes[packet.to],
                    (struct bytes){packet.payload.data, packet.payload.size_bytes});
        buf_fini(&packet.payload);
    }
    /* Keep the packets that were queued during delivery. */
    for (size_t i = count; i < world->packets_count; i++)
        world->packets[kept_count++] = world->packets[i];
    world->packets_count = kept_count;
}

static void run_node(struct world *world, struct world_node *node)
{
    struct port port = {.world = world, .node = node};
    struct control_output output = output_of(&port);
    run_disk(world, (size_t)(node - world->nodes));
    run_pods(world, node);
    struct control_view view = view_of(world, node);
    store_tick(node->store, view.now);
    if (!control_has_work(node->control, view.now.boot_ms))
        return;
    control_run(node->control, &view, &output);
    take_effects(world, node);
    view = view_of(world, node);
    control_validate(node->control, &view);
}

void world_watch(struct world *world)
{
    struct world_count count = world_count(world, -1, SIZE_MAX);
    world->ready_min = count.ready;
    world->pods_max = count.pods;
}

void world_run(struct world *world, uint64_t ms)
{
    for (uint64_t i = 0; i < ms; i++) {
        world->now_ms++;
        deliver_due(world);
        for (size_t j = 0; j < world->nodes_count; j++)
            if (world->nodes[j].on)
                run_node(world, &world->nodes[j]);
        struct world_count count = world_count(world, -1, SIZE_MAX);
        if (count.ready < world->ready_min)
            world->ready_min = count.ready;
        if (count.pods > world->pods_max)
            world->pods_max = count.pods;
    }
}

/* ---- queries */

struct world_count world_count(const struct world *world, int image, size_t index)
{
    struct world_count count = {.pods = 0};
    for (size_t i = 0; i < world->nodes_count; i++)
        for (size_t j = 0; j < WORLD_PODS_MAX && world->nodes[i].on; j++) {
            const struct world_pod *pod = &world->nodes[i].pods[j];
            if (!pod->there || pod->stopping || pod->finished ||
                (index != SIZE_MAX && i != index) || (image >= 0 && pod->image != image))
                continue;
            count.pods++;
            count.ready += pod->ready;
        }
    return count;
}

const struct wire_assignment *world_assignment_of_slot(const struct world *world, size_t at,
                                                       uint32_t ordinal, size_t *ret_index)
{
    const struct store *store = world->nodes[at].store;
    uint64_t node = 0;
    uint8_t pod_uid[16] = {0};
    struct wire_slot slot = {.ordinal = ordinal};
    memcpy(slot.workload_uid, world->workload_uid, sizeof(slot.workload_uid));
    STORE_BRIEFS_FOREACH (assignment, store, .slot = &slot) {
        if (assignment->state == WIRE_ASSIGNMENT_STATE_FAILED)
            continue;
        node = assignment->node;
        memcpy(pod_uid, assignment->pod_uid, sizeof(pod_uid));
        break;
    }
    if (node == 0)
        return NULL;
    *ret_index = (size_t)node - 1;
    return store_assignment(store, node, pod_uid);
}

struct wire_resources world_allocated(const struct world *world, size_t index)
{
    struct wire_node_status status;
    struct place_report space;
    place_allocator_report(control_allocator(world->nodes[index].control), &space, &status);
    status.allocated.devices = NULL;
    return status.allocated;
}
