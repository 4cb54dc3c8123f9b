/* Concatenation, Kubernetes' list library, and cel-go's sets. */
#include "base/array.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "src/model/cel/library.h"

static bool have_same_keys(struct cel_meter *meter, const json_t *names, const struct cel_value *a,
                           const struct cel_value *b)
{
    if (a->kind != CEL_OBJECT || b->kind != CEL_OBJECT)
        return false;
    JSON_ARRAY_FOREACH (item, names) {
        const struct cel_value name = CEL_STRING_OF(bytes_of_string(json_text(item)));
        struct cel_value left = {.kind = CEL_NULL}, right = left;
        (void)cel_map_find(meter, a, &name, &left);
        (void)cel_map_find(meter, b, &name, &right);
        if (!cel_equal(meter, &left, &right))
            return false;
    }
    return true;
}

/* If the first list is a set or a map, an element of the second replaces its counterpart. */
static struct cel_value concatenate(const struct cel_call *call)
{
    struct cel_meter *meter = call->meter;
    const struct cel_value *a = &call->arguments[0], *b = &call->arguments[1];
    const json_t *keys = json_object_get(a->collection.schema, "x-kubernetes-list-map-keys");
    const bool is_merged = cel_list_is_unordered(a);
    struct cel_value *items = cel_allocate_values(meter, a->collection.count + b->collection.count);
    size_t count = 0;
    for (struct cel_cursor cursor = {.of = a}; cel_next(meter, &cursor);)
        items[count++] = cursor.value;
    for (struct cel_cursor cursor = {.of = b}; cel_next(meter, &cursor);) {
        size_t at = is_merged ? 0 : count;
        while (at < count && cel_spend(meter, 1) &&
               !(keys != NULL ? have_same_keys(meter, keys, &items[at], &cursor.value)
                              : cel_equal(meter, &items[at], &cursor.value)))
            at++;
        items[at] = cursor.value;
        count += at == count;
    }
    struct cel_value result = cel_collection_of(CEL_LIST, items, count);
    result.collection.schema = a->collection.schema;
    return result;
}

static struct cel_value compare(struct cel_meter *meter, const struct cel_value *a,
                                const struct cel_value *b)
{
    (void)cel_spend(meter, cel_weight(a));
    return cel_compare(a, b);
}

static struct cel_value is_sorted(const struct cel_call *call)
{
    struct cel_value previous = {.kind = CEL_NULL};
    for (struct cel_cursor cursor = {.of = &call->arguments[0]}; cel_next(call->meter, &cursor);
         previous = cursor.value) {
        if (cursor.key.integer == 0)
            continue;
        const struct cel_value order = compare(call->meter, &previous, &cursor.value);
        if (order.kind == CEL_ERROR || order.integer > 0)
            return order.kind == CEL_ERROR ? order : CEL_BOOL_OF(false);
    }
    return CEL_BOOL_OF(true);
}

/* The variant is 1 for the maximum and -1 for the minimum. */
static struct cel_value extreme(const struct cel_call *call)
{
    struct cel_value best =
        cel_error(call->variant > 0 ? "max called on empty list" : "min called on empty list");
    for (struct cel_cursor cursor = {.of = &call->arguments[0]}; cel_next(call->meter, &cursor);) {
        const struct cel_value order = cursor.key.integer == 0
                                           ? CEL_INT_OF(call->variant)
                                           : compare(call->meter, &cursor.value, &best);
        if (order.kind == CEL_ERROR)
            return order;
        if (order.integer == call->variant)
            best = cursor.value;
    }
    return best;
}

/* The variant is the kind of an empty list's sum. */
static struct cel_value sum(const struct cel_call *call)
{
    struct cel_value pair[2] = {{.kind = (enum cel_kind)call->variant, .integer = 0}};
    const struct cel_call addition = {call->meter, pair, 2, '+'};
    for (struct cel_cursor cursor = {.of = &call->arguments[0]};
         pair[0].kind != CEL_ERROR && cel_next(call->meter, &cursor);) {
        pair[1] = cursor.value;
        if (cursor.key.integer == 0 && (1u << pair[1].kind & (CEL_NUMBERS | CEL_KIND(DURATION))))
            pair[0].kind = pair[1].kind;
        pair[0] =
            pair[0].kind == pair[1].kind ? cel_arithmetic(&addition) : cel_error(CEL_NO_OVERLOAD);
    }
    return pair[0];
}

static struct cel_value index_of(const struct cel_call *call)
{
    return CEL_INT_OF(cel_list_find(call->meter, &call->arguments[0], &call->arguments[1]));
}

static struct cel_value last_index_of(const struct cel_call *call)
{
    int64_t index = -1;
    for (struct cel_cursor cursor = {.of = &call->arguments[0]}; cel_next(call->meter, &cursor);)
        if (cel_equal(call->meter, &cursor.value, &call->arguments[1]))
            index = cursor.key.integer;
    return CEL_INT_OF(index);
}

/* The variant is true for the last element. */
static struct cel_value end_of(const struct cel_call *call)
{
    const size_t count = call->arguments[0].collection.count;
    if (count == 0)
        return CEL_NONE;
    return cel_some(call->meter,
                    cel_list_get(call->meter, &call->arguments[0], call->variant ? count - 1 : 0));
}

static struct cel_value unwrap(const struct cel_call *call)
{
    struct cel_builder values = {.meter = call->meter};
    for (struct cel_cursor cursor = {.of = &call->arguments[0]}; cel_next(call->meter, &cursor);) {
        if (cursor.value.kind != CEL_OPTIONAL)
            return cel_error(CEL_NO_OVERLOAD);
        if (cursor.value.optional != NULL)
            cel_append(&values, *cursor.value.optional);
    }
    return cel_build(&values, CEL_LIST);
}

/* Returns true if the presence in `list` of some element of `elements` is `is_present`. */
static bool has_any(struct cel_meter *meter, const struct cel_value *list,
                    const struct cel_value *elements, bool is_present)
{
    for (struct cel_cursor cursor = {.of = elements}; cel_next(meter, &cursor);)
        if ((cel_list_find(meter, list, &cursor.value) >= 0) == is_present)
            return true;
    return false;
}

/* The variant is 2 if each list must contain the other. */
static struct cel_value sets_contain(const struct cel_call *call)
{
    const struct cel_value *a = &call->arguments[0], *b = &call->arguments[1];
    return CEL_BOOL_OF(!has_any(call->meter, a, b, false) &&
                       (call->variant == 1 || !has_any(call->meter, b, a, false)));
}

static struct cel_value sets_intersect(const struct cel_call *call)
{
    return CEL_BOOL_OF(has_any(call->meter, &call->arguments[0], &call->arguments[1], true));
}

#define ORDERED (CEL_KIND(BOOL) | CEL_NUMBERS | CEL_TEXTS | CEL_TIMES)

static const struct cel_overload overloads[] = {
    {"_+_", "list(A) list(A) -> list(A)", concatenate},
    {"isSorted", ".list(E) -> bool", is_sorted, CEL_COST_TRAVERSE, .each = ORDERED},
    {"max", ".list(E) -> E", extreme, CEL_COST_TRAVERSE, 1, ORDERED},
    {"min", ".list(E) -> E", extreme, CEL_COST_TRAVERSE, -1, ORDERED},
    {"sum", ".list(int) -> int", sum, CEL_COST_TRAVERSE, CEL_INT},
    {"sum", ".list(uint) -> uint", sum, CEL_COST_TRAVERSE, CEL_UINT},
    {"sum", ".list(double) -> double", sum, CEL_COST_TRAVERSE, CEL_DOUBLE},
    {"sum", ".list(duration) -> duration", sum, CEL_COST_TRAVERSE, CEL_DURATION},
    {"indexOf", ".list(A) A -> int", index_of, CEL_COST_TRAVERSE},
    {"lastIndexOf", ".list(A) A -> int", last_index_of, CEL_COST_TRAVERSE},
    {"first", ".list(A) -> optional(A)", end_of, .variant = false},
    {"last", ".list(A) -> optional(A)", end_of, .variant = true},
    {"optional.unwrap", "list(optional(A)) -> list(A)", unwrap},
    {"unwrapOpt", ".list(optional(A)) -> list(A)", unwrap},
    {"sets.contains", "list(A) list(A) -> bool", sets_contain, CEL_COST_PAIRS, 1},
    {"sets.equivalent", "list(A) list(A) -> bool", sets_contain, CEL_COST_PAIRS, 2},
    {"sets.intersects", "list(A) list(A) -> bool", sets_intersect, CEL_COST_PAIRS, 1},
};
const struct cel_library cel_lists = {overloads, ARRAY_LENGTH(overloads)};
