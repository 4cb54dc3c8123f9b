/* /shoal/v1/backup[?keys=true]: streams a backup of this node's state. */
#include "api/host/backup.h"
#include "admin.h"
#include "base/memory.h"
#include "server/outflow.h"
#include "server/pending.h"

struct backup {
    struct api_connection *connection; /* NULL if the client left during the snapshot. */
    struct api *api;
};

static void on_created(void *user, void *handle, const struct error *error)
{
    struct backup *backup = user;
    struct api_connection *connection = backup->connection;
    const struct api_host *host = &backup->api->host;
    mem_free(backup);
    if (connection == NULL) {
        if (handle != NULL)
            host->backup->close(host->context, handle);
        return;
    }
    connection->pending = (struct pending){.state = NULL};
    const struct outflow_source source = {.read = host->backup->read, .close = host->backup->close};
    if (handle == NULL)
        respond_error(connection, error->code, error->message);
    else
        outflow_begin(outflow_new(connection, &source), handle);
}

void backup_handle(struct api_connection *connection)
{
    struct api *api = connection->api;
    if (!connection->transport.local) {
        respond_failure(connection, 403, "Forbidden", NULL,
                        "a backup contains the entire cluster state and can only be created on the "
                        "node itself");
        return;
    }
    struct backup *backup = MEM_NEW(struct backup);
    backup->api = api;
    pending_wait(connection, &backup->connection, false);
    api->host.backup->begin(api->host.context, request_flag(&connection->request, "keys"),
                            on_created, backup);
}
