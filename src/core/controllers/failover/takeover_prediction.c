/* Predicts which pods this node would take over if their nodes failed, so that it can prepare for
 * them. It builds the preference list that each slot would have after that failure, without side
 * effects. */
#include "controllers/successors.h"

#include "base/array.h"
#include "base/assert.h"
#include "base/memory.h"
#include "model/object/replication.h"
#include "src/core/controllers/scheduling/scheduling.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/templates/templates.h"
#include "src/core/controllers/volumes/placement_constraints.h"

/* How many nodes of a slot's list count as its successors. The first normally takes the slot, but
 * nodes learn of a failure at different times, so one of the next two can be faster
 * (docs/adr/0031). */
#define SUCCESSORS_MAX 3
/* Pods younger than this are skipped. Most steps of Jobs and pipelines end sooner, so preparing for
 * them would be wasted. */
#define POD_AGE_MS_MIN 10000
/* The work budget of one call, and what visiting a slot or ranking a node uses of it; see
 * RUN_BYTES_MAX. */
#define CALL_BYTES_MAX (RUN_BYTES_MAX / 4)
#define SLOT_BYTES     16
#define NODE_BYTES     16

/* The pod that holds a slot. */
struct holder {
    uint64_t node; /* 0 if the slot has no pod that would be replaced. */
    uint8_t pod_uid[16];
    uint64_t template_hash;
};

struct search {
    const struct reconcile_context *ctx;
    const struct control_workload *workload;
    struct holder *holders; /* One per slot. */
    size_t holders_count;
    /* The template that was last reported or that already runs here, and this node's best rank for
     * it. Another slot of that template is reported only if this node ranks better for it. */
    uint64_t template_hash;
    uint32_t rank;
};

static void note_holder(struct search *search, const struct store_assignment_brief *assignment)
{
    if (!workload_has_slot(search->workload, assignment->ordinal) ||
        assignment->state == WIRE_ASSIGNMENT_STATE_FAILED)
        return;
    struct holder *holder = &search->holders[assignment->ordinal];
    bool is_own = assignment->node == search->ctx->control->config.node;
    if (is_own) {
        search->template_hash = assignment->template_hash;
        search->rank = 0;
    }
    ASSERT(holder->node == 0 || search->holders_count > 0);
    search->holders_count -= holder->node != 0;
    *holder = (struct holder){.template_hash = assignment->template_hash};
    if (is_own || state_is_finished(assignment->state) ||
        search->ctx->view->now.wall_ms < assignment->created_wall_ms + POD_AGE_MS_MIN)
        return;
    holder->node = assignment->node;
    ARRAY_COPY(holder->pod_uid, assignment->pod_uid);
    search->holders_count++;
}

/* Returns true if this node is meant to keep a replica of one of the slot's volumes. */
static bool has_replica(const struct reconcile_context *ctx, const struct model_workload *spec,
                        uint32_t ordinal)
{
    for (size_t i = 0; i < spec->claims_count; i++) {
        char key[MODEL_KEY_TEXT_BYTES_MAX];
        struct model_replication replication;
        const struct store_object *pvc = volumes_pvc(ctx->view, spec, i, ordinal);
        const struct store_object *object =
            pvc != NULL && model_replication_key(pvc->key, pvc->uid, key)
                ? store_object(ctx->view->store, key)
                : NULL;
        if (object == NULL)
            continue;
        ctx->control->run_bytes += parse_cost_bytes(object->body);
        if (MODEL_REPLICATION_OF(object, &replication) &&
            model_replication_lists(&replication, ctx->control->config.node))
            return true;
    }
    return false;
}

/* Returns this node's position among the successors that have capacity for the pod, or
 * SUCCESSORS_MAX if it is not one of the first. */
static uint32_t own_rank(const struct search *search, const struct model_workload *spec,
                         struct candidates *candidates, uint32_t ordinal)
{
    const struct reconcile_context *ctx = search->ctx;
    const uint64_t holder = search->holders[ordinal].node;
    ASSERT(holder != 0 && holder != ctx->control->config.node);
    ctx->control->run_bytes += NODE_BYTES * candidates->count;
    /* The sample may count the holder among the nodes ahead of this one, although it cannot succeed
     * itself. One more node must therefore be ahead. */
    candidates_count_in_zone(candidates, holder, false);
    const bool is_far_behind =
        slot_is_far_behind(ctx, search->workload, candidates, ordinal, SUCCESSORS_MAX + 1);
    candidates_count_in_zone(candidates, holder, true);
    if (is_far_behind)
        return SUCCESSORS_MAX;
    preferences_auto_t successors =
        slot_successors(ctx, search->workload, spec, candidates, ordinal, holder);
    uint32_t rank = 0;
    while (rank < successors.count && rank < SUCCESSORS_MAX &&
           successors.nodes[rank].node != ctx->control->config.node)
        rank++;
    return rank < successors.count ? rank : SUCCESSORS_MAX;
}

static void examine_slot(struct search *search, const struct model_workload *spec,
                         struct candidates *candidates, const struct control_takeovers *takeovers)
{
    const struct reconcile_context *ctx = search->ctx;
    const struct holder *holder = &search->holders[takeovers->ordinal];
    uint32_t best = holder->template_hash == search->template_hash ? search->rank : SUCCESSORS_MAX;
    if (holder->node == 0 || best == 0)
        return;
    /* A volume ties the pod to its node, so the preference list has no successor. But a failover
     * can promote any replica of the volume, and the pod then follows it. */
    uint32_t rank = has_replica(ctx, spec, takeovers->ordinal)
                        ? 0
                        : own_rank(search, spec, candidates, takeovers->ordinal);
    if (rank >= best)
        return;
    const struct wire_assignment *pod =
        store_assignment(ctx->view->store, holder->node, holder->pod_uid);
    if (pod == NULL)
        return;
    const struct bytes body = control_assignment_body(ctx->control, ctx->view, pod);
    search->template_hash = holder->template_hash;
    search->rank = rank;
    ctx->control->run_bytes += parse_cost_bytes(body);
    if (body.size_bytes > 0)
        takeovers->visit(takeovers->context, pod, body, rank);
}

/* Returns false if the work budget ran out before the last slot. */
static bool examine_slots(struct search *search, struct control_takeovers *takeovers)
{
    const struct reconcile_context *ctx = search->ctx;
    const struct control_workload *workload = search->workload;
    candidates_auto_t candidates = {.found = false};
    version_auto_t version = {.spec = NULL};
    if (!version_current(ctx->view, workload, &version))
        return true;
    candidates_find(ctx, workload, version.spec, &candidates);
    size_t end_bytes = ctx->control->run_bytes + CALL_BYTES_MAX;
    for (; takeovers->ordinal < workload->slots_count && ctx->control->run_bytes < end_bytes;
         takeovers->ordinal++)
        examine_slot(search, version.spec, &candidates, takeovers);
    ctx->control->run_bytes += workload->spec == NULL ? parse_cost_bytes(version.body) : 0;
    return takeovers->ordinal >= workload->slots_count;
}

/* Returns true if another node would replace the workload's pods. */
static bool fails_over(const struct control_workload *workload)
{
    return !workload->deleted && !workload->frozen && !workload->is_mirror &&
           !workload->controller->per_node && !workload->runs_once && workload->slots_count > 0;
}

static bool examine_workload(const struct reconcile_context *ctx,
                             const struct control_workload *workload,
                             struct control_takeovers *takeovers)
{
    const struct store *store = ctx->view->store;
    ctx->control->run_bytes += SLOT_BYTES * ((size_t)workload->slots_count + 1);
    if (!fails_over(workload))
        return true;
    struct search search = {.ctx = ctx,
                            .workload = workload,
                            .holders = MEM_NEW_ARRAY(struct holder, workload->slots_count),
                            .rank = SUCCESSORS_MAX};
    /* A pod on a live node overrides the pod that it replaced. */
    STORE_BRIEFS_FOREACH (assignment, store, .workload_uid = workload->uid, .is_stale = true)
        note_holder(&search, assignment);
    STORE_BRIEFS_FOREACH (assignment, store, .workload_uid = workload->uid)
        note_holder(&search, assignment);
    store_enter(store, workload->key);
    bool is_done = search.holders_count == 0 || examine_slots(&search, takeovers);
    store_leave(store);
    mem_free(search.holders);
    return is_done;
}

bool control_each_takeover(struct control *control, const struct control_view *view,
                           struct control_takeovers *takeovers)
{
    const struct reconcile_context ctx = {.control = control, .view = view};
    const struct control_workload *workload = placed_from(control, takeovers->workload_uid);
    size_t run_bytes = control->run_bytes;
    for (; workload != NULL; workload = placed_after(workload)) {
        if (!ARRAY_EQUAL(workload->uid, takeovers->workload_uid))
            takeovers->ordinal = 0;
        memcpy(takeovers->workload_uid, workload->uid, sizeof(workload->uid));
        if (control->run_bytes - run_bytes >= CALL_BYTES_MAX ||
            !examine_workload(&ctx, workload, takeovers))
            break;
    }
    control->run_bytes = run_bytes; /* A query must not delay reconciliation. */
    return workload == NULL;
}
