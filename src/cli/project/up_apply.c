/* Validates and applies the objects of a project. */
#include <string.h>

#include "base/json/parse.h"
#include "base/json_foreach.h"
#include "base/text.h"
#include "compose/groups.h"
#include "model/encoding/json_field.h"
#include "model/object/network_names.h"
#include "model/pod/seed_volumes.h"
#include "src/cli/client/patch.h"
#include "src/cli/objects/apply.h"
#include "src/cli/output/output.h"
#include "src/cli/project/binds/mounts.h"
#include "src/cli/project/networks/replaced_tokens.h"
#include "src/cli/project/stopping.h"
#include "src/cli/project/up.h"

/* Each step relies on the ones before it, so no write may be accepted without its coordinator. */
#define QUERY "?fieldManager=" UP_MANAGER "&fieldValidation=Strict&force=true&coordinated=true"
#define RESULT_BYTES sizeof(((struct client_response *)NULL)->result)

static void print_warnings(const struct up *up, const struct client_response *response)
{
    for (size_t i = 0; i < response->warnings_count; i++)
        if (json_object_get(up->warnings, response->warnings[i]) == NULL) {
            json_object_set_new(up->warnings, response->warnings[i], json_true());
            output_warning(up->project.cli, response->warnings[i]);
        }
}

struct applied {
    json_t *object;            /* A new reference to the result. */
    char result[RESULT_BYTES]; /* "created", "configured" or "unchanged". */
};

static int send_manifest(const struct project *project, json_t *manifest, bool is_dry_run,
                         struct client_response *ret_response, struct error *error)
{
    struct manifest_object item = {.object = {.source = manifest}};
    buf_auto_t query = BUF_INIT;
    if (!model_key_set(&item.object.key, project_kind(manifest)->kind, project->namespace_name,
                       project_name(manifest))) {
        error_set(error, ERROR_INVALID, "the name or the namespace is invalid");
        return -1;
    }
    buf_append_text(&query, is_dry_run ? QUERY "&dryRun=All" : QUERY);
    if (project->writes_as_editor)
        buf_printf(&query, "&asEditorOf=%s", project->namespace_name);
    return apply_request(project->client, &item, buf_text(&query), ret_response, error);
}

static int apply(const struct up *up, json_t *manifest, bool is_dry_run,
                 struct applied *ret_applied, struct error *error)
{
    struct client_response response;
    *ret_applied = (struct applied){.object = NULL};
    if (send_manifest(&up->project, manifest, is_dry_run, &response, error) < 0)
        return -1;
    /* Validation can warn about conflicts with objects that are about to be pruned. */
    if (is_dry_run == up->project.is_dry_run)
        print_warnings(up, &response);
    int result = client_response_check(&response, error);
    if (result == 0)
        ret_applied->object = json_parse_buf(&response.body);
    snprintf(ret_applied->result, RESULT_BYTES, "%s",
             response.result[0] != '\0' ? response.result : "configured");
    client_response_fini(&response);
    return result;
}

static int check_owner(struct up *up, const json_t *live, struct error *error)
{
    const char *owner = project_label(live, COMPOSE_LABEL_PROJECT);
    if (string_equal(owner, up->project.compose->label))
        return 0;
    up->has_lost_name = true;
    return error_set(error, ERROR_EXISTS,
                     "its name now belongs to %s%s in namespace %s; `shoal up` chooses another one",
                     owner[0] != '\0' ? "project " : "an object of no project", owner,
                     up->project.namespace_name);
}

/* Applies a manifest, but never to an object that someone else has created since the validation. An
 * apply ignores its resourceVersion if it creates the object, and otherwise fails with this one. */
static int apply_own(struct up *up, json_t *manifest, struct applied *ret_applied,
                     struct error *error)
{
    const struct project *project = &up->project;
    if (project->is_dry_run || project_find(up->new_objects, manifest) == NULL)
        return apply(up, manifest, project->is_dry_run, ret_applied, error);
    json_auto_t *creation = json_deep_copy(manifest), *live = NULL;
    json_object_set_new(field_at(creation, "metadata"), "resourceVersion", json_string("1"));
    const int result = apply(up, creation, false, ret_applied, error);
    if (result == 0 || error->code != ERROR_CONFLICT)
        return result;
    *error = ERROR_INIT;
    if (resource_get(project->client, project_kind(manifest), project->namespace_name,
                     project_name(manifest), &live, error) < 0) {
        up->has_lost_name = error->code == ERROR_NOT_FOUND; /* This node has not received it yet. */
        return -1;
    }
    return check_owner(up, live, error) < 0 ? -1 : apply(up, manifest, false, ret_applied, error);
}

struct up_service *up_service_of(const struct up *up, const json_t *manifest)
{
    const char *app = project_label(manifest, "app");
    for (size_t i = 0; i < up->services_count; i++) {
        const json_t *workload = up->services[i].compose->workload;
        if (workload == manifest || string_equal(app, project_name(workload)))
            return &up->services[i];
    }
    return NULL;
}

bool up_is_declared(const struct up *up, const json_t *claim, const struct up_service *except)
{
    for (size_t i = 0; i < up->services_count; i++) {
        const struct up_service *service = &up->services[i];
        if (service != except && service->stage != UP_SKIPPED &&
            field_find(field_at(compose_pod_spec(service->compose->workload), "volumes"),
                       "persistentVolumeClaim.claimName", project_name(claim)) != NULL)
            return true;
    }
    return false;
}

bool up_is_selected(const struct up *up, const json_t *manifest)
{
    const struct up_service *service = up_service_of(up, manifest);
    return service == NULL || service->stage != UP_SKIPPED ||
           (project_kind(manifest)->owns_volume_data && up_is_declared(up, manifest, service));
}

/* ---- Validation */

/* A Job is replaced instead of updated, so it is validated as a new object. */
static int try_manifest(const struct up *up, json_t *manifest, const json_t *live,
                        struct error *error)
{
    struct applied applied;
    json_auto_t *tried = json_deep_copy(manifest);
    if (live != NULL && project_kind(manifest)->runs_to_completion)
        json_object_set_new(json_object_get(tried, "metadata"), "name",
                            json_sprintf("%.50s-dry-run", project_name(manifest)));
    int result = apply(up, tried, true, &applied, error);
    json_decref(applied.object);
    return result;
}

bool up_is_route(const json_t *manifest)
{
    static const bool routes[MODEL_KINDS_COUNT] = {[MODEL_KIND_INGRESS] = true,
                                                   [MODEL_KIND_SERVICE] = true,
                                                   [MODEL_KIND_HORIZONTALPODAUTOSCALER] = true};
    return routes[project_kind(manifest)->kind];
}

static int validate(struct up *up, json_t *manifest, struct error *error)
{
    const struct project *project = &up->project;
    struct up_service *service = up_service_of(up, manifest);
    json_t *live = NULL;
    if (resource_get(project->client, project_kind(manifest), project->namespace_name,
                     project_name(manifest), &live, error) < 0 &&
        error->code != ERROR_NOT_FOUND)
        return -1;
    *error = ERROR_INIT;
    int result = live != NULL ? check_owner(up, live, error) : 0;
    if (live == NULL)
        json_array_append(up->new_objects, manifest);
    if (result == 0 && field_text(live, "metadata.deletionTimestamp")[0] != '\0')
        result = error_set(error, ERROR_CONFLICT,
                           "it is being deleted; run `shoal up` again once it is gone");
    if (result == 0)
        result = up_check_storage(live, manifest, error);
    if (result == 0 && project_kind(manifest)->owns_volume_data)
        up_keep_size(up, live, manifest);
    if (result == 0 && compose_is_workload(project_kind(manifest)) &&
        !project_kind(manifest)->runs_to_completion)
        result = up_reclaim_template(up, live, error);
    if (result == 0)
        result = try_manifest(up, manifest, live, error);
    if (service != NULL && service->compose->workload == manifest) {
        json_decref(service->live);
        service->live = json_incref(live);
        service->is_new = live == NULL;
    } else if (service != NULL && live != NULL && up_is_route(manifest)) {
        json_array_append(service->routes, manifest);
    }
    json_decref(live);
    return result < 0 ? project_prefix_error(&up->project, manifest, error) : 0;
}

int up_validate(struct up *up, struct error *error)
{
    const json_t *manifests = up->project.compose->objects;
    json_array_clear(up->new_objects);
    for (size_t i = 0; i < up->services_count; i++)
        json_array_clear(up->services[i].routes);
    JSON_ARRAY_FOREACH (manifest, manifests) {
        if (up_is_selected(up, manifest) && validate(up, manifest, error) < 0)
            return error_prefix(error, "nothing was changed");
    }
    return 0;
}

/* ---- Applying */

int up_apply_quietly(const struct up *up, json_t *manifest, struct error *error)
{
    struct applied applied;
    if (apply(up, manifest, up->project.is_dry_run, &applied, error) < 0)
        return project_prefix_error(&up->project, manifest, error);
    json_decref(applied.object);
    return 0;
}

static int apply_and_print(struct up *up, json_t *manifest, struct error *error)
{
    struct applied applied;
    json_auto_t *others = json_array();
    if (route_keys_prepare(&up->project, manifest, up->is_rollback, others, error) < 0 ||
        apply_own(up, manifest, &applied, error) < 0)
        return project_prefix_error(&up->project, manifest, error);
    if (!string_equal(applied.result, "unchanged"))
        up_print_change(up, up_service_of(up, manifest), manifest, applied.result);
    if (!string_equal(applied.result, "unchanged") &&
        (string_equal(field_text(manifest, "spec.type"), "LoadBalancer") ||
         field_at(manifest, "spec.rules") != NULL))
        up->published_ms = client_now_ms(up->project.client);
    json_decref(applied.object);
    JSON_ARRAY_FOREACH (other, others) {
        if (up_apply_quietly(up, other, error) < 0)
            return -1;
        if (!up_is_selected(up, other))
            up_print_change(up, up_service_of(up, other), other, "configured");
    }
    return 0;
}

static void add_rules(json_t *spec, const json_t *other, const char *direction)
{
    json_t *rules = json_array();
    json_array_extend(rules, json_object_get(spec, direction));
    JSON_ARRAY_FOREACH (rule, json_object_get(other, direction)) {
        bool is_listed = false;
        JSON_ARRAY_FOREACH (item, rules)
            is_listed |= json_equal(rule, item) != 0;
        if (!is_listed)
            json_array_append(rules, rule);
    }
    json_object_set_new(spec, direction, rules);
}

/* Returns a new manifest that allows what either policy does. A project's policies always limit
 * incoming connections, and some also limit outgoing ones. */
static json_t *unite_policies(const json_t *manifest, const json_t *live, const json_t *proposed)
{
    json_t *united = json_deep_copy(manifest), *spec = json_deep_copy(field_at(proposed, "spec"));
    add_rules(spec, field_at(live, "spec"), "ingress");
    add_rules(spec, field_at(live, "spec"), "egress");
    if (json_array_size(field_at(live, "spec.policyTypes")) < 2 ||
        json_array_size(field_at(spec, "policyTypes")) < 2) {
        json_object_set_new(spec, "policyTypes", json_pack("[s]", "Ingress"));
        json_object_del(spec, "egress");
    }
    json_object_set_new(united, "spec", spec);
    return united;
}

/* The pods that run keep their connections until up_apply_policies(). A new service has none, and
 * must not start without its policy. */
static int widen_policy(struct up *up, json_t *manifest, const json_t *live, struct error *error)
{
    const struct up_service *service = up_service_of(up, manifest);
    struct applied proposed;
    if (up->project.is_dry_run || (live == NULL && service != NULL && service->live != NULL))
        return 0;
    if (live == NULL)
        return apply_and_print(up, manifest, error);
    /* The dry run gives the rules the same form as those of `live`. */
    if (apply(up, manifest, true, &proposed, error) < 0)
        return project_prefix_error(&up->project, manifest, error);
    json_auto_t *united = unite_policies(manifest, live, proposed.object);
    int result =
        !string_equal(proposed.result, "unchanged") ? apply_and_print(up, united, error) : 0;
    json_decref(proposed.object);
    return result;
}

/* Replaces one of the service's routes by a copy with these names. */
static void set_route_names(const struct up_service *service, const json_t *manifest,
                            const char *names)
{
    for (size_t i = 0; i < json_array_size(service->routes); i++) {
        if (json_array_get(service->routes, i) != project_find(service->routes, manifest))
            continue;
        json_t *copy = json_deep_copy(manifest);
        json_object_set_new(field_at(copy, "metadata.annotations"), MODEL_ANNOTATION_NETWORK_NAMES,
                            json_string(names));
        json_array_set_new(service->routes, i, copy);
        return;
    }
}

/* A new pod may need a new network or name to become ready, and the old pods of other services may
 * still need the old ones. Until up_apply_policies(), a Service therefore has those of both
 * versions. */
static int widen_names(const struct up *up, const json_t *manifest, const json_t *live,
                       struct error *error)
{
    const char *wanted = project_annotation(manifest, MODEL_ANNOTATION_NETWORK_NAMES);
    const char *present = project_annotation(live, MODEL_ANNOTATION_NETWORK_NAMES);
    struct model_network_name name;
    buf_auto_t list = BUF_INIT;
    buf_append_text(&list, present);
    while (model_network_names_next(&wanted, &name))
        model_network_names_add(&list, &name);
    if (!up->project.is_dry_run &&
        !string_equal(buf_text(&list),
                      project_annotation(manifest, MODEL_ANNOTATION_NETWORK_NAMES)))
        set_route_names(up_service_of(up, manifest), manifest, buf_text(&list));
    if (live == NULL || string_equal(buf_text(&list), present))
        return 0;
    json_auto_t *patch = json_pack("{s:{s:{s:s}}}", "metadata", "annotations",
                                   MODEL_ANNOTATION_NETWORK_NAMES, buf_text(&list));
    return project_write(&up->project, "PATCH", manifest, PATCH_MERGE, patch, error) < 0
               ? project_prefix_error(&up->project, manifest, error)
               : 0;
}

int up_apply_policies(struct up *up, struct error *error)
{
    const json_t *manifests = up->project.compose->objects;
    JSON_ARRAY_FOREACH (manifest, manifests) {
        const struct up_service *service = up_service_of(up, manifest);
        const json_t *route = service != NULL ? project_find(service->routes, manifest) : NULL;
        const bool is_widened = project_is_policy_kind(project_kind(manifest)) ||
                                (route != NULL && !json_equal(route, manifest));
        if (is_widened && up_is_selected(up, manifest) && apply_and_print(up, manifest, error) < 0)
            return -1;
    }
    return 0;
}

int up_apply_supporting(struct up *up, const json_t *objects, struct error *error)
{
    const json_t *manifests = up->project.compose->objects;
    JSON_ARRAY_FOREACH (manifest, manifests) {
        const struct up_service *service = up_service_of(up, manifest);
        if (compose_is_workload(project_kind(manifest)) || !up_is_selected(up, manifest))
            continue;
        const json_t *live = project_find(objects, manifest);
        int result = service != NULL && project_find(service->routes, manifest) != NULL
                         ? widen_names(up, manifest, live, error)
                     : project_is_policy_kind(project_kind(manifest))
                         ? widen_policy(up, manifest, live, error)
                         : apply_and_print(up, manifest, error);
        if (result < 0)
            return -1;
    }
    return 0;
}

int up_apply_routes(struct up *up, const struct up_service *service, struct error *error)
{
    JSON_ARRAY_FOREACH (route, service->routes)
        if (apply_and_print(up, route, error) < 0)
            return -1;
    return 0;
}

/* Returns true if the Job has failed, or if applying would change it. */
static bool must_run_again(const struct up *up, const struct up_service *service)
{
    struct error error = ERROR_INIT;
    struct applied applied;
    if (string_equal(field_condition(service->live, "Failed"), "True"))
        return true;
    bool is_changed = apply(up, service->compose->workload, true, &applied, &error) < 0
                          ? error.code == ERROR_INVALID
                          : !string_equal(applied.result, "unchanged");
    json_decref(applied.object);
    return is_changed;
}

static int delete_job(const struct up *up, struct up_service *service, struct error *error)
{
    json_auto_t *jobs = json_pack("[o]", service->live);
    service->live = NULL;
    return project_delete(&up->project, jobs, project_is_running_kind, error);
}

/* Sets the annotation of `rollout restart`. Later applies keep it, since its manager differs. */
static int restart(const struct project *project, struct applied *applied, struct error *error)
{
    int result = stopping_restart(project, applied->object, error);
    snprintf(applied->result, RESULT_BYTES, "restarted");
    return result;
}

/* An apply merges two templates, so it must not join an editor's fields with privileges. */
static int apply_rollout(struct up *up, const struct up_service *service, json_t *workload,
                         struct applied *ret_applied, struct error *error)
{
    if (up->is_rollback && up_needs_administrator(service->live) &&
        !up_needs_administrator(workload) && up_replace_template(&up->project, workload, error) < 0)
        return -1;
    return apply_own(up, workload, ret_applied, error);
}

/* Returns a new copy of the manifest with the time of the last restart. A node applies unchanged
 * files again only if that time changes, so a service whose volume has other files needs a new one
 * even if its pods are replaced anyway. Any other keeps its time, or the apply might remove it. */
static json_t *with_restart_time(const struct up *up, const struct up_service *service,
                                 bool restarts)
{
    json_t *manifest = json_deep_copy(service->compose->workload);
    const char *time =
        project_annotation(compose_pod_template(service->live), UP_ANNOTATION_RESTARTED);
    if ((restarts && up_has_other_files(service)) ||
        mounts_may_keep_other_files(service->live, manifest))
        stopping_mark_restart(&up->project, manifest, NULL);
    else if (time[0] != '\0' && project_kind(manifest)->has_rollouts)
        stopping_mark_restart(&up->project, manifest, time);
    return manifest;
}

/* A dry run neither builds nor pulls, so an unchanged manifest does not prove an unchanged service.
 */
static const char *describe_result(const struct up *up, struct up_service *service,
                                   const char *result)
{
    if (!string_equal(result, "unchanged"))
        return result;
    const char *unbuilt = up_explain_unbuilt(up, service);
    return unbuilt != NULL       ? unbuilt
           : service->lacks_pull ? "may change: a newer image was not looked for"
                                 : result;
}

int up_apply_service(struct up *up, struct up_service *service, bool restarts, struct error *error)
{
    const struct project *project = &up->project;
    /* The apply starts a stopped service. A restart after that would run its command twice. */
    const bool restarts_first =
        restarts && stopping_is_stopped(service->live) && project_kind(service->live)->has_rollouts;
    json_auto_t *manifest = restarts_first ? json_incref(service->compose->workload)
                                           : with_restart_time(up, service, restarts);
    struct applied applied = {.result = "created"};
    bool runs_again = service->live != NULL && project_kind(manifest)->runs_to_completion &&
                      (restarts || must_run_again(up, service));
    int result = runs_again ? delete_job(up, service, error) : 0;
    if (result == 0 && restarts_first)
        result = stopping_restart(project, service->live, error);
    /* If the manifest has a count, applying it starts the service without running its old version.
     */
    if (result == 0 && stopping_is_stopped(service->live) &&
        field_number(manifest, "spec.replicas", 0) == 0)
        result = stopping_undo(project, service->live, error);
    if (result == 0 && !project_kind(manifest)->runs_to_completion)
        result = apply_rollout(up, service, manifest, &applied, error);
    else if (result == 0 && !(runs_again && project->is_dry_run))
        result = apply_own(up, manifest, &applied, error);
    service->is_replaced =
        !json_equal(compose_pod_template(service->live), compose_pod_template(applied.object));
    if (service->is_replaced && string_equal(applied.result, "unchanged"))
        snprintf(applied.result, RESULT_BYTES, "configured"); /* By up_replace_template(). */
    if (result == 0 && restarts && !service->is_replaced &&
        !project_kind(manifest)->has_indirect_pods) {
        service->is_replaced = true;
        result = restart(project, &applied, error);
    }
    if (result == 0)
        project_print(project, manifest, describe_result(up, service, applied.result));
    json_decref(applied.object);
    return result < 0 ? project_prefix_error(&up->project, manifest, error) : 0;
}
