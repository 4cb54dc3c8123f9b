/* The exchanges of messages of a coordinated write: whom the origin asks, and whose responses it
 * needs (proto/commits.md 3). */
#include "base/assert.h"
#include "base/state_table.h"
#include "src/core/step/members/members.h"
#include "src/core/step/writes/commits.h"

/* How long a round waits for the nodes to agree on the coordinator. Nodes that cannot reach each
 * other may never agree. */
#define DISAGREEMENT_MS 1000

/* A write can start over or fail until the origin stores it (3). From then on, the reply waits for
 * the disks. */
#define AFTER_UNSTORED                                                                             \
    (STATE_BIT(COMMIT_FETCHING) | STATE_BIT(COMMIT_ANNOUNCING) | STATE_BIT(COMMIT_PROPOSING) |     \
     STATE_BIT(COMMIT_REPLICATING) | STATE_BIT(COMMIT_FINISHED))

static const struct state_row commit_phases[] = {
    [COMMIT_NEW] = {"new", AFTER_UNSTORED},
    [COMMIT_FETCHING] = {"fetching", AFTER_UNSTORED},
    [COMMIT_ANNOUNCING] = {"announcing", AFTER_UNSTORED},
    [COMMIT_PROPOSING] = {"proposing", AFTER_UNSTORED},
    [COMMIT_REPLICATING] = {"replicating", STATE_BIT(COMMIT_DECIDED)},
    [COMMIT_DECIDED] = {"decided", STATE_BIT(COMMIT_FINISHED)},
    [COMMIT_FINISHED] = {"finished", 0},
};

void commit_enter(struct commit *commit, enum commit_phase phase)
{
    /* A request gets one reply, and a read writes nothing. */
    ASSERT(commit->phase != COMMIT_FINISHED);
    ASSERT(commit->request.verb != CORE_FETCH || phase == COMMIT_FETCHING ||
           phase == COMMIT_FINISHED);
    /* The version of a proposal is recorded before it is sent, so that the origin recognizes it if
     * a peer later returns it as accepted (3). */
    ASSERT((phase != COMMIT_ANNOUNCING && phase != COMMIT_PROPOSING) || commit->stamps_count > 0);
    /* A voter that carries out a deletion does not announce it again (9). */
    ASSERT(phase != COMMIT_ANNOUNCING || !commit->is_resumed);
    STATE_SET(commit_phases, commit->phase, phase);
}

static struct register_quorum current_voters(const struct core *core)
{
    struct register_quorum voters;
    register_quorum_of(registers_roster(core->registers), false, &voters);
    return voters;
}

/* Computes whose responses the round still needs. If it needs a quorum, and the required nodes do
 * not form one, it asks all live voters until enough of them have responded. */
static void update_waiting(const struct core *core, struct commit *commit)
{
    const struct register_quorum voters = current_voters(core);
    unsigned int needed = commit->required, voter_positions = 0;
    uint32_t covered = 0;
    commit->answered |= coordinator_position(&commit->list, core->node);
    for (size_t i = 0; i < commit->list.count; i++) {
        const uint32_t bit = register_quorum_bit(&voters, commit->list.nodes[i].node);
        voter_positions |= bit != 0 ? 1u << i : 0;
        covered |= ((commit->required | commit->answered) & 1u << i) != 0 ? bit : 0;
    }
    if (commit->needs_quorum && !register_quorum_is_met(&voters, covered))
        needed |= voter_positions;
    commit->waiting = needed & ~commit->answered & ((1u << commit->list.count) - 1);
}

void commit_begin_round(struct core *core, struct commit *commit, enum commit_phase phase,
                        unsigned int required, bool needs_quorum)
{
    ASSERT(phase >= COMMIT_FETCHING && phase <= COMMIT_REPLICATING && commit->list.count > 0);
    commit_enter(commit, phase);
    commit->round = ++core->commits->last_round;
    commit->required = required;
    commit->needs_quorum = needs_quorum;
    commit->answered = 0;
    commit->sends_count = 0;
    commit->round_boot_ms = commit->send_boot_ms = core->now.boot_ms;
    update_waiting(core, commit);
}

/* Adds `node`, which may be 0, to the nodes that must respond to a fetch. It has been named as the
 * key's incumbent: the node that was the coordinator before the latest arrivals, and may still be
 * accepting writes. */
static void require_incumbent(struct core *core, struct commit *commit, uint64_t node)
{
    /* A node that cannot use streams has withdrawn as a coordinator, so do not wait for it. The
     * responder that named it does not know that yet. */
    if (peer_lacks_streams(core, node))
        return;
    coordinator_add_node(core, &commit->list, node);
    const unsigned int position = coordinator_position(&commit->list, node);
    if ((position & ~(commit->required | commit->answered | commit->waiting)) != 0)
        commit->send_boot_ms = core->now.boot_ms;
    commit->required |= position;
}

/* Asking the first nodes of the list is not enough. All of them may just have returned from a
 * minority, while another node was the coordinator. The fetch therefore also asks a quorum of the
 * voters, which either has that node's writes or names it as the incumbent. */
void commit_begin_handover(struct core *core, struct commit *commit)
{
    commit->fetched = true;
    commit_begin_round(core, commit, COMMIT_FETCHING, (1u << commit->list.preferred_count) - 1,
                       true);
    require_incumbent(core, commit,
                      coordinator_incumbent(core, commit->key, commit->companion_key));
    update_waiting(core, commit);
}

/* Returns true if a rejection must be ignored because it may not be final (7). The coordinator has
 * rejected the proposal for lack of the origin's version of the companion. That version may arrive
 * before another copy of the proposal does, which would then be accepted after the origin has
 * reported a conflict. */
static bool is_provisional(const struct commit *commit, const struct wire_commit_result *result)
{
    return result->verdict == WIRE_COMMIT_VERDICT_REJECTED && commit->sends_count > 1 &&
           result->has_companion && !result->companion.deleted &&
           result->companion.version.hlc < commit->request.companion_hlc;
}

void commit_take_result(struct core *core, struct commit *commit,
                        const struct wire_commit_result *result)
{
    ASSERT(commit->round == result->round && commit->phase < COMMIT_DECIDED);
    const unsigned int position = coordinator_position(&commit->list, result->responder);
    if (commit->phase == COMMIT_PROPOSING) {
        if (is_provisional(commit, result))
            return;
        /* The target may have passed the proposal on to the node that it considers first. */
        commit->verdict = result->verdict;
        commit->responder = result->responder;
        commit->waiting = 0;
        return;
    }
    /* The responder has sent the tombstone of this node's object instead of the key's newest
     * version (see take_fetch()). It stays in `waiting`, and so is asked again. */
    if (commit->phase == COMMIT_FETCHING && result->verdict == WIRE_COMMIT_VERDICT_REJECTED)
        return;
    if (result->verdict != WIRE_COMMIT_VERDICT_ACCEPTED &&
        commit->verdict != WIRE_COMMIT_VERDICT_REJECTED)
        commit->verdict = result->verdict;
    if (commit->phase == COMMIT_FETCHING && commit->fetched)
        require_incumbent(core, commit, result->incumbent);
    /* A responder that names another coordinator suggests that this other node is still accepting
     * writes, which the round would miss. Such a response does not count, and the node is asked
     * again, for up to DISAGREEMENT_MS. */
    const bool disagrees = commit->needs_quorum && commit->phase != COMMIT_REPLICATING &&
                           position != POSITION_COORDINATOR &&
                           result->coordinator != commit->list.nodes[0].node;
    if (!disagrees || core->now.boot_ms >= commit->round_boot_ms + DISAGREEMENT_MS)
        commit->answered |= position;
    update_waiting(core, commit);
}
