#include "src/cli/project/project.h"

#include <string.h>

#include "base/array.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "compose/groups.h"
#include "model/encoding/json_field.h"
#include "model/units/timestamp.h"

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

/* The names of ConfigMaps and Secrets have random suffixes (up_object_names.c), and do not collide.
 */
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

bool project_is_running_kind(const struct model_kind_info *kind)
{
    return compose_is_workload(kind) || kind->standalone || kind->routes_to_pods;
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
