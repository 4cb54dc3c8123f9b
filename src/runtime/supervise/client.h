/* The agent's asynchronous client for the shim's socket. */
#ifndef SHOAL_RUNTIME_CLIENT_H
#define SHOAL_RUNTIME_CLIENT_H

#include <stdbool.h>
#include <stdint.h>

#include <bsd/sys/queue.h>
#include <uv.h>

#include "../common/codec.h"
#include "base/buf.h"
#include "base/error.h"

struct keeper_client;

/* On failure, `reply` is NULL and `error` is set. Both are valid only during the call. */
typedef void keeper_reply_fn(void *user, const struct decoded *reply, const struct error *error);

struct keeper_client_callbacks {
    void *user;
    void (*on_event)(void *user, uint64_t type, const struct decoded *event);
    /* The shim disconnected or sent a malformed frame. All pending calls have already failed with
     * ERROR_UNAVAILABLE. */
    void (*on_lost)(void *user);
    /* Called from the event loop after shim_client_close() has freed the client. */
    void (*on_closed)(void *user);
};

/* Takes ownership of the connected socket. */
struct keeper_client *keeper_client_new(uv_loop_t *loop, int fd,
                                        const struct keeper_client_callbacks *callbacks);
/* Disconnects without calling reply callbacks, and frees `client` (which may be NULL) once its
 * handle is closed. */
void keeper_client_close(struct keeper_client *client);

/* A call being built: begin it, encode its fields, then send it. Do not use a client that was
 * reported lost. */
struct keeper_call {
    struct buf frame;
    struct encoder encoder;
    uint64_t id;
};
void keeper_call_begin(struct keeper_client *client, struct keeper_call *call, uint64_t type);
/* Sends the call and returns its ID. `on_reply` may be NULL. */
uint64_t keeper_call_send(struct keeper_client *client, struct keeper_call *call,
                          keeper_reply_fn *on_reply, void *user);
/* Like shim_call_send(), but also passes `fd` (-1 for none) and takes ownership of it. */
uint64_t keeper_call_send_with(struct keeper_client *client, struct keeper_call *call, int fd,
                               keeper_reply_fn *on_reply, void *user);
/* Cancels the reply callbacks that were registered with `user`. */
void keeper_client_forget(struct keeper_client *client, const void *user);

#endif
