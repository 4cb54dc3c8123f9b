/* Tokens: HEADER.CLAIMS.SIGNATURE, each part in base64url (RFC 7515 7.1). */
#include <string.h>

#include "base/assert.h"
#include "base/base64.h"
#include "base/bytes.h"
#include "base/json/dump.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "src/format/jwt/key.h"

/* Limits for the parts that are decoded before the signature is verified. */
#define HEADER_CHARS_MAX    1024
#define HEADER_VALUES_MAX   16
#define SEARCHED_CHARS_MAX  4096 /* Longer claims list groups, so they come from a provider. */
#define SIGNATURE_CHARS_MAX 1366 /* RSA with 8192 bits. */

static void append_part(const json_t *object, struct buf *token)
{
    MEM_AUTO char *text = json_dump_text(object, JSON_COMPACT | JSON_SORT_KEYS);
    ASSERT(text != NULL);
    base64url_encode(bytes_of_string(text), token);
}

void jwt_sign(const struct jwt_key *key, const json_t *claims, struct buf *token)
{
    const size_t begin = token->size_bytes;
    buf_auto_t signature = BUF_INIT;
    json_auto_t *header =
        json_pack("{s:s, s:s}", "alg", jwt_key_algorithm(key), "kid", jwt_key_id(key));
    append_part(header, token);
    buf_append_byte(token, '.');
    append_part(claims, token);
    jwt_key_sign(key, (struct bytes){token->data + begin, token->size_bytes - begin}, &signature);
    buf_append_byte(token, '.');
    base64url_encode(bytes_of_buf(&signature), token);
}

/* Accepts only the canonical encoding, so that padding cannot make a second token from a first. */
static bool decode(const char *text, size_t length, struct buf *data)
{
    buf_auto_t again = BUF_INIT;
    if (length == 0 || !base64url_decode(text, length, data))
        return false;
    base64url_encode(bytes_of_buf(data), &again);
    return again.size_bytes == length && memcmp(again.data, text, length) == 0;
}

/* Returns the object that ends at the next dot, or NULL. Two parsers could disagree about a
 * duplicate member, so it is rejected. */
static json_t *read_part(const char *text, size_t values_max)
{
    buf_auto_t data = BUF_INIT;
    if (!decode(text, strcspn(text, "."), &data))
        return NULL;
    for (const char *at = buf_text(&data); (at = strpbrk(at, "{[,")) != NULL; at++)
        if (values_max-- == 0)
            return NULL;
    json_auto_t *part = json_loadb(buf_text(&data), data.size_bytes, JSON_REJECT_DUPLICATES, NULL);
    return json_is_object(part) ? json_incref(part) : NULL;
}

/* Returns the dot before the signature, or NULL unless the token has three parts within the limits.
 */
static const char *find_signature(const char *token)
{
    const char *first = strlen(token) <= JWT_BYTES_MAX ? strchr(token, '.') : NULL;
    const char *second = first != NULL ? strchr(first + 1, '.') : NULL;
    return second != NULL && strchr(second + 1, '.') == NULL && first - token <= HEADER_CHARS_MAX &&
                   strlen(second + 1) <= SIGNATURE_CHARS_MAX
               ? second
               : NULL;
}

json_t *jwt_peek(const char *token)
{
    return find_signature(token) != NULL ? read_part(strchr(token, '.') + 1, SIZE_MAX) : NULL;
}

bool jwt_mentions_issuer(const char *token, const char *issuer)
{
    buf_auto_t claims = BUF_INIT, member = BUF_INIT;
    const char *dot = strchr(token, '.'), *end = find_signature(token);
    size_t length = 0;
    if (end != NULL && end - dot > SEARCHED_CHARS_MAX)
        return true;
    if (end == NULL || !base64url_decode(dot + 1, (size_t)(end - dot - 1), &claims) ||
        claims.size_bytes == 0)
        return false;
    /* Some providers add spaces, or escape slashes. */
    for (size_t i = 0; i < claims.size_bytes; i++)
        if (claims.data[i] > ' ' && claims.data[i] != '\\')
            claims.data[length++] = claims.data[i];
    claims.data[length] = '\0';
    buf_printf(&member, "\"iss\":\"%s\"", issuer);
    return strstr(buf_text(&claims), buf_text(&member)) != NULL;
}

enum jwt_verdict jwt_verify(const struct jwt_keys *keys, const char *token, json_t **ret_claims)
{
    buf_auto_t signature = BUF_INIT;
    const char *dot = find_signature(token);
    json_auto_t *header = dot != NULL ? read_part(token, HEADER_VALUES_MAX) : NULL;
    const char *algorithm = json_text(json_object_get(header, "alg"));
    const json_t *id = json_object_get(header, "kid");
    /* `crit` lists extensions that a verifier must understand (RFC 7515 4.1.11). */
    if (!STRING_IS_ONE_OF(algorithm, "ES256", "RS256") || json_object_get(header, "crit") != NULL ||
        !decode(dot + 1, strlen(dot + 1), &signature))
        return JWT_MALFORMED;
    const struct bytes signed_part = {(const uint8_t *)token, (size_t)(dot - token)};
    enum jwt_verdict verdict = JWT_UNKNOWN_KEY;
    for (size_t i = 0; i < keys->count && verdict != JWT_VALID; i++) {
        const struct jwt_key *key = keys->keys[i];
        if (string_equal(jwt_key_algorithm(key), algorithm) &&
            (id == NULL || string_equal(json_text(id), jwt_key_id(key))))
            verdict = jwt_key_verify(key, signed_part, bytes_of_buf(&signature))
                          ? JWT_VALID
                          : JWT_BAD_SIGNATURE;
    }
    if (verdict != JWT_VALID)
        return verdict;
    json_t *claims = jwt_peek(token);
    if (claims == NULL)
        return JWT_MALFORMED;
    *ret_claims = claims;
    return JWT_VALID;
}
