/* Runs a cluster of real cores and API servers in virtual time, for shoal.py. Each line of input is
 * a command, as a JSON array. Each line of output is [RESULT, CHANGES], where CHANGES lists what
 * has happened to containers since the previous command, as [POD, APP, STATE].
 *
 *   ["request", NODE, TEXT]  sends an HTTP request, and returns the response
 *   ["run", MS]              runs for that long
 *   ["settle", MS]           runs until no container has changed for that long
 *   ["power", NODE, OBJECT]  starts a node with the labels of that Node, or stops it without one
 *   ["reset"]                returns to the initial, empty nodes
 *
 * There are three of those, or one for each argument of the form MILLICORES,MIB,GPUS. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "tests/unit/cli/cluster.h"

#define INITIAL_NODES 3
#define RUNTIME_MS    250 /* The longest time that a container needs to start or stop. */
#define WAIT_MS_MAX   120000

/* ---- The runtime. The name of a pod's image is the state that it reaches. */

static struct pod {
    uint8_t uid[16];
    int node;
    char app[64], state[16];
    bool is_reported;
} *pods;
static size_t pods_count, pods_capacity;
static json_t *changes;
static boot_ms_t changed_boot_ms;

static void note_change(size_t index, const char *state)
{
    json_array_append_new(changes,
                          json_pack("[I, s, s]", (json_int_t)index, pods[index].app, state));
    changed_boot_ms = cluster_boot_ms;
}

static void on_pod_effect(const struct effect *effect)
{
    size_t index = 0;
    while (index < pods_count && (pods[index].node != cluster_running_node() ||
                                  memcmp(pods[index].uid, effect->pod_uid, 16) != 0))
        index++;
    if (index == pods_count) {
        MEM_GROW(pods, pods_count, pods_capacity);
        pods[pods_count++] = (struct pod){.node = cluster_running_node()};
        memcpy(pods[index].uid, effect->pod_uid, 16);
    }
    struct pod *pod = &pods[index];
    pod->is_reported = false;
    if (effect->kind == EFFECT_POD_STOP) {
        TEXT_FORMAT(pod->state, "gone");
        note_change(index, "terminating");
        return;
    }
    json_auto_t *body =
        json_loadb((const char *)effect->body.data, effect->body.size_bytes, 0, NULL);
    const json_t *template = field_at(body, "spec.template");
    template = template != NULL ? template : body;
    const char *image =
        field_text(json_array_get(field_at(template, "spec.containers"), 0), "image");
    TEXT_COPY(pod->app, field_text(template, "metadata.labels.app"));
    TEXT_FORMAT(pod->state, "%.*s", (int)strcspn(image, ":"), image);
    note_change(index, "starting");
}

static void report(size_t index)
{
    struct pod *pod = &pods[index];
    const bool failed = string_equal(pod->state, "failed");
    const bool exited = failed || string_equal(pod->state, "succeeded");
    const bool gone = string_equal(pod->state, "gone");
    const struct wire_container_status container = {
        .name = bytes_of_string("main"),
        .state = exited ? WIRE_CONTAINER_STATE_TERMINATED : WIRE_CONTAINER_STATE_RUNNING,
        .ready = string_equal(pod->state, "ready"),
        .exit_code = failed};
    struct event event = {.kind = EVENT_POD_STATUS,
                          .pod = {.state = gone     ? WIRE_ASSIGNMENT_STATE_RELEASED
                                           : failed ? WIRE_ASSIGNMENT_STATE_FAILED
                                           : exited ? WIRE_ASSIGNMENT_STATE_SUCCEEDED
                                                    : WIRE_ASSIGNMENT_STATE_RUNNING,
                                  .ready = container.ready,
                                  .containers = &container,
                                  .containers_count = !gone}};
    memcpy(event.pod.pod_uid, pod->uid, 16);
    pod->is_reported = true;
    note_change(index, pod->state);
    cluster_event(pod->node, &event);
}

static void run(uint64_t duration_ms, bool until_quiet)
{
    const boot_ms_t start_boot_ms = changed_boot_ms = cluster_boot_ms;
    while (cluster_boot_ms < (until_quiet ? changed_boot_ms : start_boot_ms) + duration_ms &&
           cluster_boot_ms < start_boot_ms + duration_ms + WAIT_MS_MAX) {
        for (size_t i = 0, count = pods_count; i < count; i++)
            if (!pods[i].is_reported && !nodes[pods[i].node].is_suspended)
                report(i);
        cluster_run(RUNTIME_MS);
    }
}

/* ---- Nodes */

static void set_metadata(void *context, const json_t *node)
{
    struct rig *rig = context;
    struct wire_label labels[16];
    struct wire_taint taints[4];
    struct core_member self;
    buf_auto_t encoded = BUF_INIT;
    json_t *new_labels = field_at(node, "metadata.labels");
    const json_t *new_taints = field_at(node, "spec.taints");
    const bool is_member =
        core_member(rig->core, RIG_NODE + (uint64_t)cluster_running_node() - 1, &self);
    ASSERT(is_member && json_object_size(new_labels) <= 16 && json_array_size(new_taints) <= 4);
    struct wire_member record = *self.record;
    record.labels = labels;
    record.taints = taints;
    record.labels_count = record.taints_count = 0;
    record.unschedulable = field_true(node, "spec.unschedulable");
    JSON_OBJECT_FOREACH (name, value, new_labels)
        labels[record.labels_count++] = (struct wire_label){
            .name = bytes_of_string(name), .value = bytes_of_string(json_text(value))};
    JSON_ARRAY_FOREACH (taint, new_taints)
        taints[record.taints_count++] =
            (struct wire_taint){.name = bytes_of_string(field_text(taint, "key")),
                                .effect = bytes_of_string(field_text(taint, "effect"))};
    wire_member_encode(&record, &encoded);
    rig_step(rig, &(struct event){.kind = EVENT_NODE_METADATA, .payload = bytes_of_buf(&encoded)});
}

static void power(int node, const json_t *object)
{
    nodes[node].is_suspended = object == NULL;
    if (object != NULL) {
        cluster_event(node, &(struct event){.kind = EVENT_TIMER});
        set_metadata(&nodes[node].rig, object);
    }
    for (size_t i = 0; i < pods_count; i++)
        if (pods[i].node == node)
            note_change(i, "gone");
}

static bool form_sized_cluster(int count, char **sizes)
{
    static struct wire_resources capacities[NODES_MAX];
    static struct wire_device_count gpus[NODES_MAX];
    static struct wire_gpu cards[WIRE_RESOURCES_GPUS_COUNT_MAX];
    for (uint8_t i = 0; i < WIRE_RESOURCES_GPUS_COUNT_MAX; i++)
        cards[i] = (struct wire_gpu){.number = i, .index = i, .healthy = true};
    for (int i = 0; i < count; i++) {
        uint64_t cpu_milli, mib;
        if (i == NODES_MAX ||
            sscanf(sizes[i], "%" SCNu64 ",%" SCNu64 ",%" SCNu32, &cpu_milli, &mib,
                   &gpus[i].count) != 3 ||
            gpus[i].count > WIRE_RESOURCES_GPUS_COUNT_MAX)
            return false;
        gpus[i].name = bytes_of_string("nvidia.com/gpu");
        capacities[i] = (struct wire_resources){.cpu_milli = cpu_milli,
                                                .memory_bytes = mib << 20,
                                                .pods = 110,
                                                .devices = &gpus[i],
                                                .devices_count = 1,
                                                .gpus = cards,
                                                .gpus_count = gpus[i].count};
    }
    cluster_form(count, capacities);
    return true;
}

/* ---- Commands */

static json_t *request(int node, const char *text)
{
    struct rig_connection connection;
    rig_connect_as(&nodes[node].rig, &connection, RIG_LOCAL);
    cluster_put(&connection, bytes_of_string(text));
    for (int ms = 0; ms < WAIT_MS_MAX && !connection.close_asked; ms++)
        cluster_run(1);
    json_t *response = json_string(buf_text(&connection.output));
    rig_hang_up(&connection);
    return response;
}

/* Returns true after "reset", and false at the end of the input. */
static bool serve(void)
{
    static char line[1 << 16];
    while (fgets(line, sizeof(line), stdin) != NULL) {
        json_auto_t *command = json_loads(line, 0, NULL), *result = NULL;
        const char *verb = json_text(json_array_get(command, 0));
        const int number = (int)json_integer_value(json_array_get(command, 1));
        changes = json_array();
        if (string_equal(verb, "request"))
            result = request(number, json_text(json_array_get(command, 2)));
        else if (string_equal(verb, "power"))
            power(number, json_array_get(command, 2));
        else
            run((uint64_t)number, string_equal(verb, "settle"));
        json_auto_t *response = json_pack("[O?, o]", result, changes);
        (void)json_dumpf(response, stdout, JSON_COMPACT);
        putchar('\n');
        (void)fflush(stdout);
        if (string_equal(verb, "reset"))
            return true;
    }
    return false;
}

/* Each sequence runs in a copy of this process, so the cluster forms only once. */
int main(int argc, char **argv)
{
    static const struct core_pod starting = {.state = WIRE_ASSIGNMENT_STATE_STARTING};
    int status = 0;
    if (argc == 1)
        cluster_form(INITIAL_NODES, NULL);
    else if (!form_sized_cluster(argc - 1, argv + 1))
        return EXIT_FAILURE;
    for (int n = 1; n <= NODES_MAX; n++) {
        nodes[n].rig.pods_become = &starting;
        nodes[n].rig.pods_linger = true;
        nodes[n].rig.on_pod_effect = on_pod_effect;
        nodes[n].rig.host.node.set_metadata = set_metadata;
    }
    do {
        if (fork() == 0)
            _exit(serve() ? EXIT_SUCCESS : EXIT_FAILURE);
    } while (wait(&status) > 0 && status == 0);
    return EXIT_SUCCESS;
}
