/* shoal status: a one-screen summary of the cluster as one agent sees it. */
#include "src/cli/status/status.h"

#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/compare.h"
#include "base/json/dump.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/node_health.h"
#include "model/pod/identity.h"
#include "model/pod/status.h"
#include "model/units/display.h"
#include "model/units/timestamp.h"
#include "src/cli/client/resource.h"
#include "src/cli/hooks.h"
#include "src/cli/output/table.h"
#include "src/cli/project/project.h"
#include "src/cli/status/queue.h"

/* Allocation at or above this percentage is highlighted. */
#define FULL_PERCENT 90

static const struct cli_option options[] = {
    {.name = "namespace",
     .letter = 'n',
     .value = "NAME",
     .help = "Show only this namespace (default: all that you may see)"},
    {.name = "check", .help = "Exit with status 1 if there is a problem or a warning"},
    {.name = "problems", .help = "Show only problems, warnings and notes"},
    {.name = "output",
     .letter = 'o',
     .value = "json",
     .help = "Output format; JSON includes the underlying objects"},
    {.name = NULL},
};

/* ---- Nodes */

static enum tone tone_of(const char *state)
{
    if (string_equal(state, "alive"))
        return TONE_GOOD;
    if (string_equal(state, "left"))
        return TONE_DIM;
    return string_equal(state, "dead") ? TONE_BAD : TONE_WARN;
}

static void add_amounts(const json_t *node, struct table *table)
{
    static const char *const resources[] = {"cpu", "memory", "pods"};
    for (size_t i = 0; i < ARRAY_LENGTH(resources); i++) {
        char text[2 * MODEL_AMOUNT_TEXT_BYTES_MAX];
        uint64_t percent = 0;
        const char *used = field_text(field_at(node, "status.shoal.allocated"), resources[i]);
        const char *whole = field_text(field_at(node, "status.allocatable"), resources[i]);
        (void)model_amount_used(resources[i], used, whole, text, &percent);
        enum tone tone = percent >= FULL_PERCENT ? TONE_WARN : TONE_NONE;
        /* Only CPU and memory, the first two resources, show a percentage. */
        if (i < 2 && used[0] != '\0')
            table_cell(table, tone, "%s %llu%%", text, (unsigned long long)percent);
        else
            table_cell(table, tone, "%s", text);
    }
}

static void add_gpus(const json_t *node, struct table *table)
{
    json_t *allocated = field_at(node, "status.shoal.allocated");
    const unsigned long long count = status_count_gpus(field_at(node, "status.allocatable"));
    if (allocated == NULL)
        table_cell(table, TONE_NONE, "?/%llu", count);
    else
        table_cell(table, TONE_NONE, "%llu/%llu", status_count_gpus(allocated), count);
}

static void show_nodes(struct status *status)
{
    table_auto_t table = TABLE_INIT;
    TABLE_COLUMNS(&table, "NODE", "STATE", "FOR", "ADDRESS", "CPU", "MEMORY", "PODS");
    bool has_gpus = false, has_temporary = false;
    JSON_ARRAY_FOREACH (node, status->nodes) {
        has_gpus |= status_count_gpus(field_at(node, "status.allocatable")) > 0;
        has_temporary |= field_true(node, "status.shoal.temporary");
    }
    if (has_gpus)
        table_column(&table, "GPUS");
    if (has_temporary)
        table_column(&table, "TEMPORARY");
    JSON_ARRAY_FOREACH (node, status->nodes) {
        const json_t *ready = field_find(field_at(node, "status.conditions"), "type", "Ready");
        const bool is_joining = string_equal(field_text(ready, "reason"), "NotSynchronized");
        const bool is_faulty =
            node_fault_of(bytes_of_string(field_text(ready, "reason"))) != NODE_HEALTHY;
        const char *state = is_joining  ? "joining"
                            : is_faulty ? "unhealthy"
                                        : field_text(node, "status.shoal.state");
        const char *name = field_text(node, "metadata.name");
        const json_t *member = field_find(field_at(status->gossip, "members"), "id",
                                          field_text(node, "status.shoal.id"));
        char duration[TIMESTAMP_TEXT_BYTES_MAX];
        int64_t for_ms = field_number(node, "status.shoal.forMs", 0);
        duration_format(for_ms > 0 ? (uint64_t)for_ms : 0, duration);
        table_cell(&table, TONE_BOLD, "%s", name);
        table_cell(&table, tone_of(state), "%s", state);
        table_cell(&table, TONE_NONE, "%s", duration);
        table_cell(&table, TONE_NONE, "%s", field_text(member, "address"));
        add_amounts(node, &table);
        if (has_gpus)
            add_gpus(node, &table);
        if (has_temporary)
            table_cell(&table, TONE_NONE, "%s",
                       field_true(node, "status.shoal.temporary") ? "yes" : "no");
    }
    table_print(&table, status->cli, true);
}

/* ---- Workloads */

/* Returns the nodes of the pods that are neither terminating nor failed, by their owners' UIDs. */
static json_t *nodes_by_workload(const json_t *pods)
{
    json_t *placements = json_object();
    JSON_ARRAY_FOREACH (pod, pods) {
        json_t *node = field_at(pod, "spec.nodeName");
        const char *workload = json_text(
            json_object_get(field_at(pod, "metadata.annotations"), MODEL_ANNOTATION_WORKLOAD));
        if (json_string_length(node) == 0 || field_at(pod, "metadata.deletionTimestamp") != NULL ||
            string_equal(field_text(pod, "status.phase"), "Failed"))
            continue;
        if (workload[0] != '\0')
            json_append_to(placements, workload, json_incref(node));
        JSON_ARRAY_FOREACH (owner, field_at(pod, "metadata.ownerReferences"))
            if (!string_equal(field_text(owner, "uid"), workload))
                json_append_to(placements, field_text(owner, "uid"), json_incref(node));
    }
    return placements;
}

/* Appends the workload's pod count per node, such as "m1:2 m2:3". */
static void describe_placement(const json_t *names, struct buf *text)
{
    MEM_AUTO const char **nodes = MEM_NEW_ARRAY(const char *, json_array_size(names) + 1);
    size_t count = 0;
    JSON_ARRAY_FOREACH (name, names)
        nodes[count++] = json_text(name);
    ARRAY_SORT(nodes, count, compare_string_items);
    for (size_t first = 0, i = 1; i <= count; i++)
        if (i == count || !string_equal(nodes[i], nodes[first])) {
            buf_printf(text, "%s%s:%zu", first > 0 ? " " : "", nodes[first], i - first);
            first = i;
        }
}

static void add_workload(const json_t *placements, const struct model_kind_info *kind,
                         const json_t *workload, struct table *table)
{
    buf_auto_t where = BUF_INIT;
    buf_auto_t title = BUF_INIT;
    long long desired = status_desired_count(kind, workload);
    long long ready = status_ready_count(kind, workload);
    describe_placement(json_object_get(placements, field_text(workload, "metadata.uid")), &where);
    const char *project = project_label(workload, COMPOSE_LABEL_PROJECT);
    if (project[0] != '\0')
        buf_printf(&title, "service %s (%s)", compose_base_name(workload), project);
    else
        resource_title(kind, field_text(workload, "metadata.name"), &title);
    table_cell(table, TONE_NONE, "%s", field_text(workload, "metadata.namespace"));
    table_cell(table, TONE_BOLD, "%s", buf_text(&title));
    /* There is no status if the workload is quarantined or the agent is in safe mode. */
    if (field_at(workload, "status") == NULL)
        table_cell(table, TONE_WARN, "?/%lld", desired);
    else
        table_cell(table, ready >= desired ? TONE_GOOD : TONE_WARN, "%lld/%lld", ready, desired);
    table_cell(table, TONE_NONE, "%s", buf_text(&where));
}

static void add_pod(const struct status *status, const json_t *pod, struct table *table)
{
    struct pod_state state;
    buf_auto_t title = BUF_INIT;
    pod_state_of(pod, status->now_wall_ms, &state);
    resource_title(model_kind_info(MODEL_KIND_POD), field_text(pod, "metadata.name"), &title);
    table_cell(table, TONE_NONE, "%s", field_text(pod, "metadata.namespace"));
    table_cell(table, TONE_BOLD, "%s", buf_text(&title));
    if (state.done)
        table_cell(table, state.tone, "%s", state.status);
    else
        table_cell(table, state.tone, "%zu/%zu", state.ready_count, state.containers_count);
    table_cell(table, TONE_NONE, "%s", field_text(pod, "spec.nodeName"));
}

static void show_workloads(struct status *status)
{
    table_auto_t table = TABLE_INIT;
    json_auto_t *placements = nodes_by_workload(status->pods);
    TABLE_COLUMNS(&table, "NAMESPACE", "WORKLOAD", "READY", "WHERE");
    for (size_t i = 0; i < STATUS_WORKLOAD_KINDS_COUNT; i++)
        JSON_ARRAY_FOREACH (workload, json_object_get(status->lists, status_kinds[i]->plural))
            if (!status_is_revision(status_kinds[i], workload))
                add_workload(placements, status_kinds[i], workload, &table);
    JSON_ARRAY_FOREACH (pod, status->pods) {
        if (json_array_size(field_at(pod, "metadata.ownerReferences")) == 0)
            add_pod(status, pod, &table);
    }
    if (table_is_empty(&table))
        fputs(status->is_partial                  ? "No workloads that you may see.\n"
              : json_array_size(status->pods) > 0 ? "No long-running workloads.\n"
                                                  : "No workloads: shoal apply -f FILE\n",
              status->cli->io.out);
    else
        table_print(&table, status->cli, true);
}

/* ---- The report */

static void show_headline(struct status *status)
{
    FILE *out = status->cli->io.out;
    buf_auto_t cluster = BUF_INIT;
    size_t alive = 0;
    size_t count = json_array_size(status->nodes);
    for (size_t i = 0; i < count; i++)
        alive += string_equal(field_text(json_array_get(status->nodes, i), "status.shoal.state"),
                              "alive");
    output_plain(&cluster, field_text(status->gossip, "clusterId"));
    fprintf(out, "%sCluster %.8s%s: %zu node%s, %zu alive, as seen by ",
            output_tone(status->cli, TONE_BOLD), buf_text(&cluster),
            output_tone(status->cli, TONE_NONE), count, count == 1 ? "" : "s", alive);
    buf_clear(&cluster);
    output_plain(&cluster, field_text(status->gossip, "node"));
    fprintf(out, "%s\n\n", buf_text(&cluster));
}

static void show_namespace(const struct status *status)
{
    buf_auto_t line = BUF_INIT;
    buf_printf(&line, "Namespace %s", status->namespace_name);
    buf_printf(&line, ", as seen by %s", field_text(status->report, "node"));
    cli_print(status->cli, buf_text(&line));
    fputc('\n', status->cli->io.out);
}

static bool is_healthy(const struct status *status)
{
    return status->problems.count == 0 && status->warnings.count == 0;
}

static void show_section(const struct status *status, enum tone tone, const char *title,
                         const struct problems *problems)
{
    fprintf(status->cli->io.out, "\n%s%s%s\n", output_tone(status->cli, tone), title,
            output_tone(status->cli, TONE_NONE));
    problems_print(problems, status->cli);
}

static void show_voter_notice(struct cli *cli, const json_t *gossip)
{
    buf_auto_t notice = BUF_INIT;
    output_plain(&notice, field_text(gossip, "roster.notice"));
    if (notice.size_bytes > 0)
        fprintf(cli->io.out, "\nNote: %s\n", buf_text(&notice));
}

/* A new node learns of the voters within a second. */
#define NOTICE_POLLS_MAX 20
#define NOTICE_POLL_MS   100

void cli_print_voter_notice(struct cli *cli, const char *address)
{
    const struct cli_server server = {.address = address};
    struct client *client = client_new(cli->program->transport_factory, &server, &ERROR_INIT);
    if (client == NULL)
        return;
    for (int i = 0; i < NOTICE_POLLS_MAX; i++) {
        json_auto_t *gossip = NULL;
        if (client_get(client, "/shoal/v1/gossip", &gossip, &ERROR_INIT) < 0 ||
            json_array_size(field_at(gossip, "roster.voters")) > 0) {
            show_voter_notice(cli, gossip);
            break;
        }
        client_sleep(client, NOTICE_POLL_MS);
    }
    client_free(client);
}

/* An agent that hangs must not hold up the shutdown of its host. */
#define VOTE_QUERY_TIMEOUT_MS 2000

void cli_warn_of_lost_majority(struct cli *cli, const char *address)
{
    const struct cli_server server = {.address = address};
    const struct client_request request = {
        .method = "GET", .path = "/shoal/v1/gossip", .idle_timeout_ms = VOTE_QUERY_TIMEOUT_MS};
    struct client_response response;
    struct client *client = client_new(cli->program->transport_factory, &server, &ERROR_INIT);
    if (client != NULL && client_request(client, &request, &response, &ERROR_INIT) == 0) {
        json_auto_t *gossip =
            json_loadb((const char *)response.body.data, response.body.size_bytes, 0, NULL);
        const json_t *voter =
            field_find(field_at(gossip, "roster.voters"), "name", field_text(gossip, "node"));
        if (field_true(voter, "essential") && !field_true(voter, "handsOver"))
            fputs("Warning: the other nodes have no majority without this one. While it is off, "
                  "pods with leases stop and most writes fail. Nodes that come and go should run "
                  "with --temporary.\n",
                  cli->io.err);
        client_response_fini(&response);
    }
    if (client != NULL)
        client_free(client);
}

static void show_cluster(struct status *status)
{
    const json_t *objects = field_at(status->gossip, "limits.objects");
    if (status->namespace_name[0] != '\0') {
        show_namespace(status);
    } else if (status->gossip != NULL && status->nodes != NULL) {
        show_headline(status);
    }
    if (status->nodes != NULL) {
        show_nodes(status);
        show_voter_notice(status->cli, status->gossip);
        fputc('\n', status->cli->io.out);
    }
    show_workloads(status);
    status_show_devices(status);
    queue_show(status->cli, status->queue);
    status_show_replicas(status);
    if (objects != NULL) /* A tenant may not read it. */
        fprintf(status->cli->io.out, "\nStored objects: %lld of %lld\n",
                (long long)field_number(objects, "used", 0),
                (long long)field_number(objects, "max", 0));
    HOOKS_CALL(features_cli, show_status, status);
}

static void show(struct status *status, bool problems_only)
{
    if (!problems_only)
        show_cluster(status);
    if (status->problems.count > 0)
        show_section(status, status->has_failure ? TONE_BAD : TONE_WARN,
                     status->has_failure ? "Problems" : "In progress", &status->problems);
    if (status->warnings.count > 0)
        show_section(status, TONE_WARN, "Warnings", &status->warnings);
    if (is_healthy(status))
        show_section(status, TONE_GOOD,
                     status->is_partial ? "No problems that you may see." : "All is well.",
                     &status->problems);
    if (status->notes.count > 0)
        show_section(status, TONE_NONE, "Notes", &status->notes);
}

static int show_json(const struct status *status, bool problems_only)
{
    json_auto_t *json =
        json_pack("{s:b, s:o, s:o, s:o}", "healthy", (int)is_healthy(status), "problems",
                  problems_json(&status->problems), "warnings", problems_json(&status->warnings),
                  "notes", problems_json(&status->notes));
    if (!problems_only) {
        json_object_update_new(json, json_pack("{s:O*, s:O*, s:O*, s:O*, s:O*}", "gossip",
                                               status->gossip, "nodes", status->nodes, "pods",
                                               status->pods, "quarantines", status->quarantines,
                                               "queue", status->queue));
        json_object_update(json, status->lists);
    }
    char *text = json_dump_text(json, JSON_INDENT(2) | JSON_SORT_KEYS);
    if (text != NULL)
        fprintf(status->cli->io.out, "%s\n", text);
    free(text);
    return text != NULL ? CLI_OK : CLI_FAILURE;
}

static int report(struct status *status, const struct cli_arguments *arguments)
{
    int code = CLI_OK;
    bool problems_only = cli_flag(arguments, "problems", false);
    if (cli_value(arguments, "output") != NULL)
        code = show_json(status, problems_only);
    else
        show(status, problems_only);
    const bool needs_attention = status->has_failure || status->warnings.count > 0;
    return cli_flag(arguments, "check", false) && needs_attention ? CLI_FAILURE : code;
}

static int run_status(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct client *client = NULL;
    struct status status = {
        .cli = cli, .now_wall_ms = cli->io.now_wall_ms(), .lists = json_object()};
    bool failed = cli_connect(cli, arguments, &client, &error) < 0 ||
                  status_read(&status, client, arguments, &error) < 0;
    int code = failed ? cli_fail(cli, &error) : report(&status, arguments);
    status_fini(&status);
    return code;
}

const struct cli_command command_status = {
    .name = "status",
    .synopsis = "",
    .summary = "Show cluster health, capacity and workloads",
    .description =
        "Shows each node's allocated and total resources, each workload's ready pods and their "
        "nodes,\n"
        "and all problems, each with a hint. Warnings are problems that break nothing yet, such "
        "as\n"
        "a limit that is 80% used. The report covers only what your role lets you read.\n"
        "It also shows which pods hold GPUs, and the first entries of the queue of waiting pods.",
    .examples = "shoal status\n"
                "shoal status --check >report || mail -s shoal ops <report\n"
                "shoal status --context shoal/host2   # as another node sees it",
    .options = options,
    .remote = true,
    .run = run_status,
};
