/* The agent's asynchronous client for the shim's socket. */
#ifndef SHOAL_RUNTIME_SHIM_CLIENT_H
#define SHOAL_RUNTIME_SHIM_CLIENT_H

#include <stdbool.h>
#include <stdint.h>

#include <bsd/sys/queue.h>
#include <uv.h>

#include "base/buf.h"
#include "base/error.h"
#include "common/codec.h"

struct shim_client;

/* On failure, `reply` is NULL and `error` is set. Both are valid only during the call. */
typedef void shim_reply_fn(void *user, const struct decoded *reply, const struct error *error);

struct shim_client_callbacks {
    void *user;
    void (*on_event)(void *user, uint64_t type, const struct decoded *event);
    /* The shim disconnected or sent a malformed frame. All pending calls have already failed with
     * ERROR_UNAVAILABLE. */
    void (*on_lost)(void *user);
    /* Called from the event loop after shim_client_close() has freed the client. */
    void (*on_closed)(void *user);
};

/* Takes ownership of the connected socket. */
struct shim_client *shim_client_new(uv_loop_t *loop, int fd,
                                    const struct shim_client_callbacks *callbacks);
/* Disconnects without calling reply callbacks, and frees `client` (which may be NULL) once its
 * handle is closed. */
void shim_client_close(struct shim_client *client);

/* A call being built: begin it, encode its fields, then send it. Do not use a client that was
 * reported lost. */
struct shim_call {
    struct buf frame;
    struct encoder encoder;
    uint64_t id;
};
void shim_call_begin(struct shim_client *client, struct shim_call *call, uint64_t type);
/* Sends the call and returns its ID. `on_reply` may be NULL. */
uint64_t shim_call_send(struct shim_client *client, struct shim_call *call, shim_reply_fn *on_reply,
                        void *user);
/* Like shim_call_send(), but also passes `fd` (-1 for none) and takes ownership of it. */
uint64_t shim_call_send_with(struct shim_client *client, struct shim_call *call, int fd,
                             shim_reply_fn *on_reply, void *user);
/* Cancels the reply callbacks that were registered with `user`. */
void shim_client_forget(struct shim_client *client, const void *user);

#endif
