/* CronJob schedules: the five fields of crontab(5) in a time zone. Zone rules are compiled in, so
 * all nodes agree. Times are minutes since 1970 UTC.
 *
 * As in Kubernetes, a time that daylight saving skips never occurs, and a repeated time occurs
 * twice. */
#ifndef SHOAL_MODEL_UNITS_CRON_H
#define SHOAL_MODEL_UNITS_CRON_H

#include <stdint.h>

#include "base/error.h"

struct zone;

/* Each field is a bitmask in which bit n stands for the value n. */
struct model_schedule {
    uint64_t minutes;
    uint32_t hours, days, months, weekdays;
    bool either_day; /* A date matches if either `days` or `weekdays` does. */
    const struct zone *zone;
};

/* Parses a schedule such as "30 2 * * mon-fri" or "@daily", in UTC. Fails with ERROR_INVALID for
 * bad syntax or a date that never occurs, such as February 30. */
int model_schedule_parse(const char *text, struct model_schedule *ret_schedule,
                         struct error *error);
/* Sets the time zone, such as "Europe/Berlin"; "" means UTC. Fails with ERROR_INVALID if it is
 * unknown. */
int model_schedule_set_zone(struct model_schedule *schedule, const char *name, struct error *error);

/* Return the first and last scheduled time in (`after`, `until`], or 0 if there is none. Each month
 * in the range costs about 10 us. */
uint64_t model_schedule_first(const struct model_schedule *schedule, uint64_t after,
                              uint64_t until);
uint64_t model_schedule_last(const struct model_schedule *schedule, uint64_t after, uint64_t until);

#endif
