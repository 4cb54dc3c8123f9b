/* Time zones from the tz database, with only the current and future rules. */
#ifndef SHOAL_MODEL_UNITS_TIME_ZONES_H
#define SHOAL_MODEL_UNITS_TIME_ZONES_H

#include <stddef.h>
#include <stdint.h>

/* A daylight saving transition, on the `week`th `weekday` of `month`. Week 5 means the last week,
 * and weekday 0 is Sunday. */
struct zone_change {
    uint8_t month, week, weekday; /* Month 0 means that the zone has no daylight saving time. */
    int16_t minute;               /* Minutes after midnight, in the local time before the change. */
};

struct zone {
    int16_t standard_minutes, dst_minutes; /* Offsets from UTC. */
    struct zone_change dst_begins, dst_ends;
    const char *names; /* The zones with these rules, each surrounded by spaces. */
};

extern const struct zone zones[];
extern const size_t zones_count;

/* Looks up an exact name such as "Europe/Berlin". Returns NULL if it is unknown. */
const struct zone *zone_find(const char *name);
/* Returns the zone's offset from UTC in minutes. */
int32_t zone_offset(const struct zone *zone, uint64_t minute_utc);

#endif
