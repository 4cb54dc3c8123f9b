/* Validates the status that another controller writes to a Job, by the rules of Kubernetes. Clients
 * rely on them, for example on a finished Job staying finished. */
#include <string.h>

#include "base/array.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/object/job.h"
#include "model/units/timestamp.h"
#include "src/api/status/status.h"

struct status_violation {
    bool applies;
    const char *message;
};

#define FIRST_VIOLATION(list) first_violation(list, ARRAY_LENGTH(list))

static const char *first_violation(const struct status_violation *list, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (list[i].applies)
            return list[i].message;
    return NULL;
}

static bool status_holds(const json_t *status, const char *type)
{
    const json_t *condition = field_find(json_object_get(status, "conditions"), "type", type);
    return string_equal(field_text(condition, "status"), "True");
}

static const char *check_job_conditions(const json_t *before, const json_t *status)
{
    static const char *const terminal[] = {"Complete", "Failed", "FailureTarget",
                                           "SuccessCriteriaMet"};
    const bool is_complete = status_holds(status, "Complete");
    const bool is_met = status_holds(status, "SuccessCriteriaMet");
    const bool is_failed = status_holds(status, "Failed");
    const bool is_failing = status_holds(status, "FailureTarget");
    bool is_undone = false;
    for (size_t i = 0; i < ARRAY_LENGTH(terminal); i++)
        is_undone |= status_holds(before, terminal[i]) && !status_holds(status, terminal[i]);
    const struct status_violation violations[] = {
        {is_undone, "conditions: a terminal condition cannot be disabled"},
        {(is_complete || is_met) && (is_failed || is_failing),
         "conditions: a Job cannot both succeed and fail"},
        {is_complete && !is_met, "conditions: Complete requires SuccessCriteriaMet"},
        {is_failed && !is_failing, "conditions: Failed requires FailureTarget"},
    };
    return FIRST_VIOLATION(violations);
}

static const char *check_job_counts(const json_t *spec, const json_t *before, const json_t *status)
{
    const bool is_finished = status_holds(status, "Complete") || status_holds(status, "Failed");
    const bool is_elastic =
        string_equal(field_text(spec, "completionMode"), "Indexed") &&
        field_number(spec, "completions", 0) == field_number(spec, "parallelism", 0);
    const int64_t active = field_number(status, "active", 0),
                  ready = field_number(status, "ready", 0);
    const int64_t succeeded = field_number(status, "succeeded", 0);
    const int64_t terminating = field_number(status, "terminating", 0);
    const size_t uncounted = json_array_size(field_at(status, "uncountedTerminatedPods.failed")) +
                             json_array_size(field_at(status, "uncountedTerminatedPods.succeeded"));
    const struct status_violation violations[] = {
        {active < 0 || (is_finished && active > 0),
         "active: must be 0, or more until the Job finishes"},
        {terminating < 0 || (is_finished && terminating > 0),
         "terminating: must be 0, or more until the Job finishes"},
        {ready < 0 || ready > active, "ready: must be between 0 and active"},
        {field_number(status, "failed", 0) < field_number(before, "failed", 0),
         "failed: cannot decrease"},
        {succeeded < (is_elastic ? 0 : field_number(before, "succeeded", 0)),
         "succeeded: cannot decrease"},
        {is_finished && uncounted > 0, "uncountedTerminatedPods: must be empty for a finished Job"},
    };
    return FIRST_VIOLATION(violations);
}

static bool time_was_changed(const json_t *before, const json_t *status, const char *name)
{
    return field_text(before, name)[0] != '\0' &&
           !string_equal(field_text(before, name), field_text(status, name));
}

static const char *check_job_times(const json_t *spec, const json_t *before, const json_t *status)
{
    const char *start = field_text(status, "startTime"),
               *end = field_text(status, "completionTime");
    const bool is_complete = status_holds(status, "Complete");
    const bool is_suspended = field_true(spec, "suspend");
    const bool never_starts = is_suspended && field_number(spec, "completions", -1) == 0;
    wall_ms_t start_wall_ms = 0, end_wall_ms = 0;
    const struct status_violation violations[] = {
        {(is_complete || status_holds(status, "Failed")) && start[0] == '\0' && !never_starts,
         "startTime: is required for a finished Job"},
        {time_was_changed(before, status, "startTime") && !is_suspended,
         "startTime: can change only while the Job is suspended"},
        {is_complete != (end[0] != '\0'),
         "completionTime: must be set exactly if the Job is Complete"},
        {time_was_changed(before, status, "completionTime"), "completionTime: field is immutable"},
        {timestamp_parse(start, &start_wall_ms) && timestamp_parse(end, &end_wall_ms) &&
             end_wall_ms < start_wall_ms,
         "completionTime: must not be before startTime"},
    };
    return FIRST_VIOLATION(violations);
}

static const char *check_job_indexes(const json_t *spec, const json_t *status)
{
    const bool is_indexed = string_equal(field_text(spec, "completionMode"), "Indexed");
    const int64_t completions = is_indexed ? field_number(spec, "completions", 0) : 0;
    MEM_AUTO bool *is_listed = MEM_NEW_ARRAY(bool, (size_t)completions + 1);
    const int64_t completed_count =
        model_job_count_indexes(field_text(status, "completedIndexes"), completions, is_listed);
    const int64_t failed_count =
        model_job_count_indexes(field_text(status, "failedIndexes"), completions, is_listed);
    int64_t listed_count = 0;
    for (int64_t i = 0; i < completions; i++)
        listed_count += is_listed[i];
    const struct status_violation violations[] = {
        {completed_count < 0, "completedIndexes: must list the Job's indexes in ascending order"},
        {json_object_get(status, "failedIndexes") != NULL &&
             json_object_get(spec, "backoffLimitPerIndex") == NULL,
         "failedIndexes: requires backoffLimitPerIndex"},
        {failed_count < 0, "failedIndexes: must list the Job's indexes in ascending order"},
        {listed_count < completed_count + failed_count,
         "failedIndexes: must not overlap completedIndexes"},
    };
    return FIRST_VIOLATION(violations);
}

bool external_job_check(struct api_request *request, const struct resource_path *path,
                        const json_t *job, json_t *status)
{
    const json_t *spec = json_object_get(job, "spec"), *before = json_object_get(job, "status");
    const char *const messages[] = {
        check_job_conditions(before, status), check_job_counts(spec, before, status),
        check_job_times(spec, before, status), check_job_indexes(spec, status)};
    for (size_t i = 0; i < ARRAY_LENGTH(messages); i++)
        if (messages[i] != NULL) {
            respond_failure(request, 422, "Invalid", NULL, "status.%s", messages[i]);
            return false;
        }
    return true;
}
