/* Serves several models at one OpenAI-compatible endpoint (docs/adr/0320). A request is routed
 * twice:
 *
 * 1. It must pass the access rules of the endpoint. Nothing is read, listed or woken before.
 * 2. Its whole body is spooled and scanned for the model. Then it takes that model's route like any
 *    other request, with the current table. */
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "base/text.h"
#include "ingress/limits_reached.h"
#include "routing/openai.h"
#include "src/ingress/http/http_internal.h"

struct model_lookup {
    struct buf head; /* As received. */
    struct openai_request request;
    uint64_t body_bytes_max;
};

void models_prepare(struct downstream *client, const struct endpoint *endpoint,
                    const struct http1_head *head)
{
    struct model_lookup *lookup = client->lookup = MEM_NEW(struct model_lookup);
    buf_append(&lookup->head, head->method.data, head->size_bytes);
    openai_request_init(&lookup->request, head);
    for (size_t i = 0; i < endpoint->count; i++) {
        const struct target *target = endpoint->routes[i].target;
        lookup->body_bytes_max = max_u64(lookup->body_bytes_max, target->body_bytes_max);
    }
}

size_t models_buffered_bytes(const struct downstream *client)
{
    return sizeof(*client->lookup) + client->lookup->head.capacity_bytes;
}

void models_end(struct downstream *client)
{
    if (client->lookup == NULL)
        return;
    buf_fini(&client->lookup->head);
    mem_free(client->lookup);
    client->lookup = NULL;
}

/* ---- Reading the body */

struct rejection models_check(const struct downstream *client)
{
    static_assert(SPOOL_BODY_BYTES_MAX == 256 << 20, "the message must state the limit");
    const struct http1_framing *body = &client->request_body;
    const uint64_t size_bytes =
        body->data_bytes + (body->body == HTTP1_BODY_SIZED ? body->left_bytes : 0);
    if (size_bytes > client->lookup->body_bytes_max)
        return (struct rejection){413, "The request body is larger than the Ingress allows."};
    if (size_bytes > SPOOL_BODY_BYTES_MAX)
        return (struct rejection){413, "The request body is larger than 256 MiB."};
    const char *problem = client->lookup->request.problem;
    return (struct rejection){problem != NULL ? 400 : 0, problem};
}

static struct rejection spool_data(struct downstream *client, struct bytes data)
{
    if (client->body == NULL)
        client->body = spooled_body_new(client->http->spool);
    if (spooled_body_append(client->body, data))
        return (struct rejection){.status = 0};
    ingress_limit_note_reached(INGRESS_LIMIT_DISK);
    return (struct rejection){503, SHEDDING_NO_DISK_TEXT};
}

struct rejection models_scan(struct downstream *client, struct buf *ret_head)
{
    struct model_lookup *lookup = client->lookup;
    struct http1_framing *framing = &client->request_body;
    buf_auto_t data = BUF_INIT;
    size_t size_bytes = 0;
    if (!framing->done && client->input.size_bytes > 0) {
        if (!http1_framing_decode(framing, bytes_of_buf(&client->input), &data, NULL, &size_bytes))
            return (struct rejection){400, "The chunked request body is malformed."};
        (void)openai_request_scan(&lookup->request, bytes_of_buf(&data), framing->done);
        buf_consume(&client->input, size_bytes);
    }
    if (client->input.size_bytes == 0)
        buf_fini(&client->input);
    struct rejection rejection = models_check(client);
    if (rejection.status == 0 && data.size_bytes > 0)
        rejection = spool_data(client, bytes_of_buf(&data));
    if (rejection.status == 0 && framing->done) {
        *ret_head = lookup->head;
        lookup->head = BUF_INIT;
    }
    return rejection;
}

void models_write_type(const struct downstream *client, struct buf *fields)
{
    if (client->body != NULL)
        openai_write_content_type(&client->lookup->request, fields);
}

/* ---- The list of models */

static int compare_models(const void *left, const void *right)
{
    const struct route *const *a = left, *const *b = right;
    const int order = strcmp((*a)->model, (*b)->model);
    return order != 0 ? order : *a < *b ? -1 : *a > *b;
}

static void write_list(const struct endpoint *endpoint, struct buf *json)
{
    MEM_AUTO const struct route **sorted = MEM_NEW_ARRAY(const struct route *, endpoint->count);
    size_t models_count = 0;
    const char *separator = "";
    for (size_t i = 0; i < endpoint->count; i++)
        if (endpoint->routes[i].model != NULL)
            sorted[models_count++] = &endpoint->routes[i];
    ARRAY_SORT(sorted, models_count, compare_models);
    buf_append_text(json, "{\"object\":\"list\",\"data\":[");
    for (size_t i = 0; i < models_count; i++) {
        if ((i > 0 && string_equal(sorted[i]->model, sorted[i - 1]->model)) ||
            !endpoint_serves(endpoint, sorted[i]))
            continue;
        buf_append_text(json, separator);
        openai_write_model(sorted[i]->model, sorted[i]->owner, sorted[i]->order / 1000, json);
        separator = ",";
    }
    buf_append_text(json, "]}");
}

/* ---- Choosing the route */

enum exposure { PATH_HIDDEN, PATH_INFERENCE, PATH_LISTED };

/* Judges the path that the route's server would receive. */
static enum exposure exposure_of(const struct route *route, const struct model_request *request)
{
    const struct target *options = route->target;
    buf_auto_t rewritten = BUF_INIT;
    struct bytes target = request->target;
    if (options->replacement != NULL) {
        routes_rewrite(route, options->replacement, options->replaces_all, target, &rewritten);
        target = bytes_of_buf(&rewritten);
    }
    if (endpoint_is_inference(route, request->method, target))
        return PATH_INFERENCE;
    return endpoint_is_listed(route, target) ? PATH_LISTED : PATH_HIDDEN;
}

/* Returns the oldest route that lists the path, or NULL. It gets the requests without a model. */
static const struct route *find_listing(const struct model_request *request)
{
    const struct endpoint *endpoint = request->endpoint;
    for (const struct route *route = endpoint->routes; route < endpoint->routes + endpoint->count;
         route++)
        if (route->model != NULL && route->model_paths[0] != '\0' &&
            exposure_of(route, request) == PATH_LISTED)
            return route;
    return NULL;
}

static void write_unknown(const char *name, struct model_response *response)
{
    buf_auto_t message = BUF_INIT;
    buf_printf(&message, "The model '%s' does not exist. GET /v1/models lists the models.", name);
    response->status = 404;
    openai_write_error(404, buf_text(&message), "model_not_found", &response->json);
}

static void write_catalog(const struct endpoint *endpoint, const struct openai_request *request,
                          struct model_response *response)
{
    const struct route *route = endpoint_find_model(endpoint, request->name);
    response->status = 200;
    if (!request->has_name)
        write_list(endpoint, &response->json);
    else if (route != NULL && endpoint_serves(endpoint, route))
        openai_write_model(route->model, route->owner, route->order / 1000, &response->json);
    else
        write_unknown(request->name, response);
}

/* `route` is NULL if the request names no model. */
static struct rejection check_route(const struct route *route, const struct model_request *request)
{
    if (exposure_of(route != NULL ? route : request->endpoint->routes, request) == PATH_HIDDEN)
        return (struct rejection){404, "This endpoint forwards only inference requests. Its owner "
                                       "can allow other paths with `paths` in the Compose file, or "
                                       "with the annotation shoal.dev/model-paths."};
    if (route == NULL)
        return (struct rejection){400, "The request must name a model. GET /v1/models lists them."};
    if (!endpoint_serves(request->endpoint, route))
        return (struct rejection){503, "The Ingress of this model has other access rules than its "
                                       "endpoint. Give all models of a host and path the same."};
    return (struct rejection){.status = 0};
}

const struct route *models_choose(const struct downstream *client,
                                  const struct model_request *request,
                                  struct model_response *ret_response)
{
    const struct openai_request *named = &client->lookup->request;
    if (named->is_catalog) {
        write_catalog(request->endpoint, named, ret_response);
        return NULL;
    }
    const struct route *route = named->has_name
                                    ? endpoint_find_model(request->endpoint, named->name)
                                    : find_listing(request);
    if (route == NULL && named->has_name) {
        write_unknown(named->name, ret_response);
        return NULL;
    }
    const struct rejection rejection = check_route(route, request);
    if (rejection.status == 0)
        return route;
    ret_response->status = rejection.status;
    openai_write_error(rejection.status, rejection.text, NULL, &ret_response->json);
    return NULL;
}
