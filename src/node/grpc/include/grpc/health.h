/* The method "Check" of grpc/health/v1/health.proto. Performs no I/O. The client sends nothing
 * after its request, so another process can read the response. A server waits much longer than a
 * probe for the acknowledgment of its settings (RFC 9113 6.5.3). */
#ifndef SHOAL_GRPC_HEALTH_H
#define SHOAL_GRPC_HEALTH_H

#include "grpc/session.h"

/* Appends the complete request to `out`, and returns a session that can read the response to any
 * such request. `authority` is "IP:port". `service` has at most POD_GRPC_SERVICE_BYTES_MAX bytes,
 * and "" checks the whole server. */
struct grpc_session *grpc_health_begin(const char *authority, const char *service, struct buf *out);
/* Returns NULL while the response is incomplete, and then the status or the problem, which is valid
 * as long as the session. */
const char *grpc_health_feed(struct grpc_session *session, struct bytes data, bool *ret_is_serving);

#endif
