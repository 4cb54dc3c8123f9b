/* The image source of a registry. It chooses the endpoints and their credentials, and leaves the
 * requests to a worker that knows no others (docs/adr/0219). */
#include "registry/registry.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "image/digest.h"
#include "image/shared_digest.h"
#include "os/file.h"
#include "src/node/registry/client.h"
#include "src/node/registry/credential_helpers.h"

struct registry {
    struct worker_process worker;
    struct image_source source;
    struct image_store *store;
    struct image_known unchanged; /* The stored image that the registry has just confirmed. */
    struct error helper_error;    /* It matters only if the registry denies access. */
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
    if (result < 0 && error->code == ERROR_DENIED && registry->helper_error.code != ERROR_NONE)
        return error_prefix(error, "%s", registry->helper_error.message);
    return result;
}

static int keep_manifest(void *context, const void *data, size_t size_bytes, struct error *error)
{
    buf_clear(context);
    buf_append(context, data, size_bytes);
    return 0;
}

static bool has_digest(const struct buf *text, const char *digest)
{
    char found[IMAGE_DIGEST_BYTES_MAX];
    digest_of(buf_text(text), text->size_bytes, found);
    return string_equal(found, digest);
}

static bool read_cached(struct image_store *store, const char *digest, struct buf *text)
{
    char block[4096];
    fd_auto_t fd = -1;
    (void)image_store_blob(store, digest, &fd);
    buf_clear(text);
    for (ssize_t size; !text->overflowed && (size = read(fd, block, sizeof(block))) > 0;)
        buf_append(text, block, (size_t)size);
    return has_digest(text, digest);
}

/* Only an image that was pulled under the same tag counts as cached, because a registry proves
 * nothing by knowing a digest (docs/adr/0218). */
static int manifest(void *context, const struct image_reference *reference, struct buf *text,
                    struct error *error)
{
    struct registry *registry = context;
    struct client_query query = {.offset_bytes = 0};
    struct image_known known;
    const bool is_tag = reference->digest[0] == '\0';
    if (!is_tag && string_equal(reference->digest, registry->unchanged.manifest_digest) &&
        read_cached(registry->store, reference->digest, text))
        return 0;
    const bool is_cached = is_tag && registry->store != NULL &&
                           image_store_has(registry->store, reference, &known) && known.is_pulled &&
                           read_cached(registry->store, image_shared_digest(&known), text);
    if (is_cached)
        ARRAY_COPY(query.cached, image_shared_digest(&known));
    else
        buf_clear(text);
    TEXT_FORMAT(query.path, "manifests/%s", is_tag ? reference->tag : reference->digest);
    if (run_query(registry, CLIENT_MANIFEST, &query, &(struct image_sink){text, keep_manifest},
                  error) < 0)
        return -1;
    if (is_cached && has_digest(text, query.cached))
        registry->unchanged = known;
    return 0;
}

static int blob(void *context, const struct image_reference *reference, const char *digest,
                uint64_t size_bytes, uint64_t offset_bytes, const struct image_sink *sink,
                struct error *error)
{
    struct client_query query = {.offset_bytes = offset_bytes};
    /* Unused: the worker already has the repository. */
    TEXT_FORMAT(query.path, "blobs/%s", digest);
    return run_query(context, CLIENT_BLOB, &query, sink, error);
}

/* ---- Lifecycle */

/* Adds one endpoint per matching credential, or an anonymous one. */
static void put_address(const struct config *config, const struct http_url *url, bool listed,
                        const char *repository, struct buf *request, size_t *endpoints_count,
                        struct error *helper_error)
{
    struct credentials_list list;
    char authority[HTTP_AUTHORITY_BYTES_MAX];
    const struct http_tls_options tls = config_tls(config, http_url_authority(url, authority));
    config_credentials(config, authority, repository, &list);
    (void)helper_add_login(config, authority, listed, &list, helper_error);
    if (list.count == 0)
        list.items[list.count++] = (struct credentials){.user = NULL};
    for (size_t i = 0; i < list.count; i++) {
        if ((*endpoints_count)++ < ENDPOINTS_MAX)
            client_put_endpoint(request, url, listed, &list.items[i], &tls);
        credentials_fini(&list.items[i]);
    }
}

static int write_request(const struct registry_options *options, const char *host,
                         const char *repository, struct buf *request, struct error *helper_error,
                         struct error *error)
{
    MEM_AUTO struct http_url *urls = MEM_NEW_ARRAY(struct http_url, CONFIG_ENDPOINTS_MAX);
    struct config *config = NULL;
    size_t count = 0, listed_count = 0, endpoints_count = 0;
    if (config_new(options, &config, error) < 0)
        return -1;
    worker_put_string(request, repository);
    int result = config_endpoints(config, host, urls, &count, &listed_count, error);
    for (size_t i = 0; result == 0 && i < count; i++)
        put_address(config, &urls[i], i < listed_count, repository, request, &endpoints_count,
                    helper_error);
    config_free(config);
    return result;
}

int registry_new(const struct registry_options *options, const char *reference,
                 struct registry **ret_registry, struct error *error)
{
    struct image_reference parsed;
    buf_auto_t request = BUF_INIT;
    struct bytes ready;
    struct error helper_error = ERROR_INIT;
    if (image_reference_parse(reference, &parsed, error) < 0)
        return -1;
    char *slash = strchr(parsed.name, '/');
    if (slash == NULL)
        return error_set(error, ERROR_INVALID,
                         "cannot pull an image by digest alone; specify its name too");
    *slash = '\0';
    if (write_request(options, parsed.name, slash + 1, &request, &helper_error, error) < 0)
        return -1;
    const struct worker_options worker = {.kind = &registry_client,
                                          .request = bytes_of_buf(&request),
                                          .cancelled = options->cancelled};
    struct registry *registry = MEM_NEW(struct registry);
    registry->store = options->store;
    registry->helper_error = helper_error;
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
