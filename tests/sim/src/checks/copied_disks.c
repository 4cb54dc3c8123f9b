/* Invariant 37: an agent does not start from a copied disk while the original node runs. The copy
 * runs its identity check from its own address, against the simulated cluster. The check must allow
 * a normal restart, and a copy whose original is dead. It must reject the original once the copy
 * has been used. */
#include <string.h>

#include "base/hash.h"
#include "shoal/identity.h"
#include "tests/sim/src/sim_internal.h"

/* The check runs for one in SEEDS_CHECKED seeds. */
#define SEEDS_CHECKED 2
/* Temporary node ID for the identity check. It is unique, because simulated nodes have odd IDs. */
#define TEMPORARY_NODE 2
#define CHECK_MS_MAX   15000

struct sim_copy {
    struct identity_check *check;
    const struct sim_node *original;
    /* The disk is outdated: it last ran at the copy's address, and the other node has started
     * since. */
    bool is_outdated;
    bool is_partitioned; /* The copy can reach all nodes except the original. */
};

bool copies_receive(struct sim *sim, uint32_t from, const struct effect *effect)
{
    if (effect->node != TEMPORARY_NODE)
        return false;
    const struct event event = {.kind = EVENT_STREAM,
                                .node = sim->nodes[from].node_id,
                                .address = sim_address(from),
                                .payload = effect->payload};
    if (sim->copy != NULL)
        identity_check_take(sim->copy->check, sim->now_ms, &event);
    return true;
}

static void send_query(struct sim *sim, const struct effect *effect)
{
    struct event event = {.kind = EVENT_STREAM_FAILED, .address = effect->address};
    struct sim_node *node = NULL;
    for (uint32_t i = 0; i < sim->options.nodes; i++) {
        struct address address = sim_address(i);
        if (address_equal(&address, &effect->address))
            node = &sim->nodes[i];
    }
    if (node != NULL &&
        (!node->powered || (sim->copy->is_partitioned && node == sim->copy->original)))
        return;
    if (node == NULL || node->core == NULL) {
        identity_check_take(sim->copy->check, sim->now_ms, &event);
        return;
    }
    event = (struct event){.kind = EVENT_STREAM,
                           .node = TEMPORARY_NODE,
                           .address = sim_address(sim->options.nodes),
                           .payload = effect->payload};
    node_step(sim, node, &event);
}

static void restore_member(struct sim *sim, struct bytes payload)
{
    struct wire_arena arena;
    struct wire_member record;
    struct buf changed = BUF_INIT;
    wire_arena_init(&arena, (size_t)1 << 20);
    if (sim->copy->is_outdated && wire_member_decode(payload, &arena, &record) == WIRE_OK &&
        record.node == sim->copy->original->node_id) {
        memcpy(record.address.ip, sim_address(sim->options.nodes).ip, sizeof(record.address.ip));
        record.generation--;
        wire_member_encode(&record, &changed);
        payload = (struct bytes){changed.data, changed.size_bytes};
    }
    identity_check_restore(sim->copy->check, payload);
    buf_fini(&changed);
    wire_arena_fini(&arena);
}

/* Runs the identity check on a copy of a disk, from the address of node `at`, and checks that the
 * verdict is `expected`. */
static void expect(struct sim *sim, struct sim_copy copy, uint32_t at,
                   enum identity_verdict expected, const char *who)
{
    const struct identity_config config = {.node = copy.original->node_id,
                                           .address = sim_address(at)};
    struct identity_result result = {.verdict = IDENTITY_UNDECIDED};
    struct effects effects;
    effects_init(&effects);
    copy.check = identity_check_new(&config, sim->now_ms);
    sim->copy = &copy;
    sim_disk_each(sim, &sim->nodes[copy.original->index], EFFECT_TABLE_MEMBER, restore_member);
    for (uint64_t end_ms = sim->now_ms + CHECK_MS_MAX;
         result.verdict == IDENTITY_UNDECIDED && sim->now_ms < end_ms && !sim->result->broken;) {
        identity_check_tick(copy.check, sim->now_ms, &effects);
        for (size_t i = 0; i < effects.count; i++)
            send_query(sim, &effects.items[i]);
        effects_clear(&effects);
        result = identity_check_result(copy.check, sim->now_ms);
        (void)sim_run_until(sim, sim->now_ms + IDENTITY_TICK_MS);
    }
    sim->copy = NULL;
    identity_check_free(copy.check);
    effects_fini(&effects);
    sim_trace(sim, "the identity check of %s returns verdict %d", who, (int)result.verdict);
    if (result.verdict != expected && !sim->result->broken)
        sim_break(sim, "invariant 37: %s of m%u gets the verdict %d, not %d", who,
                  copy.original->index, (int)result.verdict, (int)expected);
}

void check_copies(struct sim *sim)
{
    struct prng prng;
    prng_seed(&prng, hash64_pair(sim->options.seed, 37));
    uint32_t elsewhere = sim->options.nodes;
    struct sim_node *node = &sim->nodes[prng_below(&prng, sim->options.nodes)];
    const struct sim_copy copy = {.original = node};
    bool has_peers = sim->options.nodes > 1;
    if (prng_below(&prng, SEEDS_CHECKED) != 0 || !sim_await_quiet(sim, "before a disk is copied"))
        return;
    sim->loss_ppm = 0; /* Packet loss could make the original node look dead. */
    expect(sim, copy, elsewhere, IDENTITY_IN_USE, "a copy");
    if (has_peers)
        expect(sim, (struct sim_copy){.original = node, .is_partitioned = true}, elsewhere,
               IDENTITY_UNREACHABLE, "a copy that reaches only the peers");
    node_kill_agent(sim, node);
    expect(sim, copy, node->index, IDENTITY_FREE, "a restart");
    node_power_off(sim, node);
    expect(sim, copy, elsewhere, IDENTITY_FREE, "a copy of a dead node");
    if (has_peers)
        expect(sim, (struct sim_copy){.original = node, .is_outdated = true}, elsewhere,
               IDENTITY_SUPERSEDED, "an outdated disk");
    sim->loss_ppm = sim->options.loss_ppm;
    node->powered = true;
    node_boot(sim, node);
    (void)sim_await_quiet(sim, "after a disk was copied");
}
