/* Serves several models at one OpenAI-compatible endpoint (docs/adr/0320). The routes of an
 * endpoint have the same host and path, and each names a model. A request is routed twice:
 *
 * 1. It must pass the access rules of the oldest route. Nothing is read, listed or woken before.
 * 2. Its body is buffered and scanned for the model. Then it takes that model's route like any
 * other request, with the current table. */
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "routing/openai.h"
#include "src/ingress/http/http_internal.h"

/* OpenAI's Python client sends the model after the messages, which can contain images. With one
 * more read, the buffer still takes only a sixth of the proxy's budget (load_shedding.c). */
#define SPOOL_BYTES_MAX ((size_t)7 << 20)
/* A body up to this size is checked completely, so that a malformed one wakes no model. */
#define CHECKED_BYTES_MIN ((size_t)64 << 10)

struct model_lookup {
    struct buf head; /* As received. Empty once the model is known. */
    struct http1_framing framing;
    struct openai_request request;
    size_t scanned_bytes; /* Of the client's `input`. */
};

void models_prepare(struct downstream *client, const struct http1_head *head)
{
    struct model_lookup *lookup = client->lookup = MEM_NEW(struct model_lookup);
    buf_append(&lookup->head, head->method.data, head->size_bytes);
    http1_framing_init(&lookup->framing, head);
    openai_request_init(&lookup->request, head);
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

bool models_begin_scan(struct downstream *client)
{
    if (client->lookup == NULL || client->lookup->head.size_bytes == 0)
        return false;
    if (!client->request_body.done)
        client->input.limit_bytes = SPOOL_BYTES_MAX + CLIENT_INPUT_BYTES_MAX;
    return true;
}

/* Returns false if the body is malformed. */
static bool scan_input(struct model_lookup *lookup, struct bytes input)
{
    buf_auto_t decoded = BUF_INIT;
    size_t size_bytes = 0;
    if (lookup->framing.done || input.size_bytes == lookup->scanned_bytes)
        return true;
    const struct bytes rest = {input.data + lookup->scanned_bytes,
                               input.size_bytes - lookup->scanned_bytes};
    if (!http1_framing_decode(&lookup->framing, rest, &decoded, NULL, &size_bytes))
        return false;
    lookup->scanned_bytes += size_bytes;
    return openai_request_scan(&lookup->request, bytes_of_buf(&decoded), lookup->framing.done);
}

struct rejection models_scan(struct downstream *client, struct buf *ret_head)
{
    struct model_lookup *lookup = client->lookup;
    if (!scan_input(lookup, bytes_of_buf(&client->input)))
        return (struct rejection){
            400, "The request body is not a JSON object or a form with one model."};
    if (lookup->framing.done ||
        (lookup->request.has_name && lookup->scanned_bytes >= CHECKED_BYTES_MIN)) {
        *ret_head = lookup->head;
        lookup->head = BUF_INIT;
    } else if (lookup->scanned_bytes > SPOOL_BYTES_MAX) {
        return (struct rejection){413, "The model must be in the first 7 MiB of the request body."};
    }
    return (struct rejection){.status = 0};
}

/* ---- Choosing the route */

static int compare_models(const void *left, const void *right)
{
    const struct route *const *a = left, *const *b = right;
    const int order = strcmp((*a)->model, (*b)->model);
    return order != 0 ? order : *a < *b ? -1 : *a > *b;
}

/* The client has passed only the rules of `first`, so it does not learn of models with others. */
static void write_list(const struct route *first, size_t count, struct buf *json)
{
    MEM_AUTO const struct route **sorted = MEM_NEW_ARRAY(const struct route *, count);
    size_t models_count = 0;
    const char *separator = "";
    for (size_t i = 0; i < count; i++)
        if (first[i].model != NULL)
            sorted[models_count++] = &first[i];
    ARRAY_SORT(sorted, models_count, compare_models);
    buf_append_text(json, "{\"object\":\"list\",\"data\":[");
    for (size_t i = 0; i < models_count; i++) {
        if ((i > 0 && string_equal(sorted[i]->model, sorted[i - 1]->model)) ||
            !access_implies(first->access, sorted[i]->access))
            continue;
        buf_append_text(json, separator);
        openai_write_model(sorted[i]->model, sorted[i]->owner, sorted[i]->order / 1000, json);
        separator = ",";
    }
    buf_append_text(json, "]}");
}

static const struct route *find_model(const struct route *first, size_t count, const char *name)
{
    for (size_t i = 0; i < count; i++)
        if (first[i].model != NULL && string_equal(first[i].model, name))
            return &first[i];
    return NULL;
}

const struct route *models_choose(const struct downstream *client, const struct route *first,
                                  size_t count, unsigned *ret_status, struct buf *json)
{
    const struct openai_request *request = &client->lookup->request;
    const struct route *route = request->has_name ? find_model(first, count, request->name) : NULL;
    buf_auto_t message = BUF_INIT;
    *ret_status = 200;
    if (route != NULL && !request->is_catalog)
        return route;
    if (route != NULL && access_implies(first->access, route->access)) {
        openai_write_model(route->model, route->owner, route->order / 1000, json);
    } else if (request->has_name) {
        *ret_status = 404;
        buf_printf(&message, "The model '%s' does not exist. GET /v1/models lists the models.",
                   request->name);
        openai_write_error(*ret_status, buf_text(&message), "model_not_found", json);
    } else if (request->is_catalog) {
        write_list(first, count, json);
    } else {
        *ret_status = client->request_body.done ? 404 : 400;
        openai_write_error(*ret_status, "The request must name a model. GET /v1/models lists them.",
                           NULL, json);
    }
    return NULL;
}
