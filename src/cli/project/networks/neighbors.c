#include "src/cli/project/networks/neighbors.h"

#include "base/json/list.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "compose/groups.h"
#include "model/encoding/json_field.h"
#include "model/object/network_names.h"
#include "src/cli/project/project.h"

static const char *app_of(const json_t *object)
{
    return project_label(object, "app");
}

static bool is_selected(const struct neighbors *neighbors, const json_t *object)
{
    return json_object_get(neighbors->selected, app_of(object)) != NULL;
}

static bool is_policy(const json_t *object)
{
    return project_is_policy_kind(project_kind(object));
}

/* Returns NULL unless the object is a Service that lists names. One of 0.4.0 does not. */
static const char *names_of(const json_t *object)
{
    return json_string_value(
        json_object_get(field_at(object, "metadata.annotations"), MODEL_ANNOTATION_NETWORK_NAMES));
}

/* ---- Policies */

/* Returns a new map from the label `app` of each service to the set of its networks. */
static json_t *networks_in(const json_t *objects)
{
    json_t *result = json_object();
    JSON_ARRAY_FOREACH (object, objects) {
        const char *names = names_of(object);
        struct model_network_name name;
        if (names != NULL && json_object_get(result, app_of(object)) == NULL)
            json_object_set_new(result, app_of(object), json_object());
        while (names != NULL && model_network_names_next(&names, &name))
            if (name.kind != MODEL_NETWORK_LINK)
                json_object_set_new(json_object_get(result, app_of(object)), name.network,
                                    json_true());
    }
    return result;
}

/* Returns the networks of each service as they will be after the command. A running service that
 * the command does not select keeps its current networks. All others get those in the Compose
 * file. */
static json_t *resulting_networks(const struct neighbors *neighbors)
{
    json_t *result = networks_in(neighbors->manifests);
    json_auto_t *live = networks_in(neighbors->objects);
    JSON_OBJECT_FOREACH (app, networks, live)
        if (json_object_get(neighbors->selected, app) == NULL)
            json_object_set(result, app, networks);
    return result;
}

static bool share_network(const json_t *networks, const char *app, const char *other)
{
    JSON_OBJECT_FOREACH (network, unused, json_object_get(networks, app))
        if (json_object_get(json_object_get(networks, other), network) != NULL)
            return true;
    return false;
}

static void set_listed(json_t *rules, const char *direction, const char *app, bool is_listed)
{
    const json_t *peer = json_array_get(json_object_get(json_array_get(rules, 0), direction), 0);
    json_t *apps = json_object_get(
        field_find(field_at(peer, "podSelector.matchExpressions"), "key", "app"), "values");
    if (is_listed && !json_list_has(apps, app))
        json_array_append_new(apps, json_string(app));
    for (size_t i = json_array_size(apps); !is_listed && i-- > 0;)
        if (string_equal(json_text(json_array_get(apps, i)), app))
            json_array_remove(apps, i);
}

/* Decides for each key of `apps` whether it is a peer. */
static void fit_peers(json_t *policy, const json_t *networks, json_t *apps, bool removes)
{
    JSON_OBJECT_FOREACH (app, unused, apps) {
        const bool is_peer = share_network(networks, app_of(policy), app);
        if ((!is_peer && !removes) || string_equal(app, app_of(policy)))
            continue;
        set_listed(field_at(policy, "spec.ingress"), "from", app, is_peer);
        set_listed(field_at(policy, "spec.egress"), "to", app, is_peer);
    }
}

bool neighbors_exist(const struct neighbors *neighbors)
{
    JSON_ARRAY_FOREACH (object, neighbors->objects)
        if (names_of(object) != NULL && !is_selected(neighbors, object))
            return true;
    return false;
}

void neighbors_admit_all(const struct neighbors *neighbors)
{
    json_auto_t *networks = networks_in(neighbors->manifests);
    JSON_ARRAY_FOREACH (manifest, neighbors->manifests)
        if (is_policy(manifest))
            fit_peers(manifest, networks, networks, false);
}

void neighbors_fit_selected(const struct neighbors *neighbors)
{
    json_auto_t *networks = resulting_networks(neighbors);
    JSON_ARRAY_FOREACH (manifest, neighbors->manifests)
        if (is_policy(manifest) && is_selected(neighbors, manifest))
            fit_peers(manifest, networks, networks, true);
}

static bool opens_port(const json_t *policy, const json_t *number, const json_t *protocol)
{
    JSON_ARRAY_FOREACH (rule, field_at(policy, "spec.ingress"))
        JSON_ARRAY_FOREACH (port, json_object_get(rule, "ports"))
            if (json_equal(json_object_get(port, "port"), number) &&
                json_equal(json_object_get(port, "protocol"), protocol))
                return true;
    return false;
}

/* Returns true if the policy would close a port that the live Service or workload publishes. */
static bool closes_port(const json_t *policy, const json_t *object)
{
    const json_t *containers = field_at(compose_pod_template(object), "spec.containers");
    JSON_ARRAY_FOREACH (port, field_at(json_array_get(containers, 0), "ports"))
        if (field_at(port, "hostPort") != NULL &&
            !opens_port(policy, field_at(port, "containerPort"), field_at(port, "protocol")))
            return true;
    JSON_ARRAY_FOREACH (port, field_at(object, "spec.ports"))
        if (names_of(object) == NULL &&
            !opens_port(policy, field_at(port, "targetPort"), field_at(port, "protocol")))
            return true;
    return false;
}

/* A project gets policies with its second network. Returns true if the service runs without one,
 * and the manifest does not restrict it because of an edit that is not deployed. */
static bool is_first_policy(const struct neighbors *neighbors, const json_t *manifest)
{
    json_auto_t *live = networks_in(neighbors->objects),
                *wanted = networks_in(neighbors->manifests);
    const char *app = app_of(manifest);
    if (project_find(neighbors->objects, manifest) != NULL ||
        json_array_size(field_at(manifest, "spec.policyTypes")) > 1 ||
        !json_equal(json_object_get(live, app), json_object_get(wanted, app)))
        return false;
    JSON_ARRAY_FOREACH (object, neighbors->objects)
        if (string_equal(app_of(object), app) && closes_port(manifest, object))
            return false;
    return true;
}

static json_t *manifest_of(const json_t *live)
{
    return json_pack("{s:s, s:s, s:{s:s, s:O*, s:O*}, s:o*}", "apiVersion",
                     field_text(live, "apiVersion"), "kind", field_text(live, "kind"), "metadata",
                     "name", project_name(live), "labels", field_at(live, "metadata.labels"),
                     "annotations", field_at(live, "metadata.annotations"), "spec",
                     json_deep_copy(field_at(live, "spec")));
}

json_t *neighbors_policies(const struct neighbors *neighbors, bool is_ready)
{
    json_auto_t *networks = resulting_networks(neighbors);
    json_t *result = json_array();
    JSON_ARRAY_FOREACH (live, neighbors->objects) {
        if (!is_policy(live) || is_selected(neighbors, live) ||
            json_object_get(networks, app_of(live)) == NULL)
            continue;
        json_auto_t *next = manifest_of(live);
        fit_peers(next, networks, neighbors->selected, false);
        json_auto_t *previous = json_deep_copy(is_ready ? next : live);
        fit_peers(next, networks, neighbors->selected, is_ready);
        if (!json_equal(field_at(next, "spec"), field_at(previous, "spec")))
            json_array_append(result, next);
    }
    JSON_ARRAY_FOREACH (manifest, neighbors->manifests) {
        if (!is_ready || !is_policy(manifest) || is_selected(neighbors, manifest) ||
            !is_first_policy(neighbors, manifest))
            continue;
        json_t *first = json_deep_copy(manifest);
        fit_peers(first, networks, networks, true);
        json_array_append_new(result, first);
    }
    return result;
}

/* ---- Names */

static void add_names(struct buf *list, const char *names)
{
    struct model_network_name name;
    while (names != NULL && model_network_names_next(&names, &name))
        model_network_names_add(list, &name);
}

static bool is_taken_over(const struct neighbors *neighbors, const json_t *live)
{
    const json_t *manifest = project_find(neighbors->manifests, live);
    return manifest != NULL && is_selected(neighbors, manifest);
}

json_t *neighbors_moved_names(const struct neighbors *neighbors)
{
    json_auto_t *seen = json_object();
    json_t *result = json_array();
    JSON_ARRAY_FOREACH (live, neighbors->objects) {
        if (names_of(live) == NULL || is_selected(neighbors, live) ||
            is_taken_over(neighbors, live) || json_object_get(seen, app_of(live)) != NULL)
            continue;
        buf_auto_t list = BUF_INIT;
        json_object_set_new(seen, app_of(live), json_true());
        buf_append_text(&list, names_of(live));
        JSON_ARRAY_FOREACH (other, neighbors->objects)
            if (string_equal(app_of(other), app_of(live)) && is_taken_over(neighbors, other))
                add_names(&list, names_of(other));
        if (string_equal(buf_text(&list), names_of(live)))
            continue;
        json_t *next = json_deep_copy(live);
        json_object_set_new(field_at(next, "metadata.annotations"), MODEL_ANNOTATION_NETWORK_NAMES,
                            json_string(buf_text(&list)));
        json_array_append_new(result, next);
    }
    return result;
}

bool neighbors_is_left_over(const struct neighbors *neighbors, const json_t *object)
{
    if (!is_selected(neighbors, object) || is_taken_over(neighbors, object))
        return false;
    buf_auto_t list = BUF_INIT;
    JSON_ARRAY_FOREACH (manifest, neighbors->manifests)
        if (string_equal(app_of(manifest), app_of(object)))
            add_names(&list, names_of(manifest));
    const size_t wanted_bytes = list.size_bytes;
    add_names(&list, names_of(object));
    return is_policy(object) || list.size_bytes > wanted_bytes;
}
