/* Reads one file from an offset, and resumes it after interruptions. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/minmax.h"
#include "base/percent.h"
#include "base/text.h"
#include "src/node/source/source_internal.h"

#define MD5_CHARS 32
/* An attempt that gets this far does not count toward the limit of retries. */
#define PROGRESS_BYTES_MIN (64 << 10)

void source_file_url(const struct source *source, const struct source_file *file, struct buf *url)
{
    buf_append_text(url, buf_text(&source->base));
    if (!source->is_single)
        percent_escape_except(url, bytes_of_string(file->path), "/");
}

void source_parse_etag(const char *text, char ret_etag[static SOURCE_ETAG_BYTES])
{
    const char *start = text + (text[0] == '"');
    const size_t length = strcspn(start, "\"");
    const bool is_usable = !string_has_prefix(text, "W/") && length < SOURCE_ETAG_BYTES;
    snprintf(ret_etag, SOURCE_ETAG_BYTES, "%.*s", is_usable ? (int)length : 0, start);
}

/* rclone's S3 server sends a range with status 200. */
static bool is_whole(const struct http_exchange *exchange)
{
    return http_status(exchange) == 200 && http_header(exchange, "content-range", 0) == NULL;
}

/* Returns the size of the whole file, or -1. */
static int64_t size_of_file(const struct http_exchange *exchange)
{
    const char *slash = strchr(source_header(exchange, "content-range"), '/');
    const char *text = is_whole(exchange)             ? source_header(exchange, "content-length")
                       : slash != NULL                ? slash + 1
                       : http_status(exchange) == 416 ? "0"
                                                      : "";
    return text[0] >= '0' && text[0] <= '9' ? strtoll(text, NULL, 10) : -1;
}

/* A presigned URL does not allow HEAD. */
int source_probe_file(struct source *source, struct source_file *file, struct error *error)
{
    buf_auto_t url = BUF_INIT, byte = BUF_INIT;
    struct source_attempts attempts = {0};
    struct http_exchange *exchange = NULL;
    source_file_url(source, file, &url);
    while (source_get(source->lanes, buf_text(&url), "0-0", &exchange, error) < 0)
        if (!source_retries(source->lanes, error, &attempts))
            return -1;
    (void)http_read_all(exchange, 1, &byte, error);
    source_parse_etag(source_header(exchange, "etag"), file->etag);
    file->size_bytes = size_of_file(exchange);
    return file->size_bytes >= 0
               ? 0
               : error_set(error, ERROR_UNSUPPORTED, "the server must send a Content-Length");
}

static int fail_with_size(const struct source_file *file, struct error *error)
{
    return error_set(error, ERROR_CORRUPT, "the size is not the expected %" PRId64 " bytes",
                     file->size_bytes);
}

/* Without a checksum, only a strong ETag shows that all parts are of the listed file. */
static int check_response(const struct source_file *file, const struct http_exchange *exchange,
                          uint64_t at_bytes, struct error *error)
{
    char etag[SOURCE_ETAG_BYTES], expected[48];
    source_parse_etag(source_header(exchange, "etag"), etag);
    TEXT_FORMAT(expected, "bytes %" PRIu64 "-", at_bytes);
    if (file->checksum[0] == '\0' &&
        (file->etag[0] != '\0' ? !string_equal(etag, file->etag) : at_bytes > 0))
        return error_set(error, ERROR_CORRUPT, "the file may have changed during the download");
    if (size_of_file(exchange) >= 0 && size_of_file(exchange) != file->size_bytes)
        return fail_with_size(file, error);
    return is_whole(exchange) ||
                   string_has_prefix(source_header(exchange, "content-range"), expected)
               ? 0
               : error_set(error, ERROR_CORRUPT, "the server sent another range");
}

/* Asks for a range even at offset 0, because the Hub's CDN serves its largest files only in ranges.
 * Skips what the client has, because a server may ignore the range, and none can be empty. Returns
 * 1 if the server has sent a shorter range. */
static int send_rest(struct source_lane *lane, const struct source_file *file, uint64_t *sent_bytes,
                     struct http_exchange **ret_exchange, struct error *error)
{
    buf_auto_t url = BUF_INIT, text = BUF_INIT;
    struct bytes piece;
    uint64_t at_bytes = min_u64(*sent_bytes, (uint64_t)file->size_bytes - 1);
    source_file_url(lane->source, file, &url);
    buf_printf(&text, "%" PRIu64 "-", at_bytes);
    const char *range = file->size_bytes > 0 ? buf_text(&text) : NULL;
    const uint64_t before_bytes = *sent_bytes;
    if (source_get(lane, buf_text(&url), range, ret_exchange, error) < 0 ||
        check_response(file, *ret_exchange, at_bytes, error) < 0)
        return -1;
    if (is_whole(*ret_exchange))
        at_bytes = 0;
    while (http_read(*ret_exchange, &piece, error) == 0) {
        if (piece.size_bytes == 0 && at_bytes == (uint64_t)file->size_bytes)
            return 0;
        if (piece.size_bytes == 0)
            return !is_whole(*ret_exchange) && *sent_bytes > before_bytes &&
                           at_bytes < (uint64_t)file->size_bytes
                       ? 1
                       : fail_with_size(file, error);
        const size_t skipped_bytes = min_u64(*sent_bytes - at_bytes, piece.size_bytes);
        const struct bytes rest = {piece.data + skipped_bytes, piece.size_bytes - skipped_bytes};
        if (channel_send(lane->fd, CHANNEL_DATA, rest, error) < 0)
            return -1;
        at_bytes += piece.size_bytes;
        *sent_bytes += rest.size_bytes;
    }
    return -1;
}

/* S3's ETag is the MD5 of an object, unless it was uploaded in parts, in which case it is longer,
 * or is encrypted with a KMS key. */
static bool is_md5(const char *etag, const struct http_exchange *exchange)
{
    return strlen(etag) == MD5_CHARS && strspn(etag, "0123456789abcdef") == MD5_CHARS &&
           !string_has_prefix(source_header(exchange, "x-amz-server-side-encryption"), "aws:");
}

int source_send_file(struct source_lane *lane, const struct source_file *file,
                     uint64_t offset_bytes, struct error *error)
{
    struct source_attempts attempts = {0};
    struct http_exchange *exchange = NULL;
    buf_auto_t checksum = BUF_INIT;
    for (int result = 1; result != 0;) {
        const uint64_t before_bytes = offset_bytes;
        result = send_rest(lane, file, &offset_bytes, &exchange, error);
        if (offset_bytes - before_bytes >= PROGRESS_BYTES_MIN)
            attempts = (struct source_attempts){0};
        if (result < 0 && !source_retries(lane, error, &attempts))
            return -1;
    }
    if (lane->source->region[0] != '\0' && is_md5(file->etag, exchange))
        buf_printf(&checksum, "md5:%s", file->etag);
    return channel_send(lane->fd, CHANNEL_END, bytes_of_buf(&checksum), error);
}
