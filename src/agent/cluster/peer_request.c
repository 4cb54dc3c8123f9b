#include "src/agent/cluster/peer_request.h"

#include <jansson.h>
#include <string.h>
#include <sys/socket.h>

#include "base/json/parse.h"
#include "model/encoding/json_field.h"
#include "src/agent/cluster/peer_bridge.h"

/* Maximum size of an error response. */
#define ERROR_BYTES_MAX 4096

struct connection_query {
    uint64_t node;
    int fd; /* The event loop's end of the connection. */
};

static void connect_on_loop(void *owner, void *context)
{
    const struct connection_query *query = context;
    bridge_open(owner, query->node, query->fd);
}

static int connect_to(struct jobs *jobs, uint64_t node, struct error *error)
{
    int fds[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, fds) < 0)
        return error_set(error, ERROR_UNAVAILABLE, "cannot create a socket pair");
    struct connection_query query = {.node = node, .fd = fds[1]};
    jobs_call(jobs, connect_on_loop, &query);
    return fds[0];
}

static int fail_with_response(struct http_exchange *exchange, struct error *error)
{
    buf_auto_t body = BUF_INIT;
    struct error ignored = ERROR_INIT;
    json_auto_t *json = http_read_all(exchange, ERROR_BYTES_MAX, &body, &ignored) == 0
                            ? json_parse_buf(&body)
                            : NULL;
    const char *message = field_text(json, "message");
    error_set(error, ERROR_NOT_FOUND, "%s",
              message[0] != '\0' ? message : "not found on the peer node");
    http_end(exchange);
    return -1;
}

/* Takes ownership of `exchange`, which may be NULL. */
static int get_from_peer(struct jobs *jobs, uint64_t node, const struct peer_target *target,
                         struct http_request request, struct http_exchange *exchange,
                         struct http_exchange **ret_exchange, struct error *error)
{
    struct http_url url = {.host = "member", .port = 80};
    const char *text = peer_target_text(target);
    if (text == NULL || strlen(text) >= sizeof(url.target)) {
        http_end(exchange);
        return error_set(
            error, ERROR_INVALID,
            "cannot send a request to another node: the request path is invalid or too long");
    }
    memcpy(url.target, text, strlen(text) + 1);
    request.url = &url;
    if (!http_again(exchange, &request)) {
        http_end(exchange);
        request.connected_fd = connect_to(jobs, node, error);
        if (request.connected_fd < 0 || http_begin(&request, &exchange, error) < 0)
            return -1;
    }
    if (http_status(exchange) != 200)
        return fail_with_response(exchange, error);
    *ret_exchange = exchange;
    return 0;
}

int peer_get(struct jobs *jobs, uint64_t node, const struct peer_target *target,
             uint32_t head_ms_max, const atomic_bool *cancelled,
             struct http_exchange **ret_exchange, struct error *error)
{
    const struct http_request request = {.idle_timeout_ms = head_ms_max, .cancelled = cancelled};
    return get_from_peer(jobs, node, target, request, NULL, ret_exchange, error);
}

int peer_get_next(struct jobs *jobs, uint64_t node, const struct peer_target *target,
                  uint32_t head_ms_max, const atomic_bool *cancelled,
                  struct http_exchange **exchange, struct error *error)
{
    const struct http_request request = {
        .idle_timeout_ms = head_ms_max, .cancelled = cancelled, .keeps_alive = true};
    struct http_exchange *previous = *exchange;
    *exchange = NULL;
    return get_from_peer(jobs, node, target, request, previous, exchange, error);
}
