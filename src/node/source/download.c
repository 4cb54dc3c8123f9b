/* Lists a source, and then copies one file after the other into the archive. */
#include "source/download.h"

#include <inttypes.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/ascii.h"
#include "base/assert.h"
#include "base/base64.h"
#include "base/bytes.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/percent.h"
#include "model/encoding/json_field.h"
#include "source_internal.h"
#include "tar/writer.h"

#define MD5_CHARS 32
/* An attempt that gets this far does not count toward the limit of retries. */
#define PROGRESS_BYTES_MIN (1 << 20)

/* ---- One file */

struct file_copy {
    const struct source *source;
    struct tar_writer *writer;
    const char *path, *algorithm;
    char checksum[65]; /* "" if there is none. */
    char etag[200];    /* Of the first response. */
    int64_t size_bytes, done_bytes;
    bool is_first, has_begun;
    EVP_MD_CTX *hash;
};

static const char *header_of(const struct http_exchange *exchange, const char *name)
{
    const char *value = http_header(exchange, name, 0);
    return value != NULL ? value : "";
}

/* S3's ETag is the MD5 of an object, unless it was uploaded in parts, in which case it is longer,
 * or is encrypted with a KMS key. */
static void use_etag(struct file_copy *copy, const struct http_exchange *exchange)
{
    if (copy->checksum[0] != '\0' || strlen(copy->etag) != MD5_CHARS + 2 ||
        strspn(copy->etag + 1, "0123456789abcdef") != MD5_CHARS ||
        string_has_prefix(header_of(exchange, "x-amz-server-side-encryption"), "aws:"))
        return;
    copy->algorithm = SOURCE_MD5;
    memcpy(copy->checksum, copy->etag + 1, MD5_CHARS);
}

/* Handles the first response: writes the file's header, and starts its hash. */
static int begin_file(struct file_copy *copy, const struct http_exchange *exchange,
                      struct error *error)
{
    const struct source *source = copy->source;
    const char *length = header_of(exchange, "content-length");
    buf_auto_t text = BUF_INIT;
    if (copy->size_bytes < 0 && length[0] != '\0')
        copy->size_bytes = strtoll(length, NULL, 10);
    if (copy->size_bytes < 0 || copy->size_bytes > (int64_t)SOURCE_BYTES_MAX)
        return error_set(error, ERROR_UNSUPPORTED,
                         "the server must send a Content-Length, of at most %u TiB",
                         (unsigned int)(SOURCE_BYTES_MAX >> 40));
    (void)snprintf(copy->etag, sizeof(copy->etag), "%s", header_of(exchange, "etag"));
    if (source->has_md5_etags)
        use_etag(copy, exchange);
    if (copy->is_first)
        source->options->on_size(source->is_single ? (uint64_t)copy->size_bytes
                                                   : source->size_bytes);
    ASSERT(EVP_DigestInit_ex(copy->hash, EVP_get_digestbyname(copy->algorithm), NULL) == 1);
    buf_printf(&text, "blob %" PRId64, copy->size_bytes);
    if (strcmp(copy->algorithm, SOURCE_GIT_BLOB) == 0)
        (void)EVP_DigestUpdate(copy->hash, buf_text(&text), text.size_bytes + 1);
    buf_clear(&text);
    buf_printf(&text, "%s/%s", source->options->directory, copy->path);
    const struct tar_member member = {.type = TAR_FILE,
                                      .path = buf_text(&text),
                                      .mode = 0644,
                                      .size_bytes = (uint64_t)copy->size_bytes};
    copy->has_begun = true;
    return tar_writer_begin(copy->writer, &member, error);
}

/* Without a checksum, only a strong ETag shows that both parts are of the same file. */
static int check_resumption(const struct file_copy *copy, const struct http_exchange *exchange,
                            struct error *error)
{
    char range[48];
    (void)snprintf(range, sizeof(range), "bytes %" PRId64 "-", copy->done_bytes);
    if (copy->done_bytes > 0 && !string_has_prefix(header_of(exchange, "content-range"), range))
        return error_set(error, ERROR_UNSUPPORTED,
                         "the download was interrupted, and the server cannot resume it");
    if (copy->checksum[0] == '\0' &&
        (copy->etag[0] != '"' || strcmp(copy->etag, header_of(exchange, "etag")) != 0))
        return error_set(error, ERROR_CORRUPT,
                         "the download was interrupted, and the file may have changed since");
    return 0;
}

static int copy_body(struct file_copy *copy, struct http_exchange *exchange, struct error *error)
{
    struct bytes piece;
    while (http_read(exchange, &piece, error) == 0) {
        if (piece.size_bytes == 0 && copy->done_bytes == copy->size_bytes)
            return 0;
        if (piece.size_bytes == 0 ||
            (int64_t)piece.size_bytes > copy->size_bytes - copy->done_bytes)
            return error_set(error, ERROR_CORRUPT, "the size is not the expected %" PRId64 " bytes",
                             copy->size_bytes);
        if (copy->checksum[0] != '\0')
            (void)EVP_DigestUpdate(copy->hash, piece.data, piece.size_bytes);
        if (tar_writer_write(copy->writer, piece.data, piece.size_bytes, error) < 0)
            return -1;
        copy->done_bytes += (int64_t)piece.size_bytes;
    }
    return -1;
}

static int verify(const struct file_copy *copy, struct error *error)
{
    uint8_t hash[EVP_MAX_MD_SIZE];
    char actual[2 * EVP_MAX_MD_SIZE + 1];
    unsigned int size_bytes = 0;
    ASSERT(EVP_DigestFinal_ex(copy->hash, hash, &size_bytes) == 1);
    hex_encode(hash, size_bytes, actual);
    return copy->checksum[0] == '\0' || strcmp(actual, copy->checksum) == 0
               ? 0
               : error_set(error, ERROR_CORRUPT, "the %s checksum is %s, not %s", copy->algorithm,
                           actual, copy->checksum);
}

static int copy_file(struct file_copy *copy, struct error *error)
{
    buf_auto_t url = BUF_INIT;
    unsigned int failures_count = 0;
    int result = 0;
    buf_append_text(&url, buf_text(&copy->source->base));
    if (!copy->source->is_single)
        percent_escape_except(&url, bytes_of_string(copy->path), "/");
    do {
        struct http_exchange *exchange = NULL;
        const int64_t before_bytes = copy->done_bytes;
        result = source_get(copy->source, buf_text(&url), (uint64_t)before_bytes, &exchange, error);
        if (result == 0)
            result = copy->has_begun ? check_resumption(copy, exchange, error)
                                     : begin_file(copy, exchange, error);
        if (result == 0)
            result = copy_body(copy, exchange, error);
        http_end(exchange);
        if (copy->done_bytes - before_bytes >= PROGRESS_BYTES_MIN)
            failures_count = 0;
    } while (result < 0 && source_retries(error, &failures_count));
    return result < 0 ? -1 : verify(copy, error);
}

/* ---- The source */

static int copy_files(const struct source *source, struct tar_writer *writer, struct error *error)
{
    const struct tar_member root = {
        .type = TAR_DIRECTORY, .path = source->options->directory, .mode = 0755};
    size_t count = 0;
    if (tar_writer_begin(writer, &root, error) < 0)
        return -1;
    JSON_OBJECT_FOREACH (path, file, source->files) {
        struct file_copy copy = {.source = source,
                                 .writer = writer,
                                 .path = path,
                                 .algorithm = field_text(file, "algorithm"),
                                 .size_bytes = field_number(file, "size", -1),
                                 .is_first = count++ == 0,
                                 .hash = EVP_MD_CTX_new()};
        (void)snprintf(copy.checksum, sizeof(copy.checksum), "%s", field_text(file, "checksum"));
        int result = copy_file(&copy, error);
        EVP_MD_CTX_free(copy.hash);
        if (result < 0)
            return source->is_single ? -1 : error_prefix(error, "%.200s", path);
    }
    return tar_writer_finish(writer, error);
}

static void add_authorization(const struct source *source, const struct http_url *url,
                              struct buf *headers)
{
    const char *value = field_text(source->secret, "AUTHORIZATION");
    (void)url;
    if (value[0] != '\0')
        buf_printf(headers, "Authorization: %s\r\n", value);
}

static int list_files(struct source *source, struct error *error)
{
    const char *url = field_text(source->options->attributes, "url");
    const char *target = source->origin.target;
    buf_auto_t path = BUF_INIT;
    if (string_has_prefix(url, "s3://"))
        return source_list_s3(source, url + strlen("s3://"), error);
    if (string_has_prefix(url, "hf://"))
        return source_list_hub(source, url + strlen("hf://"), error);
    if (http_url_parse(url, &source->origin, error) < 0)
        return -1;
    source->authorize = add_authorization;
    buf_append_text(&source->base, url);
    (void)percent_unescape(&path, (struct bytes){(const uint8_t *)target, strcspn(target, "?")},
                           false);
    return source_add_only_file(source, buf_text(&path), error);
}

/* The credentials become header lines. A Secret made from a file often has a final newline. */
static int read_secret(struct source *source, struct error *error)
{
    static const char *const keys[] = {"AUTHORIZATION", "HF_TOKEN", "AWS_ACCESS_KEY_ID",
                                       "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN"};
    const json_t *data = source->options->secret;
    buf_auto_t text = BUF_INIT;
    for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++) {
        base64_decode(field_text(data, keys[i]), &text);
        const char *value = buf_text(&text);
        size_t length = 0;
        while (value[length] >= ' ' && value[length] <= '~')
            length++;
        if (length + strspn(value + length, "\r\n") != text.size_bytes)
            return error_set(error, ERROR_INVALID, "the Secret's %s has an invalid character",
                             keys[i]);
        (void)json_object_set_new(source->secret, keys[i], json_stringn(value, length));
        buf_clear(&text);
    }
    base64_decode(json_text(json_object_get(data, "ca.crt")), &text);
    const struct http_tls_options tls = {.ca_pem = text.size_bytes > 0 ? buf_text(&text) : NULL};
    return http_tls_new(&tls, &source->tls, error);
}

int source_download(const struct source_options *options, struct error *error)
{
    int out_fd = options->out_fd;
    struct source source = {.options = options, .secret = json_object(), .files = json_object()};
    struct tar_writer *writer = tar_writer_new(tar_sink_fd, &out_fd);
    bool is_done = read_secret(&source, error) == 0 && list_files(&source, error) == 0 &&
                   source_check_files(&source, error) == 0 &&
                   copy_files(&source, writer, error) == 0;
    tar_writer_free(writer);
    http_tls_free(source.tls);
    buf_fini(&source.base);
    json_decref(source.files);
    json_decref(source.secret);
    /* The message can quote the server, and is shown in terminals. */
    for (char *c = error->message; !is_done && *c != '\0'; c++)
        *c = *c >= ' ' && *c <= '~' ? *c : '?';
    return is_done ? 0 : -1;
}
