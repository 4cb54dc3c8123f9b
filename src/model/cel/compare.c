/* Equality and order. Numbers of different types compare by value. */
#include "base/json_text.h"
#include "base/text.h"
#include "src/model/cel/library.h"

#define ORDER(a, b) (((a) > (b)) - ((a) < (b)))

static bool is_number(const struct cel_value *value)
{
    return value->kind == CEL_INT || value->kind == CEL_UINT || value->kind == CEL_DOUBLE;
}

static __int128 integer_of(const struct cel_value *value)
{
    return value->kind == CEL_INT ? (__int128)value->integer : (__int128)value->natural;
}

static double real_of(const struct cel_value *value)
{
    if (value->kind == CEL_DOUBLE)
        return value->real;
    return value->kind == CEL_INT ? (double)value->integer : (double)value->natural;
}

static struct cel_value compare_numbers(const struct cel_value *a, const struct cel_value *b)
{
    if (a->kind != CEL_DOUBLE && b->kind != CEL_DOUBLE)
        return CEL_INT_OF(ORDER(integer_of(a), integer_of(b)));
    if (__builtin_isunordered(real_of(a), real_of(b)))
        return cel_error("NaN values cannot be ordered");
    return CEL_INT_OF(ORDER(real_of(a), real_of(b)));
}

int cel_compare_bytes(struct bytes a, struct bytes b)
{
    const int order =
        memcmp(a.data, b.data, a.size_bytes < b.size_bytes ? a.size_bytes : b.size_bytes);
    return order != 0 ? ORDER(order, 0) : ORDER(a.size_bytes, b.size_bytes);
}

struct cel_value cel_compare(const struct cel_value *a, const struct cel_value *b)
{
    if (is_number(a) && is_number(b))
        return compare_numbers(a, b);
    if (a->kind == CEL_ERROR || b->kind == CEL_ERROR)
        return a->kind == CEL_ERROR ? *a : *b;
    switch (a->kind == b->kind ? a->kind : CEL_ERROR) {
    case CEL_BOOL:
        return CEL_INT_OF(a->boolean - b->boolean);
    case CEL_DURATION:
        return CEL_INT_OF(ORDER(a->integer, b->integer));
    case CEL_STRING:
    case CEL_BYTES:
        return CEL_INT_OF(cel_compare_bytes(a->text, b->text));
    case CEL_TIMESTAMP:
        return CEL_INT_OF(a->time.seconds != b->time.seconds
                              ? ORDER(a->time.seconds, b->time.seconds)
                              : ORDER(a->time.nanoseconds, b->time.nanoseconds));
    case CEL_QUANTITY:
        return CEL_INT_OF(cel_compare_quantities(&a->quantity, &b->quantity));
    case CEL_SEMVER:
        return CEL_INT_OF(cel_compare_semvers(a->semver, b->semver));
    default:
        return cel_error(CEL_NO_OVERLOAD);
    }
}

/* Searches from `start` and wraps around, so that equal lists in the same order take linear time.
 */
static int64_t find(struct cel_meter *meter, const struct cel_value *list,
                    const struct cel_value *value, size_t start)
{
    for (size_t i = 0; i < list->collection.count && meter->halt == NULL; i++) {
        const size_t index = (start + i) % list->collection.count;
        const struct cel_value element = cel_list_get(meter, list, index);
        if (cel_equal(meter, value, &element))
            return (int64_t)index;
    }
    return -1;
}

bool cel_list_is_unordered(const struct cel_value *list)
{
    const char *type =
        json_text(json_object_get(list->collection.schema, "x-kubernetes-list-type"));
    return STRING_IS_ONE_OF(type, "set", "map");
}

/* As in Kubernetes, the left operand decides whether the order matters. */
static bool equal_lists(struct cel_meter *meter, const struct cel_value *a,
                        const struct cel_value *b)
{
    const bool is_unordered = cel_list_is_unordered(a);
    for (size_t i = 0; i < b->collection.count; i++) {
        const struct cel_value left = cel_list_get(meter, a, i), right = cel_list_get(meter, b, i);
        if (is_unordered ? find(meter, a, &right, i) < 0 : !cel_equal(meter, &left, &right))
            return false;
    }
    return true;
}

static bool equal_maps(struct cel_meter *meter, const struct cel_value *a,
                       const struct cel_value *b)
{
    struct cel_value other;
    for (struct cel_cursor cursor = {.of = a}; cel_next(meter, &cursor);)
        if (!cel_map_find(meter, b, &cursor.key, &other) ||
            !cel_equal(meter, &cursor.value, &other))
            return false;
    return true;
}

static bool equal(struct cel_meter *meter, const struct cel_value *a, const struct cel_value *b)
{
    const enum cel_kind kind = a->kind == CEL_OBJECT ? CEL_MAP : a->kind;
    if (kind != (b->kind == CEL_OBJECT ? CEL_MAP : b->kind) && !(is_number(a) && is_number(b)))
        return false;
    switch (kind) {
    case CEL_NULL:
        return true;
    case CEL_STRING:
    case CEL_BYTES:
    case CEL_URL:
        return a->text.size_bytes == b->text.size_bytes &&
               cel_spend(meter, a->text.size_bytes / 64) && bytes_equal(a->text, b->text);
    case CEL_LIST:
        return a->collection.count == b->collection.count && equal_lists(meter, a, b);
    case CEL_MAP:
        return a->collection.count == b->collection.count && equal_maps(meter, a, b);
    case CEL_OPTIONAL:
        if (a->optional == NULL || b->optional == NULL)
            return a->optional == b->optional;
        return cel_equal(meter, a->optional, b->optional);
    case CEL_TYPE:
        return a->type == b->type;
    case CEL_FORMAT:
        return a->integer == b->integer;
    case CEL_IP:
    case CEL_CIDR:
        return memcmp(&a->network, &b->network, sizeof(a->network)) == 0;
    default: {
        (void)cel_spend(meter, cel_weight(a));
        const struct cel_value order = cel_compare(a, b);
        return order.kind == CEL_INT && order.integer == 0;
    }
    }
}

bool cel_equal(struct cel_meter *meter, const struct cel_value *a, const struct cel_value *b)
{
    const bool is_equal =
        cel_descend(meter, meter->comparisons_count++, CEL_DEPTH_MAX) && equal(meter, a, b);
    meter->comparisons_count--;
    return is_equal;
}

int64_t cel_list_find(struct cel_meter *meter, const struct cel_value *list,
                      const struct cel_value *value)
{
    return find(meter, list, value, 0);
}
