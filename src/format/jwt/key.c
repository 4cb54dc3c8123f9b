/* Keys, and their form as JWKs. OpenSSL's failures to allocate are asserted. */
#include "src/format/jwt/key.h"

#include <openssl/core_names.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/param_build.h>
#include <openssl/pem.h>
#include <string.h>

#include "base/assert.h"
#include "base/base64.h"
#include "base/bytes.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"

#define CURVE        "prime256v1"
#define NUMBER_BYTES 32 /* A coordinate, or half of an ES256 signature. */
/* RFC 7518 3.3 sets the minimum. The maximums bound the time of one verification. */
#define RSA_BITS_MIN           2048
#define RSA_BITS_MAX           8192
#define RSA_EXPONENT_BYTES_MAX 4
#define ID_CHARS_MAX           255

struct jwt_key {
    EVP_PKEY *pair;
    bool is_rsa;
    char id[ID_CHARS_MAX + 1];
};

/* ---- Private keys */

/* The host's openssl.cnf may name modules, which a static executable cannot load. */
static void start_openssl(void)
{
    ASSERT(OPENSSL_init_crypto(OPENSSL_INIT_NO_LOAD_CONFIG, NULL) == 1);
}

static bool is_supported(const EVP_PKEY *pair)
{
    char curve[sizeof(CURVE)];
    if (EVP_PKEY_is_a(pair, "RSA"))
        return EVP_PKEY_get_bits(pair) >= RSA_BITS_MIN && EVP_PKEY_get_bits(pair) <= RSA_BITS_MAX;
    return EVP_PKEY_get_group_name(pair, curve, sizeof(curve), NULL) == 1 &&
           string_equal(curve, CURVE);
}

/* Takes ownership of `pair`, which may be NULL. An empty `id` selects the thumbprint. */
static struct jwt_key *key_new(EVP_PKEY *pair, const char *id)
{
    uint8_t digest[SHA256_DIGEST_LENGTH];
    buf_auto_t jwk = BUF_INIT;
    buf_auto_t thumbprint = BUF_INIT;
    const bool is_valid = pair != NULL && is_supported(pair) && strlen(id) <= ID_CHARS_MAX;
    ERR_clear_error();
    if (!is_valid) {
        EVP_PKEY_free(pair);
        return NULL;
    }
    struct jwt_key *key = MEM_NEW(struct jwt_key);
    *key = (struct jwt_key){.pair = pair, .is_rsa = EVP_PKEY_is_a(pair, "RSA")};
    jwt_key_describe(key, &jwk);
    ASSERT(SHA256(jwk.data, jwk.size_bytes, digest) != NULL);
    base64url_encode((struct bytes){digest, sizeof(digest)}, &thumbprint);
    TEXT_COPY(key->id, id[0] != '\0' ? id : buf_text(&thumbprint));
    return key;
}

struct jwt_key *jwt_key_derive(const uint8_t seed[static JWT_SEED_BYTES])
{
    /* An ECPrivateKey (RFC 5915) without its public key, which OpenSSL then computes. */
    struct {
        uint8_t head[7], scalar[NUMBER_BYTES], curve[12];
    } der = {.head = {0x30, 0x31, 0x02, 0x01, 0x01, 0x04, 0x20},
             .curve = {0xa0, 0x0a, 0x06, 0x08, 0x2a, 0x86, 0x48, 0xce, 0x3d, 0x03, 0x01, 0x07}};
    const uint8_t *at = (const uint8_t *)&der;
    memcpy(der.scalar, seed, NUMBER_BYTES);
    /* Keep the scalar above zero and below the curve's order. */
    der.scalar[0] = (der.scalar[0] & 0x3f) | 0x40;
    start_openssl();
    struct jwt_key *key = key_new(d2i_PrivateKey(EVP_PKEY_EC, NULL, &at, sizeof(der)), "");
    OPENSSL_cleanse(&der, sizeof(der));
    ASSERT(key != NULL);
    return key;
}

struct jwt_key *jwt_key_read(const char *pem)
{
    char passphrase[] = ""; /* Keeps OpenSSL from prompting on the terminal. */
    start_openssl();
    BIO *bio = BIO_new_mem_buf(pem, -1);
    EVP_PKEY *pair = PEM_read_bio_PrivateKey(bio, NULL, NULL, passphrase);
    BIO_free(bio);
    /* The file also holds the public key, which need not belong to the private one. */
    EVP_PKEY_CTX *context = pair != NULL ? EVP_PKEY_CTX_new(pair, NULL) : NULL;
    if (context != NULL && EVP_PKEY_is_a(pair, "EC") && EVP_PKEY_check(context) != 1) {
        EVP_PKEY_free(pair);
        pair = NULL;
    }
    EVP_PKEY_CTX_free(context);
    return key_new(pair, "");
}

void jwt_key_free(struct jwt_key *key)
{
    if (key == NULL)
        return;
    EVP_PKEY_free(key->pair);
    mem_free(key);
}

const char *jwt_key_algorithm(const struct jwt_key *key)
{
    return key->is_rsa ? "RS256" : "ES256";
}

const char *jwt_key_id(const struct jwt_key *key)
{
    return key->id;
}

/* ---- Signatures. OpenSSL has ECDSA signatures in DER, and JWS as two numbers of fixed size. */

void jwt_key_sign(const struct jwt_key *key, struct bytes data, struct buf *signature)
{
    uint8_t bytes[RSA_BITS_MAX / 8];
    const uint8_t *at = bytes;
    size_t size_bytes = sizeof(bytes);
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    ASSERT(EVP_DigestSignInit(context, NULL, EVP_sha256(), NULL, key->pair) == 1);
    /* A damaged RSA key fails here. Its signature is empty, which nobody accepts. */
    if (EVP_DigestSign(context, bytes, &size_bytes, data.data, data.size_bytes) != 1) {
        ERR_clear_error();
        size_bytes = 0;
    } else if (!key->is_rsa) {
        ECDSA_SIG *parts = d2i_ECDSA_SIG(NULL, &at, (long)size_bytes);
        ASSERT(parts != NULL);
        (void)BN_bn2binpad(ECDSA_SIG_get0_r(parts), bytes, NUMBER_BYTES);
        (void)BN_bn2binpad(ECDSA_SIG_get0_s(parts), bytes + NUMBER_BYTES, NUMBER_BYTES);
        size_bytes = 2 * NUMBER_BYTES;
        ECDSA_SIG_free(parts);
    }
    EVP_MD_CTX_free(context);
    buf_append(signature, bytes, size_bytes);
}

bool jwt_key_verify(const struct jwt_key *key, struct bytes data, struct bytes signature)
{
    uint8_t der[2 * NUMBER_BYTES + 16], *at = der;
    if (!key->is_rsa) {
        if (signature.size_bytes != 2 * NUMBER_BYTES)
            return false;
        ECDSA_SIG *parts = ECDSA_SIG_new();
        ASSERT(parts != NULL &&
               ECDSA_SIG_set0(parts, BN_bin2bn(signature.data, NUMBER_BYTES, NULL),
                              BN_bin2bn(signature.data + NUMBER_BYTES, NUMBER_BYTES, NULL)) == 1);
        ASSERT(i2d_ECDSA_SIG(parts, &at) > 0);
        signature = (struct bytes){der, (size_t)(at - der)};
        ECDSA_SIG_free(parts);
    }
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    const bool is_valid = EVP_DigestVerifyInit(context, NULL, EVP_sha256(), NULL, key->pair) == 1 &&
                          EVP_DigestVerify(context, signature.data, signature.size_bytes, data.data,
                                           data.size_bytes) == 1;
    EVP_MD_CTX_free(context);
    ERR_clear_error();
    return is_valid;
}

/* ---- Writing JWKs */

static void append_number(const struct jwt_key *key, const char *name, struct buf *text)
{
    uint8_t bytes[RSA_BITS_MAX / 8];
    BIGNUM *number = NULL;
    ASSERT(EVP_PKEY_get_bn_param(key->pair, name, &number) == 1);
    const int size_bytes = key->is_rsa ? BN_num_bytes(number) : NUMBER_BYTES;
    if (size_bytes <= (int)sizeof(bytes) && BN_bn2binpad(number, bytes, size_bytes) == size_bytes)
        base64url_encode((struct bytes){bytes, (size_t)size_bytes}, text);
    BN_free(number);
}

void jwt_key_describe(const struct jwt_key *key, struct buf *jwk)
{
    if (key->is_rsa) {
        buf_append_text(jwk, "{\"e\":\"");
        append_number(key, OSSL_PKEY_PARAM_RSA_E, jwk);
        buf_append_text(jwk, "\",\"kty\":\"RSA\",\"n\":\"");
        append_number(key, OSSL_PKEY_PARAM_RSA_N, jwk);
    } else {
        buf_append_text(jwk, "{\"crv\":\"P-256\",\"kty\":\"EC\",\"x\":\"");
        append_number(key, OSSL_PKEY_PARAM_EC_PUB_X, jwk);
        buf_append_text(jwk, "\",\"y\":\"");
        append_number(key, OSSL_PKEY_PARAM_EC_PUB_Y, jwk);
    }
    buf_append_text(jwk, "\"}");
}

json_t *jwt_keys_publish(const struct jwt_keys *keys)
{
    json_t *list = json_array();
    for (size_t i = 0; i < keys->count; i++) {
        const struct jwt_key *key = keys->keys[i];
        buf_auto_t text = BUF_INIT;
        jwt_key_describe(key, &text);
        json_t *jwk = json_pack("{s:s, s:s, s:s}", "use", "sig", "kid", key->id, "alg",
                                jwt_key_algorithm(key));
        json_object_update_new(jwk, json_loads(buf_text(&text), 0, NULL));
        json_array_append_new(list, jwk);
    }
    return json_pack("{s:o}", "keys", list);
}

/* ---- Reading JWKs */

static const char *member(const json_t *jwk, const char *name)
{
    return json_text(json_object_get(jwk, name));
}

static bool read_number(const json_t *jwk, const char *name, struct buf *data)
{
    const size_t length = strlen(member(jwk, name));
    return length <= JWT_BYTES_MAX && base64url_decode(member(jwk, name), length, data);
}

/* Frees `builder`. Returns NULL for invalid parameters, such as a point that is not on the
 * curve. */
static EVP_PKEY *build_public(const char *type, OSSL_PARAM_BLD *builder)
{
    EVP_PKEY *pair = NULL;
    OSSL_PARAM *parameters = OSSL_PARAM_BLD_to_param(builder);
    EVP_PKEY_CTX *context = EVP_PKEY_CTX_new_from_name(NULL, type, NULL);
    ASSERT(parameters != NULL && EVP_PKEY_fromdata_init(context) == 1);
    (void)EVP_PKEY_fromdata(context, &pair, EVP_PKEY_PUBLIC_KEY, parameters);
    EVP_PKEY_CTX_free(context);
    OSSL_PARAM_free(parameters);
    OSSL_PARAM_BLD_free(builder);
    return pair;
}

static EVP_PKEY *read_ec(const json_t *jwk)
{
    buf_auto_t point = BUF_INIT;
    buf_append_byte(&point, POINT_CONVERSION_UNCOMPRESSED);
    if (!string_equal(member(jwk, "crv"), "P-256") || !read_number(jwk, "x", &point) ||
        point.size_bytes != 1 + NUMBER_BYTES || !read_number(jwk, "y", &point))
        return NULL;
    OSSL_PARAM_BLD *builder = OSSL_PARAM_BLD_new();
    ASSERT(OSSL_PARAM_BLD_push_utf8_string(builder, OSSL_PKEY_PARAM_GROUP_NAME, CURVE, 0));
    ASSERT(OSSL_PARAM_BLD_push_octet_string(builder, OSSL_PKEY_PARAM_PUB_KEY, point.data,
                                            point.size_bytes));
    return build_public("EC", builder);
}

static EVP_PKEY *read_rsa(const json_t *jwk)
{
    buf_auto_t n = BUF_INIT;
    buf_auto_t e = BUF_INIT;
    EVP_PKEY *pair = NULL;
    if (!read_number(jwk, "n", &n) || !read_number(jwk, "e", &e) ||
        e.size_bytes > RSA_EXPONENT_BYTES_MAX)
        return NULL;
    BIGNUM *modulus = BN_bin2bn(n.data, (int)n.size_bytes, NULL);
    BIGNUM *exponent = BN_bin2bn(e.data, (int)e.size_bytes, NULL);
    ASSERT(modulus != NULL && exponent != NULL);
    /* With an exponent of 1, anybody can sign. */
    if (BN_is_odd(modulus) && BN_is_odd(exponent) && !BN_is_one(exponent)) {
        OSSL_PARAM_BLD *builder = OSSL_PARAM_BLD_new();
        ASSERT(OSSL_PARAM_BLD_push_BN(builder, OSSL_PKEY_PARAM_RSA_N, modulus));
        ASSERT(OSSL_PARAM_BLD_push_BN(builder, OSSL_PKEY_PARAM_RSA_E, exponent));
        pair = build_public("RSA", builder);
    }
    BN_free(modulus);
    BN_free(exponent);
    return pair;
}

static bool is_absent_or(const json_t *jwk, const char *name, const char *value)
{
    return json_object_get(jwk, name) == NULL || string_equal(member(jwk, name), value);
}

static struct jwt_key *read_jwk(const json_t *jwk)
{
    if (!is_absent_or(jwk, "use", "sig"))
        return NULL;
    if (string_equal(member(jwk, "kty"), "EC") && is_absent_or(jwk, "alg", "ES256"))
        return key_new(read_ec(jwk), member(jwk, "kid"));
    if (string_equal(member(jwk, "kty"), "RSA") && is_absent_or(jwk, "alg", "RS256"))
        return key_new(read_rsa(jwk), member(jwk, "kid"));
    return NULL;
}

int jwt_keys_parse(const json_t *jwks, struct jwt_keys *ret_keys, struct error *error)
{
    struct jwt_keys keys = {.count = 0};
    size_t seen_count = 0;
    start_openssl();
    JSON_ARRAY_FOREACH (jwk, json_object_get(jwks, "keys")) {
        if (keys.count == JWT_KEYS_MAX || seen_count++ == 4 * JWT_KEYS_MAX)
            break;
        keys.keys[keys.count] = read_jwk(jwk);
        keys.count += keys.keys[keys.count] != NULL;
    }
    if (keys.count == 0)
        return error_set(error, ERROR_INVALID, "the key set has no key for ES256 or RS256");
    *ret_keys = keys;
    return 0;
}

void jwt_keys_fini(struct jwt_keys *keys)
{
    while (keys->count > 0)
        jwt_key_free(keys->keys[--keys->count]);
}
