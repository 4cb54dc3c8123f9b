/* shoal why: explains the placement of a workload's pods. */
#include <string.h>

#include "base/json_foreach.h"
#include "model/encoding/json_field.h"
#include "src/cli/client/resource.h"
#include "src/cli/output/table.h"
#include "src/cli/project/context.h"
#include "src/cli/status/queue.h"

static const struct cli_option options[] = {
    CLI_OPTION_NAMESPACE,
    {.name = "output", .letter = 'o', .value = "json", .help = "Output format"},
    {.name = NULL},
};

static void show_slots(struct cli *cli, const json_t *slots)
{
    table_auto_t table = TABLE_INIT;
    TABLE_COLUMNS(&table, "REPLICA", "POD", "NODE", "WHY IT IS NOT READY");
    JSON_ARRAY_FOREACH (slot, slots) {
        const char *pod = field_text(slot, "pod"), *node = field_text(slot, "node");
        const char *reason = field_text(slot, "reason");
        table_cell(&table, TONE_NONE, "%lld", (long long)field_number(slot, "slot", 0));
        table_cell(&table, TONE_NONE, "%s", pod[0] != '\0' ? pod : "<none>");
        table_cell(&table, TONE_NONE, "%s", node[0] != '\0' ? node : "<none>");
        table_cell(&table, TONE_WARN, "%s", reason[0] != '\0' ? reason : "-");
    }
    table_print(&table, cli, true);
}

static void show_nodes(struct cli *cli, const json_t *slot)
{
    const json_t *nodes = field_at(slot, "nodes");
    table_auto_t table = TABLE_INIT;
    TABLE_COLUMNS(&table, "NODE", "VERDICT");
    JSON_ARRAY_FOREACH (node, nodes) {
        table_cell(&table, TONE_BOLD, "%s", field_text(node, "name"));
        table_cell(&table, field_true(node, "fits") ? TONE_GOOD : TONE_WARN, "%s",
                   field_text(node, "verdict"));
    }
    fprintf(cli->io.out,
            "\n"
            "Replica %lld, nodes in order of preference:\n",
            (long long)field_number(slot, "slot", 0));
    table_print(&table, cli, true);
    fprintf(cli->io.out, "Next: %s\n", field_text(slot, "next"));
}

static void show(struct cli *cli, const json_t *slots, const json_t *queue)
{
    if (json_array_size(slots) == 0) {
        fprintf(cli->io.out, "No pods exist, and none are desired.\n");
        return;
    }
    show_slots(cli, slots);
    queue_show_position(cli, queue);
    if (field_at(json_array_get(slots, 0), "nodes") != NULL)
        show_nodes(cli, json_array_get(slots, 0));
}

static int query(struct client *client, const struct cli_arguments *arguments,
                 const struct model_kind_info *kind, const char *name, json_t **ret_response,
                 struct error *error)
{
    buf_auto_t path = BUF_INIT;
    resource_path(kind, resource_namespace(arguments), name, &path);
    buf_append_text(&path, "/why");
    return client_get(client, buf_text(&path), ret_response, error);
}

/* Resolves a bare name by trying pods and then each workload kind. */
static int query_by_name(struct client *client, const struct cli_arguments *arguments,
                         const char *name, json_t **ret_response, struct error *error)
{
    struct error denial = ERROR_INIT;
    int result = -1;
    for (int i = 0; i < MODEL_KINDS_COUNT && result < 0; i++) {
        const struct model_kind_info *kind = model_kind_info((enum model_kind)i);
        if (!model_kind_is_workload(kind))
            continue;
        *error = (struct error)ERROR_INIT;
        result = query(client, arguments, kind, name, ret_response, error);
        if (result < 0 && error->code == ERROR_DENIED)
            denial = *error; /* A Role may cover only some kinds. */
        else if (result < 0 && error->code != ERROR_NOT_FOUND)
            return result;
    }
    if (result == 0)
        return 0;
    *error = denial;
    if (denial.code != ERROR_NONE)
        return -1;
    return error_set(error, ERROR_NOT_FOUND, "namespace %s has no pod or workload named %s",
                     resource_namespace(arguments), name);
}

static int run_why(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct resources resources = {.count = 0};
    struct client *client = NULL;
    json_auto_t *response = NULL;
    const char *first = arguments->operands_count > 0 ? arguments->operands[0] : "";
    bool name_alone = arguments->operands_count == 1 && strchr(first, '/') == NULL;
    int result = name_alone ? 0 : resources_parse(arguments, &resources, &error);
    if (result == 0 && !name_alone && (resources.count != 1 || resources.items[0].name == NULL)) {
        resources_fini(&resources);
        return cli_usage_error(cli, arguments,
                               "specify an object: shoal why POD, or shoal why KIND NAME");
    }
    if (result == 0)
        result = cli_connect(cli, arguments, &client, &error);
    if (result == 0)
        result = name_alone ? query_by_name(client, arguments, first, &response, &error)
                            : query(client, arguments, resources.items[0].kind,
                                    resources.items[0].name, &response, &error);
    if (result == 0 && cli_value(arguments, "output") != NULL)
        result = output_document(cli, response, false, &error);
    else if (result == 0)
        show(cli, field_at(response, "slots"), field_at(response, "queue"));
    resources_fini(&resources);
    return result < 0 ? cli_fail(cli, &error) : CLI_OK;
}

const struct cli_command command_why = {
    .name = "why",
    .synopsis = "NAME | KIND NAME | KIND/NAME",
    .summary = "Explain where pods are placed and why they are pending",
    .description =
        "Accepts a pod, a workload, or a service of this directory's Compose project. Shows each\n"
        "node's verdict for the first pending pod, and what happens next. If pods wait for\n"
        "capacity, it also shows their position in the queue, and the reservations up to there.",
    .examples = "shoal why web\n"
                "shoal why pod web-7d4b9c6f5-x8k2p",
    .options = options,
    .operands = CLI_OPERANDS_KINDS,
    .remote = true,
    .resolve = context_resolve_workload,
    .run = run_why,
};
