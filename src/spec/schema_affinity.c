/* Schema of core/v1 Affinity and TopologySpreadConstraint. */
#include <string.h>

#include "base/jsontext.h"
#include "check.h"
#include "json.h"
#include "schema.h"
#include "spec/workload.h"

#define RULES_MAX 32 /* Each rule scans all nodes whenever a pod is placed. */

/* --- node affinity --- */

static const char *const node_operators[] = {"In", "NotIn", "Exists", "DoesNotExist",
                                             "Gt", "Lt",    NULL};

static bool is_integer(const char *text)
{
    int64_t number = 0;
    return spec_number_parse(text, strlen(text), &number);
}

static void check_requirement(struct spec_checker *checker, json_t *object,
                              const struct spec_path *path)
{
    const char *operator= spec_json_text(object, "operator");
    const json_t *values = json_object_get(object, "values");
    const char *first = json_text(json_array_get(values, 0));
    if (operator== NULL || !spec_check_clean(checker))
        return;
    bool compares = operator[0] == 'G' || operator[0] == 'L';
    bool exists = strcmp(operator, "Exists") == 0 || strcmp(operator, "DoesNotExist") == 0;
    if (exists && json_array_size(values) > 0)
        spec_check_report(checker, SPEC_PATH_KEY(path, "values"), SPEC_REASON_FORBIDDEN,
                          "must be empty when operator is Exists or DoesNotExist");
    else if (!exists && json_array_size(values) == 0)
        spec_check_report(checker, SPEC_PATH_KEY(path, "values"), SPEC_REASON_REQUIRED,
                          "is required when operator is %s", operator);
    else if (compares && (json_array_size(values) != 1 || !is_integer(first)))
        spec_check_report(checker, SPEC_PATH_KEY(path, "values"), SPEC_REASON_INVALID,
                          "must be a single integer when operator is %s", operator);
}

static const struct spec_schema_field node_requirement[] = {
    {.name = "key", .type = SPEC_TYPE_STRING, .format = SPEC_FORMAT_QUALIFIED, .required = true},
    {.name = "operator", .type = SPEC_TYPE_STRING, .values = node_operators, .required = true},
    {.name = "values", .type = SPEC_TYPE_STRING, .shape = SPEC_SHAPE_LIST, .items_max = 100},
};

static const struct spec_schema_object schema_node_requirement = {
    "NodeSelectorRequirement", node_requirement, SPEC_COUNT(node_requirement), check_requirement};

static const struct spec_schema_field node_term[] = {
    {.name = "matchExpressions",
     .type = SPEC_TYPE_OBJECT,
     .shape = SPEC_SHAPE_LIST,
     .object = &schema_node_requirement,
     .items_max = 100},
    {.name = "matchFields",
     .shape = SPEC_SHAPE_LIST,
     .support = SPEC_REFUSED,
     .reason = "nodes are selected only by label; use kubernetes.io/hostname to match a node name"},
};

static const struct spec_schema_object schema_node_term = {"NodeSelectorTerm", node_term,
                                                           SPEC_COUNT(node_term), NULL};

static const struct spec_schema_field node_selector[] = {
    {.name = "nodeSelectorTerms",
     .type = SPEC_TYPE_OBJECT,
     .shape = SPEC_SHAPE_LIST,
     .object = &schema_node_term,
     .items_max = 100,
     .required = true},
};

const struct spec_schema_object spec_schema_node_selector = {"NodeSelector", node_selector,
                                                             SPEC_COUNT(node_selector), NULL};

static const struct spec_schema_field node_preference[] = {
    {.name = "weight", .type = SPEC_TYPE_INT, .min = 1, .max = 100, .required = true},
    {.name = "preference",
     .type = SPEC_TYPE_OBJECT,
     .object = &schema_node_term,
     .required = true,
     .keep_zero = true},
};

static const struct spec_schema_object schema_node_preference = {
    "PreferredSchedulingTerm", node_preference, SPEC_COUNT(node_preference), NULL};

static const struct spec_schema_field node_affinity[] = {
    {.name = "requiredDuringSchedulingIgnoredDuringExecution",
     .type = SPEC_TYPE_OBJECT,
     .object = &spec_schema_node_selector},
    {.name = "preferredDuringSchedulingIgnoredDuringExecution",
     .type = SPEC_TYPE_OBJECT,
     .shape = SPEC_SHAPE_LIST,
     .object = &schema_node_preference,
     .items_max = RULES_MAX},
};

static const struct spec_schema_object schema_node_affinity = {"NodeAffinity", node_affinity,
                                                               SPEC_COUNT(node_affinity), NULL};

/* --- pod affinity --- */

/* Label keys refine a labelSelector, so they are meaningless without one. */
static void check_keys(struct spec_checker *checker, const json_t *object, const char *keys,
                       const struct spec_path *path)
{
    if (json_array_size(json_object_get(object, keys)) > 0 &&
        json_object_get(object, "labelSelector") == NULL)
        spec_check_report(checker, SPEC_PATH_KEY(path, keys), SPEC_REASON_FORBIDDEN,
                          "requires labelSelector");
}

static void check_term(struct spec_checker *checker, json_t *object, const struct spec_path *path)
{
    check_keys(checker, object, "matchLabelKeys", path);
    check_keys(checker, object, "mismatchLabelKeys", path);
}

#define FIELD_LABEL_KEYS(field_name)                                                               \
    {                                                                                              \
        .name = (field_name), .type = SPEC_TYPE_STRING, .shape = SPEC_SHAPE_LIST,                  \
        .format = SPEC_FORMAT_QUALIFIED, .items_max = RULES_MAX                                    \
    }
/* An empty selector matches everything, whereas a missing one matches nothing. */
#define FIELD_SELECTOR(field_name)                                                                 \
    {                                                                                              \
        .name = (field_name), .type = SPEC_TYPE_OBJECT, .object = &spec_schema_label_selector,     \
        .keep_zero = true                                                                          \
    }

static const struct spec_schema_field pod_term[] = {
    FIELD_SELECTOR("labelSelector"),
    {.name = "namespaces",
     .type = SPEC_TYPE_STRING,
     .shape = SPEC_SHAPE_LIST,
     .format = SPEC_FORMAT_LABEL_NAME,
     .items_max = 100},
    {.name = "topologyKey",
     .type = SPEC_TYPE_STRING,
     .format = SPEC_FORMAT_QUALIFIED,
     .required = true},
    FIELD_SELECTOR("namespaceSelector"),
    FIELD_LABEL_KEYS("matchLabelKeys"),
    FIELD_LABEL_KEYS("mismatchLabelKeys"),
};

static const struct spec_schema_object schema_pod_term = {"PodAffinityTerm", pod_term,
                                                          SPEC_COUNT(pod_term), check_term};

static const struct spec_schema_field pod_preference[] = {
    {.name = "weight", .type = SPEC_TYPE_INT, .min = 1, .max = 100, .required = true},
    {.name = "podAffinityTerm",
     .type = SPEC_TYPE_OBJECT,
     .object = &schema_pod_term,
     .required = true},
};

static const struct spec_schema_object schema_pod_preference = {
    "WeightedPodAffinityTerm", pod_preference, SPEC_COUNT(pod_preference), NULL};

static const struct spec_schema_field pod_affinity[] = {
    {.name = "requiredDuringSchedulingIgnoredDuringExecution",
     .type = SPEC_TYPE_OBJECT,
     .shape = SPEC_SHAPE_LIST,
     .object = &schema_pod_term,
     .items_max = RULES_MAX},
    {.name = "preferredDuringSchedulingIgnoredDuringExecution",
     .type = SPEC_TYPE_OBJECT,
     .shape = SPEC_SHAPE_LIST,
     .object = &schema_pod_preference,
     .items_max = RULES_MAX},
};

static const struct spec_schema_object schema_pod_affinity = {"PodAffinity", pod_affinity,
                                                              SPEC_COUNT(pod_affinity), NULL};
static const struct spec_schema_object schema_pod_anti_affinity = {"PodAntiAffinity", pod_affinity,
                                                                   SPEC_COUNT(pod_affinity), NULL};

static const struct spec_schema_field affinity[] = {
    {.name = "nodeAffinity", .type = SPEC_TYPE_OBJECT, .object = &schema_node_affinity},
    {.name = "podAffinity", .type = SPEC_TYPE_OBJECT, .object = &schema_pod_affinity},
    {.name = "podAntiAffinity", .type = SPEC_TYPE_OBJECT, .object = &schema_pod_anti_affinity},
};

const struct spec_schema_object spec_schema_affinity = {"Affinity", affinity, SPEC_COUNT(affinity),
                                                        NULL};

/* --- spread --- */

static const char *const unsatisfiable[] = {"DoNotSchedule", "ScheduleAnyway", NULL};
static const char *const policies[] = {"Honor", "Ignore", NULL};

static void check_spread(struct spec_checker *checker, json_t *object, const struct spec_path *path)
{
    const char *when = spec_json_text(object, "whenUnsatisfiable");
    check_keys(checker, object, "matchLabelKeys", path);
    if (json_object_get(object, "minDomains") != NULL && when != NULL &&
        strcmp(when, "DoNotSchedule") != 0)
        spec_check_report(checker, SPEC_PATH_KEY(path, "minDomains"), SPEC_REASON_FORBIDDEN,
                          "is allowed only when whenUnsatisfiable is DoNotSchedule");
}

static const struct spec_schema_field spread[] = {
    {.name = "maxSkew", .type = SPEC_TYPE_INT, .min = 1, .max = INT32_MAX, .required = true},
    {.name = "topologyKey",
     .type = SPEC_TYPE_STRING,
     .format = SPEC_FORMAT_QUALIFIED,
     .required = true},
    {.name = "whenUnsatisfiable",
     .type = SPEC_TYPE_STRING,
     .values = unsatisfiable,
     .required = true},
    FIELD_SELECTOR("labelSelector"),
    {.name = "minDomains", .type = SPEC_TYPE_INT, .min = 1, .max = INT32_MAX},
    {.name = "nodeAffinityPolicy", .type = SPEC_TYPE_STRING, .values = policies},
    {.name = "nodeTaintsPolicy", .type = SPEC_TYPE_STRING, .values = policies},
    FIELD_LABEL_KEYS("matchLabelKeys"),
};

const struct spec_schema_object spec_schema_spread = {"TopologySpreadConstraint", spread,
                                                      SPEC_COUNT(spread), check_spread};
