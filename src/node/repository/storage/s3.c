/* Storage in an S3 bucket. Uses GetObject, PutObject, DeleteObject and ListObjectsV2, and relies on
 * strong read-after-write consistency. */
#include <inttypes.h>
#include <poll.h>
#include <sodium.h>
#include <stdio.h>

#include "base/arena.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "http/client.h"
#include "repository/s3.h"
#include "src/node/repository/format/cipher.h"
#include "src/node/repository/storage/backend.h"
#include "src/node/repository/storage/s3_worker.h"

/* With exponential backoff, the attempts span 4 to 8 s. That bridges a restart of the server. */
#define ATTEMPTS_MAX       5
#define BACKOFF_MS_MIN     250
#define CLEANUP_TIMEOUT_MS 2000 /* For a removal after cancellation. */

#define PREFIX_BYTES_MAX     255 /* Keeps every key within S3's limit of 1,024 bytes. */
#define BUCKET_BYTES_MAX     255
#define CREDENTIAL_BYTES_MAX 8192
#define PAGE_BYTES_MAX       ((size_t)4 << 20) /* A page has at most 1,000 entries. */
#define PAGES_MAX            10000

struct s3 {
    struct storage storage;
    struct http_url url;               /* The target is the bucket's path: "/bucket". */
    char prefix[PREFIX_BYTES_MAX + 2]; /* Empty, or ends with "/". */
    struct s3_credentials credentials;
    struct arena arena; /* Holds the credentials and the CA certificates. */
    struct s3_worker worker;
    uint32_t idle_timeout_ms;
    bool is_down; /* The last request ran out of attempts, so the next one gets only one. */
};

struct request {
    const char *method;
    const char *path;           /* The file, or the directory that is listed. */
    const char *query, *prefix; /* For a listing; otherwise NULL. */
    struct storage_range range;
    struct bytes body;
    struct buf *response; /* May be NULL. */
    bool is_cleanup;
};

/* ---- Requests */

static int attempt(struct s3 *s3, const struct request *request, const struct http_url *url,
                   struct error *error)
{
    char authority[HTTP_AUTHORITY_BYTES_MAX];
    buf_auto_t headers = BUF_INIT;
    const struct storage_range *range = &request->range;
    const struct s3_signed_request signing = {request->method, http_url_authority(url, authority),
                                              url->target, request->body, time(NULL)};
    s3_sign(&s3->credentials, &signing, &headers);
    if (range->size_bytes > 0)
        buf_printf(&headers, "Range: bytes=%" PRIu64 "-%" PRIu64 "\r\n", range->offset_bytes,
                   range->offset_bytes + range->size_bytes - 1);
    const struct s3_exchange exchange = {
        .method = request->method,
        .headers = buf_text(&headers),
        .url = url,
        .body = request->body,
        .idle_timeout_ms = request->is_cleanup ? CLEANUP_TIMEOUT_MS : s3->idle_timeout_ms,
        .cancelled = request->is_cleanup ? NULL : s3->storage.cancelled,
        .prefix = request->prefix,
        .response = request->response};
    if (s3_worker_exchange(&s3->worker, &exchange, error) < 0)
        return -1;
    if (range->size_bytes > 0 && request->response->size_bytes != range->size_bytes)
        return error_set(error, ERROR_CORRUPT, "the response has the wrong size");
    return 0;
}

static void back_off(const struct s3 *s3, unsigned int attempts_count)
{
    struct error ignored;
    uint32_t base_ms = (uint32_t)BACKOFF_MS_MIN << (attempts_count - 1);
    uint32_t wait_ms = base_ms + randombytes_uniform(base_ms);
    for (uint32_t waited_ms = 0;
         waited_ms < wait_ms && storage_check_cancelled(&s3->storage, &ignored) == 0;
         waited_ms += HTTP_CANCEL_MS / 2)
        (void)poll(NULL, 0, HTTP_CANCEL_MS / 2);
}

static int perform(struct s3 *s3, const struct request *request, struct error *error)
{
    struct http_url url = s3->url;
    const char *bucket = s3->url.target;
    if (request->query != NULL)
        TEXT_FORMAT(url.target, "%s?%s", bucket[0] != '\0' ? bucket : "/", request->query);
    else
        TEXT_FORMAT(url.target, "%s/%s%s", bucket, s3->prefix, request->path);
    unsigned int attempts_max = s3->is_down || request->is_cleanup ? 1 : ATTEMPTS_MAX;
    for (unsigned int count = 1;; count++) {
        if (!request->is_cleanup && storage_check_cancelled(&s3->storage, error) < 0)
            return -1;
        int result = attempt(s3, request, &url, error);
        s3->is_down =
            result < 0 && (error->code == ERROR_UNAVAILABLE || error->code == ERROR_TIMEOUT);
        if (result == 0)
            return 0;
        if (storage_check_cancelled(&s3->storage, error) < 0)
            return -1;
        if (!s3->is_down || count == attempts_max)
            return error_prefix(error, "S3 %s /%s%s",
                                request->query != NULL ? "listing of" : request->method, s3->prefix,
                                request->path);
        back_off(s3, count);
    }
}

/* ---- Operations */

static int s3_read(struct storage *storage, const char *path, struct storage_range range,
                   struct buf *out, struct error *error)
{
    const struct request request = {.method = "GET", .path = path, .range = range, .response = out};
    return perform((struct s3 *)storage, &request, error);
}

static int s3_write(struct storage *storage, const char *path, struct bytes contents,
                    bool may_use_reserve, struct error *error)
{
    const struct request request = {.method = "PUT", .path = path, .body = contents};
    return perform((struct s3 *)storage, &request, error);
}

static int s3_remove(struct storage *storage, const char *path, struct error *error)
{
    const struct request request = {.method = "DELETE",
                                    .path = path,
                                    .is_cleanup = storage_check_cancelled(storage, error) < 0};
    return perform((struct s3 *)storage, &request, error) == 0 || error->code == ERROR_NOT_FOUND
               ? 0
               : -1;
}

static int list_page(struct s3 *s3, const struct storage_listing *listing, const char *prefix,
                     struct buf *token, struct error *error)
{
    struct buf query = BUF_INIT, page;
    buf_init(&page, PAGE_BYTES_MAX);
    s3_append_list_query(&query, prefix, listing->is_nested, token);
    const struct request request = {.method = "GET",
                                    .path = listing->path,
                                    .query = buf_text(&query),
                                    .prefix = prefix,
                                    .response = &page};
    int result = perform(s3, &request, error);
    if (result == 0)
        result = s3_worker_visit(&page, listing, token, error);
    else if (error->code == ERROR_NOT_FOUND && token->size_bytes == 0)
        result = 0; /* Servers that store objects as files report a missing directory. */
    else if (error->code == ERROR_NOT_FOUND)
        error->code = ERROR_UNAVAILABLE;
    buf_fini(&query);
    buf_fini(&page);
    return result;
}

static int s3_list(struct storage *storage, const struct storage_listing *listing,
                   struct error *error)
{
    struct s3 *s3 = (struct s3 *)storage;
    char prefix[sizeof(s3->prefix) + STORAGE_FILE_PATH_BYTES];
    buf_auto_t token = {.limit_bytes = S3_TOKEN_BYTES_MAX};
    int result = 0;
    TEXT_FORMAT(prefix, "%s%s%s", s3->prefix, listing->path, listing->path[0] != '\0' ? "/" : "");
    for (size_t page = 0; result == 0 && (page == 0 || token.size_bytes > 0); page++)
        result = page < PAGES_MAX
                     ? list_page(s3, listing, prefix, &token, error)
                     : error_set(error, ERROR_CORRUPT, "the listing of /%s does not end", prefix);
    return result;
}

static void s3_close(struct storage *storage)
{
    struct s3 *s3 = (struct s3 *)storage;
    worker_stop(&s3->worker.process);
    arena_fini(&s3->arena);
    mem_free(s3);
}

static const struct storage_backend backend = {s3_read, s3_write, s3_remove, s3_list, s3_close};

/* ---- Options */

/* Copies a value that becomes part of a header. A `fallback` of NULL makes it required. */
static int copy_credential(struct s3 *s3, const char *name, const char *value, const char *fallback,
                           const char **ret_copy, struct error *error)
{
    value = value != NULL && value[0] != '\0' ? value : fallback;
    if (value == NULL)
        return error_set(error, ERROR_INVALID, "the S3 %s is missing", name);
    for (const char *c = value; *c != '\0'; c++)
        if (*c <= ' ' || *c > '~' || c - value == CREDENTIAL_BYTES_MAX)
            return error_set(error, ERROR_INVALID,
                             "the S3 %s is too long, or contains a space, a line break or another "
                             "invalid character",
                             name);
    *ret_copy = (const char *)arena_copy(&s3->arena, value, strlen(value)).data;
    return 0;
}

static int copy_credentials(struct s3 *s3, const struct storage_s3_options *options,
                            struct error *error)
{
    struct s3_credentials *copy = &s3->credentials;
    if (copy_credential(s3, "region", options->region, "us-east-1", &copy->region, error) < 0 ||
        copy_credential(s3, "access key ID", options->access_key_id, NULL, &copy->access_key_id,
                        error) < 0 ||
        copy_credential(s3, "secret access key", options->secret_access_key, NULL,
                        &copy->secret_access_key, error) < 0)
        return -1;
    return copy_credential(s3, "session token", options->session_token, "", &copy->session_token,
                           error);
}

static int set_location(struct s3 *s3, const struct storage_s3_options *options,
                        struct error *error)
{
    const char *bucket = options->bucket != NULL ? options->bucket : "";
    const char *prefix = options->prefix != NULL ? options->prefix : "";
    if (http_url_parse(options->endpoint != NULL ? options->endpoint : "", &s3->url, error) < 0)
        return error_prefix(error, "invalid S3 endpoint");
    if (!string_equal(s3->url.target, "/"))
        return error_set(error, ERROR_INVALID, "the S3 endpoint must not have a path");
    if (bucket[0] == '\0' || strchr(bucket, '/') != NULL || storage_check_path(bucket, error) < 0 ||
        strlen(bucket) > BUCKET_BYTES_MAX)
        return error_set(error, ERROR_INVALID, "\"%.100s\" is not a valid bucket name", bucket);
    if (storage_check_path(prefix, error) < 0)
        return error_prefix(error, "invalid S3 prefix");
    if (strlen(prefix) > PREFIX_BYTES_MAX)
        return error_set(error, ERROR_INVALID, "the S3 prefix is longer than %d bytes",
                         PREFIX_BYTES_MAX);
    TEXT_FORMAT(s3->prefix, "%s%s", prefix, prefix[0] != '\0' ? "/" : "");
    TEXT_FORMAT(s3->url.target, "/%s", bucket);
    return 0;
}

static int open_worker(struct s3 *s3, const struct storage_s3_options *options, struct error *error)
{
    const char *pem = options->ca_pem;
    s3->worker = (struct s3_worker){
        .uses_tls = s3->url.tls,
        .ca_pem = pem != NULL ? (const char *)arena_copy(&s3->arena, pem, strlen(pem)).data : NULL,
        .scopes = options->scopes};
    return s3_worker_start(&s3->worker, error);
}

int storage_open_s3(const struct storage_s3_options *options, struct storage **ret_storage,
                    struct error *error)
{
    struct s3 *s3 = MEM_NEW(struct s3);
    cipher_init();
    arena_init(&s3->arena, 0);
    s3->storage.backend = &backend;
    s3->idle_timeout_ms = options->idle_timeout_ms;
    if (set_location(s3, options, error) < 0 || copy_credentials(s3, options, error) < 0 ||
        open_worker(s3, options, error) < 0) {
        s3_close(&s3->storage);
        return -1;
    }
    *ret_storage = &s3->storage;
    return 0;
}
