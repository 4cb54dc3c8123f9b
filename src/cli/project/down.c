/* shoal down: removes a Compose project from the cluster. */
#include <string.h>

#include "base/array.h"
#include "base/json_foreach.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/pod/compose_settings.h"
#include "model/pod/identity.h"
#include "model/pod/seed_volumes.h"
#include "src/cli/objects/convert.h"
#include "src/cli/project/clusters/wrong_cluster_guard.h"
#include "src/cli/project/images/removal.h"
#include "src/cli/project/namespace_choice.h"
#include "src/cli/project/report/messages.h"
#include "src/cli/project/same_name_projects.h"
#include "src/cli/project/sharing/values.h"
#include "src/cli/project/stopping.h"

static const struct cli_option options[] = {
    CONVERT_PROJECT_OPTIONS,
    CLI_OPTION_NAMESPACE,
    {.name = "volumes",
     .letter = 'v',
     .help = "Also delete the volumes that the file declares, with their data, and built images"},
    {.name = "remove-orphans",
     .help = "Also remove the services that were deployed from another directory"},
    {.name = "timeout",
     .letter = 't',
     .value = "SECONDS",
     .help = "Kill containers after this time, if their stop_grace_period is longer"},
    {.name = "wait-timeout",
     .value = "DURATION",
     .help = "Time to wait for the pods to terminate (default: 10m)"},
    {.name = "dry-run", .help = "Show what would be deleted"},
    {.name = NULL},
};

static bool is_volume_kind(const struct model_kind_info *kind)
{
    return kind->owns_volume_data;
}

/* The kinds that can mount a PVC. A workload needs its volumes even while it has no pods. */
static const enum model_kind user_kinds[] = {
    MODEL_KIND_POD,       MODEL_KIND_DEPLOYMENT, MODEL_KIND_STATEFULSET,
    MODEL_KIND_DAEMONSET, MODEL_KIND_CRONJOB,
};

/* Maps the name of each PVC that the object mounts to the object's description. */
static void add_user(json_t *users, const struct model_kind_info *kind, const json_t *object)
{
    const json_t *pod = object;
    for (const char *const *key = kind->pod_keys; *key != NULL; key++)
        pod = json_object_get(pod, *key);
    JSON_ARRAY_FOREACH (volume, field_at(pod, "spec.volumes")) {
        const char *claim = field_text(volume, "persistentVolumeClaim.claimName");
        if (json_object_get(users, claim) == NULL)
            json_object_set_new(users, claim,
                                json_sprintf("%s %s", kind->singular, project_name(object)));
    }
}

static bool is_of_project(const json_t *object, const json_t *objects)
{
    JSON_ARRAY_FOREACH (item, objects) {
        const char *uid = field_text(item, "metadata.uid");
        if (string_equal(uid, field_text(object, "metadata.uid")) ||
            model_pod_belongs_to(object, uid))
            return true;
    }
    return false;
}

/* Finds the users of PVCs, other than the project's `objects`, which a dry run has not deleted. */
static int find_users(const struct project *project, const json_t *objects, json_t *users,
                      struct error *error)
{
    for (size_t i = 0; i < ARRAY_LENGTH(user_kinds); i++) {
        const struct model_kind_info *kind = model_kind_info(user_kinds[i]);
        json_auto_t *items = NULL;
        if (resource_list(project->client, kind, project->namespace_name, &items, error) < 0)
            return -1;
        JSON_ARRAY_FOREACH (item, items)
            if (!is_of_project(item, objects))
                add_user(users, kind, item);
    }
    return 0;
}

static bool is_of_active_service(const struct project *project, const json_t *claim)
{
    const char *mark = project_annotation(claim, COMPOSE_ANNOTATION_IMAGE_VOLUME);
    return project_find_counterpart(project->compose->objects, claim) != NULL ||
           json_object_getn(field_at(project->compose->model, "services"), mark,
                            strcspn(mark, ":")) != NULL;
}

/* Appends why the volume is kept. Appends nothing if it is to be deleted. */
static void explain_keeping(const struct project *project, const json_t *claim, const json_t *users,
                            const struct cli_arguments *arguments, struct buf *reason)
{
    const char *cluster = clusters_given_options(project->cli, arguments);
    const char *user = json_string_value(json_object_get(users, project_name(claim)));
    if (json_object_get(field_at(claim, "metadata.annotations"), MODEL_ANNOTATION_COMPOSE_BIND) !=
        NULL)
        buf_printf(reason, "kept, like any bind mount; `shoal delete pvc %s%s` deletes its data",
                   project_name(claim), cluster);
    else if (!cli_flag(arguments, "volumes", false))
        buf_printf(reason, "kept; `shoal down --volumes%s` deletes its data", cluster);
    else if (!is_of_active_service(project, claim))
        buf_printf(reason,
                   "kept: no active service uses it; `shoal delete pvc %s%s` deletes its data",
                   project_name(claim), cluster);
    else if (user != NULL)
        buf_printf(reason, "kept: %s, which is not part of the project, uses it", user);
}

static int remove_volumes(const struct project *project, const json_t *objects,
                          const struct cli_arguments *arguments, struct error *error)
{
    json_auto_t *users = json_object();
    if (cli_flag(arguments, "volumes", false) && find_users(project, objects, users, error) < 0)
        return -1;
    json_auto_t *doomed = json_array();
    JSON_ARRAY_FOREACH (object, objects) {
        buf_auto_t reason = BUF_INIT;
        if (!is_volume_kind(project_kind(object)))
            continue;
        explain_keeping(project, object, users, arguments, &reason);
        if (reason.size_bytes > 0)
            project_print(project, object, buf_text(&reason));
        else
            json_array_append(doomed, object);
    }
    return project_delete(project, doomed, is_volume_kind, error);
}

/* Appends the pods of `shoal run SERVICE`, which belong to no workload. */
static int list_one_offs(const struct project *project, json_t *objects, struct error *error)
{
    json_auto_t *pods = json_array();
    if (project_list_kind(project, model_kind_info(MODEL_KIND_POD), pods, error) < 0)
        return -1;
    JSON_ARRAY_FOREACH (pod, pods)
        if (project_label(pod, MODEL_LABEL_COMPOSE_ONE_OFF)[0] != '\0')
            json_array_append(objects, pod);
    return 0;
}

static int remove_project(const struct project *project, const struct cli_arguments *arguments,
                          struct error *error)
{
    const bool deletes_volumes = cli_flag(arguments, "volumes", false);
    json_auto_t *objects = NULL, *neighbors = NULL;
    size_t images_count = 0;
    const bool deletes_images = deletes_volumes && project_has_builds(project);
    if (deletes_images && project_list_namespace(project, &neighbors, error) < 0)
        return -1;
    /* NetworkPolicies and configuration stay for as long as the pods run. */
    bool has_failed = project_list(project, &objects, error) < 0 ||
                      origin_check_objects(project, arguments, objects, error) < 0 ||
                      values_warn_of_loss(project, objects, objects, error) < 0 ||
                      list_one_offs(project, objects, error) < 0 ||
                      project_delete(project, objects, project_is_running_kind, error) < 0 ||
                      project_delete(project, objects, project_is_supporting_kind, error) < 0 ||
                      remove_volumes(project, objects, arguments, error) < 0 ||
                      (deletes_images && project_remove_images(project, neighbors, objects,
                                                               &images_count, error) < 0);
    if (!has_failed && json_array_size(objects) + images_count == 0)
        return home_fail_absent(project, error);
    return has_failed ? -1 : 0;
}

static int run_down(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct project project;
    bool deletes_volumes = cli_flag(arguments, "volumes", false);
    long grace_s = -1;
    int code = project_init(&project, cli, arguments);
    if (code != CLI_OK)
        return code;
    if (arguments_number(arguments, "timeout", 0, INT32_MAX, &grace_s, &error) < 0)
        return cli_usage_error(cli, arguments, "%s; to limit the wait, use --wait-timeout",
                               error.message);
    /* With a grace period of 0, the API would forget a pod that may still run. */
    project.grace_s_max = grace_s < 0 ? 0 : grace_s == 0 ? 1 : (uint32_t)grace_s;
    project.compose = convert_load_project(cli, arguments);
    if (project.compose == NULL ||
        (deletes_volumes && compose_project_convert(project.compose) < 0))
        code = CLI_FAILURE;
    else if (clusters_check(&project, arguments, &error) < 0 ||
             home_connect(&project, arguments, &error) < 0 ||
             remove_project(&project, arguments, &error) < 0)
        code = cli_fail(cli, &error);
    compose_project_free(project.compose);
    return code;
}

const struct cli_command command_down = {
    .name = "down",
    .synopsis = "",
    .summary = "Stop and remove the services of a Compose project",
    .description =
        "Deletes what `shoal up` created, including the services of all profiles, and waits for\n"
        "the pods to terminate. Volumes and built images are kept unless you add --volumes.\n"
        "External volumes, images that the file names, and the namespace are always kept.",
    .examples = "shoal down\n"
                "shoal down --volumes    # also deletes the data",
    .options = options,
    .remote = true,
    .run = run_down,
};
