/* Spreads replicas that share a node without need (proto/placement.md 12). They end up together if
 * other nodes were full, tainted or not selected, and a rolling update replaces each pod in place.
 * A node offers one pod at a time to a node that has at least two replicas fewer. Each such move
 * lowers the sum of the squared replica counts, so the moves come to an end. */
#include "base/assert.h"
#include "base/backoff.h"
#include "src/core/controllers/scheduling/scheduling.h"
#include "src/core/controllers/state/local_pods.h"
#include "src/core/controllers/state/workloads.h"

/* How long a workload must have been complete before one of its pods moves. The delay doubles with
 * each attempt that leaves the pod here. */
#define DELAY_MS      5000
#define DOUBLINGS_MAX 9
/* The interval between searches for a better node. Capacity and labels change without notice. */
#define SEARCH_MS 30000

/* Returns the number of local pods, or 0 while one of them is being moved or stopped. */
static uint32_t count_stable_pods(const struct control_workload *workload)
{
    uint32_t count = 0;
    WORKLOAD_PODS_FOREACH (pod, workload) {
        if (!pod_is_active(pod) || pod->offered_boot_ms != 0 ||
            !workload_has_slot(workload, pod->ordinal))
            return 0;
        count++;
    }
    return count;
}

/* Returns the workload's newest local pod. If the replacement of a lost pod caused the crowding,
 * that pod moves, and the pods that ran before stay. */
static struct control_pod *youngest_pod(const struct reconcile_context *ctx,
                                        const struct control_workload *workload)
{
    struct control_pod *youngest = workload_pods_first(workload);
    wall_ms_t latest_wall_ms = 0;
    WORKLOAD_PODS_FOREACH (pod, workload) {
        const struct wire_assignment *assignment = pod_assignment(ctx, pod);
        if (assignment != NULL && assignment->created_wall_ms > latest_wall_ms) {
            latest_wall_ms = assignment->created_wall_ms;
            youngest = pod;
        }
    }
    return youngest;
}

void respread_check(const struct reconcile_context *ctx, struct control_workload *workload)
{
    struct respread *state = &workload->respread;
    const boot_ms_t now_boot_ms = ctx->view->now.boot_ms;
    bool may_move = workload->settled && workload->complete && ctx->view->may_heal &&
                    !ctx->view->leaving && balance_may_move(workload);
    uint32_t pods_count = may_move ? count_stable_pods(workload) : 0;
    if (pods_count < 2) {
        state->due_boot_ms = 0;
        return;
    }
    if (pods_count != state->pods_count || workload->generation != state->generation)
        *state = (struct respread){.pods_count = pods_count, .generation = workload->generation};
    if (state->due_boot_ms == 0)
        state->due_boot_ms =
            now_boot_ms + backoff_ms(state->attempts_count + 1, DELAY_MS, UINT64_MAX);
    if (now_boot_ms >= state->due_boot_ms) {
        struct control_pod *pod = youngest_pod(ctx, workload);
        ASSERT(pod != NULL && state->attempts_count <= DOUBLINGS_MAX);
        /* A node in a minority postpones replacing the pods of unreachable nodes, so the capacity
         * that those need may look free. */
        const uint64_t target =
            ctx->view->is_minority ? 0 : balance_find_target(ctx, workload, pod->ordinal, 0);
        if (target != 0) {
            balance_offer(ctx, pod, target);
            state->attempts_count += state->attempts_count < DOUBLINGS_MAX;
            state->due_boot_ms = 0;
            return;
        }
        state->due_boot_ms = now_boot_ms + SEARCH_MS;
    }
    workload_schedule(ctx->control, workload, state->due_boot_ms);
}
