/* /shoal/v1/backup[?keys=true]: streams a backup of this node's state. */
#include "api/host/backup.h"
#include "src/api/admin/admin.h"
#include "src/api/request/outflow.h"

static void on_created(void *user, void *handle, const struct error *error)
{
    const struct api_host *host = &((struct api_request *)user)->api->host;
    struct api_request *request = request_resume(user);
    if (request != NULL)
        outflow_begin(request, (struct outflow_source){host->backup->read, host->backup->close},
                      handle, handle == NULL ? error : NULL);
    else if (handle != NULL)
        host->backup->close(host->context, handle);
}

void backup_handle(struct api_request *request)
{
    struct api *api = request->api;
    api->host.backup->begin(api->host.context, request_strict_flag(request, "keys"), on_created,
                            request_await(request, false));
}
