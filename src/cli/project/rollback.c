/* shoal rollback: deploys an earlier revision of a Compose project. */
#include <string.h>

#include "base/json_foreach.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/object/revision.h"
#include "model/units/timestamp.h"
#include "src/cli/client/patch.h"
#include "src/cli/objects/convert.h"
#include "src/cli/output/table.h"
#include "src/cli/project/clusters/wrong_cluster_guard.h"
#include "src/cli/project/context.h"
#include "src/cli/project/namespace_choice.h"
#include "src/cli/project/networks/replaced_tokens.h"
#include "src/cli/project/revisions.h"
#include "src/cli/project/same_name_projects.h"
#include "src/cli/project/sharing/up_values.h"
#include "src/cli/project/stopping.h"
#include "src/cli/project/up.h"
#include "src/cli/workloads/rollout.h"

static const struct cli_option options[] = {
    CONVERT_PROJECT_OPTIONS,
    CLI_OPTION_NAMESPACE,
    {.name = "to-revision",
     .value = "NUMBER",
     .help = "Revision to deploy (default: the last other one that succeeded)"},
    {.name = "list", .help = "List the revisions instead"},
    {.name = "wait", .help = "Wait until all services are ready (default: true)"},
    {.name = "timeout", .value = "DURATION", .help = "Time to wait (default: 10m)"},
    {.name = "dry-run", .help = "Show what would change"},
    CLI_OPTION_YES,
    {.name = NULL},
};

static void add_known(struct table *table, const char *text)
{
    table_cell(table, TONE_NONE, "%s", text[0] != '\0' ? text : "-");
}

static void print_revisions(struct cli *cli, const json_t *revisions)
{
    table_auto_t table = TABLE_INIT;
    TABLE_COLUMNS(&table, "REVISION", "AGE", "AUTHOR", "COMMIT", "RESULT", "CHANGE-CAUSE");
    JSON_ARRAY_FOREACH (revision, revisions) {
        const char *result = project_annotation(revision, HISTORY_ANNOTATION_RESULT);
        char age[TIMESTAMP_TEXT_BYTES_MAX];
        table_cell(&table, TONE_NONE, "%ld", project_history_number(revision));
        table_cell(&table, TONE_NONE, "%s",
                   timestamp_format_age(field_text(revision, "metadata.creationTimestamp"),
                                        cli->io.now_wall_ms(), age));
        add_known(&table, project_annotation(revision, HISTORY_ANNOTATION_AUTHOR));
        add_known(&table, project_annotation(revision, HISTORY_ANNOTATION_COMMIT));
        table_cell(&table,
                   STRING_IS_ONE_OF(result, HISTORY_FAILED, HISTORY_REVERTED) ? TONE_BAD
                                                                              : TONE_NONE,
                   "%s", result);
        table_cell(&table, TONE_NONE, "%s", project_annotation(revision, MODEL_ANNOTATION_CAUSE));
    }
    table_print(&table, cli, true);
}

/* Finds revision `number`, or the default if that is NULL. Returns NULL on error. */
static const json_t *find_target(const struct project *project, const json_t *revisions,
                                 const char *number, struct error *error)
{
    const json_t *target = number == NULL ? project_history_previous(revisions) : NULL;
    for (size_t i = 0; i < json_array_size(revisions) && number != NULL; i++)
        if (string_equal(project_label(json_array_get(revisions, i), HISTORY_LABEL_REVISION),
                         number))
            target = json_array_get(revisions, i);
    if (target == NULL)
        error_set(error, ERROR_NOT_FOUND,
                  "project %s has no %s%s; to list its revisions, run: shoal rollback %s -n "
                  "%s --list",
                  project->compose->label,
                  number != NULL ? "revision " : "earlier revision that succeeded",
                  string_or_empty(number), project->compose->label, project->namespace_name);
    return target;
}

static void keep_route_keys(struct up *up, json_t *live, const json_t *revisions)
{
    json_auto_t *states = json_pack("[O]", live);
    JSON_ARRAY_FOREACH (revision, revisions) {
        json_auto_t *snapshot = project_history_snapshot(revision), *objects = json_array();
        JSON_OBJECT_FOREACH (key, entry, snapshot)
            json_array_append(objects, json_object_get(entry, "object"));
        json_array_insert(states, 1, objects);
    }
    if (route_keys_keep(up->project.compose->objects, states))
        cli_print(up->project.cli, "The routes keep their latest token or keys.");
}

static int deploy_revision(struct up *up, const json_t *revisions, const json_t *target,
                           struct error *error)
{
    const char *label = up->project.compose->label;
    long number = project_history_number(target);
    char cause[48];
    json_auto_t *snapshot = project_history_snapshot(target), *objects = NULL, *orphans = NULL;
    up->project.compose = compose_project_restore(label, snapshot);
    if (up->project.compose == NULL || !project_has_only_own_kinds(up->project.compose->objects)) {
        compose_project_free(up->project.compose);
        return error_set(error, ERROR_INVALID,
                         "revision %ld is damaged; choose another with --to-revision", number);
    }
    up->project.writes_as_editor = project_history_is_by_tenant(target);
    up->restored_commit = project_annotation(target, HISTORY_ANNOTATION_COMMIT);
    up_add_services(up, UP_WAITING);
    TEXT_FORMAT(cause, "rollback to revision %ld", number);
    fprintf(up->project.cli->io.out, "Rolling back %s to revision %ld%s\n", label, number,
            up->project.is_dry_run ? " (dry run)" : "");
    int result = project_list(&up->project, &objects, error);
    if (result == 0)
        keep_route_keys(up, objects, revisions);
    if (result == 0 && (result = up_check_references(up, error)) < 0)
        error_prefix(error, "nothing was changed: revision %ld is incomplete", number);
    else if (result < 0 || up_check_claim_owners(up, objects, error) < 0 ||
             up_validate(up, error) < 0 || up_review_restored_values(up, objects, error) < 0 ||
             up_check_image_volumes(up, error) < 0 || up_place(up, error) < 0)
        result = -1;
    if (result == 0) {
        orphans = up_orphans(objects, up->project.compose->objects);
        result = up_deploy(up, objects, orphans, cause, error);
        origin_restore(&up->project, objects);
    }
    if (result < 0 && error->code == ERROR_DENIED && up->project.writes_as_editor)
        fprintf(up->project.cli->io.err,
                "Revision %ld gets only the rights of an editor, because a user other than a "
                "cluster administrator has written it. To use your own rights, run `shoal "
                "up` with the earlier files.\n",
                number);
    up_fini(up);
    return result;
}

/* Returns 1 and sets `error` if there is no such project. */
static int roll_back(const struct project *project, const struct cli_arguments *arguments,
                     struct error *error)
{
    json_auto_t *revisions = NULL;
    int result = project_history_list(project, &revisions, error);
    if (result == 0 && json_array_size(revisions) == 0) {
        error_set(error, ERROR_NOT_FOUND,
                  "namespace %s has no revisions of project %s; check --namespace",
                  project->namespace_name, project->compose->label);
        result = 1;
    } else if (result == 0 && cli_flag(arguments, "list", false)) {
        print_revisions(project->cli, revisions);
    } else if (result == 0) {
        struct up up = {.project = *project,
                        .arguments = arguments,
                        .is_rollback = true,
                        .is_named = project->compose->model == NULL,
                        .waits = cli_flag(arguments, "wait", true)};
        const json_t *target =
            find_target(project, revisions, cli_value(arguments, "to-revision"), error);
        result = target != NULL ? deploy_revision(&up, revisions, target, error) : -1;
    }
    return result;
}

static int check_cluster(struct project *project, const struct cli_arguments *arguments,
                         struct error *error)
{
    return cli_flag(arguments, "list", false) ? 0 : clusters_check(project, arguments, error);
}

/* The user may name the project in one of its subdirectories, or together with --filename. */
static int check_cluster_of_named(const struct project *project,
                                  const struct cli_arguments *arguments, struct error *error)
{
    struct convert_storage storage;
    struct compose_options loading = convert_options(project->cli, arguments, &storage);
    struct project found = *project;
    loading.named_services.count = 0;
    loading.err = NULL;
    (void)compose_project_find(&loading, &found.compose);
    const int result = check_cluster(&found, arguments, error);
    compose_project_free(found.compose);
    return result;
}

/* ---- One service or workload */

/* The operand of `arguments` is the workload. */
static int undo_and_await(const struct project *project, const struct cli_arguments *arguments,
                          const json_t *workload, struct error *error)
{
    const struct project scope = stopping_scope(project, workload);
    json_auto_t *patch = NULL, *old_pods = json_array(), *workloads = json_pack("[O]", workload);
    if (rollout_plan_undo(project->cli, arguments, &patch, error) < 0)
        return -1;
    const bool replaces_pods =
        patch != NULL && !json_equal(field_at(json_array_get(patch, 0), "value"),
                                     field_at(workload, "spec.template"));
    if (replaces_pods && up_await_note_pods(project, workload, old_pods, error) < 0)
        return -1;
    if (patch != NULL && project_write_as(&scope, "fieldManager=" ROLLOUT_UNDO_MANAGER, "PATCH",
                                          workload, PATCH_JSON, patch, error) < 0)
        return project_prefix_error(project, workload, error);
    if (patch != NULL)
        project_print(project, workload, "rolled back");
    if (cli_flag(arguments, "wait", true))
        return up_await(project, arguments, workloads, old_pods, error);
    project_print_unchecked(project, "its start, because the command did not wait");
    return 0;
}

/* Returns an exit code. */
static int undo_rollout(const struct project *project, const struct cli_arguments *given,
                        const json_t *workload)
{
    static const struct cli_option unset[] = {{.name = "revision"}, {.name = NULL}};
    const struct resource resource = {project_kind(workload), project_name(workload)};
    struct error error = ERROR_INIT;
    struct cli_arguments arguments = *given;
    char *operand = cli_keep(project->cli, "%s/%s", resource.kind->singular, resource.name);
    if (resource.kind->revisions == NULL || project->is_dry_run)
        return cli_usage_error(
            project->cli, given, "%s",
            project->is_dry_run
                ? "--dry-run needs a whole project; --list shows the revisions"
                : "only a long-running service or workload has revisions of its own");
    arguments.operands = &operand;
    arguments.context_namespace = field_text(workload, "metadata.namespace");
    arguments_register(&arguments, unset);
    if (cli_flag(given, "list", false))
        return command_rollout_history.run(project->cli, &arguments);
    return undo_and_await(project, &arguments, workload, &error) < 0
               ? cli_fail(project->cli, &error)
               : CLI_OK;
}

/* `not_a_project` is reported if the operand is not a service either. It is NULL for KIND/NAME.
 * Returns an exit code. */
static int roll_back_workload(struct cli *cli, const struct cli_arguments *arguments,
                              const struct error *not_a_project)
{
    struct error error = ERROR_INIT;
    struct project project;
    json_auto_t *workloads = NULL, *service = NULL;
    int code = project_init(&project, cli, arguments);
    int result = context_open(&project, arguments, &error);
    if (result == 0 && project.compose != NULL)
        service = compose_project_workload_name(project.compose, cli_operand(arguments, 0));
    if (not_a_project != NULL && service == NULL)
        code = cli_fail(cli, not_a_project);
    else if (result < 0 || check_cluster(&project, arguments, &error) < 0 ||
             context_select(&project, arguments, &workloads, &error) < 0)
        code = error.code != ERROR_NONE ? cli_fail(cli, &error) : CLI_FAILURE;
    else
        code = undo_rollout(&project, arguments, json_array_get(workloads, 0));
    compose_project_free(project.compose);
    return code;
}

/* ---- The command */

static int run_rollback(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct project project;
    struct convert_storage storage;
    struct compose_project named = {.label = NULL}, *loaded = NULL;
    if (cli_operands_count(arguments) > 1)
        return cli_usage_error(cli, arguments, "specify at most one project, service or workload");
    int code = project_init(&project, cli, arguments);
    if (code != CLI_OK)
        return code;
    if (cli_operands_count(arguments) == 1 && strchr(cli_operand(arguments, 0), '/') != NULL)
        return roll_back_workload(cli, arguments, NULL);
    named.label = cli_operands_count(arguments) == 1
                      ? cli_operand(arguments, 0)
                      : convert_options(cli, arguments, &storage).project_name;
    if (named.label == NULL && (loaded = convert_load_project(cli, arguments)) == NULL)
        return cli_usage_error(cli, arguments, "name the project to roll back without its files");
    project.compose = loaded != NULL ? loaded : &named;
    int result = loaded != NULL ? check_cluster(&project, arguments, &error)
                                : check_cluster_of_named(&project, arguments, &error);
    if (result == 0)
        result = home_connect(&project, arguments, &error);
    if (result == 0)
        result = roll_back(&project, arguments, &error);
    if (result > 0 && cli_operands_count(arguments) == 1)
        code = roll_back_workload(cli, arguments, &error);
    else if (result != 0)
        code = cli_fail(cli, &error);
    compose_project_free(loaded);
    return code;
}

const struct cli_command command_rollback = {
    .name = "rollback",
    .synopsis = "[PROJECT | SERVICE | KIND/NAME]",
    .summary = "Roll a project or a service back to an earlier revision",
    .description =
        "Restores the services of an earlier `shoal up`, with their images, variables, secrets,\n"
        "files, ports and routes, and removes the services that were added since. Volumes, the\n"
        "keys of routes and your local files are not changed. Without PROJECT, the Compose file\n"
        "provides the name.\n"
        "With a service or a workload, restores only its pods, from the revisions of that "
        "workload.\n"
        "If a project and a service have the same name, it means the project.",
    .examples = "shoal rollback\n"
                "shoal rollback shop --list\n"
                "shoal rollback shop --to-revision 3\n"
                "shoal rollback web   # only this service",
    .options = options,
    .operands = CLI_OPERANDS_OTHER,
    .remote = true,
    .run = run_rollback,
};
