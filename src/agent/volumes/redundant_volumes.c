#include "src/agent/volumes/redundant_volumes.h"

#include "base/memory.h"
#include "base/text.h"
#include "src/agent/agent_internal.h"
#include "src/agent/jobs.h"
#include "src/agent/volumes/volume_facts.h"
#include "src/agent/volumes/volumes_internal.h"
#include "volume/trash.h"

struct comparison {
    struct agent *agent;
    uv_mutex_t *review_lock;
    struct replica promoted; /* Has the name of the volume, and the digests to compare it with. */
    bool is_deleted;
    struct error error;
};

static bool is_candidate(const struct comparison *comparison, struct volume_inquiry *ret_inquiry)
{
    return volume_facts_assess(comparison->agent, comparison->promoted.volume, ret_inquiry) &&
           volume_may_be_redundant(&ret_inquiry->manifest, &ret_inquiry->facts);
}

static void act(struct comparison *comparison, struct volume_inquiry *inquiry, bool is_equal)
{
    const char *data_dir = comparison->agent->options->data_dir;
    if (is_equal) {
        comparison->is_deleted =
            volume_delete(data_dir,
                          volume_proof_of_failover(inquiry->name, &inquiry->manifest,
                                                   &inquiry->facts, comparison->promoted.digest),
                          agent_now().wall_ms / 1000, &comparison->error) == 0;
    } else {
        inquiry->manifest.differs = true;
        inquiry->manifest.unused_wall_ms = inquiry->verdict.unused_wall_ms;
        (void)volume_manifest_write(data_dir, inquiry->name, &inquiry->manifest,
                                    &comparison->error);
    }
}

/* Reading the files can take minutes, so it runs without the lock. No pod can have written to them
 * meanwhile unless the binding has changed. A volume that cannot be read counts as different. */
static void compare(void *context)
{
    struct comparison *comparison = context;
    struct agent *agent = comparison->agent;
    struct volume_inquiry before, after;
    if (!is_candidate(comparison, &before))
        return;
    comparison->promoted.digest = before.facts.failover.digest;
    comparison->promoted.metadata_digest = before.facts.failover.metadata_digest;
    const bool is_equal = replica_equals_volume(agent->options->data_dir, &comparison->promoted,
                                                jobs_closing(agent->jobs), &ERROR_INIT) > 0;
    uv_mutex_lock(comparison->review_lock);
    if (is_candidate(comparison, &after) && after.facts.inode == before.facts.inode &&
        after.facts.binding.history.revision == before.facts.binding.history.revision)
        act(comparison, &after, is_equal);
    uv_mutex_unlock(comparison->review_lock);
}

static void on_compared(void *context)
{
    struct comparison *comparison = context;
    comparison->agent->volumes->comparing = false;
    if (comparison->is_deleted)
        agent_log("moved the former volume %s to the trash, because its failover lost no writes",
                  comparison->promoted.volume);
    else if (comparison->error.code != ERROR_NONE)
        agent_warn("%s", comparison->error.message);
    mem_free(comparison);
}

void redundant_volume_examine(struct agent *agent, const char *name, uv_mutex_t *review_lock)
{
    if (agent->volumes->comparing)
        return;
    struct comparison *comparison = MEM_NEW(struct comparison);
    *comparison =
        (struct comparison){.agent = agent, .review_lock = review_lock, .error = ERROR_INIT};
    TEXT_COPY(comparison->promoted.volume, name);
    agent->volumes->comparing = jobs_start(agent->jobs, compare, on_compared, comparison);
    if (!agent->volumes->comparing)
        mem_free(comparison);
}
