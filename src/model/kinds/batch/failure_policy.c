#include "src/model/kinds/batch/failure_policy.h"

#include <string.h>

#include "base/text.h"

/* ---- Decoding */

/* ---- Schema */

void model_check_pod_failure_policy_rule(struct model_checker *checker, json_t *object,
                                         const struct model_path *path)
{
    bool by_code = json_object_get(object, "onExitCodes") != NULL;
    bool by_condition = json_object_get(object, "onPodConditions") != NULL;
    if (by_code == by_condition)
        model_check_report(checker, path, MODEL_REASON_INVALID,
                           "must have either onExitCodes or onPodConditions");
}

void model_check_pod_failure_policy_on_exit_codes_requirement(struct model_checker *checker,
                                                              json_t *object,
                                                              const struct model_path *path)
{
    const bool is_in = string_equal(field_text(object, "operator"), "In");
    const json_t *values = json_object_get(object, "values");
    const struct model_path *list = MODEL_PATH_KEY(path, "values");
    json_int_t previous = INT64_MIN;
    for (size_t i = 0; i < json_array_size(values); i++) {
        const json_int_t code = json_integer_value(json_array_get(values, i));
        if (code == 0 && is_in)
            model_check_report(checker, MODEL_PATH_INDEX(list, i), MODEL_REASON_INVALID,
                               "must not be 0, which means success");
        if (code == previous)
            model_check_ratcheted(checker, MODEL_PATH_INDEX(list, i), MODEL_REASON_DUPLICATE,
                                  "must not be repeated");
        else if (code < previous)
            model_check_ratcheted(checker, list, MODEL_REASON_INVALID,
                                  "must be in ascending order");
        previous = code;
    }
}

/* ---- Rules that involve the rest of the Job */

static void check_rule_in_job(struct model_checker *checker, const json_t *spec, const json_t *rule,
                              const struct model_path *path)
{
    const char *container = field_text(rule, "onExitCodes.containerName");
    if (container[0] != '\0' &&
        field_find(field_at(spec, "template.spec.containers"), "name", container) == NULL &&
        field_find(field_at(spec, "template.spec.initContainers"), "name", container) == NULL)
        model_check_ratcheted(checker, MODEL_PATH_KEY(path, "onExitCodes.containerName"),
                              MODEL_REASON_INVALID, "the template has no container named '%s'",
                              container);
    if (string_equal(field_text(rule, "action"), "FailIndex") &&
        json_object_get(spec, "backoffLimitPerIndex") == NULL)
        model_check_ratcheted(checker, MODEL_PATH_KEY(path, "action"), MODEL_REASON_INVALID,
                              "FailIndex requires backoffLimitPerIndex");
}

void model_check_failure_policy(struct model_checker *checker, const json_t *spec,
                                const struct model_path *path)
{
    const json_t *policy = json_object_get(spec, "podFailurePolicy");
    const json_t *rules = json_object_get(policy, "rules");
    const struct model_path *at = MODEL_PATH_KEY(path, "podFailurePolicy");
    if (policy == NULL)
        return;
    if (!string_equal(field_text(spec, "template.spec.restartPolicy"), "Never"))
        model_check_report_as(checker,
                              MODEL_CAUSES(MODEL_AT("template.spec.restartPolicy", INVALID,
                                                    "must be Never with a podFailurePolicy")),
                              at, MODEL_REASON_INVALID, "requires restartPolicy: Never");
    if (string_equal(field_text(spec, "podReplacementPolicy"), "TerminatingOrFailed"))
        model_check_ratcheted(checker, MODEL_PATH_KEY(path, "podReplacementPolicy"),
                              MODEL_REASON_NOT_SUPPORTED, "must be Failed with a podFailurePolicy");
    for (size_t i = 0; i < json_array_size(rules); i++)
        check_rule_in_job(checker, spec, json_array_get(rules, i),
                          MODEL_PATH_INDEX(MODEL_PATH_KEY(at, "rules"), i));
}
