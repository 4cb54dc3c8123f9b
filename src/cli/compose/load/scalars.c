/* Converts scalars to the type of their field. Any of them may be written as a string, because
 * interpolation yields only strings. */
#include <ctype.h>
#include <errno.h>
#include <float.h>
#include <inttypes.h>
#include <math.h>
#include <stdlib.h>
#include <strings.h>

#include "base/array.h"
#include "base/text.h"
#include "src/cli/compose/load/load.h"

#define SECOND_NS INT64_C(1000000000)
#define MINUTE_NS (60 * SECOND_NS)
#define HOUR_NS   (60 * MINUTE_NS)
/* Sizes and durations must stay below this, so that they fit into 63 bits. */
#define MAGNITUDE_MAX 9e18

/* Formats a float as Go's %v does: with the fewest digits that preserve it. */
static json_t *format_real(double number)
{
    char text[32];
    int digits = 1;
    for (;; digits++) {
        TEXT_FORMAT(text, "%.*e", digits - 1, number);
        if (digits == DBL_DECIMAL_DIG || strtod(text, NULL) == number)
            break;
    }
    return number > -1e6 && number < 1e6 ? json_sprintf("%.*g", digits, number) : json_string(text);
}

static json_t *to_scalar(json_t *value)
{
    if (json_is_boolean(value))
        return json_string(json_is_true(value) ? "true" : "false");
    if (json_is_integer(value))
        return json_sprintf("%" JSON_INTEGER_FORMAT, json_integer_value(value));
    if (json_is_real(value))
        return format_real(json_real_value(value));
    return json_is_string(value) ? json_incref(value) : NULL;
}

static json_t *to_text(json_t *value)
{
    return json_is_string(value) ? json_incref(value) : NULL;
}

static json_t *to_boolean(json_t *value)
{
    static const char *const words[] = {"false", "true", "n", "y", "no", "yes", "off", "on"};
    for (size_t i = 0; i < ARRAY_LENGTH(words); i++)
        if (strcasecmp(json_text(value), words[i]) == 0)
            return json_boolean(i % 2 == 1);
    return json_is_boolean(value) ? value : NULL;
}

static json_t *parse_integer(json_t *value, int base)
{
    const char *text = json_text(value);
    char *end = NULL;
    if (json_is_integer(value))
        return json_incref(value);
    errno = 0;
    long long number = strtoll(text, &end, base);
    bool is_valid = end != text && *end == '\0' && errno == 0 && !isspace((unsigned char)*text);
    return is_valid ? json_integer(number) : NULL;
}

static json_t *to_integer(json_t *value)
{
    return parse_integer(value, 10);
}

static json_t *to_count(json_t *value)
{
    return strcasecmp(json_text(value), "all") == 0 ? json_integer(-1) : to_integer(value);
}

static json_t *to_mode(json_t *value)
{
    json_auto_t *mode = parse_integer(value, 8);
    return mode != NULL ? json_sprintf("0%llo", (unsigned long long)json_integer_value(mode))
                        : NULL;
}

static json_t *to_number(json_t *value)
{
    char *end = NULL;
    if (json_is_number(value))
        return json_incref(value);
    double number = strtod(json_text(value), &end);
    return end != json_text(value) && *end == '\0' && isfinite(number) ? json_real(number) : NULL;
}

/* Parses digits with an optional fraction, and advances `*text`. Returns -1 if there are none. */
static double take_decimal(const char **text)
{
    char *end = NULL;
    size_t length = strspn(*text, "0123456789.");
    double number = strtod(*text, &end);
    bool is_valid = length > 0 && end == *text + length;
    *text += length;
    return is_valid ? number : -1;
}

/* Accepts sizes such as "512m", "1.5GB" and "2 GiB". All units are powers of 1024. */
static json_t *to_bytes(json_t *value)
{
    static const char units[] = "kmgtp";
    json_auto_t *integer = to_integer(value);
    if (integer != NULL)
        return to_scalar(integer);
    const char *text = json_text(value);
    double size_bytes = take_decimal(&text);
    text += *text == ' ';
    const char *unit = *text != '\0' ? strchr(units, tolower((unsigned char)*text)) : NULL;
    if (unit != NULL) {
        size_bytes *= (double)(UINT64_C(1024) << 10 * (unit - units));
        text += strcasecmp(text + 1, "ib") == 0 ? 2 : 1;
    }
    if (size_bytes < 0 || size_bytes > MAGNITUDE_MAX ||
        (*text != '\0' && strcasecmp(text, "b") != 0))
        return NULL;
    return json_sprintf("%" PRId64, (int64_t)size_bytes);
}

bool scalar_duration(const char *text, int64_t *ret_duration_ns)
{
    static const struct {
        const char *name;
        int64_t duration_ns;
    } units[] = {{"ns", 1},       {"us", 1000},        {"µs", 1000},
                 {"ms", 1000000}, {"s", SECOND_NS},    {"m", MINUTE_NS},
                 {"h", HOUR_NS},  {"d", 24 * HOUR_NS}, {"w", 7 * 24 * HOUR_NS},
                 {NULL, 0}};
    double sum_ns = 0;
    if (string_equal(text, "0"))
        text = "0s";
    do {
        double number = take_decimal(&text);
        size_t i = 0;
        while (units[i].name != NULL && !string_has_prefix(text, units[i].name))
            i++;
        sum_ns += number * (double)units[i].duration_ns;
        if (number < 0 || units[i].name == NULL || sum_ns > MAGNITUDE_MAX)
            return false;
        text += strlen(units[i].name);
    } while (*text != '\0');
    *ret_duration_ns = (int64_t)(sum_ns + 0.5);
    return true;
}

/* Formats a duration as Go does, such as "1h0m30s" or "1.5ms". */
static json_t *to_duration(json_t *value)
{
    int64_t duration_ns = 0;
    if (!scalar_duration(json_text(value), &duration_ns))
        return NULL;
    double seconds = (double)(duration_ns % MINUTE_NS) / 1e9;
    int64_t minutes = duration_ns % HOUR_NS / MINUTE_NS;
    if (duration_ns >= HOUR_NS)
        return json_sprintf("%" PRId64 "h%" PRId64 "m%.11gs", duration_ns / HOUR_NS, minutes,
                            seconds);
    if (duration_ns >= MINUTE_NS)
        return json_sprintf("%" PRId64 "m%.11gs", minutes, seconds);
    if (duration_ns >= SECOND_NS || duration_ns == 0)
        return json_sprintf("%.11gs", seconds);
    if (duration_ns >= 1000000)
        return json_sprintf("%.9gms", seconds * 1e3);
    return duration_ns >= 1000 ? json_sprintf("%.9gµs", seconds * 1e6)
                               : json_sprintf("%" PRId64 "ns", duration_ns);
}

json_t *scalar_convert(struct compose_source *source, enum spec_type type, json_t *value,
                       const struct model_path *path)
{
    static const struct {
        json_t *(*convert)(json_t *value);
        const char *expected;
    } types[] = {
        [SPEC_TEXT] = {to_text, "a string"},
        [SPEC_SCALAR] = {to_scalar, "a string, number or boolean"},
        [SPEC_BOOLEAN] = {to_boolean, "true or false"},
        [SPEC_INTEGER] = {to_integer, "an integer"},
        [SPEC_NUMBER] = {to_number, "a number"},
        [SPEC_BYTES] = {to_bytes, "a size such as 512m"},
        [SPEC_DURATION] = {to_duration, "a duration such as 1m30s"},
        [SPEC_MODE] = {to_mode, "a file mode such as 0440"},
        [SPEC_COUNT] = {to_count, "an integer or `all`"},
    };
    json_t *result = types[type].convert(value);
    return result != NULL ? result : source_error(source, path, "must be %s", types[type].expected);
}
