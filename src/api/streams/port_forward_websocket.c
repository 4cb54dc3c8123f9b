/* Port forwarding over WebSocket, as used by `shoal port-forward` and the Kubernetes Python client.
 * It opens one connection to each port in the URL. For the port at index i, channel 2i carries data
 * and channel 2i+1 carries errors. The first message on each channel is the port number,
 * little-endian. */
#include <stdlib.h>
#include <string.h>

#include "api/host/exec.h"
#include "base/bytes.h"
#include "base/text.h"
#include "src/api/streams/port_forward.h"

#define PORTS_MAX 64

struct ports;

struct port {
    struct ports *ports;
    uint16_t number;
    void *dial; /* The agent's handle; NULL once closed. */
};

struct ports {
    struct api_request *request;
    struct channels channels;
    struct port items[PORTS_MAX];
    size_t count, open_count;
};

static const struct api_host *host_of(const struct ports *ports)
{
    return &ports->request->api->host;
}

static void send_channel(const struct port *port, bool is_error, struct bytes data)
{
    const uint8_t channel = (uint8_t)(2 * (port - port->ports->items) + (is_error ? 1 : 0));
    channels_send(&port->ports->channels, channel, data);
}

/* ---- Closing */

static void cancel(void *state)
{
    struct ports *ports = state;
    const struct api_host *host = host_of(ports);
    for (size_t i = 0; i < ports->count; i++)
        if (ports->items[i].dial != NULL)
            host->dial->close(host->context, ports->items[i].dial);
}

/* ---- Data from the pod */

static void pause_pods(void *state, bool paused)
{
    const struct ports *ports = state;
    const struct api_host *host = host_of(ports);
    for (size_t i = 0; i < ports->count; i++)
        if (ports->items[i].dial != NULL)
            host->dial->pause(host->context, ports->items[i].dial, paused);
}

static void on_data(void *user, struct bytes data)
{
    send_channel(user, false, data);
}

static void on_sent(void *user)
{
    struct ports *ports = ((struct port *)user)->ports;
    request_pause_input(ports->request, false);
}

static void on_ended(void *user, const struct error *error)
{
    struct port *port = user;
    port->dial = NULL;
    request_pause_input(port->ports->request, false);
    if (error != NULL)
        send_channel(port, true, bytes_of_string(error->message));
    if (--port->ports->open_count == 0)
        respond_raw_end(port->ports->request);
}

/* ---- Data from the client */

static void on_part(void *context, const struct channel_part *part)
{
    struct ports *ports = context;
    const struct api_host *host = host_of(ports);
    const size_t index = part->channel / 2;
    void *dial = index < ports->count && part->channel % 2 == 0 ? ports->items[index].dial : NULL;
    if (dial == NULL)
        return;
    if (part->ends_channel) {
        host->dial->shutdown(host->context, dial);
        return;
    }
    host->dial->write(host->context, dial, part->data);
    if (host->dial->queued_bytes(host->context, dial) >= WRITE_AHEAD_BYTES)
        request_pause_input(ports->request, true);
}

static void on_input(void *state, struct bytes data)
{
    struct ports *ports = state;
    channels_receive(&ports->channels, data, on_part, ports);
}

/* ---- Starting a session */

/* Parses "ports=80,443" or repeated parameters. Returns -1 for an invalid port, or too few or too
 * many. */
static int parse(const struct api_request *request, struct ports *ports)
{
    for (size_t i = 0; i < request->queries_count; i++) {
        char *end = request->queries[i].value;
        bool named = string_equal(request->queries[i].name, "ports");
        for (const char *at = end; named && (at == end || *end == ','); at = end + 1) {
            long number = strtol(at, &end, 10);
            if (number < 1 || number > UINT16_MAX || (*end != ',' && *end != '\0') ||
                ports->count == PORTS_MAX)
                return -1;
            ports->items[ports->count++] =
                (struct port){.ports = ports, .number = (uint16_t)number};
            if (*end == '\0')
                break;
        }
    }
    return ports->count > 0 ? 0 : -1;
}

static void begin(struct ports *ports, const uint8_t pod_uid[static 16])
{
    const struct api_host *host = host_of(ports);
    ports->open_count = ports->count;
    for (size_t i = 0; i < ports->count; i++) {
        struct port *port = &ports->items[i];
        const uint8_t number[2] = {(uint8_t)port->number, (uint8_t)(port->number >> 8)};
        send_channel(port, false, (struct bytes){number, 2});
        send_channel(port, true, (struct bytes){number, 2});
    }
    for (size_t i = 0; i < ports->count; i++) {
        struct port *port = &ports->items[i];
        const struct api_dial_callbacks callbacks = {
            .user = port, .on_data = on_data, .on_sent = on_sent, .on_ended = on_ended};
        struct error error = ERROR_INIT;
        if (host->dial->open(host->context, pod_uid, port->number, &callbacks, &port->dial,
                             &error) < 0)
            on_ended(port, &error);
    }
}

void portforward_ports(struct api_request *request, const struct wire_assignment *assignment,
                       const char *protocol)
{
    struct ports *ports = request_suspend(
        request, sizeof(*ports),
        (struct pending){.release = cancel, .pause = pause_pods, .input = on_input});
    ports->request = request;
    if (parse(request, ports) < 0) {
        respond_failure(request, 400, "BadRequest", NULL,
                        "specify ports from 1 to 65535, for example ?ports=80,443");
        return;
    }
    upgrade_accept(request, protocol);
    ports->channels = channels_of(request, protocol);
    begin(ports, assignment->pod_uid);
}
