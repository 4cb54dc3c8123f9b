/* The agent's asynchronous client for the shim's socket. */
#ifndef SHOAL_RUNTIME_SHIM_CLIENT_H
#define SHOAL_RUNTIME_SHIM_CLIENT_H

#include <stdint.h>

#include <bsd/sys/queue.h>
#include <uv.h>

#include "base/buf.h"
#include "base/error.h"
#include "src/node/runtime/shim/protocol.h"

struct shim_client;

/* On failure, `reply` is NULL and `error` is set. Both are valid only during the call. */
typedef void shim_reply_fn(void *user, const struct shim_message *reply, const struct error *error);

struct shim_client_callbacks {
    void *user;
    void (*on_event)(void *user, const struct shim_message *event);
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

/* Sends a call with a new ID, and returns that ID. The call must fit in one frame. `on_reply` may
 * be NULL. Do not use a client that was reported lost. */
uint64_t shim_call(struct shim_client *client, const struct shim_message *call,
                   shim_reply_fn *on_reply, void *user);
/* Like shim_call(), but also passes `fd` (-1 for none) and takes ownership of it. */
uint64_t shim_call_with(struct shim_client *client, const struct shim_message *call, int fd,
                        shim_reply_fn *on_reply, void *user);
/* Returns the number of replies and events that have arrived. */
uint64_t shim_client_received_count(const struct shim_client *client);
/* Cancels the reply callbacks that were registered with `user`. */
void shim_client_forget(struct shim_client *client, const void *user);

#endif
