/* One gRPC connection, as a client or as a server (grpc/doc/PROTOCOL-HTTP2.md). Performs no I/O. */
#ifndef SHOAL_GRPC_SESSION_H
#define SHOAL_GRPC_SESSION_H

#include "base/buf.h"
#include "base/error.h"

#define GRPC_MESSAGE_BYTES_MAX ((size_t)1 << 20)

/* Handles a call of `method`, such as "/v1beta1.Registration/Register". Appends the response and
 * returns 0, or fails. The client sees the error's message, with the status UNIMPLEMENTED for
 * ERROR_UNSUPPORTED, INVALID_ARGUMENT for ERROR_INVALID, and otherwise UNKNOWN. */
typedef int (*grpc_handler)(void *user, const char *method, struct bytes request,
                            struct buf *response, struct error *error);

struct grpc_session;

/* A client makes one call. Copies the arguments. */
struct grpc_session *grpc_session_new_client(const char *authority, const char *user_agent,
                                             const char *method, struct bytes request);
struct grpc_session *grpc_session_new_server(grpc_handler handler, void *user);
void grpc_session_free(struct grpc_session *session);

/* Processes received bytes, and appends those to send. Call it first without input. A server calls
 * its handler from here. */
void grpc_session_exchange(struct grpc_session *session, struct bytes input, struct buf *output);
/* Returns a client's next response, which is valid until the next call on the session. Take them
 * all after each exchange. */
bool grpc_session_next(struct grpc_session *session, struct bytes *ret_message);
/* Returns NULL until the connection is no longer needed. The code is ERROR_NONE if a client's call
 * has succeeded. */
const struct error *grpc_session_result(const struct grpc_session *session);

#endif
