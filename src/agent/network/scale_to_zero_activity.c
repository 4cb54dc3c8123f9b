/* Holds the connections to Services without pods, and searches for open connections to those with
 * pods. The core uses the first to wake a workload, and the second to keep it running. */
#include "src/agent/network/scale_to_zero_activity.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/bisect.h"
#include "base/compare.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "base/text.h"
#include "model/decode/service_range.h"
#include "model/pod/turns.h"
#include "pool/pool.h"
#include "shoal/autoscaling.h"
#include "src/agent/agent_internal.h"
#include "src/agent/network/held_connections.h"
#include "src/agent/network/network_internal.h"
#include "src/agent/state/step.h"

/* The pause between searches for open connections. A connection that opens less than this before a
 * decision to scale to zero does not prevent it. */
#define SAMPLE_MS 2000
/* Between early reports while connections wait (proto/placement.md 8.1). */
#define WAKE_REPEAT_MS 1000
/* Limits the work of one event loop iteration. */
#define PACKETS_PER_POLL_MAX 16
/* Further ports neither wake a workload nor report that it is idle. */
#define NAMESPACE_PORTS_MAX 256
#define ON_DEMAND_PORTS_MAX 4096

/* One TCP port of a Service. */
struct on_demand_port {
    size_t port_index;
    char *namespace_name, *name, *target_key;
    uint8_t service_uid[16], counted_uid[16];
    bool wakes;         /* Otherwise its connections only wait, and `counted_uid` is zero. */
    bool is_stale;      /* A refresh has not found it again. */
    bool is_active;     /* It has had a connection since the last periodic report. */
    bool was_reported;  /* The latest report said that it was active. */
    bool refuses;       /* Its model is backing off, so connections do not wait. */
    bool needs_install; /* That or `held.awaits_listener` has changed since the last install. */
    uint64_t woken_ms, checked_ms;
    struct held_connections held;
};

struct on_demand {
    struct agent *agent;
    void (*on_change)(struct agent *agent);
    struct on_demand_port *ports;
    size_t count, capacity;
    json_t *changed; /* The namespaces to read again, as keys; NULL for all. */
    /* During a refresh: */
    json_t *affected; /* The namespaces that have gained or lost a port, as keys. */
    const char *visited_namespace;
    size_t visited_count;     /* The ports of that namespace, including repeated ones. */
    struct hold_queue *queue; /* Opened for the first Service. */
    struct error queue_error;
    uv_poll_t poll;
    uv_timer_t tick_timer, sample_timer;
    bool is_sampling, is_closed;
    /* For the worker: the sorted `watch_key`s of `ports`. */
    uint64_t *watched;
    size_t watched_count;
    struct number_range range;
    /* The result of the worker: */
    struct active_destination *active;
    size_t active_count;
    bool has_failed;
};

/* Returns false while the core's table has too many changes for one event loop iteration. */
static bool has_current_services(const struct on_demand *state)
{
    return core_refresh_services(state->agent->core, SERVICES_STEPS_PER_ITERATION);
}

/* Its `service` is NULL if the port was removed since the last refresh. */
static struct held_context context_of(const struct on_demand *state,
                                      const struct on_demand_port *entry)
{
    const struct services *services = core_services(state->agent->core);
    const struct service *service = services_find(services, entry->namespace_name, entry->name);
    if (service != NULL && entry->port_index >= service->spec->ports_count)
        service = NULL;
    return (struct held_context){state->agent, state->queue,      services,
                                 service,      entry->port_index, entry->target_key};
}

static void report_at_once(struct on_demand *state, struct on_demand_port *entry)
{
    struct wire_request_rate rate = {.concurrent_milli = 1, .is_early = true};
    const struct wire_usage usage = {.rates = &rate, .rates_count = 1};
    memcpy(rate.object_uid, entry->counted_uid, sizeof(rate.object_uid));
    entry->is_active = entry->was_reported = true;
    if (entry->wakes && !state->agent->closing && !state->agent->shut_down)
        agent_step(state->agent, &(struct event){.kind = EVENT_USAGE, .usage = &usage});
}

/* ---- Held connections */

/* An end far in the future comes from a wrong clock. */
static void follow_backoff(struct on_demand *state, struct on_demand_port *entry)
{
    wall_ms_t until_wall_ms = 0;
    const bool refuses =
        core_model_backoff(state->agent->core, entry->target_key, &until_wall_ms) != NULL &&
        until_wall_ms - agent_now().wall_ms <= 2 * MODEL_TURN_S_MAX * 1000;
    if (refuses == entry->refuses)
        return;
    entry->refuses = refuses;
    entry->needs_install = true;
    state->on_change(state->agent);
}

/* Checking the policies is expensive, so each tick does it for only one port, in turn. */
static void on_hold_tick(uv_timer_t *timer)
{
    struct on_demand *state = timer->data;
    const uint64_t now_ms = uv_now(state->agent->loop);
    struct on_demand_port *unchecked = NULL;
    bool has_held = false;
    if (!has_current_services(state))
        return;
    for (size_t i = 0; i < state->count; i++) {
        struct on_demand_port *entry = &state->ports[i];
        const struct held_context ctx = entry->held.count > 0 || entry->held.awaits_listener
                                            ? context_of(state, entry)
                                            : (struct held_context){0};
        if (ctx.service == NULL)
            continue;
        has_held = true;
        follow_backoff(state, entry);
        if (entry->refuses) { /* They come back until the frontend is no longer held. */
            held_release_all(&entry->held, state->queue);
            continue;
        }
        const bool awaited_listener = entry->held.awaits_listener;
        held_advance(&entry->held, &ctx);
        if (entry->held.awaits_listener != awaited_listener) {
            entry->needs_install = true;
            state->on_change(state->agent);
        }
        if (!held_has_allowed(&entry->held)) {
            if (entry->held.count > 0 &&
                (unchecked == NULL || entry->checked_ms < unchecked->checked_ms))
                unchecked = entry;
        } else if (now_ms >= entry->woken_ms + WAKE_REPEAT_MS) {
            entry->woken_ms = now_ms;
            report_at_once(state, entry);
        }
    }
    if (unchecked != NULL) {
        const struct held_context ctx = context_of(state, unchecked);
        unchecked->checked_ms = now_ms;
        if (ctx.service != NULL)
            held_check_oldest(&unchecked->held, &ctx);
    }
    if (!has_held)
        uv_timer_stop(timer);
}

static void hold_packet(struct on_demand *state, const struct held_packet *packet)
{
    size_t total_count = 0;
    for (size_t i = 0; i < state->count; i++)
        total_count += state->ports[i].held.count;
    for (size_t i = 0; i < state->count; i++) {
        const struct held_context ctx = context_of(state, &state->ports[i]);
        if (ctx.service != NULL &&
            held_is_for(&ctx, packet->destination_ip, packet->destination_port)) {
            held_add(&state->ports[i].held, &ctx, packet, total_count);
            return;
        }
    }
    hold_queue_drop(state->queue, packet->id);
}

static void on_queue_readable(uv_poll_t *poll, int status, int events)
{
    struct on_demand *state = poll->data;
    struct held_packet packet;
    if (!has_current_services(state))
        return;
    for (size_t i = 0; i < PACKETS_PER_POLL_MAX && hold_queue_receive(state->queue, &packet); i++)
        hold_packet(state, &packet);
    if (!uv_is_active((uv_handle_t *)&state->tick_timer))
        uv_timer_start(&state->tick_timer, on_hold_tick, 0, HELD_TICK_MS);
}

/* ---- Open connections */

/* All addresses outside the Service range have the same key. */
static uint64_t watch_key(const struct on_demand *state, uint32_t ip, uint16_t port)
{
    return (uint64_t)(model_service_range_contains(state->range, ip) ? ip : 0) << 16 | port;
}

/* Returns true if the destination is among the watched ones. The list of active destinations has a
 * limited size, so traffic to other Services is left out, or it could fill the list. */
static bool is_watched(void *context, struct active_destination to)
{
    const struct on_demand *state = context;
    const uint64_t key = watch_key(state, to.ip, to.port);
    return bsearch(&key, state->watched, state->watched_count, sizeof(key), compare_u64_items) !=
           NULL;
}

/* Lists the destinations of the ports that have endpoints. */
static void list_watched(struct on_demand *state)
{
    state->range = services_range(core_services(state->agent->core));
    state->watched = mem_realloc(state->watched, 4 * state->count + 1, sizeof(*state->watched));
    uint64_t *next = state->watched;
    for (size_t i = 0; i < state->count; i++) {
        const struct service *service = context_of(state, &state->ports[i]).service;
        const size_t index = state->ports[i].port_index;
        if (service == NULL || service->endpoints_count == 0 || !state->ports[i].wakes)
            continue;
        *next++ = watch_key(state, service->cluster_ip, service->spec->ports[index].port);
        if (service->floating_ip != 0)
            *next++ = watch_key(state, service->floating_ip, service->spec->ports[index].port);
        *next++ = watch_key(state, 0, service->node_ports[index]);
        *next++ = watch_key(state, 0, service->balancer_ports[index]);
    }
    state->watched_count = (size_t)(next - state->watched);
    qsort(state->watched, state->watched_count, sizeof(*state->watched), compare_u64_items);
}

static void find_active(void *context)
{
    struct on_demand *state = context;
    struct error ignored = ERROR_INIT;
    state->has_failed = podnet_active_destinations(is_watched, state, &state->active,
                                                   &state->active_count, &ignored) < 0;
}

static bool has_connections_on(const struct on_demand *state, const struct held_context *ctx,
                               uint16_t port)
{
    size_t at;
    BISECT(at, state->active_count, state->active[at].port < port);
    for (; at < state->active_count && state->active[at].port == port; at++)
        if (held_is_for(ctx, state->active[at].ip, port))
            return true;
    return false;
}

static bool has_connections(const struct on_demand *state, const struct on_demand_port *entry)
{
    const struct held_context ctx = context_of(state, entry);
    const struct service *service = ctx.service;
    if (service != NULL &&
        (has_connections_on(state, &ctx, service->spec->ports[ctx.port_index].port) ||
         has_connections_on(state, &ctx, service->node_ports[ctx.port_index]) ||
         has_connections_on(state, &ctx, service->balancer_ports[ctx.port_index])))
        return service->endpoints_count > 0;
    return state->has_failed; /* A workload that may be in use keeps running. */
}

static void on_active_found(void *context)
{
    struct on_demand *state = context;
    state->is_sampling = false;
    for (size_t i = 0; i < state->count && !state->is_closed; i++) {
        struct on_demand_port *entry = &state->ports[i];
        if (!has_connections(state, entry))
            continue;
        entry->is_active = true;
        if (!entry->was_reported)
            report_at_once(state, entry);
    }
    mem_free(state->active);
    state->active = NULL;
    state->active_count = 0;
}

static void on_sample_timer(uv_timer_t *timer)
{
    struct on_demand *state = timer->data;
    for (size_t i = 0; i < state->count; i++)
        if (state->ports[i].refuses)
            follow_backoff(state, &state->ports[i]);
    if (state->is_sampling || !has_current_services(state))
        return;
    list_watched(state);
    state->is_sampling = state->watched_count > 0;
    if (state->is_sampling)
        pool_submit(state->agent->loop, POOL_NETWORK, find_active, on_active_found, state);
}

void on_demand_each_activity(struct agent *agent,
                             void (*visit)(void *context, const uint8_t *counted_uid,
                                           bool is_active),
                             void *context)
{
    struct on_demand *state = agent->network->on_demand;
    for (size_t i = 0; state != NULL && i < state->count; i++) {
        struct on_demand_port *entry = &state->ports[i];
        if (entry->wakes)
            visit(context, entry->counted_uid, entry->is_active);
        entry->was_reported = entry->is_active;
        entry->is_active = false;
    }
}

/* ---- The Services */

static bool is_entry_of(const struct on_demand_port *entry, const struct service *service,
                        size_t port_index)
{
    return entry->port_index == port_index &&
           memcmp(entry->service_uid, service->uid, sizeof(service->uid)) == 0;
}

static void entry_fini(struct on_demand_port *entry, struct hold_queue *queue)
{
    held_fini(&entry->held, queue);
    mem_free(entry->namespace_name);
    mem_free(entry->name);
    mem_free(entry->target_key);
}

static void note_port(struct on_demand *state, const struct service *service, size_t port_index,
                      const uint8_t *counted_uid, const char *target_key)
{
    static const uint8_t no_uid[16];
    const bool wakes = counted_uid != NULL;
    counted_uid = wakes ? counted_uid : no_uid;
    /* Entries that wake are visited first, and must get the port's packets. */
    for (size_t i = 0; i < state->count && !wakes; i++)
        if (is_entry_of(&state->ports[i], service, port_index) && !state->ports[i].is_stale)
            return;
    for (size_t i = 0; i < state->count; i++) {
        struct on_demand_port *entry = &state->ports[i];
        if (is_entry_of(entry, service, port_index) &&
            memcmp(entry->counted_uid, counted_uid, sizeof(entry->counted_uid)) == 0 &&
            string_equal(entry->target_key, target_key)) {
            entry->is_stale = false;
            return;
        }
    }
    if (state->count == ON_DEMAND_PORTS_MAX)
        return;
    MEM_GROW(state->ports, state->count, state->capacity);
    struct on_demand_port *entry = &state->ports[state->count++];
    *entry = (struct on_demand_port){.port_index = port_index,
                                     .wakes = wakes,
                                     .namespace_name = mem_strdup(service->namespace_name),
                                     .name = mem_strdup(service->name),
                                     .target_key = mem_strdup(target_key),
                                     .held.probe_fd = -1};
    memcpy(entry->service_uid, service->uid, sizeof(entry->service_uid));
    memcpy(entry->counted_uid, counted_uid, sizeof(entry->counted_uid));
    json_object_set_new(state->affected, entry->namespace_name, json_true());
}

static void note_service(void *context, const struct service *service, const uint8_t *counted_uid,
                         const char *target_key)
{
    struct on_demand *state = context;
    if (!string_equal(state->visited_namespace, service->namespace_name))
        state->visited_count = 0;
    state->visited_namespace = service->namespace_name;
    for (size_t i = 0; i < service->spec->ports_count && state->visited_count < NAMESPACE_PORTS_MAX;
         i++, state->visited_count++)
        if (service->spec->ports[i].protocol == MODEL_PROTOCOL_TCP)
            note_port(state, service, i, counted_uid, target_key);
}

static void start_watching(struct on_demand *state)
{
    uv_timer_start(&state->sample_timer, on_sample_timer, SAMPLE_MS, SAMPLE_MS);
    state->queue_error = ERROR_INIT;
    if (hold_queue_open(&state->queue, &state->queue_error) < 0)
        return;
    ASSERT(uv_poll_init(state->agent->loop, &state->poll, hold_queue_fd(state->queue)) == 0);
    state->poll.data = state;
    (void)uv_poll_start(&state->poll, UV_READABLE, on_queue_readable);
}

json_t *on_demand_refresh(struct agent *agent)
{
    struct on_demand *state = agent->network->on_demand;
    json_auto_t *changed = state->changed;
    size_t kept_count = 0;
    state->changed = json_object();
    state->affected = json_object();
    state->visited_namespace = "";
    for (size_t i = 0; i < state->count; i++)
        state->ports[i].is_stale = json_object_get(changed, state->ports[i].namespace_name) != NULL;
    if (changed == NULL)
        core_each_on_demand_service(agent->core, core_services(agent->core), NULL, note_service,
                                    state);
    for (void *at = json_object_iter(changed); at != NULL; at = json_object_iter_next(changed, at))
        core_each_on_demand_service(agent->core, core_services(agent->core),
                                    json_object_iter_key(at), note_service, state);
    for (size_t i = 0; i < state->count; i++)
        if (state->ports[i].is_stale) {
            json_object_set_new(state->affected, state->ports[i].namespace_name, json_true());
            entry_fini(&state->ports[i], state->queue);
        } else {
            state->ports[kept_count++] = state->ports[i];
        }
    state->count = kept_count;
    if (json_object_size(state->affected) > 0 && state->queue == NULL)
        start_watching(state);
    return state->affected;
}

void on_demand_changed(struct agent *agent, const char *namespace_name)
{
    json_t *changed = agent->network->on_demand->changed;
    if (changed != NULL)
        json_object_set_new(changed, namespace_name, json_true());
}

bool on_demand_holds(struct agent *agent, const struct service *service, size_t port_index)
{
    struct on_demand *state = agent->network->on_demand;
    bool holds = false;
    for (size_t i = 0; i < state->count; i++) {
        struct on_demand_port *entry = &state->ports[i];
        if (!is_entry_of(entry, service, port_index))
            continue;
        entry->needs_install = false;
        holds |= !entry->refuses && (entry->held.awaits_listener ||
                                     service_lasting_endpoint(service, port_index) == NULL);
    }
    return holds;
}

const struct service *on_demand_next_outdated(const struct agent *agent)
{
    const struct on_demand *state = agent->network->on_demand;
    for (size_t i = 0; i < state->count; i++) {
        const struct on_demand_port *entry = &state->ports[i];
        const struct service *service =
            entry->needs_install ? context_of(state, entry).service : NULL;
        if (service != NULL && is_entry_of(entry, service, entry->port_index))
            return service;
    }
    return NULL;
}

uint16_t on_demand_queue(const struct agent *agent, struct error *error)
{
    const struct on_demand *state = agent->network->on_demand;
    *error = state->count > 0 ? state->queue_error : ERROR_INIT;
    return state->count > 0 && state->queue != NULL ? hold_queue_number(state->queue) : 0;
}

void on_demand_measure_limits(const struct agent *agent, struct limits *limits)
{
    const struct on_demand *state = agent->network->on_demand;
    const size_t count = state != NULL ? state->count : 0;
    json_auto_t *counts = json_object();
    uint64_t largest_count = 0;
    for (size_t i = 0; i < count; i++) {
        const char *name = state->ports[i].namespace_name;
        const json_int_t own_count = json_integer_value(json_object_get(counts, name)) + 1;
        json_object_set_new(counts, name, json_integer(own_count));
        largest_count = max_u64(largest_count, (uint64_t)own_count);
    }
    limits->of[LIMIT_WAKE_PORTS] = (struct limit_usage){count, ON_DEMAND_PORTS_MAX};
    limits->of[LIMIT_NAMESPACE_WAKE_PORTS] =
        (struct limit_usage){largest_count, NAMESPACE_PORTS_MAX};
}

void on_demand_open(struct agent *agent, void (*on_change)(struct agent *agent))
{
    struct on_demand *state = agent->network->on_demand = MEM_NEW(struct on_demand);
    state->agent = agent;
    state->on_change = on_change;
    loop_timer_init(agent, &state->tick_timer, state);
    loop_timer_init(agent, &state->sample_timer, state);
}

void on_demand_close(struct agent *agent)
{
    struct on_demand *state = agent->network->on_demand;
    state->is_closed = true;
    uv_close((uv_handle_t *)&state->tick_timer, NULL);
    uv_close((uv_handle_t *)&state->sample_timer, NULL);
    if (state->queue != NULL)
        uv_close((uv_handle_t *)&state->poll, NULL);
}

void on_demand_free(struct agent *agent)
{
    struct on_demand *state = agent->network->on_demand;
    for (size_t i = 0; i < state->count; i++)
        entry_fini(&state->ports[i], NULL);
    hold_queue_close(state->queue);
    json_decref(state->changed);
    mem_free(state->ports);
    mem_free(state->watched);
    mem_free(state);
    agent->network->on_demand = NULL;
}
