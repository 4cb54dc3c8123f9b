/* Passes what a job writes to the response of an API request, with backpressure. */
#ifndef SHOAL_AGENT_VOLUMES_TRANSFER_VOLUME_STREAM_H
#define SHOAL_AGENT_VOLUMES_TRANSFER_VOLUME_STREAM_H

#include <stdatomic.h>

#include "api/api.h"

struct agent;

/* While a producer with `sends_newlines` has written nothing, a newline is sent this often. */
#define VOLUME_STREAM_KEEPALIVE_MS 5000

struct volume_producer {
    /* Runs in a job. Writing fails and `cancelled` is set once the client has gone. After a
     * failure, the client sees a truncated response. */
    int (*run)(void *context, int out_fd, const atomic_bool *cancelled, struct error *error);
    /* Called on the event loop if the client goes while `run` is running. May be NULL. */
    void (*cancel)(void *context);
    /* Called on the event loop exactly once, after `run` or instead of it. */
    void (*free)(void *context);
    bool sends_newlines;
};

int volume_stream_open(struct agent *agent, const struct volume_producer *producer, void *context,
                       void (*on_more)(void *user), void *user, void **ret_stream,
                       struct error *error);
/* Ends the response with `error`, unless the client has gone. Call it before `free`. */
void volume_stream_abort(void *stream, const struct error *error);
/* These implement `struct api_host_volumes`. `context` is the agent. */
int volume_stream_read(void *context, void *stream, struct buf *out, size_t size_bytes_max,
                       enum api_log_state *ret_state, struct error *error);
void volume_stream_close(void *context, void *stream);

#endif
