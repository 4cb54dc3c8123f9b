#include "src/cli/pods/forwarder.h"

#include <netinet/in.h>
#include <string.h>

#include <bsd/sys/queue.h>
#include <sys/random.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "http1/response.h"
#include "src/cli/client/resource.h"
#include "websocket/websocket.h"

#define READ_BYTES ((size_t)64 << 10)
#define BACKLOG    64

/* Must match src/api/streams/port_forward_websocket.c. */
enum { CHANNEL_DATA, CHANNEL_ERROR, CHANNEL_CLOSE = 255 };

struct port {
    LIST_ENTRY(port) link;
    struct forwarder *forwarder;
    uint16_t remote;
    uv_tcp_t listener;
};

struct forwarder {
    struct cli *cli;
    struct client *client;
    const char *namespace_name;
    struct buf pod;
    LIST_HEAD(, port) ports;
    LIST_HEAD(, relay) relays;
};

/* One forwarded connection. */
struct relay {
    LIST_ENTRY(relay) link;
    struct port *port;
    uv_tcp_t tcp;
    const struct cli_transport *transport;
    void *stream; /* The stream to the agent; NULL once closed. */
    struct http1_response http;
    struct websocket_reader reader;
    uint8_t channel;
    /* Number of initial messages left to skip. They carry only the port number. */
    unsigned greetings;
    char bytes[READ_BYTES];
};

struct output {
    uv_write_t write;
    uint8_t data[];
};

/* ---- Closing */

static void on_relay_closed(uv_handle_t *handle)
{
    struct relay *relay = handle->data;
    http1_response_fini(&relay->http);
    LIST_REMOVE(relay, link);
    mem_free(relay);
}

static void close_relay(struct relay *relay)
{
    if (relay->stream != NULL)
        relay->transport->close(relay->stream);
    relay->stream = NULL;
    if (!uv_is_closing((uv_handle_t *)&relay->tcp))
        uv_close((uv_handle_t *)&relay->tcp, on_relay_closed);
}

static void on_shut_down(uv_shutdown_t *shutdown, int status)
{
    struct relay *relay = shutdown->data;
    mem_free(shutdown);
    close_relay(relay);
}

/* Closes the local connection after flushing queued output. */
static void finish_relay(struct relay *relay)
{
    uv_shutdown_t *shutdown = MEM_NEW(uv_shutdown_t);
    shutdown->data = relay;
    if (relay->stream != NULL)
        relay->transport->close(relay->stream);
    relay->stream = NULL;
    if (uv_shutdown(shutdown, (uv_stream_t *)&relay->tcp, on_shut_down) < 0) {
        mem_free(shutdown);
        close_relay(relay);
    }
}

static void print_error(const struct relay *relay, const char *text)
{
    fprintf(relay->port->forwarder->cli->io.err, "shoal: %s\n", text);
}

/* ---- Local client to pod */

static void send_channel(struct relay *relay, uint8_t channel, struct bytes data)
{
    buf_auto_t frame = BUF_INIT;
    uint8_t mask[4];
    ASSERT(getentropy(mask, sizeof(mask)) == 0);
    websocket_write(&frame, WEBSOCKET_BINARY, (struct bytes){&channel, 1}, data, mask);
    relay->transport->write(relay->stream, bytes_of_buf(&frame));
}

static void on_alloc(uv_handle_t *handle, size_t suggested_bytes, uv_buf_t *ret_buffer)
{
    struct relay *relay = handle->data;
    *ret_buffer = uv_buf_init(relay->bytes, sizeof(relay->bytes));
}

static void on_read(uv_stream_t *tcp, ssize_t count, const uv_buf_t *buffer)
{
    struct relay *relay = tcp->data;
    static const uint8_t data_channel = CHANNEL_DATA;
    if (relay->stream == NULL || count == 0)
        return;
    if (count > 0) {
        send_channel(relay, CHANNEL_DATA,
                     (struct bytes){(const uint8_t *)buffer->base, (size_t)count});
        if (!relay->transport->is_writable(relay->stream))
            uv_read_stop(tcp);
    } else if (count == UV_EOF) {
        send_channel(relay, CHANNEL_CLOSE, (struct bytes){&data_channel, 1});
    } else {
        close_relay(relay);
    }
}

static void on_writable(void *context)
{
    struct relay *relay = context;
    if (relay->http.upgraded)
        (void)uv_read_start((uv_stream_t *)&relay->tcp, on_alloc, on_read);
}

/* ---- Pod to local client */

static void on_written(uv_write_t *write, int status)
{
    mem_free(write->data);
}

static void forward(struct relay *relay, struct bytes data)
{
    struct output *output = mem_alloc(1, sizeof(*output) + data.size_bytes);
    memcpy(output->data, data.data, data.size_bytes);
    output->write.data = output;
    uv_buf_t buffer = uv_buf_init((char *)output->data, (unsigned)data.size_bytes);
    if (uv_write(&output->write, (uv_stream_t *)&relay->tcp, &buffer, 1, on_written) < 0)
        mem_free(output);
}

static void take_message(struct relay *relay, const struct websocket_part *part)
{
    struct bytes data = part->data;
    if (part->first && data.size_bytes > 0) {
        relay->channel = *data.data++;
        data.size_bytes--;
    }
    if (relay->greetings > 0)
        relay->greetings -= part->last;
    else if (relay->channel == CHANNEL_DATA && data.size_bytes > 0)
        forward(relay, data);
    else if (relay->channel == CHANNEL_ERROR)
        fprintf(relay->port->forwarder->cli->io.err, "shoal: %.*s\n", BYTES_ARGS(data));
}

static void on_frames(void *context, struct bytes data)
{
    struct relay *relay = context;
    struct websocket_part part;
    int result = 0;
    if (relay->http.status != 101) /* The body is an error Status, not WebSocket frames. */
        return;
    while (relay->stream != NULL && (result = websocket_read(&relay->reader, &data, &part)) > 0) {
        if (part.opcode == WEBSOCKET_BINARY)
            take_message(relay, &part);
        else if (part.opcode == WEBSOCKET_CLOSE)
            finish_relay(relay);
    }
    if (result < 0)
        close_relay(relay);
}

static void on_data(void *context, struct bytes data)
{
    struct relay *relay = context;
    struct error error = ERROR_INIT;
    bool was_upgraded = relay->http.upgraded;
    if (http1_response_feed(&relay->http, data, &error) < 0 || relay->http.complete) {
        print_error(relay,
                    relay->http.complete ? "the agent rejected the connection" : error.message);
        close_relay(relay);
    } else if (relay->http.upgraded && !was_upgraded && relay->stream != NULL) {
        on_writable(relay);
    }
}

static void on_stream_closed(void *context, const struct error *error)
{
    struct relay *relay = context;
    relay->stream = NULL;
    if (error != NULL)
        print_error(relay, error->message);
    close_relay(relay);
}

/* ---- Accepting connections */

static void send_request(struct relay *relay)
{
    const struct port *port = relay->port;
    const struct cli_stream_callbacks callbacks = {.context = relay,
                                                   .on_data = on_data,
                                                   .on_writable = on_writable,
                                                   .on_closed = on_stream_closed};
    struct error error = ERROR_INIT;
    buf_auto_t path = BUF_INIT;
    resource_path(model_kind_info(MODEL_KIND_POD), port->forwarder->namespace_name,
                  buf_text(&port->forwarder->pod), &path);
    buf_printf(&path, "/portforward?ports=%u", port->remote);
    if (client_open_stream(port->forwarder->client, buf_text(&path), "v4.channel.k8s.io",
                           &callbacks, &relay->stream, &error) < 0)
        on_stream_closed(relay, &error);
}

static void on_connection(uv_stream_t *listener, int status)
{
    struct port *port = listener->data;
    if (status < 0)
        return;
    struct relay *relay = MEM_NEW(struct relay);
    LIST_INSERT_HEAD(&port->forwarder->relays, relay, link);
    relay->port = port;
    relay->greetings = 2;
    relay->transport = client_transport(port->forwarder->client);
    relay->http =
        (struct http1_response){.on_body = on_frames, .context = relay, .may_upgrade = true};
    ASSERT(uv_tcp_init(listener->loop, &relay->tcp) == 0);
    relay->tcp.data = relay;
    if (uv_accept(listener, (uv_stream_t *)&relay->tcp) < 0 || port->forwarder->pod.size_bytes == 0)
        close_relay(relay);
    else
        send_request(relay);
}

/* ---- Listening */

static void on_port_closed(uv_handle_t *handle)
{
    struct port *port = handle->data;
    LIST_REMOVE(port, link);
    mem_free(port);
}

struct forwarder *forwarder_new(struct cli *cli, struct client *client, const char *namespace_name)
{
    struct forwarder *forwarder = MEM_NEW(struct forwarder);
    *forwarder = (struct forwarder){.cli = cli, .client = client, .namespace_name = namespace_name};
    return forwarder;
}

void forwarder_free(struct forwarder *forwarder)
{
    struct relay *relay = NULL;
    struct port *port = NULL;
    if (forwarder == NULL)
        return;
    LIST_FOREACH (relay, &forwarder->relays, link)
        close_relay(relay);
    LIST_FOREACH (port, &forwarder->ports, link)
        uv_close((uv_handle_t *)&port->listener, on_port_closed);
    while (!LIST_EMPTY(&forwarder->relays) || !LIST_EMPTY(&forwarder->ports))
        uv_run(client_loop(forwarder->client), UV_RUN_NOWAIT);
    buf_fini(&forwarder->pod);
    mem_free(forwarder);
}

void forwarder_set_pod(struct forwarder *forwarder, const char *pod)
{
    buf_clear(&forwarder->pod);
    buf_append_text(&forwarder->pod, pod);
}

int forwarder_listen(struct forwarder *forwarder, const char *ip, uint16_t local, uint16_t remote,
                     struct error *error)
{
    struct sockaddr_in address;
    int size = sizeof(address);
    if (uv_ip4_addr(ip, local, &address) < 0)
        return error_set(error, ERROR_INVALID, "--address must be an IPv4 address, not '%.60s'",
                         ip);
    struct port *port = MEM_NEW(struct port);
    *port = (struct port){.forwarder = forwarder, .remote = remote};
    LIST_INSERT_HEAD(&forwarder->ports, port, link);
    ASSERT(uv_tcp_init(client_loop(forwarder->client), &port->listener) == 0);
    port->listener.data = port;
    int status = uv_tcp_bind(&port->listener, (const struct sockaddr *)&address, 0);
    if (status == 0)
        status = uv_listen((uv_stream_t *)&port->listener, BACKLOG, on_connection);
    if (status < 0)
        return error_set(error, ERROR_UNAVAILABLE, "cannot listen on port %u: %s", local,
                         uv_strerror(status));
    (void)uv_tcp_getsockname(&port->listener, (struct sockaddr *)&address, &size);
    fprintf(forwarder->cli->io.out, "Forwarding from %s:%u -> %u\n", ip, ntohs(address.sin_port),
            remote);
    (void)fflush(forwarder->cli->io.out);
    return 0;
}
