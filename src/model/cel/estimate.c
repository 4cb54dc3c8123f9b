/* Estimates the cost of a checked tree, as it was before its constants were folded. */
#include "src/model/cel/estimate.h"

#include "base/minmax.h"
#include "base/text.h"

static struct cel_estimate estimate(struct cel_estimator *estimator, const struct cel_node *node);

/* Go computes this in floating point, and rounds up. */
static uint64_t scaled(uint64_t size, double factor)
{
    const double exact = (double)size * factor;
    return exact >= 0x1p64 ? CEL_UNBOUNDED : (uint64_t)exact + ((double)(uint64_t)exact < exact);
}

static uint64_t scan(uint64_t size)
{
    return scaled(size, 0.1);
}

static uint64_t size_of_type(const struct cel_type *type)
{
    while (type->kind == CEL_OPTIONAL)
        type = type->parameters[0];
    const bool is_scalar = (type->kind >= CEL_BOOL && type->kind <= CEL_DOUBLE) ||
                           type->kind == CEL_DURATION || type->kind == CEL_TIMESTAMP;
    return is_scalar ? 1 : CEL_UNBOUNDED;
}

static void unite_entries(const struct cel_estimate *a, const struct cel_estimate *b,
                          struct cel_estimate *result)
{
    result->has_entries = a->has_entries && b->has_entries;
    result->key_size = max_u64(a->key_size, b->key_size);
    result->value_size = max_u64(a->value_size, b->value_size);
}

/* ---- Calls. These functions return the cost without that of the operands. */

struct call {
    struct cel_estimator *estimator;
    const struct cel_node *node;
    struct cel_estimate operands[CEL_ARGUMENTS_MAX];
    struct cel_estimate *result;
};

static bool is_named(const struct call *call, const char *name)
{
    return string_equal(call->node->name, name);
}

static uint64_t element_size(const struct call *call)
{
    const struct cel_place list = call->operands[0].place;
    return list.kind == CEL_PLACE_NONE
               ? CEL_UNBOUNDED
               : cel_size_at(call->estimator,
                             cel_place_inside(call->estimator, list, CEL_STEP_ELEMENT),
                             CEL_UNBOUNDED);
}

static uint64_t cost_of_scan(const struct call *call)
{
    static const char *const keep_size[] = {"lowerAscii", "upperAscii", "substring", "trim",
                                            "string",     "url",        NULL};
    const uint64_t size = call->operands[0].size;
    if (string_in_list(call->node->name, keep_size))
        call->result->size = size;
    else if (is_named(call, "bytes"))
        call->result->size = cel_product(size, 4);
    else if (is_named(call, "strings.quote"))
        call->result->size = cel_sum(cel_product(size, 2), 2);
    return scan(is_named(call, "startsWith") || is_named(call, "endsWith") ? call->operands[1].size
                                                                           : size);
}

static uint64_t cost_of_two_scans(const struct call *call)
{
    const struct cel_node *second = call->node->first->next, *last = call->node->last;
    const uint64_t size = call->operands[0].size, replacement = call->operands[2].size;
    if (is_named(call, "split")) {
        const bool has_limit = call->node->count == 3 && last->kind == CEL_NODE_LITERAL;
        call->result->size = has_limit ? last->value.natural : size;
    } else if (is_named(call, "replace")) {
        const uint64_t old = second->kind == CEL_NODE_LITERAL ? call->operands[1].size : 0;
        call->result->size = old == 0 ? cel_sum(cel_product(cel_sum(size, 1), replacement), size)
                             : replacement <= old
                                 ? size
                                 : cel_product(size / old + (size % old != 0), replacement);
    }
    return scaled(size, 0.2);
}

#define FORMAT_NAME_BYTES_MAX 64 /* What Kubernetes assumes. */

static uint64_t cost_of_comparison(const struct call *call, const struct cel_candidate *candidate)
{
    const enum cel_kind kind = candidate->kinds[0];
    const uint64_t a = call->operands[0].size, b = call->operands[1].size;
    const enum cel_kind type = call->node->first->type->kind;
    if (is_named(call, "_==_") && type == CEL_FORMAT)
        return scan(FORMAT_NAME_BYTES_MAX);
    if ((kind != CEL_DYN && kind != CEL_STRING && kind != CEL_BYTES) ||
        (is_named(call, "_==_") && type >= CEL_URL && type < CEL_ERROR))
        return 1;
    return scan(a < b ? a : b);
}

static uint64_t cost_of_traversal(const struct call *call)
{
    const struct cel_type *element = call->node->first->type->parameters[0];
    if (element == NULL)
        return scan(call->operands[0].size);
    const bool is_text = element->kind == CEL_STRING || element->kind == CEL_BYTES;
    return cel_product(call->operands[0].size, is_text ? cel_sum(scan(element_size(call)), 1) : 1);
}

static uint64_t cost_of_join(const struct call *call)
{
    const uint64_t count = call->operands[0].size;
    const bool is_list = call->node->first->type->kind == CEL_LIST;
    call->result->size = cel_sum(is_list ? cel_product(count, element_size(call)) : 0,
                                 cel_product(call->operands[1].size, count - (count > 0)));
    return scan(call->result->size);
}

static uint64_t cost_of_special(const struct call *call, const struct cel_candidate *candidate)
{
    const uint64_t parsing = candidate->kinds[1] == CEL_STRING ? scan(call->operands[1].size) : 0;
    if (is_named(call, "validate"))
        return scaled(parsing, 32);
    if (is_named(call, "containsIP") || is_named(call, "containsCIDR"))
        return cel_sum(is_named(call, "containsIP") ? 4 : 7, parsing);
    return 1;
}

static uint64_t cost_of_overload(const struct call *call, const struct cel_candidate *candidate)
{
    const uint64_t first = call->operands[0].size, second = call->operands[1].size;
    const enum cel_cost cost = candidate->overload->cost;
    if (cost == CEL_COST_SCAN_BOTH || (is_named(call, "_+_") && candidate->kinds[0] == CEL_LIST)) {
        call->result->size = cel_sum(first, second);
        unite_entries(&call->operands[0], &call->operands[1], call->result);
        return cost == CEL_COST_SCAN_BOTH ? scan(call->result->size) : 1;
    }
    switch (cost) {
    case CEL_COST_SCAN:
        return cost_of_scan(call);
    case CEL_COST_SCAN_TWICE:
        return cost_of_two_scans(call);
    case CEL_COST_SCAN_SHORTER:
        return cost_of_comparison(call, candidate);
    case CEL_COST_SCAN_PRODUCT:
        return cel_product(scan(first), scan(second));
    case CEL_COST_SCAN_RESULT:
        return cost_of_join(call);
    case CEL_COST_TRAVERSE:
        return cost_of_traversal(call);
    case CEL_COST_ELEMENTS:
        return second;
    case CEL_COST_PAIRS:
        return cel_sum(scaled(cel_product(first, second), candidate->overload->variant), 1);
    case CEL_COST_REGEX:
        call->result->size = is_named(call, "matches") ? 1 : first;
        return cel_product(scan(cel_sum(first, 1)), scaled(second, 0.25));
    case CEL_COST_OWN:
        return cost_of_special(call, candidate);
    default:
        return 1;
    }
}

static void estimate_call(struct cel_estimator *estimator, const struct cel_node *node,
                          struct cel_estimate *result)
{
    struct call call = {estimator, node, .result = result};
    uint64_t cost = 0;
    size_t count = 0;
    for (const struct cel_node *operand = node->first; operand != NULL; operand = operand->next) {
        call.operands[count] = estimate(estimator, operand);
        result->cost = cel_sum(result->cost, call.operands[count++].cost);
    }
    if (is_named(&call, "dyn")) {
        *result = call.operands[0];
        result->place = (struct cel_place){CEL_PLACE_NONE, NULL};
    }
    for (const struct cel_candidate *at = node->candidates; at != NULL; at = at->next)
        cost = max_u64(cost, cost_of_overload(&call, at));
    result->cost = cel_sum(result->cost, cost);
}

/* ---- Other nodes */

static void estimate_selection(struct cel_estimator *estimator, const struct cel_node *node,
                               struct cel_estimate *result)
{
    const struct cel_estimate from = estimate(estimator, node->first);
    const enum cel_kind type = node->first->type->kind;
    result->cost = from.cost;
    if (node->kind == CEL_NODE_INDEX)
        result->cost = cel_sum(result->cost, estimate(estimator, node->last).cost);
    if (node->kind == CEL_NODE_HAS)
        return;
    const bool is_field = node->kind == CEL_NODE_SELECT && !node->is_optional;
    result->cost = cel_sum(result->cost, !is_field || type == CEL_MAP || type == CEL_OBJECT);
    if (is_field)
        result->place = cel_place_of_field(estimator, from.place, node->name);
    else if (!node->is_optional && type != CEL_OPTIONAL)
        result->place = cel_place_inside(estimator, from.place, CEL_STEP_ELEMENT);
    result->size = !is_field && result->place.kind != CEL_PLACE_NONE && from.has_entries
                       ? from.value_size
                       : cel_size_at(estimator, result->place, result->size);
}

static void estimate_collection(struct cel_estimator *estimator, const struct cel_node *node,
                                bool is_map, struct cel_estimate *result)
{
    size_t index = 0;
    result->cost = is_map ? CEL_MAP_COST : CEL_LIST_COST;
    result->size = node->count / (is_map ? 2 : 1);
    result->has_entries = true;
    result->key_size = !is_map;
    for (const struct cel_node *operand = node->first; operand != NULL; operand = operand->next) {
        const struct cel_estimate entry = estimate(estimator, operand);
        uint64_t *size = is_map && index++ % 2 == 0 ? &result->key_size : &result->value_size;
        *size = max_u64(*size, entry.size);
        result->cost = cel_sum(result->cost, entry.cost);
    }
}

static void estimate_conditional(struct cel_estimator *estimator, const struct cel_node *node,
                                 struct cel_estimate *result)
{
    const struct cel_estimate a = estimate(estimator, node->first->next);
    const struct cel_estimate b = estimate(estimator, node->last);
    result->cost = cel_sum(estimate(estimator, node->first).cost, max_u64(a.cost, b.cost));
    result->size = max_u64(a.size, b.size);
    unite_entries(&a, &b, result);
}

static void bind_locals(struct cel_estimator *estimator, const struct cel_node *node,
                        const struct cel_estimate *range)
{
    const bool is_list = node->first->type->kind == CEL_LIST;
    const size_t count = node->macro->variables_count;
    for (size_t i = 0; i < count; i++) {
        const bool is_key = i == 0 && (count == 2 || !is_list);
        struct cel_estimate *local = &estimator->locals[node->slot + i];
        *local = (struct cel_estimate){.size = CEL_UNBOUNDED};
        if (node->macro->loop >= CEL_LOOP_OPTIONAL)
            return;
        local->place = cel_place_inside(estimator, range->place,
                                        !is_key   ? CEL_STEP_ELEMENT
                                        : is_list ? CEL_STEP_INDEX
                                                  : CEL_STEP_KEY);
        if (range->has_entries)
            local->size = is_key ? range->key_size : range->value_size;
    }
}

static void estimate_loop(struct cel_estimator *estimator, const struct cel_node *node,
                          struct cel_estimate *result)
{
    /* The costs of the folds that cel-go expands the macros to. */
    static const struct {
        uint8_t once, each;
    } overheads[] = {[CEL_LOOP_ALL] = {1, 3},           [CEL_LOOP_EXISTS] = {1, 4},
                     [CEL_LOOP_EXISTS_ONE] = {2, 2},    [CEL_LOOP_FILTER] = {11, 13},
                     [CEL_LOOP_TO_LIST] = {11, 12},     [CEL_LOOP_TO_MAP] = {31, 3},
                     [CEL_LOOP_TO_ENTRIES] = {31, 2},   [CEL_LOOP_OPTIONAL] = {13, 0},
                     [CEL_LOOP_OPTIONAL_FLAT] = {12, 0}};
    const enum cel_loop loop = node->macro->loop;
    const struct cel_estimate range = estimate(estimator, node->first);
    const struct cel_node *filter = node->first;
    bind_locals(estimator, node, &range);
    const struct cel_estimate body = estimate(estimator, node->last);
    uint64_t each = cel_sum(body.cost, overheads[loop].each);
    while (filter->next != node->last)
        filter = filter->next;
    if (node->macro->has_filter)
        each = cel_sum(each, estimate(estimator, filter).cost);
    const uint64_t repeated =
        loop >= CEL_LOOP_OPTIONAL ? cel_sum(each, range.cost) : cel_product(each, range.size);
    result->cost = cel_sum(cel_sum(range.cost, overheads[loop].once), repeated);
    if (loop < CEL_LOOP_FILTER || loop >= CEL_LOOP_OPTIONAL)
        return;
    const struct cel_estimate *element = &estimator->locals[node->slot];
    result->size = range.size;
    result->has_entries = loop == CEL_LOOP_FILTER || loop == CEL_LOOP_TO_LIST;
    result->key_size = 1;
    result->value_size =
        loop == CEL_LOOP_FILTER ? cel_size_at(estimator, element->place, element->size) : body.size;
}

static struct cel_estimate estimate(struct cel_estimator *estimator, const struct cel_node *node)
{
    const enum cel_node_kind kind = node->kind == CEL_NODE_LITERAL ? node->folded_kind : node->kind;
    struct cel_estimate result = {.size = size_of_type(node->type)};
    if (!cel_spend(&estimator->meter, 64))
        return result;
    if (kind == CEL_NODE_LITERAL && node->value.kind != CEL_TYPE) {
        result.size = cel_size(&node->value);
    } else if (kind <= CEL_NODE_LOCAL) {
        const struct cel_estimate *local = &estimator->locals[node->slot];
        result.cost = 1;
        result.place = kind == CEL_NODE_LOCAL ? local->place : estimator->self;
        result.size =
            cel_size_at(estimator, result.place,
                        kind == CEL_NODE_LOCAL && result.size != 1 ? local->size : result.size);
    } else if (kind <= CEL_NODE_INDEX) {
        estimate_selection(estimator, node, &result);
    } else if (kind == CEL_NODE_CONDITIONAL) {
        estimate_conditional(estimator, node, &result);
    } else if (kind == CEL_NODE_AND || kind == CEL_NODE_OR) {
        for (const struct cel_node *operand = node->first; operand; operand = operand->next)
            result.cost = cel_sum(result.cost, estimate(estimator, operand).cost);
    } else if (kind == CEL_NODE_CALL) {
        estimate_call(estimator, node, &result);
    } else if (kind == CEL_NODE_LOOP) {
        estimate_loop(estimator, node, &result);
    } else {
        estimate_collection(estimator, node, kind == CEL_NODE_MAP, &result);
    }
    return result;
}

uint64_t cel_estimate_cost(const struct cel_program *program, const struct cel_variable *self,
                           uint64_t count, struct cel_budget *budget)
{
    struct cel_estimator estimator = {.self = cel_place_of(self->schema, self->is_resource)};
    cel_meter_init(&estimator.meter, budget);
    estimator.locals =
        cel_allocate(&estimator.meter, (program->locals_count + 2) * sizeof(struct cel_estimate));
    if (count == CEL_COUNT_UNBOUNDED)
        count = cel_count_per_request(&estimator.meter, self->schema);
    const uint64_t cost = cel_product(estimate(&estimator, program->root).cost, count);
    cel_meter_fini(&estimator.meter);
    return cost;
}
