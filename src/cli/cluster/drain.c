/* shoal node cordon, uncordon and drain: prepare nodes for maintenance. */
#include "src/cli/cluster/drain.h"

#include <stdlib.h>
#include <string.h>

#include "base/json/dump.h"
#include "base/json/parse.h"
#include "base/text.h"
#include "model/decode/disruption_budget.h"
#include "model/encoding/json_field.h"
#include "model/object/harm.h"
#include "model/units/timestamp.h"
#include "src/cli/client/patch.h"
#include "src/cli/volumes/volume_move.h"

#define POLL_MS        250
#define TIMEOUT_TEXT   "5m"
#define DEFAULT_LEASES "/apis/coordination.k8s.io/v1/namespaces/default/leases"

static const struct cli_option drain_options[] = {
    {.name = "timeout",
     .value = "DURATION",
     .help = "Time to wait before giving up (default: " TIMEOUT_TEXT ")"},
    {.name = "force", .help = "Also delete pods that have no controller"},
    {.name = "move-volumes", .help = "Move the node's volumes to other nodes first"},
    {.name = "grace-period",
     .value = "SECONDS",
     .help = "Time for pods to terminate (default: from the pod spec)"},
    {.name = "ignore-daemonsets",
     .help = "Accepted for kubectl compatibility; DaemonSet pods are always ignored"},
    {.name = "delete-emptydir-data",
     .help = "Accepted for kubectl compatibility; emptyDir data is always deleted"},
    CLI_OPTION_YES,
    {.name = NULL},
};

/* Reads the operands as node names. Returns false if there are none or too many. */
static bool take_nodes(const struct cli_arguments *arguments, struct resources *ret_nodes)
{
    *ret_nodes = (struct resources){.count = 0};
    for (size_t i = 0; i < cli_operands_count(arguments) && i < RESOURCES_MAX; i++) {
        const char *name = cli_operand(arguments, i);
        if (string_has_prefix(name, "node/"))
            name += 5;
        ret_nodes->items[ret_nodes->count++] =
            (struct resource){.kind = &model_kind_node, .name = name};
    }
    return ret_nodes->count > 0 && ret_nodes->count == cli_operands_count(arguments);
}

static int set_unschedulable(struct cli *cli, const struct cli_arguments *arguments, bool cordon)
{
    struct resources nodes;
    if (!take_nodes(arguments, &nodes))
        return cli_usage_error(cli, arguments, "specify one or more nodes");
    return patch_all(cli, arguments, &nodes, NULL, PATCH_MERGE,
                     json_pack("{s:{s:b}}", "spec", "unschedulable", (int)cordon),
                     cordon ? "cordoned" : "uncordoned");
}

static int run_cordon(struct cli *cli, const struct cli_arguments *arguments)
{
    return set_unschedulable(cli, arguments, true);
}

static int run_uncordon(struct cli *cli, const struct cli_arguments *arguments)
{
    return set_unschedulable(cli, arguments, false);
}

/* ---- Drain */

/* Returns false for DaemonSet pods and finished pods, which are not evicted. */
static bool is_evictable(const json_t *pod)
{
    const char *phase = field_text(pod, "status.phase");
    return field_find(field_at(pod, "metadata.ownerReferences"), "kind", "DaemonSet") == NULL &&
           !STRING_IS_ONE_OF(phase, "Succeeded", "Failed");
}

/* Returns true if the pod has no controller to recreate it. */
static bool is_unmanaged(const json_t *pod)
{
    return json_array_size(field_at(pod, "metadata.ownerReferences")) == 0;
}

static bool is_selected(const json_t *budgets, const json_t *pod)
{
    bool selected = false;
    for (size_t i = 0; i < json_array_size(budgets) && !selected; i++) {
        const json_t *item = json_array_get(budgets, i);
        KUBE_LOCAL_TREE(pod_disruption_budget, typed, item);
        const struct model_budget budget = model_budget_of(typed->spec);
        selected =
            string_equal(typed->metadata->namespace_name, field_text(pod, "metadata.namespace")) &&
            model_budget_selects(&budget, pod);
    }
    return selected;
}

static bool drains(const struct drain *drain, const json_t *pod)
{
    return is_evictable(pod) &&
           (drain->budgets == NULL || (!is_unmanaged(pod) && is_selected(drain->budgets, pod)));
}

/* A drain in progress. */
struct draining {
    const struct drain *drain;
    const char *node;
    json_t *reported; /* Maps a pod's UID to the last message printed for it. */
    json_t *pods;     /* The node's pods in the last round. */
    struct buf wait;  /* Why the last blocked pod was not evicted; empty if none was blocked. */
};

/* Prints a pod's progress, unless the message repeats the previous one. */
static void print_progress(struct draining *draining, const json_t *pod, const char *what)
{
    FILE *out = draining->drain->cli->io.out;
    const char *uid = field_text(pod, "metadata.uid");
    const char *before = json_string_value(json_object_get(draining->reported, uid));
    if (before != NULL && string_equal(before, what))
        return;
    fprintf(out, "%s\n", what);
    (void)fflush(out);
    json_object_set_new(draining->reported, uid, json_string(what));
}

/* Reports a blocked eviction, preferring the budget's explanation to the generic message. */
static void report_blocked(struct draining *draining, const json_t *pod,
                           const struct client_response *response, const struct error *error)
{
    json_auto_t *json = json_parse_buf(&response->body);
    const char *cause = field_text(json_array_get(field_at(json, "details.causes"), 0), "message");
    buf_clear(&draining->wait);
    buf_printf(&draining->wait, "pod/%s is waiting: %s", field_text(pod, "metadata.name"),
               cause[0] != '\0' ? cause : error->message);
    print_progress(draining, pod, buf_text(&draining->wait));
}

static char *eviction_of(const json_t *pod, long grace_s)
{
    json_auto_t *eviction =
        json_pack("{s:s, s:s, s:{s:s}, s:{}}", "apiVersion", "policy/v1", "kind", "Eviction",
                  "metadata", "name", field_text(pod, "metadata.name"), "deleteOptions");
    if (grace_s >= 0)
        json_object_set_new(json_object_get(eviction, "deleteOptions"), "gracePeriodSeconds",
                            json_integer(grace_s));
    return json_dump_text(eviction, JSON_COMPACT);
}

/* Requests a pod's eviction. Returns 0 even if a budget blocks it; the next round retries. */
static int evict(struct draining *draining, const json_t *pod, struct error *error)
{
    struct client_response response;
    struct error rejection = ERROR_INIT;
    buf_auto_t text = BUF_INIT;
    const char *name = field_text(pod, "metadata.name");
    char *body = eviction_of(pod, draining->drain->grace_s);
    resource_path(&model_kind_pod, field_text(pod, "metadata.namespace"), name, &text);
    buf_append_text(&text, "/eviction");
    const struct client_request request = {.method = "POST",
                                           .path = buf_text(&text),
                                           .content_type = "application/json",
                                           .body = {(const uint8_t *)body, strlen(body)}};
    int result = client_request(draining->drain->client, &request, &response, error);
    free(body);
    buf_clear(&text);
    if (result == 0) {
        if (client_response_check(&response, &rejection) == 0) {
            buf_printf(&text, "evicting pod/%s", name);
            print_progress(draining, pod, buf_text(&text));
        } else if (rejection.code == ERROR_LIMIT) {
            report_blocked(draining, pod, &response, &rejection);
            /* ERROR_NOT_FOUND means the pod is already gone. */
        } else if (rejection.code != ERROR_NOT_FOUND) {
            *error = rejection;
            result = -1;
        }
        client_response_fini(&response);
    }
    return result;
}

/* Runs one round of evictions and counts the pods that were still on the node. */
static int evict_all(struct draining *draining, const char *query, size_t *ret_left_count,
                     struct error *error)
{
    const struct drain *drain = draining->drain;
    json_t *pods = NULL;
    int result = resource_select(drain->client, &model_kind_pod, NULL, query, &pods, error);
    *ret_left_count = 0;
    buf_clear(&draining->wait);
    for (size_t i = 0; i < json_array_size(pods) && result == 0; i++) {
        const json_t *pod = json_array_get(pods, i);
        if (!drains(drain, pod))
            continue;
        ++*ret_left_count;
        if (is_unmanaged(pod) && !drain->force)
            result = error_set(error, ERROR_INVALID,
                               "pod/%s has no controller and would not be recreated; use --force",
                               field_text(pod, "metadata.name"));
        else if (field_at(pod, "metadata.deletionTimestamp") == NULL)
            result = evict(draining, pod, error);
    }
    json_decref(draining->pods);
    draining->pods = pods;
    return result;
}

/* The agents move the vote of a cordoned node by themselves. Fails with ERROR_UNAVAILABLE until
 * they are done. Listing Leases proves that the new voters know of the change. */
static int check_vote(const struct drain *drain, const char *node, struct error *error)
{
    json_auto_t *view = NULL, *leases = NULL;
    if (client_get(drain->client, "/shoal/v1/gossip", &view, error) < 0)
        return -1;
    const json_t *voters = field_at(view, "roster.voters");
    const json_t *voter = field_find(voters, "name", node);
    if (field_true(voter, "handsOver"))
        return error_set(error, ERROR_UNAVAILABLE, "its vote has not moved to another node");
    if (field_true(voter, "essential"))
        fprintf(drain->cli->io.err,
                "Warning: no other node can take the vote of %s, because they are down, "
                "cordoned, unhealthy or temporary. While it is off, pods with leases stop and most "
                "writes fail. Nodes that come and go should run with --temporary.\n",
                node);
    return voter != NULL || json_array_size(voters) == 0
               ? 0
               : client_get(drain->client, DEFAULT_LEASES, &leases, error);
}

static int await_vote(const struct drain *drain, const char *node, struct error *error)
{
    for (;; client_sleep(drain->client, POLL_MS)) {
        struct error delay = ERROR_INIT;
        if (check_vote(drain, node, &delay) == 0)
            return 0;
        if (delay.code == ERROR_DENIED) {
            fprintf(drain->cli->io.err, "Warning: not waiting for the node's vote to move: %s\n",
                    delay.message);
            return 0;
        }
        if (delay.code != ERROR_UNAVAILABLE || client_now_ms(drain->client) >= drain->until_ms)
            return error_set(error, delay.code, "node %s has no pods left, but %s", node,
                             delay.message);
    }
}

int drain_node(const struct drain *drain, const char *node, struct error *error)
{
    struct draining draining = {
        .drain = drain, .node = node, .reported = json_object(), .wait = BUF_INIT};
    buf_auto_t query = BUF_INIT;
    size_t left_count = 1;
    int result = 0;
    percent_append(&query, "fieldSelector=spec.nodeName%3D", node);
    buf_append_byte(&query, '&');
    while (result == 0 && left_count > 0) {
        result = evict_all(&draining, buf_text(&query), &left_count, error);
        if (result == 0 && left_count > 0 && client_now_ms(drain->client) >= drain->until_ms)
            result = error_set(error, ERROR_TIMEOUT, "node %s: %zu pod%s still running%s%s", node,
                               left_count, left_count > 1 ? "s are" : " is",
                               draining.wait.size_bytes > 0 ? "; " : "", buf_text(&draining.wait));
        else if (result == 0 && left_count > 0)
            client_sleep(drain->client, POLL_MS);
    }
    if (result == 0 && drain->budgets == NULL)
        result = drain_await_replicas(drain, node, draining.pods, error);
    if (result == 0 && drain->budgets == NULL)
        result = await_vote(drain, node, error);
    if (result == 0 && drain->budgets == NULL)
        fprintf(drain->cli->io.out, "node/%s drained\n", node);
    buf_fini(&draining.wait);
    json_decref(draining.reported);
    json_decref(draining.pods);
    return result;
}

/* Lets the user confirm the drain of each node before any is cordoned. */
static int try_cordons(struct client *client, const struct resources *nodes, struct error *error)
{
    for (size_t i = 0; i < nodes->count; i++) {
        buf_auto_t path = BUF_INIT;
        resource_path(&model_kind_node, NULL, nodes->items[i].name, &path);
        buf_append_text(&path, "?dryRun=All");
        if (client_patch(client, buf_text(&path), "{\"spec\":{\"unschedulable\":true}}", error) < 0)
            return error_prefix(error, "node/%s", nodes->items[i].name);
    }
    return 0;
}

static int run_drain(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct resources nodes;
    struct drain drain = {.cli = cli, .grace_s = -1, .force = cli_flag(arguments, "force", false)};
    const char *timeout = cli_value(arguments, "timeout");
    uint64_t timeout_ms = 0;
    if (duration_parse(timeout != NULL ? timeout : TIMEOUT_TEXT, &timeout_ms, &error) < 0 ||
        arguments_number(arguments, "grace-period", 0, 86400, &drain.grace_s, &error) < 0)
        return cli_usage_error(cli, arguments, "%s", error.message);
    if (!take_nodes(arguments, &nodes))
        return cli_usage_error(cli, arguments, "specify one or more nodes");
    if (cli_flag(arguments, "move-volumes", false))
        cli->averted_harm = MODEL_HARM_STRANDED_BY_VOLUME;
    if (cli_connect(cli, arguments, &drain.client, &error) < 0 ||
        (nodes.count > 1 && try_cordons(drain.client, &nodes, &error) < 0))
        return cli_fail(cli, &error);
    int code = set_unschedulable(cli, arguments, true);
    if (code != CLI_OK)
        return code;
    const struct volume_mover mover = {
        .cli = cli, .client = drain.client, .timeout_ms = timeout_ms};
    for (size_t i = 0; i < nodes.count && cli_flag(arguments, "move-volumes", false); i++)
        if (volume_move_all(&mover, nodes.items[i].name, &error) < 0)
            return cli_fail(cli, &error);
    drain.until_ms = client_now_ms(drain.client) + timeout_ms;
    for (size_t i = 0; i < nodes.count && code == CLI_OK; i++)
        if (drain_node(&drain, nodes.items[i].name, &error) < 0)
            code = cli_fail(cli, &error);
    return code;
}

const struct cli_command command_cordon = {
    .name = "node cordon",
    .synopsis = "NODE...",
    .summary = "Mark nodes as unschedulable",
    .description = "Running pods are not affected. The node must be reachable.",
    .examples = "shoal node cordon m3",
    .operands = CLI_OPERANDS_OTHER,
    .remote = true,
    .run = run_cordon,
};

const struct cli_command command_uncordon = {
    .name = "node uncordon",
    .synopsis = "NODE...",
    .summary = "Mark nodes as schedulable",
    .description = "See `shoal node cordon`.",
    .examples = "shoal node uncordon m3",
    .operands = CLI_OPERANDS_OTHER,
    .remote = true,
    .run = run_uncordon,
};

const struct cli_command command_drain = {
    .name = "node drain",
    .synopsis = "NODE...",
    .summary = "Drain nodes in preparation for maintenance",
    .description =
        "Cordons the nodes, evicts their pods so that they start elsewhere, and waits until all "
        "are\n"
        "gone. DaemonSet pods are not evicted, and PodDisruptionBudgets can delay an eviction.\n"
        "It asks first if a pod could not start elsewhere, for example because its volume is on\n"
        "the node. With --move-volumes, the data moves first, as in `shoal volume move`.\n"
        "If a volume on the node has replicas, the drain waits until they have its last writes.\n"
        "It also waits until the node's vote has moved, if another node can take it.",
    .examples = "shoal node drain m3 && ssh m3 reboot\n"
                "shoal node uncordon m3",
    .options = drain_options,
    .operands = CLI_OPERANDS_OTHER,
    .remote = true,
    .run = run_drain,
};
