/* /shoal/v1/backup[?keys=true]: streams a backup of this node's state. */
#include "api/host/backup.h"
#include "admin.h"
#include "base/memory.h"
#include "request/outflow.h"
#include "request/pending.h"

struct backup {
    struct api_request *request; /* NULL if the client left during the snapshot. */
    struct api *api;
};

static void on_created(void *user, void *handle, const struct error *error)
{
    struct backup *backup = user;
    struct api_request *request = backup->request;
    const struct api_host *host = &backup->api->host;
    mem_free(backup);
    if (request == NULL) {
        if (handle != NULL)
            host->backup->close(host->context, handle);
        return;
    }
    request->pending = (struct pending){.state = NULL};
    const struct outflow_source source = {.read = host->backup->read, .close = host->backup->close};
    if (handle == NULL)
        respond_error(request, error->code, error->message);
    else
        outflow_begin(outflow_new(request, &source), handle);
}

void backup_handle(struct api_request *request)
{
    struct api *api = request->api;
    if (!request->client.local) {
        respond_failure(request, 403, "Forbidden", NULL,
                        "a backup contains the entire cluster state and can only be created on the "
                        "node itself");
        return;
    }
    struct backup *backup = MEM_NEW(struct backup);
    backup->api = api;
    pending_wait(request, &backup->request, false);
    api->host.backup->begin(api->host.context, request_flag(request, "keys"), on_created, backup);
}
