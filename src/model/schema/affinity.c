/* Cross-field validation of affinities and topology spread constraints. */
#include <string.h>

#include "base/json_text.h"
#include "base/text.h"
#include "model/decode/workload.h"
#include "src/model/encoding/json/json.h"
#include "src/model/schema/tables.h"
#include "src/model/validation/checker.h"
#include "src/model/validation/formats.h"

/* --- node affinity --- */

static bool is_integer(const char *text)
{
    int64_t number = 0;
    return model_number_parse(text, strlen(text), &number);
}

void model_check_node_selector_requirement(struct model_checker *checker, json_t *object,
                                           const struct model_path *path)
{
    const char *operator = model_json_text(object, "operator");
    const json_t *values = json_object_get(object, "values");
    const char *first = json_text(json_array_get(values, 0));
    if (operator == NULL || !model_check_has_no_errors(checker))
        return;
    bool compares = operator[0] == 'G' || operator[0] == 'L';
    bool exists = STRING_IS_ONE_OF(operator, "Exists", "DoesNotExist");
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

void model_check_node_selector(struct model_checker *checker, json_t *object,
                               const struct model_path *path)
{
    const json_t *terms = json_object_get(object, "nodeSelectorTerms");
    for (size_t i = 0; i < json_array_size(terms); i++)
        check_required_term(checker, json_array_get(terms, i),
                            MODEL_PATH_INDEX(MODEL_PATH_KEY(path, "nodeSelectorTerms"), i));
}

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

void model_check_pod_affinity_term(struct model_checker *checker, json_t *object,
                                   const struct model_path *path)
{
    check_keys(checker, object, "matchLabelKeys", path);
    check_keys(checker, object, "mismatchLabelKeys", path);
}

/* --- spread --- */

void model_check_topology_spread_constraint(struct model_checker *checker, json_t *object,
                                            const struct model_path *path)
{
    const char *when = model_json_text(object, "whenUnsatisfiable");
    check_keys(checker, object, "matchLabelKeys", path);
    if (json_object_get(object, "minDomains") != NULL && when != NULL &&
        !string_equal(when, "DoNotSchedule"))
        model_check_report(checker, MODEL_PATH_KEY(path, "minDomains"), MODEL_REASON_INVALID,
                           "is allowed only when whenUnsatisfiable is DoNotSchedule");
}
