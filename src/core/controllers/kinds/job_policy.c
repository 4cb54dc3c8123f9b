#include "kinds/job_policy.h"

#include "base/bytes.h"

/* ---- Failures */

bool assignment_is_evicted(const struct wire_assignment *assignment)
{
    return bytes_equal_string(assignment->reason, "Evicted");
}

bool assignment_was_lost(const struct wire_assignment *assignment)
{
    for (size_t i = 0; i < assignment->containers_count; i++)
        if (bytes_equal_string(assignment->containers[i].reason, "ContainerStatusUnknown"))
            return true;
    return bytes_equal_string(assignment->reason, "ContainerStatusUnknown");
}

static bool is_listed(const struct model_failure_rule *rule, int64_t code)
{
    for (size_t i = 0; i < rule->codes_count; i++)
        if (rule->codes[i] == code)
            return true;
    return false;
}

static bool rule_matches(const struct model_failure_rule *rule,
                         const struct wire_assignment *assignment)
{
    if (rule->on_disruption)
        return assignment_is_evicted(assignment);
    for (size_t i = 0; i < assignment->containers_count; i++) {
        const struct wire_container_status *container = &assignment->containers[i];
        bool meant =
            rule->container[0] == '\0' || bytes_equal_string(container->name, rule->container);
        if (meant && container->exit_code != 0 &&
            is_listed(rule, container->exit_code) != rule->others)
            return true;
    }
    return false;
}

enum model_failure_action job_failure_action(const struct model_job *spec,
                                             const struct wire_assignment *assignment)
{
    for (size_t i = 0; i < spec->rules_count; i++)
        if (rule_matches(&spec->rules[i], assignment))
            return spec->rules[i].action;
    return MODEL_FAILURE_COUNT;
}

static bool job_has_retries(const struct model_job *spec)
{
    return spec->retries > 0 && spec->retries_per_index > 0;
}

static enum model_failure_action disruption_rule_or(const struct model_job *spec,
                                                    enum model_failure_action otherwise)
{
    for (size_t i = 0; i < spec->rules_count; i++)
        if (spec->rules[i].on_disruption)
            return spec->rules[i].action;
    return otherwise;
}

enum model_failure_action job_disruption_action(const struct model_job *spec)
{
    return disruption_rule_or(spec,
                              job_has_retries(spec) ? MODEL_FAILURE_IGNORE : MODEL_FAILURE_COUNT);
}

enum model_failure_action job_attempt_disruption_action(const struct model_job *spec)
{
    return disruption_rule_or(spec, MODEL_FAILURE_IGNORE);
}

bool job_runs_once(const struct model_job *spec)
{
    return !job_has_retries(spec) && job_disruption_action(spec) != MODEL_FAILURE_IGNORE;
}

/* ---- Success */

struct success_tally {
    ranges_test has_succeeded;
    const void *context;
    uint32_t count, succeeded_count;
};

static void tally_index(void *context, uint32_t ordinal)
{
    struct success_tally *tally = context;
    tally->count++;
    tally->succeeded_count += tally->has_succeeded(tally->context, ordinal);
}

uint32_t job_success_rule(const struct model_job *spec, uint32_t slots_count,
                          ranges_test has_succeeded, const void *context)
{
    struct success_tally all = {.has_succeeded = has_succeeded, .context = context};
    for (uint32_t i = 0; i < slots_count && spec->success_rules_count > 0; i++)
        tally_index(&all, i);
    for (uint32_t i = 0; i < spec->success_rules_count && all.succeeded_count > 0; i++) {
        const struct model_success_rule *rule = &spec->success_rules[i];
        struct success_tally tally = all;
        if (rule->indexes != NULL) {
            tally.count = tally.succeeded_count = 0;
            ranges_read(rule->indexes, slots_count, tally_index, &tally);
        }
        if (tally.count > 0 &&
            (tally.succeeded_count == tally.count || tally.succeeded_count >= rule->count))
            return i;
    }
    return JOB_NO_RULE;
}
