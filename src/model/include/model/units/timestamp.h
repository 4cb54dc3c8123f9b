/* Parses and formats timestamps and durations. */
#ifndef SHOAL_MODEL_UNITS_TIMESTAMP_H
#define SHOAL_MODEL_UNITS_TIMESTAMP_H

#include <stdint.h>

#include "base/error.h"
#include "base/time.h"

#define TIMESTAMP_TEXT_BYTES_MAX 32

/* Parses an RFC 3339 UTC timestamp such as "2026-01-31T12:00:00Z". Returns false if it is
 * invalid. */
bool timestamp_parse(const char *text, wall_ms_t *ret_wall_ms);
/* Formats an RFC 3339 UTC timestamp. Returns `text`. */
const char *timestamp_format(wall_ms_t wall_ms, char text[static TIMESTAMP_TEXT_BYTES_MAX]);

/* A calendar date and time in the years 1970 to 9999. */
struct timestamp_date {
    uint32_t year, month, day; /* Month 1 to 12, day 1 to 31. */
    uint32_t hour, minute, second;
    uint32_t weekday; /* 0 is Sunday. */
};
struct timestamp_date timestamp_split(uint64_t seconds);
uint64_t timestamp_join(const struct timestamp_date *date);
/* Formats a duration with at most two units, as kubectl prints ages: "5s", "2m30s", "2d4h". Returns
 * `text`. */
const char *duration_format(uint64_t duration_ms, char text[static TIMESTAMP_TEXT_BYTES_MAX]);
/* Formats the age of an API timestamp, or "<unknown>" if it is invalid. */
const char *timestamp_format_age(const char *since, wall_ms_t now_wall_ms,
                                 char text[static TIMESTAMP_TEXT_BYTES_MAX]);
/* Parses a duration such as "90s", "1h30m", "250ms" or "2d". Fails with ERROR_INVALID. */
int duration_parse(const char *text, uint64_t *ret_duration_ms, struct error *error);

#endif
