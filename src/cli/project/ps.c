/* shoal ps: lists the pods of a project's services, or of the namespace. */
#include "base/json/list.h"
#include "base/json_foreach.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/pod/identity.h"
#include "model/pod/status.h"
#include "model/units/timestamp.h"
#include "src/cli/output/table.h"
#include "src/cli/project/context.h"
#include "src/cli/project/ps_format.h"
#include "src/cli/project/stopping.h"

static const struct cli_option options[] = {
    CLI_OPTION_NAMESPACE,
    {.name = "all", .letter = 'a', .help = "Include what has exited or was stopped"},
    {.name = "quiet", .letter = 'q', .help = "Print only the names of the pods"},
    {.name = "format",
     .value = "FORMAT",
     .help = "table, json for one object per line, or a text with fields such as {{.Name}}"},
    {.name = NULL},
};

struct ps {
    const struct project *project;
    bool shows_all, is_quiet;
    struct table table;
    json_t *rows; /* For --format. */
    size_t hidden_count;
};

/* Appends the ports that the Compose file publishes, or else the pod's host ports. */
static void describe_ports(const json_t *model, const json_t *pod, struct buf *text)
{
    JSON_ARRAY_FOREACH (port, field_at(model, "ports"))
        if (field_text(port, "published")[0] != '\0')
            buf_printf(text, "%s%s->%lld/%s", text->size_bytes > 0 ? ", " : "",
                       field_text(port, "published"), (long long)field_number(port, "target", 0),
                       field_text(port, "protocol"));
    JSON_ARRAY_FOREACH (port,
                        field_at(json_array_get(field_at(pod, "spec.containers"), 0), "ports"))
        if (model == NULL && field_number(port, "hostPort", 0) > 0)
            buf_printf(text, "%s%lld->%lld", text->size_bytes > 0 ? ", " : "",
                       (long long)field_number(port, "hostPort", 0),
                       (long long)field_number(port, "containerPort", 0));
}

/* Returns the name of a workload's service, and gets its model. */
static const char *service_of_workload(const struct project *project, const json_t *workload,
                                       const json_t **ret_model)
{
    json_t *services =
        project->compose != NULL ? field_at(project->compose->model, "services") : NULL;
    JSON_OBJECT_FOREACH (service, model, services) {
        json_auto_t *name = compose_project_workload_name(project->compose, service);
        if (string_equal(json_text(name), compose_base_name(workload))) {
            *ret_model = model;
            return service;
        }
    }
    return project_label(workload, COMPOSE_LABEL_PROJECT)[0] != '\0'
               ? compose_base_name(workload)
               : project_label(workload, "app");
}

/* `object` is the workload of the pod, or the pod itself. */
static void add_pod_row(struct ps *ps, const json_t *object, const json_t *pod)
{
    const wall_ms_t now_wall_ms = ps->project->cli->io.now_wall_ms();
    const json_t *model = NULL;
    struct pod_state state;
    char age[TIMESTAMP_TEXT_BYTES_MAX];
    buf_auto_t ports = BUF_INIT, status = BUF_INIT;
    pod_state_of(pod, now_wall_ms, &state);
    if (state.done && !ps->shows_all) {
        ps->hidden_count++;
        return;
    }
    const char *service = service_of_workload(ps->project, object, &model);
    buf_printf(&status, "%s%s", state.status,
               string_equal(state.status, "Running") && !state.healthy ? " (not ready)" : "");
    describe_ports(model, pod, &ports);
    json_array_append_new(ps->rows,
                          ps_format_row(pod, service, buf_text(&status), buf_text(&ports)));
    table_cell(&ps->table, TONE_NONE, "%s", project_name(pod));
    if (ps->is_quiet)
        return;
    table_cell(&ps->table, TONE_NONE, "%s", service);
    table_cell(&ps->table, state.tone, "%s", buf_text(&status));
    table_cell(&ps->table, TONE_NONE, "%lld", (long long)state.restarts);
    table_cell(
        &ps->table, TONE_NONE, "%s",
        timestamp_format_age(field_text(pod, "metadata.creationTimestamp"), now_wall_ms, age));
    table_cell(&ps->table, TONE_NONE, "%s", field_text(pod, "spec.nodeName"));
    table_cell(&ps->table, TONE_NONE, "%s", buf_text(&ports));
}

static void add_podless_row(struct ps *ps, const json_t *workload)
{
    const json_t *model = NULL;
    const bool is_stopped = stopping_is_stopped(workload);
    ps->hidden_count += is_stopped && !ps->shows_all;
    if (ps->is_quiet || (is_stopped && !ps->shows_all))
        return;
    table_cell(&ps->table, TONE_NONE, "-");
    table_cell(&ps->table, TONE_NONE, "%s", service_of_workload(ps->project, workload, &model));
    table_cell(&ps->table, TONE_NONE, "%s", is_stopped ? "Stopped" : "No pods");
    for (size_t i = 3; i < ps->table.columns_count; i++)
        table_cell(&ps->table, TONE_NONE, "-");
}

static void add_object_rows(struct ps *ps, const json_t *object, const json_t *pods)
{
    const bool is_service = ps->project->compose != NULL && project_kind(object)->has_indirect_pods;
    size_t count = 0;
    JSON_ARRAY_FOREACH (pod, pods) {
        if (is_service ? !project_is_service_pod(ps->project, pod, compose_base_name(object))
                       : !model_pod_belongs_to(pod, field_text(object, "metadata.uid")))
            continue;
        add_pod_row(ps, object, pod);
        count++;
    }
    if (project_kind(object)->standalone)
        add_pod_row(ps, object, object);
    else if (count == 0)
        add_podless_row(ps, object);
}

static int fill_rows(struct ps *ps, const struct cli_arguments *arguments, struct error *error)
{
    json_auto_t *objects = NULL, *pods = NULL;
    const bool selects = ps->project->compose != NULL || cli_operands_count(arguments) > 0;
    if ((selects && context_select(ps->project, arguments, &objects, error) < 0) ||
        project_list_pods(ps->project, &pods, error) < 0)
        return -1;
    JSON_ARRAY_FOREACH (object, objects)
        add_object_rows(ps, object, pods);
    for (size_t i = 0; i < json_array_size(pods) && !selects; i++)
        add_pod_row(ps, json_array_get(pods, i), json_array_get(pods, i));
    return 0;
}

static int run_ps(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct project project;
    const char *format = cli_value(arguments, "format");
    json_auto_t *rows = json_array();
    struct ps ps = {.project = &project,
                    .rows = rows,
                    .shows_all = cli_flag(arguments, "all", false),
                    .is_quiet = cli_flag(arguments, "quiet", false)};
    int code = project_init(&project, cli, arguments);
    table_column(&ps.table, "NAME");
    if (!ps.is_quiet)
        TABLE_COLUMNS(&ps.table, "SERVICE", "STATUS", "RESTARTS", "AGE", "NODE", "PORTS");
    if (context_open(&project, arguments, &error) < 0 || fill_rows(&ps, arguments, &error) < 0)
        code = error.code != ERROR_NONE ? cli_fail(cli, &error) : CLI_FAILURE;
    else if (format != NULL && !string_equal(format, "table") && !ps.is_quiet)
        code = ps_format_print(cli, format, rows, &error) < 0 ? cli_fail(cli, &error) : CLI_OK;
    else if (!table_is_empty(&ps.table))
        table_print(&ps.table, cli, !ps.is_quiet);
    else
        fprintf(cli->io.err, "No %spod runs in namespace %s.%s\n",
                project.compose != NULL ? "selected " : "", project.namespace_name,
                ps.hidden_count > 0 ? " `shoal ps --all` shows what has stopped." : "");
    table_fini(&ps.table);
    compose_project_free(project.compose);
    return code;
}

const struct cli_command command_ps = {
    .name = "ps",
    .synopsis = "[SERVICE...]",
    .summary = "List the pods of a Compose project",
    .description = "Outside a project's directory, lists the pods of the namespace.",
    .examples = "shoal ps --format 'table {{.Service}}\\t{{.State}}\\t{{.Health}}'",
    .options = options,
    .operands = CLI_OPERANDS_OTHER,
    .remote = true,
    .run = run_ps,
};
