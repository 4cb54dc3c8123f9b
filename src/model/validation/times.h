/* Validates meta/v1 Time and MicroTime fields. Go clients cannot decode a list that contains a
 * malformed time, so one must never be stored. */
#ifndef SHOAL_MODEL_VALIDATION_TIMES_H
#define SHOAL_MODEL_VALIDATION_TIMES_H

#include "model/units/rfc3339.h"
#include "src/model/validation/checker.h"

/* The first and last second of the years 1 to 9999, counted from 1970. */
#define MODEL_TIME_SECONDS_MIN INT64_C(-62135596800)
#define MODEL_TIME_SECONDS_MAX INT64_C(253402300799)

/* Formats a time in that range in UTC. A negative `microseconds` omits the fraction. */
json_t *model_time_json(int64_t seconds, int32_t microseconds);
/* Validate the optional field `name` of `object` and convert it to UTC, as Kubernetes does. The
 * first instant of the year 1 means "unset" and is removed. */
void model_check_time(struct model_checker *checker, json_t *object, const char *name,
                      const struct model_path *path);
void model_check_micro_time(struct model_checker *checker, json_t *object, const char *name,
                            const struct model_path *path);

#endif
