#include "tests/unit/api/fake_https.h"

#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "http1/head.h"
#include "tests/unit/api/rig.h"

struct fake_stream {
    struct fake_stream *next;
    struct api_https_target target; /* Points to `texts`. */
    char *texts[3];
    struct api_dial_callbacks callbacks;
    struct buf input, output;
    struct fake_response response;
    boot_ms_t due_boot_ms;
    bool paused, is_closed;
};

static int stream_open(void *context, const struct api_https_target *target,
                       const struct api_dial_callbacks *callbacks, void **ret_stream,
                       struct error *error)
{
    struct fake_https *https = &((struct rig *)context)->https;
    struct fake_stream *stream = MEM_NEW(struct fake_stream);
    *stream = (struct fake_stream){.next = https->streams, .target = *target};
    stream->target.authority = stream->texts[0] = mem_strdup(target->authority);
    stream->target.endpoint = stream->texts[1] = mem_strdup(target->endpoint);
    stream->target.ca_pem = stream->texts[2] = mem_strdup(target->ca_pem);
    stream->callbacks = *callbacks;
    *ret_stream = https->streams = stream;
    https->opened_count++;
    https->open_count++;
    return 0;
}

static void stream_write(void *context, void *stream, struct bytes data)
{
    buf_append_bytes(&((struct fake_stream *)stream)->input, data);
}

static size_t stream_queued_bytes(void *context, void *stream)
{
    return 0;
}

static void stream_pause(void *context, void *stream, bool paused)
{
    ((struct fake_stream *)stream)->paused = paused;
}

static void stream_close(void *context, void *stream)
{
    ((struct fake_stream *)stream)->is_closed = true;
    ((struct rig *)context)->https.open_count--;
}

static bool front_proxy_authority(void *context, struct buf *pem)
{
    buf_append_text(pem, "front proxy CA\n");
    return true;
}

const struct api_host_https fake_https_host = {.open = stream_open,
                                               .write = stream_write,
                                               .queued_bytes = stream_queued_bytes,
                                               .pause = stream_pause,
                                               .close = stream_close,
                                               .front_proxy_authority = front_proxy_authority};

static void queue_response(struct fake_stream *stream)
{
    struct fake_response *response = &stream->response;
    if (response->raw != NULL) {
        buf_append_text(&stream->output, response->raw);
    } else if (response->json != NULL) {
        char *body = json_dumps(response->json, JSON_COMPACT | JSON_ENCODE_ANY);
        buf_printf(
            &stream->output,
            "HTTP/1.1 %d X\r\nContent-Type: application/json\r\nContent-Length: %zu\r\n\r\n%s",
            response->status != 0 ? response->status : 200, strlen(body), body);
        free(body);
    }
    json_decref(response->json);
}

static void serve(struct rig *rig, struct fake_stream *stream)
{
    struct http1_head head;
    unsigned status = 0;
    if (stream->input.size_bytes == 0 ||
        http1_read_request_as_server(bytes_of_buf(&stream->input), &head, &status) !=
            HTTP1_COMPLETE)
        return;
    size_t body_bytes = head.body == HTTP1_BODY_SIZED ? head.body_bytes : 0;
    const char *text = buf_text(&stream->input);
    char *parts[] = {mem_strndup(text, head.method.size_bytes),
                     mem_strndup((const char *)head.target.data, head.target.size_bytes),
                     mem_strndup(text, head.size_bytes),
                     mem_strndup(text + head.size_bytes, body_bytes)};
    const struct fake_request request = {&stream->target, parts[0], parts[1],
                                         parts[2],        parts[3], json_loads(parts[3], 0, NULL)};
    buf_consume(&stream->input, head.size_bytes + body_bytes);
    rig->https.requests_count++;
    stream->response = (struct fake_response){.json = NULL};
    if (rig->https.serve != NULL)
        rig->https.serve(&request, &stream->response);
    else
        stream->response.failure = "connection refused";
    queue_response(stream);
    stream->due_boot_ms = rig->now.boot_ms + stream->response.delay_ms;
    json_decref(request.json);
    for (size_t i = 0; i < ARRAY_LENGTH(parts); i++)
        mem_free(parts[i]);
}

static void deliver(struct rig *rig, struct fake_stream *stream)
{
    struct error error = ERROR_INIT;
    const char *failure = stream->response.failure;
    if (stream->output.size_bytes > 0)
        stream->callbacks.on_data(stream->callbacks.user, bytes_of_buf(&stream->output));
    buf_clear(&stream->output);
    if (stream->is_closed || (failure == NULL && !stream->response.closes))
        return;
    if (failure != NULL)
        error_set(&error, ERROR_UNAVAILABLE, "%s", failure);
    stream_close(rig, stream);
    stream->callbacks.on_ended(stream->callbacks.user, failure != NULL ? &error : NULL);
}

void fake_https_turn(struct rig *rig)
{
    for (struct fake_stream *stream = rig->https.streams; stream != NULL; stream = stream->next) {
        if (!stream->is_closed)
            serve(rig, stream);
        if (!stream->is_closed && !stream->paused && stream->due_boot_ms <= rig->now.boot_ms)
            deliver(rig, stream);
    }
}

void fake_https_fini(struct rig *rig)
{
    for (struct fake_stream *stream; (stream = rig->https.streams) != NULL; mem_free(stream)) {
        rig->https.streams = stream->next;
        for (size_t i = 0; i < ARRAY_LENGTH(stream->texts); i++)
            mem_free(stream->texts[i]);
        buf_fini(&stream->input);
        buf_fini(&stream->output);
    }
}
