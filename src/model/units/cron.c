#include "model/units/cron.h"

#include <string.h>
#include <strings.h>

#include "base/array.h"
#include "base/text.h"
#include "model/units/timestamp.h"
#include "src/model/units/time_zones.h"

#define HOUR_MINUTES 60
#define DAY_MINUTES  ((uint64_t)24 * HOUR_MINUTES)
/* Daylight saving changes happen on a quarter hour. */
#define QUARTER_MINUTES 15

/* ---- Parsing */

struct field {
    const char *title;
    uint32_t min, max;
    const char *const *names; /* Names of the values, starting with `min`, or NULL. */
};

static const char *const month_names[] = {"jan", "feb", "mar", "apr", "may", "jun", "jul",
                                          "aug", "sep", "oct", "nov", "dec", NULL};
static const char *const weekday_names[] = {"sun", "mon", "tue", "wed", "thu", "fri", "sat", NULL};

enum { MINUTE, HOUR, DAY, MONTH, WEEKDAY, FIELDS_COUNT };
static const struct field fields[FIELDS_COUNT] = {
    [MINUTE] = {"minute", 0, 59, NULL},
    [HOUR] = {"hour", 0, 23, NULL},
    [DAY] = {"day of the month", 1, 31, NULL},
    [MONTH] = {"month", 1, 12, month_names},
    [WEEKDAY] = {"day of the week", 0, 6, weekday_names},
};

static const struct {
    const char *name, *meaning;
} shorthands[] = {
    {"@yearly", "0 0 1 1 *"}, {"@annually", "0 0 1 1 *"}, {"@monthly", "0 0 1 * *"},
    {"@weekly", "0 0 * * 0"}, {"@daily", "0 0 * * *"},    {"@midnight", "0 0 * * *"},
    {"@hourly", "0 * * * *"},
};

/* Consumes a number or name from `*text`. Returns false if there is none. */
static bool take_value(const struct field *field, const char **text, uint32_t *ret_value)
{
    size_t digits = strspn(*text, "0123456789");
    for (uint32_t i = 0; digits == 0 && field->names != NULL && field->names[i] != NULL; i++)
        if (strncasecmp(*text, field->names[i], 3) == 0) {
            *ret_value = field->min + i;
            *text += 3;
            return true;
        }
    if (digits == 0 || digits > 4)
        return false;
    *ret_value = 0;
    for (size_t i = 0; i < digits; i++)
        *ret_value = *ret_value * 10 + (uint32_t)((*text)[i] - '0');
    *text += digits;
    return true;
}

/* Consumes "*", "5" or "1-5", with an optional "/STEP", and adds its values to `set`. Returns false
 * if it is invalid. */
static bool take_range(const struct field *field, const char **text, uint64_t *set, bool *every)
{
    uint32_t first = field->min, last = field->max, step = 1;
    bool star = **text == '*' || **text == '?', single = false;
    if (star) {
        (*text)++;
    } else {
        if (!take_value(field, text, &first))
            return false;
        last = first;
        single = **text != '-';
        if (!single && (++*text, !take_value(field, text, &last)))
            return false;
    }
    if (**text == '/') {
        ++*text;
        if (strspn(*text, "0123456789") == 0 || !take_value(field, text, &step) || step == 0)
            return false;
        last = single ? field->max : last;
    }
    if (first < field->min || last > field->max || first > last)
        return false;
    for (uint32_t value = first; value <= last; value += step)
        *set |= (uint64_t)1 << value;
    *every = *every || (star && step == 1);
    return true;
}

static int parse_field(const struct field *field, const char **text, uint64_t *ret_set,
                       bool *ret_every, struct error *error)
{
    const char *begin = *text += strspn(*text, " \t");
    bool valid = false;
    *ret_set = 0;
    *ret_every = false;
    do
        valid = take_range(field, text, ret_set, ret_every);
    while (valid && **text == ',' && (++*text, true));
    if (valid && (**text == '\0' || **text == ' ' || **text == '\t'))
        return 0;
    int length = (int)strcspn(begin, " \t");
    if (length == 0)
        return error_set(error, ERROR_INVALID,
                         "is missing the %s; the fields are minute, hour, day of the month, month "
                         "and day of the week",
                         field->title);
    return error_set(
        error, ERROR_INVALID,
        "'%.*s' is not a valid %s: use * or values from %u to %u, as in 5, 1-5, 1,3 or */2",
        length < 40 ? length : 40, begin, field->title, field->min, field->max);
}

/* Returns false if the schedule has only impossible dates, such as February 30. */
static bool day_exists(const struct model_schedule *schedule)
{
    static const uint32_t days[] = {31, 29, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31};
    for (uint32_t month = 1; month <= 12; month++)
        for (uint32_t day = 1; (schedule->months >> month & 1) != 0 && day <= days[month - 1];
             day++)
            if ((schedule->days >> day & 1) != 0)
                return true;
    return schedule->either_day;
}

int model_schedule_parse(const char *text, struct model_schedule *ret_schedule, struct error *error)
{
    uint64_t sets[FIELDS_COUNT];
    bool every[FIELDS_COUNT];
    for (size_t i = 0; i < ARRAY_LENGTH(shorthands); i++)
        if (string_equal(text, shorthands[i].name))
            text = shorthands[i].meaning;
    if (text[0] == '@')
        return error_set(error, ERROR_INVALID,
                         "'%.40s' must be @hourly, @daily, @weekly, @monthly or @yearly; for every "
                         "five minutes, use */5 * * * *",
                         text);
    if (strstr(text, "TZ=") != NULL)
        return error_set(error, ERROR_INVALID,
                         "must not contain a time zone; use the timeZone field");
    for (size_t i = 0; i < FIELDS_COUNT; i++)
        if (parse_field(&fields[i], &text, &sets[i], &every[i], error) < 0)
            return -1;
    if (text[strspn(text, " \t")] != '\0')
        return error_set(error, ERROR_INVALID, "has more than five fields");
    const struct model_schedule schedule = {.minutes = sets[MINUTE],
                                            .hours = (uint32_t)sets[HOUR],
                                            .days = (uint32_t)sets[DAY],
                                            .months = (uint32_t)sets[MONTH],
                                            .weekdays = (uint32_t)sets[WEEKDAY],
                                            .either_day = !every[DAY] && !every[WEEKDAY],
                                            .zone = zone_find("UTC")};
    if (!day_exists(&schedule))
        return error_set(error, ERROR_INVALID,
                         "never runs: that day does not exist in the given months");
    *ret_schedule = schedule;
    return 0;
}

int model_schedule_set_zone(struct model_schedule *schedule, const char *name, struct error *error)
{
    const struct zone *zone = zone_find(name[0] != '\0' ? name : "UTC");
    if (zone == NULL)
        return error_set(error, ERROR_INVALID,
                         "unknown time zone '%.64s'; use a name such as Europe/Berlin, Etc/UTC or "
                         "Etc/GMT-1 (one hour ahead of UTC)",
                         name);
    schedule->zone = zone;
    return 0;
}

/* ---- Searching */

static bool is_day(const struct model_schedule *schedule, const struct timestamp_date *date)
{
    bool day = (schedule->days >> date->day & 1) != 0;
    bool weekday = (schedule->weekdays >> date->weekday & 1) != 0;
    return (schedule->months >> date->month & 1) != 0 &&
           (schedule->either_day ? day || weekday : day && weekday);
}

/* Returns how many minutes the search can skip from a `date` that does not match. `back` selects
 * the direction. A long skip stops well short of the month or day boundary, in case it crosses a
 * daylight saving change. */
static uint64_t step_from(const struct model_schedule *schedule, const struct timestamp_date *date,
                          bool back)
{
    uint32_t days = back ? date->day : 28 - (date->day < 28 ? date->day : 28);
    uint32_t hours = back ? date->hour : 23 - date->hour;
    uint32_t minutes = date->minute % QUARTER_MINUTES;
    bool is_due_day = is_day(schedule, date);
    if (is_due_day && (schedule->hours >> date->hour & 1) != 0)
        return 1;
    if ((schedule->months >> date->month & 1) == 0 && days > 1)
        return (uint64_t)(days - 1) * DAY_MINUTES;
    if (!is_due_day && hours > 2)
        return (uint64_t)(hours - 2) * HOUR_MINUTES;
    return back ? minutes + 1 : QUARTER_MINUTES - minutes;
}

static uint64_t search(const struct model_schedule *schedule, uint64_t after, uint64_t until,
                       bool back)
{
    uint64_t count = until > after ? until - after : 0;
    for (uint64_t passed = 0; passed < count;) {
        uint64_t minute = back ? until - passed : after + 1 + passed;
        int64_t local = (int64_t)minute + zone_offset(schedule->zone, minute);
        const struct timestamp_date date = timestamp_split((uint64_t)(local > 0 ? local : 0) * 60);
        if (is_day(schedule, &date) && (schedule->hours >> date.hour & 1) != 0 &&
            (schedule->minutes >> date.minute & 1) != 0)
            return minute;
        passed += step_from(schedule, &date, back);
    }
    return 0;
}

uint64_t model_schedule_first(const struct model_schedule *schedule, uint64_t after, uint64_t until)
{
    return search(schedule, after, until, false);
}

uint64_t model_schedule_last(const struct model_schedule *schedule, uint64_t after, uint64_t until)
{
    return search(schedule, after, until, true);
}
