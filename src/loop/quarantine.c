#include "quarantine.h"

#include <stdio.h>

static void restore_culprit(void *context, const struct trail_subject *culprit)
{
    struct agent *agent = context;
    brain_restore_culprit(agent->brain, culprit);
    agent->has_culprits = true;
}

void quarantine_open(struct agent *agent)
{
    struct error error = ERROR_INIT;
    if (crashes_open(agent->options->data_dir, brain_trail(agent->brain), CRASHES_LIMITS_DEFAULT,
                     &error) < 0)
        agent_log(agent, "objects that crash this agent cannot be quarantined: %s", error.message);
    crashes_each_culprit(restore_culprit, agent);
}

void quarantine_committed(struct agent *agent)
{
    if (!agent->has_culprits || !brain_has_recorded_culprits(agent->brain))
        return;
    crashes_forget_culprits();
    agent->has_culprits = false;
}

bool quarantine_enter_pod(struct agent *agent, const uint8_t pod_uid[static 16])
{
    char key[SPEC_KEY_TEXT_BYTES_MAX] = "";
    const struct wire_claim *claim = brain_claim_of_pod(agent->brain, pod_uid);
    if (claim != NULL)
        (void)snprintf(key, sizeof(key), "%.*s", (int)claim->workload_key.size_bytes,
                       (const char *)claim->workload_key.data);
    brain_enter(agent->brain, key);
    return !brain_is_quarantined(agent->brain, key);
}
