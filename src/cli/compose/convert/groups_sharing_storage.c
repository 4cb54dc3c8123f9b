/* A group is a connected component of the graph of services and their storage. Its vertices are
 * strings: "#" and the index of a service, the name of a PVC, or an absolute path. */
#include "compose/groups.h"

#include <ctype.h>

#include "base/json_foreach.h"
#include "base/memory.h"
#include "model/object/volume_group.h"
#include "src/cli/compose/convert/convert.h"
#include "src/cli/compose/load/load.h"

#define CLAIM "PersistentVolumeClaim"

const char *compose_host_path(const json_t *volume)
{
    const char *path = field_text(volume, "hostPath.path");
    return path[0] == '/' && !binds_is_on_every_host(path) ? path : NULL;
}

bool compose_paths_overlap(const char *a, const char *b)
{
    return path_is_within(a, b) || path_is_within(b, a);
}

/* ---- The graph, as a disjoint-set forest that maps each vertex to its parent */

static const char *root_of(json_t *forest, const char *vertex)
{
    json_t *parent = put_default(forest, vertex, json_string(vertex));
    for (json_t *next; (next = json_object_get(forest, json_text(parent))) != parent;)
        parent = next;
    json_object_set(forest, vertex, parent);
    return json_text(parent);
}

static void join_vertices(json_t *forest, const char *a, const char *b)
{
    json_t *root = json_object_get(forest, root_of(forest, a));
    json_object_set(forest, root_of(forest, b), root);
}

/* A global service, and replicas that ask to be spread, are written for several hosts. */
static bool spans_nodes(const json_t *workload)
{
    const json_t *pod = compose_pod_spec(workload);
    const int64_t replicas =
        field_number(workload, "spec.replicas", field_number(workload, "spec.parallelism", 1));
    return text_is(workload, "kind", "DaemonSet") ||
           (replicas > 1 && (has_key(pod, "topologySpreadConstraints") ||
                             field_at(pod, "affinity.podAntiAffinity") != NULL));
}

static void join_nested_paths(json_t *forest)
{
    json_auto_t *vertices = json_copy(forest);
    JSON_OBJECT_FOREACH (vertex, unused, vertices) {
        MEM_AUTO char *parent = mem_strdup(vertex);
        for (char *slash; (slash = strrchr(parent, '/')) != NULL;) {
            *slash = '\0';
            if (has_key(vertices, parent))
                join_vertices(forest, parent, vertex);
        }
    }
}

static json_t *forest_of(const struct compose_project *project, const json_t *shared_claims)
{
    json_t *forest = json_object();
    for (size_t i = 0; i < project->services_count; i++) {
        const json_t *workload = project->services[i].workload;
        json_auto_t *service = json_sprintf("#%zu", i);
        JSON_ARRAY_FOREACH (volume, json_object_get(compose_pod_spec(workload), "volumes")) {
            const char *claim = field_text(volume, "persistentVolumeClaim.claimName");
            if (isalnum((unsigned char)claim[0]) && !has_key(shared_claims, claim))
                join_vertices(forest, json_text(service), claim);
            else if (compose_host_path(volume) != NULL && !spans_nodes(workload))
                join_vertices(forest, json_text(service), compose_host_path(volume));
        }
    }
    join_nested_paths(forest);
    return forest;
}

/* The lists keep the order in which the vertices were added. */
static json_t *components_of(json_t *forest)
{
    json_auto_t *by_root = json_object(), *vertices = json_copy(forest);
    json_t *groups = json_array();
    JSON_OBJECT_FOREACH (vertex, unused, vertices) {
        json_t *group = put_default(by_root, root_of(forest, vertex),
                                    json_pack("{s:[], s:[], s:[]}", "services", "claims", "paths"));
        if (vertex[0] == '#')
            push(list_at(group, "services"), json_integer(strtoll(vertex + 1, NULL, 10)));
        else
            push(list_at(group, vertex[0] == '/' ? "paths" : "claims"), json_string(vertex));
    }
    JSON_OBJECT_FOREACH (root, group, by_root)
        push(groups, json_incref(group));
    return groups;
}

json_t *compose_project_groups(const struct compose_project *project, const json_t *shared_claims)
{
    json_auto_t *forest = forest_of(project, shared_claims);
    return components_of(forest);
}

/* ---- Services that share a network namespace (network_modes.c) */

/* Declares a client's storage in the provider's pod, which does not mount it. */
static void declare_storage(json_t *pod, const json_t *volume)
{
    const char *claim = field_text(volume, "persistentVolumeClaim.claimName");
    const char *path = compose_host_path(volume);
    json_t *volumes = json_object_get(pod, "volumes");
    json_auto_t *name = json_sprintf("shoal-placement-%zu", json_array_size(volumes));
    if (claim[0] != '\0' && field_find(volumes, "persistentVolumeClaim.claimName", claim) == NULL)
        push(list_at(pod, "volumes"),
             json_pack("{s:O, s:{s:s, s:b}}", "name", name, "persistentVolumeClaim", "claimName",
                       claim, "readOnly", true));
    if (path != NULL && field_find(volumes, "hostPath.path", path) == NULL)
        push(list_at(pod, "volumes"), json_pack("{s:O, s:O}", "name", name, "hostPath",
                                                json_object_get(volume, "hostPath")));
}

static void add_constraints(json_t *pod, const json_t *client)
{
    static const char required[] = "requiredDuringSchedulingIgnoredDuringExecution";
    const json_t *terms = json_object_get(
        json_object_get(field_at(client, "affinity.nodeAffinity"), required), "nodeSelectorTerms");
    JSON_OBJECT_FOREACH (key, value, json_object_get(client, "nodeSelector"))
        (void)put_default(map_at(pod, "nodeSelector"), key, json_incref(value));
    JSON_ARRAY_FOREACH (item, json_object_get(json_array_get(terms, 0), "matchExpressions")) {
        json_t *own = put_default(map_at(map_at(map_at(pod, "affinity"), "nodeAffinity"), required),
                                  "nodeSelectorTerms", json_pack("[{}]"));
        push(list_at(json_array_get(own, 0), "matchExpressions"), json_incref(item));
    }
}

void groups_place_providers(const struct conversion *conversion)
{
    for (size_t i = 0; i < conversion->project->services_count; i++) {
        const struct compose_service *service = &conversion->project->services[i];
        const json_t *client = compose_pod_spec(service->workload);
        json_t *provider = network_modes_provider_pod(conversion, service->name);
        if (provider == NULL)
            continue;
        JSON_ARRAY_FOREACH (volume, json_object_get(client, "volumes"))
            declare_storage(provider, volume);
        add_constraints(provider, client);
    }
}

/* ---- The annotations of the PVCs */

/* Appends the vertices that an entry of the `volumes` of an inactive service stands for. */
static void find_inactive_mount(const struct conversion *conversion, const json_t *entry,
                                json_t *vertices)
{
    const char *from = field_text(entry, "source");
    char name[NAME_BYTES_MAX];
    if (text_is(entry, "type", "volume") &&
        convert_resource(conversion, "volumes", from, name) != NULL) {
        const char *foreign = naming_foreign_claim(conversion, from, name);
        push(vertices,
             json_string(foreign != NULL ? foreign : naming_object(conversion, CLAIM, name)));
    }
    if (!text_is(entry, "type", "bind"))
        return;
    json_auto_t *path = path_simplify(from);
    JSON_OBJECT_FOREACH (claim, origin, json_object_get(conversion->origins, CLAIM))
        if (json_text(origin)[0] == '/' && path_is_within(json_text(path), json_text(origin)))
            push(vertices, json_string(naming_object(conversion, CLAIM, claim)));
}

/* A service with a profile, such as a backup, needs its volumes together whenever it is started. */
static void join_inactive(const struct conversion *conversion, const json_t *model, json_t *forest)
{
    json_auto_t *vertices = json_array();
    const char *first = NULL;
    JSON_ARRAY_FOREACH (entry, json_object_get(model, "volumes"))
        find_inactive_mount(conversion, entry, vertices);
    JSON_ARRAY_FOREACH (item, json_object_get(model, "volumes_from")) {
        json_auto_t *parts = split_text(json_text(item), ":");
        const json_t *index = json_object_get(conversion->order, text_at(parts, 0));
        if (index != NULL)
            push(vertices, json_sprintf("#%lld", (long long)json_integer_value(index)));
    }
    JSON_ARRAY_FOREACH (vertex, vertices) {
        if (!has_key(forest, json_text(vertex)))
            continue;
        first = first != NULL ? first : json_text(vertex);
        join_vertices(forest, first, json_text(vertex));
    }
}

static bool is_emitted(const struct conversion *conversion, const char *claim)
{
    JSON_ARRAY_FOREACH (object, conversion->data)
        if (text_is(object, "kind", CLAIM) && text_is(object, "metadata.name", claim))
            return true;
    return false;
}

/* Returns the value of the annotation. The first PVC is bound before all others, so it is one of
 * the project's own, and belongs to the service that starts first. */
static json_t *list_claims(const struct conversion *conversion, const json_t *claims)
{
    json_auto_t *own = json_array(), *external = json_array();
    buf_auto_t text = BUF_INIT;
    JSON_ARRAY_FOREACH (claim, claims)
        push(is_emitted(conversion, json_text(claim)) ? own : external, json_incref(claim));
    json_array_extend(own, external);
    while (json_array_size(own) > MODEL_VOLUME_GROUP_NAMES_MAX)
        json_array_remove(own, json_array_size(own) - 1);
    json_list_join(own, NULL, ",", &text);
    return json_string(buf_text(&text));
}

void groups_annotate(struct conversion *conversion)
{
    json_auto_t *forest = forest_of(conversion->project, NULL), *lists = json_object();
    JSON_OBJECT_FOREACH (name, model, conversion->source->inactive_services)
        join_inactive(conversion, model, forest);
    json_auto_t *groups = components_of(forest);
    JSON_ARRAY_FOREACH (group, groups) {
        const json_t *claims = json_object_get(group, "claims");
        json_auto_t *list = json_array_size(claims) > 1 ? list_claims(conversion, claims) : NULL;
        JSON_ARRAY_FOREACH (claim, claims)
            put(lists, json_text(claim), json_incref(list));
    }
    JSON_ARRAY_FOREACH (object, conversion->data) {
        json_t *list = json_object_get(lists, field_text(object, "metadata.name"));
        if (list != NULL && text_is(object, "kind", CLAIM))
            put(map_at(json_object_get(object, "metadata"), "annotations"),
                MODEL_ANNOTATION_VOLUME_GROUP, json_incref(list));
    }
}
