/* Deploys a validated project as a new revision, for `up` and `rollback`. What the running version
 * needs is removed only after the new one is ready. */
#include <string.h>

#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "compose/groups.h"
#include "model/encoding/json_field.h"
#include "model/object/network_names.h"
#include "src/cli/client/patch.h"
#include "src/cli/output/output.h"
#include "src/cli/project/clusters/wrong_cluster_guard.h"
#include "src/cli/project/networks/neighbors.h"
#include "src/cli/project/networks/replaced_tokens.h"
#include "src/cli/project/revisions.h"
#include "src/cli/project/sharing/author.h"
#include "src/cli/project/sharing/up_values.h"
#include "src/cli/project/stopping.h"
#include "src/cli/project/up.h"

void up_add_services(struct up *up, enum up_stage stage)
{
    up->services_count = up->project.compose->services_count;
    up->services = MEM_NEW_ARRAY(struct up_service, up->services_count + 1);
    up->warnings = json_object();
    up->new_objects = json_array();
    for (size_t i = 0; i < up->services_count; i++) {
        struct compose_service *service = &up->project.compose->services[i];
        up->services[i] = (struct up_service){.compose = service,
                                              .stage = stage,
                                              .superseded = json_array(),
                                              .old_pods = json_object(),
                                              .routes = json_array()};
        for (size_t k = 0; k < service->dependencies_count; k++) {
            struct up_service *awaited = &up->services[service->dependencies[k].service];
            awaited->must_complete |= service->dependencies[k].condition == COMPOSE_COMPLETED;
            awaited->must_succeed |= service->dependencies[k].condition != COMPOSE_STARTED;
        }
    }
}

void up_remove_services(struct up *up)
{
    for (size_t i = 0; i < up->services_count; i++) {
        json_decref(up->services[i].live);
        json_decref(up->services[i].superseded);
        json_decref(up->services[i].old_pods);
        json_decref(up->services[i].routes);
        buf_fini(&up->services[i].state);
        buf_fini(&up->services[i].hint);
        buf_fini(&up->services[i].crashed_pod);
    }
    mem_free(up->services);
    json_decref(up->warnings);
    json_decref(up->new_objects);
    json_decref(up->pulled);
    up->pulled = NULL;
    up->services = NULL;
    up->services_count = 0;
    up->warnings = up->new_objects = NULL;
}

void up_fini(struct up *up)
{
    up_remove_services(up);
    json_decref(up->nodes);
    json_decref(up->stored);
    json_decref(up->other_senders);
    json_decref(up->removed);
    compose_project_free(up->project.compose);
}

/* ---- The services that are not selected */

json_t *up_selected_apps(const struct up *up)
{
    json_t *apps = json_object();
    for (size_t i = 0; i < up->services_count; i++)
        if (up->services[i].stage != UP_SKIPPED)
            json_object_set_new(apps, project_name(up->services[i].compose->workload), json_true());
    return apps;
}

static int keep_names(const struct up *up, const struct neighbors *neighbors, struct error *error)
{
    json_auto_t *services = neighbors_moved_names(neighbors);
    JSON_ARRAY_FOREACH (service, services) {
        json_auto_t *patch =
            json_pack("{s:{s:{s:s}}}", "metadata", "annotations", MODEL_ANNOTATION_NETWORK_NAMES,
                      project_annotation(service, MODEL_ANNOTATION_NETWORK_NAMES));
        if (project_write(&up->project, "PATCH", service, PATCH_MERGE, patch, error) < 0)
            return project_prefix_error(&up->project, service, error);
    }
    return 0;
}

int up_update_neighbors(const struct up *up, const json_t *objects, const json_t *orphans,
                        bool is_ready, struct error *error)
{
    json_auto_t *selected = up_selected_apps(up), *staying = json_array();
    JSON_ARRAY_FOREACH (object, objects)
        if (project_find(orphans, object) == NULL)
            json_array_append(staying, object);
    const struct neighbors neighbors = {up->project.compose->objects, staying, selected};
    if (up->is_rollback) {
        neighbors_admit_all(&neighbors);
        return 0;
    }
    if (json_object_size(selected) == up->services_count && !neighbors_exist(&neighbors))
        return 0;
    neighbors_fit_selected(&neighbors);
    json_auto_t *policies = neighbors_policies(&neighbors, is_ready);
    JSON_ARRAY_FOREACH (policy, policies) {
        if (up_apply_quietly(up, policy, error) < 0)
            return -1;
        up_print_change(up, up_service_of(up, policy), policy, "configured");
    }
    return is_ready ? 0 : keep_names(up, &neighbors, error);
}

/* ---- Orphans */

json_t *up_orphans(const json_t *objects, const json_t *manifests)
{
    json_t *orphans = json_array();
    JSON_ARRAY_FOREACH (object, objects) {
        if (!project_kind(object)->holds_data && project_find(manifests, object) == NULL)
            json_array_append(orphans, object);
    }
    return orphans;
}

static void add_holding(json_t *holdings, const char *type, const char *name)
{
    buf_auto_t key = BUF_INIT;
    buf_printf(&key, "%s %s", type, name);
    if (name[0] != '\0')
        json_object_set_new(holdings, buf_text(&key), json_true());
}

/* Returns a new set of what two versions of a service cannot have at the same time. */
static json_t *holdings_of(const json_t *workload)
{
    const json_t *pod = field_at(compose_pod_template(workload), "spec");
    const json_t *container = json_array_get(field_at(pod, "containers"), 0);
    json_t *holdings = json_object();
    add_holding(holdings, "network", field_true(pod, "hostNetwork") ? "host" : "");
    JSON_ARRAY_FOREACH (item, field_at(pod, "volumes")) {
        add_holding(holdings, "claim", field_text(item, "persistentVolumeClaim.claimName"));
        add_holding(holdings, "path", field_text(item, "hostPath.path"));
        add_holding(holdings, "export", field_text(item, "nfs.path"));
    }
    JSON_ARRAY_FOREACH (item, field_at(container, "ports")) {
        char port[24];
        TEXT_FORMAT(port, "%lld", (long long)field_number(item, "hostPort", 0));
        add_holding(holdings, "port", port);
    }
    JSON_OBJECT_FOREACH (resource, item, field_at(container, "resources.limits"))
        add_holding(holdings, "device", strchr(resource, '/') != NULL ? resource : "");
    return holdings;
}

/* Returns the service whose new workload is to take the orphan's place, or NULL. That never happens
 * if one of its dependencies fails, so the orphan must run until then. */
static const struct up_service *find_successor(const struct up *up, const json_t *orphan)
{
    for (size_t i = 0; i < up->services_count; i++)
        if (up->services[i].stage == UP_WAITING &&
            project_is_same_service(orphan, up->services[i].compose->workload))
            return &up->services[i];
    return NULL;
}

/* Returns the workload that the service has now, which may be of another kind, or NULL. */
static const json_t *find_present(const struct up_service *service, const json_t *orphans)
{
    JSON_ARRAY_FOREACH (orphan, orphans)
        if (service->live == NULL && project_is_same_service(orphan, service->compose->workload))
            return orphan;
    return service->live;
}

/* Returns true if a service other than `successor` is about to get something that the orphan has,
 * as after a rename, or is no longer meant to be isolated by it. */
static bool is_in_the_way(const struct up *up, const json_t *orphans, const json_t *orphan,
                          const struct up_service *successor)
{
    json_auto_t *held = holdings_of(orphan);
    /* What the successor keeps is shared with the other service, not handed over to it. */
    json_auto_t *kept = holdings_of(successor != NULL ? successor->compose->workload : NULL);
    JSON_OBJECT_FOREACH (key, unused, kept)
        json_object_del(held, key);
    bool is_needed = false;
    for (size_t i = 0; i < up->services_count; i++) {
        if (&up->services[i] == successor)
            continue;
        json_auto_t *wanted = holdings_of(up->services[i].compose->workload);
        json_auto_t *shared = holdings_of(find_present(&up->services[i], orphans));
        JSON_OBJECT_FOREACH (key, unused, held)
            is_needed |=
                json_object_get(wanted, key) != NULL && json_object_get(shared, key) == NULL;
        is_needed |= project_is_same_service(orphan, up->services[i].compose->workload);
        is_needed |= project_is_policy_kind(project_kind(orphan)) &&
                     string_equal(compose_base_name(orphan),
                                  compose_base_name(up->services[i].compose->workload));
    }
    return is_needed;
}

static bool is_ingress(const struct model_kind_info *kind)
{
    static const bool ingresses[MODEL_KINDS_COUNT] = {[MODEL_KIND_INGRESS] = true};
    return ingresses[kind->kind];
}

static bool is_other_supporting_kind(const struct model_kind_info *kind)
{
    return project_is_supporting_kind(kind) && !is_ingress(kind);
}

/* Prints what project_delete() does not. */
static void print_orphans(const struct up *up, const json_t *orphans)
{
    JSON_ARRAY_FOREACH (orphan, orphans) {
        if (project_is_setting(orphan))
            up_print_change(up, up_service_of(up, orphan), orphan, "deleted");
        else if (!up->is_rollback && project_kind(orphan)->owns_volume_data)
            project_print(&up->project, orphan, "kept, although no service uses it");
    }
}

/* An old host name stays until the new ones work. */
int up_replace_objects(struct up *up, const json_t *objects, const json_t *orphans,
                       struct error *error)
{
    const struct project *project = &up->project;
    json_auto_t *early = json_array(), *late = json_array();
    JSON_ARRAY_FOREACH (orphan, orphans) {
        const struct up_service *successor = find_successor(up, orphan);
        if (is_in_the_way(up, orphans, orphan, successor))
            json_array_append(early, orphan);
        else
            json_array_append(successor != NULL ? successor->superseded : late, orphan);
    }
    bool has_failed = project_delete(project, early, project_is_running_kind, error) < 0 ||
                      project_delete(project, early, project_is_policy_kind, error) < 0 ||
                      up_update_neighbors(up, objects, orphans, false, error) < 0 ||
                      up_apply_supporting(up, objects, error) < 0 ||
                      up_record_sender(up, error) < 0 || up_start(up, error) < 0 ||
                      project_delete(project, late, project_is_running_kind, error) < 0 ||
                      up_apply_policies(up, error) < 0 ||
                      up_update_neighbors(up, objects, orphans, true, error) < 0 ||
                      project_delete(project, late, is_other_supporting_kind, error) < 0;
    if (!has_failed)
        print_orphans(up, orphans);
    if (!has_failed && !project->is_dry_run) {
        up_warn_volumes(up);
        /* The URLs may take minutes, in which a service that was ready may crash. */
        if (!up->is_reversal && up_has_urls(up))
            has_failed = up_print_urls(up, error) < 0 || (up->waits && up_start(up, error) < 0);
    }
    has_failed = has_failed || project_delete(project, late, is_ingress, error) < 0;
    return has_failed ? -1 : 0;
}

/* ---- The revision */

/* The last revision has the objects of the other services as they were before update_neighbors().
 * Restoring those would cut the selected services off. */
static void record_neighbors(const struct neighbors *neighbors, json_t *snapshot)
{
    json_auto_t *policies = neighbors_policies(neighbors, false);
    json_auto_t *final = neighbors_policies(neighbors, true);
    json_auto_t *services = neighbors_moved_names(neighbors);
    json_array_extend(policies, final);
    JSON_ARRAY_FOREACH (policy, policies) {
        json_auto_t *key = compose_snapshot_key(policy);
        json_object_set_new(snapshot, json_text(key), json_pack("{s:O}", "object", policy));
    }
    JSON_ARRAY_FOREACH (service, services) {
        json_auto_t *key = compose_snapshot_key(service);
        json_object_set_new(
            field_at(json_object_get(snapshot, json_text(key)), "object.metadata.annotations"),
            MODEL_ANNOTATION_NETWORK_NAMES,
            json_string(project_annotation(service, MODEL_ANNOTATION_NETWORK_NAMES)));
    }
}

/* Records the project as this run leaves it: the selected services, and whatever else of the last
 * revision stays. `ret_is_proven` is false if the latter has never succeeded. */
static int record_revision(const struct up *up, json_t *revisions, const json_t *objects,
                           const json_t *orphans, const char *cause, bool *ret_is_proven,
                           struct error *error)
{
    struct project author = up->project;
    const json_t *base = project_history_deployed(revisions);
    json_auto_t *selected = up_selected_apps(up);
    const struct neighbors neighbors = {up->project.compose->objects, objects, selected};
    const bool is_partial = json_object_size(selected) < up->services_count;
    if (is_partial)
        neighbors_fit_selected(&neighbors);
    json_t *snapshot = compose_project_snapshot(up->project.compose), *entry = NULL;
    json_auto_t *last = project_history_snapshot(base);
    json_auto_t *proven = project_history_snapshot(project_history_last_success(revisions));
    const char *key = NULL;
    void *next = NULL;
    json_object_foreach_safe(snapshot, next, key, entry)
    {
        if (!up_is_selected(up, json_object_get(entry, "object")))
            json_object_del(snapshot, key);
    }
    *ret_is_proven = true;
    json_object_foreach(last, key, entry)
    {
        const json_t *object = json_object_get(entry, "object");
        if (json_object_get(snapshot, key) != NULL || project_find(objects, object) == NULL ||
            project_find(orphans, object) != NULL)
            continue;
        json_object_set(snapshot, key, entry);
        *ret_is_proven &= json_equal(entry, json_object_get(proven, key)) != 0;
        /* A copy of a tenant's manifest must not pass for an administrator's. */
        author.writes_as_editor |= project_history_is_by_tenant(base);
    }
    if (is_partial)
        record_neighbors(&neighbors, snapshot);
    buf_auto_t commit = BUF_INIT;
    if (up->is_rollback)
        buf_append_text(&commit, up->restored_commit);
    else
        author_find_commit(up->project.compose->directory, &commit);
    int result = project_history_add(&author, revisions, snapshot, cause, buf_text(&commit), error);
    json_decref(snapshot);
    return result;
}

/* The outcome does not depend on this, so a failure is only a warning. */
static void finish_revision(const struct up *up, json_t *revisions, const char *result)
{
    struct error error = ERROR_INIT;
    if (project_history_set_result(&up->project, revisions, result, &error) == 0 &&
        project_history_collect(&up->project, &error) == 0)
        return;
    error_prefix(&error, "cannot update the project's revisions");
    output_warning(up->project.cli, error.message);
}

static void suggest_rollback(const struct up *up, const json_t *revisions)
{
    const struct project *project = &up->project;
    const json_t *previous = project_history_previous(revisions);
    bool has_bad_template = false;
    for (size_t i = 0; i < up->services_count && !up->reverts; i++)
        has_bad_template |= up->services[i].stage == UP_FAILED && up->services[i].is_replaced;
    if (previous != NULL && !up->is_rollback)
        fprintf(project->cli->io.err,
                "%sTo go back to revision %ld, run: shoal rollback %s -n %s%s\n",
                has_bad_template ? "Pods that are replaced may get the failed version. " : "",
                project_history_number(previous), project->compose->label, project->namespace_name,
                clusters_given_options(project->cli, up->arguments));
}

static long newest_number(const json_t *revisions)
{
    return project_history_number(json_array_get(revisions, json_array_size(revisions) - 1));
}

/* Reverting would undo the work of a run that has started since. */
static bool is_superseded(const struct up *up, const json_t *revisions)
{
    struct error ignored = ERROR_INIT;
    json_auto_t *current = NULL;
    (void)project_history_list(&up->project, &current, &ignored);
    bool has_newer = newest_number(current) > newest_number(revisions);
    if (has_newer)
        output_warning(
            up->project.cli,
            "nothing is reverted, because another deployment of the project has started");
    return has_newer;
}

/* `is_new` is false if an earlier run has recorded the revision, and may have deployed it. */
static void handle_failure(const struct up *up, json_t *revisions, bool is_new,
                           const json_t *objects, const json_t *orphans)
{
    json_auto_t *earlier = json_copy(revisions);
    if (is_new)
        json_array_remove(earlier, json_array_size(earlier) - 1);
    bool is_reverted = up->reverts && !is_superseded(up, revisions) &&
                       up_revert(up, project_history_deployed(earlier), objects, orphans);
    finish_revision(up, revisions, is_reverted && is_new ? HISTORY_REVERTED : HISTORY_FAILED);
    if (!is_reverted || !project_history_has_succeeded(project_history_deployed(revisions)))
        suggest_rollback(up, revisions);
}

static int preview(struct up *up, const json_t *objects, const json_t *orphans, struct error *error)
{
    if (up_replace_objects(up, objects, orphans, error) < 0)
        return -1;
    project_print_unchecked(&up->project, "whether the services start and their URLs work, "
                                          "because this is a dry run");
    return 0;
}

static void report_unawaited(const struct up *up)
{
    buf_auto_t names = BUF_INIT;
    if (up_list_stage(up, UP_APPLIED, &names) > 0)
        project_print_unchecked(
            &up->project,
            cli_keep(up->project.cli,
                     "the start of %s, because the command did not wait; see `shoal ps`",
                     buf_text(&names)));
}

/* Many migration tools reject a newer schema, so a rollback continues without them. The cause may
 * also be one that breaks the other services, such as an earlier password, so the command fails. */
static int check_excused(const struct up *up, struct error *error)
{
    for (size_t i = 0; i < up->services_count; i++)
        if (up_is_excused(up, &up->services[i]))
            return error_set(error, ERROR_UNAVAILABLE,
                             "the other services are rolled back, but the earlier version of "
                             "service %s has failed; check that they work with the present data",
                             up->services[i].compose->name);
    return 0;
}

/* A rollback has given its routes the latest tokens of their URLs, but a route may have moved. */
static int check_tokens(const struct up *up, const json_t *objects, struct error *error)
{
    JSON_ARRAY_FOREACH (manifest, up->project.compose->objects)
        if (up_is_selected(up, manifest) &&
            route_keys_check(&up->project, manifest, objects, error) < 0)
            return error_prefix(error, "nothing was changed");
    return 0;
}

static int record_tokens(const struct up *up, const json_t *objects, const json_t *orphans,
                         struct error *error)
{
    json_auto_t *applied = json_array();
    JSON_ARRAY_FOREACH (manifest, up->project.compose->objects)
        if (up_is_selected(up, manifest))
            json_array_append(applied, manifest);
    return route_keys_finish(&up->project, applied, objects, orphans, error) < 0
               ? error_prefix(error, "the project is deployed")
               : 0;
}

int up_deploy(struct up *up, const json_t *objects, const json_t *orphans, const char *cause,
              struct error *error)
{
    json_auto_t *revisions = NULL;
    bool is_proven = false;
    if (check_tokens(up, objects, error) < 0 ||
        up_warn_of_removed_values(up, objects, orphans, error) < 0)
        return -1;
    if (up->project.is_dry_run)
        return preview(up, objects, orphans, error);
    if (author_identify(&up->project, error) < 0 || up_check_values(up, objects, error) < 0)
        return -1;
    int result = project_history_list(&up->project, &revisions, error);
    long last_number = newest_number(revisions);
    if (result < 0 ||
        record_revision(up, revisions, objects, orphans, cause, &is_proven, error) < 0)
        return error_prefix(error, "nothing was changed");
    result = up_reserve_configs(up, newest_number(revisions), error);
    if (result == 0)
        result = up_replace_objects(up, objects, orphans, error);
    if (result < 0 && up->has_lost_name && !up->is_rollback)
        return -1;
    if (result < 0) {
        handle_failure(up, revisions, newest_number(revisions) > last_number, objects, orphans);
        return -1;
    }
    report_unawaited(up);
    result = record_tokens(up, objects, orphans, error) < 0 ? -1 : check_excused(up, error);
    const char *outcome = up->waits && result == 0 ? HISTORY_COMPLETE : HISTORY_UNVERIFIED;
    finish_revision(up, revisions, is_proven ? outcome : HISTORY_PENDING);
    return result;
}
