#include "src/cli/project/up_host_paths.h"

#include <string.h>

#include "base/json/dump.h"
#include "base/json/list.h"
#include "base/json_foreach.h"
#include "base/memory.h"
#include "base/text.h"
#include "compose/groups.h"
#include "model/encoding/json_field.h"
#include "model/pod/identity.h"
#include "src/cli/client/patch.h"
#include "src/cli/confirm.h"
#include "src/cli/output/output.h"

struct up_service *up_group_service(const struct up *up, const json_t *index)
{
    return &up->services[json_integer_value(index)];
}

/* ---- Records and selectors use first names, so that they survive a rename (docs/adr/0270) */

int up_hosts_list(struct up *up, const json_t *group, struct error *error)
{
    if (up->nodes == NULL && json_array_size(field_at(group, "paths")) > 0 &&
        resource_list(up->project.client, &model_kind_node, NULL, &up->nodes, error) < 0 &&
        error->code != ERROR_DENIED)
        return -1;
    *error = ERROR_INIT;
    return 0;
}

/* Returns "" if it is not known. */
static const char *first_name(const struct up *up, const char *node)
{
    return project_label(field_find(up->nodes, "metadata.name", node), MODEL_LABEL_FIRST_NAME);
}

static const char *current_name(const struct up *up, const char *first)
{
    JSON_ARRAY_FOREACH (node, up->nodes)
        if (first[0] != '\0' && string_equal(project_label(node, MODEL_LABEL_FIRST_NAME), first))
            return project_name(node);
    return first;
}

/* ---- The record */

#define RECORD_PREFIX "host-paths.compose.shoal.dev/"

/* The record is an annotation of the Namespace, which its editors can neither write nor delete. */
static json_t *record_key(const struct project *project)
{
    return json_sprintf(RECORD_PREFIX "%s", project->compose->label);
}

int up_hosts_read_record(const struct project *project, json_t **ret_nodes, struct error *error)
{
    struct error failure = ERROR_INIT;
    json_auto_t *key = record_key(project), *live = NULL;
    if (resource_get(project->client, &model_kind_namespace, "", project->namespace_name, &live,
                     &failure) < 0 &&
        failure.code != ERROR_NOT_FOUND && failure.code != ERROR_DENIED) {
        *error = failure;
        return -1;
    }
    const char *text = project_annotation(live, json_text(key));
    *ret_nodes = json_loads(text, 0, NULL);
    if (text[0] == '\0' || json_is_object(*ret_nodes))
        return 0;
    return error_set(error, ERROR_CORRUPT, "annotation %s of namespace %s is not a JSON object",
                     json_text(key), project->namespace_name);
}

static int write_record(const struct project *project, const json_t *nodes, struct error *error)
{
    MEM_AUTO char *text = json_dump_text(nodes, JSON_SORT_KEYS);
    json_auto_t *key = record_key(project);
    json_auto_t *patch =
        json_pack("{s:s, s:s, s:{s:s, s:{s:s}}}", "apiVersion", "v1", "kind", "Namespace",
                  "metadata", "name", project->namespace_name, "annotations", json_text(key), text);
    return project_write(project, "PATCH", patch, PATCH_MERGE, patch, error);
}

/* ---- Finding the node */

/* Returns the group's path that overlaps `path`, or NULL. Accepts NULL. */
static const char *find_overlap(const json_t *group, const char *path)
{
    JSON_ARRAY_FOREACH (own, field_at(group, "paths"))
        if (path != NULL && compose_paths_overlap(json_text(own), path))
            return json_text(own);
    return NULL;
}

static bool is_in_group(const struct up *up, const json_t *group, const struct up_service *service)
{
    JSON_ARRAY_FOREACH (index, field_at(group, "services"))
        if (up_group_service(up, index) == service)
            return true;
    return false;
}

/* Finds the places that have no record. The pods of a service that spans nodes prove nothing. */
static void add_pod_places(const struct up *up, const json_t *group, const json_t *pod,
                           json_t *places, bool *is_proven)
{
    const struct up_service *service = up_service_of(up, pod);
    const char *node = field_text(pod, "spec.nodeName");
    if (!string_equal(project_label(pod, COMPOSE_LABEL_PROJECT), up->project.compose->label) ||
        node[0] == '\0' || field_at(pod, "metadata.deletionTimestamp") != NULL ||
        (service != NULL && !is_in_group(up, group, service)))
        return;
    JSON_ARRAY_FOREACH (volume, field_at(pod, "spec.volumes")) {
        const char *path = find_overlap(group, compose_host_path(volume));
        if (path == NULL)
            continue;
        json_object_set_new(places, node, json_string(path));
        /* An editor can put the project's labels on any other pod. */
        *is_proven |=
            service != NULL && model_pod_belongs_to(pod, field_text(service->live, "metadata.uid"));
    }
}

/* Maps each node on which the group has had a path to one such path. Sets `ret_is_proven` if the
 * record or a pod of the group's workloads shows one of them. */
static int find_places(const struct up *up, const json_t *group, json_t *places,
                       bool *ret_is_proven, struct error *error)
{
    json_auto_t *record = NULL, *pods = NULL;
    if (up_hosts_read_record(&up->project, &record, error) < 0 ||
        project_list_pods(&up->project, &pods, error) < 0)
        return -1;
    JSON_OBJECT_FOREACH (path, node, record)
        if (find_overlap(group, path) != NULL)
            json_object_set_new(places, current_name(up, json_text(node)),
                                json_string(find_overlap(group, path)));
    *ret_is_proven = json_object_size(places) > 0;
    JSON_ARRAY_FOREACH (pod, pods)
        add_pod_places(up, group, pod, places, ret_is_proven);
    return 0;
}

/* Returns the node in a constraint "node.hostname == NODE" of one of the services, or NULL. */
static const char *find_named_node(const struct up *up, const json_t *group)
{
    JSON_ARRAY_FOREACH (index, field_at(group, "services")) {
        JSON_ARRAY_FOREACH (item, up_node_requirements(up_group_service(up, index)))
            if (string_equal(field_text(item, "key"), UP_LABEL_HOSTNAME) &&
                string_equal(field_text(item, "operator"), "In"))
                return json_text(json_array_get(field_at(item, "values"), 0));
    }
    return NULL;
}

const json_t *up_node_requirements(const struct up_service *service)
{
    const json_t *terms = field_at(compose_pod_spec(service->compose->workload),
                                   "affinity.nodeAffinity."
                                   "requiredDuringSchedulingIgnoredDuringExecution."
                                   "nodeSelectorTerms");
    return field_at(json_array_get(terms, 0), "matchExpressions");
}

int up_hosts_confirm(const struct up *up, const json_t *group, const char *node, const char *reason,
                     struct error *error)
{
    json_auto_t *message = json_sprintf(
        "the project will use %s on node %s, because %s; editors of the namespace can influence "
        "that, so check the node, or name one in the placement constraint `node.hostname == NODE`",
        json_text(json_array_get(field_at(group, "paths"), 0)), node, reason);
    output_warning(up->project.cli, json_text(message));
    return up->project.is_dry_run ? 0 : cli_confirm(up->project.cli, up->arguments, error);
}

int up_hosts_find(const struct up *up, const json_t *group, struct buf *node,
                  bool *ret_is_relocated, struct error *error)
{
    json_auto_t *places = json_object();
    buf_auto_t text = BUF_INIT;
    const char *named = find_named_node(up, group);
    bool is_proven = false;
    if (find_places(up, group, places, &is_proven, error) < 0)
        return -1;
    if (named != NULL)
        json_object_del(places, named);
    JSON_OBJECT_FOREACH (name, path, places)
        buf_printf(&text, "%s%.80s on node %s", text.size_bytes > 0 ? " and " : "", json_text(path),
                   name);
    if (named == NULL && json_object_size(places) > 1)
        return error_set(error, ERROR_CONFLICT,
                         "services that must run together have used %.200s; copy the files to one "
                         "node, and name it in the placement constraint `node.hostname == NODE`",
                         buf_text(&text));
    if (named == NULL && json_object_size(places) == 1)
        buf_append_text(node, json_object_iter_key(json_object_iter(places)));
    if (named == NULL)
        return node->size_bytes == 0 || is_proven
                   ? 0
                   : up_hosts_confirm(up, group, buf_text(node), "a pod there mounts it", error);
    buf_append_text(node, named);
    *ret_is_relocated = json_object_size(places) > 0;
    if (!*ret_is_relocated)
        return 0;
    json_auto_t *message =
        json_sprintf("the project has used %s, and will use node %s instead; Shoal does not copy "
                     "the files",
                     buf_text(&text), named);
    output_warning(up->project.cli, json_text(message));
    return up->project.is_dry_run ? 0 : cli_confirm(up->project.cli, up->arguments, error);
}

void up_hosts_find_shared(const struct up *up, const json_t *group, struct buf *node)
{
    json_auto_t *live = NULL;
    (void)resource_get(up->project.client, &model_kind_namespace, "", up->project.namespace_name,
                       &live, &ERROR_INIT);
    JSON_OBJECT_FOREACH (key, text, field_at(live, "metadata.annotations")) {
        json_auto_t *record =
            string_has_prefix(key, RECORD_PREFIX) ? json_loads(json_text(text), 0, NULL) : NULL;
        JSON_ARRAY_FOREACH (path, field_at(group, "paths"))
            if (node->size_bytes == 0)
                buf_append_text(
                    node, current_name(up, json_text(json_object_get(record, json_text(path)))));
    }
}

/* ---- Pinning */

static void pin_service(const struct up *up, const struct up_service *service, const json_t *group,
                        const char *node)
{
    json_t *pod = compose_pod_spec(service->compose->workload);
    const json_t *earlier = field_at(compose_pod_spec(service->live), "nodeSelector");
    const char *path = NULL;
    JSON_ARRAY_FOREACH (volume, field_at(pod, "volumes"))
        path = path != NULL ? path : find_overlap(group, compose_host_path(volume));
    if (path == NULL)
        return;
    const char *first = first_name(up, node), *value = first[0] != '\0' ? first : node;
    const char *label = first[0] != '\0' ? MODEL_LABEL_FIRST_NAME : UP_LABEL_HOSTNAME;
    json_auto_t *pin = json_pack("{s:{s:s}}", "nodeSelector", label, value);
    json_auto_t *text = json_sprintf("stays on node %s, because it mounts %s", node, path);
    /* A rollback brings the selector of its revision. */
    json_object_del(field_at(pod, "nodeSelector"), UP_LABEL_HOSTNAME);
    json_object_del(field_at(pod, "nodeSelector"), MODEL_LABEL_FIRST_NAME);
    json_object_update_recursive(pod, pin);
    if (service->stage != UP_SKIPPED &&
        !string_equal(json_text(json_object_get(earlier, label)), value))
        project_print(&up->project, service->compose->workload, json_text(text));
}

int up_hosts_pin(const struct up *up, const json_t *group, const char *node, struct error *error)
{
    json_auto_t *record = NULL, *nodes = json_object();
    const char *first = first_name(up, node)[0] != '\0' ? first_name(up, node) : node;
    if (up_hosts_read_record(&up->project, &record, error) < 0)
        return -1;
    /* A path that overlaps one of the group's is on its node too, even if nothing mounts it now. */
    JSON_OBJECT_FOREACH (path, earlier, record)
        json_object_set_new(nodes, path,
                            find_overlap(group, path) != NULL ? json_string(first)
                                                              : json_incref(earlier));
    JSON_ARRAY_FOREACH (path, field_at(group, "paths"))
        json_object_set_new(nodes, json_text(path), json_string(first));
    JSON_ARRAY_FOREACH (index, field_at(group, "services"))
        pin_service(up, up_group_service(up, index), group, node);
    if (json_equal(nodes, record) || write_record(&up->project, nodes, error) == 0)
        return 0;
    if (error->code != ERROR_DENIED)
        return -1;
    /* A user with the grant of a path may not write the record, but a constraint needs none. */
    if (find_named_node(up, group) == NULL)
        return error_set(error, ERROR_DENIED,
                         "only a cluster administrator can record the node of a host path; add the "
                         "placement constraint `node.hostname == %s`",
                         node);
    *error = ERROR_INIT;
    return 0;
}
