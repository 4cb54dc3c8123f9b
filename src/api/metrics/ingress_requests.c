/* /shoal/v1/requests: Ingress request statistics of each node since its agent started.
 * /shoal/v1/requests/here returns those of one node. */
#include "api/host/ingress.h"
#include "metrics.h"
#include "peers/gather.h"

/* ---- This node */

static void add_route(void *user, const struct api_requests *requests)
{
    uint64_t count = 0;
    for (size_t i = 0; i < 6; i++)
        count += requests->by_code[i];
    (void)json_array_append_new(
        user, json_pack("{s:s, s:s, s:s, s:s, s:I, s:I, s:I}", "ingress", requests->ingress, "host",
                        requests->host, "path", requests->path, "service", requests->service,
                        "count", (json_int_t)count, "failed",
                        (json_int_t)(requests->by_code[0] + requests->by_code[5]), "durationMs",
                        (json_int_t)requests->duration_ms));
}

static json_t *local_requests(const struct api_host *host)
{
    json_t *routes = json_array();
    host->ingress->each_route(host->context, add_route, routes);
    return json_pack("{s:s, s:o}", "node", host->node_name, "routes", routes);
}

void requests_local(struct api_request *request)
{
    respond_json(request, 200, local_requests(&request->api->host));
}

/* ---- All nodes */

static void finish(void *state, struct api_request *request)
{
    respond_json(request, 200, json_pack("{s:s, s:O}", "kind", "RequestsList", "items", state));
}

void requests_list(struct api_request *request)
{
    static const struct gather_handler handler = {
        .take = gather_append, .finish = finish, .free = gather_decref};
    gather(request, PEER_TARGET("/shoal/v1/requests/here"), local_requests(&request->api->host),
           &handler, json_array());
}
