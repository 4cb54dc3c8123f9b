/* Pushes an image (OCI distribution spec 1.1, "Pushing blobs" and "Pushing Manifests"). */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>

#include "base/text.h"
#include "image/digest.h"
#include "model/encoding/json_field.h"
#include "os/file.h"
#include "os/platform.h"
#include "src/node/registry/endpoint.h"

#define MANIFEST_TYPE_DEFAULT "application/vnd.oci.image.manifest.v1+json"
#define MEDIA_TYPE_CHARACTERS "abcdefghijklmnopqrstuvwxyz0123456789./+-"

/* ---- Blobs */

static bool has_blob(struct endpoint *endpoint, const char *digest)
{
    char path[IMAGE_DIGEST_BYTES_MAX + 16];
    struct error ignored = ERROR_INIT; /* A real problem also makes the upload fail. */
    struct http_exchange *exchange = NULL;
    TEXT_FORMAT(path, "blobs/%s", digest);
    int result = endpoint_get(endpoint, path, "Range: bytes=0-0\r\n", &exchange, &ignored);
    http_end(exchange);
    return result == 0;
}

/* Starts an upload, and returns the URL that takes the whole blob. */
static int begin_upload(struct endpoint *endpoint, const char *digest, struct http_url *ret_url,
                        struct error *error)
{
    struct http_url url;
    struct http_exchange *exchange = NULL;
    buf_auto_t location = BUF_INIT;
    const struct endpoint_request request = {
        .method = "POST", .url = &url, .headers = "Content-Length: 0\r\n"};
    if (endpoint_url(endpoint, "blobs/uploads/", &url, error) < 0 ||
        endpoint_send(endpoint, &request, &exchange, error) < 0)
        return -1;
    const char *given = http_header(exchange, "Location", 0);
    if (given != NULL)
        buf_printf(&location, "%s%cdigest=%s", given, strchr(given, '?') != NULL ? '&' : '?',
                   digest);
    int result = given != NULL
                     ? http_url_resolve(&url, buf_text(&location), ret_url, error)
                     : error_set(error, ERROR_CORRUPT, "%s gave no address for the upload",
                                 endpoint->authority);
    if (result == 0 && url.tls && !ret_url->tls)
        result = error_set(error, ERROR_DENIED, "cannot upload to %s without TLS", ret_url->host);
    http_end(exchange);
    return result;
}

static int put(struct endpoint *endpoint, const struct http_url *url, const char *type,
               struct bytes body, struct error *error)
{
    char headers[256];
    struct http_exchange *exchange = NULL;
    const struct endpoint_request request = {
        .method = "PUT", .url = url, .headers = headers, .body = body};
    TEXT_FORMAT(headers, "Content-Type: %.200s\r\n", type);
    int result = endpoint_send(endpoint, &request, &exchange, error);
    http_end(exchange);
    return result;
}

static int upload_file(struct endpoint *endpoint, const char *digest, int fd, struct error *error)
{
    struct http_url url;
    struct stat status;
    if (fstat(fd, &status) < 0)
        return error_set_errno(error, errno, "cannot read the temporary file");
    size_t size_bytes = (size_t)status.st_size;
    void *data = mmap(NULL, size_bytes, PROT_READ, MAP_PRIVATE, fd, 0);
    if (data == MAP_FAILED)
        return error_set_errno(error, errno, "cannot map the temporary file");
    int result = begin_upload(endpoint, digest, &url, error);
    if (result == 0)
        result = put(endpoint, &url, "application/octet-stream", (struct bytes){data, size_bytes},
                     error);
    munmap(data, size_bytes);
    return result;
}

/* The blob passes through a file, because a request must be repeated if the token expires. */
static int push_blob(struct endpoint *endpoint, const struct registry_push *push,
                     const json_t *descriptor, struct error *error)
{
    const char *digest = field_text(descriptor, "digest");
    int64_t size_bytes = field_number(descriptor, "size", 0);
    if (!image_digest_is_valid(digest) || size_bytes <= 0)
        return error_set(error, ERROR_CORRUPT, "the image's manifest is invalid");
    if (has_blob(endpoint, digest))
        return 0;
    fd_auto_t fd = file_open_temporary(push->temporary_dir);
    if (fd < 0)
        return error_set_errno(error, errno, "cannot create a file in %s", push->temporary_dir);
    int result = push->write_blob(push->context, digest, (uint64_t)size_bytes, fd, error);
    if (result == 0)
        result = upload_file(endpoint, digest, fd, error);
    return result;
}

/* ---- The image */

/* The manifest goes last, so the tag never names an incomplete image. */
static int push_image(struct endpoint *endpoint, const struct registry_push *push, const char *tag,
                      struct error *error)
{
    char path[IMAGE_TAG_BYTES_MAX + 16];
    struct http_url url;
    json_auto_t *manifest =
        json_loadb((const char *)push->manifest.data, push->manifest.size_bytes, 0, NULL);
    const json_t *layers = field_at(manifest, "layers");
    const char *type = field_text(manifest, "mediaType");
    if (type[0] == '\0' || type[strspn(type, MEDIA_TYPE_CHARACTERS)] != '\0')
        type = MANIFEST_TYPE_DEFAULT;
    int result = 0;
    for (size_t i = 0; result == 0 && i < json_array_size(layers); i++)
        result = push_blob(endpoint, push, json_array_get(layers, i), error);
    if (result == 0)
        result = push_blob(endpoint, push, field_at(manifest, "config"), error);
    TEXT_FORMAT(path, "manifests/%s", tag);
    if (result == 0)
        result = endpoint_url(endpoint, path, &url, error);
    if (result == 0)
        result = put(endpoint, &url, type, push->manifest, error);
    return result;
}

/* Uses the first credentials that match. The user chose the registry, so any address is allowed. */
static int open_endpoint(const struct config *config, json_t *login, const char *host,
                         const char *repository, struct endpoint *ret_endpoint, struct error *error)
{
    char authority[HTTP_AUTHORITY_BYTES_MAX];
    struct credentials_list list = {.count = 0};
    struct http_url url;
    if (config_push_endpoint(config, host, &url, error) < 0)
        return -1;
    (void)http_url_authority(&url, authority);
    if (login != NULL) {
        json_auto_t *hosts = json_pack("{s:O}", authority, login);
        credentials_add(&list, hosts, authority, repository);
    } else {
        config_credentials(config, authority, repository, &list);
    }
    const struct http_tls_options tls = config_tls(config, authority);
    int result = endpoint_init(ret_endpoint, &url, repository, &tls, &list.items[0], NULL, error);
    ret_endpoint->listed = ret_endpoint->pushes = true;
    for (size_t i = 1; i < list.count; i++)
        credentials_fini(&list.items[i]);
    return result;
}

int registry_push(const struct registry_options *options, const struct registry_push *push,
                  char ret_digest[static IMAGE_DIGEST_BYTES_MAX], struct error *error)
{
    struct image_reference parsed;
    struct config *config = NULL;
    struct endpoint endpoint;
    if (image_reference_parse(push->reference, &parsed, error) < 0)
        return -1;
    char *slash = strchr(parsed.name, '/');
    if (slash == NULL || parsed.digest[0] != '\0')
        return error_set(error, ERROR_INVALID,
                         "the destination must be NAME[:TAG], without a digest");
    *slash = '\0';
    if (config_new(options, &config, error) < 0)
        return -1;
    int result = open_endpoint(config, push->login, parsed.name, slash + 1, &endpoint, error);
    if (result == 0) {
        result = push_image(&endpoint, push, parsed.tag, error);
        endpoint_fini(&endpoint);
    }
    config_free(config);
    digest_of(push->manifest.data, push->manifest.size_bytes, ret_digest);
    return result;
}
