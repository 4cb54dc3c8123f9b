#include "src/node/repository/format/rfc3339.h"

#include <stdio.h>

#include "base/ascii.h"
#include "base/text.h"

#define SECONDS_MIN (-62167219200) /* 0000-01-01T00:00:00Z */
#define SECONDS_MAX 253402300799   /* 9999-12-31T23:59:59Z */

struct rfc3339_text rfc3339_text(struct timespec time)
{
    struct rfc3339_text text;
    struct tm utc;
    time_t seconds = time.tv_sec < SECONDS_MIN ? SECONDS_MIN : time.tv_sec;
    seconds = seconds > SECONDS_MAX ? SECONDS_MAX : seconds;
    gmtime_r(&seconds, &utc);
    TEXT_FORMAT(text.text, "%04d-%02d-%02dT%02d:%02d:%02d.%09ldZ", utc.tm_year + 1900,
                utc.tm_mon + 1, utc.tm_mday, utc.tm_hour, utc.tm_min, utc.tm_sec, time.tv_nsec);
    return text;
}

/* Matches `text` against `pattern`, in which "0" is any digit. Stores the number of each run of
 * digits in `numbers`, which must be zeroed. */
static bool match(const char *text, const char *pattern, int *numbers)
{
    for (; *pattern != '\0'; pattern++, text++) {
        if (*pattern == '0' ? !is_digit(*text) : *text != *pattern)
            return false;
        if (*pattern == '0')
            *numbers = *numbers * 10 + (*text - '0');
        else
            numbers++;
    }
    return true;
}

bool rfc3339_parse(struct bytes text, struct timespec *ret_time)
{
    static const char pattern[] = "0000-00-00T00:00:00";
    char copy[48] = "";
    int date[6] = {0}, offset[2] = {0};
    long nanoseconds = 0;
    if (text.size_bytes < sizeof(pattern) || text.size_bytes >= sizeof(copy))
        return false;
    memcpy(copy, text.data, text.size_bytes);
    if (!match(copy, pattern, date))
        return false;
    const char *at = copy + strlen(pattern);
    if (*at == '.')
        for (long unit = 100000000; is_digit(*++at); unit /= 10)
            nanoseconds += (*at - '0') * unit;
    bool has_offset = (*at == '+' || *at == '-') && match(at + 1, "00:00", offset) && at[6] == '\0';
    if (!has_offset && !string_equal(at, "Z"))
        return false;
    struct tm utc = {.tm_year = date[0] - 1900,
                     .tm_mon = date[1] - 1,
                     .tm_mday = date[2],
                     .tm_hour = date[3],
                     .tm_min = date[4],
                     .tm_sec = date[5]};
    int offset_seconds = (offset[0] * 3600 + offset[1] * 60) * (*at == '-' ? -1 : 1);
    *ret_time = (struct timespec){timegm(&utc) - offset_seconds, nanoseconds};
    return true;
}
