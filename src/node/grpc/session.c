#include "grpc/session.h"

#include <stdio.h>
#include <string.h>

#include <nghttp2/nghttp2.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/big_endian.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/percent.h"
#include "base/text.h"

#define PREFIX_BYTES     5 /* Before each message: whether it is compressed, and its length. */
#define STREAMS_MAX      8
#define METHOD_BYTES_MAX 256
/* An incomplete message, and the input of one exchange. */
#define RECEIVED_BYTES_MAX (2 * GRPC_MESSAGE_BYTES_MAX)

#define FIELD(name, value)                                                                         \
    {(uint8_t *)(uintptr_t)(name), (uint8_t *)(uintptr_t)(value), strlen(name), strlen(value), 0}

struct stream {
    int32_t id; /* 0 if the entry is free. */
    char method[METHOD_BYTES_MAX];
    struct buf received, unsent;
};

struct grpc_session {
    nghttp2_session *h2;
    grpc_handler handler; /* NULL in a client, which uses only the first stream. */
    void *user;
    struct stream streams[STREAMS_MAX];
    size_t taken_bytes; /* The responses at the start of `received` that were returned. */
    char status[8], message[ERROR_MESSAGE_BYTES_MAX]; /* From the server's trailers. */
    bool has_ended;
    struct error result;
};

static void end_session(struct grpc_session *session, const char *problem)
{
    if (session->result.code == ERROR_NONE)
        error_set(&session->result, ERROR_UNAVAILABLE, "%s", problem);
    session->has_ended = true;
}

/* ---- Messages */

static void put_message(struct stream *stream, struct bytes message)
{
    buf_append_byte(&stream->unsent, 0);
    buf_append_be(&stream->unsent, message.size_bytes, 4);
    buf_append_bytes(&stream->unsent, message);
}

/* Reads the message at `offset_bytes`. Returns 1, or 0 if it is incomplete, or -1 if it is
 * compressed or too large. */
static int read_message(const struct stream *stream, size_t offset_bytes, struct bytes *ret_message)
{
    const size_t rest_bytes = stream->received.size_bytes - offset_bytes;
    if (rest_bytes < PREFIX_BYTES)
        return 0;
    const uint8_t *prefix = stream->received.data + offset_bytes;
    *ret_message = (struct bytes){prefix + PREFIX_BYTES, (size_t)load_be(prefix + 1, 4)};
    if (prefix[0] != 0 || ret_message->size_bytes > GRPC_MESSAGE_BYTES_MAX)
        return -1;
    return ret_message->size_bytes <= rest_bytes - PREFIX_BYTES;
}

static ssize_t on_send_data(nghttp2_session *h2, int32_t id, uint8_t *data, size_t size_bytes,
                            uint32_t *ret_flags, nghttp2_data_source *source, void *user)
{
    const struct grpc_session *session = user;
    const nghttp2_nv trailers[] = {FIELD("grpc-status", "0")};
    struct buf *unsent = source->ptr;
    const size_t count = unsent->size_bytes < size_bytes ? unsent->size_bytes : size_bytes;
    memcpy(data, unsent->data, count);
    buf_consume(unsent, count);
    if (unsent->size_bytes == 0)
        *ret_flags |= NGHTTP2_DATA_FLAG_EOF;
    if (unsent->size_bytes == 0 && session->handler != NULL) {
        *ret_flags |= NGHTTP2_DATA_FLAG_NO_END_STREAM;
        (void)nghttp2_submit_trailer(h2, id, trailers, 1);
    }
    return (ssize_t)count;
}

/* ---- The server's side */

static void respond_with_error(struct grpc_session *session, int32_t id, const struct error *error)
{
    const char *status = error->code == ERROR_UNSUPPORTED ? "12"
                         : error->code == ERROR_INVALID   ? "3"
                                                          : "2";
    buf_auto_t text = BUF_INIT;
    percent_escape_except(&text, bytes_of_string(error->message), " ");
    const nghttp2_nv fields[] = {FIELD(":status", "200"), FIELD("content-type", "application/grpc"),
                                 FIELD("grpc-status", status),
                                 FIELD("grpc-message", buf_text(&text))};
    (void)nghttp2_submit_response(session->h2, id, fields, 4, NULL);
}

static void respond(struct grpc_session *session, struct stream *stream)
{
    const nghttp2_nv fields[] = {FIELD(":status", "200"),
                                 FIELD("content-type", "application/grpc")};
    struct error error = ERROR_INIT;
    buf_auto_t response = BUF_INIT;
    struct bytes request;
    if (read_message(stream, 0, &request) != 1 ||
        PREFIX_BYTES + request.size_bytes != stream->received.size_bytes) {
        error_set(&error, ERROR_INVALID, "expected one uncompressed message of at most 1 MiB");
    } else if (session->handler(session->user, stream->method, request, &response, &error) == 0) {
        put_message(stream, bytes_of_buf(&response));
        (void)nghttp2_submit_response(
            session->h2, stream->id, fields, 2,
            &(nghttp2_data_provider){{.ptr = &stream->unsent}, on_send_data});
        return;
    }
    respond_with_error(session, stream->id, &error);
}

static int on_begin_headers(nghttp2_session *h2, const nghttp2_frame *frame, void *user)
{
    struct grpc_session *session = user;
    if (frame->hd.type != NGHTTP2_HEADERS || frame->headers.cat != NGHTTP2_HCAT_REQUEST)
        return 0;
    for (struct stream *stream = session->streams; stream < session->streams + STREAMS_MAX;
         stream++)
        if (stream->id == 0) {
            stream->id = frame->hd.stream_id;
            return nghttp2_session_set_stream_user_data(h2, stream->id, stream);
        }
    return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE; /* Resets the stream. */
}

static int on_frame(nghttp2_session *h2, const nghttp2_frame *frame, void *user)
{
    struct grpc_session *session = user;
    struct stream *stream = nghttp2_session_get_stream_user_data(h2, frame->hd.stream_id);
    if (session->handler != NULL && stream != NULL &&
        (frame->hd.type == NGHTTP2_HEADERS || frame->hd.type == NGHTTP2_DATA) &&
        (frame->hd.flags & NGHTTP2_FLAG_END_STREAM) != 0)
        respond(session, stream);
    return 0;
}

/* ---- Both sides */

/* nghttp2 ends each name and value with a NUL, and has rejected control characters in them. */
static int on_header(nghttp2_session *h2, const nghttp2_frame *frame, const uint8_t *name,
                     size_t name_bytes, const uint8_t *value, size_t value_bytes, uint8_t flags,
                     void *user)
{
    struct grpc_session *session = user;
    struct stream *stream = nghttp2_session_get_stream_user_data(h2, frame->hd.stream_id);
    if (stream != NULL && string_equal((const char *)name, ":path"))
        TEXT_COPY(stream->method, value);
    else if (string_equal((const char *)name, "grpc-status"))
        TEXT_COPY(session->status, value);
    else if (string_equal((const char *)name, "grpc-message"))
        TEXT_COPY(session->message, value);
    return 0;
}

static int on_data(nghttp2_session *h2, uint8_t flags, int32_t id, const uint8_t *data,
                   size_t size_bytes, void *user)
{
    struct stream *stream = nghttp2_session_get_stream_user_data(h2, id);
    if (stream == NULL)
        return 0;
    if (stream->received.size_bytes + size_bytes > RECEIVED_BYTES_MAX)
        return NGHTTP2_ERR_CALLBACK_FAILURE;
    buf_append(&stream->received, data, size_bytes);
    return 0;
}

/* Undoes percent-encoding. The text goes to logs, so it keeps only printable ASCII. */
static void decode_text(char *text)
{
    buf_auto_t decoded = BUF_INIT;
    (void)percent_unescape(&decoded, bytes_of_string(text), false);
    for (size_t i = 0; i < decoded.size_bytes; i++)
        text[i] = decoded.data[i] >= ' ' && decoded.data[i] <= '~' ? (char)decoded.data[i] : '?';
    text[decoded.size_bytes] = '\0';
}

static int on_stream_close(nghttp2_session *h2, int32_t id, uint32_t code, void *user)
{
    struct grpc_session *session = user;
    struct stream *stream = nghttp2_session_get_stream_user_data(h2, id);
    if (stream == NULL)
        return 0;
    if (session->handler != NULL) {
        buf_fini(&stream->received);
        buf_fini(&stream->unsent);
        *stream = (struct stream){.received = BUF_INIT, .unsent = BUF_INIT};
        return 0;
    }
    session->has_ended = true;
    decode_text(session->status);
    decode_text(session->message);
    if (session->status[0] == '\0')
        end_session(session, "the server ended the call without a gRPC status");
    else if (!string_equal(session->status, "0"))
        error_set(&session->result, ERROR_UNAVAILABLE, "gRPC status %s: %s", session->status,
                  session->message);
    return 0;
}

static struct grpc_session *new_session(grpc_handler handler, void *user)
{
    const nghttp2_settings_entry settings[] = {
        {NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, STREAMS_MAX}, {NGHTTP2_SETTINGS_ENABLE_PUSH, 0}};
    struct grpc_session *session = MEM_NEW(struct grpc_session);
    nghttp2_session_callbacks *callbacks;
    session->handler = handler;
    session->user = user;
    for (size_t i = 0; i < STREAMS_MAX; i++)
        session->streams[i] = (struct stream){.received = BUF_INIT, .unsent = BUF_INIT};
    ASSERT(nghttp2_session_callbacks_new(&callbacks) == 0);
    nghttp2_session_callbacks_set_on_begin_headers_callback(callbacks, on_begin_headers);
    nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
    nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, on_frame);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_stream_close);
    ASSERT((handler != NULL ? nghttp2_session_server_new
                            : nghttp2_session_client_new)(&session->h2, callbacks, session) == 0);
    nghttp2_session_callbacks_del(callbacks);
    ASSERT(nghttp2_submit_settings(session->h2, 0, settings, handler != NULL ? 1 : 2) == 0);
    return session;
}

struct grpc_session *grpc_session_new_server(grpc_handler handler, void *user)
{
    return new_session(handler, user);
}

struct grpc_session *grpc_session_new_client(const char *authority, const char *user_agent,
                                             const char *method, struct bytes request)
{
    const nghttp2_nv fields[] = {FIELD(":method", "POST"),
                                 FIELD(":scheme", "http"),
                                 FIELD(":path", method),
                                 FIELD(":authority", authority),
                                 FIELD("user-agent", user_agent),
                                 FIELD("te", "trailers"),
                                 FIELD("content-type", "application/grpc")};
    struct grpc_session *session = new_session(NULL, NULL);
    struct stream *stream = &session->streams[0];
    put_message(stream, request);
    stream->id = nghttp2_submit_request(
        session->h2, NULL, fields, ARRAY_LENGTH(fields),
        &(nghttp2_data_provider){{.ptr = &stream->unsent}, on_send_data}, stream);
    ASSERT(stream->id > 0);
    return session;
}

void grpc_session_free(struct grpc_session *session)
{
    nghttp2_session_del(session->h2);
    for (size_t i = 0; i < STREAMS_MAX; i++) {
        buf_fini(&session->streams[i].received);
        buf_fini(&session->streams[i].unsent);
    }
    mem_free(session);
}

void grpc_session_exchange(struct grpc_session *session, struct bytes input, struct buf *output)
{
    const uint8_t *data;
    if (session->has_ended)
        return;
    buf_consume(&session->streams[0].received, session->taken_bytes);
    session->taken_bytes = 0;
    ssize_t size_bytes = input.size_bytes > 0
                             ? nghttp2_session_mem_recv(session->h2, input.data, input.size_bytes)
                             : 0;
    while (size_bytes >= 0 && (size_bytes = nghttp2_session_mem_send(session->h2, &data)) > 0)
        buf_append(output, data, (size_t)size_bytes);
    if (!session->has_ended && (size_bytes < 0 || !nghttp2_session_want_read(session->h2)))
        end_session(session, "the peer closed the connection, or does not speak HTTP/2");
}

bool grpc_session_next(struct grpc_session *session, struct bytes *ret_message)
{
    const struct stream *stream = &session->streams[0];
    if (session->handler != NULL)
        return false;
    const int result = read_message(stream, session->taken_bytes, ret_message);
    if (result > 0)
        session->taken_bytes += PREFIX_BYTES + ret_message->size_bytes;
    else if (result < 0)
        end_session(session, "the response is compressed or larger than 1 MiB");
    else if (session->has_ended && session->taken_bytes < stream->received.size_bytes)
        end_session(session, "the response is incomplete");
    return result > 0;
}

const struct error *grpc_session_result(const struct grpc_session *session)
{
    return session->has_ended ? &session->result : NULL;
}
