/* Kubernetes' quantity library. Unlike a resource amount (units/quantity.c), a quantity here has a
 * sign and any magnitude. It keeps 36 significant digits. */
#include <stdckdint.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/array.h"
#include "base/ascii.h"
#include "base/text.h"
#include "src/model/cel/library.h"

#define MANTISSA_LIMIT ((__int128)1000000000000000000 * 1000000000000000000)
#define EXPONENT_MIN   (-9)
#define EXPONENT_MAX   1000000000

/* mantissa * 10^exponent */
struct decimal {
    __int128 mantissa;
    int64_t exponent;
};

static __int128 magnitude(__int128 number)
{
    return number < 0 ? -number : number;
}

static struct decimal decimal_of(const struct cel_quantity *quantity)
{
    return (struct decimal){*quantity->mantissa, quantity->exponent};
}

static struct cel_value quantity_of(struct cel_meter *meter, struct decimal number, bool is_small)
{
    __int128 *mantissa = CEL_NEW(meter, __int128);
    for (; magnitude(number.mantissa) >= MANTISSA_LIMIT; number.exponent++)
        number.mantissa /= 10;
    *mantissa = number.mantissa;
    return (struct cel_value){.kind = CEL_QUANTITY,
                              .quantity = {mantissa, (int32_t)number.exponent,
                                           is_small && *mantissa == (int64_t)*mantissa}};
}

static struct decimal sum_of(struct decimal a, struct decimal b)
{
    if (a.mantissa == 0 || b.mantissa == 0)
        return b.mantissa == 0 ? a : b;
    struct decimal *high = a.exponent > b.exponent ? &a : &b, *low = high == &a ? &b : &a;
    for (; high->exponent > low->exponent && magnitude(high->mantissa) < MANTISSA_LIMIT;
         high->exponent--)
        high->mantissa *= 10;
    for (; high->exponent > low->exponent && low->mantissa != 0; low->exponent++)
        low->mantissa /= 10;
    return (struct decimal){a.mantissa + b.mantissa, high->exponent};
}

static int compare(struct decimal a, struct decimal b)
{
    b.mantissa = -b.mantissa;
    const __int128 difference = sum_of(a, b).mantissa;
    return (difference > 0) - (difference < 0);
}

int cel_compare_quantities(const struct cel_quantity *a, const struct cel_quantity *b)
{
    return compare(decimal_of(a), decimal_of(b));
}

/* Reads the digits and the decimal point. Returns how many digits count for Kubernetes. */
static size_t take_number(const char **at, struct decimal *number)
{
    size_t count = 0;
    *at += strspn(*at, "0");
    for (bool is_fraction = false; is_digit(**at) || (**at == '.' && !is_fraction); ++*at) {
        if (**at == '.') {
            is_fraction = true;
            count += count == 0;
            continue;
        }
        const bool fits = number->mantissa < MANTISSA_LIMIT / 10;
        number->mantissa = fits ? number->mantissa * 10 + (**at - '0') : number->mantissa;
        number->exponent += !fits - is_fraction;
        count++;
    }
    return count;
}

/* Finds the power of ten, or the power of 1024. Returns false if the suffix is invalid. */
static bool parse_suffix(const char *suffix, int64_t *ret_exponent, int *ret_binary)
{
    static const char decimals[] = "num kMGTPE", binaries[] = "KMGTPE";
    char *end = NULL;
    if (suffix[0] == '\0')
        return true;
    const char *decimal = strchr(decimals, suffix[0]), *binary = strchr(binaries, suffix[0]);
    if (suffix[1] == '\0' && decimal != NULL)
        *ret_exponent = 3 * (decimal - decimals) + EXPONENT_MIN;
    else if (string_equal(suffix + 1, "i") && binary != NULL)
        *ret_binary = (int)(binary - binaries) + 1;
    else if ((suffix[0] | 0x20) == 'e')
        *ret_exponent = strtol(suffix + 1, &end, 10);
    else
        return false;
    return end == NULL || (end > suffix + 1 && *end == '\0' && *ret_exponent < EXPONENT_MAX &&
                           *ret_exponent > -EXPONENT_MAX);
}

/* Rounds up to whole billionths. */
static void round_up(struct decimal *number)
{
    for (; number->exponent < EXPONENT_MIN && number->mantissa > 1; number->exponent++)
        number->mantissa = (number->mantissa + 9) / 10;
    if (number->exponent < EXPONENT_MIN)
        number->exponent = EXPONENT_MIN;
}

static struct cel_value parse_quantity(struct cel_meter *meter, const char *text)
{
    const char *at = text + (*text == '-' || *text == '+');
    const struct decimal binary_max = {INT64_MAX, 0};
    struct decimal number = {0, 0};
    const size_t digits_count = take_number(&at, &number);
    const char *rest = at + strspn(at, "eEinumkKMGTP");
    int64_t exponent = 0;
    int binary = 0;
    rest += *rest == '-' || *rest == '+';
    if (*text == '\0' || rest[strspn(rest, "0123456789")] != '\0')
        return cel_error("quantities must match the regular expression "
                         "'^([+-]?[0-9.]+)([eEinumkKMGTP]*[-+]?[0-9]*)$'");
    if (!parse_suffix(at, &exponent, &binary))
        return cel_error("unable to parse quantity's suffix");
    const bool is_small = binary > 0
                              ? number.exponent == 0 && digits_count + 3 * (size_t)binary <= 14
                              : digits_count <= 18 && number.exponent + exponent >= EXPONENT_MIN;
    number.exponent += exponent;
    for (int i = 0; i < binary; i++) {
        for (; number.mantissa >= MANTISSA_LIMIT / 1024; number.exponent++)
            number.mantissa /= 10;
        number.mantissa *= 1024;
    }
    round_up(&number);
    if (binary > 0 && compare(number, binary_max) > 0)
        number = binary_max;
    number.mantissa *= *text == '-' ? -1 : 1;
    return quantity_of(meter, number, is_small);
}

/* The variant is true if only the validity is wanted. */
static struct cel_value parse(const struct cel_call *call)
{
    (void)cel_spend(call->meter, 32 + call->arguments[0].text.size_bytes);
    const struct cel_value quantity =
        parse_quantity(call->meter, cel_c_string(call->meter, call->arguments[0].text));
    return call->variant ? CEL_BOOL_OF(quantity.kind == CEL_QUANTITY) : quantity;
}

/* As in Kubernetes, the spelling matters: "1000m" is not an integer. */
static struct cel_value as_integer(const struct cel_call *call)
{
    const struct cel_quantity *quantity = &call->arguments[0].quantity;
    int64_t integer = (int64_t)*quantity->mantissa;
    bool fits = quantity->is_small && quantity->exponent >= 0;
    for (int32_t i = 0; i < quantity->exponent && fits && integer != 0; i++)
        fits = !ckd_mul(&integer, integer, 10);
    if (call->variant)
        return CEL_BOOL_OF(fits);
    return fits ? CEL_INT_OF(integer) : cel_error("cannot convert value to integer");
}

static struct cel_value as_double(const struct cel_call *call)
{
    const struct cel_quantity *quantity = &call->arguments[0].quantity;
    const __int128 half = 1000000000000000000, digits = magnitude(*quantity->mantissa);
    char text[64];
    TEXT_FORMAT(text, "%s%lld%018llde%d", *quantity->mantissa < 0 ? "-" : "",
                (long long)(digits / half), (long long)(digits % half), quantity->exponent);
    return CEL_DOUBLE_OF(strtod(text, NULL));
}

static struct cel_value sign(const struct cel_call *call)
{
    return CEL_INT_OF(compare(decimal_of(&call->arguments[0].quantity), (struct decimal){0, 0}));
}

/* The variant is the sign of the second operand. */
static struct cel_value add(const struct cel_call *call)
{
    const struct cel_quantity *a = &call->arguments[0].quantity;
    const struct cel_value *b = &call->arguments[1];
    struct decimal addend =
        b->kind == CEL_INT ? (struct decimal){b->integer, 0} : decimal_of(&b->quantity);
    addend.mantissa *= call->variant;
    return quantity_of(call->meter, sum_of(decimal_of(a), addend),
                       a->is_small && (b->kind == CEL_INT || b->quantity.is_small));
}

static const struct cel_overload overloads[] = {
    {"quantity", "string -> quantity", parse, CEL_COST_SCAN, false},
    {"isQuantity", "string -> bool", parse, CEL_COST_SCAN, true},
    {"asInteger", ".quantity -> int", as_integer, .variant = false},
    {"isInteger", ".quantity -> bool", as_integer, .variant = true},
    {"asApproximateFloat", ".quantity -> double", as_double},
    {"sign", "quantity -> int", sign},
    {"add", ".quantity E -> quantity", add, CEL_COST_ONE, 1, CEL_KIND(QUANTITY) | CEL_KIND(INT)},
    {"sub", ".quantity E -> quantity", add, CEL_COST_ONE, -1, CEL_KIND(QUANTITY) | CEL_KIND(INT)},
    {"isLessThan", ".quantity quantity -> bool", cel_order, .variant = CEL_LESS},
    {"isGreaterThan", ".quantity quantity -> bool", cel_order, .variant = CEL_GREATER},
    {"compareTo", ".quantity quantity -> int", cel_order},
};
const struct cel_library cel_quantities = {overloads, ARRAY_LENGTH(overloads)};
