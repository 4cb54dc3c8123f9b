/* Puts the services that share storage on one node (docs/adr/0223). The nodes keep the volumes of a
 * group together by themselves. This adds what they cannot know before all services exist. */
#include <string.h>
#include <unistd.h>

#include "base/json/list.h"
#include "base/json_foreach.h"
#include "base/text.h"
#include "compose/groups.h"
#include "model/encoding/json_field.h"
#include "model/object/volume.h"
#include "model/object/volume_group.h"
#include "src/cli/images/images.h"
#include "src/cli/objects/convert.h"
#include "src/cli/project/up_host_paths.h"
#include "src/cli/volumes/volume_move.h"

struct placing {
    const struct up *up;
    const json_t *group;
    const json_t *claims; /* The PVCs of the namespace. */
    json_t *nodes;        /* Maps the names of those that have data to their nodes. */
    json_t *inactive;     /* The workload of an inactive service that must fit too, or NULL. */
};

static json_t *live_claim(const struct placing *placing, const char *name)
{
    return field_find(placing->claims, "metadata.name", name);
}

static json_t *claim_manifest(const struct placing *placing, const char *name)
{
    json_auto_t *wanted = json_pack("{s:s, s:s, s:{s:s}}", "apiVersion", "v1", "kind",
                                    "PersistentVolumeClaim", "metadata", "name", name);
    return project_find(placing->up->project.compose->objects, wanted);
}

/* Returns a new set of the nodes that have data of the PVCs in a list with commas. */
static json_t *nodes_of_list(const struct placing *placing, const char *list)
{
    json_t *nodes = json_object();
    for (size_t length; *list != '\0'; list += length + (list[length] == ',')) {
        length = strcspn(list, ",");
        const json_t *node = json_object_getn(placing->nodes, list, length);
        if (node != NULL)
            json_object_set_new(nodes, json_text(node), json_true());
    }
    return nodes;
}

static bool is_scattered(const struct placing *placing, const char *list)
{
    json_auto_t *nodes = nodes_of_list(placing, list);
    return json_object_size(nodes) > 1;
}

/* ---- Asking the scheduler */

static void add_to_probe(const struct up_service *service, bool has_resources, json_t *pod,
                         json_t *requirements)
{
    const json_t *own = compose_pod_spec(service->compose->workload);
    const json_t *resources = field_at(json_array_get(field_at(own, "containers"), 0), "resources");
    const bool is_job = project_kind(service->compose->workload)->runs_to_completion;
    JSON_ARRAY_FOREACH (item, up_node_requirements(service))
        json_array_append(requirements, item);
    JSON_OBJECT_FOREACH (key, value, field_at(own, "nodeSelector"))
        if (!STRING_IS_ONE_OF(key, UP_LABEL_HOSTNAME, MODEL_LABEL_FIRST_NAME))
            json_array_append_new(requirements, json_pack("{s:s, s:s, s:[O]}", "key", key,
                                                          "operator", "In", "values", value));
    if (has_resources && resources != NULL)
        json_array_append_new(field_at(pod, is_job ? "initContainers" : "containers"),
                              json_pack("{s:s, s:s, s:O}", "name",
                                        project_name(service->compose->workload), "image", "probe",
                                        "resources", resources));
}

/* Returns a new pod spec that fits where all of the group's services do, on `node` unless that is
 * NULL. */
static json_t *probe_of(const struct placing *placing, const char *node, bool has_resources)
{
    json_auto_t *requirements = json_array();
    json_t *pod = json_pack("{s:[{s:s, s:s}], s:[]}", "containers", "name", "shoal-probe", "image",
                            "probe", "initContainers");
    JSON_ARRAY_FOREACH (index, field_at(placing->group, "services"))
        add_to_probe(up_group_service(placing->up, index), has_resources, pod, requirements);
    struct compose_service inactive = {.workload = placing->inactive};
    if (inactive.workload != NULL)
        add_to_probe(&(struct up_service){.compose = &inactive}, has_resources, pod, requirements);
    if (node != NULL)
        json_object_set_new(pod, "nodeSelector", json_pack("{s:s}", UP_LABEL_HOSTNAME, node));
    if (json_array_size(requirements) > 0)
        json_object_set_new(pod, "affinity",
                            json_pack("{s:{s:{s:[{s:O}]}}}", "nodeAffinity",
                                      "requiredDuringSchedulingIgnoredDuringExecution",
                                      "nodeSelectorTerms", "matchExpressions", requirements));
    return pod;
}

/* Appends a node that suits all of the group's services: `wanted`, unless that is NULL. */
static int predict_node(const struct placing *placing, const char *wanted, bool has_resources,
                        struct buf *node, struct error *error)
{
    const struct project *project = &placing->up->project;
    const struct up_service *first =
        up_group_service(placing->up, json_array_get(field_at(placing->group, "services"), 0));
    buf_auto_t path = BUF_INIT;
    json_auto_t *plan = NULL,
                *name = json_sprintf("%.50s-placement", project_name(first->compose->workload));
    json_t *probe =
        json_pack("{s:s, s:s, s:{s:O}, s:{s:{s:{s:O}}, s:{s:{s:{s:O}}, s:o}}}", "apiVersion",
                  "apps/v1", "kind", "Deployment", "metadata", "name", name, "spec", "selector",
                  "matchLabels", "app", name, "template", "metadata", "labels", "app", name, "spec",
                  probe_of(placing, wanted, has_resources));
    resource_path(project_kind(probe), project->namespace_name, json_text(name), &path);
    buf_append_text(&path, "/plan");
    *error = ERROR_INIT;
    if (client_call_json(project->client, "POST", buf_text(&path), probe, &plan, error) < 0)
        return -1;
    const json_t *pod = json_array_get(field_at(plan, "pods"), 0);
    buf_append_text(node, field_text(pod, "node"));
    if (node->size_bytes > 0)
        return 0;
    return error_set(error, ERROR_UNAVAILABLE,
                     "service %s and those that share its storage cannot run on %s: %s",
                     first->compose->name, wanted != NULL ? wanted : "one node",
                     field_text(pod, "reason"));
}

/* Returns true if some service of the group has requirements that a node may fail to meet. */
static bool is_demanding(const struct placing *placing, bool has_resources)
{
    json_auto_t *probe = probe_of(placing, NULL, has_resources);
    return field_at(probe, "affinity") != NULL ||
           json_array_size(field_at(probe, "containers")) > 1 ||
           json_array_size(field_at(probe, "initContainers")) > 0;
}

/* ---- Choosing the node */

/* Appends the node with most of the group's data among those that suit its services. Appends
 * nothing if the group has no data. */
static int choose_among_volumes(const struct placing *placing, struct buf *node,
                                struct error *error)
{
    json_auto_t *sizes = json_object(), *disks = NULL;
    JSON_ARRAY_FOREACH (name, field_at(placing->group, "claims")) {
        const char *holder = json_string_value(json_object_get(placing->nodes, json_text(name)));
        if (holder != NULL)
            json_object_set_new(sizes, holder, json_integer(0));
    }
    if (json_object_size(sizes) == 1)
        buf_append_text(node, json_object_iter_key(json_object_iter(sizes)));
    if (json_object_size(sizes) <= 1)
        return 0;
    (void)client_get(placing->up->project.client, "/shoal/v1/volumes", &disks, &ERROR_INIT);
    int64_t best_bytes = -1;
    JSON_OBJECT_FOREACH (holder, unused, sizes) {
        const json_t *disk = field_find(field_at(disks, "items"), "node", holder);
        buf_auto_t suitable = BUF_INIT;
        int64_t size_bytes = 0;
        JSON_ARRAY_FOREACH (name, field_at(placing->group, "claims")) {
            const char *volume =
                field_text(live_claim(placing, json_text(name)), "spec.volumeName");
            size_bytes +=
                field_number(field_find(field_at(disk, "volumes"), "name", volume), "bytes", 0);
        }
        if (size_bytes <= best_bytes || predict_node(placing, holder, false, &suitable, error) < 0)
            continue;
        best_bytes = size_bytes;
        buf_clear(node);
        buf_append_text(node, holder);
    }
    return best_bytes >= 0 ? 0 : predict_node(placing, NULL, false, node, error);
}

static bool mounts_group(const struct placing *placing, const json_t *workload)
{
    JSON_ARRAY_FOREACH (name, field_at(placing->group, "claims")) {
        const json_t *manifest = claim_manifest(placing, json_text(name));
        if (manifest != NULL &&
            field_find(field_at(compose_pod_spec(workload), "volumes"),
                       "persistentVolumeClaim.claimName", compose_base_name(manifest)) != NULL)
            return true;
    }
    return false;
}

/* Returns true if the workload has a placement constraint, or requests a device. */
static bool needs_certain_nodes(const json_t *workload)
{
    const json_t *pod = compose_pod_spec(workload);
    JSON_OBJECT_FOREACH (
        name, unused, field_at(json_array_get(field_at(pod, "containers"), 0), "resources.limits"))
        if (strchr(name, '/') != NULL)
            return true;
    return field_at(pod, "nodeSelector") != NULL || field_at(pod, "affinity.nodeAffinity") != NULL;
}

/* One profile may download a model that another serves from a GPU. Profiles are often alternatives,
 * so this appends a node for the first such service that fits beside the group. */
static void choose_for_inactive(const struct placing *placing, struct buf *node)
{
    json_auto_t *objects = convert_all_profiles(placing->up->project.cli, placing->up->arguments);
    struct placing wider = *placing;
    JSON_ARRAY_FOREACH (object, objects) {
        wider.inactive = object;
        if (mounts_group(placing, object) && needs_certain_nodes(object) &&
            project_find_counterpart(placing->up->project.compose->objects, object) == NULL &&
            predict_node(&wider, NULL, true, node, &ERROR_INIT) == 0)
            return;
    }
}

/* Appends a node for a group without data, unless the first pod may as well choose it. A node with
 * data that an inactive service needs as well comes first. If no node suits all services, the pods
 * that have to wait will explain why.
 *
 * If the run skips services, the first pod might also bind a PVC of theirs, which would then have a
 * node but no data that could move. */
static void choose_for_new_volumes(const struct placing *placing, struct buf *node)
{
    const struct up *up = placing->up;
    const char *list = "";
    bool is_partial = false;
    JSON_ARRAY_FOREACH (name, field_at(placing->group, "claims"))
        if (list[0] == '\0')
            list = project_annotation(claim_manifest(placing, json_text(name)),
                                      MODEL_ANNOTATION_VOLUME_GROUP);
    for (size_t i = 0; i < up->services_count; i++)
        is_partial = is_partial || up->services[i].stage == UP_SKIPPED;
    const bool is_listed = list[0] != '\0';
    json_auto_t *nodes = nodes_of_list(placing, list);
    if (json_object_size(nodes) == 0 && !up->is_rollback) /* A rollback has no files. */
        choose_for_inactive(placing, node);
    if (node->size_bytes > 0 ||
        (!is_listed && json_array_size(field_at(placing->group, "services")) == 1))
        return;
    if (!is_demanding(placing, true) && !(is_partial && is_listed))
        return;
    JSON_OBJECT_FOREACH (name, unused, nodes)
        if (predict_node(placing, name, true, node, &ERROR_INIT) == 0)
            return;
    (void)predict_node(placing, NULL, true, node, &ERROR_INIT);
}

static bool has_local_path(const struct placing *placing)
{
    JSON_ARRAY_FOREACH (path, field_at(placing->group, "paths"))
        if (access(json_text(path), F_OK) == 0)
            return cli_target_is_local(placing->up->project.cli);
    return false;
}

/* Chooses the node for paths that the project has not used yet. Under Docker Compose they would be
 * those of this computer, so the node that responds comes first. Editors of the namespace can place
 * PVCs and fill nodes, so only the file's constraints lead elsewhere without a confirmation. */
static int choose_host(const struct placing *placing, struct buf *node, struct error *error)
{
    const struct project *project = &placing->up->project;
    buf_auto_t path = BUF_INIT, shared = BUF_INIT;
    json_auto_t *list = NULL;
    images_namespace_path(project->namespace_name, "namespacedimages", &path);
    if (client_get(project->client, buf_text(&path), &list, error) < 0)
        return -1;
    const char *own = field_text(list, "node");
    /* Only a constraint is a reason to leave the files of this computer behind. */
    if (has_local_path(placing) && predict_node(placing, own, false, node, error) < 0 &&
        !is_demanding(placing, false))
        return -1;
    if (node->size_bytes == 0)
        up_hosts_find_shared(placing->up, placing->group, &shared);
    if (shared.size_bytes > 0 &&
        predict_node(placing, buf_text(&shared), false, node, &ERROR_INIT) == 0)
        return 0;
    if (node->size_bytes == 0 && choose_among_volumes(placing, node, error) < 0)
        return -1;
    const bool has_volumes = node->size_bytes > 0;
    if (!has_volumes && predict_node(placing, own, true, node, error) < 0 &&
        predict_node(placing, NULL, true, node, error) < 0 &&
        predict_node(placing, NULL, false, node, error) < 0)
        return -1;
    *error = ERROR_INIT;
    if (string_equal(buf_text(node), own) || (!has_volumes && is_demanding(placing, false)))
        return 0;
    return up_hosts_confirm(
        placing->up, placing->group, buf_text(node),
        has_volumes ? "its volumes are there" : "its services do not fit on this node", error);
}

/* ---- Carrying it out */

static int gather_volumes(const struct placing *placing, const char *node, bool is_forced,
                          struct error *error)
{
    const struct project *project = &placing->up->project;
    const struct volume_mover mover = {project->cli, project->client, project->timeout_ms,
                                       is_forced};
    JSON_ARRAY_FOREACH (item, field_at(placing->group, "claims")) {
        const char *name = json_text(item);
        const char *holder = json_string_value(json_object_get(placing->nodes, name));
        json_auto_t *claim = NULL;
        if (holder == NULL || string_equal(holder, node))
            continue;
        /* Read the PVC again, because it may have moved together with an earlier one. */
        if (resource_get(project->client, &model_kind_persistentvolumeclaim,
                         project->namespace_name, name, &claim, error) < 0)
            return -1;
        json_object_set_new(placing->nodes, name, json_string(node));
        if (string_equal(field_text(claim, "status.shoal.node"), node))
            continue;
        json_auto_t *text = json_sprintf("moves to %s, where its services must run", node);
        project_print(project, claim, json_text(text));
        if (!project->is_dry_run && volume_move(&mover, claim, node, error) < 0)
            return error_prefix(error, "`shoal volume move %s %s -n %s` is needed, but failed",
                                name, node, project->namespace_name);
    }
    return 0;
}

/* A PVC with data keeps its annotation, which no longer has an effect, so that it is unchanged. */
static void select_node(const struct placing *placing, const char *node)
{
    JSON_ARRAY_FOREACH (item, field_at(placing->group, "claims")) {
        const char *name = json_text(item);
        const char *value =
            json_object_get(placing->nodes, name) == NULL
                ? node
                : project_annotation(live_claim(placing, name), MODEL_ANNOTATION_SELECTED_NODE);
        json_auto_t *patch = json_pack("{s:{s:{s:s}}}", "metadata", "annotations",
                                       MODEL_ANNOTATION_SELECTED_NODE, value);
        if (value[0] != '\0')
            json_object_update_recursive(claim_manifest(placing, name), patch);
    }
}

static size_t count_selected(const struct up *up, const json_t *group)
{
    size_t count = 0;
    JSON_ARRAY_FOREACH (index, field_at(group, "services"))
        count += up_group_service(up, index)->stage != UP_SKIPPED;
    return count;
}

static int place_group(const struct placing *placing, struct error *error)
{
    const json_t *group = placing->group;
    const bool has_paths = json_array_size(field_at(group, "paths")) > 0;
    buf_auto_t node = BUF_INIT;
    bool is_relocated = false;
    if (has_paths && up_hosts_find(placing->up, group, &node, &is_relocated, error) < 0)
        return -1;
    if (node.size_bytes == 0 && (has_paths ? choose_host(placing, &node, error)
                                           : choose_among_volumes(placing, &node, error)) < 0)
        return -1;
    if (node.size_bytes == 0)
        choose_for_new_volumes(placing, &node);
    *error = ERROR_INIT;
    select_node(placing, buf_text(&node));
    if (gather_volumes(placing, buf_text(&node), is_relocated, error) < 0)
        return -1;
    return has_paths ? up_hosts_pin(placing->up, group, buf_text(&node), error) : 0;
}

/* Volumes that only a skipped or inactive service joins are not moved. They must not count as a
 * group then, which could not fail over. */
static void narrow_annotations(const struct placing *placing)
{
    const json_t *names = field_at(placing->group, "claims");
    buf_auto_t own = BUF_INIT;
    json_list_join(names, NULL, ",", &own);
    JSON_ARRAY_FOREACH (name, names) {
        json_t *manifest = claim_manifest(placing, json_text(name));
        json_t *annotations = field_at(manifest, "metadata.annotations");
        if (!is_scattered(placing, project_annotation(manifest, MODEL_ANNOTATION_VOLUME_GROUP)))
            continue;
        json_object_del(annotations, MODEL_ANNOTATION_VOLUME_GROUP);
        if (!is_scattered(placing, buf_text(&own)) && json_array_size(names) > 1 &&
            json_array_size(names) <= MODEL_VOLUME_GROUP_NAMES_MAX)
            json_object_set_new(annotations, MODEL_ANNOTATION_VOLUME_GROUP,
                                json_string(buf_text(&own)));
    }
}

int up_place(struct up *up, struct error *error)
{
    json_auto_t *claims = NULL, *nodes = json_object(), *shared = json_object();
    json_auto_t *all = compose_project_groups(up->project.compose, NULL);
    if (json_array_size(all) == 0)
        return 0;
    if (resource_list(up->project.client, &model_kind_persistentvolumeclaim,
                      up->project.namespace_name, &claims, error) < 0)
        return -1;
    JSON_ARRAY_FOREACH (claim, claims) {
        json_t *node = field_at(claim, "status.shoal.node");
        if (json_text(node)[0] != '\0')
            json_object_set(nodes, project_name(claim), node);
        else if (!model_claim_awaits_data(claim))
            json_object_set(shared, project_name(claim), json_true());
    }
    json_auto_t *groups = compose_project_groups(up->project.compose, shared);
    JSON_ARRAY_FOREACH (group, groups) {
        const struct placing placing = {.up = up, .group = group, .claims = claims, .nodes = nodes};
        if (count_selected(up, group) == 0)
            select_node(&placing, "");
        else if (up_hosts_list(up, group, error) < 0 || place_group(&placing, error) < 0)
            return error_prefix(error, "no service was changed");
    }
    JSON_ARRAY_FOREACH (group, groups)
        narrow_annotations(
            &(struct placing){.up = up, .group = group, .claims = claims, .nodes = nodes});
    return 0;
}
