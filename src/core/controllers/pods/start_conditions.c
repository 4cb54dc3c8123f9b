/* Decides when an assigned pod starts (proto/placement.md 2.1).
 *
 * An assignment only takes a slot. Before its containers may run, the pod can need a write to the
 * disk, a download, the exit of other pods, a lease or a volume. The table `conditions` lists all
 * of these. Each row has two functions:
 *
 * - `holds` says whether the condition is met. It changes nothing, so `shoal why` can call it at
 *   any time.
 * - `prepare` does the work that leads there: it sends a request, stops other pods, or sets a
 *   timer. If the pod cannot meet the condition on this node, it releases the pod. It never decides
 *   that a pod starts.
 *
 * Each reconciliation goes through the table from the top, because a condition can cease to hold
 * while the pod waits for a later one. A lease, for example, can expire.
 *
 * THE ORDER
 *
 * Some preparations harm other pods or cannot be undone, and the pod may still lose its slot. A
 * row is therefore prepared only while all rows above it hold. A pod stops no victim before it has
 * won the assignment round and has its files, so that devices do not sit idle during a download. A
 * gang's pod joins an attempt only when it has the room and the lease to follow through. The permit
 * comes last, because a pod that has used it may never run again. */
#include "src/core/controllers/pods/start_conditions.h"

#include "base/array.h"
#include "base/assert.h"
#include "base/bytes.h"
#include "base/status/cause.h"
#include "src/core/controllers/admission/admission.h"
#include "src/core/controllers/gpus/download_first.h"
#include "src/core/controllers/pods/lifecycle.h"
#include "src/core/controllers/pods/pods.h"
#include "src/core/controllers/quotas/quota_wait.h"
#include "src/core/controllers/scheduling/scheduling.h"
#include "src/core/controllers/state/disk_wait.h"
#include "src/core/controllers/state/local_pods.h"
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/templates/templates.h"
#include "src/core/controllers/volumes/binding.h"
#include "src/core/controllers/workloads/workload.h"

/* What a condition may read about a local pod that has not started. */
struct start_facts {
    const struct reconcile_context *ctx;
    const struct workload_view *view;
    const struct pod_info *info; /* The pod as `view` has it. */
    const struct control_pod *pod;
};

/* What a preparation may change. */
struct start_attempt {
    const struct reconcile_context *ctx;
    const struct workload_view *view;
    struct control_pod *pod;
    struct version *version; /* The pod's version, once START_TEMPLATE holds. */
};

/* ---- Conditions */

static bool is_gang_placed(const struct start_facts *facts)
{
    const struct controller *controller = facts->pod->workload->controller;
    return controller->may_start == NULL || controller->may_start(facts->view);
}

static bool is_round_over(const struct start_facts *facts)
{
    return facts->ctx->view->now.boot_ms >= facts->pod->intent_until_boot_ms;
}

static bool is_durable(const struct start_facts *facts)
{
    return facts->pod->sequence == 0;
}

static bool has_files(const struct start_facts *facts)
{
    return files_allow_start(facts->ctx, facts->pod);
}

static bool has_quota(const struct start_facts *facts)
{
    return quota_allows_start(facts->ctx, facts->pod);
}

static bool are_victims_gone(const struct start_facts *facts)
{
    return !facts->pod->preempts;
}

static bool has_leases(const struct start_facts *facts)
{
    return lease_allows(facts->ctx, facts->pod);
}

static bool has_gang_joined(const struct start_facts *facts)
{
    return ranks_allow_start(facts->view, facts->info);
}

static bool is_stored(const struct reconcile_context *ctx, const struct control_pod *pod)
{
    return pod_assignment(ctx, pod) != NULL &&
           workload_object(ctx->view->store, pod->workload) != NULL;
}

static bool has_template(const struct start_facts *facts)
{
    return is_stored(facts->ctx, facts->pod);
}

static bool has_volumes(const struct start_facts *facts)
{
    return !facts->pod->awaits_volumes;
}

static bool has_permit(const struct start_facts *facts)
{
    return once_allows_start(facts->pod);
}

/* ---- Preparations. Each may release the pod, which frees it. */

static void await_round(const struct start_attempt *attempt)
{
    (void)workload_reached_or_schedule(attempt->ctx, attempt->pod->workload,
                                       attempt->pod->intent_until_boot_ms);
}

/* The slot is taken while the pod waits for the disk. If that disk is stuck, the pod is released so
 * that another node can run it. */
static void await_disk(const struct start_attempt *attempt)
{
    const struct reconcile_context *ctx = attempt->ctx;
    struct control_pod *pod = attempt->pod;
    if (pod->sequence == 0)
        return;
    if (disk_is_stuck(ctx)) {
        decline_pod(ctx, pod, CAUSE_OTHER, bytes_of_string(DISK_STUCK_REASON), DECLINE_HOLD_MS);
        pod_stop(ctx, pod, "cannot write the pod's assignment to disk");
    } else {
        workload_schedule(ctx->control, pod->workload, ctx->view->disk_late_boot_ms);
    }
}

static void prepare_files(const struct start_attempt *attempt)
{
    files_prepare_start(attempt->ctx, attempt->pod);
}

static void check_quota(const struct start_attempt *attempt)
{
    quota_prepare_start(attempt->ctx, attempt->pod);
}

static void stop_victims(const struct start_attempt *attempt)
{
    preempt_victims(attempt->ctx, attempt->pod);
}

static void join_gang(const struct start_attempt *attempt)
{
    ranks_join_attempt(attempt->ctx, attempt->view, attempt->pod);
}

/* A workload that is missing may still arrive, which wakes it. A version that is missing although
 * the workload is there has left the history, and does not return. */
static void load_template(const struct start_attempt *attempt)
{
    const struct reconcile_context *ctx = attempt->ctx;
    struct control_pod *pod = attempt->pod;
    if (!is_stored(ctx, pod))
        return;
    const struct wire_assignment *assignment = pod_assignment(ctx, pod);
    if (!version_of(ctx->view, pod->workload, assignment, attempt->version) ||
        !admission_allows_start(ctx->view->store, pod->workload, assignment,
                                attempt->version->body))
        pod_stop(ctx, pod, "the pod's template is no longer in the history");
}

/* Binding and attaching find out whether a volume is usable as they go, so their result is recorded
 * for the condition. A pod that they have released must not be touched afterward. */
static void prepare_volumes(const struct start_attempt *attempt)
{
    struct control_pod *pod = attempt->pod;
    ASSERT(attempt->version->spec != NULL);
    pod->awaits_volumes = true;
    if (volumes_prepare(attempt->ctx, pod->workload, pod, attempt->version->spec))
        pod->awaits_volumes = false;
}

/* A pod needs no lease on its name if a volume pins it to one node, and an unbound PVC is assumed
 * to do so. It may just have been bound to a volume that any node can mount. */
static void recheck_lease(const struct start_attempt *attempt)
{
    ASSERT(attempt->version->spec != NULL);
    workload_recheck_lease(attempt->ctx->view, attempt->pod->workload, attempt->version->spec,
                           attempt->pod->ordinal);
}

static void use_permit(const struct start_attempt *attempt)
{
    once_prepare_start(attempt->ctx, attempt->pod);
}

/* ---- The table */

static const struct {
    bool (*holds)(const struct start_facts *facts);
    /* NULL if another part does the work: the Job's controller, or `leases_reconcile`. */
    void (*prepare)(const struct start_attempt *attempt);
    const char *awaited; /* See `start_awaited`. */
} conditions[] = {
    [START_GANG_PLACED] = {is_gang_placed, NULL,
                           "all pods of the Job have a node, and the Job may begin an attempt"},
    [START_ROUND] = {is_round_over, await_round, "other nodes have had time to report a duplicate"},
    [START_DISK] = {is_durable, await_disk, "its assignment is on the node's disk"},
    [START_FILES] = {has_files, prepare_files,
                     "the images and source volumes have been downloaded"},
    [START_QUOTA] = {has_quota, check_quota, "its ResourceQuota has been checked again"},
    [START_VICTIMS] = {are_victims_gone, stop_victims, "the pods that it preempts have terminated"},
    [START_LEASE] = {has_leases, NULL, "a majority of the voters has granted its lease"},
    [START_GANG_JOINED] = {has_gang_joined, join_gang, "all pods of the Job can start"},
    [START_TEMPLATE] = {has_template, load_template, "the node has received its workload"},
    [START_VOLUMES] = {has_volumes, prepare_volumes,
                       "its volumes are bound and usable on the node"},
    [START_LATE_LEASE] = {has_leases, recheck_lease,
                          "a majority of the voters has granted its lease"},
    [START_PERMIT] = {has_permit, use_permit, "it is certain that no other node has started it"},
};
static_assert(ARRAY_LENGTH(conditions) == START_CONDITIONS_COUNT);

/* Returns the pod of `info` if it is local and has not started, or else NULL. */
static struct control_pod *unstarted_pod(const struct reconcile_context *ctx,
                                         const struct control_workload *workload,
                                         const struct pod_info *info)
{
    if (info->node != ctx->control->config.node || info->state != WIRE_ASSIGNMENT_STATE_INTENT)
        return NULL;
    struct control_pod *pod = pod_find(ctx->control, info->pod_uid);
    return pod != NULL && pod->state == POD_ASSIGNED && pod->workload == workload ? pod : NULL;
}

const char *start_awaited(const struct reconcile_context *ctx,
                          const struct control_workload *workload, const struct workload_view *view,
                          const struct pod_info *info)
{
    const struct start_facts facts = {ctx, view, info, unstarted_pod(ctx, workload, info)};
    for (enum start_condition i = 0; facts.pod != NULL && i < START_CONDITIONS_COUNT; i++)
        if (!conditions[i].holds(&facts))
            return conditions[i].awaited;
    return NULL;
}

/* Prepares the conditions from `first` to `last`, until one does not hold or the pod is released.
 * Returns true if they all hold. */
static bool advance(const struct start_attempt *attempt, const struct pod_info *info,
                    enum start_condition first, enum start_condition last)
{
    const struct start_facts facts = {attempt->ctx, attempt->view, info, attempt->pod};
    ASSERT(first <= last && last < START_CONDITIONS_COUNT);
    for (enum start_condition i = first; i <= last; i++) {
        if (conditions[i].prepare != NULL) {
            conditions[i].prepare(attempt);
            if (pod_find(attempt->ctx->control, info->pod_uid) == NULL)
                return false;
        }
        ASSERT(attempt->pod->state == POD_ASSIGNED);
        if (!conditions[i].holds(&facts))
            return false;
    }
    return true;
}

/* ---- Starting pods */

/* Returns true if this node no longer matches a pod that has waited for its start, for example
 * after a change of labels. Capacity does not matter, because the pod has a reservation. */
static bool has_lost_eligibility(const struct reconcile_context *ctx, const struct control_pod *pod)
{
    const struct control_member *self = member_of(ctx->view, ctx->control->config.node);
    version_auto_t version = {.spec = NULL};
    if (!pod->is_new || self == NULL ||
        !version_of(ctx->view, pod->workload, pod_assignment(ctx, pod), &version))
        return false;
    const enum place_verdict verdict = place_eligible(version.spec, self->record);
    return verdict != PLACE_ELIGIBLE && verdict != PLACE_TOO_SMALL;
}

/* Releases a pod that is due if the disk is stuck, or the node no longer matches it. */
static void release_if_unable(const struct reconcile_context *ctx,
                              struct control_workload *workload, const struct workload_view *view,
                              const struct pod_info *info)
{
    const struct start_attempt attempt = {ctx, view, .pod = unstarted_pod(ctx, workload, info)};
    if (attempt.pod != NULL && advance(&attempt, info, START_GANG_PLACED, START_DISK) &&
        has_lost_eligibility(ctx, attempt.pod))
        pod_stop(ctx, attempt.pod, "the node no longer matches the pod");
}

/* Returns true if this node has released an unstarted pod since the view was built. */
static bool released_own_pod(const struct reconcile_context *ctx, const struct workload_view *view)
{
    for (uint32_t i = 0; i < view->slots_count; i++) {
        const struct pod_info *own = &view->slots[i].own;
        if (own->present && own->state == WIRE_ASSIGNMENT_STATE_INTENT &&
            store_assignment(ctx->view->store, own->node, own->pod_uid) == NULL)
            return true;
    }
    return false;
}

/* Starts the pod if it meets all conditions. Those after START_DISK can be expensive, so they are
 * left to a later reconciliation if other pods have used up the work budget since `run_bytes`. */
static void try_start(const struct reconcile_context *ctx, struct control_workload *workload,
                      const struct workload_view *view, const struct pod_info *info,
                      size_t run_bytes)
{
    struct control_pod *pod = unstarted_pod(ctx, workload, info);
    if (pod == NULL)
        return;
    version_auto_t version = {.spec = NULL};
    const struct start_attempt attempt = {ctx, view, pod, &version};
    if (advance(&attempt, info, START_GANG_PLACED, START_DISK) &&
        !workload_must_pause(ctx, workload, run_bytes) &&
        advance(&attempt, info, START_DISK + 1, START_CONDITIONS_COUNT - 1))
        pod_start(ctx, pod, &version);
}

void pods_start_due(const struct reconcile_context *ctx, struct control_workload *workload,
                    const struct workload_view *view)
{
    const struct slot_assignments *slots = view->slots + view->first;
    const size_t run_bytes = ctx->control->run_bytes;
    for (uint32_t i = 0; i < workload->slots_count; i++)
        for (const struct pod_info *info = slots[i].pods; info != NULL; info = info->next)
            release_if_unable(ctx, workload, view, info);
    /* A gang must not count an assignment that this node has just released. The release has
     * scheduled another reconciliation. */
    if (workload->controller->may_start != NULL && released_own_pod(ctx, view))
        return;
    for (uint32_t i = 0; i < workload->slots_count; i++)
        for (const struct pod_info *info = slots[i].pods; info != NULL; info = info->next)
            try_start(ctx, workload, view, info, run_bytes);
}
