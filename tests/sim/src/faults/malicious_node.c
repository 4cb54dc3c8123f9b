/* A malicious member. It has the cluster key and sends messages under any node's ID, but cannot
 * forge signatures. The limits of proto/gossip.md 3.6 are checked at every attack, and all other
 * invariants must still hold. */
#include <string.h>

#include "tests/sim/src/sim_internal.h"

/* Upper bound on an honest member's incarnation number, which grows by only 1 per accusation or
 * update. */
#define INCARNATION_HONEST_MAX 1000000u
#define LIE_MS_MAX             150

void liar_next(struct sim *sim)
{
    struct sim_event event = {.kind = SIM_LIE,
                              .at_ms = sim->now_ms + prng_between(&sim->liar_prng, 10, LIE_MS_MAX)};
    sim_schedule(sim, &event);
}

static struct sim_node *random_node(struct sim *sim)
{
    return &sim->nodes[prng_below(&sim->liar_prng, sim->options.nodes)];
}

/* Forges a newer member record for `subject`. It has the attacker's signature, or reuses the old
 * signature. */
static void forge_record(struct sim *sim, const struct core_member *subject, struct buf *lie)
{
    const struct sim_node *liar = &sim->nodes[sim->options.nodes - 1];
    struct wire_member record = *subject->record;
    struct buf statement = BUF_INIT;
    uint8_t signature[SIGNER_SIGNATURE_BYTES];
    switch (prng_below(&sim->liar_prng, 4)) {
    case 0:
        record.incarnation = 4000000000u;
        break;
    case 1:
        record.generation += 1 + prng_below(&sim->liar_prng, UINT64_C(1) << 62);
        break;
    case 2:
        record.status = WIRE_MEMBER_STATUS_LEFT;
        record.incarnation++;
        break;
    default:
        record.incarnation++;
        record.capacity.cpu_milli = 1;
        break;
    }
    if (prng_below(&sim->liar_prng, 2) == 0) {
        record.signature = (struct bytes){.data = NULL};
        wire_member_encode(&record, &statement);
        sim_sign(&liar->node_id, (struct bytes){statement.data, statement.size_bytes}, signature);
        record.signature = (struct bytes){signature, sizeof(signature)};
    }
    wire_put_member(lie, &record);
    buf_fini(&statement);
}

static void accuse(struct sim *sim, const struct core_member *subject, struct buf *lie)
{
    bool dead = prng_below(&sim->liar_prng, 2) == 0;
    const struct wire_accuse accusation = {
        .subject = subject->node,
        .generation = subject->record->generation,
        .incarnation = subject->record->incarnation,
        .status = dead ? WIRE_MEMBER_STATUS_DEAD : WIRE_MEMBER_STATUS_SUSPECT,
        .accuser = random_node(sim)->node_id,
        .connection_refused = prng_below(&sim->liar_prng, 2) == 0,
    };
    if (accusation.accuser != accusation.subject)
        wire_put_accuse(lie, &accusation);
}

/* Forges a node status that claims a newer generation and no assignments. If accepted, it would
 * invalidate all of the subject's assignments. */
static void forge_status(const struct core_member *subject, struct buf *lie)
{
    const struct wire_node_status status = {.node = subject->node,
                                            .generation = subject->record->generation + 1,
                                            .seq = 1,
                                            .assignments_complete = true};
    wire_put_node_status(lie, &status);
}

static bool check(struct sim *sim, const struct core_member *member)
{
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        if (sim->nodes[i].node_id == member->node &&
            (member->record->generation > sim->nodes[i].generation + INCARNATION_HONEST_MAX ||
             member->record->incarnation > INCARNATION_HONEST_MAX ||
             (member->record->status == WIRE_MEMBER_STATUS_LEFT)))
            sim_break(sim, "a forged record of m%u was accepted: generation %llu, incarnation %u",
                      i, (unsigned long long)member->record->generation,
                      member->record->incarnation);
    return !sim->result->broken;
}

void liar_lie(struct sim *sim)
{
    if (sim->quiet)
        return;
    struct sim_node *victim = random_node(sim);
    const struct sim_node *subject = random_node(sim);
    const struct sim_node *name = random_node(sim);
    struct core_member member;
    struct buf lie = BUF_INIT;
    liar_next(sim);
    /* The attacker is never the subject, because it can validly sign any record about itself. */
    uint32_t liar = sim->options.nodes - 1;
    if (victim->core == NULL || name == victim || victim->index == liar || subject->index == liar)
        return;
    CORE_MEMBERS_FOREACH (each, victim->core)
        if (!check(sim, each))
            break;
    if (!core_member(victim->core, subject->node_id, &member) || member.record == NULL)
        return;
    switch (prng_below(&sim->liar_prng, 3)) {
    case 0:
        forge_record(sim, &member, &lie);
        break;
    case 1:
        accuse(sim, &member, &lie);
        break;
    default:
        forge_status(&member, &lie);
        break;
    }
    struct sim_event event = {.kind = SIM_DATAGRAM,
                              .from = name->index,
                              .to = victim->index,
                              .incarnation = victim->incarnation,
                              .at_ms = sim->now_ms + 1,
                              .address = sim_address(name->index)};
    if (lie.size_bytes > 0) {
        event.payload = sim_copy((struct bytes){lie.data, lie.size_bytes});
        sim_schedule(sim, &event);
    }
    buf_fini(&lie);
}
