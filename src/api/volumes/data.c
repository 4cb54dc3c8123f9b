/* Sends volume data to other nodes (proto/placement.md 11.1). All paths start with
 * /shoal/v1/volumes.
 *
 * - GET /data?claim=KEY&to=NODE&format=1 streams a whole volume that is moving to that node.
 * - GET /delta?claim=KEY&to=NODE&source=S&base=DIGEST&indexed=0|1&maxAgeMs=N&keepMs=N
 * - GET /index?volume=NAME describes this node's replica, for the node that computes its delta. */
#include "data.h"

#include <stdlib.h>
#include <string.h>

#include "api/host/volumes.h"
#include "server/outflow.h"

const char *api_volume_source_name(enum api_volume_source source)
{
    static const char *const names[API_VOLUME_SOURCES_COUNT] = {[API_VOLUME_CAPTURE] = "capture",
                                                                [API_VOLUME_LIVE] = "live",
                                                                [API_VOLUME_NOTHING] = "nothing",
                                                                [API_VOLUME_STOPPED] = "stopped"};
    return names[source];
}

static const char *text_of(const struct api_connection *connection, const char *name)
{
    const char *text = request_query(&connection->request, name);
    return text != NULL ? text : "";
}

static uint64_t number_of(const struct api_connection *connection, const char *name, int base)
{
    return strtoull(text_of(connection, name), NULL, base);
}

static struct outflow *new_outflow(struct api_connection *connection)
{
    const struct api_host_volumes *volumes = connection->api->host.volumes;
    return outflow_new(connection,
                       &(struct outflow_source){.read = volumes->read, .close = volumes->close});
}

/* Streams `handle`, unless opening it has failed. */
static void begin_response(struct api_connection *connection, struct outflow *outflow, void *handle,
                           const struct error *error)
{
    if (error->code == ERROR_NONE) {
        outflow_begin(outflow, handle);
        return;
    }
    outflow_free(outflow);
    respond_error(connection, error->code, error->message);
}

void volumes_data(struct api_connection *connection)
{
    const struct api_host *host = &connection->api->host;
    uint64_t to = number_of(connection, "to", 16);
    struct error error = ERROR_INIT;
    void *handle = NULL;
    if (to == 0) {
        respond_error(connection, ERROR_INVALID, "the request does not name the receiving node");
        return;
    }
    struct outflow *outflow = new_outflow(connection);
    (void)host->volumes->open(host->context, text_of(connection, "claim"), to, outflow_on_more,
                              outflow, &handle, &error);
    begin_response(connection, outflow, handle, &error);
}

void volumes_delta(struct api_connection *connection)
{
    const struct api_host *host = &connection->api->host;
    struct api_volume_delta wanted = {.pvc = text_of(connection, "claim"),
                                      .to = number_of(connection, "to", 16),
                                      .base_digest = number_of(connection, "base", 16),
                                      .is_indexed = number_of(connection, "indexed", 10) != 0,
                                      .age_ms_max = number_of(connection, "maxAgeMs", 10),
                                      .keep_ms = number_of(connection, "keepMs", 10)};
    struct error error = ERROR_INIT;
    void *handle = NULL;
    while (wanted.source < API_VOLUME_SOURCES_COUNT &&
           strcmp(text_of(connection, "source"), api_volume_source_name(wanted.source)) != 0)
        wanted.source++;
    if (wanted.source == API_VOLUME_SOURCES_COUNT || wanted.to == 0) {
        respond_error(connection, ERROR_INVALID, "the request needs a valid source and node");
        return;
    }
    struct outflow *outflow = new_outflow(connection);
    (void)host->volumes->open_delta(host->context, &wanted, outflow_on_more, outflow, &handle,
                                    &error);
    begin_response(connection, outflow, handle, &error);
}

void volumes_index(struct api_connection *connection)
{
    const struct api_host *host = &connection->api->host;
    const char *volume = request_query(&connection->request, "volume");
    struct error error = ERROR_INIT;
    void *handle = NULL;
    if (volume == NULL) {
        respond_error(connection, ERROR_INVALID, "the request needs a volume");
        return;
    }
    struct outflow *outflow = new_outflow(connection);
    (void)host->volumes->open_index(host->context, volume, outflow_on_more, outflow, &handle,
                                    &error);
    begin_response(connection, outflow, handle, &error);
}
