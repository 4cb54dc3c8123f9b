/* Waits for services that a command other than `up` has changed, with the checks of `up`. */
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "compose/groups.h"
#include "model/encoding/json_field.h"
#include "model/pod/identity.h"
#include "src/cli/project/revisions.h"
#include "src/cli/project/stopping.h"
#include "src/cli/project/up.h"
#include "src/cli/workloads/rollout.h"

static bool is_long_running_service(const json_t *object)
{
    return project_kind(object)->has_rollouts && compose_is_workload(project_kind(object)) &&
           project_label(object, COMPOSE_LABEL_PROJECT)[0] != '\0';
}

int up_await_note_pods(const struct project *project, const json_t *object, json_t *old_pods,
                       struct error *error)
{
    const struct project scope = stopping_scope(project, object);
    json_auto_t *pods = NULL;
    if (is_long_running_service(object) && project_list_pods(&scope, &pods, error) < 0)
        return -1;
    JSON_ARRAY_FOREACH (pod, pods)
        if (model_pod_belongs_to(pod, field_text(object, "metadata.uid")))
            json_array_append(old_pods, pod);
    return 0;
}

/* Returns a new project that has only the `workloads`, or NULL. Their URLs come from the deployed
 * revision, because the file may have changed since. */
static struct compose_project *restore_services(const struct project *project,
                                                const json_t *workloads, const json_t *revisions)
{
    json_auto_t *recorded = project_history_snapshot(project_history_deployed(revisions));
    json_auto_t *snapshot = json_object();
    JSON_ARRAY_FOREACH (workload, workloads) {
        json_auto_t *key = compose_snapshot_key(workload);
        json_object_set_new(
            snapshot, json_text(key),
            json_pack("{s:s, s:O*, s:O}", "service", project_service_name(project, workload),
                      "endpoints", field_at(json_object_get(recorded, json_text(key)), "endpoints"),
                      "object", workload));
    }
    return compose_project_restore(
        project_label(json_array_get(workloads, 0), COMPOSE_LABEL_PROJECT), snapshot);
}

/* Waits for the `workloads` of one project as `shoal up` does. A complete rollout is not enough: a
 * service without a health check counts as ready before it listens. */
static int await_services(const struct project *project, const struct cli_arguments *arguments,
                          const json_t *workloads, const json_t *old_pods, struct error *error)
{
    const json_t *first = json_array_get(workloads, 0);
    struct compose_project named = {.label = project_label(first, COMPOSE_LABEL_PROJECT)};
    struct up up = {.project = stopping_scope(project, first),
                    .arguments = arguments,
                    .is_named = project->compose == NULL ||
                                !string_equal(project->compose->label, named.label),
                    .waits = true};
    json_auto_t *revisions = NULL;
    up.project.compose = &named;
    if (project_history_list(&up.project, &revisions, error) < 0)
        return -1;
    up.project.compose = restore_services(project, workloads, revisions);
    if (up.project.compose == NULL)
        return error_set(error, ERROR_INVALID, "cannot wait for the services; see `shoal ps`");
    up_add_services(&up, UP_APPLIED);
    for (size_t i = 0; i < up.services_count; i++) {
        struct up_service *service = &up.services[i];
        service->live = json_incref(service->compose->workload);
        service->is_replaced = true;
        service->applied_ms = client_now_ms(project->client);
        up_note_old_pods(service, old_pods);
    }
    const int result = up_start(&up, error);
    up_fini(&up);
    return result;
}

/* Services may need each other to become ready, so those of a project are awaited together. */
int up_await(const struct project *project, const struct cli_arguments *arguments,
             const json_t *objects, const json_t *old_pods, struct error *error)
{
    json_auto_t *projects = json_object();
    JSON_ARRAY_FOREACH (object, objects) {
        const struct resource resource = {project_kind(object), project_name(object)};
        const char *namespace_name = stopping_scope(project, object).namespace_name;
        if (is_long_running_service(object))
            json_append_to(projects,
                           cli_keep(project->cli, "%s/%s", namespace_name,
                                    project_label(object, COMPOSE_LABEL_PROJECT)),
                           json_incref(object));
        else if (resource.kind->has_rollouts &&
                 rollout_follow(project->cli, project->client, &resource, namespace_name,
                                project->timeout_ms, true, error) < 0)
            return -1;
    }
    JSON_OBJECT_FOREACH (key, workloads, projects)
        if (await_services(project, arguments, workloads, old_pods, error) < 0)
            return -1;
    return 0;
}
