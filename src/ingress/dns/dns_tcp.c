#include "src/ingress/dns/dns_tcp.h"

#include <string.h>

#include <bsd/sys/queue.h>

#include "base/assert.h"
#include "base/memory.h"
#include "base/share.h"
#include "ingress/limits_reached.h"

#define BACKLOG 128
#define IDLE_MS 10000
/* Maximum query size. A larger query closes the connection. */
#define QUERY_BYTES_MAX 4096
/* Limits on unread replies: four of maximum size per client, and 8 MiB in total. */
#define UNREAD_BYTES_MAX       ((size_t)256 << 10)
#define TOTAL_UNREAD_BYTES_MAX ((size_t)8 << 20)
/* Kernel send buffer per client. Without a limit, it can grow to megabytes. */
#define KERNEL_BYTES (32 << 10)

struct dns_tcp_client {
    TAILQ_ENTRY(dns_tcp_client) entry; /* Most recently active last. */
    struct dns_tcp *tcp;
    uv_tcp_t stream;
    struct dns_requester requester;
    uint64_t tenant, heard_ms;
    size_t references; /* Reference count: one for the connection, plus one per pending query. */
    bool closed, must_yield;
    size_t unread_bytes, input_bytes;
    uint8_t input[2 + QUERY_BYTES_MAX];
};

TAILQ_HEAD(client_queue, dns_tcp_client);

struct dns_tcp {
    uv_loop_t *loop;
    uv_tcp_t listener;
    uv_timer_t sweep;
    struct client_queue clients;
    size_t clients_count, unread_bytes; /* Totals for the open connections. */
    size_t clients_max;
    dns_query_fn *on_query;
    dns_tenant_fn *tenant_of;
    void *context;
    struct dns_tcp_handover handover;
};

struct write {
    uv_write_t request;
    size_t size_bytes; /* Size of this allocation. */
    uint8_t data[];
};

void dns_tcp_retain(struct dns_tcp_client *client)
{
    client->references++;
}

void dns_tcp_release(struct dns_tcp_client *client)
{
    if (--client->references == 0)
        mem_free(client);
}

static void on_closed(uv_handle_t *handle)
{
    dns_tcp_release(handle->data);
}

static void close_client(struct dns_tcp_client *client)
{
    if (client->closed)
        return;
    client->closed = true;
    TAILQ_REMOVE(&client->tcp->clients, client, entry);
    client->tcp->clients_count--;
    client->tcp->unread_bytes -= client->unread_bytes;
    uv_close((uv_handle_t *)&client->stream, on_closed);
}

static void on_written(uv_write_t *request, int status)
{
    struct dns_tcp_client *client = request->handle->data;
    struct write *write = request->data;
    /* The read callback detects a broken connection. */
    if (!client->closed) {
        client->unread_bytes -= write->size_bytes;
        client->tcp->unread_bytes -= write->size_bytes;
    }
    mem_free(write);
}

/* Closes the client with a TCP reset, which also frees the kernel's buffers. */
static void reset_client(struct dns_tcp_client *client)
{
    static const struct linger reset = {.l_onoff = 1};
    int fd;
    if (uv_fileno((uv_handle_t *)&client->stream, &fd) == 0)
        (void)setsockopt(fd, SOL_SOCKET, SO_LINGER, &reset, sizeof(reset));
    close_client(client);
}

static void reset_slowest(struct dns_tcp *tcp)
{
    struct dns_tcp_client *client, *slowest = TAILQ_FIRST(&tcp->clients);
    TAILQ_FOREACH (client, &tcp->clients, entry)
        if (client->unread_bytes > slowest->unread_bytes)
            slowest = client;
    reset_client(slowest);
}

void dns_tcp_reply(struct dns_tcp_client *client, struct bytes packet)
{
    struct dns_tcp *tcp = client->tcp;
    uv_stream_t *stream = (uv_stream_t *)&client->stream;
    if (client->unread_bytes > UNREAD_BYTES_MAX)
        reset_client(client);
    while (tcp->unread_bytes > TOTAL_UNREAD_BYTES_MAX)
        reset_slowest(tcp);
    if (client->closed)
        return;
    size_t size_bytes = 2 + packet.size_bytes;
    struct write *write = mem_alloc(1, sizeof(*write) + size_bytes);
    write->request.data = write;
    write->size_bytes = sizeof(*write) + size_bytes;
    write->data[0] = (uint8_t)(packet.size_bytes >> 8);
    write->data[1] = (uint8_t)packet.size_bytes;
    memcpy(write->data + 2, packet.data, packet.size_bytes);
    uv_buf_t buffer = uv_buf_init((char *)write->data, (unsigned)size_bytes);
    int sent = uv_try_write(stream, &buffer, 1);
    size_t sent_bytes = sent > 0 ? (size_t)sent : 0;
    buffer = uv_buf_init((char *)write->data + sent_bytes, (unsigned)(size_bytes - sent_bytes));
    if (buffer.len == 0 || uv_write(&write->request, stream, &buffer, 1, on_written) < 0) {
        mem_free(write);
        return;
    }
    client->unread_bytes += write->size_bytes;
    tcp->unread_bytes += write->size_bytes;
}

/* Returns the size of the current message with its prefix, or of the prefix until that is complete.
 */
static size_t expected_bytes(const struct dns_tcp_client *client)
{
    return client->input_bytes < 2 ? 2 : 2 + (size_t)(client->input[0] << 8 | client->input[1]);
}

/* A client can send thousands of queries at once, and libuv reads as long as it fills the buffer.
 * An empty buffer makes it wait for the next iteration, so each client gets one query in each. */
static void on_alloc(uv_handle_t *handle, size_t suggested_bytes, uv_buf_t *ret_buffer)
{
    struct dns_tcp_client *client = handle->data;
    const size_t size_bytes = client->must_yield ? 0 : expected_bytes(client) - client->input_bytes;
    client->must_yield = false;
    *ret_buffer = uv_buf_init((char *)client->input + client->input_bytes, (unsigned)size_bytes);
}

static void take_message(struct dns_tcp_client *client, struct bytes message)
{
    const struct dns_tcp *tcp = client->tcp;
    int fd;
    if (uv_fileno((uv_handle_t *)&client->stream, &fd) == 0 &&
        tcp->handover.take(tcp->handover.context, fd, message))
        close_client(client);
    else
        tcp->on_query(tcp->context, &client->requester, message);
}

static void on_read(uv_stream_t *stream, ssize_t count, const uv_buf_t *buffer)
{
    struct dns_tcp_client *client = stream->data;
    if (count == 0 || count == UV_ENOBUFS)
        return;
    if (count < 0) {
        close_client(client);
        return;
    }
    client->heard_ms = uv_now(client->tcp->loop);
    TAILQ_REMOVE(&client->tcp->clients, client, entry);
    TAILQ_INSERT_TAIL(&client->tcp->clients, client, entry);
    client->input_bytes += (size_t)count;
    const size_t size_bytes = expected_bytes(client);
    if (size_bytes > sizeof(client->input)) {
        close_client(client);
    } else if (client->input_bytes == size_bytes) {
        client->input_bytes = 0;
        client->must_yield = true;
        take_message(client, (struct bytes){client->input + 2, size_bytes - 2});
    }
}

static void on_sweep(uv_timer_t *timer)
{
    struct dns_tcp *tcp = timer->data;
    struct dns_tcp_client *client;
    while ((client = TAILQ_FIRST(&tcp->clients)) != NULL &&
           client->heard_ms + IDLE_MS <= uv_now(tcp->loop))
        close_client(client);
    if (tcp->clients_count == 0)
        uv_timer_stop(timer);
}

/* If the tenant has used its share, closes its least recently active client, or else anybody's. */
static void make_room_for_tenant(struct dns_tcp *tcp, uint64_t tenant)
{
    struct share_usage share = {0};
    struct dns_tcp_client *client, *idlest = TAILQ_FIRST(&tcp->clients);
    TAILQ_FOREACH (client, &tcp->clients, entry) {
        if (client->tenant == tenant && share.own == 0)
            idlest = client;
        share_count(&share, client->tenant == tenant);
    }
    if (share_fits(tcp->clients_max, share, 1))
        return;
    ingress_limit_note_reached(INGRESS_LIMIT_DNS_CONNECTIONS);
    close_client(idlest);
}

static void on_connection(uv_stream_t *listener, int status)
{
    struct dns_tcp *tcp = listener->data;
    if (status < 0)
        return;
    struct dns_tcp_client *client = MEM_NEW(struct dns_tcp_client);
    client->tcp = tcp;
    client->references = 1;
    client->heard_ms = uv_now(tcp->loop);
    ASSERT(uv_tcp_init(tcp->loop, &client->stream) == 0);
    client->stream.data = client;
    client->requester = (struct dns_requester){.client = client, .fd = -1};
    const bool is_accepted = uv_accept(listener, (uv_stream_t *)&client->stream) == 0;
    (void)uv_tcp_getpeername(&client->stream, (struct sockaddr *)&client->requester.address,
                             &(int){sizeof(client->requester.address)});
    client->tenant = tcp->tenant_of(tcp->context, &client->requester);
    make_room_for_tenant(tcp, client->tenant);
    TAILQ_INSERT_TAIL(&tcp->clients, client, entry);
    if (tcp->clients_count++ == 0)
        uv_timer_start(&tcp->sweep, on_sweep, IDLE_MS / 2, IDLE_MS / 2);
    if (!is_accepted || uv_read_start((uv_stream_t *)&client->stream, on_alloc, on_read) < 0)
        close_client(client);
}

struct dns_tcp *dns_tcp_new(uv_loop_t *loop, int fd, size_t clients_max, dns_query_fn *on_query,
                            dns_tenant_fn *tenant_of, void *context,
                            struct dns_tcp_handover handover)
{
    struct dns_tcp *tcp = MEM_NEW(struct dns_tcp);
    *tcp = (struct dns_tcp){.loop = loop,
                            .clients_max = clients_max,
                            .on_query = on_query,
                            .tenant_of = tenant_of,
                            .context = context,
                            .handover = handover};
    TAILQ_INIT(&tcp->clients);
    ASSERT(uv_tcp_init(loop, &tcp->listener) == 0 && uv_timer_init(loop, &tcp->sweep) == 0);
    tcp->listener.data = tcp->sweep.data = tcp;
    ASSERT(uv_tcp_open(&tcp->listener, fd) == 0);
    int kernel_bytes = KERNEL_BYTES; /* Accepted connections inherit this send buffer size. */
    (void)uv_send_buffer_size((uv_handle_t *)&tcp->listener, &kernel_bytes);
    ASSERT(uv_listen((uv_stream_t *)&tcp->listener, BACKLOG, on_connection) == 0);
    return tcp;
}

void dns_tcp_stop(struct dns_tcp *tcp)
{
    uv_close((uv_handle_t *)&tcp->listener, NULL);
}
