/* Streams a long response from the agent to the client, with backpressure. */
#ifndef SHOAL_API_REQUEST_OUTFLOW_H
#define SHOAL_API_REQUEST_OUTFLOW_H

#include "request.h"

/* Callbacks that read and close the stream, such as `blob_read` and `blob_close` of `struct
 * api_host`. */
struct outflow_source {
    int (*read)(void *context, void *handle, struct buf *out, size_t size_bytes_max,
                enum api_log_state *ret_state, struct error *error);
    void (*close)(void *context, void *handle);
};

struct outflow;

/* Creates a stream. Pass the stream and `outflow_on_more` to the agent function that opens its
 * source. */
struct outflow *outflow_new(struct api_request *request, const struct outflow_source *source);
void outflow_on_more(void *outflow);
/* Starts streaming from the opened `handle`. After a read error, the final chunk is omitted, so
 * that the client sees a truncated response. */
void outflow_begin(struct outflow *outflow, void *handle);
/* Frees a stream whose source could not be opened. */
void outflow_free(struct outflow *outflow);

#endif
