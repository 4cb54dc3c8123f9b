/* Leases for pods with stable names (StatefulSets). Two pods of one name must never run at once,
 * even during a partition, when no node can tell whether the other pod has stopped.
 *
 * THE ALGORITHM
 *
 * This is the lease of Gray and Cheriton (1989): a permission that ends by itself, so that nobody
 * has to reach its holder to revoke it. A pod starts only after a majority of the voters has
 * granted this node a lease on the pod's name (proto/registers.md 5). The node then extends the
 * lease every second (lease_requests.c). If that fails for long enough, the following happens,
 * where T is the end of the lease by this node's clock:
 *
 *   T - 6 s   The agent asks the pod to stop (LEASE_STOP_MS).
 *   T - 1 s   The shim kills the pod (KILL_MS). It does so even if the agent has died or hangs.
 *   after T   The voters let another node take the lease.
 *
 * The node that replaces the pod assigns the slot as usual, and reports that it is waiting for the
 * lease. A pod that stops in the normal way has its lease released, so that the next one starts
 * immediately.
 *
 * INVARIANTS
 *
 * - A pod starts only with more than LEASE_STOP_MS of its lease left.
 * - The shim's deadline for a pod is before the end of each of its leases, including those of its
 *   volumes. It survives a restart of the agent, and the new agent does not postpone it for
 *   a lease that it has only assumed.
 * - This node releases a lease only after its pod has exited.
 *
 * DEPARTURES FROM THE PAPER
 *
 * - The paper has a single server that grants leases. Here that is a majority of the voters.
 * - The paper uses synchronized clocks, and notes that a bounded drift would be enough. Only that
 *   is assumed here: each side measures a duration on its own clock
 *   (core/register/change_function.c).
 * - The paper recommends short leases, to limit the delay after a failure. Here other nodes wait
 *   for a silent node anyway (failover/silent_node_wait_rules.c), so a lease lasts as long as that
 *   wait (docs/adr/0307). A shorter one would stop pods during an outage of the voters, and speed
 *   up no failover.
 * - Like the paper's server, a voter keeps extensions only in memory, and assumes a recent one
 *   after a restart (docs/adr/0189).
 *
 * SPECIAL CASES
 *
 * On a single node, no pod is stopped for its lease, because no other node could run it. The node
 * still keeps the lease, so that only the shim's deadline is missing when a second node joins.
 *
 * A pod needs no lease if one of its PersistentVolumeClaims binds it to a node, because it cannot
 * run elsewhere. If that volume fails over automatically, it has a lease of its own
 * (failover/volume_fencing.c).
 *
 * A pod that its StatefulSet has orphaned keeps its lease (docs/adr/0183).
 *
 * The pods of a CronJob with concurrencyPolicy Forbid follow the same rules, with one lease per
 * CronJob (docs/adr/0067). Parallel pods share that lease in the name of their Job, and each holds
 * a second lease on its slot. */
#include "base/bytes.h"
#include "base/minmax.h"
#include "base/status/cause.h"
#include "src/core/controllers/leases/lease_requests.h"
#include "src/core/controllers/leases/lease_stops_counter.h"
#include "src/core/controllers/pods/lifecycle.h"
#include "src/core/controllers/state/local_pods.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/templates/templates.h"
#include "src/core/controllers/volumes/placement_constraints.h"
#include "src/core/controllers/volumes/replication/replication.h"

/* A pod is killed this long before its lease expires. */
#define KILL_MS 1000
/* The older a pod is, the longer other nodes wait for it, and so the longer its lease. Each change
 * of the length is a write on the voters' disks, so the age is rounded down to a multiple of
 * this. */
#define GROWTH_MS 30000

static uint32_t length_of(const struct reconcile_context *ctx, const struct control_pod *pod,
                          const struct wire_assignment *assignment)
{
    const wall_ms_t now_wall_ms = ctx->view->now.wall_ms;
    const uint64_t age_ms = now_wall_ms - min_u64(assignment->created_wall_ms, now_wall_ms);
    const uint64_t wait_ms = silence_wait_ms((struct silence_cost){
        .action = pod->workload->runs_once ? SILENCE_FAIL : SILENCE_RESTART,
        .toleration_s =
            pod_toleration_s(pod->workload, assignment->template_hash, assignment->mutation),
        .age_ms = age_ms - age_ms % GROWTH_MS});
    return (uint32_t)min_u64(max_u64(wait_ms, LEASE_MS_MIN), LEASE_MS_MAX);
}

uint32_t lease_length_ms(const struct reconcile_context *ctx, const struct control_pod *pod)
{
    const struct wire_assignment *assignment = pod_assignment(ctx, pod);
    return assignment != NULL ? length_of(ctx, pod, assignment) : LEASE_MS_MIN;
}

static boot_ms_t until_of(const struct control_pod *pod)
{
    const struct control_lease *run = pod->run_lease;
    return run != NULL && run->until_boot_ms < pod->lease->until_boot_ms
               ? run->until_boot_ms
               : pod->lease->until_boot_ms;
}

static bool has_lost_lease(const struct control_pod *pod)
{
    return pod->lease->is_lost || (pod->run_lease != NULL && pod->run_lease->is_lost);
}

bool lease_allows(const struct reconcile_context *ctx, const struct control_pod *pod)
{
    boot_ms_t now_boot_ms = ctx->view->now.boot_ms;
    if (pod->lease == NULL)
        return !pod->workload->leased;
    bool is_early = pod->state == POD_ASSIGNED &&
                    (now_boot_ms < pod->lease->start_boot_ms ||
                     (pod->run_lease != NULL && now_boot_ms < pod->run_lease->start_boot_ms));
    bool is_exempt = ctx->view->is_alone && pod->state != POD_ASSIGNED;
    return !is_early && !has_lost_lease(pod) &&
           (is_exempt || now_boot_ms + LEASE_STOP_MS < until_of(pod));
}

uint64_t lease_spare_ms(const struct reconcile_context *ctx, const struct control_pod *pod)
{
    boot_ms_t until_boot_ms = pod->lease != NULL ? until_of(pod) : pod->limit_boot_ms;
    if (pod->lease == NULL && (until_boot_ms == 0 || until_boot_ms == BOOT_MS_NEVER))
        return UINT64_MAX;
    boot_ms_t needed_boot_ms = ctx->view->now.boot_ms + LEASE_STOP_MS;
    return until_boot_ms > needed_boot_ms ? until_boot_ms - needed_boot_ms : 0;
}

/* Returns true if the pod was started with a lease. Checks the pod's own version too, because the
 * current version may need no lease. */
static bool was_leased(const struct reconcile_context *ctx, struct control_workload *workload,
                       const struct wire_assignment *assignment)
{
    struct version version = {.spec = NULL};
    bool leased = workload->leased;
    if (!leased && workload->has_leased_name &&
        version_of(ctx->view, workload, assignment, &version))
        leased = !volumes_pin_pod(ctx->view, version.spec, assignment->slot.ordinal);
    version_fini(&version);
    return leased;
}

/* The new agent does not know when the previous one last extended the lease, but the shim still
 * enforces the real deadline. Assuming the worst would stop every such pod in each restart of the
 * agent. The agent therefore assumes a full lease, and `is_assumed` keeps that guess from
 * postponing the shim's deadline. */
void lease_adopt(const struct reconcile_context *ctx, struct control_pod *pod,
                 const struct wire_assignment *assignment)
{
    if (pod->lease != NULL || !was_leased(ctx, pod->workload, assignment))
        return;
    leases_new(ctx, pod->workload, pod, assignment);
    pod->lease->until_boot_ms = ctx->view->now.boot_ms + length_of(ctx, pod, assignment);
    pod->lease->is_assumed = true;
    if (pod->run_lease != NULL) {
        pod->run_lease->until_boot_ms = pod->lease->until_boot_ms;
        pod->run_lease->is_assumed = true;
    }
}

void lease_recall(const struct reconcile_context *ctx, struct control_workload *workload,
                  struct control_pod *pod, const struct wire_assignment *assignment)
{
    if ((pod == NULL || pod->lease == NULL) && was_leased(ctx, workload, assignment))
        leases_new(ctx, workload, pod, assignment);
}

/* Appends why the pod is still waiting for its lease. Appends nothing if a response may arrive
 * soon. */
static void put_reason(const struct control_lease *lease, const struct wire_assignment *assignment,
                       struct buf *text)
{
    int chars = (int)assignment->pod_name.size_bytes;
    const char *name = (const char *)assignment->pod_name.data;
    if (lease->again_ms <= LEASE_AGAIN_MS || lease->outcome == CONTROL_LEASE_GRANTED)
        return;
    if (lease->pod->workload->cron_lease != NULL) {
        buf_printf(text, "the CronJob forbids concurrent runs, and %s (see shoal lease list)",
                   lease->outcome == CONTROL_LEASE_UNDECIDED
                       ? "no majority of the lease voters is reachable"
                       : "another pod holds the lease");
        return;
    }
    if (lease->outcome == CONTROL_LEASE_UNDECIDED) {
        buf_printf(text,
                   "%.*s may be running elsewhere: no majority of the lease voters is reachable "
                   "(see shoal lease list)",
                   chars, name);
        return;
    }
    buf_printf(text,
               "%.*s may still be running on %s: it starts here once it has stopped there, or its "
               "lease has expired",
               chars, name, lease->holder);
}

static void explain(const struct reconcile_context *ctx, const struct control_pod *pod,
                    const struct wire_assignment *now)
{
    buf_auto_t text = BUF_INIT;
    if (pod->run_lease != NULL)
        put_reason(pod->run_lease, now, &text);
    if (text.size_bytes == 0)
        put_reason(pod->lease, now, &text);
    if (text.size_bytes > 0 && (text.size_bytes != now->message.size_bytes ||
                                memcmp(text.data, now->message.data, text.size_bytes) != 0)) {
        struct wire_assignment assignment = *now;
        assignment.reason =
            bytes_of_string(pod->workload->cron_lease != NULL ? "WaitingForLease" : "NameInUse");
        assignment_set_message(&assignment, CAUSE_NONE, bytes_of_buf(&text));
        (void)pod_publish(ctx, &assignment, NULL, 0);
    }
}

static boot_ms_t kill_time(boot_ms_t until_boot_ms)
{
    if (until_boot_ms == BOOT_MS_NEVER)
        return BOOT_MS_NEVER;
    return until_boot_ms > KILL_MS ? until_boot_ms - KILL_MS : 1;
}

/* Returns when the first of the pod's leases ends, or 0 if only the shim knows. */
static boot_ms_t first_expiry(const struct reconcile_context *ctx, const struct control_pod *pod)
{
    const boot_ms_t replicated_boot_ms = fencing_until(ctx->control, pod);
    if (ctx->view->is_alone)
        return replicated_boot_ms;
    const boot_ms_t volumes_boot_ms =
        min_u64(replicated_boot_ms, attachments_until(ctx->control, pod));
    if (pod->lease == NULL)
        return volumes_boot_ms;
    /* If the end of a lease is unknown or assumed, the shim normally keeps its current deadline.
     * But a pod that has run without a lease has none, and no estimate can postpone that. */
    if (pod->limit_boot_ms == BOOT_MS_NEVER)
        return volumes_boot_ms != 0 ? min_u64(volumes_boot_ms, until_of(pod)) : until_of(pod);
    const bool is_assumed =
        pod->lease->is_assumed || (pod->run_lease != NULL && pod->run_lease->is_assumed);
    return is_assumed ? 0 : min_u64(volumes_boot_ms, until_of(pod));
}

void lease_limit_pod(const struct reconcile_context *ctx, struct control_pod *pod)
{
    const boot_ms_t until_boot_ms = first_expiry(ctx, pod);
    if (until_boot_ms == 0 || until_boot_ms == pod->limit_boot_ms)
        return;
    pod->limit_boot_ms = until_boot_ms;
    effects_pod_until(ctx->output->effects, pod->uid, kill_time(until_boot_ms));
}

void lease_stop_pod(const struct reconcile_context *ctx, struct control_pod *pod,
                    boot_ms_t until_boot_ms, const char *reason)
{
    boot_ms_t kill_boot_ms = kill_time(until_boot_ms);
    boot_ms_t now_boot_ms = ctx->view->now.boot_ms;
    uint64_t left_ms = kill_boot_ms > now_boot_ms ? kill_boot_ms - now_boot_ms : 1;
    if (pod->grace_ms > left_ms)
        pod->grace_ms = left_ms;
    const struct wire_assignment *now = pod_assignment(ctx, pod);
    if (now != NULL && pod->state == POD_STARTED) {
        struct wire_assignment assignment = *now;
        lease_stops_record(ctx, &assignment, reason);
        (void)pod_publish(ctx, &assignment, NULL, 0);
    }
    pod_stop(ctx, pod, reason);
}

static void reconcile_pod(const struct reconcile_context *ctx, struct control_pod *pod)
{
    const struct wire_assignment *assignment = pod_assignment(ctx, pod);
    if (assignment == NULL)
        return;
    bool started = pod->state != POD_ASSIGNED;
    /* A running pod has no lease if it started before its workload required one. */
    if (started)
        lease_adopt(ctx, pod, assignment);
    if (pod->lease == NULL)
        leases_new(ctx, pod->workload, pod, assignment);
    struct control_lease *lease = pod->lease;
    if (pod->run_lease != NULL)
        lease_request_if_due(ctx, pod->run_lease, lease_length_ms(ctx, pod));
    /* A parallel pod needs the lease that its Job's pods share, and one on its slot. If two Jobs
     * each got one of the two, neither could start. The shared lease is therefore always acquired
     * first. */
    if (started || pod->run_lease == NULL || pod->run_lease->outcome == CONTROL_LEASE_GRANTED)
        lease_request_if_due(ctx, lease, lease_length_ms(ctx, pod));
    if (!started) {
        explain(ctx, pod, assignment);
        return;
    }
    lease_limit_pod(ctx, pod);
    if (pod_is_stopping(pod))
        return; /* Keep renewing the lease until the pod has exited. */
    if (has_lost_lease(pod))
        lease_stop_pod(ctx, pod, ctx->view->now.boot_ms, "another pod holds its lease");
    else if (!lease_allows(ctx, pod))
        lease_stop_pod(
            ctx, pod, until_of(pod),
            "no majority of the lease voters is reachable: a pod of the same name may start "
            "elsewhere");
    else
        workload_schedule(ctx->control, pod->workload,
                          ctx->view->is_alone ? ctx->view->now.boot_ms + LEASE_EXTEND_MS
                                              : until_of(pod) - LEASE_STOP_MS);
}

void leases_reconcile(const struct reconcile_context *ctx, struct control_workload *workload)
{
    WORKLOAD_PODS_FOREACH (pod, workload) {
        bool begun = pod->state != POD_ASSIGNED ||
                     (pod->sequence == 0 && pod->intent_until_boot_ms <= ctx->view->now.boot_ms);
        if (begun && !pod_is_finished(pod) && (workload->leased || pod->lease != NULL))
            reconcile_pod(ctx, pod);
    }
}
