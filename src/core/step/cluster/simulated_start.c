/* Lets a large simulation start from a formed cluster, without the N x N packets of a real startup.
 * Nothing is encoded, because cores in one process share records. */
#include "base/assert.h"
#include "src/core/step/core_internal.h"

struct core_introduction core_introduction(const struct core *core)
{
    ASSERT(core->started);
    return (struct core_introduction){.record = member_own_record(core->members),
                                      .status = store_own_status(core->store)};
}

void core_introduce(struct core *core, struct instant now,
                    const struct core_introduction *introduction)
{
    ASSERT(core->started);
    core->now = now;
    member_import_record(core->members, now, introduction->record);
    if (introduction->status != NULL)
        store_import_status(core->store, introduction->status);
    core->candidates_count = 0; /* Drops the cached usage of the nodes. */
    core->members_changed = core->candidates_stale = core->unknown_nodes_stale = true;
}
