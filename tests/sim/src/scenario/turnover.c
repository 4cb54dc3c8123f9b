/* The `turnover` scenario statement. In each round, one node is removed, is banned or leaves, and a
 * new one joins, possibly with its name or address. Key rotations advance in between.
 *
 * Invariant 150: every new node finishes its first synchronization, and all nodes converge.
 * Invariant 151: a node that is gone counts nowhere, and each name belongs to one Node.
 * Invariant 152: a removed node that returns is a member again.
 * Invariant 153: a node that is gone does not block a key rotation. */
#include "tests/sim/src/scenario/turnover.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"

#define SPARE_NODES_COUNT 2
#define POLL_MS           100
/* Less than the 120 s for which a store rejects a forgotten node, but enough for a leave. */
#define WAIT_MS 110000
/* The longest pause between two actions. Shorter ones overlap with the gossip about the first. */
#define PAUSE_MS_MAX 3000

struct sim_turnover {
    uint32_t *names;          /* The number in each node's name. */
    uint32_t seed;            /* The node through which starting agents join. */
    struct sim_node *admin;   /* The node that takes this round's requests. */
    struct sim_node *subject; /* The node that is being retired, or is joining. */
    uint64_t *expelled;       /* The IDs of the nodes that were removed or banned. */
    size_t expelled_count, expelled_capacity;
    uint8_t key_id;           /* The key that the last complete rotation left. */
    enum core_verb next_step; /* The next step of the rotation to the following key. */
};

static uint64_t choose(struct sim *sim, uint64_t count)
{
    return prng_below(&sim->fault_prng, count);
}

/* Returns a random node other than `but` whose agent runs or, without `runs`, does not. */
static struct sim_node *choose_node(struct sim *sim, bool runs, const struct sim_node *but)
{
    for (;;) {
        struct sim_node *node = &sim->nodes[choose(sim, sim->options.nodes)];
        if ((node->core != NULL) == runs && node != but)
            return node;
    }
}

static void pause_briefly(struct sim *sim)
{
    (void)sim_run_until(sim, sim->now_ms + (choose(sim, 3) == 0 ? 0 : choose(sim, PAUSE_MS_MAX)));
}

static void wait_for(struct sim *sim, bool (*holds)(struct sim *sim), const char *violation)
{
    const uint64_t until_ms = sim->now_ms + WAIT_MS;
    while (!holds(sim) && sim_run_until(sim, sim->now_ms + POLL_MS))
        if (sim->now_ms >= until_ms)
            sim_break(sim, "%s (m%u)", violation, sim->turnover->subject->index);
}

static bool has_status(const struct sim_node *observer, uint64_t node,
                       enum core_member_status status)
{
    struct core_member member;
    return core_member(observer->core, node, &member) && member.status == status;
}

void turnover_configure(const struct sim *sim, const struct sim_node *node, char name[static 16],
                        struct core_config *config)
{
    if (sim->turnover == NULL)
        return;
    snprintf(name, 16, "m%u", sim->turnover->names[node->index]);
    config->self.name = bytes_of_string(name);
    config->joining = node->index != sim->turnover->seed;
    config->seeds_count = config->joining;
    config->seeds[0] = sim_address(sim->turnover->seed);
}

/* ---- Keys */

static struct wire_ring_key ring_key(uint8_t id)
{
    struct wire_ring_key key = {.fingerprint = UINT64_C(0x1000) + id,
                                .id = id,
                                .phase = WIRE_KEY_PHASE_USED,
                                .changed = 1,
                                .created_wall_ms = SIM_EPOCH_WALL_MS};
    memset(key.secret, id, sizeof(key.secret));
    return key;
}

/* Writes a key ring to the subject's disk, as its agent does with the ring that its token gets. */
static void install_ring(struct sim *sim, struct bytes ring)
{
    struct buf batch = BUF_INIT;
    sim_disk_collect(&batch, &(struct effect){.table = EFFECT_TABLE_KEYS,
                                              .key = bytes_of_string("ring"),
                                              .payload = ring});
    sim_disk_apply(sim, sim->turnover->subject, (struct bytes){batch.data, batch.size_bytes});
    buf_fini(&batch);
}

/* Requests the rotation's next step. Returns true once the admin's node has taken it. */
static bool try_step(struct sim *sim)
{
    const struct sim_turnover *turnover = sim->turnover;
    const struct sim_node *admin = turnover->admin;
    const uint8_t old_id = turnover->key_id, new_id = (uint8_t)(old_id + 1);
    const struct wire_ring_key key = ring_key(new_id);
    const enum core_verb verb = turnover->next_step;
    request_send(sim, turnover->admin,
                 (struct core_request){.verb = verb,
                                       .ring_key = verb == CORE_KEY_INSTALL ? &key : NULL,
                                       .key_id = verb == CORE_KEY_REMOVE ? old_id : new_id});
    if (verb == CORE_KEY_INSTALL)
        return sim_has_key(admin, new_id);
    return verb == CORE_KEY_USE ? sim_sealing_key(admin) == new_id : !sim_has_key(admin, old_id);
}

static void maybe_rotate(struct sim *sim)
{
    struct sim_turnover *turnover = sim->turnover;
    for (uint64_t steps = choose(sim, 3); steps > 0 && turnover->key_id < UINT8_MAX; steps--) {
        wait_for(sim, try_step, "invariant 153: the key rotation is stuck");
        turnover->key_id = (uint8_t)(turnover->key_id + (turnover->next_step == CORE_KEY_REMOVE));
        turnover->next_step = turnover->next_step == CORE_KEY_INSTALL ? CORE_KEY_USE
                              : turnover->next_step == CORE_KEY_USE   ? CORE_KEY_REMOVE
                                                                      : CORE_KEY_INSTALL;
    }
}

/* ---- Departures */

static bool seems_dead(struct sim *sim)
{
    return has_status(sim->turnover->admin, sim->turnover->subject->node_id, CORE_MEMBER_DEAD);
}

static bool has_announced_leave(struct sim *sim)
{
    return has_status(sim->turnover->admin, sim->turnover->subject->node_id, CORE_MEMBER_LEFT);
}

static bool is_back(struct sim *sim)
{
    char key[CORE_REMOVAL_KEY_BYTES];
    const uint64_t node = sim->turnover->subject->node_id;
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        if (sim->nodes[i].core != NULL &&
            (!has_status(&sim->nodes[i], node, CORE_MEMBER_ALIVE) ||
             core_get(sim->nodes[i].core, core_removal_key(node, key)) != NULL))
            return false;
    return true;
}

/* Writes the subject's ban or removal. */
static void expel(struct sim *sim, const char *prefix)
{
    struct sim_turnover *turnover = sim->turnover;
    char key[64];
    TEXT_FORMAT(key, "%s%016" PRIx64, prefix, turnover->subject->node_id);
    sim_trace(sim, "m%u writes %s for m%u", turnover->admin->index, key, turnover->subject->index);
    request_send(
        sim, turnover->admin,
        (struct core_request){.verb = CORE_APPLY, .key = key, .body = bytes_of_string("{}")});
    MEM_GROW(turnover->expelled, turnover->expelled_count, turnover->expelled_capacity);
    turnover->expelled[turnover->expelled_count++] = turnover->subject->node_id;
}

static void expel_when_dead(struct sim *sim, const char *prefix)
{
    wait_for(sim, seems_dead, "invariant 151: a failed node is not declared dead");
    pause_briefly(sim);
    expel(sim, prefix);
}

/* Removes a node that is only powered off or partitioned, and brings it back. */
static void remove_by_mistake(struct sim *sim, struct sim_node *node)
{
    if (choose(sim, 2) == 0) {
        node_power_off(sim, node);
    } else {
        sim->side[node->index] = 1;
        sim->partitioned = true;
    }
    expel_when_dead(sim, CORE_REMOVAL_PREFIX);
    sim->turnover->expelled_count--;
    (void)sim_run_until(sim, sim->now_ms + choose(sim, 10 * PAUSE_MS_MAX));
    fault_heal(sim);
    node->powered = true;
    node_boot(sim, node);
    wait_for(sim, is_back, "invariant 152: a removed node does not rejoin");
}

static void retire(struct sim *sim, struct sim_node *node)
{
    const uint64_t way = choose(sim, 5);
    if (way == 0) {
        request_send(sim, node,
                     (struct core_request){
                         .verb = CORE_LEAVE, .ack_timeout_ms = PAUSE_MS_MAX, .force = true});
        wait_for(sim, has_announced_leave, "invariant 151: a node does not leave");
        pause_briefly(sim);
        node_power_off(sim, node);
    } else if (way == 1) {
        expel(sim, CORE_BAN_PREFIX);
        pause_briefly(sim);
        node_power_off(sim, node);
    } else {
        node_power_off(sim, node);
        expel_when_dead(sim, way == 2 ? CORE_BAN_PREFIX : CORE_REMOVAL_PREFIX);
    }
}

/* ---- Joins */

static void erase(struct sim *sim, struct sim_node *node)
{
    node_power_off(sim, node);
    node_lose_disk(sim, node);
    node->node_id = prng_next(&sim->fault_prng) | 1;
}

static bool has_synchronized(struct sim *sim)
{
    return core_has_synchronized(sim->turnover->subject->core);
}

static void join(struct sim *sim, struct sim_node *node, uint32_t name)
{
    struct sim_turnover *turnover = sim->turnover;
    turnover->subject = node;
    turnover->names[node->index] = name;
    turnover->seed = choose_node(sim, true, NULL)->index;
    erase(sim, node);
    sim_disk_each(sim, &sim->nodes[turnover->seed], EFFECT_TABLE_KEYS, install_ring);
    node->powered = true;
    node_boot(sim, node);
    wait_for(sim, has_synchronized, "invariant 150: a new node does not synchronize");
}

/* ---- Checks */

struct node_census {
    struct sim *sim;
    const struct sim_node *observer;
    uint32_t *listed_counts; /* Indexed like `names`. */
};

static bool check_member(struct node_census *census, const struct core_member *member)
{
    struct sim *sim = census->sim;
    const struct sim_node *node = sim_node_of(sim, member);
    const bool runs = node->core != NULL && node->node_id == member->node;
    const bool is_listed = core_member_is_listed(census->observer->core, member);
    bool is_expelled = false;
    for (size_t i = 0; i < sim->turnover->expelled_count; i++)
        is_expelled = is_expelled || sim->turnover->expelled[i] == member->node;
    if (member->status != (runs ? CORE_MEMBER_ALIVE : CORE_MEMBER_LEFT) || (runs && !is_listed) ||
        (is_expelled && is_listed))
        sim_break(sim, "invariant 151: m%u sees %s node %016" PRIx64 " as %s and %slisted",
                  census->observer->index, runs ? "running" : "former", member->node,
                  core_member_status_name(member->status), is_listed ? "" : "not ");
    for (uint32_t i = 0; i < sim->options.nodes && is_listed; i++) {
        char name[16];
        TEXT_FORMAT(name, "m%u", sim->turnover->names[i]);
        if (sim->nodes[i].core != NULL && bytes_equal_string(member->record->name, name) &&
            ++census->listed_counts[i] > 1)
            sim_break(sim, "invariant 151: m%u lists two Nodes named %s", census->observer->index,
                      name);
    }
    return !sim->result->broken;
}

static void check_members(struct sim *sim)
{
    for (uint32_t i = 0; i < sim->options.nodes && !sim->result->broken; i++) {
        struct node_census census = {.sim = sim, .observer = &sim->nodes[i]};
        if (sim->nodes[i].core == NULL)
            continue;
        census.listed_counts = MEM_NEW_ARRAY(uint32_t, sim->options.nodes);
        CORE_MEMBERS_FOREACH (member, sim->nodes[i].core)
            if (!check_member(&census, member))
                break;
        mem_free(census.listed_counts);
    }
}

/* ---- Rounds */

static void play_turnover_round(struct sim *sim, uint32_t unused_name)
{
    struct sim_turnover *turnover = sim->turnover;
    struct sim_node *node = turnover->subject = choose_node(sim, true, NULL);
    turnover->admin = choose_node(sim, true, node);
    turnover->seed = turnover->admin->index;
    maybe_rotate(sim);
    if (choose(sim, 4) == 0)
        remove_by_mistake(sim, node);
    else
        retire(sim, node);
    maybe_rotate(sim);
    pause_briefly(sim);
    if (node->core == NULL) {
        const uint32_t name = choose(sim, 2) == 0 ? turnover->names[node->index] : unused_name;
        join(sim, choose(sim, 2) == 0 ? node : choose_node(sim, false, node), name);
    }
    if (choose(sim, 3) == 0) /* A restarted node also has to fetch its peers' records. */
        fault_crash(sim, choose_node(sim, true, turnover->admin), 1);
    pause_briefly(sim);
    if (sim_run_until(sim, sim->now_ms + POLL_MS) && sim_await_quiet(sim, "after a join"))
        check_members(sim);
}

static void found_cluster(struct sim *sim)
{
    struct wire_ring_key key = ring_key(sim->turnover->key_id);
    struct buf ring = BUF_INIT;
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        erase(sim, &sim->nodes[i]);
    sim->turnover->subject = &sim->nodes[0];
    wire_key_ring_encode(&(struct wire_key_ring){.keys = &key, .keys_count = 1}, &ring);
    install_ring(sim, (struct bytes){ring.data, ring.size_bytes});
    buf_fini(&ring);
    sim->nodes[0].powered = true;
    node_boot(sim, &sim->nodes[0]);
    for (uint32_t i = 1; i < sim->options.nodes - SPARE_NODES_COUNT; i++)
        join(sim, &sim->nodes[i], i);
    users_apply(sim, sim->options.nodes);
    (void)sim_await_quiet(sim, "after the cluster was created");
}

void turnover_run(struct sim *sim, uint64_t rounds_count)
{
    struct sim_turnover turnover = {.names = MEM_NEW_ARRAY(uint32_t, sim->options.nodes),
                                    .key_id = 1,
                                    .next_step = CORE_KEY_INSTALL};
    sim->turnover = &turnover;
    found_cluster(sim);
    for (uint32_t i = 0; i < rounds_count && !sim->result->broken; i++)
        play_turnover_round(sim, sim->options.nodes + i);
    sim->turnover = NULL;
    mem_free(turnover.names);
    mem_free(turnover.expelled);
}
