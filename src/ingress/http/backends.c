#include "src/ingress/http/backends.h"

#include <string.h>

#include <bsd/sys/queue.h>
#include <openssl/ssl.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/hash.h"
#include "base/memory.h"
#include "base/tree.h"
#include "ingress/feed.h"
#include "src/ingress/http2/h2_pod.h"
#include "tls/policy.h"

/* How long an idle connection is pooled. Typical servers time out after 2 to 75 s. */
#define IDLE_MS_MAX 10000
#define PENALTY_MS  5000
/* A request waits for one of at most this many pods. */
#define CANDIDATES_MAX 256

struct idle {
    TAILQ_ENTRY(idle) entry; /* Most recent first. */
    struct pod *pod;
    struct backends *backends;
    struct stream *stream;
    uint64_t since_ms;
};
TAILQ_HEAD(idle_queue, idle);

/* Freed when no backend lists it and it has no open request. */
struct pod {
    struct balance_pod balance; /* Must be first; pointers to it are cast to the pod. */
    RB_ENTRY(pod) node;
    uint32_t ip;
    uint16_t port;
    size_t listed_count; /* Backends that list the pod. */
    size_t taking_count; /* Backends that send it new requests. */
    /* It is terminating, not Ready or silent. It keeps no idle connection, because its node may be
     * waiting for those to close, or be dead. */
    bool is_leaving;
    /* The index of both arrays is 1 for TLS. */
    struct idle_queue idle[2];
    struct h2_pod *h2[2]; /* The connection for new requests, or NULL. */
};

struct backend {
    RB_ENTRY(backend) node;
    struct balance_pod **pods; /* Pods that get new requests. */
    size_t pods_count;
    size_t ready_count; /* How many of `pods` are not terminating. */
    bool is_silent;
    struct pod **listed; /* All pods, including draining ones. */
    size_t listed_count;
    size_t held_count; /* Number of routes that refer to this backend. */
    size_t next;       /* The next round-robin turn. */
    struct pod_limit *limit;
    char *key;
};

static int compare_pods(const struct pod *a, const struct pod *b)
{
    if (a->ip != b->ip)
        return a->ip < b->ip ? -1 : 1;
    return a->port < b->port ? -1 : a->port > b->port;
}

RB_HEAD(pods, pod);
TREE_GENERATE(pods, pod, node, compare_pods)
RB_HEAD(backend_tree, backend);
TREE_GENERATE_BY_STRING(backend_tree, backend, node, key)

struct backends {
    uv_loop_t *loop;
    struct account *idle_account;
    SSL_CTX *tls[2]; /* Created on first use. The index is 1 for HTTP/2. */
    struct pods pods;
    struct backend_tree all;
    size_t first; /* The round-robin position at which new backends start. */
};

struct backends *backends_new(uv_loop_t *loop, struct account *idle_account, uint64_t seed)
{
    struct backends *backends = MEM_NEW(struct backends);
    backends->loop = loop;
    backends->idle_account = idle_account;
    backends->first = (size_t)seed;
    RB_INIT(&backends->pods);
    RB_INIT(&backends->all);
    return backends;
}

/* ---- Idle connections */

static struct stream *forget_idle(struct idle *idle)
{
    struct stream *stream = idle->stream;
    TAILQ_REMOVE(&idle->pod->idle[stream_has_tls(stream)], idle, entry);
    mem_free(idle);
    stream_close_charge(stream);
    return stream;
}

/* The pod closed an idle connection or sent unexpected data. */
static void on_idle_ended(void *user)
{
    stream_close(forget_idle(user));
}

static void on_idle_received(void *user, struct bytes data)
{
    stream_close(forget_idle(user));
}

static void close_idle(struct pod *pod)
{
    for (size_t tls = 0; tls < ARRAY_LENGTH(pod->idle); tls++)
        while (!TAILQ_EMPTY(&pod->idle[tls]))
            stream_close(forget_idle(TAILQ_FIRST(&pod->idle[tls])));
}

static void release_h2(struct pod *pod)
{
    for (size_t tls = 0; tls < ARRAY_LENGTH(pod->h2); tls++)
        h2_pod_free(pod->h2[tls]);
}

void pod_keep_idle(struct backends *backends, struct pod *pod, struct stream *stream)
{
    if (pod->taking_count == 0 || pod->is_leaving) {
        stream_close(stream);
        return;
    }
    struct idle *idle = MEM_NEW(struct idle);
    const struct stream_events events = {
        .user = idle, .received = on_idle_received, .ended = on_idle_ended};
    *idle = (struct idle){
        .pod = pod, .backends = backends, .stream = stream, .since_ms = uv_now(backends->loop)};
    TAILQ_INSERT_HEAD(&pod->idle[stream_has_tls(stream)], idle, entry);
    stream_set_events(stream, &events);
    stream_open_charge(stream, backends->idle_account, (struct charge_address){{0}});
    stream_resume(stream);
}

struct stream *pod_take_idle(struct backends *backends, struct pod *pod, bool tls,
                             uint64_t idle_ms_max)
{
    struct idle *idle = TAILQ_FIRST(&pod->idle[tls]);
    if (idle == NULL || uv_now(backends->loop) - idle->since_ms > idle_ms_max)
        return NULL;
    return forget_idle(idle);
}

/* Pods usually have self-signed certificates, and the proxy finds them by their address. Like
 * ingress-nginx by default, it therefore verifies no certificate and sends no server name. */
static SSL_CTX *tls_context(struct backends *backends, bool h2)
{
    static const unsigned char protocols[] = "\2h2"; /* gRPC servers require ALPN. */
    if (backends->tls[h2] != NULL)
        return backends->tls[h2];
    SSL_CTX *context = backends->tls[h2] = tls_policy_context_new(TLS_CLIENT);
    (void)SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS);
    if (h2)
        ASSERT(SSL_CTX_set_alpn_protos(context, protocols, sizeof(protocols) - 1) == 0);
    return context;
}

struct stream *pod_connect(struct backends *backends, struct pod *pod, struct pod_protocol protocol,
                           struct charge *charge, const struct stream_events *events)
{
    const struct stream_pod to = {pod->ip, pod->port,
                                  protocol.tls ? tls_context(backends, protocol.h2) : NULL};
    if (protocol.h2)
        return h2_pod_connect(&pod->h2[protocol.tls], backends->loop, to, charge,
                              backends->idle_account, events);
    return stream_connect_pod(backends->loop, to, events);
}

void backends_sweep(struct backends *backends)
{
    uint64_t now_ms = uv_now(backends->loop);
    struct pod *pod;
    RB_FOREACH (pod, pods, &backends->pods) {
        struct idle *idle;
        for (size_t tls = 0; tls < ARRAY_LENGTH(pod->idle); tls++)
            while ((idle = TAILQ_LAST(&pod->idle[tls], idle_queue)) != NULL &&
                   now_ms - idle->since_ms >= IDLE_MS_MAX)
                stream_close(forget_idle(idle));
    }
}

/* ---- Pods */

static struct pod *find_or_add_pod(struct backends *backends, uint32_t ip, uint16_t port)
{
    struct pod key = {.ip = ip, .port = port};
    struct pod *pod = RB_FIND(pods, &backends->pods, &key);
    if (pod != NULL)
        return pod;
    pod = MEM_NEW(struct pod);
    pod->ip = ip;
    pod->port = port;
    TAILQ_INIT(&pod->idle[0]);
    TAILQ_INIT(&pod->idle[1]);
    RB_INSERT(pods, &backends->pods, pod);
    return pod;
}

static void drop_unneeded(struct backends *backends, struct pod *pod)
{
    if (pod->taking_count == 0 || pod->is_leaving)
        close_idle(pod);
    if (pod->is_leaving && pod->balance.open_count == 0)
        release_h2(pod);
    if (pod->listed_count > 0 || pod->balance.open_count > 0)
        return;
    RB_REMOVE(pods, &backends->pods, pod);
    release_h2(pod);
    mem_free(pod);
}

void pod_leave(struct backends *backends, struct pod *pod)
{
    ASSERT(pod->balance.open_count > 0);
    pod->balance.open_count--;
    drop_unneeded(backends, pod);
}

void pod_connect_failed(struct backends *backends, struct pod *pod)
{
    pod->balance.avoid_until_boot_ms = uv_now(backends->loop) + PENALTY_MS;
    close_idle(pod);
}

void pod_note_response(struct pod *pod, bool has_failed)
{
    balance_note_response(&pod->balance, has_failed);
}

/* ---- Backends */

static struct backend *find_or_add_backend(struct backends *backends, const char *name,
                                           size_t name_bytes)
{
    struct backend key = {.key = mem_strndup(name, name_bytes)};
    struct backend *backend = RB_FIND(backend_tree, &backends->all, &key);
    if (backend != NULL) {
        mem_free(key.key);
        return backend;
    }
    backend = MEM_NEW(struct backend);
    backend->key = key.key;
    backend->next = backends->first;
    RB_INSERT(backend_tree, &backends->all, backend);
    return backend;
}

static void drop_backend(struct backends *backends, struct backend *backend)
{
    if (backend->listed_count > 0 || backend->held_count > 0)
        return;
    RB_REMOVE(backend_tree, &backends->all, backend);
    mem_free(backend->key);
    mem_free(backend);
}

/* Adds the pods in the value. Returns false if it is malformed. */
static bool list_pods(struct backends *backends, struct backend *backend, struct bytes value)
{
    struct ingress_reader reader = {value.data, value.data + value.size_bytes, false};
    size_t listed_capacity = 0, capacity = 0;
    while (ingress_has_more(&reader)) {
        uint32_t ip = (uint32_t)ingress_take_number(&reader, 4);
        uint16_t port = (uint16_t)ingress_take_number(&reader, 2);
        const uint64_t role = ingress_take_number(&reader, 1);
        const bool takes = role != INGRESS_POD_DRAINING;
        struct pod *pod = find_or_add_pod(backends, ip, port);
        pod->listed_count++;
        pod->taking_count += takes;
        pod->is_leaving = role != INGRESS_POD_READY;
        backend->ready_count += role == INGRESS_POD_READY || role == INGRESS_POD_SILENT;
        backend->is_silent |= role == INGRESS_POD_SILENT;
        MEM_GROW(backend->listed, backend->listed_count, listed_capacity);
        backend->listed[backend->listed_count++] = pod;
        if (!takes)
            continue;
        MEM_GROW(backend->pods, backend->pods_count, capacity);
        backend->pods[backend->pods_count++] = &pod->balance;
    }
    return !reader.bad;
}

bool backends_set(struct backends *backends, struct bytes key, struct bytes value)
{
    struct backend *backend = find_or_add_backend(backends, (const char *)key.data, key.size_bytes);
    struct balance_pod **old_pods = backend->pods;
    struct pod **old = backend->listed;
    size_t old_pods_count = backend->pods_count, old_count = backend->listed_count;
    backend->pods = NULL;
    backend->listed = NULL;
    backend->pods_count = backend->ready_count = backend->listed_count = 0;
    backend->is_silent = false;
    bool good = list_pods(backends, backend, value);
    for (size_t i = 0; i < old_pods_count; i++)
        ((struct pod *)(void *)old_pods[i])->taking_count--;
    for (size_t i = 0; i < old_count; i++) {
        old[i]->listed_count--;
        drop_unneeded(backends, old[i]);
    }
    mem_free(old_pods);
    mem_free(old);
    drop_backend(backends, backend);
    return good;
}

bool pod_is_leaving(const struct pod *pod)
{
    return pod->is_leaving || pod->listed_count == 0;
}

struct backend *backends_hold(struct backends *backends, const char *key)
{
    struct backend *backend = find_or_add_backend(backends, key, strlen(key));
    backend->held_count++;
    return backend;
}

void backend_hold(struct backend *backend)
{
    backend->held_count++;
}

void backend_release(struct backends *backends, struct backend *backend)
{
    backend->held_count--;
    drop_backend(backends, backend);
}

size_t backend_ready_count(const struct backend *backend)
{
    return backend->ready_count;
}

bool backend_is_silent(const struct backend *backend)
{
    return backend->is_silent;
}

size_t backend_pods_count(const struct backend *backend)
{
    return backend->pods_count;
}

static struct pod *pod_at(const struct backend *backend, size_t index)
{
    return (struct pod *)(void *)backend->pods[index % backend->pods_count];
}

static struct pod *pod_enter(struct pod *pod, uint32_t request)
{
    pod->balance.open_count++;
    pod->balance.tried = request;
    return pod;
}

uint64_t pod_hash(const struct pod *pod)
{
    /* Setting the lowest bit keeps the hash from being 0. */
    return hash64_pair(pod->ip, pod->port) | 1;
}

static struct pod *find_hashed(const struct backend *backend, uint64_t hash)
{
    for (size_t i = 0; hash != 0 && i < backend->pods_count; i++)
        if (pod_hash(pod_at(backend, i)) == hash)
            return pod_at(backend, i);
    return NULL;
}

bool backend_has_pod(const struct backend *backend, uint64_t hash)
{
    return find_hashed(backend, hash) != NULL;
}

struct pod *backend_choose(struct backends *backends, struct backend *backend, uint32_t request,
                           uint64_t affinity)
{
    struct pod *preferred = find_hashed(backend, affinity);
    if (preferred != NULL && preferred->balance.tried != request)
        return pod_enter(preferred, request);
    size_t index = balance_choose(backend->pods, backend->pods_count, request,
                                  backend_take_turn(backend), uv_now(backends->loop));
    return index != BALANCE_NONE ? pod_enter(pod_at(backend, index), request) : NULL;
}

/* A request that waits for a free pod should not pass one over because of a single failure. */
static enum balance_rank waiting_rank(const struct backend *backend, size_t index, size_t turn,
                                      uint64_t time_ms)
{
    const enum balance_rank rank =
        balance_rank(backend->pods, backend->pods_count, index, turn, time_ms);
    return rank == BALANCE_FAILING && backend->pods[index]->failures_count < BALANCE_FAILURES_MAX
               ? BALANCE_USABLE
               : rank;
}

size_t backend_take_turn(struct backend *backend)
{
    return backend->next++;
}

void backend_list_pods(const struct backend *backend, uint32_t request, size_t turn,
                       uint64_t affinity, uint64_t time_ms, struct buf *ips)
{
    const struct pod *preferred = find_hashed(backend, affinity);
    const size_t count = backend->pods_count;
    if (preferred != NULL && preferred->balance.tried != request)
        ingress_put_u32(ips, preferred->ip);
    for (enum balance_rank rank = 0; rank <= BALANCE_UNREACHABLE && ips->size_bytes == 0; rank++)
        for (size_t i = 0; i < count && ips->size_bytes / 4 < CANDIDATES_MAX; i++) {
            const size_t index = (turn + i) % count;
            const struct pod *pod = pod_at(backend, index);
            if (pod->balance.tried != request &&
                waiting_rank(backend, index, turn, time_ms) == rank)
                ingress_put_u32(ips, pod->ip);
        }
}

struct pod *backend_take_pod(struct backend *backend, uint32_t ip, uint32_t request)
{
    for (size_t i = 0; i < backend->pods_count; i++) {
        struct pod *pod = pod_at(backend, request + i);
        if (pod->ip == ip && pod->balance.tried != request)
            return pod_enter(pod, request);
    }
    return NULL;
}

struct pod_limit **backend_limit(struct backend *backend)
{
    return &backend->limit;
}
