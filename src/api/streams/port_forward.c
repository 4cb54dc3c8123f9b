/* Port forwarding over SPDY. For each connection, the client opens two streams with the same
 * "requestid": "data", and "error", which carries an error message. */
#include <stdlib.h>
#include <string.h>

#include "api/host/exec.h"
#include "base/array.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "src/api/streams/port_forward.h"
#include "src/api/streams/spdy_link.h"
#include "src/api/streams/streams.h"

#define CONNECTIONS_MAX 256
#define ID_CHARS_MAX    16

struct forwarding;
LIST_HEAD(forwarded_list, forwarded);

struct forwarded {
    LIST_ENTRY(forwarded) link;
    struct forwarding *forwarding;
    char id[ID_CHARS_MAX + 1];
    uint32_t error_stream, data_stream; /* 0 if not open. */
    void *dial;                         /* The agent's handle; NULL unless connected. */
};

struct forwarding {
    struct api_request *request;
    struct spdy_link spdy;
    uint8_t pod_uid[16];
    struct forwarded_list all;
    size_t count;
};

static const struct api_host *host_of(const struct forwarding *forwarding)
{
    return &forwarding->request->api->host;
}

static void free_forwarded(struct forwarded *one)
{
    const struct api_host *host = host_of(one->forwarding);
    if (one->dial != NULL)
        host->dial->close(host->context, one->dial);
    one->forwarding->count--;
    LIST_REMOVE(one, link);
    mem_free(one);
}

static void cancel(void *state)
{
    struct forwarding *forwarding = state;
    while (!LIST_EMPTY(&forwarding->all))
        free_forwarded(LIST_FIRST(&forwarding->all));
    spdy_link_fini(&forwarding->spdy);
}

/* ---- Data from the pod */

static void pause_pods(void *state, bool paused)
{
    struct forwarding *forwarding = state;
    const struct api_host *host = host_of(forwarding);
    struct forwarded *one = NULL;
    LIST_FOREACH (one, &forwarding->all, link)
        if (one->dial != NULL)
            host->dial->pause(host->context, one->dial, paused);
}

static void on_data(void *user, struct bytes data)
{
    const struct forwarded *one = user;
    spdy_link_send(&one->forwarding->spdy, one->data_stream, data, false);
}

static void on_sent(void *user)
{
    struct forwarding *forwarding = ((struct forwarded *)user)->forwarding;
    request_pause_input(forwarding->request, false);
}

static void on_ended(void *user, const struct error *error)
{
    struct forwarded *one = user;
    struct spdy_link *spdy = &one->forwarding->spdy;
    const char *text = error != NULL ? error->message : "";
    one->dial = NULL;
    request_pause_input(one->forwarding->request, false);
    spdy_link_send(spdy, one->error_stream, bytes_of_string(text), true);
    spdy_link_send(spdy, one->data_stream, (struct bytes){.data = NULL}, true);
    free_forwarded(one);
}

/* ---- Data from the client */

static struct forwarded *find(struct forwarding *forwarding, const char *id)
{
    struct forwarded *one = NULL;
    LIST_FOREACH (one, &forwarding->all, link)
        if (string_equal(one->id, id))
            return one;
    if (forwarding->count == CONNECTIONS_MAX || strlen(id) > ID_CHARS_MAX)
        return NULL;
    one = MEM_NEW(struct forwarded);
    one->forwarding = forwarding;
    memcpy(one->id, id, strlen(id));
    LIST_INSERT_HEAD(&forwarding->all, one, link);
    forwarding->count++;
    return one;
}

static void connect_to(struct forwarded *one, const char *port)
{
    const struct api_host *host = host_of(one->forwarding);
    const struct api_dial_callbacks callbacks = {
        .user = one, .on_data = on_data, .on_sent = on_sent, .on_ended = on_ended};
    struct error error = ERROR_INIT;
    long number = strtol(port, NULL, 10);
    if (number < 1 || number > UINT16_MAX)
        error_set(&error, ERROR_INVALID, "invalid port %.20s", port);
    else if (host->dial->open(host->context, one->forwarding->pod_uid, (uint16_t)number, &callbacks,
                              &one->dial, &error) == 0)
        return;
    on_ended(one, &error);
}

static void open_stream(struct forwarding *forwarding, const struct spdy_event *event)
{
    const char *type = spdy_header(event, "streamtype"), *port = spdy_header(event, "port");
    const char *id = spdy_header(event, "requestid");
    struct forwarded *one =
        type != NULL && port != NULL ? find(forwarding, id != NULL ? id : port) : NULL;
    /* Reject new streams once connected to the pod, because a second connection's callbacks would
     * outlive `one`. */
    if (one == NULL || one->dial != NULL) {
        spdy_link_reset(&forwarding->spdy, event->stream);
        return;
    }
    spdy_link_accept(&forwarding->spdy, event->stream);
    if (string_equal(type, "error"))
        one->error_stream = event->stream;
    else
        one->data_stream = event->stream;
    if (one->error_stream != 0 && one->data_stream != 0)
        connect_to(one, port);
}

static struct forwarded *find_open(struct forwarding *forwarding, uint32_t data_stream)
{
    struct forwarded *one = NULL;
    LIST_FOREACH (one, &forwarding->all, link)
        if (one->data_stream == data_stream && one->dial != NULL)
            return one;
    return NULL;
}

static void on_stream_data(struct forwarding *forwarding, const struct spdy_event *event)
{
    const struct api_host *host = host_of(forwarding);
    struct forwarded *one = find_open(forwarding, event->stream);
    if (one == NULL)
        return;
    if (event->kind == SPDY_RESET) {
        free_forwarded(one);
        return;
    }
    host->dial->write(host->context, one->dial, event->data);
    if (event->last)
        host->dial->shutdown(host->context, one->dial);
    if (host->dial->queued_bytes(host->context, one->dial) >= WRITE_AHEAD_BYTES)
        request_pause_input(forwarding->request, true);
}

static void on_event(void *context, const struct spdy_event *event)
{
    if (event->kind == SPDY_OPEN)
        open_stream(context, event);
    else
        on_stream_data(context, event);
}

static void on_input(void *state, struct bytes data)
{
    struct forwarding *forwarding = state;
    if (!spdy_link_receive(&forwarding->spdy, data, on_event, forwarding))
        respond_raw_end(forwarding->request);
}

/* ---- Starting a session */

static void serve_local(struct api_request *request, const struct wire_assignment *assignment)
{
    static const char *const websocket[] = {CHANNEL_PROTOCOLS_V4, NULL};
    static const char *const tunneled[] = {"SPDY/3.1+portforward.k8s.io", NULL};
    static const char *const spdy[] = {"portforward.k8s.io", NULL};
    const char *const *protocols = upgrade_kind(request) == UPGRADE_SPDY     ? spdy
                                   : upgrade_find(request, tunneled) != NULL ? tunneled
                                                                             : websocket;
    const char *protocol = upgrade_choose(request, protocols);
    if (protocol == NULL)
        return;
    if (protocols == websocket) {
        portforward_ports(request, assignment, protocol);
        return;
    }
    struct forwarding *forwarding = request_suspend(
        request, sizeof(*forwarding),
        (struct pending){.release = cancel, .pause = pause_pods, .input = on_input});
    forwarding->request = request;
    ARRAY_COPY(forwarding->pod_uid, assignment->pod_uid);
    LIST_INIT(&forwarding->all);
    spdy_link_init(&forwarding->spdy, request);
    upgrade_accept(request, protocol);
}

void portforward_handle(struct api_request *request, const struct resource_path *path)
{
    target_route(request, path, "portforward", "its ports cannot be forwarded", serve_local);
}
