#include "src/cli/project/context.h"

#include <stdlib.h>
#include <string.h>

#include "base/json/list.h"
#include "base/json_foreach.h"
#include "base/memory.h"
#include "base/text.h"
#include "compose/groups.h"
#include "model/encoding/json_field.h"
#include "model/pod/compose_settings.h"
#include "model/pod/status.h"
#include "model/validation/suggest.h"
#include "src/cli/arguments.h"
#include "src/cli/objects/convert.h"
#include "src/cli/output/output.h"
#include "src/cli/pods/pod_select.h"
#include "src/cli/project/clusters/wrong_cluster_guard.h"
#include "src/cli/project/namespace_choice.h"

#define project_auto_t __attribute__((cleanup(free_compose))) struct project

static void free_compose(const struct project *project)
{
    compose_project_free(project->compose);
}

/* ---- The project */

/* Loads the Compose file, and only prints a warning if it has errors. A broken file must not keep
 * the user from reaching pods by their own names. */
static void load_if_possible(struct project *project, struct compose_options *loading)
{
    char *messages = NULL;
    size_t size_bytes = 0;
    loading->err = open_memstream(&messages, &size_bytes);
    if (loading->err == NULL)
        return;
    if (compose_project_find(loading, &project->compose) < 0)
        output_warning(
            project->cli,
            "the Compose file is ignored, because it has errors; `shoal config` shows them");
    (void)fclose(loading->err);
    free(messages);
}

static int load_context(struct project *project, const struct cli_arguments *arguments)
{
    struct convert_storage storage;
    struct compose_options loading = convert_options(project->cli, arguments, &storage);
    if (project->cli->compose == NULL && loading.files.count == 0) {
        load_if_possible(project, &loading);
        return 0;
    }
    project->compose = compose_project_load(&loading);
    return project->compose != NULL ? 0 : -1;
}

void context_activate(struct project *project, const struct cli_arguments *arguments,
                      const char *service)
{
    struct convert_storage storage;
    struct compose_options loading = convert_options(project->cli, arguments, &storage);
    if (json_object_get(field_at(project->compose->model, "services"), service) != NULL)
        return;
    loading.named_services = (struct compose_strings){&service, 1};
    struct compose_project *extended = compose_project_load(&loading);
    if (extended == NULL)
        return;
    compose_project_free(project->compose);
    project->compose = extended;
}

int context_open(struct project *project, const struct cli_arguments *arguments,
                 struct error *error)
{
    if (load_context(project, arguments) < 0)
        return -1;
    return project->compose != NULL ? home_connect(project, arguments, error)
                                    : cli_connect(project->cli, arguments, &project->client, error);
}

/* Makes the project's namespace the default of the command. */
static int enter_project(struct project *project, struct cli_arguments *arguments,
                         struct error *error)
{
    if (home_connect(project, arguments, error) < 0)
        return -1;
    arguments->context_namespace = project->namespace_name;
    return 0;
}

/* ---- Names */

/* Returns the base name of a service's workload, or NULL if the project has no such service. */
static const char *workload_name_of(const struct project *project, const char *typed)
{
    json_auto_t *name =
        project->compose != NULL ? compose_project_workload_name(project->compose, typed) : NULL;
    return name != NULL ? cli_keep(project->cli, "%s", json_text(name)) : NULL;
}

/* Returns true for a name such as "deployment/web", "web-1" or "PROJECT-web-1" if the project has a
 * service "web". */
static bool is_derived_name(const struct project *project, const char *typed)
{
    const char *slash = strchr(typed, '/');
    MEM_AUTO char *name = mem_strdup(slash != NULL ? slash + 1 : typed);
    for (char *end = name + strlen(name); end != NULL && project->compose != NULL;
         end = strrchr(name, '-')) {
        *end = '\0';
        if (compose_project_has_workload(project->compose, name))
            return true;
        JSON_OBJECT_FOREACH (service, model, field_at(project->compose->model, "services")) {
            json_auto_t *qualified = compose_qualified_workload_name(project->compose, service);
            if (string_equal(json_text(qualified), name))
                return true;
        }
    }
    return false;
}

/* The list comes last, because a long message is cut off. */
static int fail_no_service(const struct project *project, const char *typed, struct error *error)
{
    struct model_nearest nearest;
    buf_auto_t names = BUF_INIT;
    model_nearest_init(&nearest, typed);
    JSON_OBJECT_FOREACH (service, model, field_at(project->compose->model, "services")) {
        model_nearest_offer(&nearest, service);
        buf_printf(&names, "%s%s", names.size_bytes > 0 ? ", " : "", service);
    }
    if (nearest.best != NULL)
        return error_set(error, ERROR_NOT_FOUND,
                         "project %s has no service %.100s; did you mean %s? Its services are: %s",
                         project->compose->name, typed, nearest.best, buf_text(&names));
    return error_set(error, ERROR_NOT_FOUND,
                     "project %s has no service %.100s; its services are: %s",
                     project->compose->name, typed, buf_text(&names));
}

/* Adds the project's services to the error of a failed search for a pod or workload. */
static int explain_missing(const struct project *project, const char *typed, struct error *error)
{
    if (error->code != ERROR_NOT_FOUND || project->compose == NULL || strchr(typed, '/') != NULL ||
        workload_name_of(project, typed) != NULL)
        return -1;
    const struct error missing = *error;
    fail_no_service(project, typed, error);
    return error_prefix(error, "%s", missing.message);
}

static int fail_no_pod(const struct project *project, const char *typed, struct error *error)
{
    return error_set(error, ERROR_NOT_FOUND,
                     "service %.100s has no pod in namespace %s; `shoal up` starts it", typed,
                     project->namespace_name);
}

static int get_of_kind(const struct project *project, const char *typed, json_t **ret_object,
                       struct error *error)
{
    const struct model_kind_info *kind = NULL;
    const char *slash = strchr(typed, '/');
    MEM_AUTO char *word = mem_strndup(typed, (size_t)(slash - typed));
    if (resource_find_kind(word, &kind, error) < 0)
        return -1;
    if (slash[1] == '\0' || !(kind->standalone || kind->has_rollouts || compose_is_workload(kind)))
        return error_set(error, ERROR_INVALID, "%.100s is not a pod or a workload", typed);
    return resource_get(project->client, kind, project->namespace_name, slash + 1, ret_object,
                        error);
}

/* Gets a new reference to KIND/NAME, or to the pod or else the workload of this name. */
static int get_named(const struct project *project, const char *name, json_t **ret_object,
                     struct error *error)
{
    const struct model_kind_info *kind = NULL;
    if (strchr(name, '/') != NULL)
        return get_of_kind(project, name, ret_object, error);
    if (resource_get(project->client, &model_kind_pod, project->namespace_name, name, ret_object,
                     error) == 0)
        return 0;
    if (error->code == ERROR_NOT_FOUND)
        *ret_object = pod_select_workload(project->client, project->namespace_name, name, &kind);
    return *ret_object != NULL ? 0 : -1;
}

static int select_operand(const struct project *project, const json_t *workloads, const char *typed,
                          const char *other_namespace, json_t *objects, struct error *error)
{
    const char *name = workload_name_of(project, typed);
    struct project other = *project;
    json_auto_t *object = NULL;
    JSON_ARRAY_FOREACH (workload, workloads)
        if (name != NULL && string_equal(compose_base_name(workload), name))
            return json_array_append(objects, workload);
    if (!is_derived_name(project, typed))
        other.namespace_name = other_namespace;
    /* A workload with the name of a service that is not deployed may be another project's. */
    if (project->cli->compose == NULL && get_named(&other, typed, &object, error) == 0 &&
        (name == NULL || project_label(object, COMPOSE_LABEL_PROJECT)[0] == '\0'))
        return json_array_append(objects, object);
    if (name != NULL)
        return error_set(error, ERROR_NOT_FOUND,
                         "service %.100s is not in namespace %s; `shoal up` deploys it", typed,
                         project->namespace_name);
    return project->cli->compose != NULL ? fail_no_service(project, typed, error)
                                         : explain_missing(project, typed, error);
}

int context_select(const struct project *project, const struct cli_arguments *arguments,
                   json_t **ret_objects, struct error *error)
{
    json_auto_t *workloads = NULL;
    *ret_objects = json_array();
    if (project->compose != NULL && project_list_workloads(project, &workloads, error) < 0)
        return -1;
    for (size_t i = 0; i < cli_operands_count(arguments); i++)
        if (select_operand(project, workloads, cli_operand(arguments, i),
                           resource_namespace(arguments), *ret_objects, error) < 0)
            return -1;
    if (cli_operands_count(arguments) > 0)
        return 0;
    if (project->compose == NULL)
        return error_set(error, ERROR_NOT_FOUND,
                         "this directory has no Compose file; name a pod or a workload");
    JSON_OBJECT_FOREACH (service, model, json_object_get(project->compose->model, "services"))
        JSON_ARRAY_FOREACH (workload, workloads)
            if (string_equal(compose_base_name(workload), workload_name_of(project, service)))
                json_array_append(*ret_objects, workload);
    return json_array_size(*ret_objects) > 0 ? 0 : home_fail_absent(project, error);
}

/* ---- Pods */

const json_t *context_choose_pod(const struct project *project, const json_t *pods,
                                 const char *workload)
{
    const json_t *best = NULL;
    int best_rank = -1;
    JSON_ARRAY_FOREACH (pod, pods) {
        struct pod_state state;
        pod_state_of(pod, project->cli->io.now_wall_ms(), &state);
        const bool stays = field_at(pod, "metadata.deletionTimestamp") == NULL && !state.done;
        const int rank = stays ? 1 + string_equal(state.status, "Running") + state.healthy : 0;
        if (project_is_service_pod(project, pod, workload) && rank > best_rank) {
            best = pod;
            best_rank = rank;
        }
    }
    return best;
}

/* A pod of `shoal run --name` may have the name of a service that does not run. */
static bool has_pod_named(const json_t *pods, const char *name)
{
    JSON_ARRAY_FOREACH (pod, pods)
        if (string_equal(project_name(pod), name))
            return true;
    return false;
}

/* Handles a name that is not a service's. */
static int resolve_other(struct project *project, struct cli_arguments *arguments,
                         const char *typed, struct error *error)
{
    if (is_derived_name(project, typed))
        return enter_project(project, arguments, error);
    return project->cli->compose != NULL ? fail_no_service(project, typed, error) : 0;
}

/* Gets the pod of the service `typed`, or NULL if that is another name. */
static int find_service_pod(struct project *project, struct cli_arguments *arguments,
                            const char *typed, const char **ret_pod, struct error *error)
{
    const char *workload = workload_name_of(project, typed);
    json_auto_t *pods = NULL;
    *ret_pod = NULL;
    if (workload == NULL)
        return resolve_other(project, arguments, typed, error);
    if (enter_project(project, arguments, error) < 0 ||
        project_list_pods(project, &pods, error) < 0)
        return -1;
    const json_t *chosen = context_choose_pod(project, pods, workload);
    if (chosen == NULL)
        return has_pod_named(pods, typed) ? 0 : fail_no_pod(project, typed, error);
    *ret_pod = cli_keep(project->cli, "%s", project_name(chosen));
    return 0;
}

/* ---- Commands */

static struct project context_of(struct cli *cli, const struct cli_arguments *arguments)
{
    return (struct project){.cli = cli, .namespace_name = resource_namespace(arguments)};
}

void context_explain_missing(struct cli *cli, const struct cli_arguments *arguments,
                             const char *typed, struct error *error)
{
    project_auto_t project = context_of(cli, arguments);
    if (error->code == ERROR_NOT_FOUND && cli->compose == NULL &&
        load_context(&project, arguments) == 0)
        (void)explain_missing(&project, typed, error);
}

/* A service has the same name in every cluster, so the name does not show which one is meant. */
static int check_cluster(struct project *project, const struct cli_arguments *arguments,
                         const char *typed, struct error *error)
{
    return workload_name_of(project, typed) != NULL || is_derived_name(project, typed)
               ? clusters_check_quietly(project, arguments, error)
               : 0;
}

/* Returns 1 if the first operand was a service. */
static int resolve_first(struct cli *cli, struct cli_arguments *arguments, bool may_change,
                         struct error *error)
{
    project_auto_t project = context_of(cli, arguments);
    json_auto_t *object = NULL;
    const char *pod = NULL, *typed = cli_operand(arguments, 0);
    if (load_context(&project, arguments) < 0 ||
        (may_change && check_cluster(&project, arguments, typed, error) < 0) ||
        find_service_pod(&project, arguments, typed, &pod, error) < 0)
        return -1;
    if (pod != NULL)
        arguments->operands[0] = cli_keep(cli, "%s", pod);
    if (pod != NULL || strchr(typed, '/') != NULL)
        return pod != NULL;
    if (cli_connect(cli, arguments, &project.client, error) < 0)
        return -1;
    if (get_named(&project, typed, &object, error) < 0 && error->code != ERROR_DENIED)
        return explain_missing(&project, typed, error);
    if (object != NULL)
        arguments->operands[0] = cli_keep(cli, "%s/%s", project_kind(object)->singular, typed);
    return 0;
}

int context_resolve_pod(struct cli *cli, struct cli_arguments *arguments, struct error *error)
{
    return cli_operands_count(arguments) > 0 && resolve_first(cli, arguments, false, error) < 0 ? -1
                                                                                                : 0;
}

int context_resolve_workload(struct cli *cli, struct cli_arguments *arguments, struct error *error)
{
    project_auto_t project = context_of(cli, arguments);
    json_auto_t *workloads = NULL;
    if (cli_operands_count(arguments) != 1)
        return 0;
    if (load_context(&project, arguments) < 0)
        return -1;
    const char *name = workload_name_of(&project, cli_operand(arguments, 0));
    if (name == NULL)
        return resolve_other(&project, arguments, cli_operand(arguments, 0), error);
    if (enter_project(&project, arguments, error) < 0 ||
        project_list_workloads(&project, &workloads, error) < 0)
        return -1;
    JSON_ARRAY_FOREACH (workload, workloads)
        if (string_equal(compose_base_name(workload), name))
            arguments->operands[0] =
                cli_keep(cli, "%s/%s", project_kind(workload)->singular, project_name(workload));
    return 0;
}

/* Volumes are named after their entries in the file, or else after the project. */
static bool names_own_object(const struct project *project, const char *typed)
{
    const char *slash = strchr(typed, '/'), *name = slash != NULL ? slash + 1 : typed;
    const char *label = project->compose->label;
    return is_derived_name(project, typed) ||
           json_object_get(field_at(project->compose->model, "volumes"), name) != NULL ||
           (string_has_prefix(name, label) && name[strlen(label)] == '-');
}

int context_guard_objects(struct cli *cli, struct cli_arguments *arguments, struct error *error)
{
    project_auto_t project = context_of(cli, arguments);
    /* The --filename of these commands is a manifest. */
    const struct compose_options loading = {.environment = cli->io.environment,
                                            .awaits_stored = true};
    (void)compose_project_find(&loading, &project.compose);
    project.is_dry_run =
        arguments_accepts(arguments, "dry-run") && cli_flag(arguments, "dry-run", false);
    for (size_t i = 0; i < cli_operands_count(arguments) && project.compose != NULL; i++)
        if (names_own_object(&project, cli_operand(arguments, i)))
            return clusters_check_quietly(&project, arguments, error);
    return 0;
}

int context_resolve_exec(struct cli *cli, struct cli_arguments *arguments, struct error *error)
{
    const int result =
        cli_operands_count(arguments) > 1 ? resolve_first(cli, arguments, true, error) : 0;
    if (result <= 0)
        return result;
    arguments_imply(arguments, "stdin", NULL);
    if (cli->io.in_terminal && cli->io.out_terminal && !cli_flag(arguments, "no-tty", false))
        arguments_imply(arguments, "tty", NULL);
    return 0;
}

int context_resolve_paths(struct cli *cli, struct cli_arguments *arguments, struct error *error)
{
    project_auto_t project = context_of(cli, arguments);
    for (size_t i = 0; i < cli_operands_count(arguments); i++) {
        const char *typed = cli_operand(arguments, i), *pod = NULL;
        const size_t length = strcspn(typed, ":/");
        if (typed[length] != ':' || typed[0] == '.')
            continue;
        MEM_AUTO char *name = mem_strndup(typed, length);
        if (load_context(&project, arguments) < 0 ||
            (i > 0 && check_cluster(&project, arguments, name, error) < 0))
            return -1;
        /* Without a path, the source is the service's volumes, which need no pod. */
        if (i == 0 && typed[length + 1] == '\0' && workload_name_of(&project, name) != NULL) {
            arguments_imply(arguments, "service", NULL);
            return 0;
        }
        if (find_service_pod(&project, arguments, name, &pod, error) < 0)
            return -1;
        if (pod != NULL)
            arguments->operands[i] = cli_keep(cli, "%s%s", pod, typed + length);
        break;
    }
    return 0;
}

/* Returns a new list with the workloads of the operands, or of all active services. */
static json_t *name_workloads(const struct project *project, const struct cli_arguments *arguments,
                              struct error *error)
{
    json_auto_t *names = json_array();
    for (size_t i = 0; i < cli_operands_count(arguments); i++)
        if (json_array_append_new(names, compose_project_workload_name(
                                             project->compose, cli_operand(arguments, i))) < 0) {
            fail_no_service(project, cli_operand(arguments, i), error);
            return NULL;
        }
    JSON_OBJECT_FOREACH (service, model, json_object_get(project->compose->model, "services"))
        if (cli_operands_count(arguments) == 0)
            json_array_append_new(names, compose_project_workload_name(project->compose, service));
    return json_incref(names);
}

/* Appends the values of the label "app" of the services with these base names, with commas. The
 * logs of a service that is not deployed can be under either of its names. */
static int list_apps(const struct project *project, const json_t *bases, struct buf *list,
                     struct error *error)
{
    json_auto_t *workloads = NULL, *apps = json_array();
    if (project_list_workloads(project, &workloads, error) < 0)
        return -1;
    JSON_ARRAY_FOREACH (base, bases) {
        const size_t count = json_array_size(apps);
        JSON_ARRAY_FOREACH (workload, workloads)
            if (string_equal(compose_base_name(workload), json_text(base)))
                json_array_append_new(apps, json_string(project_name(workload)));
        if (json_array_size(apps) > count)
            continue;
        json_auto_t *qualified = compose_qualified_workload_name(project->compose, json_text(base));
        json_array_append(apps, base);
        if (!compose_project_has_workload(project->compose, json_text(qualified)))
            json_array_append(apps, qualified);
    }
    json_list_join(apps, NULL, ",", list);
    return 0;
}

/* Returns 1 if one of the `workloads` has a pod, or 0 if a pod has the name of the only one. */
static int check_has_pods(const struct project *project, const json_t *workloads,
                          struct error *error)
{
    json_auto_t *pods = NULL;
    if (project_list_pods(project, &pods, error) < 0)
        return -1;
    JSON_ARRAY_FOREACH (name, workloads)
        if (context_choose_pod(project, pods, json_text(name)) != NULL)
            return 1;
    if (json_array_size(workloads) == 1 &&
        has_pod_named(pods, json_text(json_array_get(workloads, 0))))
        return 0;
    return error_set(error, ERROR_NOT_FOUND,
                     "no selected service of project %s has a pod in namespace %s; `shoal up` "
                     "starts them, and --since 24h shows the logs of earlier pods",
                     project->compose->name, project->namespace_name);
}

int context_resolve_logs(struct cli *cli, struct cli_arguments *arguments, struct error *error)
{
    project_auto_t project = context_of(cli, arguments);
    const char *only = cli_operands_count(arguments) == 1 ? cli_operand(arguments, 0) : NULL;
    const bool has_range =
        cli_value(arguments, "since") != NULL || cli_value(arguments, "since-time") != NULL;
    buf_auto_t list = BUF_INIT;
    if (cli_value(arguments, "selector") != NULL)
        return 0;
    if (load_context(&project, arguments) < 0)
        return -1;
    if (project.compose == NULL || (only != NULL && workload_name_of(&project, only) == NULL))
        return only != NULL ? resolve_other(&project, arguments, only, error) : 0;
    json_auto_t *workloads = name_workloads(&project, arguments, error);
    if (workloads == NULL || enter_project(&project, arguments, error) < 0)
        return -1;
    const int result = has_range ? 1 : check_has_pods(&project, workloads, error);
    if (result <= 0)
        return result;
    if (list_apps(&project, workloads, &list, error) < 0)
        return -1;
    arguments_imply(arguments, "selector",
                    cli_keep(cli, COMPOSE_LABEL_PROJECT "=%s,app in (%s),!%s",
                             project.compose->label, buf_text(&list), MODEL_LABEL_COMPOSE_ONE_OFF));
    arguments_imply(arguments, "tail", "all");
    arguments->operands_count = 0;
    return 0;
}

int context_resolve_run(struct cli *cli, struct cli_arguments *arguments, struct error *error)
{
    project_auto_t project = context_of(cli, arguments);
    struct convert_storage storage;
    const struct compose_strings files = convert_options(cli, arguments, &storage).files;
    if (cli_operands_count(arguments) == 0 || cli_value(arguments, "image") != NULL ||
        strpbrk(cli_operand(arguments, 0), ":/") != NULL)
        return 0;
    if (cli->compose != NULL)
        arguments_imply(arguments, "service", NULL);
    for (size_t i = 0; i < files.count; i++)
        if (string_equal(files.items[i], "-")) /* The command itself must read stdin. */
            return 0;
    if (load_context(&project, arguments) < 0)
        return -1;
    if (workload_name_of(&project, cli_operand(arguments, 0)) == NULL ||
        !cli_flag(arguments, "service", true))
        return 0;
    arguments_imply(arguments, "service", NULL);
    return enter_project(&project, arguments, error);
}
