/* Conversions between types, with the syntax of Go's strconv. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/array.h"
#include "base/ascii.h"
#include "base/text.h"
#include "base/utf8.h"
#include "src/model/cel/library.h"

/* Appends the fewest digits that identify the number, as Go's %g does. */
static void append_double(double number, struct buf *out)
{
    char text[32];
    int decimals = -1;
    if (!__builtin_isfinite(number)) {
        buf_append_text(out, __builtin_isnan(number) ? "NaN" : number > 0 ? "+Inf" : "-Inf");
        return;
    }
    do
        snprintf(text, sizeof(text), "%.*e", ++decimals, number);
    while (decimals < 16 && strtod(text, NULL) != number);
    const int exponent = (int)strtol(strchr(text, 'e') + 1, NULL, 10);
    if (exponent < -4 || exponent >= 6)
        buf_append_text(out, text);
    else
        buf_printf(out, "%.*f", decimals > exponent ? decimals - exponent : 0, number);
}

bool cel_append_scalar(const struct cel_value *value, struct buf *out)
{
    if (value->kind == CEL_BOOL)
        buf_append_text(out, value->boolean ? "true" : "false");
    else if (value->kind == CEL_INT)
        buf_printf(out, "%" PRId64, value->integer);
    else if (value->kind == CEL_UINT)
        buf_printf(out, "%" PRIu64, value->natural);
    else if (value->kind == CEL_DOUBLE)
        append_double(value->real, out);
    else if (value->kind == CEL_STRING)
        buf_append_bytes(out, value->text);
    else if (value->kind == CEL_DURATION)
        cel_append_duration(value->integer, out);
    else if (value->kind == CEL_TIMESTAMP)
        cel_append_timestamp(value->time, out);
    else if (value->kind == CEL_IP || value->kind == CEL_CIDR)
        cel_append_ip(&value->network, out);
    else
        return false;
    if (value->kind == CEL_CIDR)
        buf_printf(out, "/%u", value->network.prefix_bits);
    return true;
}

struct cel_value cel_conversion_error(struct cel_meter *meter, enum cel_kind to)
{
    return cel_printf(meter, CEL_ERROR, "type conversion error from 'string' to '%s'",
                      cel_kind_name(to));
}

static struct cel_value parse_number(const struct cel_call *call)
{
    const char *text = cel_c_string(call->meter, call->arguments[0].text);
    struct cel_value value = {.kind = (enum cel_kind)call->variant};
    char *end = NULL;
    errno = 0;
    if (value.kind == CEL_INT)
        value.integer = strtol(text, &end, 10);
    else if (value.kind == CEL_UINT)
        value.natural = strtoull(text, &end, 10);
    else
        value.real = strtod(text, &end);
    const bool overflows = errno != 0 && (value.kind != CEL_DOUBLE || __builtin_isinf(value.real));
    if (*text <= ' ' || *end != '\0' || overflows || (value.kind == CEL_UINT && !is_digit(*text)))
        return cel_conversion_error(call->meter, value.kind);
    return value;
}

static struct cel_value parse_bool(const struct cel_call *call)
{
    static const char *const words[][7] = {{"0", "f", "F", "false", "False", "FALSE"},
                                           {"1", "t", "T", "true", "True", "TRUE"}};
    const char *text = cel_c_string(call->meter, call->arguments[0].text);
    if (!string_in_list(text, words[0]) && !string_in_list(text, words[1]))
        return cel_conversion_error(call->meter, CEL_BOOL);
    return CEL_BOOL_OF(string_in_list(text, words[1]));
}

static struct cel_value to_int(const struct cel_call *call)
{
    const struct cel_value *from = &call->arguments[0];
    if (from->kind == CEL_DOUBLE && from->real > (double)INT64_MIN && from->real < 0x1p63)
        return CEL_INT_OF(from->real);
    if (from->kind == CEL_DOUBLE || (from->kind == CEL_UINT && from->natural > INT64_MAX))
        return cel_error("integer overflow");
    return CEL_INT_OF(from->kind == CEL_TIMESTAMP ? from->time.seconds : from->integer);
}

static struct cel_value to_uint(const struct cel_call *call)
{
    const struct cel_value *from = &call->arguments[0];
    if (from->kind == CEL_DOUBLE && from->real >= 0 && from->real < 0x1p64)
        return CEL_UINT_OF(from->real);
    if (from->kind == CEL_DOUBLE || (from->kind == CEL_INT && from->integer < 0))
        return cel_error("unsigned integer overflow");
    return CEL_UINT_OF(from->natural);
}

static struct cel_value to_double(const struct cel_call *call)
{
    const struct cel_value *from = &call->arguments[0];
    return from->kind == CEL_INT ? CEL_DOUBLE_OF(from->integer) : CEL_DOUBLE_OF(from->natural);
}

static struct cel_value to_string(const struct cel_call *call)
{
    struct buf text = CEL_BUF;
    const enum cel_kind kind = call->arguments[0].kind;
    (void)cel_spend(call->meter, kind == CEL_DOUBLE                   ? CEL_DOUBLE_STEPS
                                 : kind == CEL_IP || kind == CEL_CIDR ? CEL_IP_STEPS
                                                                      : 16);
    (void)cel_append_scalar(&call->arguments[0], &text);
    return cel_take_text(call->meter, CEL_STRING, &text);
}

struct cel_value cel_string_of_bytes(struct bytes data)
{
    for (size_t at = 0; at < data.size_bytes; at++) {
        at += utf8_valid_bytes(cel_slice(data, at, data.size_bytes));
        if (at < data.size_bytes && data.data[at] != '\0')
            return cel_error("invalid UTF-8 in bytes, cannot convert to string");
    }
    return CEL_STRING_OF(data);
}

static struct cel_value swap_text(const struct cel_call *call)
{
    const struct cel_value *from = &call->arguments[0];
    return from->kind == CEL_BYTES ? cel_string_of_bytes(from->text)
                                   : (struct cel_value){.kind = CEL_BYTES, .text = from->text};
}

static struct cel_value type_of(const struct cel_call *call)
{
    return (struct cel_value){.kind = CEL_TYPE, .type = call->arguments[0].kind};
}

static struct cel_value identity(const struct cel_call *call)
{
    return call->arguments[0];
}

static const struct cel_overload overloads[] = {
    {"bool", "bool -> bool", identity},
    {"bool", "string -> bool", parse_bool},
    {"bytes", "bytes -> bytes", identity},
    {"bytes", "string -> bytes", swap_text, CEL_COST_SCAN},
    {"double", "double -> double", identity},
    {"double", "E -> double", to_double, .each = CEL_KIND(INT) | CEL_KIND(UINT)},
    {"double", "string -> double", parse_number, .variant = CEL_DOUBLE},
    {"duration", "duration -> duration", identity},
    {"dyn", "A -> dyn", identity},
    {"int", "E -> int", to_int, .each = CEL_NUMBERS | CEL_TIMES},
    {"int", "string -> int", parse_number, .variant = CEL_INT},
    {"string", "string -> string", identity},
    {"string", "bytes -> string", swap_text, CEL_COST_SCAN},
    {"string", "E -> string", to_string,
     .each = CEL_KIND(BOOL) | CEL_NUMBERS | CEL_TIMES | CEL_KIND(IP) | CEL_KIND(CIDR)},
    {"timestamp", "timestamp -> timestamp", identity},
    {"type", "A -> type(A)", type_of},
    {"uint", "E -> uint", to_uint, .each = CEL_NUMBERS},
    {"uint", "string -> uint", parse_number, .variant = CEL_UINT},
};
const struct cel_library cel_conversions = {overloads, ARRAY_LENGTH(overloads)};
