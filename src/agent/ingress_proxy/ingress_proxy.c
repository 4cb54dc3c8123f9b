/* Keeps the proxy's table up to date. A change only marks objects in the table cache. A timer then
 * rebuilds their entries within a time budget, and sends the differences. The proxy outlives the
 * agent, so a new agent sends nothing until it has synchronized with its peers. */
#include "src/agent/ingress_proxy/ingress_proxy.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>

#include "api/ingress.h"
#include "base/assert.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "base/memory.h"
#include "base/text.h"
#include "ingress/feed.h"
#include "model/decode/ingress.h"
#include "model/kube/shoal.h"
#include "network/dns_port.h"
#include "network/podnet.h"
#include "network/ports.h"
#include "runtime/runtime.h"
#include "service/gateway.h"
#include "service/ingress.h"
#include "service/port_requests.h"
#include "shoal/durability.h"
#include "src/agent/agent_internal.h"
#include "src/agent/ingress_proxy/builtin_dns_names.h"
#include "src/agent/ingress_proxy/drain.h"
#include "src/agent/ingress_proxy/ingress_routes.h"
#include "src/agent/ingress_proxy/proxy_internal.h"
#include "src/agent/ingress_proxy/request_rates.h"
#include "src/agent/ingress_proxy/settings.h"
#include "src/agent/ingress_proxy/table_cache.h"
#include "src/agent/network/services.h"
#include "src/agent/podspec/pod_table.h"
#include "src/agent/state/problems.h"

/* Limits per event loop iteration: the time spent, and how much of a full table is sent. */
#define ITERATION_US     2000
#define ITERATION_BYTES  ((size_t)256 << 10)
#define UNSENT_BYTES_MAX ((size_t)1 << 20)
/* Retry interval while the process is restarting. */
#define CONNECT_RETRY_MS 200
/* Reconnect delay after the proxy closes the connection. It is short because the next proxy process
 * is already running. */
#define CONNECT_AGAIN_MS 10
#define READ_BYTES       ((size_t)64 << 10)
/* Interval at which resolv.conf is read for the proxy, which cannot read files. */
#define RESOLVER_MS 1000

static void on_update_timer(uv_timer_t *timer);

/* Schedules an update in a later loop iteration. A timer that restarts itself without delay would
 * starve everything else. */
static void schedule(struct ingress_proxy *ingress_proxy, uint64_t delay_ms)
{
    if (ingress_proxy->served && !ingress_proxy->agent->closing)
        uv_timer_start(&ingress_proxy->update_timer, on_update_timer, delay_ms > 0 ? delay_ms : 1,
                       0);
}

/* ---- The connection */

struct write {
    uv_write_t request;
    struct ingress_proxy *ingress_proxy;
    uint8_t *data;
};

static void disconnect(struct ingress_proxy *ingress_proxy)
{
    if (ingress_proxy->pipe != NULL)
        uv_close((uv_handle_t *)ingress_proxy->pipe, loop_free_handle);
    ingress_proxy->pipe = NULL;
    uv_timer_stop(&ingress_proxy->resolver_check);
    ingress_proxy->resending = false;
}

static void on_written(uv_write_t *request, int status)
{
    struct write *write = request->data;
    if (status == 0)
        schedule(write->ingress_proxy, 0);
    mem_free(write->data);
    mem_free(write);
}

static void send_frames(struct ingress_proxy *ingress_proxy, struct buf *frames)
{
    size_t size_bytes;
    if (ingress_proxy->pipe == NULL || frames->size_bytes == 0) {
        buf_fini(frames);
        return;
    }
    struct write *write = MEM_NEW(struct write);
    write->ingress_proxy = ingress_proxy;
    write->data = buf_take(frames, &size_bytes);
    write->request.data = write;
    uv_buf_t buffer = uv_buf_init((char *)write->data, (unsigned)size_bytes);
    if (uv_write(&write->request, (uv_stream_t *)ingress_proxy->pipe, &buffer, 1, on_written) < 0)
        on_written(&write->request, UV_EPIPE); /* The read callback detects the disconnect. */
}

static void on_alloc(uv_handle_t *handle, size_t suggested_bytes, uv_buf_t *ret_buffer)
{
    static char bytes[READ_BYTES];
    *ret_buffer = uv_buf_init(bytes, sizeof(bytes));
}

static void on_read(uv_stream_t *stream, ssize_t count, const uv_buf_t *buffer)
{
    struct ingress_proxy *ingress_proxy = stream->data;
    if ((uv_stream_t *)ingress_proxy->pipe != stream)
        return;
    if (count >= 0 && request_counts_parse(ingress_proxy->counts, buffer->base, (size_t)count)) {
        request_counts_check_canaries(ingress_proxy->counts, reports_check_canary,
                                      ingress_proxy->agent);
        reports_record_limits(ingress_proxy);
        reports_schedule_urgent(ingress_proxy);
        return;
    }
    disconnect(ingress_proxy);
    schedule(ingress_proxy, CONNECT_AGAIN_MS);
}

/* Appends the node's resolver configuration if it has changed or `always` is set. */
static void put_resolver(struct ingress_proxy *ingress_proxy, bool always, struct buf *frames)
{
    buf_auto_t text = BUF_INIT;
    table_read_resolver(&text);
    uint64_t hash = hash64(text.data, text.size_bytes, 0);
    if (always || hash != ingress_proxy->resolver_hash)
        ingress_put_frame(frames, INGRESS_RESOLVER, (struct bytes){0}, bytes_of_buf(&text));
    ingress_proxy->resolver_hash = hash;
}

static void on_resolver_check(uv_timer_t *timer)
{
    struct buf frames = BUF_INIT;
    put_resolver(timer->data, false, &frames);
    send_frames(timer->data, &frames);
}

static bool connect_ingress_proxy(struct ingress_proxy *ingress_proxy)
{
    struct error error = ERROR_INIT;
    struct buf frames = BUF_INIT;
    int fd = runtime_connect_ingress_proxy(ingress_proxy->agent->runtime, &error);
    if (fd < 0)
        return false;
    ingress_proxy->pipe = MEM_NEW(uv_pipe_t);
    ASSERT(uv_pipe_init(ingress_proxy->agent->loop, ingress_proxy->pipe, 0) == 0);
    ingress_proxy->pipe->data = ingress_proxy;
    ASSERT(uv_pipe_open(ingress_proxy->pipe, fd) == 0);
    ASSERT(uv_read_start((uv_stream_t *)ingress_proxy->pipe, on_alloc, on_read) == 0);
    request_counts_clear(ingress_proxy->counts);
    ingress_settings_begin(ingress_proxy->agent->options, fd, &frames);
    put_resolver(ingress_proxy, true, &frames);
    uv_timer_start(&ingress_proxy->resolver_check, on_resolver_check, RESOLVER_MS, RESOLVER_MS);
    table_cache_rewind(ingress_proxy->mirror);
    ingress_proxy->resending = true;
    send_frames(ingress_proxy, &frames);
    return true;
}

/* ---- Building the table */

static bool has_object(const struct agent *agent, const char *prefix)
{
    CORE_OBJECTS_FOREACH (object, agent->core, prefix)
        return true;
    return false;
}

static bool has_ingress(const struct agent *agent, const char *namespace_name)
{
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    return has_object(agent, model_key_prefix(&model_kind_ingress, namespace_name, prefix));
}

/* Rebuilds the frames of marked objects. Returns false if some remain. */
static bool rebuild_marked(struct ingress_proxy *ingress_proxy, uint64_t end_us,
                           struct buf *changes)
{
    const char *object;
    while ((object = table_cache_marked(ingress_proxy->mirror)) != NULL) {
        struct buf frames = BUF_INIT;
        object_entries_put(ingress_proxy, object, &frames);
        if (string_has_prefix(object, SERVICE_PREFIX) &&
            !table_cache_admit(ingress_proxy->mirror, object, &frames))
            agent_warn("Service %s has no DNS records and gets no Ingress requests: its namespace "
                       "exceeds the limit of %zu MiB",
                       object + strlen(SERVICE_PREFIX), TABLE_CACHE_GROUP_BYTES_MAX >> 20);
        table_cache_set(ingress_proxy->mirror, object, &frames, changes);
        if (now_us() >= end_us || changes->size_bytes >= ITERATION_BYTES)
            return table_cache_marked(ingress_proxy->mirror) == NULL;
    }
    return true;
}

/* Appends the next part of the full table that a newly started proxy needs. */
static void append_full_table(struct ingress_proxy *ingress_proxy, struct buf *frames)
{
    while (ingress_proxy->resending && frames->size_bytes < ITERATION_BYTES)
        if (!table_cache_next(ingress_proxy->mirror, frames)) {
            ingress_put_frame(frames, INGRESS_END, (struct bytes){0}, (struct bytes){0});
            ingress_proxy->resending = false;
        }
}

static bool is_synced(const struct ingress_proxy *ingress_proxy)
{
    const struct core *core = ingress_proxy->agent->core;
    return core_synced(core) ||
           (!core_awaits_lost_objects(core) &&
            agent_now().boot_ms >= ingress_proxy->opened_boot_ms + AGENT_CATCH_UP_MS);
}

static bool is_handed_over(const struct agent *agent, uint16_t port)
{
    char owner[PODNET_NAMESPACE_BYTES] = "";
    podnet_find_port_owner(agent->podnet, IPPROTO_TCP, port, owner);
    return services_routes_may_take_port(core_services(agent->core), owner);
}

/* Chooses the Ingress ports, and returns true if they changed. Skips ports that a Service uses,
 * because listening on them would block the Service. */
static bool choose_ports(struct ingress_proxy *ingress_proxy)
{
    const struct services *services = core_services(ingress_proxy->agent->core);
    const uint16_t *all = services_ingress_ports(services);
    bool changed = false;
    for (size_t i = 0; i < 2; i++) {
        bool open = ingress_proxy->agent->serves_http && !ingress_proxy->agent->leaves &&
                    services_at_port(services, MODEL_PROTOCOL_TCP, all[i]) == NULL;
        const bool is_withheld = open &&
                                 podnet_is_proxy_port_taken(ingress_proxy->agent->podnet, i) &&
                                 !is_handed_over(ingress_proxy->agent, all[i]);
        uint16_t port = open && !is_withheld ? all[i] : 0;
        changed |= port != ingress_proxy->ports[i] || is_withheld != ingress_proxy->is_withheld[i];
        ingress_proxy->is_withheld[i] = is_withheld;
        ingress_proxy->ports[i] = port;
    }
    return changed;
}

/* Opens the ports when the first Ingress is created and closes them after the last is deleted. */
static void follow_ingresses(struct ingress_proxy *ingress_proxy)
{
    if (!is_synced(ingress_proxy))
        return;
    bool serves = table_cache_has_prefix(ingress_proxy->mirror, INGRESS_PREFIX);
    if (serves != ingress_proxy->agent->serves_http)
        /* Service backends are sent only while an Ingress exists. */
        ingress_proxy->services_stale = true;
    ingress_proxy->agent->serves_http = serves;
    if (choose_ports(ingress_proxy))
        ingress_proxy_update_listeners(ingress_proxy->agent);
}

static void on_update_timer(uv_timer_t *timer)
{
    struct ingress_proxy *ingress_proxy = timer->data;
    struct buf frames = BUF_INIT;
    uint64_t end_us = now_us() + ITERATION_US;
    const uint64_t routing_sequence = core_routing_sequence(ingress_proxy->agent->core);
    /* Rebuild all changed objects first, so that a newly started proxy gets a complete table. */
    bool done = marks_add_changes(ingress_proxy) && rebuild_marked(ingress_proxy, end_us, &frames);
    if (done)
        follow_ingresses(ingress_proxy);
    if (!done || ingress_proxy->services_stale) {
        send_frames(ingress_proxy, &frames);
        schedule(ingress_proxy, 0);
        return;
    }
    if (ingress_proxy->pipe == NULL) {
        buf_fini(&frames);
        if (!is_synced(ingress_proxy) || !connect_ingress_proxy(ingress_proxy))
            schedule(ingress_proxy, CONNECT_RETRY_MS);
        if (ingress_proxy->pipe == NULL && ingress_proxy->problem[0] != '\0')
            /* The proxy cannot run, so do not wait for it. */
            services_proxy_updated(ingress_proxy->agent, routing_sequence);
        return;
    }
    put_resolver(ingress_proxy, false, &frames);
    if (uv_stream_get_write_queue_size((uv_stream_t *)ingress_proxy->pipe) < UNSENT_BYTES_MAX)
        append_full_table(ingress_proxy, &frames);
    send_frames(ingress_proxy, &frames); /* `on_written` sends the rest. */
    if (!ingress_proxy->resending &&
        uv_stream_get_write_queue_size((uv_stream_t *)ingress_proxy->pipe) == 0)
        services_proxy_updated(ingress_proxy->agent, routing_sequence);
}

/* An upgrade does not replace the shim, and one of 0.4.0 names the port only in its message. If the
 * agent overlooked that, it would take another program's socket for the proxy's. */
static bool has_port_failed(const struct ingress_proxy *ingress_proxy, size_t index)
{
    char text_of_0_4_0[24];
    TEXT_FORMAT(text_of_0_4_0, "TCP port %u:", ingress_proxy->ports[index]);
    return runtime_has_ingress_port_failed(ingress_proxy->agent->runtime, index) ||
           strstr(ingress_proxy->problem, text_of_0_4_0) != NULL;
}

static void note_proxy_ports(const struct ingress_proxy *ingress_proxy)
{
    for (size_t i = 0; i < 2 && ingress_proxy->agent->podnet != NULL; i++)
        podnet_note_proxy(ingress_proxy->agent->podnet, i,
                          ingress_proxy->ports[i] == 0        ? PODNET_PROXY_CLOSED
                          : has_port_failed(ingress_proxy, i) ? PODNET_PROXY_FAILED
                                                              : PODNET_PROXY_OPEN);
}

/* ---- The interface */

void ingress_proxy_serving(struct agent *agent, const char *problem)
{
    struct ingress_proxy *ingress_proxy = agent->ingress_proxy;
    if (ingress_proxy == NULL)
        return;
    if (problem == NULL && (ingress_proxy->is_withheld[0] || ingress_proxy->is_withheld[1]))
        agent_problem(agent, "IngressUnavailable", PROBLEM_ERROR,
                      "the HTTP or HTTPS port is in use by a Service, a pod or a process on this "
                      "node, or was in the last 15 minutes");
    else
        agent_problem(agent, "IngressUnavailable", PROBLEM_ERROR, problem);
    TEXT_COPY(ingress_proxy->problem, string_or_empty(problem));
    note_proxy_ports(ingress_proxy);
    ingress_proxy->served = true;
    services_try_again(agent); /* A Service may be waiting for an Ingress port. */
    schedule(ingress_proxy, 0);
}

struct limit_usage ingress_proxy_largest_namespace(const struct agent *agent)
{
    size_t size_bytes =
        agent->ingress_proxy != NULL ? table_cache_largest_bytes(agent->ingress_proxy->mirror) : 0;
    return (struct limit_usage){size_bytes, TABLE_CACHE_GROUP_BYTES_MAX};
}

void ingress_proxy_services_changed(struct agent *agent)
{
    if (agent->ingress_proxy != NULL)
        schedule(agent->ingress_proxy, 0);
}

static void mark_client(struct ingress_proxy *ingress_proxy, uint32_t ip)
{
    char name[sizeof(CLIENT_PREFIX) + 8];
    if (ip == 0)
        return;
    TEXT_FORMAT(name, CLIENT_PREFIX "%x", ip);
    table_cache_mark(ingress_proxy->mirror, name);
    schedule(ingress_proxy, 0);
}

void ingress_proxy_client_changed(struct agent *agent, uint32_t ip)
{
    if (agent->ingress_proxy != NULL)
        mark_client(agent->ingress_proxy, ip);
}

void ingress_proxy_update_listeners(struct agent *agent)
{
    /* The records of the DNS Service contain the DNS server's address. */
    table_cache_mark(agent->ingress_proxy->mirror, DNS_SERVICE_OBJECT);
    ingress_proxy_peers_changed(agent);
    const struct runtime_ingress_proxy served = {.dns_ip = object_entries_dns_ip(agent),
                                                 .dns_port = PODNET_DNS_SERVER_PORT,
                                                 .http_port = agent->ingress_proxy->ports[0],
                                                 .https_port = agent->ingress_proxy->ports[1]};
    note_proxy_ports(agent->ingress_proxy);
    runtime_serve_ingress_proxy(agent->runtime, &served);
}

void ingress_proxy_object_changed(struct agent *agent, const struct model_key *key,
                                  enum ingress_scope scope)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    /* The first Ingress or route for a namespace marks its on-demand entries. */
    if (agent->ingress_proxy == NULL || scope == INGRESS_SCOPE_NONE ||
        (scope == INGRESS_SCOPE_ON_DEMAND && !has_ingress(agent, key->namespace_name) &&
         !has_object(agent, model_gateway_kinds[MODEL_GATEWAY].key_prefix)))
        return;
    if (scope == INGRESS_SCOPE_OBJECT)
        marks_add_ingress(agent->ingress_proxy, model_key_format(key, text));
    else if (scope == INGRESS_SCOPE_ON_DEMAND)
        marks_add_on_demand(agent->ingress_proxy, key->namespace_name);
    else if (scope == INGRESS_SCOPE_NAMESPACE)
        marks_add_namespace(agent->ingress_proxy, key->namespace_name);
    else
        agent->ingress_proxy->ingresses_stale = true;
    schedule(agent->ingress_proxy, 0);
}

void ingress_proxy_service_changed(struct agent *agent, const struct model_key *key)
{
    const struct service service = {.namespace_name = key->namespace_name, .name = key->name};
    if (agent->ingress_proxy == NULL || !agent->serves_http)
        return;
    (void)marks_add_service(agent->ingress_proxy, &service);
    schedule(agent->ingress_proxy, 0);
}

void ingress_proxy_peers_changed(struct agent *agent)
{
    if (agent->ingress_proxy == NULL || !agent->serves_http)
        return;
    table_cache_mark(agent->ingress_proxy->mirror, PEERS_OBJECT);
    schedule(agent->ingress_proxy, 0);
}

void ingress_proxy_keys_changed(struct agent *agent)
{
    ingress_proxy_peers_changed(agent);
    if (agent->ingress_proxy == NULL)
        return;
    agent->ingress_proxy->ingresses_stale = true;
    schedule(agent->ingress_proxy, 0);
}

int ingress_proxy_close_ports(struct agent *agent)
{
    struct ingress_proxy *ingress_proxy = agent->ingress_proxy;
    int fd = -1;
    ASSERT(agent->leaves);
    if (ingress_proxy == NULL || !choose_ports(ingress_proxy))
        return -1;
    ingress_proxy_update_listeners(agent);
    if (ingress_proxy->pipe == NULL || uv_fileno((uv_handle_t *)ingress_proxy->pipe, &fd) < 0)
        return -1;
    return fcntl(fd, F_DUPFD_CLOEXEC, 0);
}

static void ingress_proxy_requests_each(void *context, api_requests_visit visit, void *user)
{
    const struct agent *agent = context;
    if (agent->ingress_proxy != NULL)
        request_counts_each(agent->ingress_proxy->counts, visit, user);
}

static void each_limit(void *context, api_limit_visit visit, void *user)
{
    const struct agent *agent = context;
    for (enum ingress_limit limit = 0; limit < INGRESS_LIMITS_COUNT && agent->ingress_proxy != NULL;
         limit++)
        visit(user, ingress_limit_info(limit)->name,
              request_counts_limit_reached(agent->ingress_proxy->counts, limit));
}

void ingress_proxy_each_request_delta(struct agent *agent, request_delta_visit visit, void *user)
{
    if (agent->ingress_proxy != NULL)
        request_counts_each_delta(agent->ingress_proxy->counts, visit, user);
}

void ingress_proxy_open(struct agent *agent)
{
    struct ingress_proxy *ingress_proxy = MEM_NEW(struct ingress_proxy);
    ingress_proxy->agent = agent;
    ingress_proxy->opened_boot_ms = agent_now().boot_ms;
    ingress_proxy->mirror = table_cache_new();
    loop_timer_init(agent, &ingress_proxy->update_timer, ingress_proxy);
    loop_timer_init(agent, &ingress_proxy->resolver_check, ingress_proxy);
    loop_timer_init(agent, &ingress_proxy->urgent_timer, ingress_proxy);
    ingress_proxy->counts = request_counts_new();
    ingress_proxy->ingresses_stale = true;
    for (struct agent_pod *pod = pods_next(agent, NULL); pod != NULL; pod = pods_next(agent, pod))
        mark_client(ingress_proxy, pod->ip);
    /* Keep the ports open if they were open before the agent restarted. */
    ingress_proxy->agent->serves_http =
        has_ingress(agent, NULL) || services_have_routes(core_services(agent->core));
    (void)choose_ports(ingress_proxy);
    agent->ingress_proxy = ingress_proxy;
    ingress_proxy_update_listeners(agent);
    if (ingress_proxy->agent->serves_http)
        runtime_start_ingress_proxy(agent->runtime);
}

void ingress_proxy_close(struct agent *agent)
{
    if (agent->ingress_proxy == NULL)
        return;
    disconnect(agent->ingress_proxy);
    uv_close((uv_handle_t *)&agent->ingress_proxy->update_timer, NULL);
    uv_close((uv_handle_t *)&agent->ingress_proxy->resolver_check, NULL);
    uv_close((uv_handle_t *)&agent->ingress_proxy->urgent_timer, NULL);
}

void ingress_proxy_free(struct agent *agent)
{
    if (agent->ingress_proxy != NULL)
        table_cache_free(agent->ingress_proxy->mirror);
    if (agent->ingress_proxy != NULL)
        request_counts_free(agent->ingress_proxy->counts);
    mem_free(agent->ingress_proxy);
}

const struct api_host_ingress host_ingress = {
    .drain = ingress_drain_await,
    .resume = ingress_drain_cancel,
    .check_certificate = ingress_proxy_check_certificate,
    .each_route = ingress_proxy_requests_each,
    .each_limit = each_limit,
};
