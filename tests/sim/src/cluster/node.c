/* A simulated node: its power, its agent's core and API, a disk that loses unsynced writes, and
 * pods that outlive the agent. */
#include <string.h>
#include <sys/param.h>

#include "base/assert.h"
#include "base/hash.h"
#include "base/memory.h"
#include "shoal/durability.h"
#include "shoal/inbox.h"
#include "shoal/volume_moves.h"
#include "src/features/alerts/core/alerts.h"
#include "src/features/certificates/core/call.h"
#include "tests/sim/src/causes/backoff.h"
#include "tests/sim/src/causes/disturbances.h"
#include "tests/sim/src/checks/contents.h"
#include "tests/sim/src/cluster/api_host.h"
#include "tests/sim/src/cluster/connections.h"
#include "tests/sim/src/edits/edits.h"
#include "tests/sim/src/queue/queue.h"
#include "tests/sim/src/scenario/absences.h"
#include "tests/sim/src/scenario/stats.h"
#include "tests/sim/src/scenario/turnover.h"
#include "tests/sim/src/sim_internal.h"
#include "tests/sim/src/workloads/replicas.h"

/* In large clusters, a node batches the changes to its Service table for this long. */
#define SERVICES_BATCH_MS        500
#define SERVICES_BATCH_NODES_MIN 100
/* In at most this many steps per window may a core write objects without a request. */
#define WINDOW_MS         10000
#define WINDOW_WRITES_MAX 1000

static uint64_t drifted_ms(const struct sim_node *node, uint64_t now_ms)
{
    return (uint64_t)((int64_t)now_ms + (int64_t)now_ms * node->drift_ppm / 1000000);
}

uint64_t node_virtual_ms(const struct sim_node *node, boot_ms_t boot_ms)
{
    if (node->drift_ppm == 0 || boot_ms == BOOT_MS_NEVER)
        return boot_ms;
    uint64_t now_ms = (uint64_t)((int64_t)boot_ms * 1000000 / (1000000 + node->drift_ppm));
    while (now_ms > 0 && drifted_ms(node, now_ms) >= boot_ms)
        now_ms--;
    while (drifted_ms(node, now_ms) < boot_ms)
        now_ms++;
    return now_ms;
}

static void notice_death(struct sim *sim, const struct sim_node *observer, uint64_t node_id)
{
    struct core_member member;
    if (!core_member(observer->core, node_id, &member) || member.status != CORE_MEMBER_DEAD)
        return;
    struct sim_node *node = sim_node_of(sim, &member);
    disturbances_check_death(sim, observer, node, node_id);
    backoff_note_death(sim, node);
}

static void notice(struct sim *sim, struct sim_node *node, const struct effect *effect)
{
    const char *key = (const char *)effect->key.data;
    uint64_t node_id = 0;
    if (effect->table == EFFECT_TABLE_OBJECT) {
        check_object(sim, node, key);
        watchers_object_changed(sim, node, key);
        stats_object(sim, node, key);
        absences_check_object(sim, node, key);
        finished_rollouts_note_object(sim, node, key);
    } else if (effect->table == EFFECT_TABLE_ASSIGNMENT) {
        if (sim->on_assignment != NULL)
            sim->on_assignment(sim, node, effect->key);
    } else if (effect->table == EFFECT_TABLE_MEMBER) {
        for (size_t i = 0; i < effect->key.size_bytes; i++)
            node_id = node_id << 8 | effect->key.data[i];
        stats_member(sim, node, node_id);
        notice_death(sim, node, node_id);
        check_rollout_member(sim, node, node_id);
    }
}

const struct services *node_services(struct sim_node *node)
{
    if (node->core != NULL && node->services_changed)
        node->services = core_services(node->core);
    node->services_changed = false;
    return node->services;
}

static void refresh_services(struct sim_node *node)
{
    (void)node_services(node);
    sim_api_services_changed(node);
}

static void update_services(struct sim *sim, struct sim_node *node)
{
    const struct sim_event later = {.kind = SIM_SERVICES,
                                    .to = node->index,
                                    .from = node->index,
                                    .incarnation = node->incarnation,
                                    .at_ms = sim->now_ms + SERVICES_BATCH_MS};
    node->services_changed = true;
    if (sim->options.nodes < SERVICES_BATCH_NODES_MIN)
        refresh_services(node);
    else
        sim_schedule(sim, &later);
}

static void apply_effect(struct sim *sim, struct sim_node *node, const struct effect *effect,
                         struct buf *batch, uint64_t *sequence)
{
    switch (effect->kind) {
    case EFFECT_DATAGRAM:
        sim_send_datagram(sim, node->index, effect);
        return;
    case EFFECT_STREAM:
        if (!copies_receive(sim, node->index, effect))
            sim_send_stream(sim, node->index, effect);
        return;
    case EFFECT_WATCH:
        sim_watch(sim, node, effect);
        return;
    case EFFECT_PERSIST:
        admission_sim_assigned(sim, node, effect);
        backoff_note_write(sim, node, effect);
        sim_disk_collect(batch, effect);
        *sequence = node->requested_sequence = effect->sequence;
        return;
    case EFFECT_POD_FETCH:
        sim_pods_fetch(sim, node, effect);
        return;
    case EFFECT_POD_START:
        sim_pods_start(sim, node, effect);
        return;
    case EFFECT_POD_STOP:
        sim_pods_stop(sim, node, effect);
        return;
    case EFFECT_POD_UNTIL:
        sim_pods_limit(sim, node, effect, node_virtual_ms(node, effect->until_boot_ms));
        return;
    case EFFECT_REPLY:
        request_check_reply(sim, node, effect->request);
        if (!moves_reply(sim, effect) && !leases_reply(sim, effect) && !counter_reply(sim, effect))
            users_reply(sim, node, effect);
        return;
    case EFFECT_NOTIFY:
        notice(sim, node, effect);
        return;
    case EFFECT_FATAL:
        sim_break(sim, "node %u reports a fatal error: %s", node->index,
                  (const char *)effect->text.data);
        return;
    case EFFECT_SERVICES:
        update_services(sim, node);
        return;
    case EFFECT_ADMIT:
        admission_sim_request(sim, node, effect);
        return;
    case EFFECT_OBJECT_EVENT:
        sim_trace(sim, "m%u records %s for %s: %s", node->index, (const char *)effect->payload.data,
                  (const char *)effect->key.data, (const char *)effect->text.data);
        replica_disks_check_event(sim, node, effect);
        return;
    case EFFECT_FEATURE: /* No MLflow server is simulated. */
        if (effect->feature == &alerts_core)
            alerts_execute(sim, node, effect);
        else if (effect->feature == &certificates_core)
            certificates_execute(sim, node, effect);
        return;
    case EFFECT_REPLICA_TASK:
        replica_disks_start_task(sim, node, effect->replica_task);
        return;
    case EFFECT_POD_RESIZE: /* No simulated user resizes a pod. */
    case EFFECT_KEYS:       /* The simulated network reads the keys from the core. */
        return;
    case EFFECT_TRACE:
        sim_trace(sim, "m%u %s", node->index, (const char *)effect->text.data);
        contents_check_log(sim, (const char *)effect->text.data);
        return;
    }
    UNREACHABLE();
}

static void plan_wake(struct sim *sim, struct sim_node *node)
{
    boot_ms_t deadline_ms = core_deadline(node->core);
    if (deadline_ms == BOOT_MS_NEVER)
        return;
    deadline_ms = node_virtual_ms(node, deadline_ms);
    if (deadline_ms < sim->now_ms)
        deadline_ms = sim->now_ms;
    if (deadline_ms == node->wake_at_ms)
        return;
    node->wake_at_ms = deadline_ms;
    struct sim_event event = {.kind = SIM_WAKE,
                              .to = node->index,
                              .from = node->index,
                              .incarnation = node->incarnation,
                              .number = ++node->wake_number,
                              .at_ms = deadline_ms};
    sim_schedule(sim, &event);
}

uint64_t node_time_ms(const struct sim *sim, const struct sim_node *node)
{
    return MAX(sim->now_ms, node->cpu_busy_until_us / 1000);
}

void node_use_cpu(const struct sim *sim, struct sim_node *node, uint32_t divisor)
{
    if (node_time_ms(sim, node) < node->slow_cpu_until_ms)
        node->cpu_busy_until_us =
            MAX(node->cpu_busy_until_us, sim->now_ms * 1000) + node->slow_step_us / divisor;
}

struct instant node_now(const struct sim *sim, const struct sim_node *node)
{
    uint64_t boot_ms = drifted_ms(node, node_time_ms(sim, node));
    return (struct instant){.boot_ms = boot_ms,
                            .wall_ms = SIM_EPOCH_WALL_MS + boot_ms + (uint64_t)node->clock_skew_ms};
}

/* Returns the key of an object that the node has written in the last step, or NULL. */
static const char *written_key(const struct sim *sim, const struct sim_node *node)
{
    for (size_t i = 0; i < sim->effects.count; i++) {
        const struct effect *effect = &sim->effects.items[i];
        if (effect->kind != EFFECT_NOTIFY || effect->table != EFFECT_TABLE_OBJECT)
            continue;
        const struct store_object *object = core_get(node->core, (const char *)effect->key.data);
        if (object != NULL && object->version.node == node->node_id)
            return object->key;
    }
    return NULL;
}

/* A controller that writes in a loop almost stops virtual time, so the run would seem to hang. */
static void check_livelock(struct sim *sim, struct sim_node *node)
{
    const char *key = written_key(sim, node);
    if (node->writes_window != sim->now_ms / WINDOW_MS)
        node->writes_count = 0;
    node->writes_window = sim->now_ms / WINDOW_MS;
    if (key != NULL && ++node->writes_count > WINDOW_WRITES_MAX)
        sim_break(sim, "livelock: m%u writes in over %d steps within %d s, most recently %s",
                  node->index, WINDOW_WRITES_MAX, WINDOW_MS / 1000, key);
}

void node_step(struct sim *sim, struct sim_node *node, const struct event *event)
{
    struct buf batch = BUF_INIT;
    uint64_t sequence = 0;
    ASSERT(node->core != NULL);
    sim->result->steps++;
    effects_clear(&sim->effects);
    const struct instant now = node_now(sim, node);
    struct event input = *event;
    input.has_backlog = !input.pauses_control && inbox_takes_precedence(node->inbox, now.boot_ms);
    core_step(node->core, now, &input, &sim->effects);
    if (event->kind != EVENT_REQUEST)
        check_livelock(sim, node);
    node_use_cpu(sim, node, 1);
    sim->hash = hash64_pair(sim->hash, sim->now_ms ^ (uint64_t)node->index << 40);
    sim->hash = effects_hash(&sim->effects, sim->hash);
    for (size_t i = 0; i < sim->effects.count; i++) {
        apply_effect(sim, node, &sim->effects.items[i], &batch, &sequence);
        queue_check_effect(sim, node, &sim->effects.items[i]);
        sim_api_effect(node, &sim->effects.items[i]);
    }
    sim_disk_commit(sim, node, &batch, sequence);
    buf_fini(&batch);
    plan_wake(sim, node);
    finished_rollouts_sample(sim, node);
    if (!core_has_synchronized(node->core) && core_is_voter(node->core) &&
        !(node->was_damaged && core_awaits_lost_objects(node->core)))
        sim_break(sim, "invariant 289: m%u votes before it has the state", node->index);
    /* Validate the core periodically. Doing so on every event would be too slow. */
    /* With `cron_runs`, workloads/cron_soak.c validates instead. */
    if (sim->options.cron_runs == 0 &&
        sim->result->steps % (sim->options.nodes <= SIM_SMALL_NODES ? 997 : 99991) == 0)
        core_validate(node->core);
    sim_api_stepped(node);
}

static bool is_lost_pod(struct sim *sim, struct sim_node *node, const uint8_t uid[static 16])
{
    const struct sim_pod *pod = sim_pods_find(node, uid);
    return (pod == NULL || pod->late) &&
           sim_disk_has(sim, node, EFFECT_TABLE_ASSIGNMENT, (struct bytes){uid, 16});
}

void node_boot(struct sim *sim, struct sim_node *node)
{
    char name[16];
    if (node->core != NULL || !node->powered)
        return;
    struct core_config *config = MEM_NEW(struct core_config);
    disturbances_note_start(sim, node);
    backoff_note_start(sim, node, is_lost_pod);
    node->incarnation++;
    node->generation++;
    node->wake_at_ms = BOOT_MS_NEVER;
    node_configure(sim, node, name, config);
    absences_configure(sim, node, config);
    turnover_configure(sim, node, name, config);
    soak_configure(sim, config);
    edits_configure(sim, node, &config->self);
    queue_configure(sim, node, &config->self);
    models_configure(sim, node, &config->self);
    if (sim->options.cards && node->index < 2) {
        const struct wire_resources *devices = &sim->gpus[node->index];
        config->self.capacity.devices = devices->devices;
        config->self.capacity.devices_count = devices->devices_count;
        config->self.capacity.gpus = devices->gpus;
        config->self.capacity.gpus_count = devices->gpus_count;
    }
    node->core = core_new(config, node_now(sim, node));
    node->inbox = inbox_new();
    node->is_inbox_due = false;
    mem_free(config);
    sim_trace(sim, "m%u starts its agent, generation %u", node->index, (unsigned)node->generation);
    sim_disk_restore(sim, node);
    node_step(sim, node, &(struct event){.kind = EVENT_START});
    sim_api_start(sim, node);
    watchers_node_started(sim, node);
    sim_pods_adopt(sim, node);
    node_step(sim, node, &(struct event){.kind = EVENT_ADOPTION_DONE});
}

static bool is_about_pod(enum sim_event_kind kind)
{
    return kind == SIM_POD_FETCHED || kind == SIM_POD_READY || kind == SIM_POD_ENDED ||
           kind == SIM_POD_GONE;
}

void node_kill_agent(struct sim *sim, struct sim_node *node)
{
    if (node->core == NULL)
        return;
    sim_trace(sim, "m%u: the agent is killed", node->index);
    phases_agent_killed(sim, node);
    sim_api_stop(sim, node);
    core_free(node->core);
    node->core = NULL;
    inbox_free(node->inbox);
    node->inbox = NULL;
    node->services = NULL;
    node->stalled = false;
    sim_disk_die(sim, node);
    node->incarnation++;
    node->watched = SIM_NO_NODE;
    if (node->powered)
        sim_close_watches(sim, node);
    memset(node->is_shown, 0, sizeof(node->is_shown));
    for (size_t i = 0; i < node->parked_count; i++) {
        /* Still deliver pod events, because pods outlive the agent. */
        if (is_about_pod(node->parked[i].kind))
            sim_pods_deliver(sim, node, &node->parked[i]);
        sim_release(node->parked[i].payload);
    }
    node->parked_count = 0;
}

void node_power_off(struct sim *sim, struct sim_node *node)
{
    leases_power_off(sim, node);
    sim_trace(sim, "m%u loses power", node->index);
    node->powered = false;
    node_kill_agent(sim, node);
    sim_pods_lose(node);
}

/* Queues the event if the agent is paused, is busy or has a backlog. Takes ownership of the payload
 * if it returns true. */
static bool park(struct sim *sim, struct sim_node *node, const struct sim_event *event)
{
    const uint64_t idle_ms = node_time_ms(sim, node);
    if (node->core == NULL || (!node->stalled && idle_ms == sim->now_ms && node->parked_count == 0))
        return false;
    if (!node->stalled && node->parked_count == 0)
        sim_schedule(sim, &(struct sim_event){.kind = SIM_CPU_IDLE,
                                              .to = node->index,
                                              .from = node->index,
                                              .at_ms = idle_ms});
    MEM_GROW(node->parked, node->parked_count, node->parked_capacity);
    node->parked[node->parked_count++] = *event;
    return true;
}

static void run_timer(struct sim *sim, struct sim_node *node)
{
    node->wake_at_ms = BOOT_MS_NEVER;
    node_step(sim, node, &(struct event){.kind = EVENT_TIMER});
}

/* The inbox gets its turn after the events that have arrived by then, as in the agent's loop. */
static void plan_inbox(struct sim *sim, struct sim_node *node)
{
    node->is_inbox_due = true;
    sim_schedule(sim, &(struct sim_event){.kind = SIM_INBOX,
                                          .to = node->index,
                                          .from = node->index,
                                          .incarnation = node->incarnation,
                                          .at_ms = node_time_ms(sim, node)});
}

static void run_inbox(struct sim *sim, struct sim_node *node)
{
    struct event event;
    node->is_inbox_due = false;
    while (inbox_take(node->inbox, node_now(sim, node).boot_ms, &event))
        node_step(sim, node, &event);
    if (!inbox_is_empty(node->inbox))
        plan_inbox(sim, node);
}

static void receive_datagram(struct sim *sim, struct sim_node *node, const struct event *event)
{
    if (!inbox_defer(node->inbox, node_now(sim, node).boot_ms, event))
        node_step(sim, node, event);
    if (node->is_inbox_due)
        return;
    if (node_time_ms(sim, node) > sim->now_ms)
        plan_inbox(sim, node);
    else
        run_inbox(sim, node);
}

static void deliver_now(struct sim *sim, struct sim_node *node, const struct sim_event *event)
{
    struct event out = {
        .address = event->address, .key_id = event->key_id, .payload = event->payload};
    out.node = sim->nodes[event->from].node_id;
    switch (event->kind) {
    case SIM_DATAGRAM:
        out.kind = EVENT_DATAGRAM;
        receive_datagram(sim, node, &out);
        return;
    case SIM_INBOX:
        if (node->wake_at_ms <= sim->now_ms) /* Each iteration begins with the timers. */
            run_timer(sim, node);
        run_inbox(sim, node);
        return;
    case SIM_STREAM:
        out.kind = EVENT_STREAM;
        if (!inbox_takes_stream(&out))
            break;
        receive_datagram(sim, node, &out);
        return;
    case SIM_STREAM_FAILED:
        out.kind = EVENT_STREAM_FAILED;
        out.node = event->number;
        break;
    case SIM_WATCH_LOST:
        out.kind = EVENT_WATCH_LOST;
        out.node = event->number;
        break;
    case SIM_REJECTED:
        out.kind = EVENT_UNREACHABLE;
        out.refused = true;
        break;
    case SIM_SERVICES:
        refresh_services(node);
        return;
    case SIM_API_TICK:
        sim_api_tick(node, event);
        return;
    case SIM_CONNECTION:
        sim_connection_deliver(sim, event);
        return;
    case SIM_ADMITTED:
        admission_sim_deliver(sim, node, event);
        return;
    case SIM_PERSISTED:
        out = (struct event){.kind = EVENT_PERSISTED, .sequence = event->number};
        break;
    default:
        if (event->number == node->wake_number)
            run_timer(sim, node);
        return;
    }
    node_step(sim, node, &out);
}

static void deliver_to_agent(struct sim *sim, struct sim_node *node, const struct sim_event *event)
{
    if (park(sim, node, event))
        return;
    if (is_about_pod(event->kind))
        sim_pods_deliver(sim, node, event);
    else
        deliver_now(sim, node, event);
    sim_release(event->payload);
}

/* Delivers the queued events in order. Those that find the agent busy again are queued again. */
static void deliver_parked(struct sim *sim, struct sim_node *node)
{
    struct sim_event *parked = node->parked;
    size_t parked_count = node->parked_count;
    node->parked = NULL;
    node->parked_count = node->parked_capacity = 0;
    for (size_t i = 0; i < parked_count; i++)
        deliver_to_agent(sim, node, &parked[i]);
    mem_free(parked);
}

static void resume(struct sim *sim, struct sim_node *node)
{
    node->stalled = false;
    sim_trace(sim, "m%u resumes", node->index);
    node->wake_at_ms = BOOT_MS_NEVER;
    if (node->resumes_with_input)
        deliver_parked(sim, node);
    node->resumes_with_input = false;
    node_step(sim, node, &(struct event){.kind = EVENT_TIMER});
    deliver_parked(sim, node);
}

void node_deliver(struct sim *sim, struct sim_node *node, const struct sim_event *event)
{
    if (event->kind == SIM_POD_UNTIL) {
        sim_pods_expire(sim, node, event);
    } else if (event->kind == SIM_BOOT) {
        if (event->incarnation != node->incarnation)
            return; /* The node has started in the meantime. */
        node->powered = true;
        node_boot(sim, node);
    } else if (event->kind == SIM_RESUME) {
        if (node->stalled && node->core != NULL)
            resume(sim, node);
    } else if (event->kind == SIM_CPU_IDLE) {
        if (!node->stalled)
            deliver_parked(sim, node);
    } else if (is_about_pod(event->kind) ||
               (node->core != NULL && event->incarnation == node->incarnation)) {
        if (event->kind == SIM_PERSISTED) { /* The disk does not wait for the agent. */
            sim_disk_apply(sim, node, event->payload);
            node->persisted_sequence = event->number;
        }
        deliver_to_agent(sim, node, event);
        return;
    }
    sim_release(event->payload);
}

void node_init(struct sim *sim, uint32_t index)
{
    struct sim_node *node = &sim->nodes[index];
    node->index = index;
    node->node_id = hash64(&index, sizeof(index), 77) | 1;
    node->generation = 1000;
    node->powered = true;
    node->watched = SIM_NO_NODE;
    node->clock_skew_ms = (int64_t)prng_below(&sim->prng, 100);
    RB_INIT(&node->disk);
    RB_INIT(&node->pods);
    RB_INIT(&node->finished);
    RB_INIT(&node->deleted);
}

void node_fini(struct sim *sim, struct sim_node *node)
{
    sim_api_stop(sim, node);
    core_free(node->core);
    inbox_free(node->inbox);
    sim_pods_lose(node);
    node_lose_disk(sim, node);
    for (size_t i = 0; i < node->parked_count; i++)
        sim_release(node->parked[i].payload);
    mem_free(node->parked);
}
