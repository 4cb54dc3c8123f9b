/* Counts, for each template, the nodes that died in a row soon after taking one of its pods. Nodes
 * learn of a death at different times, and some never do. This count includes every death that any
 * of them could have counted, so it is an upper bound on theirs. */
#include "tests/sim/src/causes/backoff.h"

#include <string.h>

#include "base/memory.h"
#include "base/minmax.h"

/* These are the documented times, and deliberately not the core's constants. */
#define YOUNG_MS       60000
#define FIRST_PAUSE_MS 10000
#define MEMORY_MS      600000
/* An agent examines its old assignments within this time of its start. */
#define RECOVERY_MS 10000

struct template_id {
    uint8_t workload_uid[16];
    uint64_t hash;
};

struct taken_pod {
    struct template_id template;
    uint8_t uid[16];
    wall_ms_t created_wall_ms; /* Distinguishes the assignments of one UID. */
    uint64_t taken_ms;
    uint32_t earlier_deaths_count; /* Pods that were taken together thus add only one death. */
};

struct taken_pods {
    struct taken_pod *items;
    size_t count, capacity;
};

struct death_streak {
    struct template_id template;
    uint32_t deaths_count;
    uint64_t noticed_ms; /* The latest time at which a node can begin its pause. */
};

struct sim_backoff {
    struct taken_pods *taken; /* For each node, the assignments that it has taken recently. */
    struct death_streak *streaks;
    size_t streaks_count, streaks_capacity;
};

void backoff_init(struct sim *sim)
{
    sim->backoff = MEM_NEW(struct sim_backoff);
    sim->backoff->taken = MEM_NEW_ARRAY(struct taken_pods, sim->options.nodes);
}

void backoff_free(struct sim *sim)
{
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        mem_free(sim->backoff->taken[i].items);
    mem_free(sim->backoff->taken);
    mem_free(sim->backoff->streaks);
    mem_free(sim->backoff);
}

/* A node measures durations with its own clock, which may be 1% slow. */
static uint64_t with_drift(uint64_t ms)
{
    return ms + ms / 99;
}

/* Nodes compute a pod's age from the cluster's time, which can follow a clock that jumps back. */
static bool is_younger(const struct sim *sim, const struct taken_pod *pod, uint64_t age_ms)
{
    const uint64_t jump_ms = sim_has_fault(sim, SIM_FAULT_CLOCK) ? SIM_CLOCK_JUMP_MS_MAX : 0;
    return sim->now_ms < pod->taken_ms + with_drift(age_ms) + jump_ms;
}

static uint64_t pause_end_ms(const struct death_streak *streak)
{
    if (streak->deaths_count < 2)
        return 0;
    const uint64_t pause_ms = (uint64_t)FIRST_PAUSE_MS << min_u64(streak->deaths_count - 2, 5);
    return streak->noticed_ms + with_drift(min_u64(pause_ms, SIM_BACK_OFF_MS_MAX));
}

/* Returns NULL if no death has ever been counted for the template. */
static struct death_streak *find_streak(const struct sim *sim, const struct template_id *template)
{
    for (size_t i = 0; i < sim->backoff->streaks_count; i++)
        if (memcmp(&sim->backoff->streaks[i].template, template, sizeof(*template)) == 0)
            return &sim->backoff->streaks[i];
    return NULL;
}

static uint32_t remembered_deaths(const struct sim *sim, const struct death_streak *streak)
{
    if (streak == NULL)
        return 0;
    const uint64_t end_ms = max_u64(streak->noticed_ms, pause_end_ms(streak));
    return sim->now_ms < end_ms + with_drift(MEMORY_MS) ? streak->deaths_count : 0;
}

/* Returns the template's new count. */
static uint32_t blame(struct sim *sim, const struct taken_pod *pod)
{
    struct sim_backoff *backoff = sim->backoff;
    struct death_streak *streak = find_streak(sim, &pod->template);
    const uint32_t deaths_count =
        (uint32_t)max_u64(remembered_deaths(sim, streak), pod->earlier_deaths_count + 1);
    if (streak == NULL) {
        MEM_GROW(backoff->streaks, backoff->streaks_count, backoff->streaks_capacity);
        streak = &backoff->streaks[backoff->streaks_count++];
        *streak = (struct death_streak){.template = pod->template};
    }
    /* A node that was cut off can notice the death for as long as the pod is young. */
    const uint64_t noticed_ms =
        max_u64(sim->now_ms + RECOVERY_MS, pod->taken_ms + with_drift(YOUNG_MS));
    streak->noticed_ms = max_u64(streak->noticed_ms, noticed_ms);
    return streak->deaths_count = deaths_count;
}

static bool is_dead_somewhere(const struct sim *sim, const struct sim_node *node)
{
    struct core_member member;
    for (uint32_t i = 0; i < sim->options.nodes && node->was_lost; i++)
        if (sim->nodes[i].core != NULL && core_member(sim->nodes[i].core, node->node_id, &member) &&
            member.status == CORE_MEMBER_DEAD)
            return true;
    return false;
}

static void note_taken(struct sim *sim, const struct sim_node *node,
                       const struct wire_assignment *pod)
{
    struct taken_pods *pods = &sim->backoff->taken[node->index];
    for (size_t i = pods->count; i-- > 0;) {
        const struct taken_pod *known = &pods->items[i];
        if (known->created_wall_ms == pod->created_wall_ms &&
            memcmp(known->uid, pod->pod_uid, sizeof(known->uid)) == 0)
            return;
        if (!is_younger(sim, known, MEMORY_MS))
            pods->items[i] = pods->items[--pods->count];
    }
    if (pod->state != WIRE_ASSIGNMENT_STATE_INTENT)
        return; /* An old pod has changed. */
    struct taken_pod taken = {.template.hash = pod->template_hash,
                              .created_wall_ms = pod->created_wall_ms,
                              .taken_ms = sim->now_ms};
    memcpy(taken.template.workload_uid, pod->slot.workload_uid, sizeof(pod->slot.workload_uid));
    memcpy(taken.uid, pod->pod_uid, sizeof(taken.uid));
    taken.earlier_deaths_count = remembered_deaths(sim, find_streak(sim, &taken.template));
    MEM_GROW(pods->items, pods->count, pods->capacity);
    pods->items[pods->count++] = taken;
    /* A peer can learn of the pod before it learns that the node is alive. */
    if (is_dead_somewhere(sim, node))
        (void)blame(sim, &taken);
}

void backoff_note_write(struct sim *sim, const struct sim_node *node, const struct effect *effect)
{
    struct wire_arena arena;
    struct wire_assignment pod;
    if (effect->table != EFFECT_TABLE_ASSIGNMENT || effect->payload.size_bytes == 0)
        return;
    wire_arena_init(&arena, (size_t)1 << 20);
    if (wire_assignment_decode(effect->payload, &arena, &pod) == WIRE_OK)
        note_taken(sim, node, &pod);
    wire_arena_fini(&arena);
}

static void blame_young_pods(struct sim *sim, const struct taken_pods *pods)
{
    for (size_t i = 0; i < pods->count; i++)
        if (is_younger(sim, &pods->items[i], YOUNG_MS))
            (void)blame(sim, &pods->items[i]);
}

void backoff_note_death(struct sim *sim, const struct sim_node *node)
{
    blame_young_pods(sim, &sim->backoff->taken[node->index]);
}

/* The peers may notice only now that the previous agent is gone. The new agent itself blames the
 * pods that it has lost, and takes them again. */
void backoff_note_start(struct sim *sim, struct sim_node *node,
                        bool (*is_lost)(struct sim *sim, struct sim_node *node,
                                        const uint8_t uid[static 16]))
{
    const struct taken_pods *pods = &sim->backoff->taken[node->index];
    blame_young_pods(sim, pods);
    for (size_t i = 0; i < pods->count; i++) {
        struct taken_pod *pod = &pods->items[i];
        if (is_younger(sim, pod, MEMORY_MS) && is_lost(sim, node, pod->uid))
            pod->earlier_deaths_count = blame(sim, pod);
    }
}

uint64_t backoff_delay_ms(const struct sim *sim, const uint8_t *workload_uid, uint64_t due_ms)
{
    uint64_t end_ms = due_ms;
    for (size_t i = 0; i < sim->backoff->streaks_count; i++) {
        const struct death_streak *streak = &sim->backoff->streaks[i];
        if (workload_uid == NULL || memcmp(streak->template.workload_uid, workload_uid, 16) == 0)
            end_ms = max_u64(end_ms, pause_end_ms(streak));
    }
    return min_u64(end_ms - due_ms, with_drift(YOUNG_MS + SIM_BACK_OFF_MS_MAX));
}
