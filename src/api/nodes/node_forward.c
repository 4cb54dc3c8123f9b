#include "src/api/nodes/node_forward.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/text.h"
#include "src/api/lookup/lookup.h"
#include "src/api/peers/peer_request.h"

#define HEADER "Shoal-Incarnation"
/* A Node is a few kilobytes. */
#define RESPONSE_BYTES_MAX ((size_t)1 << 20)
#define POLL_MS            5
/* The write has succeeded, so its response is sent after this time in any case. */
#define WAIT_MS_MAX 1000

struct forward {
    struct api_request *request;
    uint64_t node;
    void *peer; /* NULL once the response is complete. */
    struct buf response;
    /* The incarnation of a member record that contains the change; 0 if unknown. */
    uint64_t incarnation;
    boot_ms_t until_boot_ms;
};

void node_forward_stamp(struct api_request *request)
{
    struct core_member self;
    char text[16];
    if (!request->client.from_peer ||
        !core_member(request->api->host.core, relay_self(request->api), &self))
        return;
    TEXT_FORMAT(text, "%" PRIu32, self.record->incarnation);
    respond_header(request, HEADER, text);
}

static void cancel(void *state)
{
    struct forward *forward = state;
    const struct api_host *host = &forward->request->api->host;
    if (forward->peer != NULL)
        host->peers->close(host->context, forward->peer);
    buf_fini(&forward->response);
}

static void respond_when_known(void *state)
{
    struct forward *forward = state;
    struct api_request *request = forward->request;
    const struct api_host *host = &request->api->host;
    boot_ms_t now_boot_ms = host->now(host->context).boot_ms;
    struct core_member member;
    if (now_boot_ms < forward->until_boot_ms && core_member(host->core, forward->node, &member) &&
        member.record->incarnation < forward->incarnation) {
        request->pending.due = respond_when_known;
        request->pending.due_boot_ms = now_boot_ms + POLL_MS;
        return;
    }
    respond_raw(request, (struct bytes){forward->response.data, forward->response.size_bytes});
    respond_raw_end(request);
}

static void on_data(void *context, struct bytes data)
{
    struct forward *forward = context;
    buf_append_bytes(&forward->response, data);
}

static void on_writable(void *context)
{
}

static void on_closed(void *context, const struct error *error)
{
    static const char name[] = "\r\n" HEADER ": ";
    struct forward *forward = context;
    struct api_request *request = forward->request;
    forward->peer = NULL;
    if (forward->response.size_bytes == 0 || forward->response.overflowed) {
        respond_failure(request, 502, "BadGateway", NULL, "the node is not responding: %s",
                        error != NULL ? error->message : "connection closed");
        return;
    }
    const char *header = strstr(buf_text(&forward->response), name);
    forward->incarnation = header != NULL ? strtoull(header + strlen(name), NULL, 10) : 0;
    forward->until_boot_ms = api_now(request->api).boot_ms + WAIT_MS_MAX;
    respond_when_known(forward);
}

void node_forward(struct api_request *request, uint64_t node)
{
    struct error error = ERROR_INIT;
    struct forward *forward =
        request_suspend(request, sizeof(*forward), (struct pending){.release = cancel});
    *forward = (struct forward){.request = request, .node = node};
    buf_init(&forward->response, RESPONSE_BYTES_MAX);
    const struct api_peer_callbacks callbacks = {
        .context = forward, .on_data = on_data, .on_writable = on_writable, .on_closed = on_closed};
    peer_target_auto_t target = relay_target(request);
    const struct peer_request outgoing = {.target = &target, .client = request};
    if (peer_request_send(request->api, node, &outgoing, &callbacks, &forward->peer, &error) < 0)
        respond_with_error(request, &error);
}
