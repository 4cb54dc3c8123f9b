/* Sends volume data to other nodes (proto/volumes.md 2). All paths start with
 * /shoal/v1/volumes.
 *
 * - GET /data?claim=KEY&to=NODE&revision=N streams a whole volume that is moving to that node.
 * - GET /delta?claim=KEY&to=NODE&revision=N&source=S&base=DIGEST&indexed=0|1&maxAgeMs=N&keepMs=N
 * - GET /index?volume=NAME describes this node's replica, for the node that computes its delta.
 * - GET /archive?node=NAME&volume=NAME sends the files to an administrator, as a tar archive. */
#include "src/api/volumes/data.h"

#include <stdlib.h>
#include <string.h>

#include "api/host/volumes.h"
#include "base/text.h"
#include "src/api/lookup/lookup.h"
#include "src/api/request/outflow.h"

const char *api_volume_source_name(enum api_volume_source source)
{
    static const char *const names[API_VOLUME_SOURCES_COUNT] = {[API_VOLUME_CAPTURE] = "capture",
                                                                [API_VOLUME_LIVE] = "live",
                                                                [API_VOLUME_NOTHING] = "nothing",
                                                                [API_VOLUME_STOPPED] = "stopped"};
    return names[source];
}

static uint64_t number_of(const struct api_request *request, const char *name, int base)
{
    return strtoull(request_query_text(request, name), NULL, base);
}

static uint32_t revision_of(const struct api_request *request)
{
    return (uint32_t)number_of(request, "revision", 10);
}

/* Streams `handle`, unless opening it has failed. */
static void begin_response(struct api_request *request, void *handle, const struct error *error)
{
    const struct api_host_volumes *volumes = request->api->host.volumes;
    outflow_begin(request, (struct outflow_source){volumes->read, volumes->close}, handle, error);
}

void volumes_data(struct api_request *request)
{
    const struct api_host *host = &request->api->host;
    uint64_t to = number_of(request, "to", 16);
    struct error error = ERROR_INIT;
    void *handle = NULL;
    if (to == 0) {
        respond_error(request, ERROR_INVALID, "the request does not name the receiving node");
        return;
    }
    (void)host->volumes->open(host->context, request_query_text(request, "claim"), to,
                              revision_of(request), outflow_on_more, request, &handle, &error);
    begin_response(request, handle, &error);
}

void volumes_delta(struct api_request *request)
{
    const struct api_host *host = &request->api->host;
    struct api_volume_delta wanted = {.pvc = request_query_text(request, "claim"),
                                      .to = number_of(request, "to", 16),
                                      .base_digest = number_of(request, "base", 16),
                                      .is_indexed = number_of(request, "indexed", 10) != 0,
                                      .age_ms_max = number_of(request, "maxAgeMs", 10),
                                      .keep_ms = number_of(request, "keepMs", 10),
                                      .revision = revision_of(request)};
    struct error error = ERROR_INIT;
    void *handle = NULL;
    while (
        wanted.source < API_VOLUME_SOURCES_COUNT &&
        !string_equal(request_query_text(request, "source"), api_volume_source_name(wanted.source)))
        wanted.source++;
    if (wanted.source == API_VOLUME_SOURCES_COUNT || wanted.to == 0) {
        respond_error(request, ERROR_INVALID, "the request needs a valid source and node");
        return;
    }
    (void)host->volumes->open_delta(host->context, &wanted, outflow_on_more, request, &handle,
                                    &error);
    begin_response(request, handle, &error);
}

void volumes_index(struct api_request *request)
{
    const struct api_host *host = &request->api->host;
    const char *volume = request_query(request, "volume");
    struct error error = ERROR_INIT;
    void *handle = NULL;
    if (volume == NULL) {
        respond_error(request, ERROR_INVALID, "the request needs a volume");
        return;
    }
    (void)host->volumes->open_index(host->context, volume, outflow_on_more, request, &handle,
                                    &error);
    begin_response(request, handle, &error);
}

void volumes_archive(struct api_request *request)
{
    const struct api_host *host = &request->api->host;
    struct error error = ERROR_INIT;
    void *handle = NULL;
    uint64_t node = 0;
    if (nodes_count_named(request->api, request_query_text(request, "node"), true, &node) == 0) {
        respond_error(request, ERROR_NOT_FOUND, "the volume's node is down or does not exist");
    } else if (node != relay_self(request->api)) {
        relay(request, node, "the volume's node");
    } else {
        (void)host->volumes->open_archive(host->context, request_query_text(request, "volume"),
                                          outflow_on_more, request, &handle, &error);
        begin_response(request, handle, &error);
    }
}
