/* Timestamps in the years 1 to 9999 and durations, both with nanoseconds, as Go's time package has
 * them. units/timestamp.c covers neither that range nor that precision. */
#include <inttypes.h>
#include <stdlib.h>

#include "base/array.h"
#include "base/ascii.h"
#include "base/text.h"
#include "src/model/cel/library.h"
#include "src/model/units/time_zones.h"

#define SECOND_NS   INT64_C(1000000000)
#define DAY_S       86400
#define EPOCH_DAYS  719162 /* From 0001-01-01 to 1970-01-01. */
#define SECONDS_MIN (-(int64_t)EPOCH_DAYS * DAY_S)
#define SECONDS_MAX INT64_C(253402300799)

enum field { YEAR, MONTH, DATE, HOUR, MINUTE, SECOND, MILLISECOND, MONTH_DAY, YEAR_DAY, WEEKDAY };

/* Returns the days from 1970 to the first of a month, from 1 to 13, of a year from 0 on. */
static int64_t days_before(int64_t year, int64_t month)
{
    static const int16_t days[] = {0, 31, 59, 90, 120, 151, 181, 212, 243, 273, 304, 334, 365};
    const int64_t leap = year - (month <= 2) + 400; /* Shifted by a cycle, which has 97. */
    return (year - 1) * 365 + leap / 4 - leap / 100 + leap / 400 - 97 + days[month - 1] -
           EPOCH_DAYS;
}

static void split(struct cel_time time, int64_t ret_fields[static WEEKDAY + 1])
{
    const int64_t shift_days = EPOCH_DAYS + 371; /* A multiple of 7 before the year 1. */
    const int64_t shifted = time.seconds + time.offset_seconds + shift_days * DAY_S;
    const int64_t days = shifted / DAY_S - shift_days;
    int64_t year = shifted / DAY_S / 366, month = 1;
    while (days_before(year + 1, 1) <= days)
        year++;
    while (days_before(year, month + 1) <= days)
        month++;
    ret_fields[YEAR] = year;
    ret_fields[MONTH] = month - 1;
    ret_fields[MONTH_DAY] = days - days_before(year, month);
    ret_fields[DATE] = ret_fields[MONTH_DAY] + 1;
    ret_fields[YEAR_DAY] = days - days_before(year, 1);
    ret_fields[WEEKDAY] = (shifted / DAY_S + 1) % 7;
    ret_fields[HOUR] = shifted % DAY_S / 3600;
    ret_fields[MINUTE] = shifted % 3600 / 60;
    ret_fields[SECOND] = shifted % 60;
    ret_fields[MILLISECOND] = time.nanoseconds / 1000000;
}

/* ---- Text */

/* Matches a layout such as "##:##", and stores the number of each run of '#'. */
static bool take_layout(const char **at, const char *layout, int32_t *ret_numbers)
{
    for (*ret_numbers = 0; *layout != '\0'; layout++, ++*at) {
        if (*layout == '#' ? !is_digit(**at) : **at != *layout)
            return false;
        if (*layout == '#')
            *ret_numbers = *ret_numbers * 10 + (**at - '0');
        else
            *++ret_numbers = 0;
    }
    return true;
}

static bool take_date(const char **at, struct cel_time *ret_time)
{
    int32_t date[3];
    if (!take_layout(at, "####-##-##", date) || date[MONTH] < 1 || date[MONTH] > 12)
        return false;
    const int64_t days = days_before(date[YEAR], date[MONTH]) + date[DATE] - 1;
    *ret_time = (struct cel_time){.seconds = days * DAY_S};
    return date[DATE] >= 1 && days < days_before(date[YEAR], date[MONTH] + 1);
}

static bool parse_offset(const char *text, int32_t *ret_seconds)
{
    int32_t parts[2];
    const char *at = text + 1;
    if ((*text != '+' && *text != '-') || !take_layout(&at, "##:##", parts) || *at != '\0')
        return false;
    *ret_seconds = (*text == '-' ? -60 : 60) * (parts[0] * 60 + parts[1]);
    return parts[0] <= 24 && parts[1] <= 60;
}

/* Reads the digits after a decimal point, as a fraction of `unit`. */
static int64_t take_fraction(const char **at, int64_t unit)
{
    __int128 numerator = 0, denominator = 1;
    for (; is_digit(**at); ++*at) {
        if (denominator < INT64_MAX) {
            numerator = numerator * 10 + (**at - '0');
            denominator *= 10;
        }
    }
    return (int64_t)(numerator * unit / denominator);
}

static struct cel_value timestamp_of(struct cel_time time)
{
    if (time.seconds < SECONDS_MIN || time.seconds > SECONDS_MAX)
        return cel_error("timestamp overflow");
    return (struct cel_value){.kind = CEL_TIMESTAMP, .time = time};
}

bool cel_parse_date(const char *text, struct cel_value *ret_value)
{
    struct cel_time time;
    if (!take_date(&text, &time) || *text != '\0')
        return false;
    *ret_value = timestamp_of(time);
    return true;
}

bool cel_parse_timestamp(const char *text, struct cel_value *ret_value)
{
    struct cel_time time;
    int32_t clock[3];
    if (!take_date(&text, &time) || *text++ != 'T' || !take_layout(&text, "##:##:##", clock) ||
        clock[0] > 23 || clock[1] > 59 || clock[2] > 59)
        return false;
    if (*text == '.' && is_digit(text[1])) {
        text++;
        time.nanoseconds = (int32_t)take_fraction(&text, SECOND_NS);
    }
    if (!string_equal(text, "Z") && !parse_offset(text, &time.offset_seconds))
        return false;
    time.seconds += clock[0] * 3600 + clock[1] * 60 + clock[2] - time.offset_seconds;
    *ret_value = timestamp_of(time);
    return true;
}

/* Returns the nanoseconds of a unit, or 0. Only a schema's durations have days and weeks. */
static int64_t take_unit(const char **at, bool has_days)
{
    static const struct {
        const char *name;
        int64_t duration_ns;
    } units[] = {{"ns", 1},
                 {"us", 1000},
                 {"\u00b5s", 1000},
                 {"\u03bcs", 1000},
                 {"ms", 1000000},
                 {"s", SECOND_NS},
                 {"m", 60 * SECOND_NS},
                 {"h", 3600 * SECOND_NS},
                 {"d", DAY_S * SECOND_NS},
                 {"w", 7 * DAY_S * SECOND_NS}};
    for (size_t i = 0; i < ARRAY_LENGTH(units) - (has_days ? 0 : 2); i++) {
        if (string_has_prefix(*at, units[i].name)) {
            *at += strlen(units[i].name);
            return units[i].duration_ns;
        }
    }
    return 0;
}

bool cel_parse_duration(const char *text, bool has_days, struct cel_value *ret_value)
{
    const bool is_negative = *text == '-';
    const char *at = text + (is_negative || *text == '+');
    __int128 total_ns = 0;
    for (bool is_done = string_equal(at, "0"); !is_done; is_done = *at == '\0') {
        const char *start = at, *fraction = at + strspn(at, "0123456789");
        const bool has_whole = fraction > start;
        fraction += *fraction == '.';
        at = fraction + strspn(fraction, "0123456789");
        const int64_t unit_ns = has_whole || at > fraction ? take_unit(&at, has_days) : 0;
        total_ns +=
            (__int128)strtoull(start, NULL, 10) * unit_ns + take_fraction(&fraction, unit_ns);
        if (unit_ns == 0 || total_ns > (__int128)INT64_MAX + is_negative)
            return false;
    }
    *ret_value = (struct cel_value){.kind = CEL_DURATION,
                                    .integer = (int64_t)(is_negative ? -total_ns : total_ns)};
    return true;
}

static void append_fraction(int64_t nanoseconds, struct buf *out)
{
    int digits_count = 9;
    if (nanoseconds == 0)
        return;
    for (; nanoseconds % 10 == 0; nanoseconds /= 10)
        digits_count--;
    buf_printf(out, ".%0*" PRId64, digits_count, nanoseconds);
}

void cel_append_duration(int64_t duration_ns, struct buf *out)
{
    const int64_t sign = duration_ns < 0 ? -1 : 1;
    buf_printf(out, "%s%" PRId64, sign < 0 ? "-" : "", duration_ns / SECOND_NS * sign);
    append_fraction(duration_ns % SECOND_NS * sign, out);
    buf_append_byte(out, 's');
}

void cel_append_timestamp(struct cel_time time, struct buf *out)
{
    const int minutes = abs(time.offset_seconds) / 60;
    int64_t fields[WEEKDAY + 1];
    split(time, fields);
    buf_printf(out, "%04d-%02d-%02dT%02d:%02d:%02d", (int)fields[YEAR], (int)fields[MONTH] + 1,
               (int)fields[DATE], (int)fields[HOUR], (int)fields[MINUTE], (int)fields[SECOND]);
    append_fraction(time.nanoseconds, out);
    if (minutes == 0)
        buf_append_byte(out, 'Z');
    else
        buf_printf(out, "%c%02d:%02d", time.offset_seconds < 0 ? '-' : '+', minutes / 60,
                   minutes % 60);
}

/* ---- Functions */

static struct cel_value parse(const struct cel_call *call)
{
    const char *text = cel_c_string(call->meter, call->arguments[0].text);
    struct cel_value value;
    if (!cel_spend(call->meter, CEL_TIME_BYTE_STEPS * call->arguments[0].text.size_bytes))
        text = "";
    if (call->variant == CEL_DURATION ? cel_parse_duration(text, false, &value)
                                      : cel_parse_timestamp(text, &value))
        return value;
    return cel_conversion_error(call->meter, (enum cel_kind)call->variant);
}

static struct cel_value from_seconds(const struct cel_call *call)
{
    return timestamp_of((struct cel_time){.seconds = call->arguments[0].integer});
}

static __int128 nanoseconds_of(const struct cel_value *value)
{
    if (value->kind == CEL_DURATION)
        return value->integer;
    return (__int128)value->time.seconds * SECOND_NS + value->time.nanoseconds;
}

/* The variant is the sign of the second operand. */
static struct cel_value add(const struct cel_call *call)
{
    const struct cel_value *a = &call->arguments[0], *b = &call->arguments[1];
    const __int128 sum_ns = nanoseconds_of(a) + call->variant * nanoseconds_of(b);
    if (a->kind == b->kind)
        return sum_ns != (int64_t)sum_ns
                   ? cel_error("integer overflow")
                   : (struct cel_value){.kind = CEL_DURATION, .integer = (int64_t)sum_ns};
    struct cel_time time = (a->kind == CEL_TIMESTAMP ? a : b)->time;
    time.nanoseconds = (int32_t)((sum_ns % SECOND_NS + SECOND_NS) % SECOND_NS);
    time.seconds = (int64_t)((sum_ns - time.nanoseconds) / SECOND_NS);
    return timestamp_of(time);
}

static struct cel_value get_field(const struct cel_call *call)
{
    struct cel_time time = call->arguments[0].time;
    const char *name = call->count > 1 ? cel_c_string(call->meter, call->arguments[1].text) : "";
    int64_t fields[WEEKDAY + 1];
    time.offset_seconds = 0;
    if (*name != '\0' && !parse_offset(name, &time.offset_seconds)) {
        const struct zone *zone = cel_spend(call->meter, 512) ? zone_find(name) : NULL;
        if (zone == NULL)
            return cel_printf(call->meter, CEL_ERROR, "unknown time zone %s", name);
        time.offset_seconds =
            60 * zone_offset(zone, time.seconds > 0 ? (uint64_t)time.seconds / 60 : 0);
    }
    (void)cel_spend(call->meter, 32);
    split(time, fields);
    return CEL_INT_OF(fields[call->variant]);
}

/* The variant is the milliseconds of the unit. */
static struct cel_value get_total(const struct cel_call *call)
{
    return CEL_INT_OF(call->arguments[0].integer / 1000000 / call->variant);
}

/* clang-format off */
#define GETTER(name, field)                                                                        \
    {name, ".timestamp -> int", get_field, .variant = field},                                      \
    {name, ".timestamp string -> int", get_field, .variant = field}
/* clang-format on */

static const struct cel_overload overloads[] = {
    {"duration", "string -> duration", parse, .variant = CEL_DURATION},
    {"timestamp", "string -> timestamp", parse, .variant = CEL_TIMESTAMP},
    {"timestamp", "int -> timestamp", from_seconds},
    {"_+_", "timestamp duration -> timestamp", add, .variant = 1},
    {"_+_", "duration timestamp -> timestamp", add, .variant = 1},
    {"_-_", "timestamp duration -> timestamp", add, .variant = -1},
    {"_-_", "timestamp timestamp -> duration", add, .variant = -1},
    GETTER("getFullYear", YEAR),
    GETTER("getMonth", MONTH),
    GETTER("getDate", DATE),
    GETTER("getDayOfMonth", MONTH_DAY),
    GETTER("getDayOfYear", YEAR_DAY),
    GETTER("getDayOfWeek", WEEKDAY),
    GETTER("getHours", HOUR),
    GETTER("getMinutes", MINUTE),
    GETTER("getSeconds", SECOND),
    GETTER("getMilliseconds", MILLISECOND),
    {"getHours", ".duration -> int", get_total, .variant = 3600000},
    {"getMinutes", ".duration -> int", get_total, .variant = 60000},
    {"getSeconds", ".duration -> int", get_total, .variant = 1000},
    {"getMilliseconds", ".duration -> int", get_total, .variant = 1},
};
const struct cel_library cel_times = {overloads, ARRAY_LENGTH(overloads)};
