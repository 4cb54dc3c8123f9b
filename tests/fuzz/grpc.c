/* Fuzzes what a device plugin or a CSI driver sends: the input goes to a gRPC client, to a server,
 * and to the readers of the messages. Checks that fragmentation does not change the responses. */
#include <stdlib.h>

#include "base/bytes.h"
#include "grpc/session.h"
#include "src/node/csi/messages.h"
#include "src/node/device/plugin_messages.h"

static int read_all(void *user, const char *method, struct bytes message, struct buf *response,
                    struct error *error)
{
    static const struct device_table table;
    struct plugin_registration registration;
    struct device_kind kind = {.items = NULL};
    struct device_edits edits = {.nodes = NULL};
    struct arena arena;
    arena_init(&arena, SIZE_MAX);
    json_auto_t *driver = json_object();
    (void)csi_read_plugin_info(message, driver, &ERROR_INIT);
    (void)csi_read_node_info(message, driver, &ERROR_INIT);
    (void)csi_read_capabilities(message, driver, &ERROR_INIT);
    (void)plugin_read_options(message);
    (void)plugin_read_devices(message, &arena, &kind, &ERROR_INIT);
    (void)plugin_read_allocation(message, &table, &arena, &edits, &ERROR_INIT);
    const int result = plugin_read_registration(message, &arena, &registration, error);
    arena_fini(&arena);
    buf_append_text(response, method);
    buf_append(response, message.data, message.size_bytes);
    return result;
}

static void feed(struct grpc_session *session, struct bytes input, size_t piece_bytes,
                 struct buf *responses)
{
    buf_auto_t output = BUF_INIT;
    struct bytes message;
    grpc_session_exchange(session, (struct bytes){.data = NULL}, &output);
    for (size_t at = 0; at < input.size_bytes; at += piece_bytes) {
        grpc_session_exchange(session, (struct bytes){input.data + at, piece_bytes}, &output);
        while (grpc_session_next(session, &message))
            (void)read_all(NULL, "|", message, responses, &ERROR_INIT);
    }
    grpc_session_free(session);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size_bytes);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size_bytes)
{
    const struct bytes input = {data, size_bytes}, request = bytes_of_string("");
    buf_auto_t whole = BUF_INIT;
    buf_auto_t pieces = BUF_INIT;
    feed(grpc_session_new_client("localhost", "shoal", "/a/b", request), input, size_bytes, &whole);
    feed(grpc_session_new_client("localhost", "shoal", "/a/b", request), input, 1, &pieces);
    /* After a stream error, nghttp2 skips data only once it has sent the reset. */
    if (pieces.size_bytes <= whole.size_bytes &&
        !bytes_equal(bytes_of_buf(&pieces), (struct bytes){whole.data, pieces.size_bytes}))
        abort();
    feed(grpc_session_new_server(read_all, NULL), input, size_bytes, &whole);
    feed(grpc_session_new_server(read_all, NULL), input, 1, &whole);
    (void)read_all(NULL, "", input, &whole, &ERROR_INIT);
    return 0;
}
