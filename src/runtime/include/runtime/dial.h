/*
 * Connections to what listens in a pod, also on its loopback alone. Callbacks come from the loop,
 * never from inside a call.
 */
#ifndef SHOAL_RUNTIME_DIAL_H
#define SHOAL_RUNTIME_DIAL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/error.h"
#include "runtime/runtime.h"

/* Open connections to the pods of one namespace, and to all pods. Each takes one of the agent's
 * 16,384 file descriptors. */
#define RUNTIME_NAMESPACE_DIALS_MAX 512
#define RUNTIME_DIALS_MAX           4096

struct runtime_dial;

struct runtime_dial_callbacks {
    void *user;
    void (*on_data)(void *user, struct bytes data);
    void (*on_writable)(void *user); /* what was written is on its way */
    /* The last one; the dial is gone. `error` NULL: the pod closed the connection. */
    void (*on_ended)(void *user, const struct error *error);
};

/* To 127.0.0.1 as the pod sees it. Writing is possible at once; ERROR_NOT_FOUND: no such pod;
 * ERROR_CONFLICT: it does not run; ERROR_LIMIT: one of the limits above is reached. */
int runtime_dial_open(struct runtime *runtime, const char *pod_id, uint16_t port,
                      const struct runtime_dial_callbacks *callbacks,
                      struct runtime_dial **ret_dial, struct error *error);
void runtime_dial_write(struct runtime_dial *dial, struct bytes data); /* copies */
size_t runtime_dial_queued_bytes(const struct runtime_dial *dial);
/* Nothing more will be written. */
void runtime_dial_shutdown(struct runtime_dial *dial);
void runtime_dial_pause(struct runtime_dial *dial, bool paused); /* no on_data meanwhile */
/* No callback any more. Before runtime_close. */
void runtime_dial_close(struct runtime_dial *dial);

#endif
