/* The administrators of the `--replicas` mode who move volumes. Each follows the steps of `shoal
 * volume move`, and may be interrupted at any of them. Faults aim at the nodes of a move, so that
 * it races with failovers, cancellations and other moves. A move loses no write, and ends
 * (invariant 174). */
#include <stdio.h>

#include "base/assert.h"
#include "shoal/volume_moves.h"
#include "tests/sim/src/workloads/replicas.h"

#define POLL_MS 250
/* A client gives up on a node that has not replied within this time, and on pods that keep running.
 */
#define PATIENCE_MS 45000

static const char *const step_names[] = {[MOVE_PRECOPYING] = "precopies",
                                         [MOVE_MARKING] = "marks",
                                         [MOVE_EVICTING] = "evicts",
                                         [MOVE_COPYING] = "copies",
                                         [MOVE_CANCELING] = "cancels"};

static bool is_responsive(const struct sim_node *node)
{
    return node->core != NULL && !node->stalled;
}

static struct sim_node *any_node(struct sim *sim)
{
    return &sim->nodes[prng_below(&sim->replicas->moves_prng, sim->options.nodes)];
}

static void send_event(struct sim *sim, struct sim_node *node, struct volume_event event)
{
    if (is_responsive(node))
        node_step(sim, node, &(struct event){.kind = EVENT_VOLUME, .volume = &event});
}

static void enter_step(struct sim *sim, struct sim_move *move, enum sim_move_step step)
{
    struct prng *prng = &sim->replicas->moves_prng;
    move->step = step;
    move->volume = move->first;
    move->request = 0;
    move->since_ms = sim->now_ms;
    if (step != MOVE_IDLE && !sim->replicas->is_calm && prng_below(prng, 6) == 0)
        move->fault_ms = sim->now_ms + prng_below(prng, 1500);
}

void moves_begin(struct sim *sim, struct sim_move *move, size_t volume, struct sim_node *to)
{
    *move = (struct sim_move){.first = volume < 2 ? 0 : volume,
                              .last = volume < 2 ? 1 : volume,
                              .to = to,
                              .entry = any_node(sim)};
    enter_step(sim, move, MOVE_PRECOPYING);
}

static void fail_step(struct sim *sim, struct sim_move *move)
{
    bool is_unmarked = move->step == MOVE_PRECOPYING || move->step == MOVE_CANCELING;
    enter_step(sim, move, is_unmarked ? MOVE_IDLE : MOVE_CANCELING);
}

/* Stalls a node at some point between reading the register and publishing what it wrote. */
static void stall_writer(struct sim *sim, struct sim_node *node)
{
    struct prng *prng = &sim->replicas->moves_prng;
    (void)sim_run_until(sim, sim->now_ms + prng_below(prng, 40));
    node->resumes_with_input = true;
    fault_stall(sim, node, prng_between(prng, 1000, 8000));
}

static void submit_step(struct sim *sim, struct sim_move *move)
{
    static const enum volume_verb verbs[] = {[MOVE_PRECOPYING] = VOLUME_MOVE_PRECOPY,
                                             [MOVE_MARKING] = VOLUME_MOVE_BEGIN,
                                             [MOVE_COPYING] = VOLUME_MOVE_FINISH,
                                             [MOVE_CANCELING] = VOLUME_MOVE_CANCEL};
    move->server =
        move->step == MOVE_PRECOPYING || move->step == MOVE_COPYING ? move->to : move->entry;
    if (!is_responsive(move->server)) {
        fail_step(sim, move);
        return;
    }
    move->request = sim->requests + 1;
    move->since_ms = sim->now_ms;
    move->incarnation = move->server->incarnation;
    const struct volume_request wanted = {
        .verb = verbs[move->step], .node = move->to->node_id, .ticket = move->request};
    sim_trace(sim, "administrator %s %s at m%u, for a move to m%u", step_names[move->step],
              replicas_claim_keys[move->volume], move->server->index, move->to->index);
    request_send(sim, move->server,
                 (struct core_request){.verb = CORE_VOLUME,
                                       .key = replicas_claim_keys[move->volume],
                                       .volume = &wanted});
    if (move->server != move->to && !sim->replicas->is_calm &&
        prng_below(&sim->replicas->moves_prng, 4) == 0)
        stall_writer(sim, move->server);
}

static void hang_up(struct sim *sim, struct sim_move *move)
{
    uint64_t ticket = move->request;
    move->request = 0;
    if (ticket != 0)
        send_event(sim, move->server,
                   (struct volume_event){.kind = VOLUME_REQUEST_ABANDONED, .ticket = ticket});
}

bool moves_reply(struct sim *sim, const struct effect *effect)
{
    for (size_t i = 0; sim->replicas != NULL && i < REPLICAS_MOVES_COUNT; i++) {
        struct sim_move *move = &sim->replicas->moves[i];
        if (move->request != effect->request)
            continue;
        sim_trace(sim, "m%u replies for %s: %s", move->server->index,
                  replicas_claim_keys[move->volume],
                  effect->code == ERROR_NONE ? "done" : (const char *)effect->text.data);
        move->request = 0;
        if (effect->code != ERROR_NONE) {
            fail_step(sim, move);
        } else if (move->volume++ == move->last) {
            move->has_succeeded = move->step == MOVE_COPYING;
            enter_step(sim, move, move->step >= MOVE_COPYING ? MOVE_IDLE : move->step + 1);
        }
        return true;
    }
    return false;
}

/* The client may see no pod although one still runs, so it sometimes continues at once. */
static void evict_pods(struct sim *sim, struct sim_move *move)
{
    struct sim_node *writer = replica_disks_writer(sim, move->first);
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    if (sim->now_ms % POLL_MS >= REPLICAS_TICK_MS)
        return;
    send_event(sim, move->to, (struct volume_event){.kind = VOLUME_MOVE_RENEWED});
    if (writer == move->to)
        writer = NULL; /* The volume is there already. */
    if (writer != NULL && is_responsive(writer) && replica_disks_find_pod(writer, move->first, key))
        request_delete(sim, writer, key);
    if (writer == NULL ||
        (!sim->replicas->is_calm && prng_below(&sim->replicas->moves_prng, 8) == 0))
        enter_step(sim, move, MOVE_COPYING);
}

/* A third party cancels the move, which its client may then start again. */
static void interfere(struct sim *sim, const struct sim_move *move)
{
    struct sim_move *other = &sim->replicas->moves[move == sim->replicas->moves];
    hang_up(sim, other);
    moves_begin(sim, other, move->first,
                prng_below(&sim->replicas->moves_prng, 2) == 0 ? move->to : any_node(sim));
    enter_step(sim, other,
               prng_below(&sim->replicas->moves_prng, 2) == 0 ? MOVE_CANCELING : MOVE_MARKING);
}

static void disturb(struct sim *sim, struct sim_move *move)
{
    uint64_t choice = prng_below(&sim->replicas->moves_prng, 10);
    struct sim_node *source = replica_disks_source(sim, move->to, move->first);
    move->fault_ms = 0;
    if (choice < 2 && source != NULL) {
        replicas_attack(sim, source);
    } else if (choice == 2 || choice == 3) {
        replicas_attack(sim, move->to);
    } else if (choice == 4 || choice == 5) {
        sim_trace(sim, "the move of %s is interrupted", replicas_claim_keys[move->first]);
        hang_up(sim, move);
        enter_step(sim, move, MOVE_IDLE);
    } else if (choice > 5) {
        interfere(sim, move);
    }
}

static void advance_move(struct sim *sim, struct sim_move *move)
{
    if (move->fault_ms != 0 && move->fault_ms <= sim->now_ms && !sim->replicas->is_calm)
        disturb(sim, move);
    if (move->step == MOVE_IDLE)
        return;
    if (sim->now_ms > move->since_ms + PATIENCE_MS ||
        (move->request != 0 && move->incarnation != move->server->incarnation)) {
        hang_up(sim, move);
        fail_step(sim, move);
    } else if (move->step == MOVE_EVICTING) {
        evict_pods(sim, move);
    } else if (move->request == 0) {
        submit_step(sim, move);
    }
}

void moves_tick(struct sim *sim)
{
    struct prng *prng = &sim->replicas->moves_prng;
    for (size_t i = 0; i < REPLICAS_MOVES_COUNT; i++) {
        struct sim_move *move = &sim->replicas->moves[i];
        if (move->step == MOVE_IDLE && move->fault_ms == 0 && !sim->replicas->is_calm &&
            prng_below(prng, sim->replicas->moves_pause_ms / REPLICAS_TICK_MS) == 0) {
            struct sim_node *to = any_node(sim);
            moves_begin(sim, move, 1 + prng_below(prng, REPLICAS_VOLUMES_COUNT - 1), to);
        }
        advance_move(sim, move);
    }
}

bool moves_have_ended(struct sim *sim)
{
    struct model_binding binding;
    for (size_t i = 0; i < REPLICAS_MOVES_COUNT; i++)
        if (sim->replicas->moves[i].step != MOVE_IDLE)
            return false;
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        for (size_t volume = 0; volume < REPLICAS_VOLUMES_COUNT; volume++)
            if (replica_disks_binding(&sim->nodes[i], volume, &binding) && binding.moving_to != 0)
                return false;
    return true;
}
