/* shoal up: builds, applies and prunes a Compose project, and waits until it is ready. */
#include "src/cli/project/up.h"

#include <stdlib.h>
#include <string.h>

#include "base/json_foreach.h"
#include "base/text.h"
#include "compose/docker_differences.h"
#include "src/cli/objects/convert.h"
#include "src/cli/output/output.h"
#include "src/cli/project/binds/conflicts.h"
#include "src/cli/project/clusters/wrong_cluster_guard.h"
#include "src/cli/project/namespace_choice.h"
#include "src/cli/project/networks/neighbors.h"
#include "src/cli/project/same_name_projects.h"
#include "src/cli/project/sharing/up_values.h"
#include "src/cli/project/stopping.h"
#include "src/cli/watch/watch.h"

#define EXIT_CODE_INTERRUPTED 130 /* As a shell reports SIGINT. */
#define NAMING_ATTEMPTS_MAX   10  /* Each lost race shows this run more of the other project. */

static const struct cli_option options[] = {
    CONVERT_PROJECT_OPTIONS,
    CLI_OPTION_NAMESPACE,
    UP_IMAGE_OPTIONS,
    {.name = "no-deps", .help = "Do not include the dependencies of the named services"},
    {.name = "scale",
     .value = "SERVICE=COUNT",
     .help = "Number of replicas, until the next `shoal up`",
     .repeatable = true},
    {.name = "exit-code-from",
     .value = "SERVICE",
     .help = "Print the logs until it exits, stop all services, and exit with its code"},
    {.name = "unset",
     .value = "VARIABLE",
     .help = "Remove the stored value of a variable that is not set here",
     .repeatable = true},
    {.name = "force-recreate", .help = "Replace the pods even if nothing has changed"},
    {.name = "remove-orphans",
     .help = "Delete what is no longer in the file, except volumes (default: true)"},
    {.name = "wait", .help = "Wait until all services are ready (default: true)"},
    {.name = "timeout", .value = "DURATION", .help = "Time to wait (default: 10m)"},
    {.name = "keep-failed", .help = "Do not revert the changes after a failure"},
    {.name = "detach",
     .letter = 'd',
     .help = "Do not print the logs (default: true, except in `shoal compose up`)"},
    {.name = "watch",
     .letter = 'w',
     .help = "Send local changes, forward ports and print the logs until Ctrl-C"},
    {.name = "dry-run", .help = "Show what would change, without building images"},
    {.name = "verbose", .help = "Show all notes, not only those that change behavior"},
    CLI_OPTION_YES,
    {.name = NULL},
};

/* ---- Selecting services */

static int select_named(struct up *up, const char *name, struct error *error)
{
    for (size_t i = 0; i < up->services_count; i++)
        if (string_equal(up->services[i].compose->name, name)) {
            up->services[i].stage = UP_WAITING;
            return 0;
        }
    return error_set(error, ERROR_NOT_FOUND, "project %s has no service %s",
                     up->project.compose->name, name);
}

int up_select(struct up *up, size_t names_count, struct error *error)
{
    up_add_services(up, names_count > 0 ? UP_SKIPPED : UP_WAITING);
    for (size_t i = 0; i < names_count; i++)
        if (select_named(up, cli_operand(up->arguments, i), error) < 0)
            return -1;
    /* Backward, because dependencies come first. */
    for (size_t i = up->services_count; i-- > 0;) {
        const struct compose_service *service = up->services[i].compose;
        for (size_t k = 0; k < service->dependencies_count; k++)
            if (up->services[i].stage != UP_SKIPPED && !cli_flag(up->arguments, "no-deps", false))
                up->services[service->dependencies[k].service].stage = UP_WAITING;
    }
    return 0;
}

static int select_exit(struct up *up, struct error *error)
{
    const char *name = cli_value(up->arguments, "exit-code-from");
    for (size_t i = 0; i < up->services_count && name != NULL; i++) {
        struct up_service *service = &up->services[i];
        service->gives_exit_code = string_equal(service->compose->name, name);
        if (service->gives_exit_code && service->stage == UP_SKIPPED)
            return error_set(error, ERROR_INVALID,
                             "--exit-code-from: service %s is not among those to start", name);
    }
    return 0;
}

/* ---- Pruning */

static void drop_listed(json_t *objects, const json_t *manifests)
{
    for (size_t i = json_array_size(objects); i-- > 0;)
        if (project_find_counterpart(manifests, json_array_get(objects, i)) != NULL)
            json_array_remove(objects, i);
}

/* As in Compose, a service whose profile is inactive is not an orphan. */
static void drop_inactive(const struct up *up, json_t *orphans)
{
    json_auto_t *objects = convert_all_profiles(up->project.cli, up->arguments);
    if (objects != NULL) {
        drop_listed(orphans, objects);
    } else {
        output_warning(up->project.cli, "nothing is pruned: the project cannot be loaded with all "
                                        "of its profiles, or was read from stdin");
        json_array_clear(orphans);
    }
}

/* Returns true if a selected service is about to get a workload of another kind or name in its
 * place. */
static bool is_superseded_workload(const struct up *up, const json_t *object)
{
    for (size_t i = 0; i < up->services_count; i++)
        if (up->services[i].stage != UP_SKIPPED &&
            project_is_same_service(object, up->services[i].compose->workload))
            return project_kind(object) != project_kind(up->services[i].compose->workload) ||
                   !string_equal(project_name(object),
                                 project_name(up->services[i].compose->workload));
    return false;
}

/* Returns a new array of the project's `objects` that are no longer in its files. If services are
 * named, those are only their aliases and NetworkPolicies. Even without pruning, a service must not
 * run as two workloads, or keep an alias whose Service is meant for a skipped one. */
static json_t *find_orphans(const struct up *up, const json_t *objects)
{
    const json_t *manifests = up->project.compose->objects;
    json_auto_t *selected = up_selected_apps(up);
    const struct neighbors neighbors = {manifests, objects, selected};
    json_t *orphans = cli_flag(up->arguments, "remove-orphans", true)
                          ? up_orphans(objects, manifests)
                          : json_array();
    for (size_t i = json_array_size(orphans); i-- > 0 && cli_operands_count(up->arguments) > 0;)
        if (!neighbors_is_left_over(&neighbors, json_array_get(orphans, i)))
            json_array_remove(orphans, i);
    if (json_array_size(orphans) > 0)
        drop_inactive(up, orphans);
    JSON_ARRAY_FOREACH (object, objects) {
        const bool is_handed_over =
            project_find(manifests, object) != NULL && neighbors_is_left_over(&neighbors, object);
        if ((is_handed_over || is_superseded_workload(up, object)) &&
            project_find(orphans, object) == NULL)
            json_array_append(orphans, object);
    }
    return orphans;
}

/* ---- The command */

int up_init(struct up *up, struct cli *cli)
{
    const struct cli_arguments *arguments = up->arguments;
    const char *pull = cli_value(arguments, "pull");
    if (cli_flag(arguments, "build", false) && cli_flag(arguments, "no-build", false))
        return cli_usage_error(cli, arguments, "--build and --no-build exclude each other");
    if (pull != NULL && !STRING_IS_ONE_OF(pull, "always", "missing"))
        return cli_usage_error(cli, arguments,
                               "--pull must be always or missing; to keep the nodes from pulling, "
                               "set `pull_policy: never`");
    return project_init(&up->project, cli, arguments);
}

int up_prepare(struct up *up, struct error *error)
{
    json_auto_t *neighbors = NULL;
    bool has_failed =
        project_list_namespace(&up->project, &neighbors, error) < 0 ||
        up_keep_values(up, neighbors, error) < 0 ||
        up_name_objects_among(up, neighbors, error) < 0 || up_keep_storage(up, error) < 0 ||
        up_check_local_files(up, error) < 0 || up_name_configs(up, error) < 0 ||
        up_validate(up, error) < 0 || up_check_external_volumes(up, error) < 0 ||
        origin_check(&up->project, up->arguments, error) < 0 || up_review_values(up, error) < 0 ||
        up_pull(up, error) < 0 || up_build(up, error) < 0 || up_add_image_volumes(up, error) < 0 ||
        up_mark_rebuilt(up, error) < 0 || up_upload(up, error) < 0 ||
        conflicts_review_ignored(up, error) < 0 || up_place(up, error) < 0 ||
        up_record_values(up, error) < 0;
    return has_failed ? -1 : 0;
}

static int check_files(const struct up *up, struct error *error)
{
    json_auto_t *mounts = json_array();
    if (up->waits && !up->project.is_dry_run)
        conflicts_list_mounts(up, mounts);
    return conflicts_check_arrival(&up->project, up->arguments, mounts, error);
}

static int deploy(struct up *up, struct error *error)
{
    json_auto_t *objects = NULL, *orphans = NULL;
    bool has_failed = up_prepare(up, error) < 0 || project_list(&up->project, &objects, error) < 0;
    if (!has_failed) {
        clusters_remember(&up->project);
        home_remember(&up->project, up->arguments);
        orphans = find_orphans(up, objects);
        has_failed = up_deploy(up, objects, orphans, "shoal up", error) < 0;
        origin_record(&up->project, up->arguments);
    }
    if (!has_failed)
        up_forget_pulled(up);
    return has_failed ? -1 : check_files(up, error);
}

/* The `up` of another project may take a name between the choice and its use. This run then
 * continues as one does after an interruption: what it has created keeps its name. */
static int deploy_until_named(struct up *up, struct error *error)
{
    for (int attempt = 1; deploy(up, error) < 0; attempt++) {
        if (!up->has_lost_name || attempt == NAMING_ATTEMPTS_MAX)
            return -1;
        output_warning(up->project.cli, "another deployment has taken a name; choosing again");
        *error = ERROR_INIT;
        up->has_lost_name = false;
        up_remove_services(up);
        if (up_select(up, cli_operands_count(up->arguments), error) < 0 ||
            select_exit(up, error) < 0)
            return -1;
    }
    return 0;
}

/* See `compose_options` for `earlier`. Returns an exit code. Call up_fini() in any case. */
static int load_and_deploy(struct up *up, struct cli *cli, const struct compose_project *earlier)
{
    const struct cli_arguments *arguments = up->arguments;
    struct convert_storage storage;
    struct compose_options loading = convert_options(cli, arguments, &storage);
    struct error error = ERROR_INIT;
    int code = up_init(up, cli);
    if (code != CLI_OK)
        return code;
    loading.earlier = earlier;
    up->project.compose = compose_project_load(&loading);
    if (up->project.compose != NULL && up_override_model(up, &error) < 0)
        return cli_fail(cli, &error);
    if (up->project.compose == NULL || compose_project_convert(up->project.compose) < 0)
        return CLI_FAILURE;
    if (up_select(up, cli_operands_count(arguments), &error) < 0 || select_exit(up, &error) < 0 ||
        clusters_check(&up->project, arguments, &error) < 0 ||
        home_connect(&up->project, arguments, &error) < 0 || deploy_until_named(up, &error) < 0)
        return cli_fail(cli, &error);
    return CLI_OK;
}

/* ---- Staying in the foreground */

/* While watching, the logs show whether the new version works, and the next change may be due.
 * The user may be in the middle of editing the Compose file, and has not asked to deploy that. */
static void deploy_one(const struct up *first, const char *service)
{
    struct cli_arguments arguments = *first->arguments;
    char *operand = cli_keep(first->project.cli, "%s", service);
    struct up up = {.arguments = &arguments};
    arguments.operands = &operand;
    arguments.operands_count = 1;
    arguments_imply(&arguments, "no-deps", NULL);
    (void)load_and_deploy(&up, first->project.cli, first->project.compose);
    up_fini(&up);
}

static bool has_applied_any(const struct up *up)
{
    for (size_t i = 0; i < up->services_count; i++)
        if (up->services[i].stage != UP_SKIPPED && up->services[i].stage != UP_WAITING)
            return true;
    return false;
}

static int stop_services(const struct up *up)
{
    struct error error = ERROR_INIT;
    json_auto_t *workloads = NULL, *selected = json_array();
    if (project_list_workloads(&up->project, &workloads, &error) < 0)
        return cli_fail(up->project.cli, &error);
    for (size_t i = 0; i < up->services_count; i++)
        if (up->services[i].stage != UP_SKIPPED)
            json_array_append(selected, project_find(workloads, up->services[i].compose->workload));
    return stopping_stop(&up->project, selected, &error) < 0 ? cli_fail(up->project.cli, &error)
                                                             : CLI_OK;
}

/* As in Compose, a signal stops the services. Returns an exit code. */
static int attach_to_services(const struct up *up)
{
    const bool awaits_exit = cli_value(up->arguments, "exit-code-from") != NULL;
    int code = awaits_exit ? EXIT_CODE_INTERRUPTED : CLI_OK;
    const struct watch_options attached = {.stop = stop_services, .ret_exit_code = &code};
    if (watch_project(up, &attached) && stop_services(up) != CLI_OK)
        return CLI_FAILURE;
    return code;
}

static int run_up(struct cli *cli, const struct cli_arguments *arguments)
{
    const bool watches = cli_flag(arguments, "watch", false);
    const bool is_dry_run = cli_flag(arguments, "dry-run", false);
    const bool awaits_exit = cli_value(arguments, "exit-code-from") != NULL;
    const bool detaches =
        cli_flag(arguments, "detach",
                 !awaits_exit && (cli->compose == NULL || cli_values_count(arguments, "wait") > 0));
    const struct watch_options watching = {
        .follows_files = true, .started_wall_ms = cli->io.now_wall_ms(), .deploy = deploy_one};
    /* A service that fails is what the user is about to fix. */
    struct up up = {.arguments = arguments,
                    .reverts = !cli_flag(arguments, "keep-failed", watches),
                    .waits = cli_flag(arguments, "wait", true),
                    .recreates = cli_flag(arguments, "force-recreate", false)};
    if (watches && (is_dry_run || cli_flag(arguments, "detach", false) ||
                    cli_flag(arguments, "no-build", false)))
        return cli_usage_error(cli, arguments,
                               "--watch cannot be combined with --detach, --dry-run or --no-build");
    if (awaits_exit && (watches || detaches))
        return cli_usage_error(cli, arguments,
                               "--exit-code-from cannot be combined with --detach or --watch");
    int code = load_and_deploy(&up, cli, NULL);
    if (up.project.compose != NULL) {
        (void)fflush(cli->io.out);
        if ((code != CLI_OK || up.published_ms == 0) && !cli_flag(arguments, "verbose", false))
            compose_project_drop_notes(up.project.compose, COMPOSE_NOTE_PORTS);
        if (code == CLI_OK)
            compose_differences_print(up.project.compose);
        compose_project_print_notes(up.project.compose, cli_flag(arguments, "verbose", false));
    }
    if (watches && has_applied_any(&up))
        (void)watch_project(&up, &watching);
    else if (code == CLI_OK && !detaches && !is_dry_run)
        code = attach_to_services(&up);
    up_fini(&up);
    return code;
}

const struct cli_command command_up = {
    .name = "up",
    .synopsis = "[SERVICE...]",
    .summary = "Build and start the services of a Compose project",
    .description =
        "Validates the whole project, builds its images, and starts its services in the order of\n"
        "depends_on. Then waits until they are ready, and prints their URLs. Only services that\n"
        "have changed are restarted. Services that are no longer in the file are deleted, unless\n"
        "you name services. Volumes are never deleted. If the new version fails, the earlier one "
        "is\n"
        "restored. If it succeeds, `shoal rollback` undoes the change.\n"
        "\n"
        "A container's variable that is not set here keeps its stored value. The command asks "
        "before\n"
        "it replaces a secret value that someone else has set.",
    .examples = "shoal up\n"
                "shoal up --watch        # keep the services in step with your files\n"
                "shoal up web            # only this service and its dependencies\n"
                "shoal up -f compose.yaml -f production.yaml -n shop\n"
                "shoal up --pull always  # update the services whose tags have moved\n"
                "shoal up --dry-run",
    .options = options,
    .operands = CLI_OPERANDS_OTHER,
    .remote = true,
    .run = run_up,
};
