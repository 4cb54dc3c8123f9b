#include "src/api/server/resources.h"
#include "src/api/backends/backend.h"
#include "src/api/nodes/nodes.h"
#include "src/api/read/read.h"
#include "src/api/request/media_types.h"
#include "src/api/write/delete.h"
#include "src/api/write/write.h"

/* Handle all methods except GET and HEAD, for the kinds with `has_own_writes`. */
static void (*const writers[MODEL_KINDS_COUNT])(struct api_request *request,
                                                const struct resource_path *path) = {
    [MODEL_KIND_NODE] = nodes_write,
};

static void objects_serve(struct api_request *request, const struct resource_path *path)
{
    enum http1_method method = request->method;
    if ((method == HTTP1_GET || method == HTTP1_HEAD) && path->name == NULL)
        list_handle(request, path);
    else if (method == HTTP1_GET || method == HTTP1_HEAD)
        get_handle(request, path);
    else if (writers[path->kind->kind] != NULL)
        writers[path->kind->kind](request, path);
    else if (method == (path->name == NULL ? HTTP1_POST : HTTP1_PUT))
        write_object(request);
    else if (method == HTTP1_PATCH && path->name != NULL)
        patch_object(request);
    else if (method == HTTP1_DELETE && path->name != NULL)
        delete_object(request, path);
    else if (method == HTTP1_DELETE)
        delete_collection(request);
    else if (path->kind->is_custom && (method == HTTP1_PUT || method == HTTP1_PATCH))
        respond_failure(request, 400, "BadRequest", NULL, "name must be provided");
    else
        respond_failure(request, 405, "MethodNotAllowed", NULL, "%s is not allowed here",
                        http1_method_str(method));
}

void objects_handle(struct api_request *request, const struct resource_path *path)
{
    if (!media_types_allow(request) ||
        (request->method == HTTP1_GET && path->name == NULL && forward_to_issuer(request)))
        return;
    /* The write of a single object asks for its copy itself. */
    if (path->kind->unreplicated && !request->is_cached &&
        (path->name == NULL || request->method == HTTP1_GET || request->method == HTTP1_HEAD))
        backend_handle(request, path);
    else
        objects_serve(request, path);
}
