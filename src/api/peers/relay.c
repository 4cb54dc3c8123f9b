/* Forwards a request that only another node can serve, and relays its response unchanged. Further
 * client input is forwarded only after that node has switched protocols. */
#include <string.h>

#include "api/host/peers.h"
#include "base/bytes.h"
#include "base/text.h"
#include "src/api/peers/peer_request.h"

#define SWITCHING       "HTTP/1.1 101 "
#define SWITCHING_BYTES (sizeof(SWITCHING) - 1)
/* Maximum client input before the 101 response. Clients send no more than a few frames that
 * early. */
#define EARLY_BYTES_MAX   ((size_t)64 << 10)
#define LIVENESS_CHECK_MS 1000

struct relay {
    struct api_request *request;
    const char *who;
    uint64_t node;
    /* Called instead of a 502 if the node sends no response. May be NULL. */
    void (*fall_back)(struct api_request *request);
    void (*on_unconfirmed)(struct api_request *request); /* May be NULL. */
    bool is_unconfirmed;          /* The response is RELAY_STATUS_UNCONFIRMED, and is discarded. */
    bool runs_once;               /* `fall_back` applies only if the node has received nothing. */
    void *peer;                   /* NULL once it has closed. */
    char status[SWITCHING_BYTES]; /* The first bytes of the response. */
    size_t status_bytes;
    struct buf early; /* Client input received before the peer's response status. */
};

static void relay_cancel(void *state)
{
    struct relay *relay = state;
    struct api *api = relay->request->api;
    if (relay->peer != NULL)
        api->host.peers->close(api->host.context, relay->peer);
    buf_fini(&relay->early);
}

static void relay_pause(void *state, bool paused)
{
    struct relay *relay = state;
    const struct api_host *host = &relay->request->api->host;
    if (relay->peer != NULL)
        host->peers->pause(host->context, relay->peer, paused);
}

static void relay_on_writable(void *context)
{
    struct relay *relay = context;
    request_pause_input(relay->request, false);
}

/* Forwards client input. A failed write would corrupt the stream, so it aborts the connection. The
 * exception is input that crosses the end of the response, which the client must still receive. */
static void relay_input(void *state, struct bytes data)
{
    struct relay *relay = state;
    struct api_request *request = relay->request;
    const struct api_host *host = &request->api->host;
    struct error error = ERROR_INIT;
    if (relay->status_bytes < SWITCHING_BYTES) {
        buf_append_bytes(&relay->early, data);
        if (relay->early.overflowed)
            respond_abort(request);
        return;
    }
    if (memcmp(relay->status, SWITCHING, SWITCHING_BYTES) != 0)
        return; /* The upgrade failed, so discard the input. The connection will close. */
    const bool is_written = host->peers->write(host->context, relay->peer, data, &error) == 0;
    if (!is_written && error.code != ERROR_UNAVAILABLE)
        respond_abort(request);
    else if (is_written && !host->peers->is_writable(host->context, relay->peer))
        request_pause_input(relay->request, true);
}

/* If the status line is split, which peers do not do, the client gets the response. */
static bool asks_for_confirmation(const struct relay *relay, struct bytes data)
{
    char status[SWITCHING_BYTES + 1];
    if (relay->on_unconfirmed == NULL || relay->status_bytes > 0)
        return false;
    TEXT_FORMAT(status, "HTTP/1.1 %d ", RELAY_STATUS_UNCONFIRMED);
    return bytes_have_prefix(data, status);
}

static void relay_on_data(void *context, struct bytes data)
{
    struct relay *relay = context;
    relay->is_unconfirmed = relay->is_unconfirmed || asks_for_confirmation(relay, data);
    if (relay->is_unconfirmed)
        return;
    for (size_t i = 0; i < data.size_bytes && relay->status_bytes < SWITCHING_BYTES; i++)
        relay->status[relay->status_bytes++] = (char)data.data[i];
    respond_raw(relay->request, data);
    if (relay->status_bytes == SWITCHING_BYTES && relay->early.size_bytes > 0) {
        buf_auto_t early = relay->early;
        relay->early = BUF_INIT;
        relay_input(relay, bytes_of_buf(&early));
    }
}

static void relay_on_closed(void *context, const struct error *error)
{
    struct relay *relay = context;
    struct api_request *request = relay->request;
    relay->peer = NULL;
    if (relay->is_unconfirmed)
        relay->on_unconfirmed(request);
    else if (relay->status_bytes > 0)
        respond_raw_end(request);
    else if (relay->fall_back != NULL &&
             (!relay->runs_once || (error != NULL && error->code == ERROR_NOT_FOUND)))
        relay->fall_back(request);
    else
        respond_failure(request, 502, "BadGateway", NULL, "%s is not responding: %s", relay->who,
                        error != NULL ? error->message : "connection closed");
}

struct peer_target relay_target(const struct api_request *request)
{
    struct peer_target target = PEER_TARGET("");
    for (size_t i = 0; i < request->parts_count; i++)
        peer_target_segment(&target, request->parts[i]);
    for (size_t i = 0; i < request->queries_count; i++)
        peer_target_query(&target, request->queries[i].name, request->queries[i].value);
    return target;
}

static void begin(struct api_request *request, uint64_t node, const char *who,
                  void (*fall_back)(struct api_request *request), bool runs_once,
                  void (*on_unconfirmed)(struct api_request *request))
{
    struct error error = ERROR_INIT;
    if (request->client.from_peer) {
        respond_failure(request, 503, "ServiceUnavailable", NULL,
                        "nodes disagree about which of them should handle this request; try again");
        return;
    }
    /* A pod may never respond, so a proxy request must notice that its client has left. */
    const bool has_input = peer_request_upgrades(request) || request->tail != NULL;
    struct relay *relay =
        request_suspend(request, sizeof(*relay),
                        (struct pending){.release = relay_cancel,
                                         .pause = relay_pause,
                                         .input = has_input ? relay_input : NULL});
    relay->request = request;
    relay->who = who;
    relay->node = node;
    relay->fall_back = fall_back;
    relay->runs_once = runs_once;
    relay->on_unconfirmed = on_unconfirmed;
    buf_init(&relay->early, EARLY_BYTES_MAX);
    const struct api_peer_callbacks callbacks = {
        .context = relay,
        .on_data = relay_on_data,
        .on_writable = relay_on_writable,
        .on_closed = relay_on_closed,
    };
    peer_target_auto_t target = relay_target(request);
    const struct peer_request outgoing = {.target = &target, .client = request};
    if (peer_request_send(request->api, node, &outgoing, &callbacks, &relay->peer, &error) < 0)
        respond_with_error(request, &error);
}

void relay(struct api_request *request, uint64_t node, const char *who)
{
    begin(request, node, who, NULL, true, NULL);
}

void relay_or_restart(struct api_request *request, uint64_t node, const char *who, bool may_repeat,
                      void (*on_unconfirmed)(struct api_request *request))
{
    begin(request, node, who, request_restart, !may_repeat, on_unconfirmed);
}

static bool is_live(const struct api *api, uint64_t node)
{
    struct core_member member;
    return core_member(api->host.core, node, &member) &&
           (member.status == CORE_MEMBER_ALIVE || member.status == CORE_MEMBER_SUSPECT);
}

/* Runs periodically, and closes the relay if its node is no longer live. A tunnel without traffic
 * would not otherwise notice that. */
static void check_liveness(void *state)
{
    struct relay *relay = state;
    struct api *api = relay->request->api;
    relay->request->pending.due_boot_ms = api_now(api).boot_ms + LIVENESS_CHECK_MS;
    if (relay->peer == NULL || is_live(api, relay->node))
        return;
    api->host.peers->close(api->host.context, relay->peer);
    relay_on_closed(relay, NULL);
}

bool relay_while_live(struct api_request *request, uint64_t node,
                      void (*fall_back)(struct api_request *request))
{
    if (request->client.from_peer || !is_live(request->api, node))
        return false;
    begin(request, node, "the node", fall_back, false, NULL);
    request->pending.due = check_liveness;
    request->pending.due_boot_ms = api_now(request->api).boot_ms + LIVENESS_CHECK_MS;
    return true;
}
