#include "src/api/peers/gather.h"

#include "api/host/peers.h"
#include "base/memory.h"
#include "http1/response.h"
#include "src/api/peers/peer_request.h"

/* Limit for concurrent queries, each of which uses a stream. */
#define QUERIES_MAX 16
/* Maximum time to wait for other nodes to respond. */
#define GATHER_MS_MAX      1500
#define RESPONSE_BYTES_MAX ((size_t)4 << 20)

struct peer_query {
    struct gather *gather;
    void *peer; /* NULL if this entry is unused. */
    struct http1_response response;
};

struct gather {
    struct api_request *request;
    const struct gather_handler *handler;
    void *state;
    struct peer_target target;
    uint64_t *nodes; /* Nodes not yet queried. */
    size_t nodes_count, nodes_capacity;
    struct peer_query peer_query[QUERIES_MAX];
    bool querying; /* Prevents an immediate response from reentering `proceed`. */
};

static void gather_fini(void *context)
{
    struct gather *gather = context;
    const struct api_host *host = &gather->request->api->host;
    for (size_t i = 0; i < QUERIES_MAX; i++) {
        if (gather->peer_query[i].peer != NULL)
            host->peers->close(host->context, gather->peer_query[i].peer);
        http1_response_fini(&gather->peer_query[i].response);
    }
    gather->handler->free(gather->state);
    mem_free(gather->nodes);
    peer_target_fini(&gather->target);
}

static void finish(void *context)
{
    struct gather *gather = context;
    gather->handler->finish(gather->state, gather->request); /* May release `gather`. */
}

/* Handles a complete response, which ends when the peer closes the stream. */
static void handle_response(struct gather *gather, struct http1_response *response)
{
    if (http1_response_eof(response, &ERROR_INIT) < 0 || response->status != 200)
        return;
    json_auto_t *json = json_loads(buf_text(&response->body), 0, NULL);
    if (json != NULL)
        gather->handler->take(gather->state, json);
}

static void proceed(struct gather *gather);

static void on_data(void *context, struct bytes data)
{
    struct peer_query *peer_query = context;
    (void)http1_response_feed(&peer_query->response, data, &ERROR_INIT);
}

static void on_closed(void *context, const struct error *error)
{
    struct peer_query *peer_query = context;
    peer_query->peer = NULL;
    if (error == NULL)
        handle_response(peer_query->gather, &peer_query->response);
    http1_response_fini(&peer_query->response);
    if (!peer_query->gather->querying)
        proceed(peer_query->gather);
}

static void query_peer(struct gather *gather, struct peer_query *peer_query, uint64_t node)
{
    struct error error = ERROR_INIT;
    const struct api_peer_callbacks callbacks = {
        .context = peer_query, .on_data = on_data, .on_closed = on_closed};
    const struct peer_request request = {.target = &gather->target};
    struct api *api = gather->request->api;
    peer_query->gather = gather;
    buf_init(&peer_query->response.body, RESPONSE_BYTES_MAX);
    if (peer_request_send(api, node, &request, &callbacks, &peer_query->peer, &error) < 0)
        peer_query->peer = NULL;
}

/* Queries more nodes up to the concurrency limit, and finishes when none are left. */
static void proceed(struct gather *gather)
{
    bool waits = false;
    gather->querying = true;
    for (size_t i = 0; i < QUERIES_MAX; i++) {
        while (gather->peer_query[i].peer == NULL && gather->nodes_count > 0)
            query_peer(gather, &gather->peer_query[i], gather->nodes[--gather->nodes_count]);
        waits = waits || gather->peer_query[i].peer != NULL;
    }
    gather->querying = false;
    if (!waits)
        finish(gather);
}

void gather(struct api_request *request, struct peer_target target, json_t *own,
            const struct gather_handler *handler, void *state)
{
    struct api *api = request->api;
    struct gather *gather =
        request_suspend(request, sizeof(*gather),
                        (struct pending){.release = gather_fini,
                                         .due = finish,
                                         .due_boot_ms = api_now(api).boot_ms + GATHER_MS_MAX});
    gather->request = request;
    gather->handler = handler;
    gather->state = state;
    gather->target = target;
    handler->take(state, own);
    json_decref(own);
    CORE_MEMBERS_FOREACH (member, api->host.core) {
        if (member->self || member->status != CORE_MEMBER_ALIVE)
            continue;
        MEM_GROW(gather->nodes, gather->nodes_count, gather->nodes_capacity);
        gather->nodes[gather->nodes_count++] = member->node;
    }
    proceed(gather);
}

void gather_append(void *state, const json_t *response)
{
    json_array_append_new(state, json_deep_copy(response));
}

void gather_decref(void *state)
{
    json_decref(state);
}
