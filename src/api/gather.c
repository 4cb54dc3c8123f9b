#include "gather.h"

#include <string.h>

#include "base/memory.h"
#include "peer_request.h"

/* Limit for concurrent queries, each of which uses a stream. */
#define ASKED_AT_ONCE_MAX 16
/* The longest that an unresponsive node can delay the client. */
#define GATHER_MS_MAX    1500
#define ANSWER_BYTES_MAX ((size_t)4 << 20)

struct asked {
    struct gather *gather;
    void *peer; /* NULL if this entry is unused. */
    struct buf answer;
};

struct gather {
    struct api_connection *connection;
    const struct gather_handler *handler;
    void *state;
    struct peer_target target;
    uint64_t *nodes; /* Nodes not yet queried. */
    size_t nodes_count, nodes_capacity;
    struct asked asked[ASKED_AT_ONCE_MAX];
    bool asking; /* Prevents an immediate response from reentering `proceed`. */
};

static void gather_free(void *context)
{
    struct gather *gather = context;
    const struct api_host *host = &gather->connection->api->host;
    for (size_t i = 0; i < ASKED_AT_ONCE_MAX; i++) {
        if (gather->asked[i].peer != NULL)
            host->peer_close(host->context, gather->asked[i].peer);
        buf_fini(&gather->asked[i].answer);
    }
    gather->handler->free(gather->state);
    mem_free(gather->nodes);
    peer_target_fini(&gather->target);
    mem_free(gather);
}

static void finish(void *context)
{
    struct gather *gather = context;
    struct api_connection *connection = gather->connection;
    connection->ongoing = (struct ongoing){.state = NULL};
    gather->handler->finish(gather->state, connection);
    gather_free(gather);
}

/* Handles a complete response, which ends when the peer closes the stream. */
static void take_answer(struct gather *gather, const struct buf *answer)
{
    struct http_head head;
    if (answer->overflowed ||
        http_read_response_as_client((struct bytes){answer->data, answer->size_bytes}, &head) !=
            HTTP_COMPLETE ||
        head.status != 200)
        return;
    json_t *json = json_loads(buf_text(answer) + head.size_bytes, 0, NULL);
    if (json != NULL)
        gather->handler->take(gather->state, json);
    json_decref(json);
}

static void proceed(struct gather *gather);

static void on_data(void *context, struct bytes data)
{
    struct asked *asked = context;
    buf_append(&asked->answer, data.data, data.size_bytes);
}

static void on_closed(void *context, const struct error *error)
{
    struct asked *asked = context;
    asked->peer = NULL;
    if (error == NULL)
        take_answer(asked->gather, &asked->answer);
    buf_fini(&asked->answer);
    if (!asked->gather->asking)
        proceed(asked->gather);
}

static void ask(struct gather *gather, struct asked *asked, uint64_t node)
{
    struct error error = ERROR_INIT;
    const struct api_peer_callbacks callbacks = {
        .context = asked, .on_data = on_data, .on_closed = on_closed};
    const struct peer_request request = {.target = &gather->target};
    struct api *api = gather->connection->api;
    asked->gather = gather;
    buf_init(&asked->answer, ANSWER_BYTES_MAX);
    if (peer_request_send(api, node, &request, &callbacks, &asked->peer, &error) < 0)
        asked->peer = NULL;
}

/* Queries more nodes up to the concurrency limit, and finishes when none are left. */
static void proceed(struct gather *gather)
{
    bool waits = false;
    gather->asking = true;
    for (size_t i = 0; i < ASKED_AT_ONCE_MAX; i++) {
        while (gather->asked[i].peer == NULL && gather->nodes_count > 0)
            ask(gather, &gather->asked[i], gather->nodes[--gather->nodes_count]);
        waits = waits || gather->asked[i].peer != NULL;
    }
    gather->asking = false;
    if (!waits)
        finish(gather);
}

static bool note_node(void *context, const struct brain_member *member)
{
    struct gather *gather = context;
    if (member->self || member->status != BRAIN_MEMBER_ALIVE)
        return true;
    MEM_GROW(gather->nodes, gather->nodes_count, gather->nodes_capacity);
    gather->nodes[gather->nodes_count++] = member->node;
    return true;
}

void gather(struct api_connection *connection, struct peer_target target, json_t *own,
            const struct gather_handler *handler, void *state)
{
    struct api *api = connection->api;
    struct gather *gather = MEM_NEW(struct gather);
    gather->connection = connection;
    gather->handler = handler;
    gather->state = state;
    gather->target = target;
    handler->take(state, own);
    json_decref(own);
    brain_each_member(api->host.brain(api->host.context), note_node, gather);
    connection->ongoing = (struct ongoing){
        .state = gather,
        .abandon = gather_free,
        .due = finish,
        .due_boot_ms = api->host.now(api->host.context).boot_ms + GATHER_MS_MAX,
    };
    proceed(gather);
}
