/* Rebalances pods onto nodes that join or return. A node whose load is above the mean hands over
 * one pod at a time: it sets `moves` on the assignment and offers the slot to the new node, which
 * accepts only while its own load stays below the mean. This limits the number of moves without a
 * central count, and no pod moves twice. The new pod starts first.
 *
 * Only pods that can move without harm do so: those of Deployments that allow a surge, have no data
 * in volumes, and lack the annotation `shoal.dev/rebalance: never`. A move never worsens the spread
 * of replicas. */
#include <string.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/backoff.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "src/core/controllers/admission/admission.h"
#include "src/core/controllers/scheduling/scheduling.h"
#include "src/core/controllers/state/local_pods.h"
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/workloads/workload.h"

/* Interval between the pod moves that one node starts. */
#define STEP_MS 300
/* How long a new node receives rebalanced pods. */
#define SPAN_MS 30000
/* Maximum pods examined per rebalancing attempt. Each costs at most one pass over all nodes. */
#define PODS_PER_STEP_MAX 16
/* Timeout of an offer. A node that does not accept in time is assumed to have enough pods. */
#define RESPONSE_MS 1000
/* A move is canceled if the new pod is not Ready within this time. Each repeated attempt to spread
 * replicas doubles it, because a model server may need many minutes. */
#define READY_MS 60000

/* ---- New nodes */

static void note_newcomer(const struct reconcile_context *ctx, uint64_t node,
                          wall_ms_t after_wall_ms)
{
    struct balance *balance = &ctx->control->balance;
    balance->newcomers[balance->newcomers_count++ % NEWCOMERS_MAX] =
        (struct newcomer){.node = node,
                          .until_boot_ms = ctx->view->now.boot_ms + SPAN_MS,
                          .after_wall_ms = after_wall_ms};
}

/* Handles a known node that is no longer live. Returns true if it is only unreachable, and notes
 * since when, so that its return can be told from a join. Any other node is forgotten. */
static bool note_absence(const struct reconcile_context *ctx, struct member_state *state)
{
    const struct control_node node = node_find(ctx->view, state->node);
    const struct instant now = ctx->view->now;
    if (node.presence != CONTROL_NODE_UNREACHABLE)
        note_newcomer(ctx, state->node, 0);
    else if (state->silent_wall_ms == 0)
        state->silent_wall_ms = now.wall_ms - (now.boot_ms - node.since_boot_ms);
    return node.presence == CONTROL_NODE_UNREACHABLE;
}

/* Compares the members with those of the last call, to find the nodes that may need pods: those
 * that have joined since this node's startup, were uncordoned, or have returned. A node that
 * returns gets only pods that were created since it went silent, so a short outage does not move
 * pods that ran all along. Both lists are sorted by ID. */
static void note_members(const struct reconcile_context *ctx)
{
    struct balance *balance = &ctx->control->balance;
    const struct control_view *view = ctx->view;
    const struct member_state *known = balance->known;
    struct member_state *states =
        mem_alloc(view->members_count + balance->known_count + 1, sizeof(*states));
    size_t count = 0;
    for (size_t i = 0, at = 0; i < view->members_count || at < balance->known_count;) {
        const bool has_known = at < balance->known_count;
        if (i == view->members_count || (has_known && known[at].node < view->members[i].node)) {
            states[count] = known[at++];
            count += note_absence(ctx, &states[count]);
            continue;
        }
        const struct control_member *member = &view->members[i++];
        const struct member_state state = {member->node, member->record->unschedulable, 0};
        const struct member_state *old =
            has_known && known[at].node == state.node ? &known[at++] : NULL;
        if (old != NULL ? old->cordoned != state.cordoned : balance->has_begun)
            note_newcomer(ctx, state.node, 0);
        else if (old != NULL && old->silent_wall_ms != 0)
            note_newcomer(ctx, state.node, old->silent_wall_ms);
        ASSERT(count == 0 || states[count - 1].node < state.node);
        states[count++] = state;
    }
    mem_free(balance->known);
    balance->known = states;
    balance->known_count = count;
    balance->members_changed = false;
}

/* Returns the creation time after which pods may move to the node; UINT64_MAX unless it is new. */
static wall_ms_t takes_pods_after(const struct reconcile_context *ctx, uint64_t node)
{
    const struct balance *balance = &ctx->control->balance;
    wall_ms_t wall_ms = UINT64_MAX;
    for (size_t i = 0; i < NEWCOMERS_MAX; i++)
        if (balance->newcomers[i].node == node &&
            balance->newcomers[i].until_boot_ms > ctx->view->now.boot_ms)
            wall_ms = min_u64(wall_ms, balance->newcomers[i].after_wall_ms);
    return wall_ms;
}

static bool is_new(const struct reconcile_context *ctx, uint64_t node)
{
    return takes_pods_after(ctx, node) != UINT64_MAX;
}

static bool any_is_new(const struct reconcile_context *ctx)
{
    for (size_t i = 0; i < ctx->view->members_count; i++)
        if (is_new(ctx, ctx->view->members[i].node))
            return true;
    return false;
}

/* ---- Load, in parts per million of capacity */

enum dimension { CPU, MEMORY, PODS, DIMENSIONS_COUNT };

static uint64_t amount_of(const struct wire_resources *resources, enum dimension dimension)
{
    return dimension == CPU      ? resources->cpu_milli
           : dimension == MEMORY ? resources->memory_bytes
                                 : resources->pods;
}

static uint64_t share_ppm(uint64_t used, uint64_t capacity)
{
    return capacity == 0 ? 1000000 : (uint64_t)((unsigned __int128)used * 1000000 / capacity);
}

/* Utilization of the cluster's scarcest resource. */
struct loads {
    enum dimension dimension;
    uint64_t mean_ppm, own_ppm, least_ppm;
    const struct control_member *self, *least; /* `least` is the least loaded new node, or NULL. */
};

/* Returns a member's allocated resources. For this node, reads the allocator, which is more
 * current. */
static struct wire_resources used_by(const struct reconcile_context *ctx,
                                     const struct control_member *member)
{
    const struct place_allocator *allocator = &ctx->control->allocator;
    if (member->node != ctx->control->config.node)
        return member->allocated;
    return (struct wire_resources){.cpu_milli = allocator->cpu_milli,
                                   .memory_bytes = allocator->memory_bytes,
                                   .pods = allocator->pods};
}

static void find_dimension(const struct reconcile_context *ctx, struct loads *loads)
{
    for (enum dimension i = 0; i < DIMENSIONS_COUNT; i++) {
        uint64_t used = 0, capacity = 0;
        for (size_t j = 0; j < ctx->view->members_count; j++) {
            const struct control_member *member = &ctx->view->members[j];
            const struct wire_resources resources = used_by(ctx, member);
            used += amount_of(&resources, i);
            capacity += amount_of(&member->record->capacity, i);
        }
        uint64_t mean_ppm = share_ppm(used, capacity);
        if (i == 0 || mean_ppm > loads->mean_ppm) {
            loads->dimension = i;
            loads->mean_ppm = mean_ppm;
        }
    }
}

static struct loads loads_of(const struct reconcile_context *ctx)
{
    struct loads loads = {.self = member_of(ctx->view, ctx->control->config.node)};
    find_dimension(ctx, &loads);
    for (size_t i = 0; i < ctx->view->members_count; i++) {
        const struct control_member *member = &ctx->view->members[i];
        const struct wire_resources used = used_by(ctx, member);
        uint64_t ppm = share_ppm(amount_of(&used, loads.dimension),
                                 amount_of(&member->record->capacity, loads.dimension));
        if (member == loads.self)
            loads.own_ppm = ppm;
        else if (!member->record->unschedulable && is_new(ctx, member->node) &&
                 (loads.least == NULL || ppm < loads.least_ppm)) {
            loads.least = member;
            loads.least_ppm = ppm;
        }
    }
    return loads;
}

static uint64_t pod_ppm(const struct loads *loads, const struct model_requests *requests,
                        const struct control_member *member)
{
    const struct wire_resources pod = {
        .cpu_milli = requests->cpu_milli, .memory_bytes = requests->memory_bytes, .pods = 1};
    return share_ppm(amount_of(&pod, loads->dimension),
                     amount_of(&member->record->capacity, loads->dimension));
}

/* ---- Offering pods */

bool balance_may_move(const struct control_workload *workload)
{
    const struct model_workload *spec = workload->spec;
    return workload_may_overlap(workload) && !spec->paused && !spec->packs && !spec->no_rebalance &&
           !spec->has_data && !admission_is_required(workload);
}

static bool is_same_zone(const struct control_view *view, uint64_t a, uint64_t b)
{
    return bytes_equal(member_of(view, a)->record->zone, member_of(view, b)->record->zone);
}

/* Returns true if another node has more replicas than this one, and is not preferred to it. If a
 * pod left this node, spread_colocated_replicas.c could move one here from that node, so that node
 * should give up a pod instead. */
static bool would_be_refilled(const struct preferences *all, const struct place_candidate *here)
{
    for (size_t i = 0; i < all->count; i++)
        if (all->nodes[i].replicas > here->replicas && all->nodes[i].points <= here->points)
            return true;
    return false;
}

uint64_t balance_find_target(const struct reconcile_context *ctx, struct control_workload *workload,
                             uint32_t ordinal, uint64_t newcomer)
{
    candidates_auto_t candidates = {.found = false};
    preferences_auto_t allowed = slot_preference_list(ctx, workload, &candidates, ordinal);
    preferences_auto_t all =
        slot_full_preference_list(ctx, workload, workload->spec, &candidates, ordinal);
    const struct place_candidate *here = NULL;
    for (size_t i = 0; i < all.count; i++)
        here = all.nodes[i].node == ctx->control->config.node ? &all.nodes[i] : here;
    if (here == NULL || (newcomer != 0 && would_be_refilled(&all, here)))
        return 0;
    /* A move normally needs a target with at least two replicas fewer, so that it improves the
     * spread. To balance the load onto a new node, one fewer is enough, which leaves the spread as
     * it is. That does not apply to pods with devices, which should stay packed. */
    const bool balances = newcomer != 0 && !place_requests_devices(&workload->spec->requests);
    for (size_t i = 0; i < allowed.preferred_count; i++) {
        const struct place_candidate *there = &allowed.nodes[i];
        if (there->points < here->points || there->points < allowed.nodes[0].points)
            break;
        if (there->replicas + (balances ? 1 : 2) > here->replicas)
            continue;
        if (newcomer == 0 ||
            (there->node == newcomer && (there->zone_replicas < here->zone_replicas ||
                                         is_same_zone(ctx->view, here->node, newcomer))))
            return there->node;
    }
    return 0;
}

void pod_mark_moves(const struct reconcile_context *ctx, const struct control_pod *pod, bool moves,
                    uint64_t node)
{
    const struct wire_assignment *now = pod_assignment(ctx, pod);
    if (now == NULL || now->wants_move == moves)
        return;
    struct wire_assignment assignment = *now;
    assignment.wants_move = moves;
    pod_publish(ctx, &assignment, &node, node != 0);
}

void balance_offer(const struct reconcile_context *ctx, struct control_pod *pod, uint64_t node)
{
    ASSERT(pod_is_active(pod) && pod->offered_boot_ms == 0); /* A pod has one move at a time. */
    pod->offered_boot_ms = ctx->view->now.boot_ms;
    pod_mark_moves(ctx, pod, true, node);
    offer_to(ctx, pod->workload, pod->ordinal, node);
    workload_set_settled(pod->workload, false);
    workload_schedule(ctx->control, pod->workload, pod->offered_boot_ms + RESPONSE_MS);
}

/* Offers the pod to the least loaded new node if it may move, and returns true if so. After the
 * move, that node must be no more loaded than the mean, or than this node. */
static bool offer_pod(const struct reconcile_context *ctx, struct control_pod *pod,
                      const struct loads *loads)
{
    struct control_workload *workload = pod->workload;
    const uint64_t node = loads->least->node;
    const struct wire_assignment *assignment = pod_assignment(ctx, pod);
    if (!pod_is_active(pod) || pod->offered_boot_ms != 0 || !workload->settled ||
        assignment == NULL || !assignment->ready ||
        assignment->created_wall_ms < takes_pods_after(ctx, node))
        return false;
    workload_refresh(ctx, workload);
    bool offers = !workload->deleted && workload->spec_valid &&
                  workload_has_slot(workload, pod->ordinal) && balance_may_move(workload) &&
                  loads->least_ppm + pod_ppm(loads, &workload->spec->requests, loads->least) <=
                      loads->mean_ppm &&
                  loads->least_ppm + pod_ppm(loads, &workload->spec->requests, loads->least) +
                          pod_ppm(loads, &workload->spec->requests, loads->self) <=
                      loads->own_ppm &&
                  balance_find_target(ctx, workload, pod->ordinal, node) != 0;
    if (offers)
        balance_offer(ctx, pod, node);
    workload_release_spec(ctx->control, workload);
    return offers;
}

void balance_run(const struct reconcile_context *ctx)
{
    struct control *control = ctx->control;
    struct balance *balance = &control->balance;
    const boot_ms_t now_boot_ms = ctx->view->now.boot_ms;
    if (balance->members_changed)
        note_members(ctx);
    if (balance->due_boot_ms > now_boot_ms)
        return;
    balance->has_begun = true;
    balance->due_boot_ms = any_is_new(ctx) ? now_boot_ms + STEP_MS : BOOT_MS_NEVER;
    if (!ctx->view->may_heal || ctx->view->leaving || ctx->view->members_count < 2)
        return;
    const struct loads loads = loads_of(ctx);
    if (loads.self == NULL || loads.least == NULL || loads.own_ppm <= loads.mean_ppm ||
        loads.least_ppm >= loads.mean_ppm)
        return;
    struct control_pod *pod = pods_after(control, balance->last_uid);
    for (int i = 0; i < PODS_PER_STEP_MAX; i++, pod = pods_after(control, balance->last_uid)) {
        if (pod == NULL)
            pod = pods_first(control);
        if (pod == NULL)
            return;
        ARRAY_COPY(balance->last_uid, pod->uid);
        if (offer_pod(ctx, pod, &loads))
            return;
    }
}

/* ---- Accepting pods */

/* Several nodes may offer pods to this one at once, each without knowing of the others. The
 * receiver therefore counts the replicas and its load again. */
bool balance_accepts(const struct reconcile_context *ctx, const struct control_workload *workload,
                     const struct wire_slot *slot)
{
    uint64_t holder = 0;
    uint32_t own_count = 0, holder_count = 0;
    STORE_BRIEFS_FOREACH (assignment, ctx->view->store, .slot = slot)
        if (holder == 0)
            holder = assignment->node;
    STORE_BRIEFS_FOREACH (assignment, ctx->view->store, .workload_uid = slot->workload_uid)
        if (assignment->state != WIRE_ASSIGNMENT_STATE_STOPPING) {
            own_count += assignment->node == ctx->control->config.node;
            holder_count += assignment->node == holder;
        }
    if (own_count + 1 != holder_count)
        return own_count < holder_count;
    const struct loads loads = loads_of(ctx);
    return loads.self != NULL &&
           loads.own_ppm + pod_ppm(&loads, &workload->spec->requests, loads.self) <= loads.mean_ppm;
}

/* ---- Timeouts */

bool balance_timed_out(const struct reconcile_context *ctx, struct control_workload *workload,
                       struct control_pod *pod, bool has_replacement)
{
    ASSERT(pod->offered_boot_ms != 0);
    uint32_t attempts_count = workload->respread.attempts_count;
    uint64_t ready_ms = backoff_ms(attempts_count > 1 ? attempts_count : 1, READY_MS, UINT64_MAX);
    return workload_reached_or_schedule(
        ctx, workload, pod->offered_boot_ms + (has_replacement ? ready_ms : RESPONSE_MS));
}
