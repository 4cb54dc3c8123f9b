#include "src/agent/state/crash_quarantine.h"

#include <stdio.h>

#include "base/bytes.h"
#include "base/text.h"
#include "model/kind.h"
#include "src/agent/agent_internal.h"
#include "src/agent/state/crashes.h"
#include "src/agent/state/state_internal.h"

static void restore_culprit(void *context, const struct trail_subject *culprit)
{
    struct agent *agent = context;
    core_restore_culprit(agent->core, culprit);
    agent->state->has_culprits = true;
}

void quarantine_open(struct agent *agent)
{
    struct error error = ERROR_INIT;
    if (crashes_open(agent->options->data_dir, core_trail(agent->core), CRASHES_LIMITS_DEFAULT,
                     &error) < 0)
        agent_warn("objects that crash this agent cannot be quarantined: %s", error.message);
    crashes_each_culprit(restore_culprit, agent);
}

void quarantine_committed(struct agent *agent)
{
    if (!agent->state->has_culprits || !core_has_recorded_culprits(agent->core))
        return;
    crashes_forget_culprits();
    agent->state->has_culprits = false;
}

bool quarantine_enter_pod(struct agent *agent, const uint8_t pod_uid[static 16])
{
    char key[MODEL_KEY_TEXT_BYTES_MAX] = "";
    const struct wire_assignment *assignment = core_assignment_of_pod(agent->core, pod_uid);
    if (assignment != NULL)
        TEXT_FORMAT(key, "%.*s", BYTES_ARGS(assignment->workload_key));
    core_enter(agent->core, key);
    return !core_is_quarantined(agent->core, key);
}
