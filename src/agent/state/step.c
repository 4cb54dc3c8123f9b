/* The only place where the agent steps the core. A step is never nested: an event that arises while
 * effects are executed is deferred, and follows when the step has ended. */
#include "src/agent/state/step.h"

#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api/api.h"
#include "base/array.h"
#include "base/assert.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/kind.h"
#include "shoal/identity.h"
#include "shoal/inbox.h"
#include "shoal/quarantine.h"
#include "src/agent/agent_internal.h"
#include "src/agent/keys/keys.h"
#include "src/agent/state/persistence.h"
#include "src/agent/state/problems.h"
#include "src/agent/state/submit.h"
#include "transport/net.h"

/* The heap is trimmed only after this much traffic and time. A trim takes milliseconds, and bulk
 * transfers should keep their buffers. */
#define HEAP_TRIM_BYTES ((size_t)1 << 20)
#define HEAP_TRIM_MS    10000
/* A trim costs little next to this much traffic, which can leave as much memory free. */
#define HEAP_BULK_BYTES   ((size_t)16 << 20)
#define HEAP_BULK_TRIM_MS 1000
/* The API frees its change log and its schemas some time after the traffic has ended. */
#define HEAP_IDLE_TRIM_MS 60000

struct stepper {
    struct effects effects;
    STAILQ_HEAD(, queued_effect) queue;
    uv_timer_t timer;
    struct inbox *inbox;
    uv_idle_t inbox_turn;
    struct deferred *deferred;
    size_t deferred_count, deferred_capacity;
    /* When the controllers were postponed, or 0 if they are not. */
    boot_ms_t control_paused_boot_ms;
    /* Bytes of events and responses processed since the heap was last trimmed. */
    size_t passed_bytes;
    boot_ms_t heap_trimmed_boot_ms;
    int64_t timer_base_ms; /* The time minus the clock of the loop's timers; 0 at first. */
    struct identity_check *identity_check;
    uint64_t identity_caller;
};

void stepper_restrict_sends(struct agent *agent, struct identity_check *check, uint64_t caller)
{
    agent->stepper->identity_check = check;
    agent->stepper->identity_caller = caller;
}

struct deferred *agent_defer(struct agent *agent, enum event_kind kind)
{
    MEM_GROW(agent->stepper->deferred, agent->stepper->deferred_count,
             agent->stepper->deferred_capacity);
    struct deferred *deferred = &agent->stepper->deferred[agent->stepper->deferred_count++];
    *deferred = (struct deferred){.kind = kind};
    return deferred;
}

/* ---- Effects */

static void send_datagram(struct agent *agent, const struct effect *effect)
{
    if (net_send_datagram(agent->net, effect->node, &effect->address, effect->payload) != 0)
        agent_defer(agent, EVENT_UNREACHABLE)->address = effect->address;
}

static void send_stream(struct agent *agent, const struct effect *effect)
{
    struct error error = ERROR_INIT;
    if (net_send_stream_message_under(agent->net, effect->node, &effect->address, effect->key_id,
                                      effect->payload, &error) == 0)
        return;
    struct deferred *deferred = agent_defer(agent, EVENT_STREAM_FAILED);
    deferred->node = effect->node;
    deferred->address = effect->address;
}

/* Copies an effect that a subsystem executes. */
static void enqueue(struct agent *agent, const struct effect *effect)
{
    const size_t size_bytes = effect->key.size_bytes + effect->payload.size_bytes +
                              effect->body.size_bytes + effect->text.size_bytes;
    struct queued_effect *queued = mem_alloc(1, sizeof(*queued) + size_bytes + 4);
    struct bytes *const fields[] = {&queued->effect.key, &queued->effect.payload,
                                    &queued->effect.body, &queued->effect.text};
    uint8_t *data = queued->data;
    queued->effect = *effect;
    for (size_t i = 0; i < ARRAY_LENGTH(fields); i++) {
        if (fields[i]->size_bytes > 0)
            memcpy(data, fields[i]->data, fields[i]->size_bytes);
        fields[i]->data = data;
        data += fields[i]->size_bytes;
        *data++ = '\0';
    }
    if (effect->kind == EFFECT_REPLICA_TASK) {
        queued->replica_task = *effect->replica_task;
        queued->replica_task.claim_key = (const char *)queued->effect.key.data;
        queued->replica_task.volume = (const char *)queued->effect.text.data;
        queued->effect.replica_task = &queued->replica_task;
    }
    STAILQ_INSERT_TAIL(&agent->stepper->queue, queued, link);
}

struct queued_effect *stepper_take_effect(struct agent *agent)
{
    struct queued_effect *queued = STAILQ_FIRST(&agent->stepper->queue);
    if (queued != NULL)
        STAILQ_REMOVE_HEAD(&agent->stepper->queue, link);
    return queued;
}

/* The API must see each change before the next step, or watches would miss versions. */
static void notify(struct agent *agent, const struct effect *effect)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX] = "";
    if (effect->table == EFFECT_TABLE_OBJECT)
        TEXT_FORMAT(key, "%.*s", BYTES_ARGS(effect->key));
    core_enter(agent->core, key);
    uint64_t node = core_ban_node(key);
    if (node != 0 && core_is_banned(agent->core, node))
        net_forget_peer(agent->net, node);
    /* The subsystems do not follow assignments, which are the other changes with a payload. */
    if (effect->table == EFFECT_TABLE_OBJECT || effect->payload.size_bytes == 0)
        enqueue(agent, &(struct effect){
                           .kind = EFFECT_NOTIFY, .table = effect->table, .key = effect->key});
    if (agent->api != NULL)
        api_changed(agent->api, effect);
    core_leave(agent->core);
}

static void watch(struct agent *agent, const struct effect *effect)
{
    struct error error = ERROR_INIT;
    if (net_watch(agent->net, effect->node, &effect->address, &error) != 0)
        agent_defer(agent, EVENT_WATCH_LOST)->node = effect->node;
}

static void execute_effect(struct agent *agent, const struct effect *effect)
{
    bool sends = effect->kind == EFFECT_DATAGRAM || effect->kind == EFFECT_STREAM ||
                 effect->kind == EFFECT_WATCH;
    if (sends && agent->stepper->identity_check != NULL &&
        (agent->stepper->identity_caller == 0 || effect->node != agent->stepper->identity_caller)) {
        identity_check_add_peer(agent->stepper->identity_check, &effect->address);
        return;
    }
    switch (effect->kind) {
    case EFFECT_DATAGRAM:
        send_datagram(agent, effect);
        return;
    case EFFECT_STREAM:
        send_stream(agent, effect);
        return;
    case EFFECT_WATCH:
        watch(agent, effect);
        return;
    case EFFECT_PERSIST:
        state_persist(agent, effect);
        return;
    case EFFECT_REPLY:
        host_reply(agent, effect);
        return;
    case EFFECT_KEYS:
        keys_changed(agent, effect);
        enqueue(agent, &(struct effect){.kind = EFFECT_KEYS});
        return;
    case EFFECT_POD_FETCH:
    case EFFECT_POD_START:
    case EFFECT_POD_STOP:
    case EFFECT_POD_UNTIL:
    case EFFECT_POD_RESIZE:
    case EFFECT_SERVICES:
    case EFFECT_REPLICA_TASK:
    case EFFECT_FEATURE:
        enqueue(agent, effect);
        return;
    case EFFECT_NOTIFY:
        notify(agent, effect);
        return;
    case EFFECT_ADMIT:
        if (agent->api != NULL)
            api_admit(agent->api, effect);
        return;
    case EFFECT_OBJECT_EVENT:
        if (agent->api != NULL)
            api_record_event(agent->api, effect);
        return;
    case EFFECT_FATAL:
        error_set(&agent->fatal, ERROR_CONFLICT, "%s", (const char *)effect->text.data);
        agent->displaced = core_is_displaced(agent->core);
        agent_stop(agent);
        return;
    case EFFECT_TRACE:
        if (!effect->fine)
            agent_log_at(effect->is_warning ? AGENT_WARNING : AGENT_INFO, "%s",
                         (const char *)effect->text.data);
        if (agent->api != NULL)
            api_traced(agent->api, &(struct api_event){effect->node, effect->direction,
                                                       effect->key.size_bytes > 0
                                                           ? (const char *)effect->key.data
                                                           : "",
                                                       (const char *)effect->text.data});
        return;
    }
    UNREACHABLE();
}

/* ---- Stepping the core, which happens nowhere else */

/* Returns free heap pages to the kernel after heavy traffic. Otherwise the C library keeps them,
 * which wastes several MiB after 100,000 assignments. */
static void trim_heap(struct agent *agent)
{
    boot_ms_t now_boot_ms = agent_now().boot_ms;
    const size_t passed_bytes = agent->stepper->passed_bytes;
    const uint64_t pause_ms = passed_bytes >= HEAP_BULK_BYTES   ? HEAP_BULK_TRIM_MS
                              : passed_bytes >= HEAP_TRIM_BYTES ? HEAP_TRIM_MS
                                                                : HEAP_IDLE_TRIM_MS;
    if (now_boot_ms < agent->stepper->heap_trimmed_boot_ms + pause_ms ||
        iterations_is_busy(&agent->iterations))
        return;
    agent->stepper->passed_bytes = 0;
    agent->stepper->heap_trimmed_boot_ms = now_boot_ms;
    malloc_trim(0);
}

/* How long busy loop iterations can postpone the controllers. */
#define CONTROL_PAUSE_MS_MAX 2000

static void on_core_timer(uv_timer_t *timer)
{
    struct agent *agent = timer->data;
    agent_step(agent, &(struct event){.kind = EVENT_TIMER});
    /* Delay the timer by 1 ms, or libuv would rerun it before polling and starve the sockets. */
    if (uv_is_active((uv_handle_t *)timer) && uv_timer_get_due_in(timer) == 0)
        uv_timer_start(timer, on_core_timer, 1, 0);
    trim_heap(agent);
}

/* Postpones the controllers for a limited time if the loop iteration is taking long. An iteration
 * can call `core_step` many times, and each call would run them. */
static void pace_control(struct agent *agent, boot_ms_t now_boot_ms)
{
    const bool is_busy = iterations_is_busy(&agent->iterations);
    if (is_busy && agent->stepper->control_paused_boot_ms == 0)
        agent->stepper->control_paused_boot_ms = now_boot_ms;
    else if (!is_busy ||
             now_boot_ms > agent->stepper->control_paused_boot_ms + CONTROL_PAUSE_MS_MAX)
        agent->stepper->control_paused_boot_ms = 0;
}

static void arm(struct agent *agent)
{
    boot_ms_t deadline_boot_ms = core_deadline(agent->core);
    boot_ms_t now_boot_ms = agent_now().boot_ms;
    if (agent->stepper->control_paused_boot_ms != 0)
        deadline_boot_ms = now_boot_ms;
    if (deadline_boot_ms == BOOT_MS_NEVER) {
        uv_timer_stop(&agent->stepper->timer);
        return;
    }
    uv_update_time(agent->loop);
    uv_timer_start(&agent->stepper->timer, on_core_timer,
                   deadline_boot_ms > now_boot_ms ? deadline_boot_ms - now_boot_ms : 0, 0);
}

/* Returns true if the core has this problem, or will have it after the deferred events. */
static bool is_reported(const struct agent *agent, const struct core_problem *problem)
{
    struct core_problem last = core_problem(agent->core, problem->reason);
    for (size_t i = 0; i < agent->stepper->deferred_count; i++) {
        const struct deferred *deferred = &agent->stepper->deferred[i];
        if (deferred->kind == EVENT_PROBLEM && string_equal(deferred->problem.reason, last.reason))
            last = deferred->problem;
    }
    return core_problem_equal(&last, problem);
}

void agent_problem(struct agent *agent, const char *reason, enum problem_level level,
                   const char *message)
{
    agent_problem_about(agent, reason, level, "", message);
}

void agent_problem_about(struct agent *agent, const char *reason, enum problem_level level,
                         const char *subjects, const char *message)
{
    struct core_problem problem = core_problem_of(reason, level, message);
    TEXT_COPY(problem.subjects, subjects);
    if (is_reported(agent, &problem))
        return;
    agent_defer(agent, EVENT_PROBLEM)->problem = problem;
    if (message == NULL || message[0] == '\0')
        agent_log("%s: resolved", reason);
    else
        agent_log_at(level == PROBLEM_ERROR ? AGENT_ERROR : AGENT_WARNING, "%s: %s", reason,
                     message);
}

void agent_failure(struct agent *agent, const char *reason, const char *what,
                   const struct error *error)
{
    buf_auto_t message = BUF_INIT;
    if (error->code != ERROR_NONE)
        buf_printf(&message, "%s: %s", what, error->message);
    agent_problem(agent, reason, PROBLEM_ERROR, buf_text(&message));
}

/* The timers that renew credentials notice neither a clock step nor a suspended host. */
static void detect_time_jump(struct agent *agent, int64_t wall_ms)
{
    const int64_t jump_min_ms = 5000, before_ms = agent->stepper->timer_base_ms;
    agent->stepper->timer_base_ms = wall_ms - (int64_t)(uv_hrtime() / 1000000);
    if (before_ms != 0 && llabs(agent->stepper->timer_base_ms - before_ms) >= jump_min_ms)
        agent_due(agent, WORK_CREDENTIALS);
}

static void step_once(struct agent *agent, const struct event *event)
{
    struct effects effects;
    struct core_clocks clocks;
    const struct instant now = system_now();
    pace_control(agent, now.boot_ms);
    struct event input = *event;
    input.pauses_control = event->pauses_control || agent->stepper->control_paused_boot_ms != 0;
    input.has_backlog =
        !input.pauses_control && inbox_takes_precedence(agent->stepper->inbox, now.boot_ms);
    input.traces_messages = agent->api != NULL && api_is_tracing(agent->api);
    core_step(agent->core, now, &input, &agent->stepper->effects);
    core_clocks(agent->core, &clocks);
    agent_set_clock_base(clocks.is_checked ? clocks.base_ms : 0);
    detect_time_jump(agent, clocks.base_ms + (int64_t)now.boot_ms);
    /* Executing an effect never calls `core_step`, so the list cannot change during this loop. */
    effects = agent->stepper->effects;
    for (size_t i = 0; i < effects.count; i++)
        execute_effect(agent, &effects.items[i]);
    effects_clear(&agent->stepper->effects);
}

static void step_deferred(struct agent *agent, const struct deferred *deferred)
{
    struct event event = {
        .kind = deferred->kind,
        .node = deferred->node,
        .address = deferred->address,
        .problem = &deferred->problem,
        .pod = deferred->pod,
    };
    event.pod.reason = deferred->reason;
    event.pod.message = deferred->message;
    step_once(agent, &event);
}

void agent_step(struct agent *agent, const struct event *event)
{
    ASSERT(!agent->stepping);
    if (agent->shut_down)
        return;
    agent->stepping = true;
    agent->stepper->passed_bytes += event->payload.size_bytes + event->request.body.size_bytes;
    step_once(agent, event);
    for (size_t i = 0; i < agent->stepper->deferred_count; i++) {
        /* Copy the event, because handling it may reallocate the array. */
        struct deferred deferred = agent->stepper->deferred[i];
        step_deferred(agent, &deferred);
    }
    agent->stepper->deferred_count = 0;
    agent->stepping = false;
    state_commit(agent);
    arm(agent);
    if (agent->api != NULL)
        api_stepped(agent->api);
    host_deliver(agent);
    agent_due(agent, WORK_API_DEADLINE);
}

static void on_inbox_turn(uv_idle_t *idle)
{
    struct agent *agent = idle->data;
    struct event event;
    while (inbox_take(agent->stepper->inbox, system_now().boot_ms, &event))
        agent_step(agent, &event);
    if (inbox_is_empty(agent->stepper->inbox))
        uv_idle_stop(idle);
}

void agent_receive(struct agent *agent, const struct event *event)
{
    if (!inbox_defer(agent->stepper->inbox, system_now().boot_ms, event))
        agent_step(agent, event);
    uv_idle_start(&agent->stepper->inbox_turn, on_inbox_turn);
}

uint64_t stepper_dropped_count(const struct agent *agent)
{
    return inbox_dropped_count(agent->stepper->inbox);
}

bool agent_flush(struct agent *agent)
{
    if (agent->stepper->deferred_count == 0)
        return false;
    agent_step(agent, &(struct event){.kind = EVENT_TIMER});
    return true;
}

void agent_count_traffic(struct agent *agent, size_t size_bytes)
{
    agent->stepper->passed_bytes += size_bytes;
}

void stepper_init(struct agent *agent)
{
    agent->stepper = MEM_NEW(struct stepper);
    effects_init(&agent->stepper->effects);
    STAILQ_INIT(&agent->stepper->queue);
    agent_timer_init(agent, &agent->stepper->timer);
    agent->stepper->inbox = inbox_new();
    ASSERT(uv_idle_init(agent->loop, &agent->stepper->inbox_turn) == 0);
    agent->stepper->inbox_turn.data = agent;
}

void stepper_free(struct agent *agent)
{
    struct queued_effect *queued = NULL;
    while ((queued = stepper_take_effect(agent)) != NULL)
        mem_free(queued);
    effects_fini(&agent->stepper->effects);
    inbox_free(agent->stepper->inbox);
    mem_free(agent->stepper->deferred);
    mem_free(agent->stepper);
}
