#include "src/agent/volumes/usage/redundant_volumes.h"

#include "base/text.h"
#include "src/agent/agent_internal.h"
#include "src/agent/jobs.h"
#include "src/agent/volumes/volume_facts.h"
#include "volume/trash.h"

static bool is_candidate(struct agent *agent, const char *name, struct volume_inquiry *ret_inquiry)
{
    return volume_facts_assess(agent, name, ret_inquiry) &&
           volume_may_be_redundant(&ret_inquiry->manifest, &ret_inquiry->facts);
}

static int delete_equal(const char *data_dir, const struct volume_inquiry *inquiry, uint64_t digest,
                        struct error *error)
{
    struct volume_proof *proof =
        volume_proof_of_failover(inquiry->name, &inquiry->manifest, &inquiry->facts, digest);
    return volume_delete(data_dir, proof, agent_now().wall_ms / 1000, error) < 0 ? -1 : 1;
}

static int mark_different(const char *data_dir, struct volume_inquiry *inquiry, struct error *error)
{
    inquiry->manifest.differs = true;
    return volume_manifest_write(data_dir, inquiry->name, &inquiry->manifest, error);
}

/* The files are read without the lock. No pod can have written to them meanwhile unless the binding
 * has changed. A volume that cannot be read counts as different. */
int redundant_volume_delete(struct agent *agent, const char *name, uv_mutex_t *review_lock,
                            struct error *error)
{
    const char *data_dir = agent->options->data_dir;
    struct volume_inquiry before, after;
    int result = 0;
    if (!is_candidate(agent, name, &before))
        return 0;
    struct replica promoted = {.digest = before.facts.failover.digest,
                               .metadata_digest = before.facts.failover.metadata_digest};
    TEXT_COPY(promoted.volume, name);
    const bool is_equal =
        replica_equals_volume(data_dir, &promoted, jobs_closing(agent->jobs), &ERROR_INIT) > 0;
    uv_mutex_lock(review_lock);
    if (is_candidate(agent, name, &after) && after.facts.inode == before.facts.inode &&
        after.facts.binding.history.revision == before.facts.binding.history.revision)
        result = is_equal ? delete_equal(data_dir, &after, promoted.digest, error)
                          : mark_different(data_dir, &after, error);
    uv_mutex_unlock(review_lock);
    return result;
}
