/* Downloads the URL of an ADD step. */
#include <errno.h>
#include <string.h>
#include <time.h>

#include "base/text.h"
#include "http/client.h"
#include "os/file.h"
#include "src/features/builds/agent/builder/files.h"

#define REDIRECTS_MAX      10
#define DOWNLOAD_BYTES_MAX ((uint64_t)64 << 30)

static bool is_redirect(int status)
{
    return (status >= 301 && status <= 303) || status == 307 || status == 308;
}

/* Sends the request and follows redirects, until a response has a body to keep. */
static int begin(const struct http_tls *tls, const char *text, struct http_exchange **exchange,
                 struct error *error)
{
    struct http_url url;
    const struct http_request request = {.url = &url, .tls = tls, .scopes = ADDRESS_SCOPES_TENANT};
    if (http_url_parse(text, &url, error) < 0)
        return -1;
    for (int i = 0; i <= REDIRECTS_MAX; i++) {
        const struct http_url base = url;
        http_end(*exchange);
        *exchange = NULL;
        if (http_begin(&request, exchange, error) < 0)
            return -1;
        int status = http_status(*exchange);
        const char *location = http_header(*exchange, "location", 0);
        if (status >= 200 && status < 300)
            return 0;
        if (!is_redirect(status) || location == NULL)
            return error_set(error, ERROR_NOT_FOUND, "the server responded with status %d", status);
        if (http_url_resolve(&base, location, &url, error) < 0)
            return -1;
    }
    return error_set(error, ERROR_LIMIT, "more than %d redirects", REDIRECTS_MAX);
}

static int store_body(struct build *build, struct http_exchange *exchange, int fd,
                      struct digest *digest, struct error *error)
{
    struct bytes piece;
    for (uint64_t size_bytes = 0; size_bytes <= DOWNLOAD_BYTES_MAX;
         size_bytes += piece.size_bytes) {
        if (build->runner != NULL && runner_is_interrupted(build->runner))
            return error_set(error, ERROR_DENIED, "interrupted");
        if (http_read(exchange, &piece, error) < 0)
            return -1;
        if (piece.size_bytes == 0)
            return 0;
        digest_add(digest, piece.data, piece.size_bytes);
        if (fd_write_all(fd, piece.data, piece.size_bytes) < 0)
            return error_set_errno(error, errno, "cannot store the file");
    }
    return error_set(error, ERROR_LIMIT, "the file is larger than %u GiB",
                     (unsigned int)(DOWNLOAD_BYTES_MAX >> 30));
}

/* Sets the modification time to that of Last-Modified, or else to the epoch. */
static void set_time(const struct http_exchange *exchange, int fd)
{
    struct tm parts = {.tm_year = 0};
    const char *text = http_header(exchange, "last-modified", 0);
    bool is_known = text != NULL && strptime(text, "%a, %d %b %Y %T GMT", &parts) != NULL;
    const struct timespec modified = {.tv_sec = is_known ? timegm(&parts) : 0};
    (void)futimens(fd, (const struct timespec[]){modified, modified});
}

int download(struct build *build, const char *url, const char *checksum, int fd,
             struct error *error)
{
    char actual[IMAGE_DIGEST_BYTES_MAX];
    struct http_tls *tls = NULL;
    struct http_exchange *exchange = NULL;
    struct digest *digest = digest_new();
    int result = http_tls_new(&(const struct http_tls_options){.ca_file = NULL}, &tls, error) < 0 ||
                         begin(tls, url, &exchange, error) < 0
                     ? -1
                     : store_body(build, exchange, fd, digest, error);
    digest_take(digest, actual);
    if (result == 0 && checksum != NULL && !string_equal(actual, checksum))
        result = error_set(error, ERROR_CORRUPT, "the checksum is %s, not %s", actual, checksum);
    if (result == 0)
        set_time(exchange, fd);
    digest_free(digest);
    http_end(exchange);
    http_tls_free(tls);
    return result < 0 ? error_prefix(error, "%.200s", url) : 0;
}
