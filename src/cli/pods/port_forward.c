/* shoal port-forward: forwards local ports to a pod, using one WebSocket per connection
 * (src/api/streams/port_forward_websocket.c). */
#include <netinet/in.h>
#include <stdlib.h>
#include <string.h>

#include <bsd/sys/queue.h>
#include <sys/random.h>

#include "base/assert.h"
#include "base/memory.h"
#include "http1/response.h"
#include "src/cli/client/client.h"
#include "src/cli/client/resource.h"
#include "src/cli/pods/pod_select.h"
#include "src/cli/pods/service_port.h"
#include "src/cli/project/context.h"
#include "websocket/websocket.h"

#define PORTS_MAX  32
#define READ_BYTES ((size_t)64 << 10)
#define BACKLOG    64

/* Must match src/api/streams/port_forward_websocket.c. */
enum { CHANNEL_DATA, CHANNEL_ERROR, CHANNEL_CLOSE = 255 };

static const struct cli_option options[] = {
    CLI_OPTION_NAMESPACE,
    {.name = "address", .value = "IP", .help = "Local address to listen on (default: 127.0.0.1)"},
    {.name = NULL},
};

struct forward;
LIST_HEAD(relays, relay);

struct port {
    struct forward *forward;
    uint16_t local, remote;
    uv_tcp_t listener;
};

struct forward {
    struct cli *cli;
    struct client *client;
    const char *namespace_name;
    struct buf pod;
    struct port ports[PORTS_MAX];
    size_t count, listening_count;
    uv_signal_t signals[2];
    struct relays relays;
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
    fprintf(relay->port->forward->cli->io.err, "shoal: %s\n", text);
}

/* ---- Local client to pod */

static void send_channel(struct relay *relay, uint8_t channel, struct bytes data)
{
    buf_auto_t frame = BUF_INIT;
    uint8_t mask[4];
    ASSERT(getentropy(mask, sizeof(mask)) == 0);
    websocket_write(&frame, WEBSOCKET_BINARY, (struct bytes){&channel, 1}, data, mask);
    relay->transport->write(relay->stream, (struct bytes){frame.data, frame.size_bytes});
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
        fprintf(relay->port->forward->cli->io.err, "shoal: %.*s\n", (int)data.size_bytes,
                (const char *)data.data);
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
    resource_path(model_kind_info(MODEL_KIND_POD), port->forward->namespace_name,
                  buf_text(&port->forward->pod), &path);
    buf_printf(&path, "/portforward?ports=%u", port->remote);
    if (client_open_stream(port->forward->client, buf_text(&path), "v4.channel.k8s.io", &callbacks,
                           &relay->stream, &error) < 0)
        on_stream_closed(relay, &error);
}

static void on_connection(uv_stream_t *listener, int status)
{
    struct port *port = listener->data;
    if (status < 0)
        return;
    struct relay *relay = MEM_NEW(struct relay);
    LIST_INSERT_HEAD(&port->forward->relays, relay, link);
    relay->port = port;
    relay->greetings = 2;
    relay->transport = client_transport(port->forward->client);
    relay->http =
        (struct http1_response){.on_body = on_frames, .context = relay, .may_upgrade = true};
    ASSERT(uv_tcp_init(listener->loop, &relay->tcp) == 0);
    relay->tcp.data = relay;
    if (uv_accept(listener, (uv_stream_t *)&relay->tcp) < 0)
        close_relay(relay);
    else
        send_request(relay);
}

/* ---- The command */

/* Parses "80" or "8080:80". A local port of 0 selects any free port. */
static int parse_port(const char *text, struct port *port, struct error *error)
{
    char *end = NULL;
    long local = strtol(text, &end, 10);
    long remote = *end == ':' ? strtol(end + 1, &end, 10) : local;
    if (end == text || *end != '\0' || local < 0 || local > UINT16_MAX || remote < 1 ||
        remote > UINT16_MAX)
        return error_set(error, ERROR_INVALID,
                         "invalid port '%.60s': expected REMOTE or LOCAL:REMOTE", text);
    port->local = (uint16_t)local;
    port->remote = (uint16_t)remote;
    return 0;
}

/* Translates a Service's ports to the pod's target ports. */
static int translate_ports(struct forward *forward, const char *typed, struct error *error)
{
    const struct model_kind_info *kind = NULL;
    json_auto_t *service = NULL, *pod = NULL;
    const char *slash = strchr(typed, '/');
    MEM_AUTO char *word = mem_strndup(typed, slash != NULL ? (size_t)(slash - typed) : 0);
    int result = slash != NULL ? resource_find_kind(word, &kind, error) : 0;
    if (result < 0 || kind == NULL || !kind->routes_to_pods)
        return result;
    if (resource_get(forward->client, kind, forward->namespace_name, slash + 1, &service, error) <
            0 ||
        resource_get(forward->client, model_kind_info(MODEL_KIND_POD), forward->namespace_name,
                     buf_text(&forward->pod), &pod, error) < 0)
        result = -1;
    for (size_t i = 0; result == 0 && i < forward->count; i++)
        result = service_port_find(service, pod, forward->ports[i].remote,
                                   &forward->ports[i].remote, error);
    return result;
}

static int listen_on(struct forward *forward, struct port *port, const char *ip,
                     struct error *error)
{
    struct sockaddr_in address;
    int size = sizeof(address);
    port->forward = forward;
    port->listener.data = port;
    if (uv_ip4_addr(ip, port->local, &address) < 0)
        return error_set(error, ERROR_INVALID, "--address must be an IPv4 address, not '%.60s'",
                         ip);
    ASSERT(uv_tcp_init(client_loop(forward->client), &port->listener) == 0);
    forward->listening_count++;
    int status = uv_tcp_bind(&port->listener, (const struct sockaddr *)&address, 0);
    if (status == 0)
        status = uv_listen((uv_stream_t *)&port->listener, BACKLOG, on_connection);
    if (status < 0)
        return error_set(error, ERROR_UNAVAILABLE, "cannot listen on port %u: %s", port->local,
                         uv_strerror(status));
    (void)uv_tcp_getsockname(&port->listener, (struct sockaddr *)&address, &size);
    fprintf(forward->cli->io.out, "Forwarding from %s:%u -> %u\n", ip, ntohs(address.sin_port),
            port->remote);
    (void)fflush(forward->cli->io.out);
    return 0;
}

static void on_signal(uv_signal_t *signal, int number)
{
    uv_stop(signal->loop);
}

/* Runs until SIGINT or SIGTERM. */
static void serve(struct forward *forward)
{
    uv_loop_t *loop = client_loop(forward->client);
    static const int numbers[2] = {SIGINT, SIGTERM};
    for (size_t i = 0; i < 2; i++) {
        ASSERT(uv_signal_init(loop, &forward->signals[i]) == 0);
        uv_signal_start(&forward->signals[i], on_signal, numbers[i]);
    }
    uv_run(loop, UV_RUN_DEFAULT);
    struct relay *relay = NULL;
    LIST_FOREACH (relay, &forward->relays, link)
        close_relay(relay);
    for (size_t i = 0; i < 2; i++)
        uv_close((uv_handle_t *)&forward->signals[i], NULL);
}

static int run(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    MEM_AUTO struct forward *forward = MEM_NEW(struct forward);
    const char *ip = cli_value(arguments, "address");
    int result = 0;
    forward->cli = cli;
    forward->namespace_name = resource_namespace(arguments);
    forward->count = cli_operands_count(arguments) > 0 ? cli_operands_count(arguments) - 1 : 0;
    if (forward->count == 0 || forward->count > PORTS_MAX)
        return cli_usage_error(cli, arguments,
                               "specify a pod and its ports: shoal port-forward web-0 80");
    for (size_t i = 0; result == 0 && i < forward->count; i++)
        result = parse_port(cli_operand(arguments, i + 1), &forward->ports[i], &error);
    if (result == 0)
        result = cli_connect(cli, arguments, &forward->client, &error);
    if (result == 0)
        result = pod_select(cli, forward->client, forward->namespace_name,
                            cli_operand(arguments, 0), &forward->pod, &error);
    if (result == 0)
        result = translate_ports(forward, cli_operand(arguments, 0), &error);
    for (size_t i = 0; result == 0 && i < forward->count; i++)
        result = listen_on(forward, &forward->ports[i], ip != NULL ? ip : "127.0.0.1", &error);
    if (result == 0)
        serve(forward);
    for (size_t i = 0; i < forward->listening_count; i++)
        uv_close((uv_handle_t *)&forward->ports[i].listener, NULL);
    while (forward->client != NULL &&
           (forward->listening_count > 0 || !LIST_EMPTY(&forward->relays))) {
        forward->listening_count = 0;
        uv_run(client_loop(forward->client), UV_RUN_NOWAIT);
    }
    buf_fini(&forward->pod);
    return result < 0 ? cli_fail(cli, &error) : CLI_OK;
}

const struct cli_command command_port_forward = {
    .name = "port-forward",
    .synopsis = "SERVICE | POD | KIND/NAME [LOCAL:]REMOTE...",
    .summary = "Forward local ports to a pod",
    .description = "Runs until Ctrl-C. Ports that listen only on the pod's loopback address are "
                   "reachable too.\n"
                   "For a Service, REMOTE is a port of the Service.",
    .examples = "shoal port-forward web-0 8080:80              # then open http://localhost:8080\n"
                "shoal port-forward service/web 8080:80\n"
                "shoal port-forward deployment/db 5432",
    .options = options,
    .operands = CLI_OPERANDS_OTHER,
    .remote = true,
    .resolve = context_resolve_pod,
    .run = run,
};
