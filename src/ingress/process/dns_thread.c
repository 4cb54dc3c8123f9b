#include "src/ingress/process/dns_thread.h"

#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "os/thread.h"
#include "src/ingress/dns/dns_server.h"
#include "src/ingress/limits/proxy_links.h"

#define STACK_BYTES ((size_t)512 << 10)

/* What the pipe carries. A write of this size is atomic (pipe(7)). */
struct peer_connection {
    int fd;
    uint8_t greeting[INGRESS_GREETING_BYTES];
};

struct dns_thread {
    pthread_t thread;
    uv_sem_t has_call, has_returned;
    uv_async_t wake;
    int peer_pipe[2];

    /* The DNS thread uses these during a call, and the proxy's thread at all other times. */
    bool (*call)(struct dns_thread *thread);
    bool result;
    struct buf frames;

    /* Only the DNS thread uses these once its loop runs. */
    uv_loop_t loop;
    struct dns_server *server;
    struct buf greetings;

    /* Only the proxy's thread uses these. */
    struct dns_thread_config config;
    uv_poll_t peers;
};

/* ---- On the DNS thread */

/* The greeting is verified here, so that a pod cannot fill the pipe. If the pipe is full anyway,
 * the connection is closed, and the peer connects again. */
static bool pass_peer(void *context, int fd, struct bytes message)
{
    struct dns_thread *thread = context;
    if (!proxy_links_is_greeting(bytes_of_buf(&thread->greetings), message))
        return false;
    struct peer_connection connection = {.fd = dup(fd)};
    memcpy(connection.greeting, message.data, sizeof(connection.greeting));
    if (connection.fd >= 0 && write(thread->peer_pipe[1], &connection, sizeof(connection)) < 0)
        close(connection.fd);
    return true;
}

static bool set_client(struct dns_server *server, struct bytes key, struct ingress_reader *value)
{
    if (key.size_bytes != 4)
        return false;
    const char *own_domain = ingress_has_more(value) ? ingress_take_string(value) : NULL;
    const char *namespace_name = ingress_has_more(value) ? ingress_take_string(value) : NULL;
    const char *member = ingress_has_more(value) ? ingress_take_string(value) : NULL;
    dns_server_set_client(server, key.data, own_domain, namespace_name, member);
    return !value->bad;
}

static bool set_name(struct dns_server *server, struct bytes key, struct bytes value)
{
    struct dns_name name = {.size_bytes = (uint8_t)key.size_bytes};
    if (key.size_bytes == 0 || key.size_bytes > DNS_NAME_BYTES_MAX ||
        key.data[key.size_bytes - 1] != 0)
        return false;
    memcpy(name.data, key.data, key.size_bytes);
    return dns_zone_set(dns_server_zone(server), &name, value);
}

static bool apply_frame(struct dns_thread *thread, const struct ingress_frame *frame)
{
    const struct bytes value = frame->value;
    struct ingress_reader reader = {value.data, value.data + value.size_bytes, false};
    if (frame->kind == INGRESS_NAME)
        return set_name(thread->server, frame->key, value);
    if (frame->kind == INGRESS_DNS_CLIENT)
        return set_client(thread->server, frame->key, &reader);
    if (frame->kind == INGRESS_DNS_NETWORK)
        dns_networks_set(dns_server_networks(thread->server), frame->key, value.size_bytes > 0);
    if (frame->kind == INGRESS_DNS_POD_RANGE && value.size_bytes > 0) {
        const uint32_t first_ip = (uint32_t)ingress_take_number(&reader, 4);
        dns_server_set_pod_range(thread->server, first_ip,
                                 (uint32_t)ingress_take_number(&reader, 4));
    }
    if (frame->kind == INGRESS_END)
        dns_server_start(thread->server, (struct dns_tcp_handover){pass_peer, thread});
    if (frame->kind == INGRESS_RESOLVER)
        dns_server_set_resolver(thread->server, value);
    if (frame->kind == INGRESS_DOMAIN && value.size_bytes > 0)
        dns_server_set_domain(thread->server, ingress_take_string(&reader));
    if (frame->kind == INGRESS_PEERS && value.size_bytes > 0) {
        buf_clear(&thread->greetings);
        buf_append_bytes(&thread->greetings, ingress_take_bytes(&reader));
    }
    return !reader.bad;
}

static bool apply_frames(struct dns_thread *thread)
{
    bool is_valid = true;
    for (size_t at = 0, size_bytes = 0; at < thread->frames.size_bytes; at += size_bytes) {
        struct ingress_frame frame;
        const struct bytes rest = {thread->frames.data + at, thread->frames.size_bytes - at};
        ASSERT(ingress_take_frame(rest, &frame, &size_bytes) && size_bytes > 0);
        is_valid = apply_frame(thread, &frame) && is_valid;
    }
    return is_valid;
}

static bool stop_server(struct dns_thread *thread)
{
    dns_server_stop(thread->server);
    return true;
}

static bool is_server_idle(struct dns_thread *thread)
{
    return dns_server_pending_count(thread->server) == 0;
}

static void on_call(uv_async_t *wake)
{
    struct dns_thread *thread = wake->data;
    uv_sem_wait(&thread->has_call);
    thread->result = thread->call(thread);
    uv_sem_post(&thread->has_returned);
}

static void *run_dns_thread(void *context)
{
    struct dns_thread *thread = context;
    uv_sem_post(&thread->has_returned);
    uv_sem_wait(&thread->has_call);
    uv_sem_post(&thread->has_returned);
    uv_run(&thread->loop, UV_RUN_DEFAULT);
    return NULL;
}

/* ---- On the proxy's thread */

/* Runs `call` on the DNS thread, and returns its result. That thread never blocks, so the wait is
 * at most one iteration of its loop. */
static bool call_dns_thread(struct dns_thread *thread, bool (*call)(struct dns_thread *thread))
{
    thread->call = call;
    uv_sem_post(&thread->has_call);
    ASSERT(uv_async_send(&thread->wake) == 0);
    uv_sem_wait(&thread->has_returned);
    return thread->result;
}

struct dns_thread *dns_thread_new(struct error *error)
{
    struct dns_thread *thread = MEM_NEW(struct dns_thread);
    ASSERT(uv_sem_init(&thread->has_call, 0) == 0 && uv_sem_init(&thread->has_returned, 0) == 0);
    if (thread_start(&thread->thread, STACK_BYTES, run_dns_thread, thread, error) < 0) {
        error_prefix(error, "cannot start the DNS server");
        mem_free(thread);
        return NULL;
    }
    /* A starting thread makes system calls that the sandbox forbids. */
    uv_sem_wait(&thread->has_returned);
    return thread;
}

static void on_peer(uv_poll_t *poll, int status, int events)
{
    const struct dns_thread *thread = poll->data;
    struct peer_connection connection;
    if (read(thread->peer_pipe[0], &connection, sizeof(connection)) != (ssize_t)sizeof(connection))
        return;
    thread->config.accept_peer(thread->config.context, connection.fd,
                               (struct bytes){connection.greeting, sizeof(connection.greeting)});
    close(connection.fd);
}

void dns_thread_open(struct dns_thread *thread, const struct dns_thread_config *config)
{
    thread->config = *config;
    ASSERT(pipe2(thread->peer_pipe, O_NONBLOCK | O_CLOEXEC) == 0);
    ASSERT(uv_poll_init(config->proxy_loop, &thread->peers, thread->peer_pipe[0]) == 0);
    ASSERT(uv_poll_start(&thread->peers, UV_READABLE, on_peer) == 0);
    ASSERT(uv_loop_init(&thread->loop) == 0);
    ASSERT(uv_async_init(&thread->loop, &thread->wake, on_call) == 0);
    thread->peers.data = thread->wake.data = thread;
    thread->server = dns_server_new(&thread->loop, config->udp_fd, config->tcp_fd,
                                    config->files_count, config->seed);
    uv_sem_post(&thread->has_call);
    uv_sem_wait(&thread->has_returned);
}

void dns_thread_queue(struct dns_thread *thread, const struct ingress_frame *frame)
{
    const enum ingress_frame_kind kind = frame->kind;
    if (kind == INGRESS_DOMAIN || kind == INGRESS_RESOLVER || kind == INGRESS_NAME ||
        kind == INGRESS_DNS_CLIENT || kind == INGRESS_DNS_NETWORK ||
        kind == INGRESS_DNS_POD_RANGE || kind == INGRESS_PEERS || kind == INGRESS_END)
        ingress_put_frame(&thread->frames, kind, frame->key, frame->value);
}

bool dns_thread_commit(struct dns_thread *thread)
{
    const bool is_valid = thread->frames.size_bytes == 0 || call_dns_thread(thread, apply_frames);
    buf_fini(&thread->frames);
    return is_valid;
}

void dns_thread_stop(struct dns_thread *thread)
{
    (void)call_dns_thread(thread, stop_server);
}

bool dns_thread_is_idle(struct dns_thread *thread)
{
    return call_dns_thread(thread, is_server_idle);
}
