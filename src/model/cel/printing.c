/* format() and strings.quote(), as in version 2 of cel-go's string extension. */
#include <inttypes.h>
#include <stdlib.h>

#include "base/array.h"
#include "base/ascii.h"
#include "src/model/cel/library.h"

#define PRECISION_MAX 100

void cel_append_quoted(struct bytes text, struct buf *out)
{
    static const char specials[] = "\a\b\f\n\r\t\v\\\"", letters[] = "abfnrtv\\\"";
    buf_append_byte(out, '"');
    for (size_t i = 0; i < text.size_bytes; i++) {
        const char *special = memchr(specials, text.data[i], sizeof(specials) - 1);
        if (special != NULL)
            buf_append_byte(out, '\\');
        buf_append_byte(out, special != NULL ? (uint8_t)letters[special - specials] : text.data[i]);
    }
    buf_append_byte(out, '"');
}

static struct cel_value quoted(struct cel_meter *meter, struct bytes text)
{
    struct buf out = CEL_BUF;
    if (cel_spend(meter, text.size_bytes))
        cel_append_quoted(text, &out);
    return cel_take_text(meter, CEL_STRING, &out);
}

const char *cel_quote(struct cel_meter *meter, const char *text)
{
    return (const char *)quoted(meter, bytes_of_string(text)).text.data;
}

static struct cel_value quote(const struct cel_call *call)
{
    return quoted(call->meter, call->arguments[0].text);
}

/* ---- %s. These functions return false if a value cannot be printed. */

static bool append_value(struct cel_meter *meter, const struct cel_value *value, size_t depth,
                         struct buf *out);

static int compare_entries(const void *a, const void *b)
{
    return cel_compare_bytes(((const struct cel_value *)a)->text,
                             ((const struct cel_value *)b)->text);
}

/* The entries of a map are sorted by their text. */
static bool append_collection(struct cel_meter *meter, const struct cel_value *value, size_t depth,
                              struct buf *out)
{
    const bool is_map = value->kind == CEL_MAP;
    struct cel_builder entries = {.meter = meter};
    bool is_printable = true;
    for (struct cel_cursor cursor = {.of = value}; is_printable && cel_next(meter, &cursor);) {
        struct buf entry = CEL_BUF;
        if (is_map) {
            is_printable = append_value(meter, &cursor.key, depth, &entry);
            buf_append_byte(&entry, ':');
        }
        is_printable = is_printable && append_value(meter, &cursor.value, depth, &entry);
        cel_append(&entries, cel_take_text(meter, CEL_STRING, &entry));
    }
    if (is_map && entries.count > 0 && cel_spend(meter, 32 * entries.count))
        ARRAY_SORT(entries.items, entries.count, compare_entries);
    buf_append_byte(out, is_map ? '{' : '[');
    for (size_t i = 0; i < entries.count && meter->halt == NULL; i++) {
        buf_append_text(out, i > 0 ? ", " : "");
        buf_append_bytes(out, entries.items[i].text);
    }
    buf_append_byte(out, is_map ? '}' : ']');
    return is_printable;
}

/* Inside a collection, a value is written as its literal. */
static bool append_value(struct cel_meter *meter, const struct cel_value *value, size_t depth,
                         struct buf *out)
{
    const enum cel_kind kind = value->kind;
    const uint64_t steps = kind == CEL_DOUBLE ? CEL_DOUBLE_STEPS : 16 + 4 * cel_weight(value);
    if (!cel_descend(meter, depth, CEL_DEPTH_MAX) || !cel_spend(meter, steps) ||
        (kind == CEL_BYTES && cel_string_of_bytes(value->text).kind == CEL_ERROR))
        return false;
    if (kind == CEL_LIST || kind == CEL_MAP)
        return append_collection(meter, value, depth + 1, out);
    if (kind == CEL_NULL || kind == CEL_TYPE) {
        buf_append_text(out, kind == CEL_NULL ? "null" : cel_kind_name(value->type));
    } else if (depth == 0 && kind == CEL_BYTES) {
        buf_append_bytes(out, value->text);
    } else if (depth > 0 && (kind == CEL_STRING || kind == CEL_BYTES)) {
        buf_append_text(out, kind == CEL_BYTES ? "b" : "");
        cel_append_quoted(value->text, out);
    } else if (depth > 0 && kind == CEL_DOUBLE) {
        buf_printf(out, "%.6f", value->real);
    } else if (depth > 0 && (kind == CEL_DURATION || kind == CEL_TIMESTAMP)) {
        buf_append_text(out, kind == CEL_DURATION ? "duration(\"" : "timestamp(\"");
        (void)cel_append_scalar(value, out);
        buf_append_text(out, "\")");
    } else {
        return kind < CEL_LIST && cel_append_scalar(value, out);
    }
    return true;
}

/* ---- Other clauses */

static void append_integer(const struct cel_value *value, char verb, struct buf *out)
{
    const bool is_negative = value->kind == CEL_INT && value->integer < 0;
    const unsigned base = verb == 'b' ? 2 : verb == 'o' ? 8 : verb == 'd' ? 10 : 16;
    uint64_t magnitude = value->kind == CEL_BOOL ? value->boolean
                         : is_negative           ? 0 - value->natural
                                                 : value->natural;
    char digits[65] = "", *at = &digits[64];
    do
        *--at = (verb == 'X' ? "0123456789ABCDEF" : "0123456789abcdef")[magnitude % base];
    while ((magnitude /= base) > 0);
    buf_printf(out, "%s%s", is_negative ? "-" : "", at);
}

/* cel-go formats for the locale en-US: it groups thousands, and writes a power of ten. */
static void append_real(double number, char verb, int precision, struct buf *out)
{
    static const char *const superscripts[] = {"⁰", "¹", "²", "³", "⁴", "⁵", "⁶", "⁷", "⁸", "⁹"};
    buf_auto_t plain = BUF_INIT;
    if (!__builtin_isfinite(number))
        buf_append_text(&plain, __builtin_isnan(number) ? "NaN" : number > 0 ? "∞" : "-∞");
    else
        buf_printf(&plain, verb == 'f' ? "%.*f" : "%.*e", verb == 'f' ? precision : 6, number);
    const char *at = buf_text(&plain);
    if (*at == '-')
        buf_append_byte(out, (uint8_t)*at++);
    for (size_t left = strspn(at, "0123456789"); left > 0; left--)
        buf_printf(out, "%c%s", *at++, left > 1 && left % 3 == 1 ? "," : "");
    buf_append(out, at, strcspn(at, "e"));
    if ((at = strchr(at, 'e')) != NULL) {
        buf_printf(out, "×10%s", at[1] == '-' ? "⁻" : "");
        for (at += 2; *at != '\0'; at++)
            buf_append_text(out, superscripts[*at - '0']);
    }
}

const char *cel_clause_demand(char verb, enum cel_kind kind)
{
    static const uint32_t integers = CEL_KIND(INT) | CEL_KIND(UINT);
    static const struct {
        const char *verbs;
        uint32_t kinds;
        const char *demand;
    } clauses[] = {
        {"s", (CEL_KIND(OBJECT) - 1) | CEL_KIND(TYPE),
         "string clause can only be used on strings, bools, bytes, ints, doubles, maps, lists, "
         "types, durations, and timestamps"},
        {"f", CEL_KIND(DOUBLE), "fixed-point clause can only be used on doubles"},
        {"e", CEL_KIND(DOUBLE), "scientific clause can only be used on doubles"},
        {"xX", integers | CEL_TEXTS,
         "only integers, byte buffers, and strings can be formatted as hex"},
        {"b", integers | CEL_KIND(BOOL), "only integers and bools can be formatted as binary"},
        {"o", integers, "octal clause can only be used on integers"},
        {"d", integers, "decimal clause can only be used on integers"},
    };
    size_t i = 0;
    while (i + 1 < ARRAY_LENGTH(clauses) && strchr(clauses[i].verbs, verb) == NULL)
        i++;
    return (clauses[i].kinds & 1u << kind) != 0 ? NULL : clauses[i].demand;
}

/* Returns NULL, or what the clause accepts. */
static const char *append_clause(struct cel_meter *meter, const struct cel_value *value,
                                 struct cel_clause clause, struct buf *out)
{
    const char *demand = cel_clause_demand(clause.verb, value->kind);
    const bool is_real = value->kind == CEL_DOUBLE;
    if (clause.verb == 's')
        return append_value(meter, value, 0, out) ? NULL : cel_clause_demand('s', CEL_ERROR);
    if (demand != NULL ||
        !cel_spend(meter, is_real ? 4 * CEL_DOUBLE_STEPS : 32 + 32 * cel_weight(value)))
        return demand;
    if (is_real)
        append_real(value->real, clause.verb, clause.precision, out);
    else if (value->kind == CEL_STRING || value->kind == CEL_BYTES)
        for (size_t i = 0; i < value->text.size_bytes; i++)
            buf_printf(out, clause.verb == 'x' ? "%02x" : "%02X", value->text.data[i]);
    else
        append_integer(value, clause.verb, out);
    return NULL;
}

struct cel_value cel_read_clause(struct cel_meter *meter, const char **at, size_t index,
                                 size_t arguments_count, struct cel_clause *ret_clause)
{
    long precision = 6;
    if (**at != '\0' && index >= arguments_count)
        return cel_printf(meter, CEL_ERROR, "index %zu out of range", index);
    if (**at == '.' && is_digit((*at)[1])) {
        precision = strtol(*at + 1, NULL, 10);
        *at += 1 + strspn(*at + 1, "0123456789");
    }
    const char verb = **at;
    if (verb == '\0')
        return cel_error("unexpected end of string");
    if (precision > PRECISION_MAX)
        return cel_error("could not parse formatting clause: precision exceeds 100");
    if (strchr("sdfebxXo", *(*at)++) == NULL)
        return cel_printf(
            meter, CEL_ERROR,
            "could not parse formatting clause: unrecognized formatting clause \"%c\"", verb);
    *ret_clause = (struct cel_clause){verb, (int)precision};
    return CEL_NONE;
}

/* Formats the next argument by the clause after a '%'. Returns an error, or any other value. */
static struct cel_value take_clause(struct cel_meter *meter, const char **at,
                                    struct cel_cursor *arguments, struct buf *out)
{
    struct cel_clause clause = {.verb = 's'};
    const struct cel_value read = cel_read_clause(meter, at, arguments->visited_count,
                                                  arguments->of->collection.count, &clause);
    if (read.kind == CEL_ERROR || !cel_next(meter, arguments))
        return read;
    const char *demand = append_clause(meter, &arguments->value, clause, out);
    if (demand == NULL || arguments->value.kind == CEL_ERROR)
        return arguments->value;
    return cel_printf(meter, CEL_ERROR, CEL_CLAUSE_ERROR, demand,
                      cel_kind_name(arguments->value.kind));
}

static struct cel_value format(const struct cel_call *call)
{
    const char *at = cel_c_string(call->meter, call->arguments[0].text);
    struct cel_cursor arguments = {.of = &call->arguments[1]};
    struct buf out = CEL_BUF;
    while (*at != '\0' && cel_spend(call->meter, 1)) {
        if (*at != '%' || *++at == '%') {
            buf_append_byte(&out, (uint8_t)*at++);
            continue;
        }
        const struct cel_value result = take_clause(call->meter, &at, &arguments, &out);
        if (result.kind == CEL_ERROR) {
            buf_fini(&out);
            return result;
        }
    }
    return cel_take_text(call->meter, CEL_STRING, &out);
}

static const struct cel_overload overloads[] = {
    {"format", ".string list(dyn) -> string", format, CEL_COST_SCAN},
    {"strings.quote", "string -> string", quote, CEL_COST_SCAN},
};
const struct cel_library cel_printing = {overloads, ARRAY_LENGTH(overloads)};
