/* Converts the headers and trailers of a pod's HTTP/2 response into HTTP/1.1, for h2_pod.c. */
#ifndef SHOAL_INGRESS_HTTP2_H2_POD_RESPONSE_H
#define SHOAL_INGRESS_HTTP2_H2_POD_RESPONSE_H

#include "base/buf.h"

struct h2_pod_response {
    struct buf fields; /* The headers or trailers being received. */
    char status[4];    /* The response's status code; "" for trailers. */
    bool has_length, chunked;
};

void h2_pod_response_add_field(struct h2_pod_response *response, struct bytes name,
                               struct bytes value);
/* Appends the head, unless the response is an interim one. `ends` means that it has no body. */
void h2_pod_response_put_head(struct h2_pod_response *response, bool ends, struct buf *out);
/* Appends the last chunk and the trailers. */
void h2_pod_response_put_end(struct h2_pod_response *response, struct buf *out);

#endif
