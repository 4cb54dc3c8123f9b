/* Tells the queue what a workload's pods hold, which determines its namespace's share of the
 * cluster and how much of its quotas is left (proto/queue.md 1, 2). The amounts come from the
 * assignments, not from the workload's spec. A tenant could otherwise hide running pods, by
 * editing, resizing or deleting the objects that they came from. */
#include "base/memory.h"
#include "base/minmax.h"
#include "src/core/controllers/admission/admission.h"
#include "src/core/controllers/queue/vacancies.h"
#include "src/core/controllers/quotas/quota_meter.h"
#include "src/core/controllers/scheduling/candidates_and_spreading.h"
#include "src/core/controllers/scheduling/scheduling.h"

/* Returns true if the pod certainly has the requests of the current template, so that its
 * assignment need not be decoded. */
static bool is_plain(const struct store *store, const struct control_workload *workload,
                     const struct place_workload *own, const struct store_assignment_brief *pod)
{
    const struct workload_admission *admission = workload->admission;
    return own->requests != NULL && pod->template_hash == workload->template_hash &&
           pod->mutation == (admission != NULL ? admission->mutation : 0) &&
           !pod_may_be_resized(store, workload, pod);
}

/* Counts the vacant slots that a node has declined for a reason that the plan does not know, such
 * as a host port in use. They are charged to the namespace's share like running pods. Each such
 * slot gets a place again when its decline expires, only to be declined again. If that cost
 * nothing, a tenant with enough of them could keep the place from other namespaces forever. */
static uint32_t count_turned_down(const struct reconcile_context *ctx,
                                  const struct control_workload *workload)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < workload->vacancies_count; i++) {
        const struct vacancy *vacancy = &workload->vacancies[i];
        count += vacancy_is_due(vacancy) && vacancy->template_hash == workload->template_hash &&
                 slot_was_turned_down(ctx, workload, vacancy->ordinal, vacancy->template_hash);
    }
    return count;
}

void usage_record(struct quota_meter *meter, struct control_workload *workload,
                  struct place_workload own)
{
    const struct reconcile_context *ctx = meter->ctx;
    const struct store *store = ctx->view->store;
    struct wire_assignment space;
    MEM_AUTO uint64_t *kept_nodes = NULL;
    uint32_t kept_capacity = 0;
    bool has_others = false;
    own.running_count = count_turned_down(ctx, workload);
    STORE_BRIEFS_FOREACH (pod, store, .workload_uid = workload->uid) {
        if (!hlc_is_future(pod->created_wall_ms, ctx->view->now.wall_ms))
            own.assigned_wall_ms = max_u64(own.assigned_wall_ms, pod->created_wall_ms);
        if (!pod_holds_resources(store, pod))
            continue;
        own.has_started |= pod->attempt > 0;
        if (is_plain(store, workload, &own, pod))
            own.running_count++;
        else
            has_others = true;
        quota_meter_add_pod(meter, workload, pod);
        if (workload->is_gang && pod->state == WIRE_ASSIGNMENT_STATE_INTENT) {
            MEM_GROW(kept_nodes, own.kept_count, kept_capacity);
            kept_nodes[own.kept_count++] = pod->node;
        }
    }
    own.kept_nodes = kept_nodes;
    place_account_reset(ctx->control->queue, &workload->account, &own);
    place_account_charge_quotas(workload->account, meter->limits, meter->count);
    if (has_others)
        STORE_BRIEFS_FOREACH (pod, store, .workload_uid = workload->uid)
            if (pod_holds_resources(store, pod) && !is_plain(store, workload, &own, pod))
                place_account_charge(workload->account,
                                     &store_assignment_of_brief(store, pod, &space)->requests);
}
