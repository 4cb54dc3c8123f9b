/* The cost of calls, as cel-go and Kubernetes count it at run time. */
#include "src/model/cel/library.h"

/* Go computes costs in floating point, and the rounding shows. */
static uint64_t scale(size_t size, double factor)
{
    const double exact = (double)size * factor;
    return (uint64_t)exact + ((double)(uint64_t)exact < exact);
}

uint64_t cel_scan_cost(size_t size)
{
    return scale(size, 0.1);
}

uint64_t cel_regex_cost(size_t text_size, size_t pattern_size)
{
    return cel_scan_cost(text_size + 1) * scale(pattern_size, 0.25);
}

uint64_t cel_weight(const struct cel_value *value)
{
    if (value->kind == CEL_OPTIONAL && value->optional != NULL)
        value = value->optional;
    if (value->kind == CEL_STRING || value->kind == CEL_BYTES || value->kind == CEL_URL)
        return value->text.size_bytes / 4;
    if (value->kind == CEL_SEMVER)
        return value->semver->prerelease.size_bytes;
    return value->kind == CEL_QUANTITY ? 32 : 0;
}

static uint64_t traversal_cost(struct cel_meter *meter, const struct cel_value *value, size_t depth)
{
    uint64_t cost = 0;
    if (value->kind == CEL_STRING || value->kind == CEL_BYTES)
        return value->text.size_bytes / 10;
    if ((value->kind != CEL_LIST && value->kind != CEL_MAP && value->kind != CEL_OBJECT) ||
        !cel_descend(meter, depth, CEL_DEPTH_MAX))
        return 1;
    for (struct cel_cursor cursor = {.of = value}; cel_next(meter, &cursor);) {
        cost += traversal_cost(meter, &cursor.value, depth + 1);
        if (value->kind != CEL_LIST)
            cost += traversal_cost(meter, &cursor.key, depth + 1);
    }
    return cost;
}

static size_t size_of(const struct cel_value *value)
{
    const bool is_wrapped = value->kind == CEL_OPTIONAL && value->optional != NULL;
    return cel_size(is_wrapped ? value->optional : value);
}

uint64_t cel_call_cost(enum cel_cost cost, const struct cel_call *call,
                       const struct cel_value *result)
{
    if (cost == CEL_COST_ONE || cost == CEL_COST_OWN)
        return cost == CEL_COST_ONE;
    const size_t first = size_of(&call->arguments[0]);
    const size_t second = call->count > 1 ? size_of(&call->arguments[1]) : 0;
    switch (cost) {
    case CEL_COST_SCAN:
        return cel_scan_cost(first);
    case CEL_COST_SCAN_TWICE:
        return cel_scan_cost(2 * first);
    case CEL_COST_SCAN_SHORTER:
        return cel_scan_cost(first < second ? first : second);
    case CEL_COST_SCAN_BOTH:
        return cel_scan_cost(first + second);
    case CEL_COST_SCAN_PRODUCT:
        return cel_scan_cost(first) * cel_scan_cost(second);
    case CEL_COST_SCAN_RESULT:
        return cel_scan_cost(2 * cel_size(result));
    case CEL_COST_TRAVERSE:
        return traversal_cost(call->meter, &call->arguments[0], 0);
    case CEL_COST_ELEMENTS:
        return second;
    case CEL_COST_PAIRS:
        return 1 + first * second * (uint64_t)call->variant;
    default:
        return cel_regex_cost(first, second);
    }
}
