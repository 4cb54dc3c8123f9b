/* Encodes a gRPC health check and parses the response (grpc/health/v1/health.proto, "Check"), over
 * cleartext HTTP/2 (RFC 9113). Performs no I/O.
 *
 * Each connection carries one request, so this is not a full HTTP/2 client. It sends headers as
 * literals, skips received headers and does not acknowledge settings, since a server's timeout for
 * that is much longer than a probe (6.5.3). */
#ifndef SHOAL_RUNTIME_POLICY_GRPC_HEALTH_H
#define SHOAL_RUNTIME_POLICY_GRPC_HEALTH_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"

/* Appends the complete request. `authority` is "IP:port". `service` has at most
 * POD_GRPC_SERVICE_BYTES_MAX bytes, and "" checks the whole server. */
void grpc_health_request(const char *authority, const char *service, struct buf *out);

enum grpc_health_verdict {
    GRPC_HEALTH_MORE, /* The response is incomplete. */
    GRPC_HEALTH_SERVING,
    GRPC_HEALTH_FAILED, /* `ret_message` holds the reason. */
};

/* Response parser state. Zero-initialize it. */
struct grpc_health {
    uint8_t header[9]; /* Header of the current frame. */
    size_t header_bytes;
    uint32_t payload_left_bytes;
    bool skip_pad_length;
    uint8_t response[64]; /* The message, including its 5-byte prefix. */
    size_t response_bytes;
};

enum grpc_health_verdict grpc_health_feed(struct grpc_health *health, struct bytes data,
                                          const char **ret_message);

#endif
