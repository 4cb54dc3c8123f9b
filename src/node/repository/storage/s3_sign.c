/* AWS Signature Version 4, as in "Authenticating Requests" of the Amazon S3 API Reference. */
#include <openssl/evp.h>
#include <sodium.h>
#include <stdio.h>

#include "base/array.h"
#include "base/ascii.h"
#include "base/assert.h"
#include "base/base64.h"
#include "base/bytes.h"
#include "base/text.h"
#include "repository/s3.h"
#include "src/node/repository/format/id.h"

#define ALGORITHM "AWS4-HMAC-SHA256"
#define MD5_BYTES 16

/* Replaces `key` with the HMAC of `message` under it. */
static void apply_hmac(struct buf *key, const char *message)
{
    crypto_auth_hmacsha256_state state;
    uint8_t mac[crypto_auth_hmacsha256_BYTES];
    (void)crypto_auth_hmacsha256_init(&state, key->data, key->size_bytes);
    (void)crypto_auth_hmacsha256_update(&state, (const uint8_t *)message, strlen(message));
    (void)crypto_auth_hmacsha256_final(&state, mac);
    buf_clear(key);
    buf_append(key, mac, sizeof(mac));
}

/* The signed headers, which must be added in the order of their names. */
struct signed_headers {
    struct buf canonical, names;
    struct buf *lines;
};

static void add_header(struct signed_headers *headers, const char *name, const char *value)
{
    buf_printf(&headers->canonical, "%s:%s\n", name, value);
    buf_printf(&headers->names, "%s%s", headers->names.size_bytes > 0 ? ";" : "", name);
    if (!string_equal(name, "host")) /* The HTTP client sends it. */
        buf_printf(headers->lines, "%s: %s\r\n", name, value);
}

/* Some servers verify only this checksum, and buckets with Object Lock require it. */
static void add_md5(struct signed_headers *headers, struct bytes body)
{
    uint8_t md5[MD5_BYTES];
    buf_auto_t text = BUF_INIT;
    ASSERT(EVP_Digest(body.data, body.size_bytes, md5, NULL, EVP_md5(), NULL) == 1);
    base64_encode((struct bytes){md5, sizeof(md5)}, &text);
    add_header(headers, "content-md5", buf_text(&text));
}

static struct id_text hash_request(const struct s3_signed_request *request,
                                   const struct signed_headers *headers, const char *body_hash)
{
    buf_auto_t text = BUF_INIT;
    size_t path_bytes = strcspn(request->target, "?");
    const char *query = request->target + path_bytes + (request->target[path_bytes] == '?');
    buf_printf(&text, "%s\n%.*s\n%s\n%s\n%s\n%s", request->method, (int)path_bytes, request->target,
               query, buf_text(&headers->canonical), buf_text(&headers->names), body_hash);
    const struct id hash = id_of(bytes_of_buf(&text));
    return id_text(&hash);
}

static void authorize(const struct s3_credentials *credentials, const char *time,
                      const char *request_hash, const struct signed_headers *headers)
{
    char date[sizeof("20060102")], signature[2 * crypto_auth_hmacsha256_BYTES + 1];
    buf_auto_t key = BUF_INIT, scope = BUF_INIT, text = BUF_INIT;
    TEXT_FORMAT(date, "%.8s", time);
    buf_printf(&scope, "%s/%s/s3/aws4_request", date, credentials->region);
    buf_printf(&text, ALGORITHM "\n%s\n%s\n%s", time, buf_text(&scope), request_hash);
    buf_printf(&key, "AWS4%s", credentials->secret_access_key);
    const char *const steps[] = {date, credentials->region, "s3", "aws4_request", buf_text(&text)};
    for (size_t i = 0; i < ARRAY_LENGTH(steps); i++)
        apply_hmac(&key, steps[i]);
    hex_encode(key.data, key.size_bytes, signature);
    buf_printf(headers->lines,
               "Authorization: " ALGORITHM " Credential=%s/%s, SignedHeaders=%s, Signature=%s\r\n",
               credentials->access_key_id, buf_text(&scope), buf_text(&headers->names), signature);
}

void s3_sign(const struct s3_credentials *credentials, const struct s3_signed_request *request,
             struct buf *headers)
{
    char time[sizeof("20060102T150405Z")] = "";
    struct tm utc;
    struct signed_headers signed_headers = {.lines = headers};
    const struct id body_id = id_of(request->body);
    const struct id_text body_hash = id_text(&body_id);
    strftime(time, sizeof(time), "%Y%m%dT%H%M%SZ", gmtime_r(&request->now, &utc));
    if (request->body.size_bytes > 0)
        add_md5(&signed_headers, request->body);
    add_header(&signed_headers, "host", request->authority);
    add_header(&signed_headers, "x-amz-content-sha256", body_hash.text);
    add_header(&signed_headers, "x-amz-date", time);
    if (credentials->session_token[0] != '\0')
        add_header(&signed_headers, "x-amz-security-token", credentials->session_token);
    const struct id_text hash = hash_request(request, &signed_headers, body_hash.text);
    authorize(credentials, time, hash.text, &signed_headers);
    buf_fini(&signed_headers.canonical);
    buf_fini(&signed_headers.names);
}
