/* The operators, and the functions of optional values. */
#include <stdckdint.h>

#include "base/array.h"
#include "src/model/cel/library.h"

static struct cel_value int_arithmetic(const struct cel_call *call)
{
    const int64_t a = call->arguments[0].integer, b = call->arguments[1].integer;
    struct cel_value result = {.kind = call->arguments[0].kind};
    bool overflows = false;
    if (call->variant == '+')
        overflows = ckd_add(&result.integer, a, b);
    else if (call->variant == '-')
        overflows = ckd_sub(&result.integer, a, b);
    else if (call->variant == '*')
        overflows = ckd_mul(&result.integer, a, b);
    else if (b == 0)
        return cel_error(call->variant == '/' ? "division by zero" : "modulus by zero");
    else if (a == INT64_MIN && b == -1)
        overflows = true;
    else
        result.integer = call->variant == '/' ? a / b : a % b;
    return overflows ? cel_error("integer overflow") : result;
}

static struct cel_value uint_arithmetic(const struct cel_call *call)
{
    const uint64_t a = call->arguments[0].natural, b = call->arguments[1].natural;
    uint64_t result = 0;
    bool overflows = false;
    if (call->variant == '+')
        overflows = ckd_add(&result, a, b);
    else if (call->variant == '-')
        overflows = ckd_sub(&result, a, b);
    else if (call->variant == '*')
        overflows = ckd_mul(&result, a, b);
    else if (b == 0)
        return cel_error(call->variant == '/' ? "division by zero" : "modulus by zero");
    else
        result = call->variant == '/' ? a / b : a % b;
    return overflows ? cel_error("unsigned integer overflow") : CEL_UINT_OF(result);
}

struct cel_value cel_arithmetic(const struct cel_call *call)
{
    if (call->arguments[0].kind != CEL_DOUBLE)
        return call->arguments[0].kind == CEL_UINT ? uint_arithmetic(call) : int_arithmetic(call);
    const double a = call->arguments[0].real, b = call->arguments[1].real;
    const int symbol = call->variant;
    return CEL_DOUBLE_OF(symbol == '+'   ? a + b
                         : symbol == '-' ? a - b
                         : symbol == '*' ? a * b
                                         : a / b);
}

static struct cel_value negate(const struct cel_call *call)
{
    const struct cel_value *value = &call->arguments[0];
    if (value->kind == CEL_INT)
        return value->integer == INT64_MIN ? cel_error("integer overflow")
                                           : CEL_INT_OF(-value->integer);
    return value->kind == CEL_BOOL ? CEL_BOOL_OF(!value->boolean) : CEL_DOUBLE_OF(-value->real);
}

static struct cel_value concatenate(const struct cel_call *call)
{
    struct buf text = CEL_BUF;
    buf_append_bytes(&text, call->arguments[0].text);
    buf_append_bytes(&text, call->arguments[1].text);
    return cel_take_text(call->meter, call->arguments[0].kind, &text);
}

static struct cel_value equals(const struct cel_call *call)
{
    return CEL_BOOL_OF(cel_equal(call->meter, &call->arguments[0], &call->arguments[1]) ==
                       call->variant);
}

struct cel_value cel_order(const struct cel_call *call)
{
    const struct cel_value order = cel_compare(&call->arguments[0], &call->arguments[1]);
    if (order.kind == CEL_ERROR || call->variant == 0)
        return order;
    return CEL_BOOL_OF((call->variant & CEL_LESS << (order.integer + 1)) != 0);
}

static struct cel_value is_in(const struct cel_call *call)
{
    const struct cel_value *value = &call->arguments[0], *collection = &call->arguments[1];
    struct cel_value ignored;
    return CEL_BOOL_OF(collection->kind == CEL_LIST
                           ? cel_list_find(call->meter, collection, value) >= 0
                           : cel_map_find(call->meter, collection, value, &ignored));
}

static struct cel_value size(const struct cel_call *call)
{
    return CEL_INT_OF(cel_size(&call->arguments[0]));
}

/* ---- Optional values */

static bool is_zero(const struct cel_value *value)
{
    switch (value->kind) {
    case CEL_NULL:
        return true;
    case CEL_BOOL:
        return !value->boolean;
    case CEL_INT:
    case CEL_UINT:
    case CEL_DURATION:
        return value->integer == 0;
    case CEL_DOUBLE:
        return value->real == 0;
    default:
        return cel_size(value) == 0;
    }
}

/* The variant is true if a zero value counts as none. */
static struct cel_value optional_of(const struct cel_call *call)
{
    if (call->count == 0 || (call->variant && is_zero(&call->arguments[0])))
        return CEL_NONE;
    return cel_some(call->meter, call->arguments[0]);
}

static struct cel_value has_value(const struct cel_call *call)
{
    return CEL_BOOL_OF(call->arguments[0].optional != NULL);
}

static struct cel_value value_or(const struct cel_call *call)
{
    if (call->arguments[0].optional != NULL)
        return *call->arguments[0].optional;
    return call->count > 1 ? call->arguments[1] : cel_error("optional.none() dereference");
}

static struct cel_value optional_or(const struct cel_call *call)
{
    return call->arguments[call->arguments[0].optional == NULL];
}

/* clang-format off */
#define RELATION(name, outcomes)                                                                   \
    {name, "E E -> bool", cel_order, CEL_COST_SCAN_SHORTER, outcomes,                              \
     CEL_KIND(BOOL) | CEL_NUMBERS | CEL_TEXTS | CEL_TIMES},                                        \
    {name, "int E -> bool", cel_order, CEL_COST_ONE, outcomes, CEL_KIND(UINT) | CEL_KIND(DOUBLE)}, \
    {name, "uint E -> bool", cel_order, CEL_COST_ONE, outcomes, CEL_KIND(INT) | CEL_KIND(DOUBLE)}, \
    {name, "double E -> bool", cel_order, CEL_COST_ONE, outcomes, CEL_KIND(INT) | CEL_KIND(UINT)}
/* clang-format on */

static const struct cel_overload overloads[] = {
    {"!_", "bool -> bool", negate},
    {"-_", "E -> E", negate, .each = CEL_KIND(INT) | CEL_KIND(DOUBLE)},
    {"_+_", "E E -> E", cel_arithmetic, CEL_COST_ONE, '+', CEL_NUMBERS | CEL_KIND(DURATION)},
    {"_-_", "E E -> E", cel_arithmetic, CEL_COST_ONE, '-', CEL_NUMBERS | CEL_KIND(DURATION)},
    {"_*_", "E E -> E", cel_arithmetic, CEL_COST_ONE, '*', CEL_NUMBERS},
    {"_/_", "E E -> E", cel_arithmetic, CEL_COST_ONE, '/', CEL_NUMBERS},
    {"_%_", "E E -> E", cel_arithmetic, CEL_COST_ONE, '%', CEL_KIND(INT) | CEL_KIND(UINT)},
    {"_+_", "E E -> E", concatenate, CEL_COST_SCAN_BOTH, .each = CEL_TEXTS},
    {"_==_", "A A -> bool", equals, CEL_COST_SCAN_SHORTER, true},
    {"_!=_", "A A -> bool", equals, CEL_COST_SCAN_SHORTER, false},
    RELATION("_<_", CEL_LESS),
    RELATION("_<=_", CEL_LESS | CEL_EQUAL),
    RELATION("_>_", CEL_GREATER),
    RELATION("_>=_", CEL_GREATER | CEL_EQUAL),
    {"@in", "A list(A) -> bool", is_in, CEL_COST_ELEMENTS},
    {"@in", "A map(A, B) -> bool", is_in},
    {"size", "E -> int", size, .each = CEL_TEXTS},
    {"size", ".E -> int", size, .each = CEL_TEXTS},
    {"size", "list(A) -> int", size},
    {"size", ".list(A) -> int", size},
    {"size", "map(A, B) -> int", size},
    {"size", ".map(A, B) -> int", size},
    {"optional.of", "A -> optional(A)", optional_of},
    {"optional.ofNonZeroValue", "A -> optional(A)", optional_of, .variant = true},
    {"optional.none", "-> optional(A)", optional_of},
    {"hasValue", ".optional(A) -> bool", has_value},
    {"value", ".optional(A) -> A", value_or},
    {"orValue", ".optional(A) A -> A", value_or, CEL_COST_OWN},
    {"or", ".optional(A) optional(A) -> optional(A)", optional_or, CEL_COST_OWN},
};
const struct cel_library cel_operators = {overloads, ARRAY_LENGTH(overloads)};
