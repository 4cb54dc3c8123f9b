/* The lifecycle of connections, and the events of their transports. */
#include <sys/param.h>

#include "base/bytes.h"
#include "base/memory.h"
#include "src/api/server/connection.h"

/* Limit for pipelined input that arrives during a request. Clients that exceed it are
 * disconnected. */
#define PIPELINE_BYTES_MAX ((size_t)4 << 20)

struct api_connection *api_connection_new(struct api *api, const struct api_transport *transport,
                                          bool from_peer)
{
    if (api->connections_count >=
        (transport->local ? API_CONNECTIONS_MAX : API_CONNECTIONS_REMOTE_MAX))
        return NULL;
    struct api_connection *connection = MEM_NEW(struct api_connection);
    connection->api = api;
    connection->transport = *transport;
    connection->client = (struct api_client){.local = transport->local,
                                             .needs_auth = transport->needs_auth,
                                             .from_peer = from_peer,
                                             .address = transport->address,
                                             .queued_bytes = transport->queued_bytes,
                                             .context = transport->context};
    LIST_INSERT_HEAD(&api->connections, connection, link);
    api->connections_count++;
    buf_init(&connection->input, PIPELINE_BYTES_MAX);
    /* A new connection is expected to send a request promptly. */
    limits_enter(connection, PHASE_HEAD);
    return connection;
}

void api_connection_closed(struct api_connection *connection)
{
    if (connection->request != NULL)
        driver_end(connection->request);
    LIST_REMOVE(connection, link);
    connection->api->connections_count--;
    buf_fini(&connection->input);
    mem_free(connection);
}

/* Aborts the connections that use the most memory until the total is within the limit. Returns
 * false if this connection was aborted. */
static bool enforce_memory_limit(struct api_connection *connection)
{
    struct api_connection *largest = NULL;
    while ((largest = limits_largest_connection(connection->api)) != NULL && largest != connection)
        largest->transport.abort(largest->transport.context);
    if (largest == NULL)
        return true;
    connection->transport.abort(connection->transport.context);
    return false;
}

void api_connection_data(struct api_connection *connection, struct bytes data)
{
    struct api *api = connection->api;
    if (connection->closing || !enforce_memory_limit(connection))
        return;
    struct api_request *request = connection->request;
    connection->received_bytes += data.size_bytes;
    /* A request that completes at once need not wake the host, which would compute the deadline. */
    api->flushes_next = true;
    if (request != NULL && driver_takes_input(request) && connection->input.size_bytes == 0) {
        driver_input(request, data);
    } else {
        buf_append_bytes(&connection->input, data);
        if (connection->input.overflowed)
            output_close(connection);
        else
            input_parse(connection);
    }
    api_flush(api);
}

/* A client may stop sending and still await its response. A peer closes a request that it has
 * forwarded only to cancel it, for example because the user's token is revoked. This node cannot
 * find that out by itself, because it does not have the token. */
void api_connection_eof(struct api_connection *connection)
{
    struct api_request *request = connection->request;
    if (request == NULL || request->state == REQUEST_RECEIVING || driver_takes_input(request))
        output_close(connection);
    else if (request->client.from_peer && request->on_behalf.size_bytes > 0)
        respond_abort(request);
    else
        request->keep_alive = false;
}

void api_connection_writable(struct api_connection *connection)
{
    struct api_request *request = connection->request;
    if (request == NULL || request->state != REQUEST_RUNNING)
        return;

    request_make_ready(request);
    api_flush(connection->api);
}

boot_ms_t connections_deadline(const struct api *api)
{
    boot_ms_t deadline_boot_ms = BOOT_MS_NEVER;
    const struct api_connection *connection = NULL;
    LIST_FOREACH (connection, &api->connections, link) {
        const boot_ms_t due_boot_ms = limits_due(connection);
        deadline_boot_ms = MIN(deadline_boot_ms, due_boot_ms);
    }
    return deadline_boot_ms;
}

/* Responds with 408 to a partially received request, and aborts any other connection. */
static void time_out(struct api_connection *connection)
{
    bool half_sent = connection->phase == PHASE_HEAD || connection->phase == PHASE_BODY;
    if (half_sent && connection->received_bytes > 0 && !connection->closing &&
        !connection->skips_body)
        input_reject(connection, 408, "Timeout", "the request did not arrive in time");
    else
        connection->transport.abort(connection->transport.context);
}

void connections_tick(struct api *api)
{
    for (struct api_connection *connection = LIST_FIRST(&api->connections), *next = NULL;
         connection != NULL; connection = next) {
        next = LIST_NEXT(connection, link);

        if (limits_expired(connection))
            time_out(connection);
    }
}
