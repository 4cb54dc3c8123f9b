/* Runs the macros that iterate. The costs are those of the folds that cel-go expands them to. */
#include "base/array.h"
#include "src/model/cel/syntax.h"

/* The cost of `result + [element]` or `cel.@mapInsert(result, ...)`, without the list. */
#define STEP_COST 2

struct loop {
    struct cel_evaluation *evaluation;
    struct cel_meter *meter;
    const struct cel_node *node;
    struct cel_cursor cursor;
    struct cel_builder result;
};

/* Binds the loop's variables to the next entry. */
static bool advance(struct loop *loop)
{
    struct cel_value *locals = &loop->evaluation->locals[loop->node->slot];
    if (!cel_next(loop->meter, &loop->cursor))
        return false;
    const bool has_key =
        loop->node->macro->variables_count == 2 || loop->cursor.of->kind != CEL_LIST;
    locals[0] = has_key ? loop->cursor.key : loop->cursor.value;
    locals[1] = loop->cursor.value;
    return true;
}

/* Returns a bool or an error. */
static struct cel_value test(struct loop *loop, const struct cel_node *predicate)
{
    const struct cel_value value = cel_run(loop->evaluation, predicate);
    return value.kind == CEL_BOOL || value.kind == CEL_ERROR ? value : cel_error(CEL_NO_OVERLOAD);
}

/* Runs all() or exists(). An entry that decides the result overrides an earlier error. */
static struct cel_value run_quantifier(struct loop *loop, bool decisive)
{
    struct cel_value result = CEL_BOOL_OF(!decisive);
    while (advance(loop)) {
        cel_charge(loop->meter, 2u + decisive);
        if (result.kind == CEL_BOOL && result.boolean == decisive)
            break;
        cel_charge(loop->meter, 1);
        const struct cel_value value = test(loop, loop->node->last);
        if (value.kind == CEL_BOOL ? value.boolean == decisive : result.kind == CEL_BOOL)
            result = value;
    }
    return result;
}

static struct cel_value run_exists_one(struct loop *loop)
{
    size_t count = 0;
    while (advance(loop)) {
        const struct cel_value value = test(loop, loop->node->last);
        if (value.kind == CEL_ERROR)
            return value;
        count += value.boolean;
        cel_charge(loop->meter, value.boolean ? 2 : 0);
    }
    cel_charge(loop->meter, 1);
    return CEL_BOOL_OF(count == 1);
}

/* Adds the entries of `map`. Returns it, or an error. */
static struct cel_value merge(struct loop *loop, struct cel_value map)
{
    if (map.kind != CEL_MAP)
        return cel_error(CEL_NO_OVERLOAD);
    for (struct cel_cursor cursor = {.of = &map}; cel_next(loop->meter, &cursor);) {
        const struct cel_value result = cel_build(&loop->result, CEL_MAP);
        struct cel_value existing;
        if (cel_map_find(loop->meter, &result, &cursor.key, &existing)) {
            struct buf message = CEL_BUF;
            buf_append_text(&message, "insert failed: key ");
            (void)cel_append_scalar(&cursor.key, &message);
            buf_append_text(&message, " already exists");
            return cel_take_text(loop->meter, CEL_ERROR, &message);
        }
        cel_append(&loop->result, cursor.key);
        cel_append(&loop->result, cursor.value);
    }
    return map;
}

static struct cel_value run_projection(struct loop *loop)
{
    const struct cel_node *node = loop->node, *filter = NULL;
    const struct cel_node element = {.kind = CEL_NODE_LOCAL, .slot = node->slot};
    const enum cel_loop kind = node->macro->loop;
    const bool is_list = kind == CEL_LOOP_FILTER || kind == CEL_LOOP_TO_LIST;
    const bool is_constant = kind == CEL_LOOP_TO_LIST && node->last->kind == CEL_NODE_LITERAL;
    if (node->macro->has_filter)
        for (filter = node->first; filter->next != node->last;)
            filter = filter->next;
    else if (kind == CEL_LOOP_FILTER)
        filter = node->last;
    while (advance(loop)) {
        struct cel_value value = filter != NULL ? test(loop, filter) : CEL_BOOL_OF(true);
        if (value.kind == CEL_BOOL && !value.boolean)
            continue;
        cel_charge(loop->meter, STEP_COST + (is_list && !is_constant ? CEL_LIST_COST : 0));
        if (value.kind == CEL_BOOL)
            value = cel_run(loop->evaluation, kind == CEL_LOOP_FILTER ? &element : node->last);
        if (value.kind != CEL_ERROR && kind == CEL_LOOP_TO_ENTRIES)
            value = merge(loop, value);
        if (value.kind == CEL_ERROR)
            return value;
        if (kind == CEL_LOOP_TO_MAP)
            cel_append(&loop->result, cel_run(loop->evaluation, &element));
        if (kind != CEL_LOOP_TO_ENTRIES)
            cel_append(&loop->result, value);
    }
    return cel_build(&loop->result, is_list ? CEL_LIST : CEL_MAP);
}

static struct cel_value run_optional(struct cel_evaluation *evaluation, const struct cel_node *node,
                                     struct cel_value range, uint64_t range_cost)
{
    const bool is_flat = node->macro->loop == CEL_LOOP_OPTIONAL_FLAT;
    if (range.kind != CEL_OPTIONAL)
        return cel_error(CEL_NO_OVERLOAD);
    cel_charge(evaluation->meter, 2);
    if (range.optional == NULL)
        return range;
    cel_charge(evaluation->meter, range_cost + !is_flat); /* cel-go evaluates the range twice. */
    evaluation->locals[node->slot] = *range.optional;
    const struct cel_value value = cel_run(evaluation, node->last);
    return is_flat ? value : cel_some(evaluation->meter, value);
}

/* cel-go names its own type of a scalar. */
static struct cel_value not_iterable(struct cel_meter *meter, enum cel_kind kind)
{
    static const char *const names[] = {"Null",   "Bool",  "Int",      "Uint",     "Double",
                                        "String", "Bytes", "Duration", "Timestamp"};
    const bool is_scalar = kind < ARRAY_LENGTH(names);
    return cel_printf(meter, CEL_ERROR, "got '%s%s', expected iterable type",
                      is_scalar ? "types." : "", is_scalar ? names[kind] : cel_kind_name(kind));
}

struct cel_value cel_run_loop(struct cel_evaluation *evaluation, const struct cel_node *node)
{
    struct cel_meter *meter = evaluation->meter;
    const uint64_t cost_before = meter->cost;
    const struct cel_value range = cel_run(evaluation, node->first);
    const enum cel_loop kind = node->macro->loop;
    struct loop loop = {evaluation, meter, node, {.of = &range}, {.meter = meter}};
    if (range.kind == CEL_ERROR)
        return range;
    if (kind >= CEL_LOOP_OPTIONAL)
        return run_optional(evaluation, node, range, meter->cost - cost_before);
    if (range.kind != CEL_LIST && range.kind != CEL_MAP && range.kind != CEL_OBJECT)
        return not_iterable(meter, range.kind);
    cel_charge(meter, 1);
    if (kind == CEL_LOOP_ALL || kind == CEL_LOOP_EXISTS)
        return run_quantifier(&loop, kind == CEL_LOOP_EXISTS);
    return kind == CEL_LOOP_EXISTS_ONE ? run_exists_one(&loop) : run_projection(&loop);
}
