#include "model/admission/policy.h"

#include <string.h>

#include "base/bytes.h"
#include "base/json/list.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "base/utf8.h"
#include "model/encoding/json_field.h"
#include "src/model/admission/policy_programs.h"
#include "src/model/encoding/json/json.h"

#define ANNOTATION_BYTES_MAX 10240 /* Kubernetes truncates a value to this size. */

const char *model_policy_match_rules(const json_t *resources,
                                     const struct model_admission_request *request)
{
    const char *match_policy = field_text(resources, "matchPolicy");
    const json_t *rules = json_object_get(resources, "resourceRules");
    /* An unknown name may be one that is not excluded. */
    struct model_admission_request unnamed = *request;
    unnamed.is_name_unknown = false;
    if (model_admission_match_rules(json_object_get(resources, "excludeResourceRules"),
                                    match_policy, &unnamed) != NULL)
        return NULL;
    return json_array_size(rules) == 0 ? request->api_version
                                       : model_admission_match_rules(rules, match_policy, request);
}

bool model_binding_has_action(const json_t *spec, const char *action)
{
    return json_list_has(json_object_get(spec, "validationActions"), action);
}

struct run {
    struct policy_programs policy;
    struct cel_budget budget;
    struct cel_evaluation *evaluation;
    struct model_policy_result result;
};

/* Takes ownership of `message`. Returns the failure as a borrowed reference. */
static json_t *add_failure(struct run *run, size_t index, const char *reason, json_t *message)
{
    json_t *failure =
        json_pack("{s:o*, s:s, s:I}", "message", message, "reason",
                  reason[0] != '\0' ? reason : "Invalid", "expressionIndex", (json_int_t)index);
    model_json_push(run->result.failures, failure);
    return failure;
}

/* Like `add_failure`, but returns NULL if the policy ignores errors. */
static json_t *add_error(struct run *run, size_t index, json_t *message)
{
    if (!string_equal(field_text(run->policy.spec, "failurePolicy"), "Ignore"))
        return add_failure(run, index, "", message);
    json_decref(message);
    return NULL;
}

static json_t *describe_error(const char *source, const struct error *error)
{
    return json_sprintf("expression '%s' resulted in error: %s", source, error->message);
}

static bool has_budget(const struct run *run)
{
    return run->budget.cost_left >= 0 && run->budget.steps_left >= 0;
}

static json_t *message_of(struct run *run, const json_t *validation, size_t index)
{
    const struct cel_program *program = run->policy.programs[POLICY_MESSAGES][index];
    struct bytes text = cel_trim(field_text(validation, "message"));
    buf_auto_t message = BUF_INIT;
    if (program != NULL)
        (void)cel_evaluate_message(run->evaluation, program, &message, &ERROR_INIT);
    if (message.size_bytes == 0 && text.size_bytes == 0) {
        buf_append_text(&message, "failed expression: ");
        text = cel_trim(field_text(validation, "expression"));
        buf_append_bytes(&message, text);
    } else if (message.size_bytes == 0) {
        buf_append_bytes(&message, text);
    }
    return json_string(buf_text(&message));
}

static void validate(struct run *run)
{
    const json_t *list = json_object_get(run->policy.spec, "validations");
    for (size_t i = 0; i < json_array_size(list) && has_budget(run); i++) {
        const json_t *validation = json_array_get(list, i);
        struct error error = ERROR_INIT;
        json_auto_t *value = NULL;
        if (cel_evaluate(run->evaluation, run->policy.programs[POLICY_VALIDATIONS][i], &value,
                         &error) < 0)
            (void)add_error(run, i, describe_error(field_text(validation, "expression"), &error));
        else if (!json_is_true(value))
            (void)add_failure(run, i, field_text(validation, "reason"),
                              message_of(run, validation, i));
    }
}

static void annotate(struct run *run)
{
    const json_t *list = json_object_get(run->policy.spec, "auditAnnotations");
    for (size_t i = 0; i < json_array_size(list) && has_budget(run); i++) {
        const json_t *item = json_array_get(list, i);
        struct error error = ERROR_INIT;
        json_auto_t *value = NULL;
        if (cel_evaluate(run->evaluation, run->policy.programs[POLICY_ANNOTATIONS][i], &value,
                         &error) < 0)
            json_object_set_new(
                add_error(run, i, describe_error(field_text(item, "valueExpression"), &error)),
                "denies", json_true());
        struct bytes text = cel_trim(json_text(value));
        if (text.size_bytes > ANNOTATION_BYTES_MAX)
            text.size_bytes = utf8_valid_bytes((struct bytes){text.data, ANNOTATION_BYTES_MAX});
        if (text.size_bytes > 0)
            json_object_set_new(run->result.annotations, field_text(item, "key"),
                                json_stringn((const char *)text.data, text.size_bytes));
    }
}

static void evaluate(struct run *run, const json_t *const *values)
{
    policy_programs_compile(&run->policy, &run->budget, NULL, MODEL_PATH_ROOT);
    if (run->policy.error.code != ERROR_NONE) {
        (void)add_error(run, 0, json_sprintf("compilation error: %s", run->policy.error.message));
        return;
    }
    run->evaluation = cel_evaluation_new(run->policy.variables, values, run->policy.variables_count,
                                         &run->budget);
    validate(run);
    annotate(run);
    cel_evaluation_free(run->evaluation);
    if (has_budget(run))
        return;
    json_array_clear(run->result.failures);
    (void)add_error(run, 0,
                    json_string("validation failed due to running out of cost budget, no further "
                                "validation rules will be run"));
}

struct model_policy_result model_policy_evaluate(const struct model_policy_input *input)
{
    struct run run = {.budget = CEL_REQUEST_BUDGET, .result = {json_array(), json_object()}};
    MEM_AUTO const json_t **values =
        MEM_NEW_ARRAY(const json_t *, POLICY_BASE_VARIABLES_COUNT +
                                          json_array_size(field_at(input->spec, "variables")));
    buf_auto_t message = BUF_INIT;
    policy_programs_init(&run.policy, input->spec, input->authorizer);
    model_admission_bind(input->request, input->object, input->old_object, values);
    values[POLICY_VARIABLE_PARAMS] = input->params;
    const enum model_match match = model_admission_match_conditions(
        json_object_get(input->spec, "matchConditions"), run.policy.variables, values,
        POLICY_BASE_VARIABLES_COUNT, &message);
    values[MODEL_VARIABLE_NAMESPACE] = input->namespace_object; /* Conditions do not see it. */
    if (match == MODEL_MATCH_ERROR)
        (void)add_error(&run, 0, json_string(buf_text(&message)));
    else if (match == MODEL_MATCH_YES)
        evaluate(&run, values);
    policy_programs_fini(&run.policy);
    return run.result;
}
