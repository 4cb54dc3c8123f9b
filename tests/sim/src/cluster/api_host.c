/* Implements `struct api_host` in virtual time. It has no logs, images, volumes or keys, so
 * simulated clients must not request them. */
#include "tests/sim/src/cluster/api_host.h"
#include "service/floating.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/queue.h>

#include "api/api.h"
#include "api/floating.h"
#include "api/host/https.h"
#include "api/host/ingress.h"
#include "api/host/keys.h"
#include "api/host/node.h"
#include "base/memory.h"
#include "base/text.h"
#include "tests/sim/src/cluster/connections.h"

/* The API reads the clock between units of work. On a slow CPU, this many units cost as much as one
 * step of the core. */
#define CLOCK_READS_PER_STEP 16
/* Like an agent, the API uses the system clock while it is this close to the cluster's time. */
#define CLOCK_AGREES_MS 100

struct submission {
    TAILQ_ENTRY(submission) link;
    uint64_t request;
    void (*reply)(void *user, enum error_code code, const char *message, struct bytes object);
    void *user;
    enum error_code code;
    struct buf message, object;
};
TAILQ_HEAD(submissions, submission);

struct sim_api {
    struct sim *sim;
    struct sim_node *node;
    struct api *api;
    char node_name[256];
    struct prng prng;
    struct submissions waiting, replied;
    TAILQ_ENTRY(sim_api) woken_link;
    bool is_woken, services_changed, floating_changed, is_delivering, is_stopping;
    uint64_t tick_at_ms; /* Virtual time of the next SIM_API_TICK, or UINT64_MAX. */
};

/* ---- The host's functions */

static struct instant host_now(void *context)
{
    const struct sim_api *host = context;
    struct sim_node *node = host->node;
    struct core_clocks clocks;
    node_use_cpu(host->sim, node, CLOCK_READS_PER_STEP);
    struct instant now = node_now(host->sim, node);
    if (node->cpu_busy_until_us > host->sim->now_ms * 1000)
        now.sub_us = (uint32_t)(node->cpu_busy_until_us % 1000);
    core_clocks(node->core, &clocks);
    if (clocks.is_checked &&
        llabs((int64_t)(now.wall_ms - now.boot_ms) - clocks.base_ms) > CLOCK_AGREES_MS)
        now.wall_ms = now.boot_ms + (uint64_t)clocks.base_ms;
    return now;
}

static uint64_t host_iteration(void *context)
{
    const struct sim_api *host = context;
    return host->sim->events_count;
}

static void host_wake(void *context)
{
    const struct sim_api *host = context;
    sim_api_wake(host->node);
}

static void host_log(void *context, const char *text)
{
    const struct sim_api *host = context;
    sim_trace(host->sim, "m%u %s", host->node->index, text);
}

static void host_random(void *context, void *ret_data, size_t size_bytes)
{
    struct sim_api *host = context;
    for (size_t i = 0; i < size_bytes; i++)
        ((uint8_t *)ret_data)[i] = (uint8_t)prng_next(&host->prng);
}

static void host_submit(void *context, const struct core_request *request,
                        void (*reply)(void *user, enum error_code code, const char *message,
                                      struct bytes object),
                        void *user)
{
    struct sim_api *host = context;
    struct submission *submission = MEM_NEW(struct submission);
    *submission =
        (struct submission){.request = host->sim->requests + 1, .reply = reply, .user = user};
    TAILQ_INSERT_TAIL(&host->waiting, submission, link);
    if (!host->is_stopping)
        request_send(host->sim, host->node, *request);
}

static void host_report(void *context, const struct event *event)
{
    const struct sim_api *host = context;
    if (!host->is_stopping)
        node_step(host->sim, host->node, event);
}

static int peer_open(void *context, uint64_t node, const struct api_peer_callbacks *callbacks,
                     void **ret_peer, struct error *error)
{
    const struct sim_api *host = context;
    struct core_member member;
    if (host->is_stopping || !core_member(host->node->core, node, &member))
        return error_set(error, ERROR_UNAVAILABLE, "the node is not a member");
    *ret_peer = sim_connect_peer(host->sim, host->node, &member, callbacks);
    return 0;
}

static int peer_write(void *context, void *peer, struct bytes data, struct error *error)
{
    sim_connection_write(peer, data);
    return 0;
}

static bool peer_is_writable(void *context, void *peer)
{
    return true;
}

static void peer_pause(void *context, void *peer, bool paused)
{
    sim_connection_pause(peer, paused);
}

static void peer_close(void *context, void *peer)
{
    sim_connection_close(peer);
}

static bool no_authority(void *context, struct buf *text)
{
    return false;
}

static wall_ms_t no_authority_end(void *context)
{
    return 0;
}

static bool no_key(void *context, enum wire_key_purpose purpose, uint64_t fingerprint,
                   struct wire_ring_key *ret_key)
{
    return false;
}

static void no_routes(void *context, api_requests_visit visit, void *user)
{
}

static const struct api_host_peers host_peers = {.open = peer_open,
                                                 .write = peer_write,
                                                 .is_writable = peer_is_writable,
                                                 .pause = peer_pause,
                                                 .close = peer_close};
static const struct api_host_node host_node = {.authority = no_authority,
                                               .authority_end = no_authority_end};
static const struct api_host_keys host_keys = {.find = no_key};
static const struct api_host_https host_https = {.front_proxy_authority = no_authority};
static const struct api_host_ingress host_ingress = {.each_route = no_routes};

/* ---- The core's effects */

static void take_reply(struct sim_api *host, const struct effect *effect)
{
    struct submission *submission = TAILQ_FIRST(&host->waiting);
    while (submission != NULL && submission->request != effect->request)
        submission = TAILQ_NEXT(submission, link);
    if (submission == NULL)
        return;
    submission->code = effect->code;
    buf_append_text(&submission->message, (const char *)effect->text.data);
    buf_append(&submission->object, effect->payload.data, effect->payload.size_bytes);
    TAILQ_REMOVE(&host->waiting, submission, link);
    TAILQ_INSERT_TAIL(&host->replied, submission, link);
}

static void deliver_first(struct submissions *submissions)
{
    struct submission *submission = TAILQ_FIRST(submissions);
    TAILQ_REMOVE(submissions, submission, link);
    submission->reply(submission->user, submission->code, buf_text(&submission->message),
                      (struct bytes){submission->object.data, submission->object.size_bytes});
    buf_fini(&submission->message);
    buf_fini(&submission->object);
    mem_free(submission);
}

void sim_api_effect(struct sim_node *node, const struct effect *effect)
{
    struct api *api = sim_api_of(node);
    if (api == NULL)
        return;
    /* An agent chooses the holders of floating addresses again after any report of a node. */
    node->api->floating_changed |= effect->kind == EFFECT_NOTIFY &&
                                   effect->table != EFFECT_TABLE_OBJECT &&
                                   effect->payload.size_bytes == 0;
    if (effect->kind == EFFECT_NOTIFY)
        api_changed(api, effect);
    else if (effect->kind == EFFECT_OBJECT_EVENT)
        api_record_event(api, effect);
    else if (effect->kind == EFFECT_REPLY)
        take_reply(node->api, effect);
}

void sim_api_stepped(struct sim_node *node)
{
    struct sim_api *host = node->api;
    if (sim_api_of(node) == NULL)
        return;
    api_stepped(host->api);
    if (!host->is_delivering) {
        host->is_delivering = true;
        while (!TAILQ_EMPTY(&host->replied))
            deliver_first(&host->replied);
        host->is_delivering = false;
    }
    sim_api_wake(node);
}

void sim_api_services_changed(struct sim_node *node)
{
    if (node->api != NULL)
        node->api->services_changed = true;
    sim_api_wake(node);
}

/* ---- The timer */

static void arm_timer(struct sim_api *host)
{
    const struct sim_node *node = host->node;
    /* Like an agent, wait at least 1 ms. A tick that has become unnecessary is not canceled. */
    uint64_t at_ms = MAX(node_virtual_ms(node, api_deadline(host->api)), host->sim->now_ms + 1);
    if (at_ms >= host->tick_at_ms)
        return;
    host->tick_at_ms = at_ms;
    sim_schedule(host->sim, &(struct sim_event){.kind = SIM_API_TICK,
                                                .to = node->index,
                                                .from = node->index,
                                                .incarnation = node->incarnation,
                                                .at_ms = at_ms});
}

void sim_api_wake(struct sim_node *node)
{
    struct sim_api *host = node->api;
    if (host == NULL || host->is_woken)
        return;
    host->is_woken = true;
    TAILQ_INSERT_TAIL(&host->sim->woken, host, woken_link);
}

void sim_api_flush(struct sim *sim)
{
    struct sim_api *host = NULL;
    while ((host = TAILQ_FIRST(&sim->woken)) != NULL) {
        if (host->services_changed)
            api_services_changed(host->api);
        if ((host->services_changed || host->floating_changed) &&
            services_have_pools(core_services(host->node->core)))
            api_floating_changed(host->api, true);
        host->services_changed = host->floating_changed = false;
        api_flush(host->api);
        TAILQ_REMOVE(&sim->woken, host, woken_link);
        host->is_woken = false;
        arm_timer(host);
    }
}

void sim_api_tick(struct sim_node *node, const struct sim_event *event)
{
    if (node->api == NULL || event->at_ms != node->api->tick_at_ms)
        return;
    api_tick(node->api->api);
    node->api->tick_at_ms = UINT64_MAX;
    sim_api_wake(node);
}

/* ---- Lifecycle */

struct api *sim_api_of(const struct sim_node *node)
{
    return node->api != NULL ? node->api->api : NULL;
}

void sim_api_start(struct sim *sim, struct sim_node *node)
{
    struct core_member self;
    if (sim->options.no_api || !core_member(node->core, node->node_id, &self))
        return;
    struct sim_api *host = node->api = MEM_NEW(struct sim_api);
    *host = (struct sim_api){.sim = sim, .node = node, .tick_at_ms = UINT64_MAX};
    TAILQ_INIT(&host->waiting);
    TAILQ_INIT(&host->replied);
    TEXT_FORMAT(host->node_name, "%.*s", (int)self.record->name.size_bytes,
                (const char *)self.record->name.data);
    prng_seed(&host->prng, prng_next(&sim->api_prng));
    host->api = api_new(&(struct api_host){.context = host,
                                           .core = node->core,
                                           .node_name = host->node_name,
                                           .version = "0.0.0",
                                           .cluster_id = "00000000000000000000000000005151",
                                           .data_dir = "/var/lib/shoal",
                                           .now = host_now,
                                           .iteration = host_iteration,
                                           .wake = host_wake,
                                           .log = host_log,
                                           .random = host_random,
                                           .submit = host_submit,
                                           .report = host_report,
                                           .node = &host_node,
                                           .peers = &host_peers,
                                           .keys = &host_keys,
                                           .https = &host_https,
                                           .ingress = &host_ingress});
    sim_api_services_changed(node);
}

void sim_api_stop(struct sim *sim, struct sim_node *node)
{
    struct sim_api *host = node->api;
    if (host == NULL)
        return;
    host->is_stopping = true;
    sim_connections_reset(sim, node);
    /* The API frees the state of a write only when it gets the reply. */
    while (!TAILQ_EMPTY(&host->waiting)) {
        TAILQ_FIRST(&host->waiting)->code = ERROR_UNAVAILABLE;
        deliver_first(&host->waiting);
    }
    struct api *api = host->api;
    host->api = NULL;
    api_free(api);
    sim_connections_abandon(sim, node);
    if (host->is_woken)
        TAILQ_REMOVE(&sim->woken, host, woken_link);
    mem_free(host);
    node->api = NULL;
}
