/* Enforces pod kill deadlines, which the agent keeps extending (SHIM_LIMIT). A pod therefore stops
 * on time even if the agent hangs or dies. */
#include <signal.h>

#include "src/node/runtime/shim/shim_internal.h"

void limit_pod(struct shim *shim, struct pod *pod, uint64_t until_ms)
{
    pod->until_ms = until_ms;
    if (until_ms < shim->limit_ms)
        shim->limit_ms = until_ms;
}

/* Kills the pod's processes. Their exits are reported as usual. */
static void kill_pod(struct pod *pod)
{
    struct instance *instance;
    LIST_FOREACH (instance, &pod->instances, in_pod)
        process_kill(&instance->process, SIGKILL);
    process_kill(&pod->process, SIGKILL);
}

uint64_t limit_enforce(struct shim *shim, uint64_t now_ms)
{
    struct pod *pod;
    if (now_ms < shim->limit_ms)
        return shim->limit_ms;
    shim->limit_ms = UINT64_MAX;
    RB_FOREACH (pod, shim_pods, &shim->pods) {
        if (pod->until_ms <= now_ms && !pod->is_expired) {
            pod->is_expired = true;
            kill_pod(pod);
        }
        if (pod->until_ms < shim->limit_ms && !pod->is_expired)
            shim->limit_ms = pod->until_ms;
    }
    return shim->limit_ms;
}
