#include "src/model/validation/times.h"

#include <stdio.h>
#include <string.h>

#include "base/ascii.h"
#include "base/text.h"
#include "model/units/timestamp.h"
#include "src/model/encoding/json/json.h"

/* The calendar functions start in 1970. The calendar repeats every 400 years, so earlier dates are
 * computed five cycles later. */
#define SHIFT_YEARS   2000
#define SHIFT_SECONDS (INT64_C(5) * 146097 * 86400)
#define MICRO_DIGITS  6

json_t *model_time_json(int64_t seconds, int32_t microseconds)
{
    const struct timestamp_date date = timestamp_split((uint64_t)(seconds + SHIFT_SECONDS));
    char fraction[16] = "";
    if (microseconds >= 0)
        TEXT_FORMAT(fraction, ".%06d", (int)microseconds);
    return model_json_require(json_sprintf("%04u-%02u-%02uT%02u:%02u:%02u%sZ",
                                           date.year - SHIFT_YEARS, date.month, date.day, date.hour,
                                           date.minute, date.second, fraction));
}

/* Returns true if `text` starts with `shape`, in which '0' stands for any digit. */
static bool has_shape(const char *text, const char *shape)
{
    for (size_t i = 0; shape[i] != '\0'; i++)
        if (shape[i] == '0' ? !is_digit(text[i]) : text[i] != shape[i])
            return false;
    return true;
}

static uint32_t number_at(const char *text, size_t digits)
{
    uint32_t number = 0;
    for (size_t i = 0; i < digits; i++)
        number = number * 10 + (uint32_t)(text[i] - '0');
    return number;
}

/* Parses "YYYY-MM-DDThh:mm:ss" as a time in UTC. */
static bool parse_date(const char *text, int64_t *ret_seconds)
{
    if (!has_shape(text, "0000-00-00T00:00:00"))
        return false;
    const struct timestamp_date date = {.year = number_at(text, 4) + SHIFT_YEARS,
                                        .month = number_at(text + 5, 2),
                                        .day = number_at(text + 8, 2),
                                        .hour = number_at(text + 11, 2),
                                        .minute = number_at(text + 14, 2),
                                        .second = number_at(text + 17, 2)};
    if (date.month < 1 || date.month > 12 || date.day < 1 || date.hour > 23 || date.minute > 59 ||
        date.second > 59)
        return false;
    *ret_seconds = (int64_t)timestamp_join(&date) - SHIFT_SECONDS;
    /* A day beyond the end of the month falls into the next one. */
    return timestamp_split(timestamp_join(&date)).day == date.day;
}

/* Parses "Z" or an offset such as "+02:00", and subtracts it from `*seconds`. */
static bool parse_zone(const char *text, int64_t *seconds)
{
    if (string_equal(text, "Z"))
        return true;
    if ((text[0] != '+' && text[0] != '-') || !has_shape(text + 1, "00:00") || text[6] != '\0' ||
        number_at(text + 1, 2) > 23 || number_at(text + 4, 2) > 59)
        return false;
    int64_t offset = number_at(text + 1, 2) * 3600 + number_at(text + 4, 2) * 60;
    *seconds -= text[0] == '+' ? offset : -offset;
    return true;
}

bool model_time_parse(const char *text, bool micro, int64_t *ret_seconds, int32_t *ret_microseconds)
{
    if (!parse_date(text, ret_seconds))
        return false;
    text += strlen("0000-00-00T00:00:00");
    size_t digits = text[0] == '.' ? strspn(text + 1, "0123456789") : 0;
    if (micro && digits != MICRO_DIGITS)
        return false;
    *ret_microseconds = micro ? (int32_t)number_at(text + 1, MICRO_DIGITS) : -1;
    return parse_zone(text + digits + (digits > 0), ret_seconds) &&
           *ret_seconds >= MODEL_TIME_SECONDS_MIN && *ret_seconds <= MODEL_TIME_SECONDS_MAX;
}

static void check(struct model_checker *checker, json_t *object, const char *name, bool micro,
                  const struct model_path *path)
{
    const char *text = model_json_text(object, name);
    int64_t seconds = 0;
    int32_t microseconds = 0;
    if (text == NULL)
        return;
    if (!model_time_parse(text, micro, &seconds, &microseconds))
        model_check_report(checker, MODEL_PATH_KEY(path, name), MODEL_REASON_TYPE_INVALID,
                           "invalid value '%.*s': must be a time such as 2030-01-31T08:00:00%sZ",
                           MODEL_SHOWN_CHARS_MAX, text, micro ? ".000000" : "");
    else if (seconds == MODEL_TIME_SECONDS_MIN && microseconds <= 0)
        json_object_del(object, name);
    else
        model_json_put(object, name, model_time_json(seconds, microseconds));
}

void model_check_time(struct model_checker *checker, json_t *object, const char *name,
                      const struct model_path *path)
{
    check(checker, object, name, false, path);
}

void model_check_micro_time(struct model_checker *checker, json_t *object, const char *name,
                            const struct model_path *path)
{
    check(checker, object, name, true, path);
}
