#include "src/core/controllers/jobs/retries_and_policies.h"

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

static bool is_listed(struct kube_int32_list codes, int64_t code)
{
    KUBE_FOREACH (item, codes)
        if (item == code)
            return true;
    return false;
}

static bool rule_matches(const struct kube_pod_failure_policy_rule *rule,
                         const struct wire_assignment *assignment)
{
    const struct kube_pod_failure_policy_on_exit_codes_requirement *codes = rule->on_exit_codes;
    if (!codes->is_set)
        return assignment_is_evicted(assignment);
    for (size_t i = 0; i < assignment->containers_count; i++) {
        const struct wire_container_status *container = &assignment->containers[i];
        bool meant = codes->container_name[0] == '\0' ||
                     bytes_equal_string(container->name, codes->container_name);
        if (meant && container->exit_code != 0 &&
            is_listed(codes->values, container->exit_code) !=
                (codes->operator == KUBE_OPERATOR_NOT_IN))
            return true;
    }
    return false;
}

enum kube_failure_action job_failure_action(const struct model_job *spec,
                                            const struct wire_assignment *assignment)
{
    KUBE_FOREACH (rule, spec->failure_rules)
        if (rule_matches(rule, assignment))
            return rule->action;
    return KUBE_FAILURE_ACTION_COUNT;
}

static bool job_has_retries(const struct model_job *spec)
{
    return spec->retries > 0 && spec->retries_per_index > 0;
}

static enum kube_failure_action disruption_rule_or(const struct model_job *spec,
                                                   enum kube_failure_action otherwise)
{
    KUBE_FOREACH (rule, spec->failure_rules)
        if (!rule->on_exit_codes->is_set)
            return rule->action;
    return otherwise;
}

enum kube_failure_action job_disruption_action(const struct model_job *spec)
{
    return disruption_rule_or(spec, job_has_retries(spec) ? KUBE_FAILURE_ACTION_IGNORE
                                                          : KUBE_FAILURE_ACTION_COUNT);
}

enum kube_failure_action job_attempt_disruption_action(const struct model_job *spec)
{
    return disruption_rule_or(spec, KUBE_FAILURE_ACTION_IGNORE);
}

bool job_runs_once(const struct model_job *spec)
{
    return !job_has_retries(spec) && job_disruption_action(spec) != KUBE_FAILURE_ACTION_IGNORE;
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
    for (uint32_t i = 0; i < slots_count && spec->success_rules.count > 0; i++)
        tally_index(&all, i);
    for (uint32_t i = 0; i < spec->success_rules.count && all.succeeded_count > 0; i++) {
        const struct kube_success_policy_rule *rule = spec->success_rules.items[i];
        struct success_tally tally = all;
        if (rule->has_succeeded_indexes) {
            tally.count = tally.succeeded_count = 0;
            ranges_read(rule->succeeded_indexes, slots_count, tally_index, &tally);
        }
        if (tally.count > 0 &&
            (tally.succeeded_count == tally.count ||
             (rule->has_succeeded_count && tally.succeeded_count >= rule->succeeded_count)))
            return i;
    }
    return JOB_NO_RULE;
}
