/* A long answer that comes piece by piece from the host, no faster than the client takes it. */
#ifndef SHOAL_API_OUTFLOW_H
#define SHOAL_API_OUTFLOW_H

#include "api_internal.h"

/* Of struct api_host: blob_read and the like. */
struct outflow_source {
    int (*read)(void *context, void *handle, struct buf *out, size_t size_bytes_max,
                enum api_log_state *ret_state, struct error *error);
    void (*close)(void *context, void *handle);
};

struct outflow;

/* For the host's `open`, which gets outflow_on_more() and the outflow as its user. */
struct outflow *outflow_new(struct api_connection *connection, const struct outflow_source *source);
void outflow_on_more(void *outflow);
/* It is open: answers with all of it. A stream that fails gets no proper end. */
void outflow_begin(struct outflow *outflow, void *handle);
/* It could not be opened. */
void outflow_free(struct outflow *outflow);

#endif
