/* Streams a long response from the agent to the client, with backpressure. */
#ifndef SHOAL_API_REQUEST_OUTFLOW_H
#define SHOAL_API_REQUEST_OUTFLOW_H

#include "src/api/request/request.h"

/* The functions of the host that read and close a stream, such as `blob_read` and `blob_close`. */
struct outflow_source {
    int (*read)(void *context, void *handle, struct buf *out, size_t size_bytes_max,
                enum api_log_state *ret_state, struct error *error);
    void (*close)(void *context, void *handle);
};

/* Pass this function and the request to the function of the host that opens the source. */
void outflow_on_more(void *request);
/* Streams the opened `handle`, or responds with `error` if it is set. After a read error, the final
 * chunk is omitted, so that the client sees a truncated response. */
void outflow_begin(struct api_request *request, struct outflow_source source, void *handle,
                   const struct error *error);

#endif
