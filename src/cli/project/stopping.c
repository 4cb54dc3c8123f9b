#include "src/cli/project/stopping.h"

#include <stdlib.h>

#include "base/json_foreach.h"
#include "base/text.h"
#include "compose/groups.h"
#include "model/encoding/json_field.h"
#include "model/pod/identity.h"
#include "src/cli/client/patch.h"
#include "src/cli/project/up.h"

/* An annotation with the replica count, and for a DaemonSet also a label that no node has. */
#define STOPPED_KEY "compose.shoal.dev/stopped"

bool stopping_is_stopped(const json_t *object)
{
    /* `shoal scale` starts a workload too, and leaves the annotation. */
    return project_annotation(object, STOPPED_KEY)[0] != '\0' &&
           field_number(object, "spec.replicas", 0) == 0;
}

bool stopping_has_exits(const json_t *object)
{
    return field_number(object, "status.completedReplicas", 0) > 0 ||
           field_number(object, "status.failedReplicas", 0) > 0;
}

bool stopping_is_idle(const json_t *object)
{
    return stopping_is_stopped(object) || project_pod_has_finished(object) ||
           string_equal(field_condition(object, "Complete"), "True") ||
           string_equal(field_condition(object, "Failed"), "True");
}

struct project stopping_scope(const struct project *project, const json_t *object)
{
    struct project scope = *project;
    if (field_at(object, "metadata.namespace") != NULL)
        scope.namespace_name = field_text(object, "metadata.namespace");
    return scope;
}

/* Returns a new patch for the spec. `replicas` applies if the workload is to run. */
static json_t *switch_spec(const struct model_kind_info *kind, bool stops, json_int_t replicas)
{
    if (kind->scalable)
        return json_pack("{s:I}", "replicas", stops ? 0 : replicas);
    if (kind->runs_per_node)
        return json_pack("{s:{s:{s:{s:s?}}}}", "template", "spec", "nodeSelector", STOPPED_KEY,
                         stops ? "1" : NULL);
    return json_pack("{s:b}", "suspend", stops);
}

static int switch_object(const struct project *project, const json_t *object, bool stops,
                         struct error *error)
{
    const struct project scope = stopping_scope(project, object);
    const json_int_t replicas = stops ? field_number(object, "spec.replicas", 1)
                                      : strtoll(project_annotation(object, STOPPED_KEY), NULL, 10);
    /* A pod cannot be suspended. A deadline terminates it, and keeps its logs. */
    json_auto_t *patch =
        project_kind(object)->standalone
            ? json_pack("{s:{s:i}}", "spec", "activeDeadlineSeconds", 1)
            : json_pack("{s:{s:{s:o?}}, s:o}", "metadata", "annotations", STOPPED_KEY,
                        stops ? json_sprintf("%lld", (long long)replicas) : NULL, "spec",
                        switch_spec(project_kind(object), stops, replicas));
    return project_write(&scope, "PATCH", object, PATCH_MERGE, patch, error);
}

int stopping_undo(const struct project *project, const json_t *object, struct error *error)
{
    return switch_object(project, object, false, error);
}

void stopping_mark_restart(const struct project *project, json_t *object, const char *time)
{
    json_auto_t *patch = json_pack(
        "{s:{s:{s:{s:{s:o}}}}}", "spec", "template", "metadata", "annotations",
        UP_ANNOTATION_RESTARTED,
        time != NULL ? json_string(time)
                     : json_sprintf("%llu", (unsigned long long)project->cli->io.now_wall_ms()));
    json_object_update_recursive(object, patch);
}

int stopping_restart(const struct project *project, const json_t *object, struct error *error)
{
    const struct project scope = stopping_scope(project, object);
    json_auto_t *patch = json_object();
    stopping_mark_restart(project, patch, NULL);
    return project_write(&scope, "PATCH", object, PATCH_MERGE, patch, error);
}

/* A suspended CronJob lets its current run finish. */
static bool has_active_pod(const json_t *object, const json_t *pods)
{
    const char *uid = field_text(object, "metadata.uid");
    JSON_ARRAY_FOREACH (pod, pods)
        if (!stopping_is_idle(pod) &&
            (model_pod_belongs_to(pod, uid) || string_equal(field_text(pod, "metadata.uid"), uid)))
            return true;
    return false;
}

static int await_exit_of(const struct project *project, const json_t *object, uint64_t until_ms,
                         struct error *error)
{
    const struct project scope = stopping_scope(project, object);
    for (;; client_sleep(project->client, PROJECT_POLL_MS)) {
        json_auto_t *pods = NULL;
        if (project_list_pods(&scope, &pods, error) < 0)
            return -1;
        if (!has_active_pod(object, pods))
            return 0;
        if (client_now_ms(project->client) >= until_ms)
            return error_set(error, ERROR_TIMEOUT, "%s still runs after %s; see `shoal status`",
                             project_name(object), project->timeout);
    }
}

int stopping_stop(const struct project *project, const json_t *objects, struct error *error)
{
    const uint64_t until_ms = client_now_ms(project->client) + project->timeout_ms;
    JSON_ARRAY_FOREACH (object, objects)
        if (!stopping_is_idle(object) && switch_object(project, object, true, error) < 0)
            return -1;
    JSON_ARRAY_FOREACH (object, objects) {
        if (await_exit_of(project, object, until_ms, error) < 0)
            return -1;
        project_print(project, object, "stopped");
    }
    return 0;
}

/* ---- Deleting */

/* The pods of a CronJob belong to its Jobs. */
static bool is_pod_of(const struct project *project, const json_t *pod, const json_t *workload)
{
    if (project_kind(workload)->standalone)
        return json_equal(field_at(pod, "metadata.uid"), field_at(workload, "metadata.uid"));
    if (!project_kind(workload)->has_indirect_pods)
        return model_pod_belongs_to(pod, field_text(workload, "metadata.uid"));
    return project_is_service_pod(project, pod, compose_base_name(workload));
}

/* Finds a pod of one of the `workloads`. If that is NULL, finds any terminating pod of the project
 * whose node responds. */
static const json_t *find_pod_of(const struct project *project, const json_t *pods,
                                 const json_t *workloads)
{
    JSON_ARRAY_FOREACH (pod, pods) {
        if (project_pod_has_exited(pod)) /* On a node that is down, it stays listed. */
            continue;
        if (workloads == NULL && field_at(pod, "metadata.deletionTimestamp") != NULL &&
            !string_equal(field_text(pod, "status.reason"), "NodeLost") &&
            string_equal(project_label(pod, COMPOSE_LABEL_PROJECT), project->compose->label))
            return pod;
        JSON_ARRAY_FOREACH (workload, workloads)
            if (is_pod_of(project, pod, workload))
                return pod;
    }
    return NULL;
}

/* Deleting a pod that is terminating can shorten its grace period, but not lengthen it. */
static int limit_grace(const struct project *project, const json_t *pods, struct error *error)
{
    json_auto_t *options =
        json_pack("{s:I}", "gracePeriodSeconds", (json_int_t)project->grace_s_max);
    JSON_ARRAY_FOREACH (pod, pods) {
        if (field_number(pod, "metadata.deletionGracePeriodSeconds", 0) <= project->grace_s_max ||
            !string_equal(project_label(pod, COMPOSE_LABEL_PROJECT), project->compose->label))
            continue;
        json_auto_t *named = json_pack("{s:s, s:s, s:{s:s}}", "apiVersion", "v1", "kind", "Pod",
                                       "metadata", "name", project_name(pod));
        if (project_write(project, "DELETE", named, "application/json", options, error) < 0 &&
            error->code != ERROR_NOT_FOUND)
            return -1;
        *error = ERROR_INIT;
    }
    return 0;
}

static int await_pods(const struct project *project, const json_t *workloads, struct error *error)
{
    uint64_t until_ms = client_now_ms(project->client) + project->timeout_ms;
    struct project_wait wait = {.printed = BUF_INIT};
    int result = 0;
    for (bool is_left = true; is_left && result == 0;) {
        json_auto_t *pods = NULL;
        result = project_list_pods(project, &pods, error);
        if (result == 0 && project->grace_s_max > 0)
            result = limit_grace(project, pods, error);
        const json_t *pod = find_pod_of(project, pods, workloads);
        is_left = result == 0 && pod != NULL;
        if (is_left && client_now_ms(project->client) >= until_ms) {
            result = error_set(error, ERROR_TIMEOUT, "pod %s is still terminating after %s",
                               project_name(pod), project->timeout);
        } else if (is_left) {
            project_wait_for(project, &wait, "containers to stop", "old containers are stopping");
            client_sleep(project->client, PROJECT_POLL_MS);
        }
    }
    project_wait_end(project, &wait);
    return result;
}

int project_delete(const struct project *project, const json_t *objects,
                   bool (*is_chosen)(const struct model_kind_info *kind), struct error *error)
{
    json_auto_t *workloads = json_array();
    int result = 0;
    for (size_t i = 0; i < json_array_size(objects) && result == 0; i++) {
        json_t *object = json_array_get(objects, i);
        if (!is_chosen(project_kind(object)))
            continue;
        /* An interrupted run may have deleted the workloads, whose pods are still terminating. */
        if (project_is_policy_kind(project_kind(object)) && !project->is_dry_run)
            result = await_pods(project, NULL, error);
        if (result == 0)
            result = project_delete_object(project, object, error);
        if (result == 0)
            project_print(project, object, "deleted");
        if ((compose_is_workload(project_kind(object)) || project_kind(object)->standalone) &&
            !project->is_dry_run)
            json_array_append(workloads, object);
    }
    if (result == 0 && json_array_size(workloads) > 0)
        result = await_pods(project, workloads, error);
    return result;
}
