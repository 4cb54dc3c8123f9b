/* Compiles rules, and checks those of a CustomResourceDefinition. */
#include <stdckdint.h>
#include <stdio.h>
#include <string.h>

#include "base/json_foreach.h"
#include "base/memory.h"
#include "base/text.h"
#include "src/model/custom/rules.h"

#define REPORT(walk, path, reason, ...)                                                            \
    model_check_report((walk)->checker, (path), MODEL_REASON_##reason, __VA_ARGS__)
#define AT(path, keyword) MODEL_PATH_KEY((path), (keyword))

/* The fixed cost of each program, in addition to the steps that the compiler counts. This bounds
 * the number of programs. */
#define PROGRAM_STEPS 1000
/* Kubernetes' limits on the estimated cost of one rule, and of all rules of a version. */
#define RULE_COST_MAX   10000000
#define SCHEMA_COST_MAX 100000000

/* ---- One rule */

static struct cel_program *compile(struct rule *rule, const char *name, const char *type,
                                   struct cel_budget *budget)
{
    const bool is_message = string_equal(type, "string");
    struct cel_program *program = NULL;
    struct error error = ERROR_INIT;
    budget->steps_left -= PROGRAM_STEPS;
    if (cel_compile(schema_text(rule->spec, name), rule->variables, RULE_VARIABLES_COUNT, budget,
                    &program, &error) == 0 &&
        string_equal(cel_program_type(program), type))
        return program;
    rule->error = MEM_NEW(struct error);
    if (program != NULL)
        error_set(rule->error, ERROR_INVALID, "%s must evaluate to a %s",
                  is_message ? name : "cel expression", type);
    else
        error_set(rule->error, error.code, "%s%s", is_message ? "messageExpression " : "",
                  error.message);
    cel_program_free(program);
    return NULL;
}

struct rule *rule_new(const json_t *spec, const json_t *schema, bool is_root,
                      struct cel_budget *budget)
{
    struct rule *rule = MEM_NEW(struct rule);
    struct cel_variable variable = {
        .name = "self", .schema = schema, .type_name = "selfType", .is_resource = is_root};
    rule->spec = spec;
    rule->variables[RULE_SELF] = variable;
    variable.name = "oldSelf";
    variable.is_optional = schema_has(spec, "optionalOldSelf");
    rule->variables[RULE_OLD_SELF] = variable;
    rule->program = compile(rule, "rule", "bool", budget);
    if (rule->program != NULL && schema_text(spec, "messageExpression")[0] != '\0')
        rule->message = compile(rule, "messageExpression", "string", budget);
    return rule;
}

void rule_free(struct rule *rule)
{
    cel_program_free(rule->program);
    cel_program_free(rule->message);
    mem_free(rule->error);
    mem_free(rule);
}

/* Reads ".name" or "['name']". Returns the rest of the text, or NULL if it is malformed. */
static const char *read_selector(const char *text, struct buf *name)
{
    static const char letters[] = "abfnrtv'\\", meanings[] = "\a\b\f\n\r\t\v'\\";
    if (text[0] == '.') {
        buf_append(name, text + 1, strcspn(text + 1, ".[]"));
        return name->size_bytes > 0 ? text + 1 + name->size_bytes : NULL;
    }
    if (text[0] != '[' || text[1] != '\'')
        return NULL;
    for (text += 2; *text != '\0' && *text != '\''; text++) {
        const char *letter = *text == '\\' && text[1] != '\0' ? strchr(letters, text[1]) : NULL;
        if (*text == '\\' && letter == NULL)
            return NULL;
        buf_append_byte(name, (uint8_t)(letter != NULL ? meanings[letter - letters] : *text));
        text += letter != NULL;
    }
    return text[0] == '\'' && text[1] == ']' ? text + 2 : NULL;
}

bool rule_field_path(const json_t *schema, const char *text, struct buf *out)
{
    while (schema != NULL && text != NULL && *text != '\0') {
        buf_auto_t name = BUF_INIT;
        text = read_selector(text, &name);
        if (json_object_get(schema, "properties") != NULL) {
            buf_printf(out, "%s%s", out->size_bytes > 0 ? "." : "", buf_text(&name));
            schema = schema_property(schema, buf_text(&name));
        } else {
            buf_printf(out, "[%s]", buf_text(&name));
            schema = schema_member(schema, buf_text(&name));
        }
    }
    return schema != NULL && text != NULL;
}

bool rules_exist(const json_t *schema)
{
    if (!json_is_object(schema))
        return false;
    JSON_OBJECT_FOREACH (name, property, json_object_get(schema, "properties")) {
        if (rules_exist(property))
            return true;
    }
    return json_object_get(schema, X_VALIDATIONS) != NULL ||
           rules_exist(json_object_get(schema, "items")) ||
           rules_exist(json_object_get(schema, "additionalProperties"));
}

/* ---- The rules of a definition */

struct walk {
    struct model_checker *checker;
    struct cel_budget *budget;
    bool is_structural;
    double total_cost; /* Estimates can be close to UINT64_MAX. */
};

struct node {
    const json_t *schema;
    const struct model_path *path;
    bool is_root;
    /* The outermost list above whose items have no old version, or NULL. */
    const struct model_path *uncorrelatable;
    uint64_t count; /* How many values an object can have here, or CEL_COUNT_UNBOUNDED. */
};

static bool has_line_break(struct bytes text)
{
    return memchr(text.data, '\n', text.size_bytes) != NULL;
}

static void check_fields(struct walk *walk, const json_t *schema, const json_t *spec,
                         const struct model_path *path)
{
    const struct bytes rule = cel_trim(schema_text(spec, "rule"));
    const struct bytes message = cel_trim(schema_text(spec, "message"));
    const char *expression = schema_text(spec, "messageExpression");
    buf_auto_t field = BUF_INIT;
    if (rule.size_bytes == 0 && json_object_get(spec, "rule") != NULL)
        REPORT(walk, AT(path, "rule"), REQUIRED, "rule is not specified");
    else if (message.size_bytes == 0 && schema_text(spec, "message")[0] != '\0')
        REPORT(walk, AT(path, "message"), INVALID, "must be non-empty if specified");
    else if (has_line_break(message))
        REPORT(walk, AT(path, "message"), INVALID, "must not contain line breaks");
    else if (has_line_break(rule) && message.size_bytes == 0)
        REPORT(walk, AT(path, "message"), REQUIRED,
               "message must be specified if rule contains line breaks");
    if (expression[0] != '\0' && cel_trim(expression).size_bytes == 0)
        REPORT(walk, AT(path, "messageExpression"), REQUIRED,
               "messageExpression must be non-empty if specified");
    if (strchr(schema_text(spec, "fieldPath"), '\n') != NULL ||
        !rule_field_path(schema, schema_text(spec, "fieldPath"), &field))
        REPORT(walk, AT(path, "fieldPath"), INVALID, "must be a valid path");
}

static void check_cost(struct walk *walk, const char *what, double cost, double cost_max,
                       const struct model_path *path)
{
    char factor[32] = "more than 100";
    if (cost <= cost_max)
        return;
    if (cost <= 100 * cost_max)
        TEXT_FORMAT(factor, "%.*f", cost < 1.5 * cost_max ? 6 : 1, cost / cost_max);
    REPORT(walk, path, FORBIDDEN,
           "Forbidden: %s exceeds budget by factor of %sx (try simplifying the rule, or adding "
           "maxItems, "
           "maxProperties, and maxLength where arrays, maps, and strings are declared)",
           what, factor);
}

static void check_estimate(struct walk *walk, const struct rule *rule,
                           const struct cel_program *program, uint64_t count,
                           const struct model_path *path)
{
    if (program == NULL)
        return;
    const uint64_t cost =
        cel_estimate_cost(program, &rule->variables[RULE_SELF], count, walk->budget);
    walk->total_cost += (double)cost;
    check_cost(
        walk, program == rule->program ? "estimated rule cost" : "estimated messageExpression cost",
        (double)cost, RULE_COST_MAX, path);
}

static void check_programs(struct walk *walk, const struct node *node, const json_t *spec,
                           const struct model_path *path)
{
    struct rule *rule = rule_new(spec, node->schema, node->is_root, walk->budget);
    const bool is_transition =
        rule->program != NULL && cel_program_uses(rule->program, RULE_OLD_SELF);
    check_estimate(walk, rule, rule->program, node->count, AT(path, "rule"));
    check_estimate(walk, rule, rule->message, 1, AT(path, "messageExpression"));
    if (rule->error != NULL)
        model_check_report_lines(walk->checker,
                                 AT(path, rule->program == NULL ? "rule" : "messageExpression"),
                                 MODEL_REASON_INVALID, "%s", rule->error->message);
    if (is_transition && node->uncorrelatable != NULL) {
        buf_auto_t list = BUF_INIT;
        model_path_format(node->uncorrelatable, &list);
        REPORT(walk, AT(path, "rule"), INVALID,
               "oldSelf cannot be used on the uncorrelatable portion of the schema within %s",
               buf_text(&list));
    }
    if (!is_transition && json_object_get(spec, "optionalOldSelf") != NULL)
        REPORT(walk, AT(path, "optionalOldSelf"), INVALID,
               "may not be set if oldSelf is not used in rule");
    rule_free(rule);
}

/* Returns false for a value without a type, and for a collection of such values. */
static bool has_type(const json_t *schema)
{
    const json_t *others = json_object_get(schema, "additionalProperties");
    if (string_equal(schema_text(schema, "type"), "array"))
        return has_type(json_object_get(schema, "items"));
    if (json_is_object(others))
        return has_type(others);
    return schema_text(schema, "type")[0] != '\0' || schema_has(schema, X_INT_OR_STRING);
}

static void check_own_rules(struct walk *walk, const struct node *node)
{
    const json_t *specs = json_object_get(node->schema, X_VALIDATIONS);
    const struct model_path *path = AT(node->path, X_VALIDATIONS);
    const size_t errors_before = walk->checker->errors_count;
    for (size_t i = 0; i < json_array_size(specs); i++)
        check_fields(walk, node->schema, json_array_get(specs, i), MODEL_PATH_INDEX(path, i));
    if (specs == NULL || !walk->is_structural || walk->checker->errors_count > errors_before)
        return;
    if (!has_type(node->schema)) {
        REPORT(walk, path, INVALID, "rules cannot apply to values without a type");
        return;
    }
    for (size_t i = 0; i < json_array_size(specs) && walk->budget->steps_left >= 0; i++)
        check_programs(walk, node, json_array_get(specs, i), MODEL_PATH_INDEX(path, i));
}

/* Returns how many values an object can have directly inside those of `node`. */
static uint64_t count_inside(const struct node *node)
{
    const bool is_list = json_object_get(node->schema, "items") != NULL;
    const json_t *max = json_object_get(node->schema, is_list ? "maxItems" : "maxProperties");
    const json_int_t limit = json_integer_value(max);
    uint64_t count = 0;
    if (!is_list && json_object_get(node->schema, "additionalProperties") == NULL)
        return node->count;
    if (max == NULL || node->count == CEL_COUNT_UNBOUNDED)
        return CEL_COUNT_UNBOUNDED;
    return ckd_mul(&count, node->count, limit > 0 ? limit : 0) ? CEL_COUNT_UNBOUNDED - 1 : count;
}

static void check_node(struct walk *walk, const struct node *node)
{
    const json_t *schema = node->schema;
    if (!json_is_object(schema))
        return;
    check_own_rules(walk, node);
    struct node inner = {json_object_get(schema, "additionalProperties"),
                         AT(node->path, "additionalProperties"), false, node->uncorrelatable,
                         count_inside(node)};
    check_node(walk, &inner);
    JSON_OBJECT_FOREACH (name, property, json_object_get(schema, "properties")) {
        inner.schema = property;
        inner.path = MODEL_PATH_MAP_KEY(AT(node->path, "properties"), name);
        check_node(walk, &inner);
    }
    inner.schema = json_object_get(schema, "items");
    inner.path = AT(node->path, "items");
    if (inner.uncorrelatable == NULL && !string_equal(schema_text(schema, X_LIST_TYPE), "map"))
        inner.uncorrelatable = node->path;
    check_node(walk, &inner);
}

void rules_check(struct model_checker *checker, const json_t *schema, bool is_structural,
                 const struct model_path *path, struct cel_budget *budget)
{
    struct walk walk = {checker, budget, is_structural, 0};
    check_node(&walk, &(struct node){schema, path, true, NULL, 1});
    check_cost(&walk, X_VALIDATIONS " estimated rule cost total for entire OpenAPIv3 schema",
               walk.total_cost, SCHEMA_COST_MAX, path);
    if (budget->steps_left < 0)
        REPORT(&walk, path, FORBIDDEN, "has too many rules, or rules that are too complex");
}
