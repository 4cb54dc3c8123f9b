/* /shoal/v1/backup[?keys=true]: streams a backup of this node's state. */
#include "api/host/backup.h"
#include "admin.h"
#include "base/memory.h"

#define READ_BYTES ((size_t)64 << 10)

struct backup {
    struct api_connection *connection; /* NULL if the client left during the snapshot. */
    struct api *api;
    void *handle; /* NULL until the snapshot is ready. */
};

static void backup_cancel(void *state)
{
    struct backup *backup = state;
    if (backup->handle == NULL) {
        backup->connection = NULL;
        return;
    }
    backup->api->host.backup->close(backup->api->host.context, backup->handle);
    mem_free(backup);
}

/* Streams the backup. After an error, the final chunk is omitted so that the client sees a
 * truncated response. */
static void pump(void *state)
{
    struct backup *backup = state;
    struct api_connection *connection = backup->connection;
    struct api_host *host = &backup->api->host;
    struct error error = ERROR_INIT;
    struct buf data = BUF_INIT;
    bool more = true;
    int result = 0;
    while (result == 0 && more &&
           connection->transport.queued_bytes(connection->transport.context) < WRITE_AHEAD_BYTES) {
        buf_clear(&data);
        result = host->backup->read(host->context, backup->handle, &data, READ_BYTES, &error);
        more = data.size_bytes > 0;
        if (result == 0)
            respond_chunk(connection, (struct bytes){data.data, data.size_bytes});
    }
    buf_fini(&data);
    if (result == 0 && more)
        return;
    connection->pending = (struct pending){.state = NULL};
    backup_cancel(backup);
    if (result == 0)
        respond_end(connection);
    else
        respond_raw_end(connection);
}

static void on_created(void *user, void *handle, const struct error *error)
{
    struct backup *backup = user;
    struct api_connection *connection = backup->connection;
    if (connection == NULL || handle == NULL) {
        if (handle != NULL)
            backup->api->host.backup->close(backup->api->host.context, handle);
        mem_free(backup);
        if (connection == NULL)
            return;
        connection->pending = (struct pending){.state = NULL};
        respond_error(connection, error->code, error->message);
        return;
    }
    backup->handle = handle;
    connection->pending =
        (struct pending){.state = backup, .cancel = backup_cancel, .writable = pump};
    respond_begin(connection, 200, "application/octet-stream");
    pump(backup);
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
    backup->connection = connection;
    backup->api = api;
    connection->pending = (struct pending){.state = backup, .cancel = backup_cancel};
    api->host.backup->begin(api->host.context, request_flag(&connection->request, "keys"),
                            on_created, backup);
}
