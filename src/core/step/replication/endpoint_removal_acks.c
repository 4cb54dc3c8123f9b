/* Removes a terminating pod from the endpoints on all nodes (proto/placement.md 5.2). A node's
 * kernel keeps forwarding to the pod even while its agent restarts. This node therefore queries
 * each member until it confirms the removal, and then notifies the controllers. They limit how long
 * the pod waits. */
#include <string.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "controllers/pod_use.h"
#include "src/core/step/members/members.h"
#include "src/core/step/replication/replication.h"

/* Interval between queries to a member: about the time an agent needs to restart and catch up. */
#define QUERY_AGAIN_MS 200
/* Further queries are dropped, and their senders repeat them. */
#define WAITING_QUERIES_MAX 1024
/* How many pods `put_newest_ready` examines. If a workload has more, every member already knows
 * other endpoints of it, so finding the newest does not matter. */
#define EXAMINED_PODS_MAX 256

/* Invariant: this node has an assignment for the pod, or had one at the last query. */
struct withdrawal {
    uint8_t pod_uid[16];
    boot_ms_t query_boot_ms, until_boot_ms;
    uint64_t routing_sequence;
    size_t nodes_count;
    uint64_t nodes[WITHDRAWAL_QUERIED_MAX]; /* The members that have not confirmed. */
};

struct withdrawal_query {
    uint8_t pod_uid[16];
    uint64_t node, routing_sequence;
};

/* Asks the agent to update its routing now. Returns the value that `routed_sequence` will have
 * reached once this node's traffic follows the present state, or 0 if the driver does not report
 * that. */
static uint64_t request_routing(struct core *core)
{
    if (!core->reports_routing)
        return 0;
    core->services_due_boot_ms = core->now.boot_ms;
    return ++core->routing_sequence;
}

/* Returns true if the member may be forwarding traffic to pods. This includes a dead member that is
 * not evictable yet, because its agent may only be restarting. */
static bool may_forward(const struct core *core, const struct member_view *view)
{
    if (view->status == MEMBER_UNKNOWN)
        return !swim_start_hold_over(core);
    return !view->self && !view->evictable;
}

/* Returns true if gossip appears to reach the member. */
static bool receives_gossip(const struct core *core, const struct member_view *view)
{
    return view->status == MEMBER_ALIVE &&
           core->now.boot_ms - view->since_boot_ms > SYNC_ASSUMED_MS;
}

static void add_members(const struct core *core, struct withdrawal *withdrawal, bool hearing)
{
    for (size_t i = 0; i < member_count(core->members); i++) {
        struct member_view view;
        if (withdrawal->nodes_count == WITHDRAWAL_QUERIED_MAX)
            return;
        member_at(core->members, i, &view);
        if (may_forward(core, &view) && receives_gossip(core, &view) == hearing)
            withdrawal->nodes[withdrawal->nodes_count++] = view.node;
    }
}

void withdrawals_begin(void *context, const uint8_t pod_uid[static 16], boot_ms_t until_boot_ms)
{
    struct core *core = context;
    ASSERT(until_boot_ms > core->now.boot_ms);
    MEM_GROW(core->withdrawals, core->withdrawals_count, core->withdrawals_capacity);
    struct withdrawal *withdrawal = &core->withdrawals[core->withdrawals_count++];
    *withdrawal = (struct withdrawal){.query_boot_ms = core->now.boot_ms,
                                      .until_boot_ms = until_boot_ms,
                                      .routing_sequence = request_routing(core)};
    ARRAY_COPY(withdrawal->pod_uid, pod_uid);
    add_members(core, withdrawal, false);
    add_members(core, withdrawal, true);
}

/* Appends the assignment of the workload's pod that became Ready last, if there is one. In a
 * rolling update, that is why a pod may stop. A member that has missed its broadcast would
 * otherwise confirm the removal of the only endpoint that it knows. */
static void put_newest_ready(const struct core *core, const uint8_t workload_uid[static 16],
                             struct buf *packet)
{
    uint8_t pod_uid[16] = {0};
    uint64_t node = 0;
    wall_ms_t ready_wall_ms = 0;
    size_t examined_count = 0;
    STORE_BRIEFS_FOREACH (pod, core->store, .workload_uid = workload_uid) {
        if (++examined_count > EXAMINED_PODS_MAX)
            break;
        if (pod->state == WIRE_ASSIGNMENT_STATE_RUNNING && pod->ready && !pod->awaited &&
            pod->ready_wall_ms >= ready_wall_ms) {
            memcpy(pod_uid, pod->pod_uid, sizeof(pod_uid));
            node = pod->node;
            ready_wall_ms = pod->ready_wall_ms;
        }
    }
    const struct wire_assignment *newest =
        node != 0 ? store_assignment(core->store, node, pod_uid) : NULL;
    if (newest != NULL)
        wire_put_assignment(packet, newest);
}

/* Sends the assignment and the query to members that have not confirmed, and drops evictable
 * members. */
static void send_queries(struct core *core, struct withdrawal *withdrawal,
                         const struct wire_assignment *assignment)
{
    struct wire_withdraw query = {.pod_uid = {0}};
    buf_auto_t packet = BUF_INIT;
    size_t kept_count = 0;
    ASSERT(assignment->state == WIRE_ASSIGNMENT_STATE_STOPPING);
    ARRAY_COPY(query.pod_uid, withdrawal->pod_uid);
    const struct wire_slot slot = assignment->slot;
    put_newest_ready(core, slot.workload_uid, &packet);
    /* Look up the assignment again. `put_newest_ready` has read others from the store, which
     * invalidates the pointer `assignment`. */
    wire_put_assignment(&packet, store_assignment(core->store, core->node, withdrawal->pod_uid));
    wire_put_withdraw(&packet, &query);
    for (size_t i = 0; i < withdrawal->nodes_count; i++) {
        struct member_view view;
        if (!member_find(core->members, withdrawal->nodes[i], &view) || !may_forward(core, &view))
            continue;
        withdrawal->nodes[kept_count++] = view.node;
        if (view.status != MEMBER_DEAD)
            send_to_node(core, view.node, bytes_of_buf(&packet));
    }
    withdrawal->nodes_count = kept_count;
    withdrawal->query_boot_ms = core->now.boot_ms + QUERY_AGAIN_MS;
}

/* Returns false when the withdrawal is over. */
static bool settle_one(struct core *core, struct withdrawal *withdrawal)
{
    if (withdrawal->query_boot_ms <= core->now.boot_ms) {
        const struct wire_assignment *assignment =
            store_assignment(core->store, core->node, withdrawal->pod_uid);
        if (assignment == NULL || assignment->state != WIRE_ASSIGNMENT_STATE_STOPPING ||
            withdrawal->until_boot_ms <= core->now.boot_ms)
            return false;
        send_queries(core, withdrawal, assignment);
    }
    if (withdrawal->routing_sequence > core->routed_sequence)
        return true;
    /* Also wait until this node is synchronized, so that its own kernel tables are current. */
    if (withdrawal->nodes_count > 0 || !core->synced)
        return true;
    control_withdrawn(core->control, withdrawal->pod_uid, core->now.boot_ms);
    return false;
}

void withdrawals_settle(struct core *core)
{
    for (size_t i = core->withdrawals_count; i > 0; i--)
        if (!settle_one(core, &core->withdrawals[i - 1]))
            core->withdrawals[i - 1] = core->withdrawals[--core->withdrawals_count];
}

boot_ms_t withdrawals_deadline(const struct core *core)
{
    boot_ms_t deadline = BOOT_MS_NEVER;
    for (size_t i = 0; i < core->withdrawals_count; i++)
        if (core->withdrawals[i].query_boot_ms < deadline)
            deadline = core->withdrawals[i].query_boot_ms;
    return deadline;
}

void withdrawals_take_response(struct core *core, uint64_t node,
                               const struct wire_withdrawn *response)
{
    for (size_t i = 0; i < core->withdrawals_count; i++) {
        struct withdrawal *withdrawal = &core->withdrawals[i];
        if (!ARRAY_EQUAL(response->pod_uid, withdrawal->pod_uid))
            continue;
        for (size_t j = withdrawal->nodes_count; j > 0; j--)
            if (withdrawal->nodes[j - 1] == node)
                withdrawal->nodes[j - 1] = withdrawal->nodes[--withdrawal->nodes_count];
    }
}

static void confirm_routed(struct core *core)
{
    size_t kept_count = 0;
    for (size_t i = 0; i < core->withdrawal_queries_count; i++) {
        const struct withdrawal_query query = core->withdrawal_queries[i];
        if (query.routing_sequence > core->routed_sequence) {
            core->withdrawal_queries[kept_count++] = query;
            continue;
        }
        struct wire_withdrawn response = {.pod_uid = {0}};
        buf_auto_t packet = BUF_INIT;
        ARRAY_COPY(response.pod_uid, query.pod_uid);
        wire_put_withdrawn(&packet, &response);
        send_to_node(core, query.node, bytes_of_buf(&packet));
    }
    core->withdrawal_queries_count = kept_count;
}

void withdrawals_routed(struct core *core, uint64_t sequence)
{
    core->reports_routing = true;
    core->routed_sequence = sequence;
    confirm_routed(core);
}

void withdrawals_take_query(struct core *core, uint64_t node, const struct wire_withdraw *query)
{
    const struct wire_assignment *assignment = store_assignment(core->store, node, query->pod_uid);
    /* Do not confirm before this node is synchronized: until then, the kernel still has the
     * previous agent's tables. */
    if (!core->synced || assignment == NULL ||
        assignment->state != WIRE_ASSIGNMENT_STATE_STOPPING ||
        core->withdrawal_queries_count == WAITING_QUERIES_MAX)
        return;
    for (size_t i = 0; i < core->withdrawal_queries_count; i++)
        if (core->withdrawal_queries[i].node == node &&
            memcmp(core->withdrawal_queries[i].pod_uid, query->pod_uid, 16) == 0)
            return;
    MEM_GROW(core->withdrawal_queries, core->withdrawal_queries_count,
             core->withdrawal_queries_capacity);
    struct withdrawal_query *waiting = &core->withdrawal_queries[core->withdrawal_queries_count++];
    *waiting = (struct withdrawal_query){.node = node, .routing_sequence = request_routing(core)};
    ARRAY_COPY(waiting->pod_uid, query->pod_uid);
    confirm_routed(core);
}
