/* The state of a client, shared by client.c and retries_and_failover.c. */
#ifndef SHOAL_CLI_CLIENT_CLIENT_INTERNAL_H
#define SHOAL_CLI_CLIENT_CLIENT_INTERNAL_H

#include "http1/response.h"
#include "src/cli/client/client.h"

/* Limit for a buffered response, such as a list of everything in a large cluster. */
#define RESPONSE_BODY_BYTES_MAX ((size_t)256 << 20)

struct client {
    void (*on_wait)(void *context, const char *reason);
    void *on_wait_context;
    void (*on_behind)(void *context);
    void *on_behind_context;
    bool was_behind;
    client_harm_handler on_harm;
    void *on_harm_context;
    bool asks; /* The request has MODEL_CONFIRM_HEADER. */
    uv_loop_t loop;
    uv_timer_t idle_timeout;
    uv_timer_t pause;
    uv_signal_t signals[2];
    bool interrupted;
    char *address; /* The agent's address, for error messages. */
    char *token;   /* The bearer token, or NULL. */
    struct cli_transport transport;
    void *stream; /* NULL when not connected. */
    uint64_t idle_since_ms;
    struct http1_response http;
    /* The exchange in progress. */
    const struct client_request *request;
    struct buf body;
    bool uploading;
    bool received; /* Part of the response has arrived. */
    bool done;
    bool failed;
    bool hung_up; /* `on_body` returned false. */
    struct error error;
};

static inline bool is_success(int status)
{
    return (status >= 200 && status < 300) || status == 101;
}

void client_drop_stream(struct client *client);
/* Sends the request once, and runs the event loop until its response is complete. */
int client_exchange(struct client *client, const struct client_request *request,
                    struct error *error);

#endif
