#include "model/object/implied_defaults.h"

#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_slice.h"
#include "src/model/encoding/json/json.h"

#define STEPS_MAX 6
/* Only this many items of a list are searched for by name, because each search is linear. */
#define SEARCHED_ITEMS_MAX 64

struct implied {
    /* The keys that lead to the field, including its own. A list stands for all of its items. */
    const char *steps[STEPS_MAX + 1];
    /* The default as JSON text, or as a plain string if it starts with neither '{' nor '='. The
     * prefix '=' marks any other JSON value. */
    const char *value;
    /* If set, the default applies only while this holds for the object that has the field. */
    bool (*when)(const json_t *parent);
    const char *alias_of; /* If set, the default is the value of this sibling field. */
};

struct implied_table {
    const struct implied *rows;
    size_t count;
};
#define TABLE(rows) {rows, ARRAY_LENGTH(rows)}

/* clang-format off */
#define CONTAINER_ROWS(list)                                                                       \
    {{"spec", list, "env", "valueFrom", "resourceFieldRef", "divisor"}, .value = "0"},             \
    {{"spec", list, "livenessProbe", "grpc", "service"}, .value = ""},                             \
    {{"spec", list, "readinessProbe", "grpc", "service"}, .value = ""},                            \
    {{"spec", list, "resources"}, .value = "{}"},                                                  \
    {{"spec", list, "startupProbe", "grpc", "service"}, .value = ""},                              \
    {{"spec", list, "terminationMessagePath"}, .value = "/dev/termination-log"},                   \
    {{"spec", list, "terminationMessagePolicy"}, .value = "File"}
/* clang-format on */

/* For pods and pod templates. `model_folded_parse` must not fold a list that a row leads into. */
static const struct implied template_rows[] = {
    {{"metadata"}, .value = "{}"},
    {{"spec", "dnsPolicy"}, .value = "ClusterFirst"},
    {{"spec", "schedulerName"}, .value = "default-scheduler"},
    {{"spec", "securityContext"}, .value = "{}"},
    {{"spec", "serviceAccount"}, .alias_of = "serviceAccountName"},
    {{"spec", "volumes", "hostPath", "type"}, .value = ""},
    CONTAINER_ROWS("containers"),
    CONTAINER_ROWS("initContainers"),
};

static const struct implied pod_rows[] = {
    {{"spec", "enableServiceLinks"}, .value = "=true"},
    {{"spec", "serviceAccountName"}, .value = "default"},
};

static const struct implied statefulset_rows[] = {
    {{"spec", "persistentVolumeClaimRetentionPolicy"},
     .value = "{\"whenDeleted\":\"Retain\",\"whenScaled\":\"Retain\"}"},
    {{"spec", "serviceName"}, .value = ""},
};

static const struct implied daemonset_rows[] = {
    {{"metadata", "annotations"}, .value = "{}"},
    {{"metadata", "annotations", MODEL_ANNOTATION_TEMPLATE_GENERATION}, .value = "1"},
};

static bool has_failure_policy(const json_t *spec)
{
    return json_is_object(json_object_get(spec, "podFailurePolicy"));
}

static bool lacks_failure_policy(const json_t *spec)
{
    return !has_failure_policy(spec);
}

static const struct implied job_rows[] = {
    {{"spec", "manualSelector"}, .value = "=false"},
    {{"spec", "podReplacementPolicy"}, .value = "Failed", .when = has_failure_policy},
    {{"spec", "podReplacementPolicy"},
     .value = "TerminatingOrFailed",
     .when = lacks_failure_policy},
    {{"spec", "suspend"}, .value = "=false"},
};

static const struct implied cronjob_rows[] = {{{"spec", "jobTemplate", "metadata"}, .value = "{}"}};

#define SCALING_POLICY(type, value)                                                                \
    "{\"periodSeconds\":15,\"type\":\"" type "\",\"value\":" value "}"
#define UP_POLICIES   "[" SCALING_POLICY("Pods", "4") "," SCALING_POLICY("Percent", "100") "]"
#define DOWN_POLICIES "[" SCALING_POLICY("Percent", "100") "]"
#define SCALING_RULES(policies, more) "{\"policies\":" policies ",\"selectPolicy\":\"Max\"" more "}"

static const struct implied autoscaler_rows[] = {
    {{"spec", "behavior", "scaleUp"},
     .value = SCALING_RULES(UP_POLICIES, ",\"stabilizationWindowSeconds\":0")},
    {{"spec", "behavior", "scaleUp", "policies"}, .value = "=" UP_POLICIES},
    {{"spec", "behavior", "scaleUp", "stabilizationWindowSeconds"}, .value = "=0"},
    {{"spec", "behavior", "scaleDown"}, .value = SCALING_RULES(DOWN_POLICIES, "")},
    {{"spec", "behavior", "scaleDown", "policies"}, .value = "=" DOWN_POLICIES},
};

static bool is_load_balancer(const json_t *spec)
{
    return string_equal(field_text(spec, "type"), "LoadBalancer");
}

static bool has_client_affinity(const json_t *spec)
{
    return string_equal(field_text(spec, "sessionAffinity"), "ClientIP");
}

bool model_service_is_name_only(const json_t *spec)
{
    return string_equal(field_text(spec, "clusterIP"), "None") &&
           json_object_size(json_object_get(spec, "selector")) == 0;
}

static bool has_one_family(const json_t *spec)
{
    return spec != NULL && !string_equal(field_text(spec, "type"), "ExternalName") &&
           !model_service_is_name_only(spec);
}

static const struct implied service_rows[] = {
    {{"spec", "allocateLoadBalancerNodePorts"}, .value = "=true", .when = is_load_balancer},
    {{"spec", "ipFamilyPolicy"}, .value = "SingleStack", .when = has_one_family},
    {{"spec", "ipFamilyPolicy"}, .value = "RequireDualStack", .when = model_service_is_name_only},
    {{"spec", "sessionAffinityConfig"},
     .value = "{\"clientIP\":{\"timeoutSeconds\":10800}}",
     .when = has_client_affinity},
};

static const struct implied ingressclass_rows[] = {
    {{"spec", "parameters", "scope"}, .value = "Cluster"}};

static const struct implied endpointslice_rows[] = {
    {{"endpoints", "conditions"}, .value = "{}"},
    {{"ports", "name"}, .value = ""},
};

static const struct implied volume_rows[] = {{{"spec", "hostPath", "type"}, .value = ""}};

static const struct implied_table templates = TABLE(template_rows);
static const struct implied_table tables[MODEL_KINDS_COUNT] = {
    [MODEL_KIND_POD] = TABLE(pod_rows),
    [MODEL_KIND_STATEFULSET] = TABLE(statefulset_rows),
    [MODEL_KIND_DAEMONSET] = TABLE(daemonset_rows),
    [MODEL_KIND_HORIZONTALPODAUTOSCALER] = TABLE(autoscaler_rows),
    [MODEL_KIND_INGRESSCLASS] = TABLE(ingressclass_rows),
    [MODEL_KIND_JOB] = TABLE(job_rows),
    [MODEL_KIND_CRONJOB] = TABLE(cronjob_rows),
    [MODEL_KIND_SERVICE] = TABLE(service_rows),
    [MODEL_KIND_ENDPOINTSLICE] = TABLE(endpointslice_rows),
    [MODEL_KIND_PERSISTENTVOLUME] = TABLE(volume_rows),
};

/* Returns a new reference to the field's default in `parent`, or NULL if it has none there. */
static json_t *default_in(const struct implied *row, const json_t *parent)
{
    if (row->alias_of != NULL)
        return json_incref(json_object_get(parent, row->alias_of));
    if (row->when != NULL && !row->when(parent))
        return NULL;
    if (string_equal(row->value, "{}"))
        return json_object();
    if (row->value[0] != '{' && row->value[0] != '=')
        return json_string(row->value);
    return model_json_require(
        json_loads(row->value + (row->value[0] == '='), JSON_DECODE_ANY, NULL));
}

static bool is_default(const struct implied *row, const json_t *parent, const json_t *value)
{
    json_auto_t *implied = default_in(row, parent);
    return json_equal(implied, value);
}

typedef void visitor(const struct implied *row, const char *key, const json_t *stored,
                     json_t *parent);

static void add(const struct implied *row, const char *key, const json_t *stored, json_t *parent)
{
    json_t *value = json_object_get(parent, key) == NULL ? default_in(row, parent) : NULL;
    if (value != NULL)
        model_json_put(parent, key, value);
}

static void match(const struct implied *row, const char *key, const json_t *stored, json_t *parent)
{
    const json_t *was = json_object_get(stored, key), *is = json_object_get(parent, key);
    /* A default that was shown for the stored object is also dropped if it no longer applies. */
    if (was == NULL && is != NULL && (is_default(row, parent, is) || is_default(row, stored, is)))
        json_object_del(parent, key);
    else if (was != NULL && is == NULL && is_default(row, parent, was))
        model_json_put(parent, key, json_deep_copy(was));
}

/* Returns the stored item that corresponds to an item of the update: the one with the same name, or
 * for unnamed items, the one at the same index. */
static const json_t *counterpart(const json_t *stored, const json_t *item, size_t index)
{
    const char *name = field_text(item, "name");
    const json_t *same_index = json_array_get(stored, index);
    if (name[0] == '\0' || string_equal(field_text(same_index, "name"), name))
        return same_index;
    return index < SEARCHED_ITEMS_MAX && json_array_size(stored) <= SEARCHED_ITEMS_MAX
               ? field_find(stored, "name", name)
               : NULL;
}

/* Visits each object below `parent` that can hold the field. The depth is at most STEPS_MAX. */
static void walk(const struct implied *row, const char *const *steps, const json_t *stored,
                 json_t *parent, visitor *visit)
{
    if (!json_is_object(parent))
        return;
    if (steps[1] == NULL) {
        visit(row, steps[0], stored, parent);
        return;
    }
    json_t *child = json_object_get(parent, steps[0]);
    const json_t *stored_child = json_object_get(stored, steps[0]);
    for (size_t i = 0; i < json_array_size(child); i++) {
        json_t *item = json_array_get(child, i);
        walk(row, steps + 1, counterpart(stored_child, item, i), item, visit);
    }
    walk(row, steps + 1, stored_child, child, visit);
}

static void walk_table(const struct implied_table *table, const json_t *stored, json_t *object,
                       visitor *visit)
{
    for (size_t i = 0; i < table->count; i++)
        walk(&table->rows[i], table->rows[i].steps, stored, object, visit);
}

/* A PodTemplate has no `pod_keys`, because it runs no pods. */
static const char *const *template_keys(const struct model_kind_info *kind)
{
    static const char *const template[] = {"template", NULL};
    static const char *const *const others[MODEL_KINDS_COUNT] = {[MODEL_KIND_PODTEMPLATE] =
                                                                     template};
    return kind->pod_keys != NULL ? kind->pod_keys : others[kind->kind];
}

static void walk_template(const struct model_kind_info *kind, const json_t *stored, json_t *object,
                          visitor *visit)
{
    if (template_keys(kind) == NULL)
        return;
    for (const char *const *key = template_keys(kind); *key != NULL; key++) {
        stored = json_object_get(stored, *key);
        object = json_object_get(object, *key);
    }
    walk_table(&templates, stored, object, visit);
}

struct bytes model_template_slice(const struct model_kind_info *kind, struct bytes canonical)
{
    if (template_keys(kind) == NULL)
        return (struct bytes){.data = NULL};
    for (const char *const *key = template_keys(kind); *key != NULL; key++)
        canonical = slice_from_member(canonical, *key);
    if (kind->standalone)
        return slice_member(canonical, "spec");
    return canonical.data != NULL ? slice_first(canonical) : canonical;
}

bool model_has_implied(const struct model_kind_info *kind)
{
    return template_keys(kind) != NULL || tables[kind->kind].count > 0;
}

/* A Pod's serviceAccount depends on its implied serviceAccountName, so it is added last and removed
 * first. */
void model_implied_add(const struct model_kind_info *kind, json_t *object)
{
    walk_table(&tables[kind->kind], NULL, object, add);
    walk_template(kind, NULL, object, add);
}

void model_implied_match(const struct model_kind_info *kind, const json_t *stored, json_t *update)
{
    walk_template(kind, stored, update, match);
    walk_table(&tables[kind->kind], stored, update, match);
}
