/* Opens TCP connections to a port in a pod, even one bound only to loopback. Callbacks run from the
 * event loop, never from inside a call. */
#ifndef SHOAL_RUNTIME_DIAL_H
#define SHOAL_RUNTIME_DIAL_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/error.h"
#include "runtime/runtime.h"

struct runtime_dial;

struct runtime_dial_callbacks {
    void *user;
    void (*on_data)(void *user, struct bytes data);
    void (*on_writable)(void *user); /* The write queue has drained. */
    /* The final callback; `dial` is freed. `error` is NULL if the pod closed the connection. */
    void (*on_ended)(void *user, const struct error *error);
};

struct runtime_dial_target {
    uint16_t port;
    bool at_pod_ip; /* Connect to the pod's IP address instead of 127.0.0.1. */
    bool tls;       /* Encrypt the data. The pod's certificate is not verified. */
};

/* Connects from within the pod's network namespace. The caller may write immediately. Fails with
 * ERROR_NOT_FOUND (no such pod), ERROR_CONFLICT (pod not running, or without an address) or
 * ERROR_LIMIT (too many connections). */
int runtime_dial_open(struct runtime *runtime, const char *pod_id,
                      struct runtime_dial_target target,
                      const struct runtime_dial_callbacks *callbacks,
                      struct runtime_dial **ret_dial, struct error *error);
void runtime_dial_write(struct runtime_dial *dial, struct bytes data); /* Copies `data`. */
size_t runtime_dial_queued_bytes(const struct runtime_dial *dial);
/* Closes the write side of the connection. */
void runtime_dial_shutdown(struct runtime_dial *dial);
void runtime_dial_pause(struct runtime_dial *dial, bool paused); /* Suspends `on_data`. */
/* Closes the connection without further callbacks. Call before runtime_close(). */
void runtime_dial_close(struct runtime_dial *dial);

#endif
