/* A blocking HTTP client for the agent's API. It sends one request at a time over a persistent
 * connection and runs the event loop until the response arrives. Not thread-safe. */
#ifndef SHOAL_CLI_CLIENT_H
#define SHOAL_CLI_CLIENT_H

#include <jansson.h>
#include <stdint.h>
#include <uv.h>

#include "base/buf.h"
#include "base/error.h"
#include "base/status/cause.h"
#include "cli/transport.h"

/* Idle timeout. It must exceed the agent's own 30 s limit for a write. */
#define CLIENT_IDLE_TIMEOUT_MS    40000
#define CLIENT_IDLE_TIMEOUT_NEVER UINT32_MAX
#define CLIENT_BODY_UNKNOWN       UINT64_MAX

struct client;

struct client_request {
    const char *method;
    const char *path; /* Request path, including the query string. */
    const char *content_type;
    bool wants_table;    /* Asks for a meta.k8s.io/v1 Table instead of objects. */
    bool wants_metadata; /* Asks for the PartialObjectMetadata of one object. */
    struct bytes body;
    const json_t *json; /* Alternative to `body`. */
    /* Alternative to `body`: appends the next piece to `chunk`, or nothing at the end. Returning -1
     * aborts the request. */
    int (*body_next)(void *context, struct buf *chunk, struct error *error);
    uint64_t body_size_bytes; /* For `body_next`. CLIENT_BODY_UNKNOWN selects chunked encoding. */
    /* Streams the body of a successful response. Returning false disconnects without an error. */
    bool (*on_body)(void *context, struct bytes data);
    /* Upgrades a GET to a WebSocket with this subprotocol. `on_body` then receives all incoming
     * bytes until it returns false, and client_send() writes. */
    const char *websocket_protocol;
    /* Called when the WebSocket is established and whenever client_can_send() becomes true. */
    void (*on_writable)(void *context);
    void *context;
    uint32_t idle_timeout_ms; /* 0 selects CLIENT_IDLE_TIMEOUT_MS. */
    bool is_proxied;          /* An application responds, so its Retry-After is ignored. */
    /* Only a second signal interrupts it, because the caller must know whether it took effect. */
    bool outlasts_signal;
};

struct client_response {
    int status;
    char result[32];  /* The Shoal-Result header. */
    enum cause cause; /* From the header CAUSE_HEADER. */
    struct buf body;  /* Empty if `on_body` consumed it. */
    char **warnings;  /* Text of each Warning header. */
    size_t warnings_count;
};

/* Returns NULL if the transport cannot be created. The first request opens the connection. */
struct client *client_new(cli_transport_factory create, const struct cli_server *server,
                          struct error *error);
void client_free(struct client *client);

/* Returns 0 if a response arrived, whatever its status; free it with client_response_fini(). A GET
 * is retried once if the connection had been closed or another node is known. After a 503 with
 * Retry-After, any request is retried for up to five minutes, at each known node in turn. */
int client_request(struct client *client, const struct client_request *given,
                   struct client_response *ret_response, struct error *error);
/* Sets the function to call when a request starts retrying after a 503. */
void client_on_wait(struct client *client, void (*on_wait)(void *context, const char *reason),
                    void *context);
/* Sets the function to call for the first response from a node that is behind its peers. */
void client_on_behind(struct client *client, void (*on_behind)(void *context), void *context);
/* Makes the agent hold back a write that it considers harmful (model/object/harm.h). `on_harm` gets
 * the warnings. It returns 0 to send the request again without that check, or -1 to fail it. */
typedef int (*client_harm_handler)(void *context, const struct client_response *response,
                                   struct error *error);
void client_on_harm(struct client *client, client_harm_handler on_harm, void *context);
void client_response_fini(struct client_response *response);
/* Returns 0 for 2xx. Otherwise fails with the agent's message and an error code for the status. */
int client_response_check(const struct client_response *response, struct error *error);

/* Sends a request and checks the status. On success, free `ret_response`. */
int client_fetch(struct client *client, const struct client_request *request,
                 struct client_response *ret_response, struct error *error);
/* Sends a request and checks the status. Unless it is NULL, `ret_json` receives a new reference to
 * the response's body, which must be a JSON object. */
int client_call(struct client *client, const struct client_request *request, json_t **ret_json,
                struct error *error);
/* GETs a JSON object and checks the status. `ret_json` receives a new reference. */
int client_get(struct client *client, const char *path, json_t **ret_json, struct error *error);
/* Like client_call(), with a body of type application/json. Takes ownership of `body`, which may be
 * NULL. */
int client_call_json(struct client *client, const char *method, const char *path, json_t *body,
                     json_t **ret_json, struct error *error);
/* Sends a JSON merge patch. */
int client_patch(struct client *client, const char *path, const char *patch, struct error *error);
int client_delete(struct client *client, const char *path, struct error *error);
/* Passes the body of a GET to `consume` for as long as it lasts, without an idle timeout. */
int client_follow(struct client *client, const char *path,
                  bool (*consume)(void *context, struct bytes data), void *context,
                  struct error *error);

/* Call these only while a WebSocket request is in progress. */
void client_send(struct client *client, struct bytes data);
bool client_can_send(const struct client *client);
/* Returns the client's event loop. Close any handles added to it before client_free(). */
uv_loop_t *client_loop(struct client *client);

/* Opens an additional stream on the client's event loop, and sends a GET on it.
 * `websocket_protocol` may be NULL. On failure, `*ret_stream` is NULL. */
int client_open_stream(struct client *client, const char *path, const char *websocket_protocol,
                       const struct cli_stream_callbacks *callbacks, void **ret_stream,
                       struct error *error);
/* Returns the transport, which writes to, pauses and closes such streams. */
const struct cli_transport *client_transport(const struct client *client);

/* Sleeps while running the event loop. */
void client_sleep(struct client *client, uint32_t duration_ms);
/* Makes SIGINT and SIGTERM interrupt the current request (ERROR_DENIED) or sleep instead of
 * terminating the process. */
void client_catch_signals(struct client *client);
bool client_is_interrupted(const struct client *client);
/* Returns monotonic time, for deadlines that span several requests. */
uint64_t client_now_ms(struct client *client);

#endif
