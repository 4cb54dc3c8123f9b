/* shoal down: removes a Compose project from the cluster. */
#include <string.h>

#include "model/encoding/json_field.h"
#include "objects/convert.h"
#include "project.h"

static const struct cli_option options[] = {
    CONVERT_PROJECT_OPTIONS,
    CLI_OPTION_NAMESPACE,
    {.name = "volumes",
     .letter = 'v',
     .help = "Also delete the volumes that the file declares, with their data"},
    {.name = "remove-orphans", .help = "Accepted for compatibility: all services are removed"},
    {.name = "timeout",
     .value = "DURATION",
     .help = "Time to wait for the pods to terminate (default: 10m)"},
    {.name = "dry-run", .help = "Show what would be deleted"},
    {.name = NULL},
};

static bool is_volume_kind(const struct model_kind_info *kind)
{
    return kind->owns_volume_data;
}

/* Returns a pod that mounts the PVC, or NULL. */
static const json_t *find_user(const json_t *pods, const json_t *claim)
{
    for (size_t i = 0; i < json_array_size(pods); i++) {
        const json_t *volumes = field_at(json_array_get(pods, i), "spec.volumes");
        for (size_t k = 0; k < json_array_size(volumes); k++)
            if (strcmp(field_text(json_array_get(volumes, k), "persistentVolumeClaim.claimName"),
                       project_name(claim)) == 0)
                return json_array_get(pods, i);
    }
    return NULL;
}

/* Appends why the volume is kept. Appends nothing if it is to be deleted. */
static void explain_keeping(const struct project *project, const json_t *claim, const json_t *pods,
                            bool deletes_volumes, struct buf *reason)
{
    const json_t *user = find_user(pods, claim);
    if (json_object_get(field_at(claim, "metadata.annotations"), COMPOSE_ANNOTATION_BIND) != NULL)
        buf_printf(reason, "kept, like any bind mount; `shoal delete pvc %s` deletes its data",
                   project_name(claim));
    else if (!deletes_volumes)
        buf_append_text(reason, "kept; `shoal down --volumes` deletes its data");
    else if (project_find(project->compose->objects, claim) == NULL)
        buf_printf(reason,
                   "kept: no active service uses it; `shoal delete pvc %s` deletes its data",
                   project_name(claim));
    else if (user != NULL)
        buf_printf(reason, "kept: pod %s, which is not part of the project, uses it",
                   project_name(user));
}

static int remove_volumes(const struct project *project, const json_t *objects,
                          bool deletes_volumes, struct error *error)
{
    json_t *pods = NULL;
    if (deletes_volumes && !project->is_dry_run && project_list_pods(project, &pods, error) < 0)
        return -1;
    json_t *doomed = json_array();
    for (size_t i = 0; i < json_array_size(objects); i++) {
        json_t *object = json_array_get(objects, i);
        struct buf reason = BUF_INIT;
        if (!is_volume_kind(project_kind(object)))
            continue;
        explain_keeping(project, object, pods, deletes_volumes, &reason);
        if (reason.size_bytes > 0)
            project_print(project, object, buf_text(&reason));
        else
            (void)json_array_append(doomed, object);
        buf_fini(&reason);
    }
    int result = project_delete(project, doomed, is_volume_kind, error);
    json_decref(doomed);
    json_decref(pods);
    return result;
}

static int remove_project(const struct project *project, bool deletes_volumes, struct error *error)
{
    json_t *objects = NULL;
    /* NetworkPolicies and configuration stay for as long as the pods run. */
    bool has_failed = project_list(project, &objects, error) < 0 ||
                      project_delete(project, objects, project_is_running_kind, error) < 0 ||
                      project_delete(project, objects, project_is_supporting_kind, error) < 0 ||
                      remove_volumes(project, objects, deletes_volumes, error) < 0;
    if (!has_failed && json_array_size(objects) == 0)
        (void)fprintf(project->cli->io.err, "Namespace %s has nothing of project %s.\n",
                      project->namespace_name, project->compose->name);
    json_decref(objects);
    return has_failed ? -1 : 0;
}

static int run_down(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct project project;
    bool deletes_volumes = cli_flag(arguments, "volumes", false);
    int code = project_init(&project, cli, arguments);
    if (code != CLI_OK)
        return code;
    project.compose = convert_load_project(cli, arguments);
    if (project.compose == NULL ||
        (deletes_volumes && compose_project_convert(project.compose) < 0))
        code = CLI_FAILURE;
    else if (cli_connect(cli, arguments, &project.client, &error) < 0 ||
             remove_project(&project, deletes_volumes, &error) < 0)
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
        "the pods to terminate. Volumes are kept unless you add --volumes. External volumes, "
        "built\n"
        "images and the namespace are always kept.",
    .examples = "shoal down\n"
                "shoal down --volumes    # also deletes the data",
    .options = options,
    .remote = true,
    .run = run_down,
};
