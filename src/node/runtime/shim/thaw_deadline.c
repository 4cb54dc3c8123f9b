/* Freezes pods (SHIM_FREEZE) and thaws them at the deadline. The agent normally thaws them earlier
 * by itself, but it may hang or die. */
#include "base/memory.h"
#include "src/node/runtime/cgroup/freezer.h"
#include "src/node/runtime/shim/shim_internal.h"

int shim_freeze_pod(struct shim *shim, struct pod *pod, const char *cgroup, uint64_t thaw_ms)
{
    mem_free(pod->frozen_cgroup);
    pod->frozen_cgroup = mem_strdup(cgroup);
    pod->thaw_ms = thaw_ms;
    if (thaw_ms < shim->thaw_ms)
        shim->thaw_ms = thaw_ms;
    return freezer_set(cgroup, true);
}

void shim_thaw_pod(struct pod *pod)
{
    if (pod->frozen_cgroup != NULL)
        (void)freezer_set(pod->frozen_cgroup, false);
    mem_free(pod->frozen_cgroup);
    pod->frozen_cgroup = NULL;
}

uint64_t shim_thaw_due(struct shim *shim, uint64_t now_ms)
{
    struct pod *pod;
    if (now_ms < shim->thaw_ms)
        return shim->thaw_ms;
    shim->thaw_ms = UINT64_MAX;
    RB_FOREACH (pod, shim_pods, &shim->pods) {
        if (pod->thaw_ms <= now_ms)
            shim_thaw_pod(pod);
        else if (pod->thaw_ms < shim->thaw_ms)
            shim->thaw_ms = pod->thaw_ms;
    }
    return shim->thaw_ms;
}
