/* Evaluates rules. The walk follows the object, so it compiles only the rules that apply. */
#include <stdarg.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/json_foreach.h"
#include "base/text.h"
#include "src/model/cel/value.h"
#include "src/model/custom/rules.h"

/* The work of visiting a value, and of setting up an evaluation. */
#define VISIT_STEPS      16
#define EVALUATION_STEPS 64

struct walk {
    struct model_checker *checker;
    struct cel_budget *budget;
    bool ratchets;
    bool is_stopped; /* A limit was reached and reported. */
    struct rule *rules;
    json_t *addresses; /* Maps the address of a rule's JSON to that of its `struct rule`. */
};

struct subject {
    const json_t *schema;
    json_t *value;
    const json_t *old;
    const struct model_path *path;
    const struct subject *parent;
};

static bool is_map_list(const json_t *schema)
{
    return string_equal(schema_text(schema, X_LIST_TYPE), "map");
}

/* ---- Ratcheting */

/* As in Kubernetes, the order of a map list does not matter, and a field without a schema always
 * counts as changed. */
static bool is_unchanged(const json_t *schema, json_t *value, const json_t *old,
                         int64_t *steps_left)
{
    *steps_left -= VISIT_STEPS + (int64_t)json_string_length(value) / 64;
    if (schema == NULL || old == NULL || *steps_left < 0 ||
        json_typeof(value) != json_typeof(old) ||
        json_object_size(value) != json_object_size(old) ||
        json_array_size(value) != json_array_size(old))
        return false;
    JSON_OBJECT_FOREACH (name, member, value) {
        if (!is_unchanged(schema_member(schema, name), member, json_object_get(old, name),
                          steps_left))
            return false;
    }
    if (!is_map_list(schema)) {
        *steps_left -= json_is_array(value) ? (int64_t)json_dumpb(value, NULL, 0, 0) : 0;
        return json_is_object(value) || json_equal(value, old);
    }
    json_auto_t *index = structural_index_items(schema, old, steps_left);
    bool is_same = true;
    for (size_t i = 0; i < json_array_size(value) && is_same; i++) {
        json_t *item = json_array_get(value, i);
        is_same = is_unchanged(json_object_get(schema, "items"), item,
                               structural_find_item(schema, index, item, steps_left), steps_left);
    }
    return is_same;
}

/* A value without an old version, such as an item of an atomic list, shares the fate of the
 * nearest value above that has one. */
static bool is_ratcheted(struct walk *walk, const struct subject *subject)
{
    while (subject != NULL && subject->old == NULL)
        subject = subject->parent;
    return walk->ratchets && subject != NULL && subject->parent != NULL &&
           is_unchanged(subject->schema, subject->value, subject->old, &walk->budget->steps_left);
}

/* ---- Errors */

/* Kubernetes calls the root "<nil>". */
static const struct model_path *shown_path(const struct model_path *path,
                                           const struct model_path *root)
{
    return path->parent != NULL ? path : root;
}
#define SHOWN(path) shown_path((path), MODEL_PATH_KEY(MODEL_PATH_ROOT, "<nil>"))

__attribute__((format(printf, 3, 4))) static void
report(struct walk *walk, const struct subject *subject, const char *format, ...)
{
    buf_auto_t text = BUF_INIT;
    va_list arguments;
    va_start(arguments, format);
    buf_vprintf(&text, format, arguments);
    va_end(arguments);
    model_check_report(walk->checker, SHOWN(subject->path), MODEL_REASON_INVALID,
                       "Invalid value: \"%s\": %s", schema_text(subject->schema, "type"),
                       buf_text(&text));
}

static void stop(struct walk *walk, const struct subject *subject)
{
    report(walk, subject,
           "validation failed due to running out of cost budget, no further validation rules will "
           "be run");
    walk->is_stopped = true;
}

static struct bytes name_of(struct walk *walk, const struct rule *rule)
{
    walk->budget->steps_left -=
        (int64_t)(json_string_length(json_object_get(rule->spec, "message")) +
                  json_string_length(json_object_get(rule->spec, "rule")));
    const struct bytes message = cel_trim(schema_text(rule->spec, "message"));
    return message.size_bytes > 0 ? message : cel_trim(schema_text(rule->spec, "rule"));
}

static void report_error(struct walk *walk, const struct subject *subject, const struct rule *rule,
                         const struct error *error)
{
    const struct bytes name = name_of(walk, rule);
    if (walk->budget->cost_left < 0) {
        stop(walk, subject);
        return;
    }
    walk->is_stopped = error->code == ERROR_LIMIT;
    if (walk->is_stopped || string_has_prefix(error->message, CEL_NO_OVERLOAD))
        report(walk, subject, "'%s': %s for rule: %.*s", error->message,
               walk->is_stopped
                   ? "no further validation rules will be run due to call cost exceeds limit"
                   : "call arguments did not match a supported operator, function or macro "
                     "signature",
               BYTES_ARGS(name));
    else
        report(walk, subject, "%s evaluating rule: %.*s", error->message, BYTES_ARGS(name));
}

/* Appends what Kubernetes puts before the message, and returns the rule's reason. */
static enum model_reason append_reason(const struct subject *subject, const struct rule *rule,
                                       struct buf *text)
{
    static const struct {
        enum model_reason reason;
        const char *text;
        bool shows_value;
    } reasons[] = {{MODEL_REASON_FORBIDDEN, "Forbidden", false},
                   {MODEL_REASON_REQUIRED, "Required value", false},
                   {MODEL_REASON_DUPLICATE, "Duplicate value", true},
                   {MODEL_REASON_INVALID, "Invalid value", true}};
    size_t i = 0;
    while (i + 1 < ARRAY_LENGTH(reasons) &&
           !string_equal(schema_text(rule->spec, "reason"), model_reason_name(reasons[i].reason)))
        i++;
    buf_append_text(text, reasons[i].text);
    if (reasons[i].shows_value)
        buf_printf(text, ": \"%s\"", schema_text(subject->schema, "type"));
    return reasons[i].reason;
}

static void report_violation(struct walk *walk, const struct subject *subject,
                             const struct rule *rule, struct cel_evaluation *evaluation)
{
    const struct bytes name = name_of(walk, rule);
    struct buf text = BUF_INIT, field = BUF_INIT, message = BUF_INIT;
    struct error error = ERROR_INIT;
    if (rule->message != NULL &&
        cel_evaluate_message(evaluation, rule->message, &message, &error) < 0 &&
        error.code == ERROR_LIMIT) {
        report(walk, subject,
               "no further validation rules will be run due to call cost exceeds limit for "
               "messageExpression: \"%s\"",
               schema_text(rule->spec, "messageExpression"));
        walk->is_stopped = true;
        return;
    }
    if (message.size_bytes == 0)
        buf_printf(
            &message, "%s%.*s",
            schema_text(rule->spec, "message")[0] != '\0' ? "" : "failed rule: ", BYTES_ARGS(name));
    const enum model_reason reason = append_reason(subject, rule, &text);
    if (reason != MODEL_REASON_DUPLICATE)
        buf_printf(&text, ": %s", buf_text(&message));
    (void)rule_field_path(subject->schema, schema_text(rule->spec, "fieldPath"), &field);
    const struct model_path *path = field.size_bytes > 0
                                        ? MODEL_PATH_KEY(subject->path, buf_text(&field))
                                        : SHOWN(subject->path);
    walk->budget->steps_left -=
        (int64_t)(text.size_bytes + field.size_bytes) + (int64_t)json_string_length(subject->value);
    if (!cel_program_uses(rule->program, RULE_OLD_SELF) && is_ratcheted(walk, subject))
        model_check_warn(walk->checker, path, "%s", buf_text(&text));
    else
        model_check_report(walk->checker, path, reason, "%s", buf_text(&text));
    buf_fini(&message);
    buf_fini(&field);
    buf_fini(&text);
}

/* ---- The walk */

static const struct rule *compiled(struct walk *walk, const struct subject *subject,
                                   const json_t *spec)
{
    const json_t *address = json_object_getn(walk->addresses, (const char *)&spec, sizeof(void *));
    if (address != NULL)
        return (const struct rule *)(uintptr_t)json_integer_value(address);
    struct rule *rule =
        rule_new(spec, subject->schema, subject->path->parent == NULL, walk->budget);
    rule->next = walk->rules;
    walk->rules = rule;
    json_object_setn_new_nocheck(walk->addresses, (const char *)&spec, sizeof(void *),
                                 json_integer((json_int_t)(uintptr_t)rule));
    return rule;
}

static void evaluate(struct walk *walk, const struct subject *subject, const struct rule *rule)
{
    const json_t *values[] = {subject->value, json_is_null(subject->old) ? NULL : subject->old};
    struct error error = ERROR_INIT;
    json_auto_t *result = NULL;
    if (rule->program == NULL) {
        report(walk, subject, "rule compile error: %s", rule->error->message);
        return;
    }
    if (values[RULE_OLD_SELF] == NULL && cel_program_uses(rule->program, RULE_OLD_SELF) &&
        !rule->variables[RULE_OLD_SELF].is_optional)
        return;
    struct cel_evaluation *evaluation =
        cel_evaluation_new(rule->variables, values, RULE_VARIABLES_COUNT, walk->budget);
    if (cel_evaluate(evaluation, rule->program, &result, &error) < 0)
        report_error(walk, subject, rule, &error);
    else if (!json_is_true(result))
        report_violation(walk, subject, rule, evaluation);
    cel_evaluation_free(evaluation);
}

/* Returns false once the walk must end. No rule is skipped without an error. */
static bool spend(struct walk *walk, const struct subject *subject, int64_t steps)
{
    if (!walk->is_stopped && (walk->budget->steps_left -= steps) < 0)
        stop(walk, subject);
    return !walk->is_stopped;
}

static void visit(struct walk *walk, const struct subject *subject);

static void visit_items(struct walk *walk, const struct subject *subject)
{
    int64_t *steps_left = &walk->budget->steps_left;
    const json_t *schema = subject->schema;
    json_auto_t *index =
        structural_index_items(schema, is_map_list(schema) ? subject->old : NULL, steps_left);
    for (size_t i = 0; i < json_array_size(subject->value) && !walk->is_stopped; i++) {
        json_t *item = json_array_get(subject->value, i);
        visit(walk, &(struct subject){json_object_get(schema, "items"), item,
                                      structural_find_item(schema, index, item, steps_left),
                                      MODEL_PATH_INDEX(subject->path, i), subject});
    }
}

static void visit(struct walk *walk, const struct subject *subject)
{
    const json_t *specs = json_object_get(subject->schema, X_VALIDATIONS);
    if (subject->schema == NULL || json_is_null(subject->value) ||
        !spend(walk, subject, VISIT_STEPS))
        return;
    for (size_t i = 0; i < json_array_size(specs) && spend(walk, subject, EVALUATION_STEPS); i++)
        evaluate(walk, subject, compiled(walk, subject, json_array_get(specs, i)));
    if (json_is_array(subject->value))
        visit_items(walk, subject);
    JSON_OBJECT_FOREACH (name, member, subject->value) {
        const struct model_path path = {.parent = subject->path,
                                        .key = name,
                                        .map_key = schema_property(subject->schema, name) == NULL};
        visit(walk, &(struct subject){schema_member(subject->schema, name), member,
                                      json_object_get(subject->old, name), &path, subject});
    }
}

static void walk_fini(struct walk *walk)
{
    for (struct rule *rule = walk->rules, *next = NULL; rule != NULL; rule = next) {
        next = rule->next;
        rule_free(rule);
    }
    json_decref(walk->addresses);
}

/* Returns true after an error that could make a rule fail in a confusing way, or take too long. */
static bool is_blocked(const struct model_issues *issues)
{
    for (size_t i = 0; i < issues->count; i++) {
        const enum model_reason reason = issues->items[i].reason;
        if (!issues->items[i].warning &&
            (reason == MODEL_REASON_REQUIRED || reason == MODEL_REASON_TYPE_INVALID ||
             reason == MODEL_REASON_NOT_SUPPORTED || reason == MODEL_REASON_TOO_LONG ||
             reason == MODEL_REASON_TOO_MANY || reason == MODEL_REASON_DOCUMENT))
            return true;
    }
    return false;
}

void rules_validate(struct model_checker *checker, const json_t *schema, json_t *object,
                    const json_t *old)
{
    struct cel_budget budget = CEL_REQUEST_BUDGET;
    if (is_blocked(checker->issues)) {
        model_check_report(checker, SHOWN(MODEL_PATH_ROOT), MODEL_REASON_INVALID,
                           "Invalid value: null: some validation rules were not checked because "
                           "the object was invalid; correct the existing errors to complete "
                           "validation");
        return;
    }
    struct walk walk = {
        .checker = checker, .budget = &budget, .ratchets = true, .addresses = json_object()};
    visit(&walk, &(struct subject){schema, object, old, MODEL_PATH_ROOT, NULL});
    walk_fini(&walk);
}

void rules_validate_default(struct model_checker *checker, const json_t *schema, json_t *value,
                            const struct model_path *path, struct cel_budget *budget)
{
    const size_t errors_before = checker->errors_count;
    struct walk walk = {.checker = checker, .budget = budget, .addresses = json_object()};
    visit(&walk, &(struct subject){schema, value, value, path, NULL});
    if (checker->errors_count == errors_before)
        visit(&walk, &(struct subject){schema, value, NULL, path, NULL});
    walk_fini(&walk);
}
