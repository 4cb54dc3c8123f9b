#include "src/cli/project/project.h"

#include <string.h>

#include "base/array.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "compose/groups.h"
#include "model/encoding/json_field.h"
#include "model/pod/identity.h"
#include "model/units/timestamp.h"
#include "src/cli/output/output.h"

/* Most waits are shorter than this, and need no explanation. */
#define WAIT_FIRST_MESSAGE_MS 3000
#define WAIT_NEXT_MESSAGE_MS  5000

/* The kinds that a project can have. Objects of other kinds are never deleted, whatever their
 * labels. */
static const enum model_kind kinds[] = {
    MODEL_KIND_DEPLOYMENT,
    MODEL_KIND_DAEMONSET,
    MODEL_KIND_JOB,
    MODEL_KIND_CRONJOB,
    MODEL_KIND_INGRESS,
    MODEL_KIND_SERVICE,
    MODEL_KIND_NETWORKPOLICY,
    MODEL_KIND_HORIZONTALPODAUTOSCALER,
    MODEL_KIND_CONFIGMAP,
    MODEL_KIND_SECRET,
    MODEL_KIND_PERSISTENTVOLUMECLAIM,
};

int project_init(struct project *project, struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    const char *option = arguments_accepts(arguments, "wait-timeout") ? "wait-timeout" : "timeout";
    const char *timeout =
        arguments_accepts(arguments, option) ? cli_value(arguments, option) : NULL;
    *project = (struct project){.cli = cli,
                                .namespace_name = resource_namespace(arguments),
                                .is_dry_run = arguments_accepts(arguments, "dry-run") &&
                                              cli_flag(arguments, "dry-run", false),
                                .timeout = timeout != NULL ? timeout : "10m"};
    return duration_parse(project->timeout, &project->timeout_ms, &error) < 0
               ? cli_usage_error(cli, arguments, "--%s: %s", option, error.message)
               : CLI_OK;
}

const struct model_kind_info *project_kind(const json_t *object)
{
    return model_kind_find_api(field_text(object, "apiVersion"), field_text(object, "kind"));
}

const char *project_name(const json_t *object)
{
    return field_text(object, "metadata.name");
}

const char *project_label(const json_t *object, const char *key)
{
    return json_text(json_object_get(field_at(object, "metadata.labels"), key));
}

const char *project_annotation(const json_t *object, const char *key)
{
    return json_text(json_object_get(field_at(object, "metadata.annotations"), key));
}

json_t *project_find(const json_t *objects, const json_t *object)
{
    JSON_ARRAY_FOREACH (other, objects) {
        if (string_equal(project_name(other), project_name(object)) &&
            project_kind(other) == project_kind(object))
            return other;
    }
    return NULL;
}

json_t *project_find_counterpart(const json_t *objects, const json_t *object)
{
    JSON_ARRAY_FOREACH (other, objects) {
        if (string_equal(compose_base_name(other), compose_base_name(object)) &&
            project_kind(other) == project_kind(object))
            return other;
    }
    return NULL;
}

bool project_is_same_service(const json_t *a, const json_t *b)
{
    return compose_is_workload(project_kind(a)) && compose_is_workload(project_kind(b)) &&
           string_equal(compose_base_name(a), compose_base_name(b));
}

bool project_pod_has_finished(const json_t *pod)
{
    return STRING_IS_ONE_OF(field_text(pod, "status.phase"), "Succeeded", "Failed");
}

bool project_pod_has_exited(const json_t *pod)
{
    return project_pod_has_finished(pod) && field_text(pod, "status.reason")[0] == '\0';
}

int project_exit_code(const json_t *pod)
{
    return (int)field_number(json_array_get(field_at(pod, "status.containerStatuses"), 0),
                             "state.terminated.exitCode", 1);
}

void project_print(const struct project *project, const json_t *object, const char *result)
{
    buf_auto_t title = BUF_INIT, plain = BUF_INIT;
    resource_title(project_kind(object), project_name(object), &title);
    buf_printf(&title, " %s%s", result, project->is_dry_run ? " (dry run)" : "");
    output_plain(&plain, buf_text(&title));
    output_progress_end(project->cli);
    cli_print(project->cli, buf_text(&plain));
    (void)fflush(project->cli->io.out);
}

void project_wait_for(const struct project *project, struct project_wait *wait, const char *subject,
                      const char *reason)
{
    uint64_t now_ms = client_now_ms(project->client);
    if (wait->next_ms == 0)
        wait->next_ms = now_ms + WAIT_FIRST_MESSAGE_MS;
    if (now_ms >= wait->next_ms && !string_equal(reason, buf_text(&wait->printed))) {
        output_progress_end(project->cli);
        (void)fflush(project->cli->io.out);
        fprintf(project->cli->io.err, "Waiting: %s\n", reason);
        buf_clear(&wait->printed);
        buf_append_text(&wait->printed, reason);
        wait->next_ms = now_ms + WAIT_NEXT_MESSAGE_MS;
    }
    output_progress(project->cli, "waiting for %s", subject);
}

void project_wait_end(const struct project *project, struct project_wait *wait)
{
    output_progress_end(project->cli);
    buf_fini(&wait->printed);
}

/* ---- Listing */

bool project_has_only_own_kinds(const json_t *manifests)
{
    size_t own_count = 0;
    JSON_ARRAY_FOREACH (manifest, manifests)
        for (size_t k = 0; k < ARRAY_LENGTH(kinds); k++)
            own_count += project_kind(manifest) == model_kind_info(kinds[k]);
    return own_count == json_array_size(manifests);
}

/* An object with an owner is not the project's: its controller has copied the label. */
static void add_unowned(json_t *objects, const struct model_kind_info *kind, const json_t *items)
{
    JSON_ARRAY_FOREACH (item, items) {
        if (json_array_size(field_at(item, "metadata.ownerReferences")) == 0 &&
            json_object_set_new(item, "apiVersion", json_string(kind->api_version)) == 0 &&
            json_object_set_new(item, "kind", json_string(kind->name)) == 0)
            json_array_append(objects, item);
    }
}

/* A project that is known only by its label, as in a rollback, has no model. */
static int check_project_name(const struct project *project, const json_t *items,
                              struct error *error)
{
    JSON_ARRAY_FOREACH (item, items) {
        const char *name = project_annotation(item, COMPOSE_ANNOTATION_PROJECT_NAME);
        if (name[0] != '\0' && project->compose->model != NULL &&
            !string_equal(name, project->compose->name))
            return error_set(error, ERROR_CONFLICT,
                             "namespace %s has the project %.100s, whose label %s would be that of "
                             "this project too; choose another name with --project-name",
                             project->namespace_name, name, project->compose->label);
    }
    return 0;
}

int project_list_kind(const struct project *project, const struct model_kind_info *kind,
                      json_t *objects, struct error *error)
{
    buf_auto_t query = BUF_INIT;
    json_auto_t *items = NULL;
    percent_append(&query, "labelSelector=", COMPOSE_LABEL_PROJECT "=");
    percent_escape(&query, project->compose->label);
    buf_append_byte(&query, '&');
    int result = resource_select(project->client, kind, project->namespace_name, buf_text(&query),
                                 &items, error);
    add_unowned(objects, kind, items);
    return result < 0 ? -1 : check_project_name(project, items, error);
}

static bool is_config_kind(const struct model_kind_info *kind)
{
    return kind->holds_data;
}

/* Lists all kinds if `is_chosen` is NULL. */
static int list_kinds(const struct project *project,
                      bool (*is_chosen)(const struct model_kind_info *kind), json_t **ret_objects,
                      struct error *error)
{
    *ret_objects = json_array();
    for (size_t i = 0; i < ARRAY_LENGTH(kinds); i++) {
        const struct model_kind_info *kind = model_kind_info(kinds[i]);
        if ((is_chosen == NULL || is_chosen(kind)) &&
            project_list_kind(project, kind, *ret_objects, error) < 0)
            return -1;
    }
    return 0;
}

int project_list_configs(const struct project *project, json_t **ret_configs, struct error *error)
{
    return list_kinds(project, is_config_kind, ret_configs, error);
}

int project_list_workloads(const struct project *project, json_t **ret_workloads,
                           struct error *error)
{
    return list_kinds(project, compose_is_workload, ret_workloads, error);
}

int project_list(const struct project *project, json_t **ret_objects, struct error *error)
{
    return list_kinds(project, NULL, ret_objects, error);
}

/* The names of ConfigMaps and Secrets have random suffixes (up_names.c), and do not collide. */
int project_list_namespace(const struct project *project, json_t **ret_objects, struct error *error)
{
    *ret_objects = json_array();
    for (size_t i = 0; i < ARRAY_LENGTH(kinds); i++) {
        const struct model_kind_info *kind = model_kind_info(kinds[i]);
        json_auto_t *items = NULL;
        if (!is_config_kind(kind) &&
            resource_list(project->client, kind, project->namespace_name, &items, error) < 0)
            return -1;
        json_array_extend(*ret_objects, items);
    }
    return 0;
}

bool project_is_service_pod(const struct project *project, const json_t *pod, const char *workload)
{
    return field_at(pod, "metadata.ownerReferences") != NULL &&
           string_equal(project_label(pod, COMPOSE_LABEL_PROJECT), project->compose->label) &&
           string_equal(compose_base_name(pod), workload);
}

int project_list_pods(const struct project *project, json_t **ret_pods, struct error *error)
{
    return resource_list(project->client, model_kind_info(MODEL_KIND_POD), project->namespace_name,
                         ret_pods, error);
}

/* ---- Writing and deleting */

bool project_is_policy_kind(const struct model_kind_info *kind)
{
    static const bool isolates_pods[MODEL_KINDS_COUNT] = {[MODEL_KIND_NETWORKPOLICY] = true};
    return isolates_pods[kind->kind];
}

static bool has_pods(const struct model_kind_info *kind)
{
    return compose_is_workload(kind) || kind->standalone;
}

bool project_is_running_kind(const struct model_kind_info *kind)
{
    return has_pods(kind) || kind->routes_to_pods;
}

bool project_is_supporting_kind(const struct model_kind_info *kind)
{
    return !project_is_running_kind(kind) && !kind->owns_volume_data;
}

int project_write(const struct project *project, const char *method, const json_t *object,
                  const char *content_type, const json_t *body, struct error *error)
{
    return project_write_as(project, NULL, method, object, content_type, body, error);
}

int project_write_as(const struct project *project, const char *query, const char *method,
                     const json_t *object, const char *content_type, const json_t *body,
                     struct error *error)
{
    buf_auto_t path = BUF_INIT;
    resource_path(project_kind(object), project->namespace_name,
                  !string_equal(method, "POST") ? project_name(object) : NULL, &path);
    if (query != NULL)
        buf_printf(&path, "?%s", query);
    if (project->writes_as_editor)
        buf_printf(&path, "%casEditorOf=%s", query != NULL ? '&' : '?', project->namespace_name);
    const struct client_request request = {
        .method = method, .path = buf_text(&path), .content_type = content_type, .json = body};
    return project->is_dry_run ? 0 : client_call(project->client, &request, NULL, error);
}

int project_delete_object(const struct project *project, const json_t *object, struct error *error)
{
    json_auto_t *options = json_pack("{s:s, s:{s:s}}", "propagationPolicy", "Background",
                                     "preconditions", "uid", field_text(object, "metadata.uid"));
    int result = project_write(project, "DELETE", object, "application/json", options, error);
    return result < 0 && error->code == ERROR_NOT_FOUND ? 0 : result;
}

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
            project_wait_for(project, &wait, "pods to terminate", "old pods are terminating");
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
        if (has_pods(project_kind(object)) && !project->is_dry_run)
            json_array_append(workloads, object);
    }
    if (result == 0 && json_array_size(workloads) > 0)
        result = await_pods(project, workloads, error);
    return result;
}
