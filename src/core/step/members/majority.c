/* Decides whether this node is on the side of most voters, and chooses the *term* of its writes
 * (proto/commits.md 8).
 *
 * During a partition, each side has its own coordinator for a key. A node on the smaller side keeps
 * accepting writes until it notices, and the clock alone would let those replace the writes of the
 * majority. Each coordinated write therefore carries a term, and the later term prevails when the
 * partition heals.
 *
 * As in Raft, a term is valid once a quorum of the voters knows it, and a node that is cut off
 * cannot get a new one. Unlike in Raft, a term elects nobody: each origin obtains its own whenever
 * a coordinator may have changed, and many are in use at once. The voters also keep terms only in
 * memory, so a restarted voter has forgotten them. A new term is therefore at least the wall clock,
 * which normally puts it above the forgotten ones. */
#include "src/core/step/members/majority.h"

#include "base/bytes.h"
#include "base/hash.h"
#include "base/minmax.h"
#include "shoal/majority.h"
#include "src/core/step/members/members.h"
#include "src/core/step/members/relay_and_tcp_fallback.h"
#include "src/core/step/replication/damaged_voter.h"
#include "src/core/step/writes/commits.h"
#include "store/precedence.h"

#define RESEND_MS 50
/* A late timer shows that this node is busy. The responses may then be waiting in its own queue,
 * and each transmission adds more. The interval is therefore a multiple of the delay,
 * and doubles while the timer stays late. */
#define DELAYS_PER_INTERVAL 32
#define BUSY_RESEND_MS_MAX  4000
/* With a fixed interval, the timer would never be late on a node whose steps divide it evenly. */
#define RESEND_JITTER_MS 4
/* The majority is lost once a poll has gone unanswered for this long. What counts is the sum of the
 * planned intervals between transmissions, not the elapsed time. A process that was merely paused
 * would otherwise conclude that the voters have failed. */
#define LOST_MS 2500
/* The period of polls while the majority is lost, or this node's probes are slowed down. */
#define SLOW_PERIOD_MS 1000
/* How long a new term waits for the voters to agree with this node on who is live. Nodes that
 * cannot reach each other may never agree. */
#define DISAGREEMENT_MS 1000

void majority_init(struct majority *majority, uint64_t number)
{
    *majority = (struct majority){.started = number,
                                  .answered = number,
                                  .changed_poll = number,
                                  .wanted = number + 1,
                                  .proof = number + 1};
}

static struct member_stats membership_of(const struct core *core)
{
    struct member_stats stats;
    member_stats(core->members, &stats);
    return stats;
}

static struct register_quorum voters_of(const struct core *core)
{
    struct register_quorum voters;
    register_quorum_of(registers_roster(core->registers), false, &voters);
    return voters;
}

static bool are_most_voters_live(const struct core *core)
{
    const struct register_quorum voters = voters_of(core);
    uint32_t live = register_quorum_bit(&voters, core->node);
    for (size_t i = 0; i < voters.targets_count; i++)
        live |= (uint32_t)member_is_live(core->members, voters.targets[i]) << i;
    return core->sole_voter.state != SOLE_VOTER_WAITING && !damage_abstains(core) &&
           register_quorum_is_met(&voters, live);
}

bool majority_is_lost(const struct core *core)
{
    return !are_most_voters_live(core) || core->commits->majority.waited_ms > LOST_MS;
}

/* Returns false for a new node, which has no voters yet whose majority it could lack. A node that
 * has no roster because its disk was damaged is different: if it has peers, they may have one. */
static bool has_had_voters(const struct core *core)
{
    return registers_roster(core->registers)->epoch != 0 ||
           (registers_has_lost_votes(core->registers) && member_count(core->members) > 1);
}

/* Safe mode is exempt. It is used to delete an object that crashes the other agents, in which case
 * no majority can be running. */
bool majority_rejects_writes(const struct core *core)
{
    return has_had_voters(core) && !core->config.safe_mode && majority_is_lost(core);
}

bool core_sees_majority(const struct core *core)
{
    const struct majority *majority = &core->commits->majority;
    return majority->answered >= majority->proof && !majority_is_lost(core);
}

/* ---- Polls */

static uint64_t highest_term(const struct core *core)
{
    return max_u64(core->commits->majority.highest_term, store_precedence_max(core->store));
}

/* Starts the next poll. Choosing a term takes two. The first learns the highest term from a quorum.
 * The second announces a higher one to a quorum, where the first poll of any later term finds
 * it. */
static void start_poll(struct core *core)
{
    struct majority *majority = &core->commits->majority;
    const uint64_t floor = max_u64(highest_term(core), hlc_from_wall_ms(core->now.wall_ms));
    majority->announced_term = majority->wants_term ? precedence_next_term(floor) : 0;
    majority->highest_term = max_u64(majority->highest_term, majority->announced_term);
    majority->started++;
    majority->responders_count = 0;
    majority->interval_ms = RESEND_MS;
    majority->send_boot_ms = core->now.boot_ms;
}

static void finish_poll(struct core *core)
{
    struct majority *majority = &core->commits->majority;
    if (majority->announced_term != 0) {
        majority->term = majority->announced_term;
        majority->term_poll = majority->answered;
        majority->wants_term = false;
    }
    majority->answered = majority->started;
    majority->sends_count = 0;
    majority->waited_ms = 0;
    majority->send_boot_ms = core->now.boot_ms + SLOW_PERIOD_MS;
}

static uint32_t responders_of(const struct core *core, const struct register_quorum *voters)
{
    const struct majority *majority = &core->commits->majority;
    uint32_t mask = register_quorum_bit(voters, core->node);
    for (size_t i = 0; i < majority->responders_count; i++)
        mask |= register_quorum_bit(voters, majority->responders[i]);
    return mask;
}

static void schedule_poll(struct core *core)
{
    struct majority *majority = &core->commits->majority;
    const bool counts = are_most_voters_live(core);
    const uint64_t busy_ms = DELAYS_PER_INTERVAL * (core->now.boot_ms - majority->send_boot_ms);
    majority->sends_count = counts ? majority->sends_count + 1 : 0;
    majority->waited_ms = counts ? majority->waited_ms + majority->interval_ms : 0;
    majority->interval_ms = busy_ms <= RESEND_MS
                                ? max_u64(majority->interval_ms / 2, RESEND_MS)
                                : max_u64(min_u64(busy_ms, SLOW_PERIOD_MS),
                                          min_u64(2 * majority->interval_ms, BUSY_RESEND_MS_MAX));
    const uint64_t varied_ms =
        majority->interval_ms - RESEND_JITTER_MS +
        majority->sends_count * RESEND_JITTER_MS % (2 * RESEND_JITTER_MS + 1);
    majority->send_boot_ms =
        core->now.boot_ms + max_u64(majority_is_lost(core) ? SLOW_PERIOD_MS : 0, varied_ms);
}

static void send_poll(struct core *core, const struct register_quorum *voters)
{
    struct majority *majority = &core->commits->majority;
    const uint32_t responders = responders_of(core, voters);
    struct wire_commit poll = {.round = majority->started,
                               .origin = core->node,
                               .step = WIRE_COMMIT_STEP_POLL,
                               .term = majority->announced_term};
    buf_auto_t payload = BUF_INIT;
    for (size_t i = 0; i < voters->targets_count; i++) {
        struct member_view view;
        if ((responders & 1u << i) != 0 || !member_find(core->members, voters->targets[i], &view) ||
            !is_live_status(view.status))
            continue;
        poll.target = view.node;
        poll.target_generation = view.record->generation;
        buf_clear(&payload);
        wire_put_commit(&payload, &poll);
        if (majority->waited_ms >= path_overdue_ms(core, view.node))
            path_doubt(core, view.node);
        send_to_node(core, view.node, bytes_of_buf(&payload));
    }
    schedule_poll(core);
}

/* Runs the polls that are wanted, and starts one at any sign that this node may be cut off: a
 * failed probe, or lowered local health. Waiting for membership to suspect most voters would take
 * too long in a large cluster, or once failures have slowed this node's probes. */
void majority_settle(struct core *core)
{
    struct majority *majority = &core->commits->majority;
    const struct member_stats stats = membership_of(core);
    if (stats.probes_failed != majority->probes_failed ||
        (stats.local_health > 0 && majority->started == majority->answered &&
         core->now.boot_ms >= majority->send_boot_ms))
        (void)majority_poll(core);
    majority->probes_failed = stats.probes_failed;
    if (majority->answered < majority->wanted && !core_sees_majority(core))
        majority->absent_boot_ms = core->now.boot_ms;
    while (majority->answered < majority->wanted) {
        const struct register_quorum voters = voters_of(core);
        if (majority->started == majority->answered)
            start_poll(core);
        if (!register_quorum_is_met(&voters, responders_of(core, &voters))) {
            if (core->now.boot_ms >= majority->send_boot_ms)
                send_poll(core, &voters);
            return;
        }
        finish_poll(core);
    }
}

boot_ms_t majority_deadline(const struct core *core)
{
    const struct majority *majority = &core->commits->majority;
    const bool is_running = majority->started != majority->answered;
    if (!is_running && majority->answered < majority->wanted)
        return core->now.boot_ms;
    return is_running || membership_of(core).local_health > 0 ? majority->send_boot_ms
                                                              : BOOT_MS_NEVER;
}

uint64_t majority_poll(struct core *core)
{
    struct majority *majority = &core->commits->majority;
    majority->wanted = majority->started + 1;
    return majority->wanted;
}

uint64_t majority_term(struct core *core)
{
    struct majority *majority = &core->commits->majority;
    while (majority->term_poll <= majority->changed_poll) {
        majority->wants_term = majority->wants_term || majority->answered > majority->changed_poll;
        majority->wanted = max_u64(majority->wanted, majority->answered + 1);
        majority_settle(core);
        if (majority->answered < majority->wanted)
            return 0;
    }
    return majority->term;
}

void majority_expire_term(struct core *core)
{
    core->commits->majority.changed_poll = core->commits->majority.started;
}

void majority_voters_changed(struct core *core)
{
    core->commits->majority.send_boot_ms = core->now.boot_ms;
    core->commits->majority.interval_ms = RESEND_MS;
    core->commits->changes++;
}

void majority_member_changed(struct core *core, const struct member_output_item *item)
{
    if (!register_roster_has(registers_roster(core->registers), item->node))
        return;
    if (item->status_new == MEMBER_SUSPECT)
        (void)majority_poll(core);
    majority_voters_changed(core);
}

/* ---- Messages */

/* Returns the view hash (proto/gossip.md 6.2) without the members that coordinate nothing. Nodes
 * may never agree on whether those are live. */
static uint64_t coordinators_hash(const struct core *core)
{
    uint64_t hash = membership_of(core).view_hash;
    struct member_view view;
    for (size_t i = 0; i < core->streamless_count; i++)
        if (member_find(core->members, core->streamless[i], &view) && is_live_status(view.status))
            hash ^= hash64_pair(hash64_pair(view.node, view.record->generation),
                                view.record->incarnation);
    return hash;
}

void majority_answer(struct core *core, const struct wire_commit *poll,
                     struct wire_commit_result *result)
{
    result->term = core->commits->majority.highest_term = max_u64(highest_term(core), poll->term);
    result->view = coordinators_hash(core);
}

void majority_take_result(struct core *core, const struct wire_commit_result *result)
{
    struct majority *majority = &core->commits->majority;
    if (result->round != majority->started || majority->responders_count == ROSTER_TARGETS_MAX)
        return;
    const struct register_quorum voters = voters_of(core);
    /* A node that has just returned may know only some of the live members, and would choose the
     * wrong coordinators. It therefore gets a new term only from voters that see the same members,
     * until DISAGREEMENT_MS has passed. */
    const bool agrees = majority->announced_term == 0 || majority->waited_ms > DISAGREEMENT_MS ||
                        result->view == coordinators_hash(core);
    majority->highest_term = max_u64(majority->highest_term, result->term);
    if (agrees && (register_quorum_bit(&voters, result->responder) & ~responders_of(core, &voters)))
        majority->responders[majority->responders_count++] = result->responder;
}
