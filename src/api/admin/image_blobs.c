/* /shoal/v1/blobs/DIGEST and /shoal/v1/blobs/manifest?of=IMAGE: serves image blobs to peers and for
 * image archives. If a response is truncated, the peer requests the rest from another node.
 * With ?provenTo=, a peer only asks whether a pull may use the blob (docs/adr/0218). */
#include <stdlib.h>

#include "api/host/images.h"
#include "src/api/admin/admin.h"
#include "src/api/request/outflow.h"

static uint64_t number(const struct api_request *request, const char *name)
{
    const char *text = request_query(request, name);
    return text != NULL ? strtoull(text, NULL, 10) : 0;
}

void blobs_handle(struct api_request *request)
{
    const struct api_host *host = &request->api->host;
    struct error error = ERROR_INIT;
    /* `of` names an image whose manifest is requested. */
    const char *of = request_query(request, "of");
    const char *namespace_name = images_namespace(request);
    const char *proven_to = namespace_name == NULL ? request_query(request, "provenTo") : NULL;
    if (proven_to != NULL) {
        if (host->images->blob_is_proven(host->context, request->name, proven_to))
            respond_success(request);
        else
            respond_error(request, ERROR_NOT_FOUND, "this node has no proof for the blob");
        return;
    }
    const struct api_blob_request wanted = {
        .digest = of != NULL ? of : request->name,
        .offset_bytes = number(request, "offset"),
        .stride = number(request, "stride"),
        .size_bytes = number(request, "size"),
        .image = request_query(request, "image"),
        .secrets = namespace_name == NULL ? request_query(request, "secrets") : NULL,
        .complete = request_flag(request, "complete"),
        .namespace_name = namespace_name,
    };
    if (wanted.stride > API_BLOB_STRIDE_MAX) {
        respond_error(request, ERROR_INVALID, "the stride is too large");
        return;
    }
    void *blob = NULL;
    if (host->images->blob_open(host->context, &wanted, outflow_on_more, request, &blob, &error) ==
            0 &&
        wanted.stride > 0)
        respond_header(request, API_BLOB_STRIDE_HEADER, request_query(request, "stride"));
    outflow_begin(request,
                  (struct outflow_source){host->images->blob_read, host->images->blob_close}, blob,
                  &error);
}
