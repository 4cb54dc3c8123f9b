/* Reads a volume's binding from the voters. This node's own copy of it could be outdated after a
 * failover. */
#include "src/features/backups/agent/confirm_binding.h"

#include <string.h>

#include "effect/volume_request.h"
#include "src/agent/agent_internal.h"
#include "src/agent/jobs.h"
#include "src/agent/state/submit.h"
#include "src/features/backups/agent/backup_internal.h"

#define POLL_MS 50

struct inquiry {
    const struct core_backup *backup;
    bool has_asked, is_answered, is_confirmed;
};

/* The result is kept outside the task, because a canceled task does not wait for it. */
static void on_read(void *user, enum error_code code, const char *message, struct bytes response)
{
    struct backups *backups = user;
    backups->reads_binding = false;
    if (!model_binding_parse(response, &backups->binding))
        backups->binding = (struct model_binding){.node = 0};
}

static void advance(void *owner, void *argument)
{
    struct agent *agent = owner;
    struct inquiry *inquiry = argument;
    struct backups *backups = backups_of(agent);
    const char *claim = inquiry->backup->record.claim;
    if (backups->reads_binding || (backups->inquiry != NULL && backups->inquiry != inquiry))
        return;
    if (inquiry->has_asked) {
        const struct model_binding *binding = &backups->binding;
        const struct store_object *pvc = core_get(agent->core, claim);
        inquiry->is_answered = true;
        inquiry->is_confirmed = binding->node == agent->identity.id &&
                                binding->epoch == inquiry->backup->epoch && pvc != NULL &&
                                memcmp(binding->claim_uid, pvc->uid, sizeof(pvc->uid)) == 0;
        return;
    }
    const struct volume_request read = {.verb = VOLUME_READ, .is_check = true};
    const struct core_request request = {.verb = CORE_VOLUME, .key = claim, .volume = &read};
    backups->inquiry = inquiry;
    inquiry->has_asked = backups->reads_binding = true;
    host_submit(agent, &request, on_read, backups);
}

static void end_turn(void *owner, void *inquiry)
{
    const struct agent *agent = owner;
    if (backups_of(agent)->inquiry == inquiry)
        backups_of(agent)->inquiry = NULL;
}

bool backup_confirm_binding(struct backup_task *task)
{
    struct inquiry inquiry = {.backup = &task->backup};
    while (!inquiry.is_answered && !atomic_load(task->cancelled)) {
        jobs_call(task->agent->jobs, advance, &inquiry);
        uv_sleep(POLL_MS);
    }
    jobs_call(task->agent->jobs, end_turn, &inquiry);
    return inquiry.is_confirmed;
}
