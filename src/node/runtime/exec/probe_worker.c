#include "src/node/runtime/exec/probe_worker.h"

#include <stdio.h>
#include <string.h>

#include "base/text.h"
#include "grpc/health.h"
#include "http1/response.h"
#include "tcp/parser.h"
#include "tcp/query.h"

#define GRPC_RESPONSE_BYTES_MAX 65536

static const char *explain_end(enum tcp_read end)
{
    return end == TCP_READ_NO_HANDSHAKE ? "the TLS handshake failed" : TCP_QUERY_NO_RESPONSE;
}

/* The readers return the reply's message, or NULL if they have set it. */
static const char *read_health(struct tcp_response *input, struct probe_reply *reply)
{
    buf_auto_t request = BUF_INIT; /* The agent has sent the real one. */
    struct grpc_session *session = grpc_health_begin("localhost", "", &request);
    const char *message = NULL;
    bool is_serving = false;
    struct bytes data = {.data = NULL};
    for (size_t size_bytes = 0; message == NULL && size_bytes <= GRPC_RESPONSE_BYTES_MAX;
         size_bytes += data.size_bytes) {
        const enum tcp_read state = tcp_response_read(input, &data);
        message = state == TCP_READ_DATA ? grpc_health_feed(session, data, &is_serving)
                                         : explain_end(state);
    }
    reply->passed = is_serving;
    TEXT_COPY(reply->message, message != NULL ? message : "the response is not gRPC");
    grpc_session_free(session);
    return NULL;
}

/* Only the status counts, even if the body is malformed. The message of a redirect is its body. */
static void read_final(struct tcp_response *input, struct http1_response *response,
                       struct probe_reply *reply)
{
    const int status = response->status;
    struct bytes data;
    reply->http_status = (uint16_t)status;
    reply->passed = status >= 200 && status < 400;
    if (status / 100 != 3) {
        TEXT_FORMAT(reply->message, "HTTP status %d", status);
        return;
    }
    while (!response->complete && !response->failed &&
           response->body.size_bytes < sizeof(reply->message) - 1 &&
           tcp_response_read(input, &data) == TCP_READ_DATA)
        (void)http1_response_feed(response, data, &ERROR_INIT);
    TEXT_COPY(reply->message, buf_text(&response->body));
}

static const char *read_http(struct bytes setup, struct tcp_response *input,
                             struct http1_response *response, struct probe_reply *reply)
{
    struct redirect_chain chain;
    struct bytes data;
    worker_take(&setup, &chain, sizeof(chain));
    for (bool failed = false; !response->head_complete && !response->upgraded;) {
        if (failed)
            return "the response is not HTTP";
        const enum tcp_read state = tcp_response_read(input, &data);
        if (state != TCP_READ_DATA)
            return explain_end(state);
        failed = http1_response_feed(response, data, &ERROR_INIT) < 0;
    }
    const enum redirect_verdict verdict =
        redirect_advance(&chain, response->status, http1_response_header(response, "location", 0));
    if (verdict == REDIRECT_TOO_MANY)
        return "stopped after 10 redirects";
    if (verdict == REDIRECT_FINAL) {
        read_final(input, response, reply);
        return NULL;
    }
    reply->redirects = true;
    reply->tls = chain.url.tls;
    reply->was_absolute = chain.was_absolute;
    reply->port = chain.url.port;
    TEXT_COPY(reply->target, chain.url.target);
    return "";
}

static void parse_probe(struct bytes setup, struct tcp_response *input, void *result)
{
    struct probe_reply *reply = result;
    struct http1_response response = {.may_upgrade = true}; /* 101 is a status like any other. */
    const char *message = setup.size_bytes == 0 ? read_health(input, reply)
                                                : read_http(setup, input, &response, reply);
    if (message != NULL)
        TEXT_COPY(reply->message, message);
    http1_response_fini(&response);
}

static int serve_probes(struct worker_task *task, struct error *error)
{
    tcp_parser_serve(task, parse_probe);
}

const struct worker_kind probe_worker = {"probe", WORKER_ACCESS_NONE, NULL, serve_probes};
WORKER_REGISTER(probe_worker)
