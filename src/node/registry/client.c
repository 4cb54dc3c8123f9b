#include "src/node/registry/client.h"

#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/memory.h"
#include "base/status/cause.h"
#include "base/text.h"
#include "src/node/registry/endpoint.h"

/* The manifest types that `image_store_pull` supports. */
#define MANIFEST_HEADERS                                                                           \
    "Accept: application/vnd.oci.image.index.v1+json, "                                            \
    "application/vnd.oci.image.manifest.v1+json, "                                                 \
    "application/vnd.docker.distribution.manifest.list.v2+json, "                                  \
    "application/vnd.docker.distribution.manifest.v2+json\r\n"

struct client {
    struct endpoint endpoints[ENDPOINTS_MAX]; /* Mirrors, then the registry itself. */
    size_t endpoints_count;
    atomic_size_t preferred; /* The endpoint that succeeded last. */
};

/* ---- Trying each endpoint */

/* Appends the message of `earlier`, a previous endpoint's error, to `error`. */
static void add_reason(struct error *error, const struct error *earlier)
{
    struct error both = *error;
    if (earlier->code == ERROR_NONE)
        return;
    error_set_cause(&both, error->code, error->cause != CAUSE_NONE ? error->cause : earlier->cause,
                    "%.500s; %.500s", error->message, earlier->message);
    *error = both;
}

/* Calls `get` for each endpoint, starting with the preferred one, until one succeeds or `*ended` is
 * set. */
static int try_each(struct client *client,
                    int (*get)(struct endpoint *endpoint, void *context, struct error *error),
                    const bool *ended, void *context, struct error *error)
{
    struct error all = ERROR_INIT;
    size_t first = atomic_load(&client->preferred);
    for (size_t i = 0; i < client->endpoints_count && !*ended; i++) {
        size_t position = (first + i) % client->endpoints_count;
        struct error reason = ERROR_INIT;
        if (get(&client->endpoints[position], context, &reason) == 0) {
            atomic_store(&client->preferred, position);
            return 0;
        }
        add_reason(&reason, &all);
        all = reason;
    }
    *error = all;
    return -1;
}

/* ---- Manifests */

struct manifest_request {
    const char *path, *cached;
    struct buf *text;
    bool is_unchanged;
};

/* Asks with HEAD, which rate limits do not count. Fails only if a GET would be pointless too. */
static int check_cached(struct endpoint *endpoint, struct manifest_request *request,
                        struct error *error)
{
    struct http_url url;
    struct http_exchange *exchange = NULL;
    int status = 0;
    const struct endpoint_request head = {
        .method = "HEAD", .url = &url, .headers = MANIFEST_HEADERS, .ret_status = &status};
    if (endpoint_url(endpoint, request->path, &url, error) == 0 &&
        endpoint_send(endpoint, &head, &exchange, error) == 0) {
        const char *digest = http_header(exchange, "Docker-Content-Digest", 0);
        request->is_unchanged = digest != NULL && string_equal(digest, request->cached);
        http_end(exchange);
    } else if (status == 0 || status == 429) {
        return -1;
    }
    *error = ERROR_INIT;
    return 0;
}

static int get_manifest(struct endpoint *endpoint, void *context, struct error *error)
{
    struct manifest_request *request = context;
    struct http_exchange *exchange = NULL;
    if (request->cached[0] != '\0' && check_cached(endpoint, request, error) < 0)
        return -1;
    if (request->is_unchanged)
        return 0;
    if (endpoint_get(endpoint, request->path, MANIFEST_HEADERS, &exchange, error) < 0)
        return -1;
    buf_clear(request->text);
    int result = http_read_all(exchange, IMAGE_MANIFEST_BYTES_MAX, request->text, error);
    http_end(exchange);
    return result < 0 ? error_prefix(error, "%s", endpoint->authority) : 0;
}

static int serve_manifest(struct client *client, const struct client_query *query,
                          struct worker_channel *channel, struct error *error)
{
    buf_auto_t text = BUF_INIT;
    struct manifest_request request = {.path = query->path, .cached = query->cached, .text = &text};
    const bool never = false;
    if (try_each(client, get_manifest, &never, &request, error) < 0)
        return -1;
    return request.is_unchanged
               ? 0
               : worker_send(channel, CLIENT_DATA, text.data, text.size_bytes, error);
}

/* ---- Blobs */

struct blob_request {
    const char *path;
    uint64_t offset_bytes;
    struct worker_channel *channel;
    bool begun; /* Some bytes were delivered, so the caller must resume from there. */
};

/* Finds the body's start offset: `offset_bytes`, or 0 if the server does not support ranges. */
static int find_start(const struct http_exchange *exchange, uint64_t offset_bytes,
                      uint64_t *ret_start_bytes, struct error *error)
{
    unsigned long long start_bytes = 0;
    const char *range = http_header(exchange, "Content-Range", 0);
    if (http_status(exchange) == 206 &&
        (range == NULL || sscanf(range, "bytes %llu-", &start_bytes) != 1 ||
         start_bytes > offset_bytes))
        return error_set(error, ERROR_CORRUPT, "the server sent the wrong byte range");
    *ret_start_bytes = start_bytes;
    return 0;
}

static int copy_body(struct http_exchange *exchange, struct blob_request *request,
                     struct error *error)
{
    uint64_t at_bytes = 0;
    struct bytes piece = {.data = NULL};
    if (find_start(exchange, request->offset_bytes, &at_bytes, error) < 0)
        return -1;
    do {
        if (http_read(exchange, &piece, error) < 0)
            return -1;
        uint64_t skip_bytes =
            at_bytes < request->offset_bytes ? request->offset_bytes - at_bytes : 0;
        at_bytes += piece.size_bytes;
        if (skip_bytes >= piece.size_bytes)
            continue;
        request->begun = true;
        if (worker_send(request->channel, CLIENT_DATA, piece.data + skip_bytes,
                        piece.size_bytes - (size_t)skip_bytes, error) < 0)
            return -1;
        if (request->channel->is_abandoned)
            return error_set(error, ERROR_DENIED, "canceled");
    } while (piece.size_bytes > 0);
    return 0;
}

static int get_blob(struct endpoint *endpoint, void *context, struct error *error)
{
    struct blob_request *request = context;
    struct http_exchange *exchange = NULL;
    char headers[64] = "";
    if (request->offset_bytes > 0)
        TEXT_FORMAT(headers, "Range: bytes=%llu-\r\n", (unsigned long long)request->offset_bytes);
    if (endpoint_get(endpoint, request->path, headers, &exchange, error) < 0)
        return -1;
    int result = copy_body(exchange, request, error);
    http_end(exchange);
    return result < 0 ? error_prefix(error, "%s", endpoint->authority) : 0;
}

static int serve_blob(struct client *client, const struct client_query *query,
                      struct worker_channel *channel, struct error *error)
{
    struct blob_request request = {
        .path = query->path, .offset_bytes = query->offset_bytes, .channel = channel};
    size_t first = atomic_load(&client->preferred);
    int result = try_each(client, get_blob, &request.begun, &request, error);
    if (result < 0 && request.begun) /* The download broke off; prefer the next endpoint. */
        atomic_store(&client->preferred, (first + 1) % client->endpoints_count);
    return result;
}

/* ---- The worker */

void client_put_endpoint(struct buf *request, const struct http_url *url, bool listed,
                         const struct credentials *credentials, const struct http_tls_options *tls)
{
    const char *const strings[] = {
        credentials->user, credentials->password, credentials->identity_token,
        tls->ca_file,      tls->cert_file,        tls->key_file};
    buf_append(request, url, sizeof(*url));
    buf_append(request, &listed, sizeof(listed));
    buf_append(request, &tls->skip_verify, sizeof(tls->skip_verify));
    for (size_t i = 0; i < ARRAY_LENGTH(strings); i++)
        worker_put_string(request, strings[i]);
}

static char *take_copy(struct bytes *request)
{
    const char *string = worker_take_string(request);
    return string != NULL ? mem_strdup(string) : NULL;
}

static int take_endpoint(struct bytes *request, const char *repository,
                         struct endpoint *ret_endpoint, struct error *error)
{
    struct http_url url;
    struct credentials credentials;
    struct http_tls_options tls = {.ca_pem = NULL};
    bool listed = false;
    worker_take(request, &url, sizeof(url));
    worker_take(request, &listed, sizeof(listed));
    worker_take(request, &tls.skip_verify, sizeof(tls.skip_verify));
    credentials.user = take_copy(request);
    credentials.password = take_copy(request);
    credentials.identity_token = take_copy(request);
    tls.ca_file = worker_take_string(request);
    tls.cert_file = worker_take_string(request);
    tls.key_file = worker_take_string(request);
    int result = endpoint_init(ret_endpoint, &url, repository, &tls, &credentials, NULL, error);
    ret_endpoint->listed = listed;
    return result;
}

/* The client lasts until the process is killed. */
static int prepare_client(struct worker_task *task, struct error *error)
{
    struct client *client = task->state = MEM_NEW(struct client);
    struct bytes request = task->request;
    const char *repository = worker_take_string(&request);
    while (request.size_bytes > 0)
        if (take_endpoint(&request, repository, &client->endpoints[client->endpoints_count++],
                          error) < 0)
            return -1;
    return 0;
}

static int serve_query(void *state, struct worker_channel *channel, struct error *error)
{
    struct client_query query;
    struct bytes body;
    int type = worker_receive(channel, sizeof(query), &body, error);
    if (type < 0)
        return -1;
    worker_take(&body, &query, sizeof(query));
    return type == CLIENT_MANIFEST ? serve_manifest(state, &query, channel, error)
                                   : serve_blob(state, &query, channel, error);
}

static int run_client(struct worker_task *task, struct error *error)
{
    worker_finish(&task->channel, 0, error);
    return worker_serve(task, serve_query, error);
}

const struct worker_kind registry_client = {"registry", WORKER_ACCESS_NETWORK, prepare_client,
                                            run_client};
WORKER_REGISTER(registry_client)
