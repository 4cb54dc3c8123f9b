#include "src/model/units/time_zones.h"

#include <stdio.h>
#include <string.h>

#include "base/text.h"
#include "model/units/timestamp.h"

#define NAME_CHARS_MAX 64

const struct zone *zone_find(const char *name)
{
    char word[NAME_CHARS_MAX + 3];
    if (name[0] == '\0' || strlen(name) > NAME_CHARS_MAX || strchr(name, ' ') != NULL)
        return NULL;
    TEXT_FORMAT(word, " %s ", name);
    for (size_t i = 0; i < zones_count; i++)
        if (strstr(zones[i].names, word) != NULL)
            return &zones[i];
    return NULL;
}

/* Returns when the daylight saving change occurs in `year`, in minutes since 1970. The result is in
 * the local time that applies before the change. */
static int64_t change_in(const struct zone_change *change, uint32_t year)
{
    struct timestamp_date day = {.year = year, .month = change->month, .day = 1};
    uint32_t first = timestamp_split(timestamp_join(&day)).weekday;
    day.day = 1 + (change->weekday + 7 - first) % 7 + 7 * (change->week - 1U);
    while (timestamp_split(timestamp_join(&day)).month != change->month)
        /* Week 5 means the last such weekday of the month, which may be the fourth. */
        day.day -= 7;
    return (int64_t)(timestamp_join(&day) / 60) + change->minute;
}

int32_t zone_offset(const struct zone *zone, uint64_t minute_utc)
{
    if (zone->dst_begins.month == 0)
        return zone->standard_minutes;
    int64_t minute = (int64_t)minute_utc;
    int64_t local = minute + zone->standard_minutes;
    uint32_t year = timestamp_split((uint64_t)(local > 0 ? local : 0) * 60).year;
    int64_t begins = change_in(&zone->dst_begins, year) - zone->standard_minutes;
    int64_t ends = change_in(&zone->dst_ends, year) - zone->dst_minutes;
    /* In the southern hemisphere, daylight saving time spans New Year. */
    bool is_dst =
        begins < ends ? minute >= begins && minute < ends : minute >= begins || minute < ends;
    return is_dst ? zone->dst_minutes : zone->standard_minutes;
}
