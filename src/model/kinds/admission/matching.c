#include "src/model/kinds/admission/matching.h"

#include <string.h>

#include "base/json/list.h"
#include "base/json_text.h"
#include "base/text.h"

/* ---- Rules */

static void check_alone(struct model_checker *checker, const json_t *rule, const char *field,
                        const char *wildcard, const struct model_path *path)
{
    const json_t *list = json_object_get(rule, field);
    if (json_array_size(list) > 1 && json_list_has(list, wildcard))
        model_check_report(checker, MODEL_PATH_KEY(path, field), MODEL_REASON_INVALID,
                           "if '%s' is present, must not specify other values", wildcard);
}

static void check_not_empty(struct model_checker *checker, const json_t *rule, const char *field,
                            const struct model_path *path)
{
    const json_t *list = json_object_get(rule, field);
    for (size_t i = 0; i < json_array_size(list); i++)
        if (json_string_length(json_array_get(list, i)) == 0)
            model_check_report(checker, MODEL_PATH_INDEX(MODEL_PATH_KEY(path, field), i),
                               MODEL_REASON_REQUIRED, "must not be empty");
}

/* Reports `item` if `wildcard`, which this function releases, is among the items seen so far. */
static void check_uncovered(struct model_checker *checker, const json_t *seen, json_t *wildcard,
                            const char *item, const struct model_path *path)
{
    if (json_object_get(seen, json_text(wildcard)) != NULL)
        model_check_report(checker, path, MODEL_REASON_INVALID,
                           "if '%s' is present, must not specify %s", json_text(wildcard), item);
    json_decref(wildcard);
}

/* As in Kubernetes, an overlap is found only if the wildcard comes first. */
static void check_resources(struct model_checker *checker, const json_t *list,
                            const struct model_path *path)
{
    json_auto_t *seen = model_json_require(json_object());
    const char *last_plain = "*";
    for (size_t i = 0; i < json_array_size(list); i++) {
        const char *item = json_text(json_array_get(list, i)), *slash = strchr(item, '/');
        if (slash == NULL) {
            last_plain = item[0] != '\0' ? item : last_plain;
            continue;
        }
        check_uncovered(checker, seen, json_sprintf("%.*s/*", (int)(slash - item), item), item,
                        MODEL_PATH_INDEX(path, i));
        check_uncovered(checker, seen, json_sprintf("*%s", slash), item, MODEL_PATH_INDEX(path, i));
        model_json_put(seen, item, json_true());
    }
    if (json_list_has(list, "*") && !string_equal(last_plain, "*"))
        model_check_report(
            checker, path, MODEL_REASON_INVALID,
            "if '*' is present, must not specify other resources without subresources");
}

void model_check_rule(struct model_checker *checker, json_t *rule, const struct model_path *path)
{
    check_alone(checker, rule, "operations", "*", path);
    check_alone(checker, rule, "apiGroups", "*", path);
    check_alone(checker, rule, "apiVersions", "*", path);
    check_alone(checker, rule, "resources", "*/*", path);
    check_not_empty(checker, rule, "apiVersions", path);
    check_not_empty(checker, rule, "resources", path);
    check_resources(checker, json_object_get(rule, "resources"), MODEL_PATH_KEY(path, "resources"));
}

/* ---- Match conditions */

void model_check_unique_names(struct model_checker *checker, const json_t *list,
                              const struct model_path *path)
{
    for (size_t i = 0; i < json_array_size(list); i++) {
        const char *name = field_text(json_array_get(list, i), "name");
        if (field_find(list, "name", name) != json_array_get(list, i))
            model_check_report(checker, MODEL_PATH_KEY(MODEL_PATH_INDEX(path, i), "name"),
                               MODEL_REASON_DUPLICATE, "'%s' is used more than once", name);
    }
}

void model_check_match_conditions(struct model_checker *checker, const json_t *list,
                                  const struct model_path *path,
                                  const struct cel_variable *variables, size_t variables_count,
                                  struct cel_budget *budget)
{
    model_check_unique_names(checker, list, path);
    for (size_t i = 0; i < json_array_size(list) && budget->steps_left >= 0; i++) {
        const struct model_path *at = MODEL_PATH_KEY(MODEL_PATH_INDEX(path, i), "expression");
        const char *source = field_text(json_array_get(list, i), "expression");
        struct error error = ERROR_INIT;
        struct cel_program *program = NULL;
        source += strspn(source, " \t\r\n");
        if (source[0] == '\0')
            model_check_report(checker, at, MODEL_REASON_REQUIRED, "must not be empty");
        else if (cel_compile(source, variables, variables_count, budget, &program, &error) < 0)
            model_check_report_lines(checker, at, MODEL_REASON_INVALID, "%s", error.message);
        else if (!string_equal(cel_program_type(program), "bool"))
            model_check_report(checker, at, MODEL_REASON_INVALID,
                               "must evaluate to bool but got %s", cel_program_type(program));
        cel_program_free(program);
    }
}
