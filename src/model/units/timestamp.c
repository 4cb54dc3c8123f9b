#include "model/units/timestamp.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/text.h"

#define SECOND_MS ((uint64_t)1000)
#define MINUTE_S  ((uint64_t)60)
#define HOUR_S    (60 * MINUTE_S)
#define DAY_S     (24 * HOUR_S)
#define YEAR_S    (365 * DAY_S)
/* Maximum duration that can be parsed. Longer than any real timeout, yet short enough to avoid
 * overflow. */
#define DURATION_MS_MAX (100 * YEAR_S * SECOND_MS)
/* A timestamp in which each digit is the number of its field. */
#define SHAPE "0000-11-22T33:44:55"

/* Returns the days since 1970-01-01 for a Gregorian date from 1970 on (H. Hinnant,
 * "chrono-compatible low-level date algorithms", days_from_civil). */
static uint64_t days_before(uint64_t year, uint64_t month, uint64_t day)
{
    year -= month <= 2;
    uint64_t era = year / 400, year_of_era = year % 400;
    uint64_t day_of_year = (153 * (month > 2 ? month - 3 : month + 9) + 2) / 5 + day - 1;
    return era * 146097 + year_of_era * 365 + year_of_era / 4 - year_of_era / 100 + day_of_year -
           719468;
}

/* Parses "YYYY-MM-DDThh:mm:ss" into its six numbers. */
static bool take_fields(const char *text, uint64_t ret_fields[static 6])
{
    static const char shape[] = SHAPE;
    memset(ret_fields, 0, 6 * sizeof(ret_fields[0]));
    for (size_t i = 0; shape[i] != '\0'; i++) {
        bool digit = shape[i] >= '0' && shape[i] <= '5';
        if (digit ? text[i] < '0' || text[i] > '9' : text[i] != shape[i])
            return false;
        if (digit)
            ret_fields[shape[i] - '0'] =
                ret_fields[shape[i] - '0'] * 10 + (uint64_t)(text[i] - '0');
    }
    return true;
}

uint64_t timestamp_join(const struct timestamp_date *date)
{
    return days_before(date->year, date->month, date->day) * DAY_S + date->hour * HOUR_S +
           date->minute * MINUTE_S + date->second;
}

/* Converts seconds since 1970 to a date, with Hinnant's civil_from_days. */
struct timestamp_date timestamp_split(uint64_t seconds)
{
    uint64_t days = seconds / DAY_S + 719468, second = seconds % DAY_S;
    uint64_t era = days / 146097, day_of_era = days % 146097;
    uint64_t year_of_era =
        (day_of_era - day_of_era / 1460 + day_of_era / 36524 - day_of_era / 146096) / 365;
    uint64_t day_of_year = day_of_era - (365 * year_of_era + year_of_era / 4 - year_of_era / 100);
    uint64_t month_from_march = (5 * day_of_year + 2) / 153;
    uint64_t month = month_from_march < 10 ? month_from_march + 3 : month_from_march - 9;
    return (struct timestamp_date){
        .year = (uint32_t)(year_of_era + era * 400 + (month <= 2)),
        .month = (uint32_t)month,
        .day = (uint32_t)(day_of_year - (153 * month_from_march + 2) / 5 + 1),
        .hour = (uint32_t)(second / HOUR_S),
        .minute = (uint32_t)(second % HOUR_S / MINUTE_S),
        .second = (uint32_t)(second % MINUTE_S),
        .weekday = (uint32_t)((seconds / DAY_S + 4) % 7), /* 1970-01-01 was a Thursday. */
    };
}

const char *timestamp_format(wall_ms_t wall_ms, char text[static TIMESTAMP_TEXT_BYTES_MAX])
{
    const struct timestamp_date date = timestamp_split(wall_ms / SECOND_MS);
    uint32_t fields[] = {date.year, date.month, date.day, date.hour, date.minute, date.second};
    memcpy(text, SHAPE "Z", sizeof(SHAPE "Z"));
    for (size_t i = strlen(SHAPE); i-- > 0;) {
        if (text[i] < '0' || text[i] > '5')
            continue;
        uint32_t *field = &fields[text[i] - '0'];
        text[i] = (char)('0' + *field % 10);
        *field /= 10;
    }
    return text;
}

bool timestamp_parse(const char *text, wall_ms_t *ret_wall_ms)
{
    static const uint64_t least[] = {1970, 1, 1, 0, 0, 0}, most[] = {9999, 12, 31, 23, 59, 60};
    uint64_t fields[6];
    if (!take_fields(text, fields))
        return false;
    for (size_t i = 0; i < 6; i++)
        if (fields[i] < least[i] || fields[i] > most[i])
            return false;
    const char *end = text + strlen("0000-00-00T00:00:00");
    if (*end == '.')
        end += 1 + strspn(end + 1, "0123456789");
    if (!string_equal(end, "Z"))
        return false;
    uint64_t seconds = days_before(fields[0], fields[1], fields[2]) * DAY_S + fields[3] * HOUR_S +
                       fields[4] * MINUTE_S + fields[5];
    *ret_wall_ms = (wall_ms_t)seconds * SECOND_MS;
    return true;
}

const char *duration_format(uint64_t duration_ms, char text[static TIMESTAMP_TEXT_BYTES_MAX])
{
    /* The first row whose `until_s` exceeds the duration selects the units. The smaller unit is
     * omitted if it is 0 (HumanDuration in apimachinery). */
    static const struct {
        uint64_t until_s;
        uint64_t unit_s;
        uint64_t rest_s;
        char unit, rest;
    } table[] = {
        {2 * MINUTE_S, 1, 0, 's', ' '},      {10 * MINUTE_S, MINUTE_S, 1, 'm', 's'},
        {3 * HOUR_S, MINUTE_S, 0, 'm', ' '}, {8 * HOUR_S, HOUR_S, MINUTE_S, 'h', 'm'},
        {2 * DAY_S, HOUR_S, 0, 'h', ' '},    {8 * DAY_S, DAY_S, HOUR_S, 'd', 'h'},
        {2 * YEAR_S, DAY_S, 0, 'd', ' '},    {8 * YEAR_S, YEAR_S, DAY_S, 'y', 'd'},
        {UINT64_MAX, YEAR_S, 0, 'y', ' '},
    };
    uint64_t seconds = duration_ms / SECOND_MS;
    size_t i = 0;
    while (seconds >= table[i].until_s)
        i++;
    uint64_t rest = table[i].rest_s > 0 ? seconds % table[i].unit_s / table[i].rest_s : 0;
    int length = snprintf(text, TIMESTAMP_TEXT_BYTES_MAX, "%" PRIu64 "%c",
                          seconds / table[i].unit_s, table[i].unit);
    if (rest > 0)
        snprintf(text + length, TIMESTAMP_TEXT_BYTES_MAX - (size_t)length, "%" PRIu64 "%c", rest,
                 table[i].rest);
    return text;
}

const char *timestamp_format_age(const char *since, wall_ms_t now_wall_ms,
                                 char text[static TIMESTAMP_TEXT_BYTES_MAX])
{
    wall_ms_t since_wall_ms = 0;
    if (!timestamp_parse(since, &since_wall_ms)) {
        snprintf(text, TIMESTAMP_TEXT_BYTES_MAX, "<unknown>");
        return text;
    }
    /* Clock skew between nodes can put the timestamp in the future. */
    return duration_format(now_wall_ms > since_wall_ms ? now_wall_ms - since_wall_ms : 0, text);
}

static uint64_t unit_ms(const char *text, size_t *ret_length)
{
    static const struct {
        const char *name;
        uint64_t ms;
    } table[] = {
        {"ms", 1},
        {"s", SECOND_MS},
        {"m", MINUTE_S * SECOND_MS},
        {"h", HOUR_S * SECOND_MS},
        {"d", DAY_S * SECOND_MS},
    };
    for (size_t i = 0; i < ARRAY_LENGTH(table); i++) {
        *ret_length = strlen(table[i].name);
        if (strncmp(text, table[i].name, *ret_length) == 0)
            return table[i].ms;
    }
    return 0;
}

int duration_parse(const char *text, uint64_t *ret_duration_ms, struct error *error)
{
    uint64_t duration_ms = 0;
    const char *at = text;
    bool good = *at != '\0';
    while (good && *at != '\0') {
        uint64_t number = 0;
        size_t digits = strspn(at, "0123456789");
        size_t length = 0;
        good = digits > 0 && digits <= 12;
        for (size_t i = 0; good && i < digits; i++)
            number = number * 10 + (uint64_t)(at[i] - '0');
        at += digits;
        uint64_t unit = good ? unit_ms(at, &length) : 0;
        good = good && unit > 0 && number <= DURATION_MS_MAX / unit;
        if (good)
            duration_ms += number * unit;
        good = good && duration_ms <= DURATION_MS_MAX;
        at += good ? length : 0;
    }
    if (!good)
        return error_set(error, ERROR_INVALID,
                         "invalid duration '%.100s': use a form such as 30s, 5m or 1h30m", text);
    *ret_duration_ms = duration_ms;
    return 0;
}
