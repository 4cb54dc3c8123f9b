/* /shoal/v1/volumes: the disk usage of PVC volumes on each node, including discarded volumes.
 * /shoal/v1/volumes/here covers only this node. */
#include "src/api/volumes/disk_usage.h"

#include <string.h>

#include "api/host/volumes.h"
#include "base/text.h"
#include "src/api/peers/gather.h"

#define HERE "/shoal/v1/volumes/here"

static void finish(void *state, struct api_request *request)
{
    respond_json(request, 200, json_pack("{s:s, s:O}", "kind", "VolumeUsageList", "items", state));
}

static const struct gather_handler handler = {
    .take = gather_append, .finish = finish, .free = gather_decref};

static void on_measured(void *user, json_t *volumes)
{
    struct api_request *request = request_resume(user);
    if (request == NULL)
        json_decref(volumes);
    else if (string_equal(request->path, HERE))
        respond_json(request, 200, volumes);
    else
        gather(request, PEER_TARGET(HERE), volumes, &handler, json_array());
}

void volumes_list(struct api_request *request)
{
    const struct api_host *host = &request->api->host;
    host->volumes->measure(host->context, on_measured, request_await(request, true));
}
