/* Evaluates a checked tree. An error is a value, which && and || can discard. */
#include "base/bytes.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "base/utf8.h"
#include "src/model/cel/syntax.h"

/* Variables that are defined by programs nest deeper than one tree. */
#define EVALUATION_DEPTH_MAX (2 * CEL_DEPTH_MAX)
#define MESSAGE_BYTES_MAX    5120 /* As in Kubernetes. */

static struct cel_value run_uncharged(struct cel_evaluation *evaluation,
                                      const struct cel_node *node);

/* ---- Variables and selections */

static struct cel_value run_program(struct cel_evaluation *evaluation,
                                    const struct cel_program *program)
{
    struct cel_meter *meter = evaluation->meter;
    struct cel_value *outer_locals = evaluation->locals;
    const uint64_t outer_cost = meter->cost;
    evaluation->locals = cel_allocate(meter, program->locals_count * sizeof(struct cel_value));
    meter->cost = 0;
    const struct cel_value result = cel_run(evaluation, program->root);
    evaluation->locals = outer_locals;
    meter->cost = outer_cost;
    return result;
}

static struct cel_value run_variable(struct cel_evaluation *evaluation, size_t index)
{
    struct cel_meter *meter = evaluation->meter;
    const struct cel_variable *variable = &evaluation->variables[index];
    const json_t *json = evaluation->values[index];
    if (evaluation->bound[index] != NULL)
        return *evaluation->bound[index];
    struct cel_value *value = CEL_NEW(meter, struct cel_value);
    *value = variable->definition != NULL      ? run_program(evaluation, variable->definition)
             : variable->role != CEL_ROLE_DATA ? cel_bind_authorizer(meter, variable, json)
                                               : cel_from_json(meter, json, variable->schema);
    if (variable->definition != NULL && value->kind == CEL_ERROR)
        *value =
            cel_printf(meter, CEL_ERROR, "composited variable \"%s\" fails to evaluate: %.*s",
                       variable->name + strcspn(variable->name, ".") + 1, CEL_TEXT(value->text));
    if (variable->is_optional)
        *value = json != NULL ? cel_some(meter, *value) : CEL_NONE;
    if (meter->halt == NULL)
        evaluation->bound[index] = value;
    return *value;
}

/* Returns the position that `key` names in a list, or an error. */
static struct cel_value position_of(struct cel_meter *meter, const struct cel_value *list,
                                    const struct cel_value *key)
{
    struct buf message = CEL_BUF;
    if (key->kind == CEL_INT)
        return *key;
    if (key->kind != CEL_UINT && key->kind != CEL_DOUBLE)
        return cel_printf(meter, CEL_ERROR, "unsupported index type '%s' in list",
                          cel_kind_name(key->kind));
    const bool is_whole = key->kind == CEL_UINT
                              ? key->natural <= INT64_MAX
                              : key->real > (double)INT64_MIN && key->real < 0x1p63 &&
                                    (double)(int64_t)key->real == key->real;
    /* In Kubernetes, a list of a custom object accepts only an int. */
    if (is_whole && list->collection.schema == NULL)
        return key->kind == CEL_UINT ? CEL_INT_OF(key->natural) : CEL_INT_OF(key->real);
    (void)cel_spend(meter, CEL_DOUBLE_STEPS);
    buf_append_text(&message, is_whole ? "unsupported index: " : "unsupported index value ");
    (void)cel_append_scalar(key, &message);
    buf_append_text(&message, is_whole ? "" : " in list");
    return cel_take_text(meter, CEL_ERROR, &message);
}

/* Returns false if `from` has no such entry. */
static bool look_up(struct cel_meter *meter, const struct cel_value *from, struct cel_value key,
                    struct cel_value *ret_value)
{
    if (from->kind == CEL_LIST) {
        *ret_value = key = position_of(meter, from, &key);
        if (key.kind == CEL_INT && key.natural >= from->collection.count)
            return false;
        if (key.kind == CEL_INT)
            *ret_value = cel_list_get(meter, from, key.natural);
        return true;
    }
    if (from->kind != CEL_OBJECT || key.kind != CEL_STRING)
        return from->kind == CEL_MAP && cel_map_find(meter, from, &key, ret_value);
    key.text = cel_unescape(meter, key.text);
    /* In Kubernetes, a field that is null is absent. */
    return cel_map_find(meter, from, &key, ret_value) && ret_value->kind != CEL_NULL;
}

static struct cel_value missing(struct cel_meter *meter, const struct cel_value *from,
                                const struct cel_value *key)
{
    struct buf message = CEL_BUF;
    (void)cel_spend(meter, key->kind == CEL_DOUBLE ? CEL_DOUBLE_STEPS : 16);
    buf_append_text(&message, from->kind == CEL_LIST ? "index out of bounds: " : "no such key: ");
    if (!cel_append_scalar(key, &message))
        buf_append_text(&message, cel_kind_name(key->kind));
    return cel_take_text(meter, CEL_ERROR, &message);
}

static struct cel_value run_selection(struct cel_evaluation *evaluation,
                                      const struct cel_node *node)
{
    struct cel_meter *meter = evaluation->meter;
    struct cel_value from = run_uncharged(evaluation, node->first), value;
    const bool is_test = node->kind == CEL_NODE_HAS, is_wrapped = from.kind == CEL_OPTIONAL;
    if (from.kind == CEL_ERROR)
        return from;
    if (is_wrapped && from.optional == NULL)
        return is_test ? CEL_BOOL_OF(false) : from;
    if (is_wrapped)
        from = *from.optional;
    const struct cel_value key =
        node->kind == CEL_NODE_INDEX ? run_uncharged(evaluation, node->last) : node->value;
    if (key.kind == CEL_ERROR)
        return key;
    const bool is_found = look_up(meter, &from, key, &value);
    const bool is_optional = is_wrapped || node->is_optional;
    cel_charge(meter, is_found || is_test || !is_optional);
    if (is_test)
        return is_found && value.kind == CEL_ERROR ? value : CEL_BOOL_OF(is_found);
    if (is_optional)
        return is_found ? cel_some(meter, value) : CEL_NONE;
    return is_found ? value : missing(meter, &from, &key);
}

/* ---- Operations */

static struct cel_value run_conditional(struct cel_evaluation *evaluation,
                                        const struct cel_node *node)
{
    const struct cel_value condition = cel_run(evaluation, node->first);
    if (condition.kind != CEL_BOOL)
        return condition.kind == CEL_ERROR ? condition : cel_error(CEL_NO_OVERLOAD);
    return run_uncharged(evaluation, condition.boolean ? node->first->next : node->last);
}

static struct cel_value run_logic(struct cel_evaluation *evaluation, const struct cel_node *node)
{
    const bool decisive = node->kind == CEL_NODE_OR;
    struct cel_value result = CEL_BOOL_OF(!decisive);
    for (const struct cel_node *operand = node->first; operand != NULL; operand = operand->next) {
        const struct cel_value value = cel_run(evaluation, operand);
        if (value.kind == CEL_BOOL && value.boolean == decisive)
            return value;
        if (value.kind != CEL_BOOL && result.kind == CEL_BOOL)
            result = value.kind == CEL_ERROR ? value : cel_error(CEL_NO_OVERLOAD);
    }
    return result;
}

/* cel-go names the call, unless it is one that the receiver implements. */
static struct cel_value no_overload(const struct cel_node *node, const struct cel_call *call)
{
    static const char *const methods[] = {"contains", "startsWith", "endsWith", "matches", NULL};
    struct buf message = CEL_BUF;
    if (!cel_is_letter(node->name[0]) || string_in_list(node->name, methods))
        return cel_error(CEL_NO_OVERLOAD);
    buf_printf(&message, CEL_NO_OVERLOAD ": %s", node->name);
    for (size_t i = 0; i < call->count && !string_equal(node->name, "size"); i++)
        buf_printf(&message, "%s%s%s", i == 0 ? "(" : ", ", cel_kind_name(call->arguments[i].kind),
                   i + 1 == call->count ? ")" : "");
    return cel_take_text(call->meter, CEL_ERROR, &message);
}

static struct cel_value dispatch(const struct cel_node *node, struct cel_call *call,
                                 const struct cel_overload **ret_overload)
{
    for (size_t i = 0; i < call->count; i++)
        if (call->arguments[i].kind == CEL_ERROR)
            return call->arguments[i];
    for (const struct cel_candidate *candidate = node->candidates;
         candidate != NULL && cel_spend(call->meter, 1); candidate = candidate->next) {
        size_t i = 0;
        while (i < call->count &&
               (candidate->kinds[i] == CEL_DYN || candidate->kinds[i] == call->arguments[i].kind))
            i++;
        if (i < call->count)
            continue;
        *ret_overload = candidate->overload;
        call->variant = candidate->overload->variant;
        return candidate->overload->function(call);
    }
    return no_overload(node, call);
}

static struct cel_value run_call(struct cel_evaluation *evaluation, const struct cel_node *node)
{
    struct cel_value arguments[CEL_ARGUMENTS_MAX];
    struct cel_call call = {.meter = evaluation->meter, .arguments = arguments};
    const struct cel_overload *overload = node->candidates->overload;
    /* or() and orValue() need their argument only if the receiver is empty. */
    const bool is_lazy = node->has_receiver && string_has_prefix(node->name, "or");
    for (const struct cel_node *operand = node->first; operand != NULL; operand = operand->next) {
        const bool is_needed = !is_lazy || call.count == 0 ||
                               (arguments[0].kind == CEL_OPTIONAL && arguments[0].optional == NULL);
        arguments[call.count] = is_needed ? cel_run(evaluation, operand) : CEL_NONE;
        (void)cel_spend(call.meter, cel_weight(&arguments[call.count++]));
    }
    const struct cel_value result = dispatch(node, &call, &overload);
    if (call.meter->halt != NULL || node->is_free)
        return result;
    /* cel-go prices an operator by the static types of its operands. */
    const bool is_operator = !cel_is_letter(node->name[0]);
    if (is_operator && node->candidates->next != NULL)
        cel_charge(call.meter, 1);
    else
        cel_charge(call.meter, cel_call_cost(overload->cost, &call, &result));
    return result;
}

/* Returns false if the entry is an error. */
static bool run_entry(struct cel_evaluation *evaluation, const struct cel_node *node,
                      struct cel_value *ret_value)
{
    *ret_value = cel_run(evaluation, node);
    if (node->is_optional_entry && ret_value->kind != CEL_OPTIONAL && ret_value->kind != CEL_ERROR)
        *ret_value = cel_error("cannot initialize optional entry from non-optional value");
    return ret_value->kind != CEL_ERROR;
}

static struct cel_value run_collection(struct cel_evaluation *evaluation,
                                       const struct cel_node *node)
{
    struct cel_meter *meter = evaluation->meter;
    const bool is_map = node->kind == CEL_NODE_MAP;
    struct cel_value *items = cel_allocate_values(meter, node->count), key, value;
    size_t count = 0;
    cel_charge(meter, is_map ? CEL_MAP_COST : CEL_LIST_COST);
    for (const struct cel_node *entry = node->first; entry && items; entry = entry->next) {
        if (is_map && !run_entry(evaluation, entry, &key))
            return key;
        entry = is_map ? entry->next : entry;
        if (!run_entry(evaluation, entry, &value))
            return value;
        if (entry->is_optional_entry && value.optional == NULL)
            continue;
        size_t at = is_map ? 0 : count; /* A later entry replaces one with the same key. */
        while (at < count && meter->halt == NULL && !cel_equal(meter, &items[2 * at], &key))
            at++;
        count += at == count;
        if (is_map)
            items[2 * at] = key;
        items[is_map ? 2 * at + 1 : at] = entry->is_optional_entry ? *value.optional : value;
    }
    return cel_collection_of(is_map ? CEL_MAP : CEL_LIST, items, count);
}

/* Evaluates a node without the cost of starting a chain of selections. */
static struct cel_value run_uncharged(struct cel_evaluation *evaluation,
                                      const struct cel_node *node)
{
    struct cel_value value = node->value;
    if (!cel_descend(evaluation->meter, evaluation->depth, EVALUATION_DEPTH_MAX))
        return cel_error(evaluation->meter->halt);
    evaluation->depth++;
    switch (node->kind) {
    case CEL_NODE_LITERAL:
    case CEL_NODE_NAME:
        break;
    case CEL_NODE_VARIABLE:
        value = run_variable(evaluation, node->slot);
        break;
    case CEL_NODE_LOCAL:
        value = evaluation->locals[node->slot];
        break;
    case CEL_NODE_SELECT:
    case CEL_NODE_HAS:
    case CEL_NODE_INDEX:
        value = run_selection(evaluation, node);
        break;
    case CEL_NODE_CONDITIONAL:
        value = run_conditional(evaluation, node);
        break;
    case CEL_NODE_AND:
    case CEL_NODE_OR:
        value = run_logic(evaluation, node);
        break;
    case CEL_NODE_CALL:
        value = run_call(evaluation, node);
        break;
    case CEL_NODE_LIST:
    case CEL_NODE_MAP:
        value = run_collection(evaluation, node);
        break;
    case CEL_NODE_LOOP:
        value = cel_run_loop(evaluation, node);
        break;
    }
    evaluation->depth--;
    return value;
}

/* In cel-go, a name with all its selections is one attribute, which costs 1 besides them. */
struct cel_value cel_run(struct cel_evaluation *evaluation, const struct cel_node *node)
{
    const struct cel_node *root = node;
    while (root->kind == CEL_NODE_SELECT || root->kind == CEL_NODE_INDEX)
        root = root->first;
    if (root->kind == CEL_NODE_VARIABLE || root->kind == CEL_NODE_LOCAL ||
        (root != node && root->kind != CEL_NODE_CONDITIONAL))
        cel_charge(evaluation->meter, 1);
    return run_uncharged(evaluation, node);
}

/* ---- The public interface */

struct cel_evaluation *cel_evaluation_new(const struct cel_variable *variables,
                                          const json_t *const *values, size_t variables_count,
                                          struct cel_budget *budget)
{
    struct cel_evaluation *evaluation = MEM_NEW(struct cel_evaluation);
    *evaluation = (struct cel_evaluation){
        .meter = MEM_NEW(struct cel_meter), .variables = variables, .values = values};
    cel_meter_init(evaluation->meter, budget);
    evaluation->bound = arena_alloc(&evaluation->meter->arena, variables_count, sizeof(void *));
    return evaluation;
}

void cel_evaluation_free(struct cel_evaluation *evaluation)
{
    cel_meter_fini(evaluation->meter);
    mem_free(evaluation->meter);
    mem_free(evaluation);
}

int cel_evaluate(struct cel_evaluation *evaluation, const struct cel_program *program,
                 json_t **ret_result, struct error *error)
{
    evaluation->meter->halt = NULL;
    const struct cel_value value = run_program(evaluation, program);
    if (value.kind == CEL_STRING) /* It is copied, and the caller trims it. */
        (void)cel_spend(evaluation->meter, value.text.size_bytes / 2);
    if (cel_meter_check(evaluation->meter, error) < 0)
        return -1;
    if (value.kind == CEL_ERROR) {
        error_set(error, ERROR_INVALID, "%.*s", CEL_TEXT(value.text));
        utf8_repair(error->message);
        return -1;
    }
    if (value.kind == CEL_STRING)
        *ret_result = json_stringn_nocheck((const char *)value.text.data, value.text.size_bytes);
    else if (value.kind == CEL_BOOL || value.kind == CEL_NULL)
        *ret_result = value.kind == CEL_NULL ? json_null() : json_boolean(value.boolean);
    else
        return error_set(error, ERROR_INVALID, "unsupported result type: %s",
                         cel_kind_name(value.kind));
    return 0;
}

int cel_evaluate_message(struct cel_evaluation *evaluation, const struct cel_program *program,
                         struct buf *message, struct error *error)
{
    json_t *result = NULL;
    if (cel_evaluate(evaluation, program, &result, error) < 0)
        return -1;
    const struct bytes text = cel_trim(json_text(result));
    if (text.size_bytes <= MESSAGE_BYTES_MAX && memchr(text.data, '\n', text.size_bytes) == NULL)
        buf_append_bytes(message, text);
    json_decref(result);
    return 0;
}

struct bytes cel_trim(const char *text)
{
    static const char spaces[] = " \t\n\v\f\r";
    struct bytes trimmed = bytes_of_string(text + strspn(text, spaces));
    while (trimmed.size_bytes > 0 && strchr(spaces, trimmed.data[trimmed.size_bytes - 1]) != NULL)
        trimmed.size_bytes--;
    return trimmed;
}
