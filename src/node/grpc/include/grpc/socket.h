/* gRPC over Unix sockets, on the event loop. Callbacks run from the loop, never from inside a call.
 * Memory is freed when the loop next runs. */
#ifndef SHOAL_GRPC_SOCKET_H
#define SHOAL_GRPC_SOCKET_H

#include <uv.h>

#include "grpc/session.h"

struct grpc_connection;
struct grpc_server;

struct grpc_call_options {
    const char *path; /* Of the server's socket. */
    const char *method;
    struct bytes request;
    uint64_t timeout_ms; /* For the whole call; 0 for none. */
    void *user;
    /* Called for each response, and may cancel the call. `message` is valid until it returns. */
    void (*on_message)(void *user, struct bytes message);
    /* The final callback. `error` is NULL if the server reported success. */
    void (*on_done)(void *user, const struct error *error);
};

/* Starts a call. Any failure goes to `on_done`. */
struct grpc_connection *grpc_call(uv_loop_t *loop, const struct grpc_call_options *options);
/* No callbacks follow. Accepts NULL, but not a call whose `on_done` has been called. */
void grpc_cancel(struct grpc_connection *call);

/* Creates a socket at `path` that only its owner may use. The handler must not close the server.
 * Fails if the path exists. */
int grpc_server_open(uv_loop_t *loop, const char *path, grpc_handler handler, void *user,
                     struct grpc_server **ret_server, struct error *error);
/* Returns true if a process accepts connections at `path`. */
bool grpc_is_served(const char *path);
/* Closes the connections too, and leaves the socket's file. Accepts NULL. */
void grpc_server_close(struct grpc_server *server);

#endif
