/* Removes a terminating pod from the endpoints on all nodes (proto/placement.md 5.2). A node keeps
 * forwarding by its kernel tables even while its agent restarts. This node therefore queries each
 * member until it confirms, and then notifies the controllers, which limit how long the pod
 * waits. */
#include <string.h>

#include "base/assert.h"
#include "base/memory.h"
#include "brain_internal.h"

/* Maximum members queried per pod. In larger clusters the others learn by gossip, in less than half
 * the time that the pod keeps serving. */
#define ASKED_MAX 64
/* Interval between queries to a member: about the time an agent needs to restart and catch up. */
#define ASK_AGAIN_MS 200

/* Invariant: this node has an assignment for the pod, or had one at the last query. */
struct withdrawal {
    uint8_t pod_uid[16];
    boot_ms_t ask_boot_ms, until_boot_ms;
    size_t nodes_count;
    uint64_t nodes[ASKED_MAX]; /* The members that have not confirmed. */
};

/* Returns true if the member may forward traffic to pods. A dead member that is not evictable yet
 * may be a restarting agent. */
static bool may_forward(const struct brain *brain, const struct member_view *view)
{
    if (view->status == MEMBER_UNKNOWN)
        return !swim_start_hold_over(brain);
    return !view->self && !view->evictable;
}

/* Returns true if gossip appears to reach the member. */
static bool hears_rumours(const struct brain *brain, const struct member_view *view)
{
    return view->status == MEMBER_ALIVE &&
           brain->now.boot_ms - view->since_boot_ms > SYNC_ASSUMED_MS;
}

static void add_members(const struct brain *brain, struct withdrawal *withdrawal, bool hearing)
{
    for (size_t i = 0; i < member_count(brain->members); i++) {
        struct member_view view;
        if (withdrawal->nodes_count == ASKED_MAX)
            return;
        member_at(brain->members, i, &view);
        if (may_forward(brain, &view) && hears_rumours(brain, &view) == hearing)
            withdrawal->nodes[withdrawal->nodes_count++] = view.node;
    }
}

void withdrawals_begin(void *context, const uint8_t pod_uid[static 16], boot_ms_t until_boot_ms)
{
    struct brain *brain = context;
    ASSERT(until_boot_ms > brain->now.boot_ms);
    MEM_GROW(brain->withdrawals, brain->withdrawals_count, brain->withdrawals_capacity);
    struct withdrawal *withdrawal = &brain->withdrawals[brain->withdrawals_count++];
    *withdrawal =
        (struct withdrawal){.ask_boot_ms = brain->now.boot_ms, .until_boot_ms = until_boot_ms};
    memcpy(withdrawal->pod_uid, pod_uid, sizeof(withdrawal->pod_uid));
    add_members(brain, withdrawal, false);
    add_members(brain, withdrawal, true);
}

/* Sends the assignment and the query to members that have not confirmed, and drops evictable
 * members. */
static void ask(struct brain *brain, struct withdrawal *withdrawal, const struct wire_claim *claim)
{
    struct wire_withdraw query = {.pod_uid = {0}};
    struct buf packet = BUF_INIT;
    size_t kept_count = 0;
    ASSERT(claim->state == WIRE_CLAIM_STATE_STOPPING);
    memcpy(query.pod_uid, withdrawal->pod_uid, sizeof(query.pod_uid));
    wire_put_claim(&packet, claim);
    wire_put_withdraw(&packet, &query);
    for (size_t i = 0; i < withdrawal->nodes_count; i++) {
        struct member_view view;
        if (!member_find(brain->members, withdrawal->nodes[i], &view) || !may_forward(brain, &view))
            continue;
        withdrawal->nodes[kept_count++] = view.node;
        if (view.status != MEMBER_DEAD)
            tell(brain, view.node, (struct bytes){packet.data, packet.size_bytes});
    }
    withdrawal->nodes_count = kept_count;
    withdrawal->ask_boot_ms = brain->now.boot_ms + ASK_AGAIN_MS;
    buf_fini(&packet);
}

/* Returns false when the withdrawal is over. */
static bool settle_one(struct brain *brain, struct withdrawal *withdrawal)
{
    if (withdrawal->ask_boot_ms <= brain->now.boot_ms) {
        const struct wire_claim *claim =
            store_claim(brain->store, brain->node, withdrawal->pod_uid);
        if (claim == NULL || claim->state != WIRE_CLAIM_STATE_STOPPING ||
            withdrawal->until_boot_ms <= brain->now.boot_ms)
            return false;
        ask(brain, withdrawal, claim);
    }
    /* This node's own tables must be current, too. */
    if (withdrawal->nodes_count > 0 || !brain->synced)
        return true;
    control_withdrawn(brain->control, withdrawal->pod_uid, brain->now.boot_ms);
    return false;
}

void withdrawals_settle(struct brain *brain)
{
    for (size_t i = brain->withdrawals_count; i > 0; i--)
        if (!settle_one(brain, &brain->withdrawals[i - 1]))
            brain->withdrawals[i - 1] = brain->withdrawals[--brain->withdrawals_count];
}

boot_ms_t withdrawals_deadline(const struct brain *brain)
{
    boot_ms_t deadline = BOOT_MS_NEVER;
    for (size_t i = 0; i < brain->withdrawals_count; i++)
        if (brain->withdrawals[i].ask_boot_ms < deadline)
            deadline = brain->withdrawals[i].ask_boot_ms;
    return deadline;
}

void withdrawals_take_answer(struct brain *brain, uint64_t node,
                             const struct wire_withdrawn *answer)
{
    for (size_t i = 0; i < brain->withdrawals_count; i++) {
        struct withdrawal *withdrawal = &brain->withdrawals[i];
        if (memcmp(withdrawal->pod_uid, answer->pod_uid, sizeof(answer->pod_uid)) != 0)
            continue;
        for (size_t j = withdrawal->nodes_count; j > 0; j--)
            if (withdrawal->nodes[j - 1] == node)
                withdrawal->nodes[j - 1] = withdrawal->nodes[--withdrawal->nodes_count];
    }
}

void withdrawals_take_query(struct brain *brain, uint64_t node, const struct wire_withdraw *query)
{
    const struct wire_claim *claim = store_claim(brain->store, node, query->pod_uid);
    struct wire_withdrawn answer = {.pod_uid = {0}};
    struct buf packet = BUF_INIT;
    /* An agent that has not caught up leaves the previous agent's tables in the kernel. */
    if (!brain->synced || claim == NULL || claim->state != WIRE_CLAIM_STATE_STOPPING)
        return;
    memcpy(answer.pod_uid, query->pod_uid, sizeof(answer.pod_uid));
    wire_put_withdrawn(&packet, &answer);
    tell(brain, node, (struct bytes){packet.data, packet.size_bytes});
    buf_fini(&packet);
}
