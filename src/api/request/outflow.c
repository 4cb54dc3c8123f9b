#include "outflow.h"

#include "base/memory.h"

#define READ_BYTES ((size_t)64 << 10)

struct outflow {
    struct api_request *request;
    struct outflow_source source;
    void *handle;
};

struct outflow *outflow_new(struct api_request *request, const struct outflow_source *source)
{
    struct outflow *outflow = MEM_NEW(struct outflow);
    *outflow = (struct outflow){.request = request, .source = *source};
    return outflow;
}

void outflow_free(struct outflow *outflow)
{
    mem_free(outflow);
}

static void cancel(void *state)
{
    struct outflow *outflow = state;
    outflow->source.close(outflow->request->api->host.context, outflow->handle);
    mem_free(outflow);
}

void outflow_on_more(void *state)
{
    struct outflow *outflow = state;
    struct api_request *request = outflow->request;
    void *context = request->api->host.context;
    enum api_log_state next = API_LOG_MORE;
    struct error error = ERROR_INIT;
    struct buf data = BUF_INIT;
    int result = 0;
    while (result == 0 && next == API_LOG_MORE && !respond_is_full(request)) {
        buf_clear(&data);
        result = outflow->source.read(context, outflow->handle, &data, READ_BYTES, &next, &error);
        respond_chunk(request, (struct bytes){data.data, data.size_bytes});
    }
    buf_fini(&data);
    if (result == 0 && next != API_LOG_END)
        return;
    request->pending = (struct pending){.state = NULL};
    cancel(outflow);
    if (result == 0)
        respond_end(request);
    else
        respond_raw_end(request);
}

void outflow_begin(struct outflow *outflow, void *handle)
{
    struct api_request *request = outflow->request;
    outflow->handle = handle;
    request->pending =
        (struct pending){.state = outflow, .cancel = cancel, .writable = outflow_on_more};
    respond_begin(request, 200, "application/octet-stream");
    outflow_on_more(outflow);
}
