/* Keeps the proxy's table up to date. A change only marks objects in the table cache. A timer then
 * rebuilds their entries within a time budget, and sends the differences. The proxy outlives the
 * agent, so a new agent sends nothing until it has synchronized with its peers. */
#include "src/agent/ingress_proxy/ingress_proxy.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api/api_service.h"
#include "api/ingress.h"
#include "base/assert.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "base/integer.h"
#include "base/memory.h"
#include "base/text.h"
#include "effect/canary_errors.h"
#include "ingress/feed.h"
#include "model/decode/ingress.h"
#include "model/kube/shoal.h"
#include "model/validation/name.h"
#include "network/dns_port.h"
#include "network/podnet.h"
#include "network/ports.h"
#include "runtime/runtime.h"
#include "service/gateway.h"
#include "service/ingress.h"
#include "service/port_requests.h"
#include "shoal/durability.h"
#include "shoal/quarantine.h"
#include "src/agent/agent_internal.h"
#include "src/agent/ingress_proxy/dns_entries.h"
#include "src/agent/ingress_proxy/drain.h"
#include "src/agent/ingress_proxy/ingress_entries.h"
#include "src/agent/ingress_proxy/limit_entries.h"
#include "src/agent/ingress_proxy/network_entries.h"
#include "src/agent/ingress_proxy/request_rates.h"
#include "src/agent/ingress_proxy/service_entries.h"
#include "src/agent/ingress_proxy/settings.h"
#include "src/agent/ingress_proxy/table_cache.h"
#include "src/agent/keys/keys.h"
#include "src/agent/network/services.h"
#include "src/agent/podspec/pod_table.h"
#include "src/agent/state/problems.h"
#include "src/agent/state/step.h"

/* Limits per event loop iteration: the time spent, and how much of a full table is sent. */
#define ITERATION_US     2000
#define SERVICES_MAX     100 /* Number of Services to process between checks of the time budget. */
#define ITERATION_BYTES  ((size_t)256 << 10)
#define UNSENT_BYTES_MAX ((size_t)1 << 20)
/* Maximum time to wait for synchronization with peers before sending a table. Until then, a running
 * proxy has better data than a newly started agent. */
#define SYNC_TIMEOUT_MS 10000
/* Retry interval while the process is restarting. */
#define CONNECT_RETRY_MS 200
/* Reconnect delay after the proxy closes the connection. It is short because the next proxy process
 * is already running. */
#define CONNECT_AGAIN_MS 10
#define READ_BYTES       ((size_t)64 << 10)
/* Interval at which resolv.conf is read for the proxy, which cannot read files. */
#define RESOLVER_MS 1000
/* An early report reads all autoscalers of a namespace, and any client can cause one. The next
 * reports wait this many times as long as the last ones took. */
#define URGENT_PAUSE_FACTOR 4
/* Prefixes of object names in the table cache. */
#define SERVICE_PREFIX     "s/"
#define INGRESS_PREFIX     "i/"
#define ON_DEMAND_PREFIX   "d/" /* Followed by a namespace and a slash. */
#define CLIENT_PREFIX      "c/"
#define PEERS_OBJECT       "p/"
#define DNS_SERVICE_OBJECT SERVICE_PREFIX MODEL_DNS_SERVICE_NAMESPACE "/" MODEL_DNS_SERVICE_NAME

struct ingress_proxy {
    struct agent *agent;
    struct table_cache *mirror;
    uv_timer_t update_timer, resolver_check;
    uint64_t resolver_hash; /* Hash of the contents last sent. */
    uv_pipe_t *pipe;        /* NULL if not connected. */
    bool served;            /* The shim has confirmed that the proxy is running. */
    bool resending;         /* A full table is being sent. */
    boot_ms_t opened_boot_ms;
    uint64_t seen_revision, seen_ingress_revision;
    bool ingresses_stale, services_stale; /* All Ingress or all Service entries must be rebuilt. */
    /* Namespace marked for rebuilding in this iteration. */
    char marked_namespace[MODEL_NAMESPACE_CHARS_MAX + 1];
    uint16_t ports[2];   /* Open Ingress ports. */
    bool is_withheld[2]; /* Only tenants need the port, and it has another owner. */
    struct request_counts *counts;
    uv_timer_t urgent_timer;
    uint64_t urgent_after_us;              /* The end of the pause between early reports. */
    char problem[ERROR_MESSAGE_BYTES_MAX]; /* The problem last logged. */
};

static uint64_t now_us(void)
{
    struct instant now = agent_now();
    return now.boot_ms * 1000 + now.sub_us;
}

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

/* Returns true if the canary is stopped now. */
static bool check_canary(void *user, const char *ingress, uint64_t requests_count,
                         uint64_t failed_count)
{
    struct agent *agent = user;
    char prefix[MODEL_KEY_TEXT_BYTES_MAX], key[2 * MODEL_KEY_TEXT_BYTES_MAX];
    const struct canary_errors errors = {key, requests_count, failed_count};
    TEXT_FORMAT(key, "%s%s", model_key_prefix(&model_kind_ingress, NULL, prefix), ingress);
    agent_step(agent, &(struct event){.kind = EVENT_CANARY, .canary = &errors});
    const struct kube_object_meta *metadata = KUBE_METADATA(core_get(agent->core, key));
    return model_pairs_text(&metadata->annotations, MODEL_ANNOTATION_CANARY_STOPPED)[0] != '\0';
}

static void on_demand_name(const char *namespace_name, struct buf *name)
{
    buf_printf(name, ON_DEMAND_PREFIX "%.*s/", (int)strcspn(namespace_name, "/"), namespace_name);
}

static void report_urgent(void *user, const struct request_delta *deltas, size_t count)
{
    struct ingress_proxy *ingress_proxy = user;
    bool is_on_demand = false;
    for (size_t i = 0; i < count && !is_on_demand; i++) {
        buf_auto_t name = BUF_INIT;
        on_demand_name(deltas[i].service, &name);
        is_on_demand = table_cache_has_prefix(ingress_proxy->mirror, buf_text(&name));
    }
    if (is_on_demand)
        usage_report_early(ingress_proxy->agent, deltas, count);
}

static void on_urgent_timer(uv_timer_t *timer)
{
    struct ingress_proxy *ingress_proxy = timer->data;
    const uint64_t began_us = now_us();
    request_counts_each_urgent(ingress_proxy->counts, report_urgent, ingress_proxy);
    ingress_proxy->urgent_after_us = began_us + (now_us() - began_us) * (1 + URGENT_PAUSE_FACTOR);
}

static void schedule_urgent(struct ingress_proxy *ingress_proxy)
{
    const uint64_t at_us = now_us(), after_us = ingress_proxy->urgent_after_us;
    uv_timer_start(&ingress_proxy->urgent_timer, on_urgent_timer,
                   after_us > at_us ? (after_us - at_us) / 1000 : 0, 0);
}

static void record_limits_reached(struct ingress_proxy *ingress_proxy)
{
    const struct agent *agent = ingress_proxy->agent;
    char uid[17];
    TEXT_FORMAT(uid, "%016llx", (unsigned long long)core_self(agent->core));
    for (enum ingress_limit limit = 0; limit < INGRESS_LIMITS_COUNT; limit++)
        if (request_counts_take_limit(ingress_proxy->counts, limit))
            api_object_event(agent->api, &(struct api_object_event){
                                             .kind = &model_kind_node,
                                             .namespace_name = "",
                                             .name = agent->api_host.node_name,
                                             .uid = uid,
                                             .container = "",
                                             .warning = true,
                                             .reason = ingress_limit_info(limit)->reason,
                                             .message = ingress_limit_info(limit)->message});
}

static void on_read(uv_stream_t *stream, ssize_t count, const uv_buf_t *buffer)
{
    struct ingress_proxy *ingress_proxy = stream->data;
    if ((uv_stream_t *)ingress_proxy->pipe != stream)
        return;
    if (count >= 0 && request_counts_parse(ingress_proxy->counts, buffer->base, (size_t)count)) {
        request_counts_check_canaries(ingress_proxy->counts, check_canary, ingress_proxy->agent);
        record_limits_reached(ingress_proxy);
        schedule_urgent(ingress_proxy);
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

static bool mark_service(void *context, const struct service *service)
{
    struct ingress_proxy *ingress_proxy = context;
    char name[sizeof(SERVICE_PREFIX) + MODEL_NAMESPACE_CHARS_MAX + MODEL_NAME_CHARS_MAX + 2];
    TEXT_FORMAT(name, SERVICE_PREFIX "%s/%s", service->namespace_name, service->name);
    table_cache_mark(ingress_proxy->mirror, name);
    return true;
}

static void mark_on_demand(struct ingress_proxy *ingress_proxy, const char *namespace_name)
{
    buf_auto_t name = BUF_INIT;
    on_demand_name(namespace_name, &name);
    table_cache_mark(ingress_proxy->mirror, buf_text(&name));
}

/* The Services of a route can be in other namespaces. */
static void mark_backends(struct ingress_proxy *ingress_proxy, const struct gateway_report *route)
{
    for (size_t i = 0; route != NULL && route->is_own && i < route->spec.rules_count; i++)
        for (size_t j = 0; j < route->spec.rules[i].backends_count; j++) {
            const char *namespace_name = route->spec.rules[i].backends[j].ref.namespace_name;
            if (model_is_namespace_name(namespace_name))
                mark_on_demand(ingress_proxy, namespace_name);
        }
}

/* Ignores the keys of objects that have no routes. */
static void mark_ingress(struct ingress_proxy *ingress_proxy, const char *text)
{
    char name[MODEL_INGRESS_NAME_BYTES];
    buf_auto_t object = BUF_INIT;
    struct model_key key;
    if (!model_ingress_name(text, name) || !model_key_parse(text, &key))
        return;
    buf_printf(&object, INGRESS_PREFIX "%s/%s", key.namespace_name, name);
    table_cache_mark(ingress_proxy->mirror, buf_text(&object));
    mark_on_demand(ingress_proxy, key.namespace_name);
    /* Start the proxy even if this node has no pods, because clients may connect to any node. */
    runtime_start_ingress_proxy(ingress_proxy->agent->runtime);
}

/* Called when an Ingress gains or loses a host name, or starts or stops exceeding its namespace's
 * budget, and when anything changes that a Gateway or route depends on. */
static void on_problems_changed(void *context, const char *text)
{
    struct ingress_proxy *ingress_proxy = context;
    struct agent *agent = ingress_proxy->agent;
    mark_ingress(ingress_proxy, text);
    mark_backends(ingress_proxy, services_gateway_report(core_services(agent->core), text));
    ingress_record_problems(agent->api, text);
}

/* Marks the objects of a kind in a namespace, or in all if `namespace_name` is NULL. */
static void mark_ingresses(struct ingress_proxy *ingress_proxy, const struct model_kind_info *kind,
                           const char *namespace_name)
{
    CORE_OBJECTS_FOREACH (object, ingress_proxy->agent->core,
                          MODEL_KEY_PREFIX(kind, namespace_name))
        mark_ingress(ingress_proxy, object->key);
}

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

/* Marks changed objects for rebuilding. Returns false if more changes remain. */
static bool mark_changes(struct ingress_proxy *ingress_proxy)
{
    if (ingress_proxy->ingresses_stale) {
        mark_ingresses(ingress_proxy, &model_kind_ingress, NULL);
        mark_ingresses(ingress_proxy, &model_gateway_kinds[MODEL_GATEWAY].info, NULL);
    }
    ingress_proxy->ingresses_stale = false;
    ingress_proxy->marked_namespace[0] = '\0';
    if (!core_refresh_services(ingress_proxy->agent->core, SERVICES_MAX))
        return false;
    const struct services *services = core_services(ingress_proxy->agent->core);
    ingress_proxy->seen_ingress_revision = services_each_changed_ingress(
        services, ingress_proxy->seen_ingress_revision, on_problems_changed, ingress_proxy);
    if (ingress_proxy->services_stale ||
        !services_each_changed(services, ingress_proxy->seen_revision, mark_service,
                               ingress_proxy)) {
        table_cache_mark(ingress_proxy->mirror, PEERS_OBJECT);
        services_each(services, NULL, mark_service, ingress_proxy);
        table_cache_mark(ingress_proxy->mirror,
                         SERVICE_PREFIX MODEL_API_SERVICE_NAMESPACE "/" MODEL_API_SERVICE_NAME);
    }
    ingress_proxy->services_stale = false;
    ingress_proxy->seen_revision = services_revision(services);
    return true;
}

static uint32_t dns_ip_of(const struct agent *agent)
{
    struct address gateway;
    podnet_gateway(agent->podnet, &gateway);
    return load_be32(gateway.ip + 12);
}

static void put_api(struct ingress_proxy *ingress_proxy, struct buf *frames)
{
    struct arena arena;
    arena_init(&arena, 0);
    table_entries_of_service(api_service_build(ingress_proxy->agent->core, &arena), false, frames);
    arena_fini(&arena);
}

static void put_service_entries(const struct agent *agent, const struct service *service,
                                struct buf *frames)
{
    struct model_key key;
    const struct store_object *object =
        model_key_set(&key, MODEL_KIND_SERVICE, service->namespace_name, service->name)
            ? core_get(agent->core, MODEL_KEY_TEXT(&key))
            : NULL;
    /* Before the records, so that those are never visible to other networks. */
    table_entries_of_networks(service, KUBE_METADATA(object), frames);
    if (agent->serves_http) /* First, so that the proxy never has the pods without their limit. */
        table_entries_of_limit(agent->core, service, frames);
    table_entries_of_service(service, agent->serves_http, frames);
    if (agent->serves_http &&
        ingress_is_auth_server(agent->core, service->namespace_name, service->name))
        table_entries_of_auth_server(service, frames);
}

static void put_peers(const struct agent *agent, struct buf *frames)
{
    if (agent->serves_http && keys_are_known(agent))
        table_entries_of_peers(agent->core, keys_current(agent), frames);
}

/* Appends the entries of `object`, which is a name in the table cache. */
static void put_entries(struct ingress_proxy *ingress_proxy, const char *object, struct buf *frames)
{
    char namespace_name[MODEL_NAMESPACE_CHARS_MAX + 1];
    const char *name = object + strlen(SERVICE_PREFIX), *slash = strchr(name, '/');
    if (string_has_prefix(object, CLIENT_PREFIX)) {
        table_entries_of_client(ingress_proxy->agent, (uint32_t)strtoul(name, NULL, 16), frames);
        return;
    }
    if (string_equal(object, PEERS_OBJECT)) {
        put_peers(ingress_proxy->agent, frames);
        return;
    }
    ASSERT(slash != NULL);
    TEXT_FORMAT(namespace_name, "%.*s", (int)(slash - name), name);
    if (string_has_prefix(object, ON_DEMAND_PREFIX)) {
        table_entries_on_demand(ingress_proxy->agent->core, namespace_name, frames);
        return;
    }
    if (string_has_prefix(object, INGRESS_PREFIX)) {
        char key[MODEL_KEY_TEXT_BYTES_MAX];
        if (!model_ingress_key(namespace_name, slash + 1, key))
            return;
        core_enter(ingress_proxy->agent->core, key);
        table_entries_of_ingress(ingress_proxy->agent, key, frames);
        core_leave(ingress_proxy->agent->core);
        return;
    }
    const struct service *service =
        services_find(core_services(ingress_proxy->agent->core), namespace_name, slash + 1);
    if (service != NULL)
        put_service_entries(ingress_proxy->agent, service, frames);
    else if (string_equal(name, MODEL_API_SERVICE_NAMESPACE "/" MODEL_API_SERVICE_NAME))
        put_api(ingress_proxy, frames);
    else if (string_equal(object, DNS_SERVICE_OBJECT))
        table_entries_of_dns_service(dns_ip_of(ingress_proxy->agent), frames);
    if (string_equal(object, DNS_SERVICE_OBJECT)) /* It is rebuilt whenever the subnet changes. */
        table_entries_of_pod_range(ingress_proxy->agent, frames);
}

/* Rebuilds the frames of marked objects. Returns false if some remain. */
static bool rebuild_marked(struct ingress_proxy *ingress_proxy, uint64_t end_us,
                           struct buf *changes)
{
    const char *object;
    while ((object = table_cache_marked(ingress_proxy->mirror)) != NULL) {
        struct buf frames = BUF_INIT;
        put_entries(ingress_proxy, object, &frames);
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
            agent_now().boot_ms >= ingress_proxy->opened_boot_ms + SYNC_TIMEOUT_MS);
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
    bool done = mark_changes(ingress_proxy) && rebuild_marked(ingress_proxy, end_us, &frames);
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

/* `problem` is the shim's, and names the ports on which it cannot listen. */
static void note_proxy_ports(const struct ingress_proxy *ingress_proxy, const char *problem)
{
    for (size_t i = 0; i < 2 && ingress_proxy->agent->podnet != NULL; i++) {
        char text[24];
        TEXT_FORMAT(text, "TCP port %u:", ingress_proxy->ports[i]);
        podnet_note_proxy(ingress_proxy->agent->podnet, i,
                          ingress_proxy->ports[i] == 0    ? PODNET_PROXY_CLOSED
                          : strstr(problem, text) != NULL ? PODNET_PROXY_FAILED
                                                          : PODNET_PROXY_OPEN);
    }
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
    note_proxy_ports(ingress_proxy, ingress_proxy->problem);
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
    const struct runtime_ingress_proxy served = {.dns_ip = dns_ip_of(agent),
                                                 .dns_port = PODNET_DNS_SERVER_PORT,
                                                 .http_port = agent->ingress_proxy->ports[0],
                                                 .https_port = agent->ingress_proxy->ports[1]};
    note_proxy_ports(agent->ingress_proxy, agent->ingress_proxy->problem);
    runtime_serve_ingress_proxy(agent->runtime, &served);
}

/* Marks one namespace's Ingresses for rebuilding, so that a changed Secret does not rebuild all
 * Ingresses. */
static void mark_namespace(struct ingress_proxy *ingress_proxy, const char *namespace_name)
{
    if (!ingress_proxy->ingresses_stale &&
        !string_equal(ingress_proxy->marked_namespace, namespace_name))
        mark_ingresses(ingress_proxy, &model_kind_ingress, namespace_name);
    TEXT_COPY(ingress_proxy->marked_namespace, namespace_name);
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
        mark_ingress(agent->ingress_proxy, model_key_format(key, text));
    else if (scope == INGRESS_SCOPE_ON_DEMAND)
        mark_on_demand(agent->ingress_proxy, key->namespace_name);
    else if (scope == INGRESS_SCOPE_NAMESPACE)
        mark_namespace(agent->ingress_proxy, key->namespace_name);
    else
        agent->ingress_proxy->ingresses_stale = true;
    schedule(agent->ingress_proxy, 0);
}

void ingress_proxy_service_changed(struct agent *agent, const struct model_key *key)
{
    const struct service service = {.namespace_name = key->namespace_name, .name = key->name};
    if (agent->ingress_proxy == NULL || !agent->serves_http)
        return;
    (void)mark_service(agent->ingress_proxy, &service);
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
