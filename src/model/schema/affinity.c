/* Schema of core/v1 Affinity and TopologySpreadConstraint. */
#include <string.h>

#include "base/json_text.h"
#include "encoding/json/json.h"
#include "model/decode/workload.h"
#include "tables.h"
#include "validation/checker.h"
#include "validation/formats.h"

/* Maximum rules per list. The limit is low, because each rule scans all nodes for every
 * placement. */
#define RULES_MAX 32

/* --- node affinity --- */

static const char *const node_operators[] = {"In", "NotIn", "Exists", "DoesNotExist",
                                             "Gt", "Lt",    NULL};

static bool is_integer(const char *text)
{
    int64_t number = 0;
    return model_number_parse(text, strlen(text), &number);
}

static void check_requirement(struct model_checker *checker, json_t *object,
                              const struct model_path *path)
{
    const char *operator= model_json_text(object, "operator");
    const json_t *values = json_object_get(object, "values");
    const char *first = json_text(json_array_get(values, 0));
    if (operator== NULL || !model_check_has_no_errors(checker))
        return;
    bool compares = operator[0] == 'G' || operator[0] == 'L';
    bool exists = strcmp(operator, "Exists") == 0 || strcmp(operator, "DoesNotExist") == 0;
    if (exists && json_array_size(values) > 0)
        model_check_report(checker, MODEL_PATH_KEY(path, "values"), MODEL_REASON_FORBIDDEN,
                           "must be empty when operator is Exists or DoesNotExist");
    else if (!exists && json_array_size(values) == 0)
        model_check_report(checker, MODEL_PATH_KEY(path, "values"), MODEL_REASON_REQUIRED,
                           "is required when operator is %s", operator);
    else if (compares && (json_array_size(values) != 1 || !is_integer(first)))
        model_check_report(checker, MODEL_PATH_KEY(path, "values"), MODEL_REASON_INVALID,
                           "must be a single integer when operator is %s", operator);
}

static const struct model_schema_field node_requirement[] = {
    {.name = "key",
     .type = MODEL_TYPE_STRING,
     .format = MODEL_FORMAT_QUALIFIED,
     .required = true,
     .if_missing = MODEL_CAUSES(MODEL_AS(INVALID))},
    {.name = "operator",
     MODEL_ONE_OF(node_operators),
     .required = true,
     .if_missing = MODEL_CAUSES(MODEL_AS(INVALID)),
     .if_invalid = MODEL_CAUSES(MODEL_AS(INVALID))},
    {.name = "values", .type = MODEL_TYPE_STRING, .shape = MODEL_SHAPE_LIST, .items_max = 100},
};

static const struct model_schema_object schema_node_requirement = {
    "NodeSelectorRequirement", node_requirement, MODEL_COUNT(node_requirement), check_requirement};

static const char *const node_fields[] = {"metadata.name", NULL};
static const char *const field_operators[] = {"In", "NotIn", NULL};

static const struct model_schema_field field_requirement[] = {
    {.name = "key",
     MODEL_ONE_OF(node_fields),
     .required = true,
     .if_missing = MODEL_CAUSES(MODEL_AS(INVALID)),
     .if_invalid = MODEL_CAUSES(MODEL_AS(INVALID))},
    {.name = "operator",
     MODEL_ONE_OF(field_operators),
     .required = true,
     .if_missing = MODEL_CAUSES(MODEL_AS(INVALID)),
     .if_invalid = MODEL_CAUSES(MODEL_AS(INVALID))},
    {.name = "values",
     .type = MODEL_TYPE_STRING,
     .format = MODEL_FORMAT_SUBDOMAIN,
     .shape = MODEL_SHAPE_LIST,
     .items_max = 1,
     .required = true},
};

static const struct model_schema_object schema_field_requirement = {
    "NodeSelectorRequirement", field_requirement, MODEL_COUNT(field_requirement), NULL};

static const struct model_schema_field node_term[] = {
    {.name = "matchExpressions", MODEL_OBJECT_LIST(schema_node_requirement), .items_max = 100},
    {.name = "matchFields", MODEL_OBJECT_LIST(schema_field_requirement), .items_max = 100},
};

static const struct model_schema_object schema_node_term = {"NodeSelectorTerm", node_term,
                                                            MODEL_COUNT(node_term), NULL};

static const struct model_schema_field node_selector[] = {
    {.name = "nodeSelectorTerms",
     MODEL_OBJECT_LIST(schema_node_term),
     .items_max = 100,
     .required = true},
};

/* Rejects values that no label can have. Kubernetes allows them in a preference. */
static void check_required_term(struct model_checker *checker, const json_t *term,
                                const struct model_path *path)
{
    const json_t *expressions = json_object_get(term, "matchExpressions");
    const struct model_path *list = MODEL_PATH_KEY(path, "matchExpressions");
    for (size_t i = 0; i < json_array_size(expressions); i++) {
        const json_t *values = json_object_get(json_array_get(expressions, i), "values");
        const struct model_path *at = MODEL_PATH_KEY(MODEL_PATH_INDEX(list, i), "values");
        for (size_t j = 0; j < json_array_size(values); j++)
            if (!model_format_fits(MODEL_FORMAT_LABEL_VALUE, json_text(json_array_get(values, j))))
                model_check_ratcheted(checker, MODEL_PATH_INDEX(at, j), MODEL_REASON_INVALID,
                                      "must be %s",
                                      model_format_expected(MODEL_FORMAT_LABEL_VALUE));
    }
}

static void check_node_selector(struct model_checker *checker, json_t *object,
                                const struct model_path *path)
{
    const json_t *terms = json_object_get(object, "nodeSelectorTerms");
    for (size_t i = 0; i < json_array_size(terms); i++)
        check_required_term(checker, json_array_get(terms, i),
                            MODEL_PATH_INDEX(MODEL_PATH_KEY(path, "nodeSelectorTerms"), i));
}

const struct model_schema_object model_schema_node_selector = {
    "NodeSelector", node_selector, MODEL_COUNT(node_selector), check_node_selector};

static const struct model_schema_field node_preference[] = {
    {.name = "weight", .type = MODEL_TYPE_INT, .min = 1, .max = 100, .required = true},
    {.name = "preference",
     MODEL_OBJECT(schema_node_term),
     .keep_zero = true,
     .default_value = "{}"},
};

static const struct model_schema_object schema_node_preference = {
    "PreferredSchedulingTerm", node_preference, MODEL_COUNT(node_preference), NULL};

static const struct model_schema_field node_affinity[] = {
    {.name = "requiredDuringSchedulingIgnoredDuringExecution",
     MODEL_OBJECT(model_schema_node_selector)},
    {.name = "preferredDuringSchedulingIgnoredDuringExecution",
     MODEL_OBJECT_LIST(schema_node_preference),
     .items_max = RULES_MAX},
};

static const struct model_schema_object schema_node_affinity = {"NodeAffinity", node_affinity,
                                                                MODEL_COUNT(node_affinity), NULL};

/* --- pod affinity --- */

/* Rejects the field named `keys` (matchLabelKeys or mismatchLabelKeys) if labelSelector is
 * missing. */
static void check_keys(struct model_checker *checker, const json_t *object, const char *keys,
                       const struct model_path *path)
{
    if (json_array_size(json_object_get(object, keys)) > 0 &&
        json_object_get(object, "labelSelector") == NULL)
        model_check_report(checker, MODEL_PATH_KEY(path, keys), MODEL_REASON_FORBIDDEN,
                           "requires labelSelector");
}

static void check_term(struct model_checker *checker, json_t *object, const struct model_path *path)
{
    check_keys(checker, object, "matchLabelKeys", path);
    check_keys(checker, object, "mismatchLabelKeys", path);
}

#define FIELD_LABEL_KEYS(field_name)                                                               \
    {.name = (field_name),                                                                         \
     .type = MODEL_TYPE_STRING,                                                                    \
     .shape = MODEL_SHAPE_LIST,                                                                    \
     .format = MODEL_FORMAT_QUALIFIED,                                                             \
     .items_max = RULES_MAX}
/* Defines a label selector field. An empty selector ({}) is kept, because it matches everything,
 * whereas a missing one matches nothing. */
#define FIELD_SELECTOR(field_name)                                                                 \
    {.name = (field_name),                                                                         \
     .type = MODEL_TYPE_OBJECT,                                                                    \
     .object = &model_schema_label_selector,                                                       \
     .keep_zero = true}

static const struct model_schema_field pod_term[] = {
    FIELD_SELECTOR("labelSelector"),
    {.name = "namespaces",
     .type = MODEL_TYPE_STRING,
     .shape = MODEL_SHAPE_LIST,
     .format = MODEL_FORMAT_LABEL_NAME,
     .items_max = 100},
    {.name = "topologyKey",
     .type = MODEL_TYPE_STRING,
     .format = MODEL_FORMAT_QUALIFIED,
     .required = true,
     .if_missing = MODEL_CAUSES(MODEL_AS(REQUIRED), MODEL_AS(INVALID))},
    FIELD_SELECTOR("namespaceSelector"),
    FIELD_LABEL_KEYS("matchLabelKeys"),
    FIELD_LABEL_KEYS("mismatchLabelKeys"),
};

static const struct model_schema_object schema_pod_term = {"PodAffinityTerm", pod_term,
                                                           MODEL_COUNT(pod_term), check_term};

static const struct model_schema_field pod_preference[] = {
    {.name = "weight", .type = MODEL_TYPE_INT, .min = 1, .max = 100, .required = true},
    {.name = "podAffinityTerm", MODEL_OBJECT(schema_pod_term), .required = true},
};

static const struct model_schema_object schema_pod_preference = {
    "WeightedPodAffinityTerm", pod_preference, MODEL_COUNT(pod_preference), NULL};

static const struct model_schema_field pod_affinity[] = {
    {.name = "requiredDuringSchedulingIgnoredDuringExecution",
     MODEL_OBJECT_LIST(schema_pod_term),
     .items_max = RULES_MAX},
    {.name = "preferredDuringSchedulingIgnoredDuringExecution",
     MODEL_OBJECT_LIST(schema_pod_preference),
     .items_max = RULES_MAX},
};

static const struct model_schema_object schema_pod_affinity = {"PodAffinity", pod_affinity,
                                                               MODEL_COUNT(pod_affinity), NULL};
static const struct model_schema_object schema_pod_anti_affinity = {
    "PodAntiAffinity", pod_affinity, MODEL_COUNT(pod_affinity), NULL};

static const struct model_schema_field affinity[] = {
    {.name = "nodeAffinity", MODEL_OBJECT(schema_node_affinity), .keep_explicit = true},
    {.name = "podAffinity", MODEL_OBJECT(schema_pod_affinity), .keep_explicit = true},
    {.name = "podAntiAffinity", MODEL_OBJECT(schema_pod_anti_affinity), .keep_explicit = true},
};

const struct model_schema_object model_schema_affinity = {"Affinity", affinity,
                                                          MODEL_COUNT(affinity), NULL};

/* --- spread --- */

static const char *const unsatisfiable[] = {"DoNotSchedule", "ScheduleAnyway", NULL};
static const char *const policies[] = {"Honor", "Ignore", NULL};

static void check_spread(struct model_checker *checker, json_t *object,
                         const struct model_path *path)
{
    const char *when = model_json_text(object, "whenUnsatisfiable");
    check_keys(checker, object, "matchLabelKeys", path);
    if (json_object_get(object, "minDomains") != NULL && when != NULL &&
        strcmp(when, "DoNotSchedule") != 0)
        model_check_report(checker, MODEL_PATH_KEY(path, "minDomains"), MODEL_REASON_INVALID,
                           "is allowed only when whenUnsatisfiable is DoNotSchedule");
}

static const struct model_schema_field spread[] = {
    {.name = "maxSkew", .type = MODEL_TYPE_INT, .min = 1, .max = INT32_MAX, .required = true},
    {.name = "topologyKey",
     .type = MODEL_TYPE_STRING,
     .format = MODEL_FORMAT_QUALIFIED,
     .required = true,
     .if_invalid = MODEL_TOLERATED},
    {.name = "whenUnsatisfiable",
     MODEL_ONE_OF(unsatisfiable),
     .required = true,
     .if_missing = MODEL_CAUSES(MODEL_AS(NOT_SUPPORTED))},
    FIELD_SELECTOR("labelSelector"),
    {.name = "minDomains", .type = MODEL_TYPE_INT, .min = 1, .max = INT32_MAX},
    {.name = "nodeAffinityPolicy", MODEL_ONE_OF(policies)},
    {.name = "nodeTaintsPolicy", MODEL_ONE_OF(policies)},
    FIELD_LABEL_KEYS("matchLabelKeys"),
};

const struct model_schema_object model_schema_spread = {"TopologySpreadConstraint", spread,
                                                        MODEL_COUNT(spread), check_spread};
