/* shoal status: one screen of the whole cluster, as one agent sees it. */
#include <stdlib.h>
#include <string.h>

#include "base/memory.h"
#include "client.h"
#include "quarantine.h"
#include "resource.h"
#include "spec/amount.h"
#include "spec/field.h"
#include "spec/pod_state.h"
#include "spec/when.h"
#include "table.h"
#include "troubles.h"

/* Of what a node has; from here on it is shown as nearly full. */
#define FULL_PERCENT 90

static const struct cli_option options[] = {
    {.name = "output", .letter = 'o', .value = "json", .help = "everything it is made from"},
    {.name = NULL},
};

/* Those that are shown with where their pods are. */
static const struct spec_kind_info *const workload_kinds[] = {
    &spec_kind_deployment, &spec_kind_statefulset, &spec_kind_daemonset, &spec_kind_replicaset,
    &spec_kind_replicationcontroller};
#define WORKLOAD_KINDS_COUNT (sizeof(workload_kinds) / sizeof(workload_kinds[0]))

struct status {
    struct cli *cli;
    wall_ms_t now_wall_ms;
    json_t *gossip, *nodes, *pods, *ingresses, *quarantines;
    json_t *workloads; /* lists, by their plurals */
    struct troubles troubles;
    struct troubles warnings; /* of what may be harmless, and cannot always be changed */
};

/* ---- members */

static enum tone tone_of(const char *state)
{
    if (strcmp(state, "alive") == 0)
        return TONE_GOOD;
    if (strcmp(state, "left") == 0)
        return TONE_DIM;
    return strcmp(state, "dead") == 0 ? TONE_BAD : TONE_WARN;
}

static void add_amounts(const json_t *node, struct table *table)
{
    static const char *const resources[] = {"cpu", "memory", "pods"};
    for (size_t i = 0; i < sizeof(resources) / sizeof(resources[0]); i++) {
        char text[2 * SPEC_AMOUNT_TEXT_BYTES_MAX];
        uint64_t percent = 0;
        const char *used = field_text(field_at(node, "status.shoal.allocated"), resources[i]);
        const char *whole = field_text(field_at(node, "status.allocatable"), resources[i]);
        (void)spec_amount_used(resources[i], used, whole, text, &percent);
        enum tone tone = percent >= FULL_PERCENT ? TONE_WARN : TONE_NONE;
        if (i < 2 && used[0] != '\0')
            table_cell(table, tone, "%s %llu%%", text, (unsigned long long)percent);
        else
            table_cell(table, tone, "%s", text);
    }
}

static void node_trouble(struct status *status, const char *name, const char *state,
                         const char *duration)
{
    struct buf subject = BUF_INIT;
    struct buf cause = BUF_INIT;
    buf_printf(&subject, "node %s", name);
    buf_printf(&cause, "%s for %s", state, duration);
    troubles_add(&status->troubles, buf_text(&subject), buf_text(&cause));
    buf_fini(&subject);
    buf_fini(&cause);
}

/* A condition of the node that is bad when it holds. */
static void condition_trouble(struct troubles *troubles, const json_t *node, const char *name,
                              const char *type, const char *means)
{
    const json_t *condition = field_find(field_at(node, "status.conditions"), "type", type);
    struct buf subject = BUF_INIT;
    struct buf cause = BUF_INIT;
    buf_printf(&subject, "node %s", name);
    buf_printf(&cause, "%s: %s", means, field_text(condition, "message"));
    if (strcmp(field_text(condition, "status"), "True") == 0)
        troubles_add(troubles, buf_text(&subject), buf_text(&cause));
    buf_fini(&subject);
    buf_fini(&cause);
}

static void show_members(struct status *status)
{
    static const char *const headers[] = {"NODE", "STATE",  "FOR", "ADDRESS",
                                          "CPU",  "MEMORY", "PODS"};
    struct table table;
    table_init(&table);
    for (size_t i = 0; i < sizeof(headers) / sizeof(headers[0]); i++)
        table_column(&table, headers[i]);
    for (size_t i = 0; i < json_array_size(status->nodes); i++) {
        const json_t *node = json_array_get(status->nodes, i);
        const char *state = field_text(node, "status.shoal.state");
        const char *name = field_text(node, "metadata.name");
        const json_t *member = field_find(field_at(status->gossip, "members"), "id",
                                          field_text(node, "status.shoal.id"));
        char duration[WHEN_TEXT_BYTES_MAX];
        int64_t for_ms = field_number(node, "status.shoal.forMs", 0);
        (void)when_format_duration(for_ms > 0 ? (uint64_t)for_ms : 0, duration);
        table_cell(&table, TONE_BOLD, "%s", name);
        table_cell(&table, tone_of(state), "%s", state);
        table_cell(&table, TONE_NONE, "%s", duration);
        table_cell(&table, TONE_NONE, "%s", field_text(member, "address"));
        add_amounts(node, &table);
        if (strcmp(state, "alive") != 0 && strcmp(state, "left") != 0)
            node_trouble(status, name, state, duration);
        if (strcmp(state, "alive") != 0)
            continue;
        condition_trouble(&status->troubles, node, name, "DiskPressure", "takes no new pods");
        condition_trouble(&status->troubles, node, name, "SafeMode", "manages no pods");
        condition_trouble(&status->troubles, node, name, "NetworkUnavailable",
                          "its pods do not reach other machines");
        condition_trouble(&status->warnings, node, name, "RouteOverlap",
                          "some addresses may be out of reach");
    }
    table_print(&table, status->cli, true);
    table_fini(&table);
}

/* ---- workloads */

/* Whether the pod is one of this workload: of a deployment's uid, or (uid NULL) this pod alone. */
static bool is_of(const json_t *pod, const char *uid)
{
    return field_find(field_at(pod, "metadata.ownerReferences"), "uid", uid) != NULL;
}

/* An evicted pod of a deployment: others have taken its place. */
static bool has_failed(const json_t *pod)
{
    return strcmp(field_text(pod, "status.phase"), "Failed") == 0;
}

/* "m1:2 m2:3"; pods come in the order of names, nodes are few. */
static void describe_where(const struct status *status, const char *uid, struct buf *text)
{
    size_t nodes_count = json_array_size(status->nodes);
    for (size_t i = 0; i < nodes_count; i++) {
        size_t count = 0;
        const char *node = field_text(json_array_get(status->nodes, i), "metadata.name");
        /* Two members of one name are one place. */
        if (i > 0 &&
            strcmp(node, field_text(json_array_get(status->nodes, i - 1), "metadata.name")) == 0)
            continue;
        for (size_t j = 0; j < json_array_size(status->pods); j++) {
            const json_t *pod = json_array_get(status->pods, j);
            count += is_of(pod, uid) && strcmp(field_text(pod, "spec.nodeName"), node) == 0 &&
                     field_at(pod, "metadata.deletionTimestamp") == NULL && !has_failed(pod);
        }
        if (count > 0)
            buf_printf(text, "%s%s:%zu", text->size_bytes > 0 ? " " : "", node, count);
    }
}

/* Whether a pod holds the slot: then that pod says what is wrong. */
static bool has_pod(const struct status *status, const char *uid, long long ordinal)
{
    for (size_t i = 0; i < json_array_size(status->pods); i++) {
        const json_t *pod = json_array_get(status->pods, i);
        const json_t *annotations = field_at(pod, "metadata.annotations");
        const char *slot = json_string_value(json_object_get(annotations, "shoal.dev/slot"));
        if (slot != NULL && strtoll(slot, NULL, 10) == ordinal && is_of(pod, uid) &&
            field_at(pod, "metadata.deletionTimestamp") == NULL && !has_failed(pod))
            return true;
    }
    return false;
}

/* Slots that wait for the same reason are told together: "deployment.apps/web slot 1,2". */
static void slot_troubles(struct status *status, const json_t *deployment, const char *title)
{
    const json_t *pending = field_at(deployment, "status.pendingSlots");
    const char *uid = field_text(deployment, "metadata.uid");
    for (size_t i = 0; i < json_array_size(pending); i++) {
        const char *reason = field_text(json_array_get(pending, i), "reason");
        struct buf subject = BUF_INIT;
        size_t slots_count = 0;
        bool said = false;
        buf_printf(&subject, "%s slot ", title);
        for (size_t j = 0; j < json_array_size(pending); j++) {
            const json_t *other = json_array_get(pending, j);
            long long ordinal = (long long)field_number(other, "ordinal", 0);
            if (strcmp(field_text(other, "reason"), reason) != 0 || has_pod(status, uid, ordinal))
                continue;
            said = said || j < i;
            buf_printf(&subject, "%s%lld", slots_count++ > 0 ? "," : "", ordinal);
        }
        if (!said && slots_count > 0)
            troubles_add(&status->troubles, buf_text(&subject), reason);
        buf_fini(&subject);
    }
}

/* Nodes that have no pod of a DaemonSet. */
static void node_troubles(struct status *status, const json_t *daemonset, const char *title)
{
    const json_t *pending = field_at(daemonset, "status.pendingSlots");
    for (size_t i = 0; i < json_array_size(pending); i++) {
        const json_t *item = json_array_get(pending, i);
        if (!field_true(item, "placed"))
            troubles_add(&status->troubles, title, field_text(item, "reason"));
    }
}

static void rollout_trouble(struct status *status, const json_t *workload, const char *title)
{
    const json_t *progressing =
        field_find(field_at(workload, "status.conditions"), "type", "Progressing");
    struct buf cause = BUF_INIT;
    buf_printf(&cause, "the rollout failed: %s", field_text(progressing, "message"));
    if (strcmp(field_text(progressing, "reason"), "ProgressDeadlineExceeded") == 0)
        troubles_add(&status->troubles, title, buf_text(&cause));
    buf_fini(&cause);
}

static void add_workload(struct status *status, const struct spec_kind_info *kind,
                         const json_t *workload, struct table *table)
{
    struct buf where = BUF_INIT;
    struct buf title = BUF_INIT;
    bool everywhere = kind == &spec_kind_daemonset;
    long long desired = (long long)field_number(
        workload, everywhere ? "status.desiredNumberScheduled" : "spec.replicas", 1);
    long long ready = (long long)field_number(
        workload, everywhere ? "status.numberReady" : "status.readyReplicas", 0);
    describe_where(status, field_text(workload, "metadata.uid"), &where);
    resource_title(kind, field_text(workload, "metadata.name"), &title);
    table_cell(table, TONE_NONE, "%s", field_text(workload, "metadata.namespace"));
    table_cell(table, TONE_BOLD, "%s", buf_text(&title));
    if (field_at(workload, "status") == NULL) /* it is quarantined, or the agent is in safe mode */
        table_cell(table, TONE_WARN, "?/%lld", desired);
    else
        table_cell(table, ready >= desired ? TONE_GOOD : TONE_WARN, "%lld/%lld", ready, desired);
    table_cell(table, TONE_NONE, "%s", buf_text(&where));
    if (everywhere)
        node_troubles(status, workload, buf_text(&title));
    else
        slot_troubles(status, workload, buf_text(&title));
    rollout_trouble(status, workload, buf_text(&title));
    buf_fini(&where);
    buf_fini(&title);
}

static void add_pod(const struct status *status, const json_t *pod, struct table *table)
{
    struct pod_state state;
    struct buf title = BUF_INIT;
    pod_state_of(pod, status->now_wall_ms, &state);
    resource_title(spec_kind_info(SPEC_KIND_POD), field_text(pod, "metadata.name"), &title);
    table_cell(table, TONE_NONE, "%s", field_text(pod, "metadata.namespace"));
    table_cell(table, TONE_BOLD, "%s", buf_text(&title));
    if (state.done)
        table_cell(table, state.tone, "%s", state.status);
    else
        table_cell(table, state.tone, "%zu/%zu", state.ready_count, state.containers_count);
    table_cell(table, TONE_NONE, "%s", field_text(pod, "spec.nodeName"));
    buf_fini(&title);
}

static void pod_trouble(struct status *status, const json_t *pod)
{
    struct pod_state state;
    const char *node = field_text(pod, "spec.nodeName");
    const char *message = pod_state_message(pod);
    pod_state_of(pod, status->now_wall_ms, &state);
    if (state.well || field_at(pod, "metadata.deletionTimestamp") != NULL)
        return;
    struct buf subject = BUF_INIT;
    struct buf cause = BUF_INIT;
    bool runs = strcmp(state.status, "Running") == 0;
    buf_printf(&subject, "pod/%s%s%s", field_text(pod, "metadata.name"),
               node[0] != '\0' ? " on " : "", node);
    buf_printf(&cause, "%s%s%s", runs ? "not ready" : state.status, message[0] != '\0' ? ": " : "",
               message);
    troubles_add(&status->troubles, buf_text(&subject), buf_text(&cause));
    buf_fini(&subject);
    buf_fini(&cause);
}

/* Without the versions of Deployments, which are ReplicaSets, too. */
static void add_workloads(struct status *status, const struct spec_kind_info *kind,
                          struct table *table)
{
    const json_t *list = json_object_get(status->workloads, kind->plural);
    for (size_t i = 0; i < json_array_size(list); i++) {
        const json_t *workload = json_array_get(list, i);
        if (kind != &spec_kind_replicaset || field_at(workload, "metadata.ownerReferences") == NULL)
            add_workload(status, kind, workload, table);
    }
}

static void show_workloads(struct status *status)
{
    struct table table;
    table_init(&table);
    table_column(&table, "NAMESPACE");
    table_column(&table, "WORKLOAD");
    table_column(&table, "READY");
    table_column(&table, "WHERE");
    for (size_t i = 0; i < WORKLOAD_KINDS_COUNT; i++)
        add_workloads(status, workload_kinds[i], &table);
    for (size_t i = 0; i < json_array_size(status->pods); i++) {
        const json_t *pod = json_array_get(status->pods, i);
        if (json_array_size(field_at(pod, "metadata.ownerReferences")) == 0)
            add_pod(status, pod, &table);
        pod_trouble(status, pod);
    }
    (void)fputc('\n', status->cli->io.out);
    if (table_is_empty(&table))
        (void)fputs("No workloads: shoal apply -f FILE\n", status->cli->io.out);
    else
        table_print(&table, status->cli, true);
    table_fini(&table);
}

/* ---- Ingresses */

/* Adds the problems that `describe` shows, too. */
static void ingress_troubles(struct status *status, const json_t *ingress)
{
    const json_t *problems = field_at(ingress, "status.shoal.problems");
    struct buf subject = BUF_INIT;
    /* An Ingress of another controller has no addresses here, and is that controller's concern. */
    if (json_array_size(field_at(ingress, "status.loadBalancer.ingress")) == 0)
        return;
    buf_printf(&subject, "ingress/%s", field_text(ingress, "metadata.name"));
    for (size_t i = 0; i < json_array_size(problems); i++) {
        const char *problem = json_string_value(json_array_get(problems, i));
        if (problem != NULL)
            troubles_add(&status->troubles, buf_text(&subject), problem);
    }
    buf_fini(&subject);
}

/* ---- the whole */

static void show_headline(struct status *status)
{
    FILE *out = status->cli->io.out;
    struct buf cluster = BUF_INIT;
    size_t alive = 0;
    size_t count = json_array_size(status->nodes);
    for (size_t i = 0; i < count; i++)
        alive += strcmp(field_text(json_array_get(status->nodes, i), "status.shoal.state"),
                        "alive") == 0;
    output_plain(&cluster, field_text(status->gossip, "clusterId"));
    (void)fprintf(out, "%sCluster %.8s%s: %zu member%s, %zu alive, as seen by ",
                  output_tone(status->cli, TONE_BOLD), buf_text(&cluster),
                  output_tone(status->cli, TONE_NONE), count, count == 1 ? "" : "s", alive);
    buf_clear(&cluster);
    output_plain(&cluster, field_text(status->gossip, "node"));
    (void)fprintf(out, "%s\n\n", buf_text(&cluster));
    buf_fini(&cluster);
}

static void show(struct status *status)
{
    FILE *out = status->cli->io.out;
    show_headline(status);
    quarantine_add_problems(status->quarantines, &status->troubles);
    show_members(status);
    show_workloads(status);
    for (size_t i = 0; i < json_array_size(status->ingresses); i++)
        ingress_troubles(status, json_array_get(status->ingresses, i));
    if (field_true(status->gossip, "holding"))
        troubles_add(&status->troubles, "healing is held",
                     "many members vanished at once, this may be a cut network");
    if (status->troubles.count == 0)
        (void)fprintf(out, "\n%sAll is well.%s\n", output_tone(status->cli, TONE_GOOD),
                      output_tone(status->cli, TONE_NONE));
    else
        (void)fprintf(out, "\n%sNot well%s\n", output_tone(status->cli, TONE_BAD),
                      output_tone(status->cli, TONE_NONE));
    troubles_print(&status->troubles, status->cli);
    if (status->warnings.count > 0)
        (void)fputs("\nWarnings\n", out);
    troubles_print(&status->warnings, status->cli);
}

static int show_json(const struct status *status)
{
    json_t *json =
        json_pack("{s:O, s:O, s:O, s:O}", "gossip", status->gossip, "nodes", status->nodes, "pods",
                  status->pods, "quarantines", status->quarantines);
    (void)json_object_update(json, status->workloads);
    char *text = json_dumps(json, JSON_INDENT(2) | JSON_SORT_KEYS);
    if (text != NULL)
        (void)fprintf(status->cli->io.out, "%s\n", text);
    free(text);
    json_decref(json);
    return text != NULL ? CLI_OK : CLI_FAILURE;
}

static int read_workloads(struct client *client, struct status *status, struct error *error)
{
    status->workloads = json_object();
    for (size_t i = 0; i < WORKLOAD_KINDS_COUNT; i++) {
        json_t *list = NULL;
        if (resource_list(client, workload_kinds[i], NULL, &list, error) < 0)
            return -1;
        (void)json_object_set_new(status->workloads, workload_kinds[i]->plural, list);
    }
    return 0;
}

static int run_status(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct client *client = NULL;
    struct status status = {.cli = cli, .now_wall_ms = cli->io.now_wall_ms()};
    int code = CLI_OK;
    if (cli_connect(cli, arguments, &client, &error) < 0 ||
        client_get(client, "/shoal/v1/gossip", &status.gossip, &error) < 0 ||
        resource_list(client, spec_kind_info(SPEC_KIND_NODE), NULL, &status.nodes, &error) < 0 ||
        read_workloads(client, &status, &error) < 0 ||
        resource_list(client, spec_kind_info(SPEC_KIND_POD), NULL, &status.pods, &error) < 0 ||
        resource_list(client, spec_kind_info(SPEC_KIND_INGRESS), NULL, &status.ingresses, &error) <
            0 ||
        quarantine_read(client, &status.quarantines, &error) < 0)
        code = cli_fail(cli, &error);
    else if (cli_value(arguments, "output") != NULL)
        code = show_json(&status);
    else
        show(&status);
    json_decref(status.gossip);
    json_decref(status.nodes);
    json_decref(status.workloads);
    json_decref(status.pods);
    json_decref(status.ingresses);
    json_decref(status.quarantines);
    troubles_fini(&status.troubles);
    troubles_fini(&status.warnings);
    return code;
}

const struct cli_command command_status = {
    .name = "status",
    .synopsis = "",
    .summary = "show the cluster on one screen: members, capacity, workloads, troubles",
    .description =
        "Of each node: what its pods have taken of what it has. Of each workload: how much of\n"
        "it is ready, and where. Below: what is not well, and why.",
    .examples = "shoal status\n"
                "shoal status --server host2 --token-file token     # as another member sees it",
    .options = options,
    .operands = CLI_OPERANDS_NONE,
    .remote = true,
    .run = run_status,
};
