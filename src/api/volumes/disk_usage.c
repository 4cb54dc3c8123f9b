/* /shoal/v1/volumes: the disk usage of PVC volumes on each node, including discarded volumes.
 * /shoal/v1/volumes/here covers only this node. */
#include "disk_usage.h"
#include "api/host/volumes.h"
#include "base/memory.h"
#include "peers/gather.h"
#include "request/pending.h"

struct listing {
    struct api_request *request; /* NULL if the client has disconnected. */
    bool only_here;
};

/* ---- All nodes */

static void take(void *state, const json_t *response)
{
    (void)json_array_append_new(state, json_deep_copy(response));
}

static void finish(void *state, struct api_request *request)
{
    respond_json(request, 200, json_pack("{s:s, s:O}", "kind", "VolumeUsageList", "items", state));
}

static void release(void *state)
{
    json_decref(state);
}

static const struct gather_handler handler = {.take = take, .finish = finish, .free = release};

/* ---- This node */

static void on_measured(void *user, json_t *volumes)
{
    struct listing *listing = user;
    struct api_request *request = listing->request;
    if (request != NULL)
        request->pending = (struct pending){.state = NULL};
    if (request == NULL)
        json_decref(volumes);
    else if (listing->only_here)
        respond_json(request, 200, volumes);
    else
        gather(request, PEER_TARGET("/shoal/v1/volumes/here"), volumes, &handler, json_array());
    mem_free(listing);
}

static void begin(struct api_request *request, bool only_here)
{
    const struct api_host *host = &request->api->host;
    struct listing *listing = MEM_NEW(struct listing);
    listing->only_here = only_here;
    pending_wait(request, &listing->request, true);
    host->volumes->measure(host->context, on_measured, listing);
}

void volumes_list(struct api_request *request)
{
    begin(request, false);
}

void volumes_local(struct api_request *request)
{
    begin(request, true);
}
