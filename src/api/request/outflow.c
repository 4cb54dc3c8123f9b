#include "src/api/request/outflow.h"

#include "base/bytes.h"

#define READ_BYTES ((size_t)64 << 10)

struct outflow {
    struct api_request *request;
    struct outflow_source source;
    void *handle;
};

static void outflow_fini(void *state)
{
    struct outflow *outflow = state;
    outflow->source.close(outflow->request->api->host.context, outflow->handle);
}

void outflow_on_more(void *user)
{
    struct api_request *request = user;
    const struct outflow *outflow = request->pending.state;
    enum api_log_state next = API_LOG_MORE;
    struct error error = ERROR_INIT;
    buf_auto_t data = BUF_INIT;
    int result = 0;
    while (result == 0 && next == API_LOG_MORE && !respond_is_full(request)) {
        buf_clear(&data);
        result = outflow->source.read(request->api->host.context, outflow->handle, &data,
                                      READ_BYTES, &next, &error);
        respond_chunk(request, bytes_of_buf(&data));
    }
    if (result != 0)
        respond_raw_end(request);
    else if (next == API_LOG_END)
        respond_end(request);
    else if (next == API_LOG_MORE)
        request->pauses_source = true;
}

/* Images and volumes are copied as fast as the client reads, whatever lists do with their time. */
static void on_pause(void *state, bool paused)
{
    if (!paused)
        outflow_on_more(((struct outflow *)state)->request);
}

void outflow_begin(struct api_request *request, struct outflow_source source, void *handle,
                   const struct error *error)
{
    if (error != NULL && error->code != ERROR_NONE) {
        respond_with_error(request, error);
        return;
    }
    struct outflow *outflow = request_suspend(
        request, sizeof(*outflow), (struct pending){.release = outflow_fini, .pause = on_pause});
    *outflow = (struct outflow){.request = request, .source = source, .handle = handle};
    respond_begin(request, 200, "application/octet-stream");
    outflow_on_more(request);
}
