#include "src/model/kinds/batch/success_policy.h"

#include <string.h>

#include "base/text.h"
#include "model/object/job.h"

/* ---- Rules that involve the rest of the Job */

static void check_success_rule(struct model_checker *checker, const json_t *rule,
                               int64_t completions, const struct model_path *path)
{
    const char *indexes = model_json_text(rule, "succeededIndexes");
    const int64_t count = field_number(rule, "succeededCount", -1);
    const int64_t listed_count =
        indexes != NULL ? model_job_count_indexes(indexes, completions, NULL) : INT64_MAX;
    if (indexes == NULL && count < 0)
        model_check_report(checker, path, MODEL_REASON_REQUIRED,
                           "must have succeededCount or succeededIndexes");
    if (listed_count < 0)
        model_check_report(checker, MODEL_PATH_KEY(path, "succeededIndexes"), MODEL_REASON_INVALID,
                           "must list indexes below completions in ascending order, such as 0,2-4");
    if (count > completions)
        model_check_report(checker, MODEL_PATH_KEY(path, "succeededCount"), MODEL_REASON_INVALID,
                           "must not exceed completions");
    if (count > 0 && count > listed_count)
        model_check_report(checker, MODEL_PATH_KEY(path, "succeededCount"), MODEL_REASON_INVALID,
                           "must not exceed the number of indexes in succeededIndexes");
}

void model_check_success_policy(struct model_checker *checker, const json_t *spec,
                                const struct model_path *path)
{
    const json_t *rules = field_at(spec, "successPolicy.rules");
    const struct model_path *at = MODEL_PATH_KEY(path, "successPolicy");
    if (rules != NULL && !string_equal(field_text(spec, "completionMode"), "Indexed")) {
        model_check_report(checker, at, MODEL_REASON_INVALID,
                           "is allowed only when completionMode is Indexed");
        return;
    }
    for (size_t i = 0; i < json_array_size(rules); i++)
        check_success_rule(checker, json_array_get(rules, i), field_number(spec, "completions", 1),
                           MODEL_PATH_INDEX(MODEL_PATH_KEY(at, "rules"), i));
}
