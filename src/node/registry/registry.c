/* The image source of a registry. It chooses the endpoints and their credentials, and leaves the
 * requests to a worker that knows no others (docs/adr/0219). */
#include "registry/registry.h"

#include <stdio.h>
#include <string.h>

#include "base/bytes.h"
#include "base/memory_auto.h"
#include "client.h"

struct registry {
    struct worker_process worker;
    struct image_source source;
};

/* ---- The source */

static int run_query(const struct registry *registry, int type, const struct client_query *query,
                     const struct image_sink *sink, struct error *error)
{
    struct worker_channel channel;
    struct bytes piece;
    if (worker_connect(&registry->worker, &channel, error) < 0)
        return -1;
    int result = worker_send(&channel, type, query, sizeof(*query), error);
    while (result == 0 && (result = worker_receive(&channel, IMAGE_MANIFEST_BYTES_MAX, &piece,
                                                   error)) > WORKER_DONE)
        result = result == CLIENT_DATA
                     ? sink->write(sink->context, piece.data, piece.size_bytes, error)
                     : worker_reject(error);
    worker_channel_close(&channel);
    return result;
}

static int keep_manifest(void *context, const void *data, size_t size_bytes, struct error *error)
{
    (void)error;
    buf_clear(context);
    buf_append(context, data, size_bytes);
    return 0;
}

static int manifest(void *context, const struct image_reference *reference, struct buf *text,
                    struct error *error)
{
    struct client_query query = {.offset_bytes = 0};
    (void)snprintf(query.path, sizeof(query.path), "manifests/%s",
                   reference->digest[0] != '\0' ? reference->digest : reference->tag);
    return run_query(context, CLIENT_MANIFEST, &query, &(struct image_sink){text, keep_manifest},
                     error);
}

static int blob(void *context, const struct image_reference *reference, const char *digest,
                uint64_t size_bytes, uint64_t offset_bytes, const struct image_sink *sink,
                struct error *error)
{
    struct client_query query = {.offset_bytes = offset_bytes};
    (void)size_bytes;
    (void)reference; /* Unused: the worker already has the repository. */
    (void)snprintf(query.path, sizeof(query.path), "blobs/%s", digest);
    return run_query(context, CLIENT_BLOB, &query, sink, error);
}

/* ---- Lifecycle */

/* Adds one endpoint per matching credential, or an anonymous one. */
static void put_address(const struct config *config, const struct http_url *url, bool listed,
                        const char *repository, struct buf *request, size_t *endpoints_count)
{
    struct credentials_list list;
    char authority[HTTP_AUTHORITY_BYTES_MAX];
    const struct http_tls_options tls = config_tls(config, http_url_authority(url, authority));
    config_credentials(config, authority, repository, &list);
    if (list.count == 0)
        list.items[list.count++] = (struct credentials){.user = NULL};
    for (size_t i = 0; i < list.count; i++) {
        if ((*endpoints_count)++ < ENDPOINTS_MAX)
            client_put_endpoint(request, url, listed, &list.items[i], &tls);
        credentials_fini(&list.items[i]);
    }
}

static int write_request(const struct registry_options *options, const char *host,
                         const char *repository, struct buf *request, struct error *error)
{
    MEM_AUTO struct http_url *urls = MEM_NEW_ARRAY(struct http_url, CONFIG_ENDPOINTS_MAX);
    struct config *config = NULL;
    size_t count = 0, listed_count = 0, endpoints_count = 0;
    if (config_new(options, &config, error) < 0)
        return -1;
    worker_put_string(request, repository);
    int result = config_endpoints(config, host, urls, &count, &listed_count, error);
    for (size_t i = 0; result == 0 && i < count; i++)
        put_address(config, &urls[i], i < listed_count, repository, request, &endpoints_count);
    config_free(config);
    return result;
}

int registry_new(const struct registry_options *options, const char *reference,
                 struct registry **ret_registry, struct error *error)
{
    struct image_reference parsed;
    buf_auto_t request = BUF_INIT;
    struct bytes ready;
    if (image_reference_parse(reference, &parsed, error) < 0)
        return -1;
    char *slash = strchr(parsed.name, '/');
    if (slash == NULL)
        return error_set(error, ERROR_INVALID,
                         "cannot pull an image by digest alone; specify its name too");
    *slash = '\0';
    if (write_request(options, parsed.name, slash + 1, &request, error) < 0)
        return -1;
    const struct worker_options worker = {.kind = &registry_client,
                                          .request = bytes_of_buf(&request),
                                          .cancelled = options->cancelled};
    struct registry *registry = MEM_NEW(struct registry);
    registry->source =
        (struct image_source){.context = registry, .manifest = manifest, .blob = blob};
    if (worker_start(&worker, &registry->worker, error) < 0 ||
        worker_receive(&registry->worker.channel, 0, &ready, error) < 0) {
        registry_free(registry);
        return -1;
    }
    *ret_registry = registry;
    return 0;
}

void registry_free(struct registry *registry)
{
    if (registry == NULL)
        return;
    worker_stop(&registry->worker);
    mem_free(registry);
}

const struct image_source *registry_source(struct registry *registry)
{
    return &registry->source;
}
