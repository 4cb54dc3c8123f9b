/* shoal stop, start, restart and rm: act on the services of a project, or on pods and workloads by
 * name, as the commands of Docker do. */
#include "base/json_foreach.h"
#include "model/encoding/json_field.h"
#include "src/cli/project/binds/conflicts.h"
#include "src/cli/project/binds/local_files.h"
#include "src/cli/project/clusters/wrong_cluster_guard.h"
#include "src/cli/project/context.h"
#include "src/cli/project/stopping.h"
#include "src/cli/project/up.h"

#define OPTION_TIMEOUT                                                                             \
    {.name = "timeout", .value = "DURATION", .help = "Time to wait (default: 10m)"}

static const struct cli_option options[] = {
    CLI_OPTION_NAMESPACE, OPTION_TIMEOUT, CLI_OPTION_YES, {.name = NULL}};

typedef int action_fn(const struct project *project, const struct cli_arguments *arguments,
                      const json_t *objects, struct error *error);

static int run_action(struct cli *cli, const struct cli_arguments *arguments, action_fn *action)
{
    struct error error = ERROR_INIT;
    struct project project;
    json_auto_t *objects = NULL;
    int code = project_init(&project, cli, arguments);
    if (code == CLI_OK && (context_open(&project, arguments, &error) < 0 ||
                           clusters_check(&project, arguments, &error) < 0 ||
                           context_select(&project, arguments, &objects, &error) < 0 ||
                           action(&project, arguments, objects, &error) < 0))
        code = error.code != ERROR_NONE ? cli_fail(cli, &error) : CLI_FAILURE;
    compose_project_free(project.compose);
    return code;
}

/* ---- Stopping */

static int stop_all(const struct project *project, const struct cli_arguments *arguments,
                    const json_t *objects, struct error *error)
{
    JSON_ARRAY_FOREACH (object, objects)
        if (project_kind(object)->standalone &&
            field_at(object, "metadata.ownerReferences") != NULL)
            return error_set(error, ERROR_INVALID,
                             "pod %s would be replaced; name its service or workload instead",
                             project_name(object));
    return stopping_stop(project, objects, error);
}

/* ---- Starting */

/* As in Docker, a container that has exited starts again. */
static bool gets_new_pods(const json_t *object, bool restarts)
{
    return restarts || stopping_is_stopped(object) || stopping_has_exits(object);
}

/* Returns 1, or 0 if the object runs to completion and cannot be started. */
static int start_one(const struct project *project, const json_t *object, bool replaces_pods,
                     struct error *error)
{
    if (stopping_is_stopped(object))
        return stopping_undo(project, object, error) < 0 ? -1 : 1;
    if (!project_kind(object)->has_rollouts)
        return 0;
    return replaces_pods && stopping_restart(project, object, error) < 0 ? -1 : 1;
}

/* As in Docker, a container that starts sees the present files of its bind mounts. */
static int send_files(const struct project *project, const struct cli_arguments *arguments,
                      const json_t *objects, bool restarts, json_t *changed, json_t *mounts,
                      struct error *error)
{
    const char *paths[ARGUMENTS_GIVEN_MAX];
    struct compose_strings overwrites = {paths, 0};
    json_auto_t *starting = json_array();
    for (; restarts && overwrites.count < cli_values_count(arguments, "overwrite");
         overwrites.count++)
        paths[overwrites.count] = cli_value_at(arguments, "overwrite", overwrites.count);
    JSON_ARRAY_FOREACH (object, objects)
        if (gets_new_pods(object, restarts))
            json_array_append(starting, object);
    return local_files_send(project, arguments, starting, overwrites, changed, mounts, error);
}

static int fail_finished(const struct project *project, const json_t *object, struct error *error)
{
    if (project_kind(object)->standalone || project_label(object, COMPOSE_LABEL_PROJECT)[0] == '\0')
        return error_set(
            error, ERROR_UNSUPPORTED,
            "%s %s runs only once; remove it with `shoal rm --force %s`, and create it "
            "again",
            project_kind(object)->singular, project_name(object), project_name(object));
    return error_set(error, ERROR_UNSUPPORTED,
                     "service %s runs to completion; to repeat it, use `shoal run %s`",
                     project_service_name(project, object), project_service_name(project, object));
}

/* Skips what runs to completion, unless the user has named it or there is nothing else. */
static int start_or_restart(const struct project *project, const struct cli_arguments *arguments,
                            const json_t *objects, bool restarts, struct error *error)
{
    json_auto_t *started = json_array(), *changed = json_array(), *old_pods = json_array();
    json_auto_t *mounts = json_array();
    JSON_ARRAY_FOREACH (object, objects)
        if (gets_new_pods(object, restarts) &&
            up_await_note_pods(project, object, old_pods, error) < 0)
            return -1;
    if (send_files(project, arguments, objects, restarts, changed, mounts, error) < 0)
        return -1;
    JSON_ARRAY_FOREACH (object, objects) {
        const bool replaces_pods =
            gets_new_pods(object, restarts) && project_find(changed, object) == NULL;
        const int result = start_one(project, object, replaces_pods, error);
        if (result == 0 && cli_operands_count(arguments) > 0)
            return fail_finished(project, object, error);
        if (result < 0 || (result > 0 && json_array_append(started, object) < 0))
            return -1;
    }
    JSON_ARRAY_FOREACH (object, started)
        if (!project_kind(object)->has_rollouts)
            project_print(project, object, "resumed");
    if (up_await(project, arguments, started, old_pods, error) < 0)
        return -1;
    JSON_ARRAY_FOREACH (object, started)
        if (project_annotation(object, COMPOSE_ANNOTATION_LOCAL_PATHS)[0] != '\0')
            up_warn_kept_files(project, object);
    return json_array_size(started) > 0 ? conflicts_check_arrival(project, arguments, mounts, error)
                                        : fail_finished(project, json_array_get(objects, 0), error);
}

/* As in Compose, starting a service starts those that it depends on. They are added to the end of
 * `objects`, so that their own dependencies are visited too. */
static void add_stopped_dependencies(const struct project *project, const json_t *workloads,
                                     json_t *objects)
{
    const json_t *services = json_object_get(project->compose->model, "services");
    for (size_t i = 0; i < json_array_size(objects); i++) {
        const json_t *object = json_array_get(objects, i);
        if (project_find(workloads, object) == NULL)
            continue;
        const json_t *model = json_object_get(services, project_service_name(project, object));
        JSON_ARRAY_FOREACH (other, workloads)
            if (json_object_get(field_at(model, "depends_on"),
                                project_service_name(project, other)) != NULL &&
                stopping_is_stopped(other) && project_find(objects, other) == NULL)
                json_array_append(objects, other);
    }
}

static int start_all(const struct project *project, const struct cli_arguments *arguments,
                     const json_t *objects, struct error *error)
{
    json_auto_t *all = json_array(), *workloads = NULL;
    JSON_ARRAY_FOREACH (object, objects)
        json_array_append(all, object);
    if (project->compose != NULL && cli_operands_count(arguments) > 0) {
        if (project_list_workloads(project, &workloads, error) < 0)
            return -1;
        add_stopped_dependencies(project, workloads, all);
    }
    return start_or_restart(project, arguments, all, false, error);
}

static int restart_all(const struct project *project, const struct cli_arguments *arguments,
                       const json_t *objects, struct error *error)
{
    return start_or_restart(project, arguments, objects, true, error);
}

/* ---- Removing */

/* --force is Docker's option for what runs. In Compose, it only skips a question. */
static bool may_remove(const struct cli_arguments *arguments, const json_t *object)
{
    const bool is_service = !project_kind(object)->standalone &&
                            project_label(object, COMPOSE_LABEL_PROJECT)[0] != '\0';
    return stopping_is_idle(object) || cli_flag(arguments, "stop", false) ||
           (!is_service && cli_flag(arguments, "force", false));
}

static int remove_all(const struct project *project, const struct cli_arguments *arguments,
                      const json_t *objects, struct error *error)
{
    size_t count = 0;
    JSON_ARRAY_FOREACH (object, objects)
        if (!may_remove(arguments, object) && cli_operands_count(arguments) > 0)
            return error_set(error, ERROR_CONFLICT, "%s is running; stop it first, or add --stop",
                             project_name(object));
    JSON_ARRAY_FOREACH (object, objects) {
        const struct project scope = stopping_scope(project, object);
        json_auto_t *one = json_pack("[O]", object);
        if (!may_remove(arguments, object))
            continue;
        if (project_delete(&scope, one, project_is_running_kind, error) < 0)
            return -1;
        count++;
    }
    return count > 0 ? 0
                     : error_set(error, ERROR_NOT_FOUND,
                                 "no service is stopped; `shoal down` removes the whole project");
}

/* ---- The commands */

static int run_stop(struct cli *cli, const struct cli_arguments *arguments)
{
    return run_action(cli, arguments, stop_all);
}

static int run_start(struct cli *cli, const struct cli_arguments *arguments)
{
    return run_action(cli, arguments, start_all);
}

static int run_restart_services(struct cli *cli, const struct cli_arguments *arguments)
{
    return run_action(cli, arguments, restart_all);
}

static int run_rm(struct cli *cli, const struct cli_arguments *arguments)
{
    return run_action(cli, arguments, remove_all);
}

const struct cli_command command_stop = {
    .name = "stop",
    .synopsis = "[SERVICE...] | [KIND/]NAME...",
    .summary = "Stop services, workloads or pods without removing them",
    .description =
        "Terminates the pods of the project's services, and suspends their schedules. Volumes are\n"
        "kept, but other files in the containers are not. `shoal start` or `shoal up` starts them\n"
        "again. NAME is a Deployment, StatefulSet, Job or pod. A stopped pod cannot start again.",
    .examples = "shoal stop\n"
                "shoal stop worker",
    .options = options,
    .operands = CLI_OPERANDS_OTHER,
    .remote = true,
    .run = run_stop,
};
const struct cli_command command_start = {
    .name = "start",
    .synopsis = "[SERVICE...] | [KIND/]NAME...",
    .summary = "Start the services or workloads that were stopped",
    .description =
        "Undoes `shoal stop`, also for dependencies, and waits until the pods are ready.",
    .options = options,
    .operands = CLI_OPERANDS_OTHER,
    .remote = true,
    .run = run_start,
};

static const struct cli_option restart_options[] = {
    CLI_OPTION_NAMESPACE,
    {.name = "overwrite",
     .value = "PATH",
     .help = "Replace what the service has written at this local path with your version",
     .repeatable = true},
    OPTION_TIMEOUT,
    CLI_OPTION_YES,
    {.name = NULL},
};

const struct cli_command command_restart = {
    .name = "restart",
    .synopsis = "[SERVICE...] | [KIND/]NAME...",
    .summary = "Replace the pods of services or workloads",
    .description =
        "Sends the files of the services' bind mounts, configs and secrets, and waits until the "
        "new\n"
        "pods are ready. Changes to the Compose file need `shoal up`. A file that a service has\n"
        "written stays, unless --overwrite names it or its directory.",
    .examples = "shoal restart web\n"
                "shoal restart deployment/site\n"
                "shoal restart web --overwrite app/settings.json",
    .options = restart_options,
    .operands = CLI_OPERANDS_OTHER,
    .remote = true,
    .run = run_restart_services,
};

static const struct cli_option rm_options[] = {
    CLI_OPTION_NAMESPACE,
    {.name = "stop", .letter = 's', .help = "Also remove what is running"},
    {.name = "force", .letter = 'f', .help = "Like --stop, but not for services"},
    OPTION_TIMEOUT,
    CLI_OPTION_YES,
    {.name = NULL},
};

const struct cli_command command_rm = {
    .name = "rm",
    .synopsis = "[SERVICE...] | [KIND/]NAME...",
    .summary = "Remove stopped services, workloads or pods",
    .description = "The volumes of services are kept. To remove other objects, use `shoal delete`.",
    .examples = "shoal rm -f web   # a pod of `shoal run -d --name web`",
    .options = rm_options,
    .operands = CLI_OPERANDS_OTHER,
    .remote = true,
    .run = run_rm,
};
