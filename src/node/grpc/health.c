#include "grpc/health.h"

#include <string.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/pod_rules.h"

struct grpc_session *grpc_health_begin(const char *authority, const char *service, struct buf *out)
{
    buf_auto_t message = BUF_INIT;
    const size_t size_bytes = strlen(service);
    ASSERT(size_bytes <= POD_GRPC_SERVICE_BYTES_MAX);
    if (size_bytes > 0) {
        buf_append_byte(&message, 0x0a); /* Field 1, followed by its length as a varint. */
        if (size_bytes > 127)
            buf_append_byte(&message, (uint8_t)(0x80 | (size_bytes & 0x7f)));
        buf_append_byte(&message, (uint8_t)(size_bytes > 127 ? size_bytes >> 7 : size_bytes));
        buf_append_text(&message, service);
    }
    struct grpc_session *session = grpc_session_new_client(
        authority, "shoal-probe", "/grpc.health.v1.Health/Check", bytes_of_buf(&message));
    grpc_session_exchange(session, (struct bytes){.data = NULL}, out);
    return session;
}

const char *grpc_health_feed(struct grpc_session *session, struct bytes data, bool *ret_is_serving)
{
    static const char *const states[] = {"UNKNOWN", "SERVING", "NOT_SERVING", "SERVICE_UNKNOWN"};
    static const char invalid[] = "invalid grpc.health.v1 response";
    buf_auto_t unsent = BUF_INIT;
    struct bytes message;
    *ret_is_serving = false;
    grpc_session_exchange(session, data, &unsent);
    if (!grpc_session_next(session, &message)) {
        const struct error *result = grpc_session_result(session);
        return result == NULL ? NULL : result->code == ERROR_NONE ? invalid : result->message;
    }
    if (message.size_bytes == 0) /* Field 1 is the status, which is omitted if it is 0. */
        return states[0];
    if (message.size_bytes < 2 || message.data[0] != 0x08 || message.data[1] > 3)
        return invalid;
    *ret_is_serving = message.data[1] == 1;
    return states[message.data[1]];
}
