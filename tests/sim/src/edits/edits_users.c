/* The users of the `--edits` mode. */
#include <stdio.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/text.h"
#include "tests/sim/src/checks/eligibility.h"
#include "tests/sim/src/edits/edits.h"

#define DEPLOYMENT_REPLICAS_MAX  6
#define STATEFULSET_REPLICAS_MAX 4
/* More than an object's history holds. */
#define BURST_WRITES     12
#define STRATEGIES_COUNT 6

#define ONE_OF(sim, items) (items)[below(sim, ARRAY_LENGTH(items))]
#define NODE_TERMS(terms)                                                                          \
    "affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: "                   \
    "{nodeSelectorTerms: [" terms "]}}}, "

static uint32_t below(struct sim *sim, size_t limit)
{
    return (uint32_t)prng_below(&sim->edits->prng, limit);
}

/* ---- Manifests */

static void print_strategy(const struct edited *workload, struct buf *text)
{
    /* The strategy after these is the one that does not roll. */
    static const char *const bounds[][STRATEGIES_COUNT - 1] = {
        [EDITED_DEPLOYMENT] = {"0, maxSurge: 1", "1, maxSurge: 0", "1, maxSurge: 1",
                               "2, maxSurge: 2", "25%, maxSurge: 25%"},
        [EDITED_STATEFULSET] = {"1", "1", "1", "2", "50%"},
        [EDITED_DAEMONSET] = {"0, maxSurge: 1", "0, maxSurge: 2", "1, maxSurge: 0",
                              "1, maxSurge: 0", "2, maxSurge: 0"}};
    const bool is_deployment = workload->kind == EDITED_DEPLOYMENT;
    buf_printf(text, "%s: {type: ", is_deployment ? "strategy" : "updateStrategy");
    if (workload->strategy == STRATEGIES_COUNT - 1) {
        buf_printf(text, "%s}", is_deployment ? "Recreate" : "OnDelete");
        return;
    }
    buf_printf(text, "RollingUpdate, rollingUpdate: {maxUnavailable: %s",
               bounds[workload->kind][workload->strategy]);
    if (workload->kind == EDITED_STATEFULSET)
        buf_printf(text, ", partition: %u", workload->partition);
    buf_append_text(text, "}}");
}

static void print_settings(const struct edited *workload, struct buf *text)
{
    if (workload->kind != EDITED_DAEMONSET)
        buf_printf(text, "replicas: %u, ", workload->replicas);
    if (workload->kind == EDITED_DEPLOYMENT)
        buf_printf(text, "paused: %s, ", workload->paused ? "true" : "false");
    if (workload->kind == EDITED_STATEFULSET)
        buf_printf(text, "podManagementPolicy: %s, ",
                   workload->is_ordered ? "OrderedReady" : "Parallel");
    print_strategy(workload, text);
}

static void send_manifest(struct sim *sim, struct sim_node *node, struct edited *workload)
{
    static const char *const kinds[] = {"Deployment", "StatefulSet", "DaemonSet"};
    const struct template_choice *template = &workload->templates[workload->version];
    buf_auto_t text = BUF_INIT;
    buf_printf(
        &text,
        "{apiVersion: apps/v1, kind: %s, metadata: {name: %s, annotations: {write: '%u'}}, spec: {",
        kinds[workload->kind], workload->name, ++workload->writes_count);
    print_settings(workload, &text);
    buf_printf(&text,
               ", selector: {matchLabels: {app: %s}}, template: {metadata: {labels: {app: %s, "
               "mode: edits, version: '%u'}}, spec: {%s%scontainers: [{name: c, image: %s, "
               "resources: {requests: {cpu: %um}}}]}}}}",
               workload->name, workload->name, workload->version, template->placement,
               template->tolerations, template->is_broken ? SIM_BROKEN_IMAGE : "i",
               template->cpu_milli);
    workload->histories[workload->version].replica_counts |= UINT64_C(1) << workload->replicas;
    /* Recreate gives up the old template at once. A workload without replicas has none. */
    const bool recreates =
        workload->kind == EDITED_DEPLOYMENT && workload->strategy == STRATEGIES_COUNT - 1;
    if ((recreates || workload->was_empty) && !workload->paused)
        workload->histories[workload->version].replica_counts |= 1;
    workload->was_empty = workload->replicas == 0;
    if (workload->next_version == 0 && workload->version != workload->finished_version)
        workload->next_version = workload->version + 1;
    workload->is_plain &=
        workload->replicas == workload->finished_replicas &&
        workload->strategy == workload->finished_strategy &&
        (workload->next_version == 0 || workload->next_version == workload->version + 1);
    request_to_api(sim, node,
                   &(struct user_write){.verb = CORE_APPLY,
                                        .key = workload->key,
                                        .manifest = buf_text(&text),
                                        .ack = durability_level(sim)});
}

void edits_apply(struct sim *sim, struct edited *workload)
{
    struct sim_node *node = users_pick(sim);
    buf_auto_t settings = BUF_INIT;
    if (node == NULL)
        return;
    print_settings(workload, &settings);
    edits_log(sim, "%s: apply v%u at m%u, %s", workload->name, workload->version, node->index,
              buf_text(&settings));
    send_manifest(sim, node, workload);
}

static void add_template(struct sim *sim, struct edited *workload, struct template_choice template)
{
    workload->previous_version = workload->version;
    workload->version = workload->templates_count++;
    workload->templates[workload->version] = template;
    edits_log(sim, "%s: v%u has %s%scpu: %um%s", workload->name, workload->version,
              template.placement, template.tolerations, template.cpu_milli,
              template.is_broken ? ", and is never Ready" : "");
}

static void add_good_template(struct sim *sim, struct edited *workload, uint32_t cpu_milli)
{
    add_template(
        sim, workload,
        (struct template_choice){.placement = "", .tolerations = "", .cpu_milli = cpu_milli});
}

/* ---- Edits of workloads */

static void edit_template(struct sim *sim, struct edited *workload)
{
    static const char *const placements[] = {
        "nodeName: m1, ",
        "nodeSelector: {disk: fast}, ",
        "nodeSelector: {zone: b}, ",
        "nodeSelector: {zone: nowhere}, ",
        NODE_TERMS("{matchExpressions: [{key: zone, operator: In, values: [a, c]}]}"),
        NODE_TERMS("{matchExpressions: [{key: zone, operator: NotIn, values: [a]}, {key: disk, "
                   "operator: Exists}]}"),
        NODE_TERMS("{matchExpressions: [{key: disk, operator: DoesNotExist}]}, {matchExpressions: "
                   "[{key: rack, operator: Gt, values: ['2']}]}"),
        NODE_TERMS("{matchExpressions: [{key: rack, operator: Lt, values: ['3']}]}"),
        NODE_TERMS("{matchFields: [{key: metadata.name, operator: NotIn, values: [m0]}]}"),
    };
    static const char *const tolerations[] = {
        "tolerations: [{key: team, operator: Exists}], ",
        "tolerations: [{key: team, value: red}], ",
        "tolerations: [{operator: Exists, effect: NoSchedule}], ",
    };
    static const uint32_t requests_milli[] = {
        100, 100, 100, 500, SIM_CPU_MILLI * 3 / 8, SIM_CPU_MILLI * 5 / 8, SIM_CPU_MILLI * 2};
    struct template_choice template;
    template.placement = below(sim, 3) == 0 ? ONE_OF(sim, placements) : "";
    template.tolerations = below(sim, 4) == 0 ? ONE_OF(sim, tolerations) : "";
    /* A pod with a nodeName fails on a full node, instead of waiting. */
    template.cpu_milli = template.placement != placements[0] ? ONE_OF(sim, requests_milli) : 0;
    template.is_broken = below(sim, 3) == 0;
    if (workload->templates_count < EDIT_TEMPLATES_MAX - 1) /* The last is for `edits_repair`. */
        add_template(sim, workload, template);
    else
        workload->version = below(sim, workload->templates_count);
}

static void undo(struct sim *sim, struct edited *workload)
{
    const uint32_t version = workload->previous_version;
    workload->previous_version = workload->version;
    workload->version = version;
}

static uint32_t draw_replicas(struct sim *sim, const struct edited *workload)
{
    return 1 + below(sim, workload->kind == EDITED_STATEFULSET ? STATEFULSET_REPLICAS_MAX
                                                               : DEPLOYMENT_REPLICAS_MAX);
}

static void scale(struct sim *sim, struct edited *workload)
{
    workload->replicas = below(sim, 12) == 0 ? 0 : draw_replicas(sim, workload);
}

static void edit_strategy(struct sim *sim, struct edited *workload)
{
    workload->strategy = below(sim, STRATEGIES_COUNT);
}

static void hold_or_resume(struct sim *sim, struct edited *workload)
{
    workload->paused = !workload->paused;
    workload->partition = below(sim, workload->replicas + 1);
}

static void edit_workload(struct sim *sim, struct edited *workload)
{
    static void (*const edits[])(struct sim *sim, struct edited *workload) = {
        edit_template, edit_template, edit_template, edit_template, undo,
        scale,         scale,         edit_strategy, hold_or_resume};
    edits_forget_replaced(sim, workload);
    do
        ONE_OF(sim, edits)(sim, workload);
    while (below(sim, 5) == 0);
    edits_apply(sim, workload);
}

static void write_burst(struct sim *sim, struct edited *workload)
{
    struct sim_node *node = users_pick(sim);
    if (node == NULL)
        return;
    edits_log(sim, "%s: apply %d times at m%u", workload->name, BURST_WRITES, node->index);
    for (int i = 0; i < BURST_WRITES && node->core != NULL && !node->stalled; i++) {
        send_manifest(sim, node, workload);
        (void)sim_run_until(sim, sim->now_ms + 40);
    }
}

static void delete_pods(struct sim *sim, const struct edited *workload)
{
    struct sim_node *writer = users_pick(sim);
    char key[128];
    if (writer == NULL)
        return;
    EDITED_PODS_FOREACH (sim, workload, node, pod) {
        const struct wire_assignment *known = core_assignment_of_pod(writer->core, pod->uid);
        if (known == NULL || below(sim, 2) == 0)
            continue;
        TEXT_FORMAT(key, "pods/default/%.*s", (int)known->pod_name.size_bytes,
                    (const char *)known->pod_name.data);
        edits_log(sim, "%s: delete the v%u pod of slot %u on m%u", workload->name,
                  edits_version_of(pod->template), pod->slot.ordinal, node->index);
        request_delete(sim, writer, key);
    }
}

/* ---- Edits of nodes */

void edits_configure(const struct sim *sim, const struct sim_node *node, struct wire_member *record)
{
    if (sim->edits == NULL)
        return;
    struct edited_node *edited = &sim->edits->nodes[node->index];
    record->labels = edited->labels;
    record->labels_count = edited->has_disk_label ? 3 : 2;
    record->taints = &edited->taint;
    record->taints_count = edited->is_tainted;
    record->unschedulable = edited->is_cordoned;
}

static struct wire_label label_of(const char *name, const char *value)
{
    return (struct wire_label){.name = bytes_of_string(name), .value = bytes_of_string(value)};
}

static void draw_labels(struct sim *sim, struct edited_node *edited)
{
    static const char *const zones[] = {"a", "b", "c"}, *const racks[] = {"1", "2", "3", "10"};
    edited->labels[0] = label_of("zone", ONE_OF(sim, zones));
    edited->labels[1] = label_of("rack", ONE_OF(sim, racks));
    edited->labels[2] = label_of("disk", "fast");
    edited->has_disk_label = below(sim, 2) == 0;
}

/* An agent that is down gets the metadata when it starts. */
static void publish_node(struct sim *sim, struct sim_node *node)
{
    const struct edited_node *edited = &sim->edits->nodes[node->index];
    buf_auto_t taint = BUF_INIT, encoded = BUF_INIT;
    if (edited->is_tainted)
        buf_printf(&taint, ", taint team=%s:%s", (const char *)edited->taint.value.data,
                   (const char *)edited->taint.effect.data);
    edits_log(
        sim, "m%u: zone=%s, rack=%s%s%s%s", node->index, (const char *)edited->labels[0].value.data,
        (const char *)edited->labels[1].value.data, edited->has_disk_label ? ", disk=fast" : "",
        buf_text(&taint), edited->is_cordoned ? ", cordoned" : "");
    if (node->core == NULL)
        return;
    struct wire_member record = *sim_node_record(node);
    edits_configure(sim, node, &record);
    wire_member_encode(&record, &encoded);
    node_step(sim, node,
              &(struct event){.kind = EVENT_NODE_METADATA, .payload = bytes_of_buf(&encoded)});
}

static void edit_node(struct sim *sim, struct sim_node *node)
{
    static const char *const effects[] = {"NoSchedule", "NoExecute", "NoExecute",
                                          "PreferNoSchedule"};
    struct edited_node *edited = &sim->edits->nodes[node->index];
    const uint32_t choice = below(sim, 4);
    if (node->stalled)
        return;
    if (choice == 0) {
        draw_labels(sim, edited);
    } else if (edited->is_tainted || edited->is_cordoned) {
        edited->is_tainted = edited->is_cordoned = false;
    } else if (choice == 1) {
        edited->is_cordoned = true;
    } else {
        edited->is_tainted = true;
        edited->taint.name = bytes_of_string("team");
        edited->taint.value = bytes_of_string(choice == 2 ? "red" : "blue");
        edited->taint.effect = bytes_of_string(ONE_OF(sim, effects));
    }
    publish_node(sim, node);
}

/* The random faults seldom last long enough for a failover. */
static void lose_node(struct sim *sim, struct sim_node *node)
{
    const uint32_t down_s = 5 + below(sim, 20);
    if (sim_has_fault(sim, SIM_FAULT_PARTITION) && below(sim, 2) == 0) {
        edits_log(sim, "m%u: isolated", node->index);
        sim->side[node->index] = UINT32_MAX;
    } else if (sim_has_fault(sim, SIM_FAULT_POWER)) {
        edits_log(sim, "m%u: powered off for %u s", node->index, down_s);
        node_power_off(sim, node);
        fault_crash(sim, node, down_s * UINT64_C(1000));
    }
}

/* ---- Phases */

void edits_choose(struct sim *sim)
{
    for (uint32_t i = 0; i < sim->options.nodes; i++) {
        draw_labels(sim, &sim->edits->nodes[i]);
        publish_node(sim, &sim->nodes[i]);
    }
    for (size_t i = 0; i < EDITED_COUNT; i++) {
        struct edited *workload = &sim->edits->workloads[i];
        workload->replicas = draw_replicas(sim, workload);
        workload->is_ordered = below(sim, 2) == 0;
        edit_strategy(sim, workload);
        add_good_template(sim, workload, 100);
    }
}

void edits_act(struct sim *sim)
{
    struct edited *workload = &ONE_OF(sim, sim->edits->workloads);
    struct sim_node *node = &sim->nodes[below(sim, sim->options.nodes)];
    const uint32_t percentile = below(sim, 100);
    if (percentile < 58)
        edit_workload(sim, workload);
    else if (percentile < 62)
        write_burst(sim, workload);
    else if (percentile < 76)
        delete_pods(sim, workload);
    else if (percentile < 94)
        edit_node(sim, node);
    else
        lose_node(sim, node);
    for (size_t i = 0; i < EDITED_COUNT && percentile >= 62; i++) /* It may have lost a pod. */
        sim->edits->workloads[i].is_plain &= sim->edits->workloads[i].kind != EDITED_STATEFULSET;
}

void edits_repair(struct sim *sim)
{
    for (uint32_t i = 0; i < sim->options.nodes; i++) {
        sim->edits->nodes[i].is_tainted = sim->edits->nodes[i].is_cordoned = false;
        publish_node(sim, &sim->nodes[i]);
    }
    for (size_t i = 0; i < EDITED_COUNT; i++) {
        struct edited *workload = &sim->edits->workloads[i];
        workload->paused = false;
        workload->partition = 0;
        if (workload->kind != EDITED_DEPLOYMENT)
            workload->strategy %= STRATEGIES_COUNT - 1;
        add_good_template(sim, workload, 0); /* It must also fit on a full node. */
    }
}
