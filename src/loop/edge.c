#include "edge.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "api/ingress.h"
#include "apiservice.h"
#include "base/assert.h"
#include "base/hash.h"
#include "base/memory.h"
#include "edge/feed.h"
#include "edge_counts.h"
#include "edge_entries.h"
#include "edge_ingress.h"
#include "edge_mirror.h"
#include "problems.h"
#include "quarantine.h"
#include "service/ingress.h"
#include "services.h"
#include "spec/kind.h"

/* Limits on the time spent, and the part of a full table sent, in one loop iteration. */
#define TURN_US          2000
#define SERVICES_MAX     100 /* Processed between two reads of the clock. */
#define TURN_BYTES       ((size_t)256 << 10)
#define UNSENT_BYTES_MAX ((size_t)1 << 20)
/* A running proxy has better data than an agent that has just started. The agent sends nothing
 * until it has synchronized with its peers or this time has passed. */
#define SILENCE_MS_MAX 10000
/* Retry interval while the process is restarting. */
#define CONNECT_RETRY_MS 200
/* Delay after the process closes the connection. Its replacement is already running. */
#define CONNECT_AGAIN_MS 10
#define READ_BYTES       ((size_t)64 << 10)
/* The process cannot see the node's files. The agent checks this one for changes once a second. */
#define RESOLVER_PATH      "/etc/resolv.conf"
#define RESOLVER_MS        1000
#define RESOLVER_BYTES_MAX ((size_t)16 << 10)
/* Prefixes of object names in the table cache. */
#define SERVICE_PREFIX "s/"
#define INGRESS_PREFIX "i/"

struct edge {
    struct agent *agent;
    struct edge_mirror *mirror;
    uv_timer_t turn, resolver_check;
    uint64_t resolver_hash; /* Hash of the contents last sent. */
    uv_pipe_t *pipe;        /* NULL if not connected. */
    bool served;            /* The shim has confirmed that it serves the proxy. */
    bool repeating;         /* A full table is being sent. */
    boot_ms_t opened_boot_ms;
    uint64_t seen_revision, seen_ingress_revision;
    bool ingresses_stale, services_stale;                /* All of them must be rebuilt. */
    char marked_namespace[SPEC_NAMESPACE_CHARS_MAX + 1]; /* Marked since the last iteration. */
    bool serves_http;                                    /* The cluster has Ingresses. */
    uint16_t ports[2];                                   /* Open Ingress ports. */
    struct edge_counts *counts;
    char trouble[ERROR_MESSAGE_BYTES_MAX]; /* The problem last logged. */
};

static uint64_t now_us(void)
{
    struct instant now = agent_now();
    return now.boot_ms * 1000 + now.sub_us;
}

static void on_turn(uv_timer_t *timer);

/* Schedules an update in a later loop iteration. A timer that restarts itself without delay would
 * starve everything else. */
static void plan(struct edge *edge, uint64_t delay_ms)
{
    if (edge->served && !edge->agent->closing)
        (void)uv_timer_start(&edge->turn, on_turn, delay_ms > 0 ? delay_ms : 1, 0);
}

/* ---- the connection */

struct write {
    uv_write_t request;
    struct edge *edge;
    uint8_t *data;
};

static void on_pipe_closed(uv_handle_t *handle)
{
    mem_free(handle);
}

static void disconnect(struct edge *edge)
{
    if (edge->pipe != NULL)
        uv_close((uv_handle_t *)edge->pipe, on_pipe_closed);
    edge->pipe = NULL;
    (void)uv_timer_stop(&edge->resolver_check);
    edge->repeating = false;
}

static void on_written(uv_write_t *request, int status)
{
    struct write *write = request->data;
    if (status == 0)
        plan(write->edge, 0);
    mem_free(write->data);
    mem_free(write);
}

static void send_frames(struct edge *edge, struct buf *frames)
{
    size_t size_bytes;
    if (edge->pipe == NULL || frames->size_bytes == 0) {
        buf_fini(frames);
        return;
    }
    struct write *write = MEM_NEW(struct write);
    write->edge = edge;
    write->data = buf_take(frames, &size_bytes);
    write->request.data = write;
    uv_buf_t buffer = uv_buf_init((char *)write->data, (unsigned)size_bytes);
    if (uv_write(&write->request, (uv_stream_t *)edge->pipe, &buffer, 1, on_written) < 0)
        on_written(&write->request, UV_EPIPE); /* The read callback detects the disconnect. */
}

static void on_alloc(uv_handle_t *handle, size_t suggested_bytes, uv_buf_t *ret_buffer)
{
    static char bytes[READ_BYTES];
    (void)handle;
    (void)suggested_bytes;
    *ret_buffer = uv_buf_init(bytes, sizeof(bytes));
}

static bool judge_canary(void *user, const char *ingress, uint64_t requests_count,
                         uint64_t failed_count)
{
    const struct agent *agent = user;
    return api_canary_failed(agent->api, ingress, requests_count, failed_count);
}

static void on_read(uv_stream_t *stream, ssize_t count, const uv_buf_t *buffer)
{
    struct edge *edge = stream->data;
    if ((uv_stream_t *)edge->pipe != stream)
        return;
    if (count >= 0 && edge_counts_take(edge->counts, buffer->base, (size_t)count)) {
        edge_counts_judge(edge->counts, judge_canary, edge->agent);
        return;
    }
    disconnect(edge);
    plan(edge, CONNECT_AGAIN_MS);
}

static void put_settings(const struct agent_options *options, struct buf *frames)
{
    struct buf value = BUF_INIT;
    edge_put_text(&value, CLUSTER_DOMAIN);
    edge_put(frames, EDGE_DOMAIN, (struct bytes){0}, (struct bytes){value.data, value.size_bytes});
    buf_fini(&value);
    edge_put(frames, EDGE_TRUSTED_PROXIES, (struct bytes){0},
             (struct bytes){(const uint8_t *)options->trusted_proxies,
                            options->trusted_proxies_count * sizeof(struct cidr)});
}

/* Appends the node's resolver configuration if it has changed or `always` is set. */
static void put_resolver(struct edge *edge, bool always, struct buf *frames)
{
    uint8_t text[RESOLVER_BYTES_MAX];
    int fd = open(RESOLVER_PATH, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    ssize_t count = fd >= 0 ? read(fd, text, sizeof(text) - 1) : 0;
    size_t size_bytes = count > 0 ? (size_t)count : 0;
    if (fd >= 0)
        close(fd);
    text[size_bytes++] = '\n'; /* An empty value would remove the entry. */
    uint64_t hash = hash64(text, size_bytes, 0);
    if (always || hash != edge->resolver_hash)
        edge_put(frames, EDGE_RESOLVER, (struct bytes){0}, (struct bytes){text, size_bytes});
    edge->resolver_hash = hash;
}

static void on_resolver_check(uv_timer_t *timer)
{
    struct buf frames = BUF_INIT;
    put_resolver(timer->data, false, &frames);
    send_frames(timer->data, &frames);
}

static bool connect_edge(struct edge *edge)
{
    struct error error = ERROR_INIT;
    struct buf frames = BUF_INIT;
    int fd = runtime_connect_edge(edge->agent->runtime, &error);
    if (fd < 0)
        return false;
    edge->pipe = MEM_NEW(uv_pipe_t);
    ASSERT(uv_pipe_init(edge->agent->loop, edge->pipe, 0) == 0);
    edge->pipe->data = edge;
    ASSERT(uv_pipe_open(edge->pipe, fd) == 0);
    ASSERT(uv_read_start((uv_stream_t *)edge->pipe, on_alloc, on_read) == 0);
    edge_counts_clear(edge->counts);
    edge_put(&frames, EDGE_BEGIN, (struct bytes){0}, (struct bytes){0});
    put_settings(edge->agent->options, &frames);
    put_resolver(edge, true, &frames);
    (void)uv_timer_start(&edge->resolver_check, on_resolver_check, RESOLVER_MS, RESOLVER_MS);
    edge_mirror_rewind(edge->mirror);
    edge->repeating = true;
    send_frames(edge, &frames);
    return true;
}

/* ---- building the table */

static bool mark_service(void *context, const struct service *service)
{
    struct edge *edge = context;
    char name[sizeof(SERVICE_PREFIX) + SPEC_NAMESPACE_CHARS_MAX + SPEC_NAME_CHARS_MAX + 2];
    (void)snprintf(name, sizeof(name), SERVICE_PREFIX "%s/%s", service->namespace_name,
                   service->name);
    edge_mirror_mark(edge->mirror, name);
    return true;
}

static void mark_ingress(struct edge *edge, const struct spec_key *key)
{
    char name[sizeof(INGRESS_PREFIX) + SPEC_NAMESPACE_CHARS_MAX + SPEC_NAME_CHARS_MAX + 2];
    (void)snprintf(name, sizeof(name), INGRESS_PREFIX "%s/%s", key->namespace_name, key->name);
    edge_mirror_mark(edge->mirror, name);
    runtime_start_edge(edge->agent->runtime); /* Clients also connect to nodes without pods. */
}

static bool visit_ingress(void *context, const struct brain_object *object)
{
    struct spec_key key;
    if (spec_key_parse(object->key, &key))
        mark_ingress(context, &key);
    return true;
}

/* Handles an Ingress that has gained or lost a host name, or its place in the budget. */
static void on_problems_changed(void *context, const char *text)
{
    struct edge *edge = context;
    struct spec_key key;
    if (spec_key_parse(text, &key))
        mark_ingress(edge, &key);
    ingress_record_problems(edge->agent->api, text);
}

/* Visits the Ingresses of a namespace, or of all if `namespace_name` is NULL. */
static void each_ingress(const struct agent *agent, const char *namespace_name,
                         brain_object_visit visit, void *context)
{
    char prefix[SPEC_KEY_TEXT_BYTES_MAX];
    brain_each_object(agent->brain, spec_key_prefix(&spec_kind_ingress, namespace_name, prefix),
                      visit, context);
}

/* Returns false if there are more changes to process. */
static bool mark_changes(struct edge *edge)
{
    if (edge->ingresses_stale)
        each_ingress(edge->agent, NULL, visit_ingress, edge);
    edge->ingresses_stale = false;
    edge->marked_namespace[0] = '\0';
    if (!brain_refresh_services(edge->agent->brain, SERVICES_MAX))
        return false;
    const struct services *services = brain_services(edge->agent->brain);
    edge->seen_ingress_revision = services_each_changed_ingress(
        services, edge->seen_ingress_revision, on_problems_changed, edge);
    if (edge->services_stale ||
        !services_each_changed(services, edge->seen_revision, mark_service, edge)) {
        services_each(services, NULL, mark_service, edge);
        edge_mirror_mark(edge->mirror,
                         SERVICE_PREFIX SPEC_API_SERVICE_NAMESPACE "/" SPEC_API_SERVICE_NAME);
    }
    edge->services_stale = false;
    edge->seen_revision = services_revision(services);
    return true;
}

static void put_api(struct edge *edge, struct buf *frames)
{
    struct arena arena;
    arena_init(&arena, 0);
    edge_entries_of_service(apiservice_make(edge->agent, &arena), false, frames);
    arena_fini(&arena);
}

/* Appends the entries of `object`, which is a name in the table cache. */
static void put_entries(struct edge *edge, const char *object, struct buf *frames)
{
    char namespace_name[SPEC_NAMESPACE_CHARS_MAX + 1];
    const char *name = object + strlen(SERVICE_PREFIX), *slash = strchr(name, '/');
    ASSERT(slash != NULL);
    (void)snprintf(namespace_name, sizeof(namespace_name), "%.*s", (int)(slash - name), name);
    if (strncmp(object, INGRESS_PREFIX, strlen(INGRESS_PREFIX)) == 0) {
        char key[SPEC_KEY_TEXT_BYTES_MAX];
        (void)snprintf(key, sizeof(key), "ingresses.networking.k8s.io/%s", name);
        brain_enter(edge->agent->brain, key);
        edge_entries_of_ingress(edge->agent, namespace_name, slash + 1, frames);
        brain_leave(edge->agent->brain);
        return;
    }
    const struct service *service =
        services_find(brain_services(edge->agent->brain), namespace_name, slash + 1);
    if (service != NULL)
        edge_entries_of_service(service, edge->serves_http, frames);
    else if (strcmp(name, SPEC_API_SERVICE_NAMESPACE "/" SPEC_API_SERVICE_NAME) == 0)
        put_api(edge, frames);
}

/* Rebuilds the frames of marked objects. Returns false if some remain. */
static bool work_off(struct edge *edge, uint64_t end_us, struct buf *changes)
{
    const char *object;
    while ((object = edge_mirror_marked(edge->mirror)) != NULL) {
        struct buf frames = BUF_INIT;
        put_entries(edge, object, &frames);
        if (strncmp(object, SERVICE_PREFIX, strlen(SERVICE_PREFIX)) == 0 &&
            !edge_mirror_admit(edge->mirror, object, &frames))
            agent_log(edge->agent,
                      "Service %s has no DNS records and gets no Ingress requests: its namespace "
                      "exceeds the limit of %zu MiB",
                      object + strlen(SERVICE_PREFIX), EDGE_MIRROR_GROUP_BYTES_MAX >> 20);
        edge_mirror_set(edge->mirror, object, &frames, changes);
        if (now_us() >= end_us || changes->size_bytes >= TURN_BYTES)
            return edge_mirror_marked(edge->mirror) == NULL;
    }
    return true;
}

/* Appends the next part of the full table for a new process. */
static void repeat(struct edge *edge, struct buf *frames)
{
    while (edge->repeating && frames->size_bytes < TURN_BYTES)
        if (!edge_mirror_repeat(edge->mirror, frames)) {
            edge_put(frames, EDGE_END, (struct bytes){0}, (struct bytes){0});
            edge->repeating = false;
        }
}

static bool knows_enough(const struct edge *edge)
{
    return brain_synced(edge->agent->brain) ||
           agent_now().boot_ms >= edge->opened_boot_ms + SILENCE_MS_MAX;
}

/* Chooses the Ingress ports. A port that a Service uses is left closed, because a Service cannot
 * take a port that a host process listens on. Returns true if the ports changed. */
static bool choose_ports(struct edge *edge)
{
    const struct services *services = brain_services(edge->agent->brain);
    const uint16_t *all = services_ingress_ports(services);
    bool changed = false;
    for (size_t i = 0; i < 2; i++) {
        bool open = edge->serves_http && !edge->agent->leaves &&
                    services_at_port(services, SPEC_PROTOCOL_TCP, all[i]) == NULL;
        uint16_t port = open ? all[i] : 0;
        changed |= port != edge->ports[i];
        edge->ports[i] = port;
    }
    return changed;
}

/* Opens the ports when the first Ingress is created and closes them after the last is deleted. */
static void follow_ingresses(struct edge *edge)
{
    if (!knows_enough(edge))
        return;
    bool serves = edge_mirror_has(edge->mirror, INGRESS_PREFIX);
    if (serves != edge->serves_http)
        edge->services_stale = true; /* Adds or removes the Services' backends. */
    edge->serves_http = serves;
    if (choose_ports(edge))
        edge_serve_here(edge->agent);
}

static void on_turn(uv_timer_t *timer)
{
    struct edge *edge = timer->data;
    struct buf frames = BUF_INIT;
    uint64_t end_us = now_us() + TURN_US;
    /* Process all marked objects first, so that a new process gets a complete table. */
    bool done = mark_changes(edge) && work_off(edge, end_us, &frames);
    if (done)
        follow_ingresses(edge);
    if (!done || edge->services_stale) {
        send_frames(edge, &frames);
        plan(edge, 0);
        return;
    }
    if (edge->pipe == NULL) {
        buf_fini(&frames);
        if (!knows_enough(edge) || !connect_edge(edge))
            plan(edge, CONNECT_RETRY_MS);
        return;
    }
    put_resolver(edge, false, &frames);
    if (uv_stream_get_write_queue_size((uv_stream_t *)edge->pipe) < UNSENT_BYTES_MAX)
        repeat(edge, &frames);
    send_frames(edge, &frames); /* `on_written` sends the rest. */
}

/* ---- the interface */

void edge_serving(struct agent *agent, const char *trouble)
{
    struct edge *edge = agent->edge;
    if (edge == NULL)
        return;
    agent_problem(agent, "IngressUnavailable", PROBLEM_ERROR, trouble);
    (void)snprintf(edge->trouble, sizeof(edge->trouble), "%s", trouble != NULL ? trouble : "");
    edge->served = true;
    services_try_again(agent); /* A Service may be waiting for an Ingress port. */
    plan(edge, 0);
}

struct limit_usage edge_largest_namespace(const struct agent *agent)
{
    size_t size_bytes = agent->edge != NULL ? edge_mirror_largest_bytes(agent->edge->mirror) : 0;
    return (struct limit_usage){size_bytes, EDGE_MIRROR_GROUP_BYTES_MAX};
}

void edge_services_changed(struct agent *agent)
{
    if (agent->edge != NULL)
        plan(agent->edge, 0);
}

void edge_serve_here(struct agent *agent)
{
    struct address gateway;
    podnet_gateway(agent->podnet, &gateway);
    const struct runtime_edge served = {.dns_ip = (uint32_t)gateway.ip[12] << 24 |
                                                  (uint32_t)gateway.ip[13] << 16 |
                                                  (uint32_t)gateway.ip[14] << 8 | gateway.ip[15],
                                        .http_port = agent->edge->ports[0],
                                        .https_port = agent->edge->ports[1]};
    runtime_serve_edge(agent->runtime, &served);
}

/* Marks only one namespace's Ingresses, so that its Secrets do not cause all others to be
 * rebuilt. */
static void mark_namespace(struct edge *edge, const char *namespace_name)
{
    if (!edge->ingresses_stale && strcmp(edge->marked_namespace, namespace_name) != 0)
        each_ingress(edge->agent, namespace_name, visit_ingress, edge);
    (void)snprintf(edge->marked_namespace, sizeof(edge->marked_namespace), "%s", namespace_name);
}

void edge_object_changed(struct agent *agent, struct bytes key)
{
    char text[SPEC_KEY_TEXT_BYTES_MAX];
    struct spec_key parsed;
    if (agent->edge == NULL || key.size_bytes >= sizeof(text))
        return;
    memcpy(text, key.data, key.size_bytes);
    text[key.size_bytes] = '\0';
    const struct spec_kind_info *kind = spec_key_kind(text);
    if (kind == &spec_kind_ingress && spec_key_parse(text, &parsed))
        mark_ingress(agent->edge, &parsed);
    else if ((kind == &spec_kind_secret || kind == &spec_kind_canaryprogress) &&
             spec_key_parse(text, &parsed))
        mark_namespace(agent->edge, parsed.namespace_name);
    else if (kind == &spec_kind_ingressclass)
        agent->edge->ingresses_stale = true;
    else
        return;
    plan(agent->edge, 0);
}

void edge_keys_changed(struct agent *agent)
{
    if (agent->edge == NULL)
        return;
    agent->edge->ingresses_stale = true;
    plan(agent->edge, 0);
}

int edge_close_ports(struct agent *agent)
{
    struct edge *edge = agent->edge;
    int fd = -1;
    ASSERT(agent->leaves);
    if (edge == NULL || !choose_ports(edge))
        return -1;
    edge_serve_here(agent);
    if (edge->pipe == NULL || uv_fileno((uv_handle_t *)edge->pipe, &fd) < 0)
        return -1;
    return fcntl(fd, F_DUPFD_CLOEXEC, 0);
}

bool edge_serves_http(const struct agent *agent)
{
    return agent->edge != NULL && agent->edge->serves_http;
}

void edge_requests_each(void *context, api_requests_visit visit, void *user)
{
    const struct agent *agent = context;
    if (agent->edge != NULL)
        edge_counts_each(agent->edge->counts, visit, user);
}

void edge_requests_growth(struct agent *agent, edge_growth_visit visit, void *user)
{
    if (agent->edge != NULL)
        edge_counts_growth(agent->edge->counts, visit, user);
}

static bool note_ingress(void *context, const struct brain_object *object)
{
    (void)object;
    *(bool *)context = true;
    return false;
}

void edge_open(struct agent *agent)
{
    struct edge *edge = MEM_NEW(struct edge);
    edge->agent = agent;
    edge->opened_boot_ms = agent_now().boot_ms;
    edge->mirror = edge_mirror_new();
    ASSERT(uv_timer_init(agent->loop, &edge->turn) == 0);
    ASSERT(uv_timer_init(agent->loop, &edge->resolver_check) == 0);
    edge->turn.data = edge->resolver_check.data = edge;
    edge->counts = edge_counts_new();
    edge->ingresses_stale = true;
    /* Keep the ports open that a previous agent opened. */
    each_ingress(agent, NULL, note_ingress, &edge->serves_http);
    (void)choose_ports(edge);
    agent->edge = edge;
    edge_serve_here(agent);
    if (edge->serves_http)
        runtime_start_edge(agent->runtime);
}

void edge_close(struct agent *agent)
{
    if (agent->edge == NULL)
        return;
    disconnect(agent->edge);
    uv_close((uv_handle_t *)&agent->edge->turn, NULL);
    uv_close((uv_handle_t *)&agent->edge->resolver_check, NULL);
}

void edge_free(struct agent *agent)
{
    if (agent->edge != NULL)
        edge_mirror_free(agent->edge->mirror);
    if (agent->edge != NULL)
        edge_counts_free(agent->edge->counts);
    mem_free(agent->edge);
}
