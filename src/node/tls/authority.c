/* Builds X.509 certificates with OpenSSL. Allocation failures and invalid parameters are
 * asserted. */
#include "tls/authority.h"

#include <openssl/core_names.h>
#include <openssl/ec.h>
#include <openssl/evp.h>
#include <openssl/param_build.h>
#include <openssl/pem.h>
#include <openssl/rand.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <string.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"

#define DAY_S UINT64_C(86400)
/* The CA's validity is backdated by this much, because client clocks may be behind. */
#define EARLY_S (30 * DAY_S)
/* Random serial numbers need at least 64 bits (CA/B Forum 7.1). */
#define SERIAL_BYTES 16
/* Upper bound of a subject's common name (RFC 5280, ub-common-name). */
#define COMMON_NAME_CHARS_MAX 64
#define KEY_LABEL             "shoal authority 1"
/* The label of a nonce is a SHA-256 hash. */
#define LABEL_BYTES_MAX 32

struct tls_authority {
    EVP_PKEY *key;
    X509 *certificate;
    uint64_t created_wall_s;
};

/* ---- The CA key */

/* Derives a secret scalar: the first hash of the label and the seed that is nonzero and below the
 * curve's order. */
static BIGNUM *derive_scalar(struct bytes label, const uint8_t seed[static TLS_SEED_BYTES],
                             const BIGNUM *order)
{
    uint8_t input[LABEL_BYTES_MAX + 1 + TLS_SEED_BYTES], hash[EVP_MAX_MD_SIZE];
    const size_t input_bytes = label.size_bytes + 1 + TLS_SEED_BYTES;
    unsigned int hash_bytes = 0;
    BIGNUM *scalar = BN_secure_new();
    ASSERT(scalar != NULL && label.size_bytes <= LABEL_BYTES_MAX);
    BN_set_flags(scalar, BN_FLG_CONSTTIME);
    memcpy(input, label.data, label.size_bytes);
    memcpy(input + label.size_bytes + 1, seed, TLS_SEED_BYTES);
    for (uint8_t attempt = 0;; attempt++) { /* Only one hash in 2^32 is out of range. */
        input[label.size_bytes] = attempt;
        ASSERT(EVP_Digest(input, input_bytes, hash, &hash_bytes, EVP_sha256(), NULL) == 1);
        ASSERT(BN_bin2bn(hash, (int)hash_bytes, scalar) != NULL);
        if (!BN_is_zero(scalar) && BN_cmp(scalar, order) < 0)
            break;
    }
    OPENSSL_cleanse(input, sizeof(input));
    OPENSSL_cleanse(hash, sizeof(hash));
    return scalar;
}

static EVP_PKEY *build_key(const BIGNUM *scalar, const uint8_t *point, size_t point_bytes)
{
    EVP_PKEY *key = NULL;
    OSSL_PARAM_BLD *builder = OSSL_PARAM_BLD_new();
    ASSERT(OSSL_PARAM_BLD_push_utf8_string(builder, OSSL_PKEY_PARAM_GROUP_NAME, "prime256v1", 0));
    ASSERT(OSSL_PARAM_BLD_push_octet_string(builder, OSSL_PKEY_PARAM_PUB_KEY, point, point_bytes));
    ASSERT(OSSL_PARAM_BLD_push_BN(builder, OSSL_PKEY_PARAM_PRIV_KEY, scalar));
    OSSL_PARAM *parameters = OSSL_PARAM_BLD_to_param(builder);
    EVP_PKEY_CTX *context = EVP_PKEY_CTX_new_from_name(NULL, "EC", NULL);
    ASSERT(parameters != NULL && EVP_PKEY_fromdata_init(context) == 1);
    ASSERT(EVP_PKEY_fromdata(context, &key, EVP_PKEY_KEYPAIR, parameters) == 1);
    EVP_PKEY_CTX_free(context);
    OSSL_PARAM_free(parameters);
    OSSL_PARAM_BLD_free(builder);
    return key;
}

/* Derives the CA key. Uses P-256, because some clients still lack Ed25519. */
static EVP_PKEY *derive_key(const uint8_t seed[static TLS_SEED_BYTES])
{
    uint8_t point[1 + 2 * 32];
    EC_GROUP *group = EC_GROUP_new_by_curve_name(NID_X9_62_prime256v1);
    EC_POINT *public = EC_POINT_new(group);
    BIGNUM *scalar = derive_scalar(bytes_of_string(KEY_LABEL), seed, EC_GROUP_get0_order(group));
    ASSERT(EC_POINT_mul(group, public, scalar, NULL, NULL, NULL) == 1);
    ASSERT(EC_POINT_point2oct(group, public, POINT_CONVERSION_UNCOMPRESSED, point, sizeof(point),
                              NULL) == sizeof(point));
    EVP_PKEY *key = build_key(scalar, point, sizeof(point));
    BN_clear_free(scalar);
    EC_POINT_free(public);
    EC_GROUP_free(group);
    return key;
}

/* ---- Certificates */

static void add_extension(X509 *certificate, X509 *issuer, int id, const char *value)
{
    X509V3_CTX context;
    X509V3_set_ctx(&context, issuer, certificate, NULL, NULL, 0);
    X509_EXTENSION *extension = X509V3_EXT_conf_nid(NULL, &context, id, value);
    ASSERT(extension != NULL && X509_add_ext(certificate, extension, -1) == 1);
    X509_EXTENSION_free(extension);
}

static X509 *begin_certificate(EVP_PKEY *key, const char *subject, uint64_t from_wall_s,
                               uint64_t until_wall_s)
{
    X509 *certificate = X509_new();
    size_t length = strlen(subject);
    if (length > COMMON_NAME_CHARS_MAX)
        length = COMMON_NAME_CHARS_MAX;
    ASSERT(certificate != NULL && X509_set_version(certificate, X509_VERSION_3) == 1);
    ASSERT(ASN1_TIME_set(X509_getm_notBefore(certificate), (time_t)from_wall_s) != NULL);
    ASSERT(ASN1_TIME_set(X509_getm_notAfter(certificate), (time_t)until_wall_s) != NULL);
    ASSERT(X509_set_pubkey(certificate, key) == 1);
    ASSERT(X509_NAME_add_entry_by_NID(X509_get_subject_name(certificate), NID_commonName,
                                      MBSTRING_UTF8, (const unsigned char *)subject, (int)length,
                                      -1, 0) == 1);
    return certificate;
}

static void set_serial(X509 *certificate, uint8_t serial[static SERIAL_BYTES])
{
    /* Make the serial number positive and of fixed length. */
    serial[0] = (serial[0] & 0x7f) | 0x40;
    BIGNUM *number = BN_bin2bn(serial, SERIAL_BYTES, NULL);
    ASSERT(number != NULL &&
           BN_to_ASN1_INTEGER(number, X509_get_serialNumber(certificate)) != NULL);
    BN_free(number);
}

/* Signs a hash with ECDSA. As in RFC 6979, which OpenSSL 3.0 lacks, the nonce is derived from the
 * secret and the hash. Different messages therefore never share one. */
static ECDSA_SIG *sign_deterministically(const uint8_t seed[static TLS_SEED_BYTES],
                                         struct bytes hash)
{
    EC_GROUP *group = EC_GROUP_new_by_curve_name(NID_X9_62_prime256v1);
    const BIGNUM *order = EC_GROUP_get0_order(group);
    EC_POINT *point = EC_POINT_new(group);
    BN_CTX *context = BN_CTX_secure_new();
    BIGNUM *key = derive_scalar(bytes_of_string(KEY_LABEL), seed, order);
    BIGNUM *nonce = derive_scalar(hash, seed, order);
    BIGNUM *r = BN_new(), *s = BN_bin2bn(hash.data, (int)hash.size_bytes, NULL);
    ECDSA_SIG *signature = ECDSA_SIG_new();
    /* r = (nonce * G).x, and s = (hash + r * key) / nonce. */
    ASSERT(EC_POINT_mul(group, point, nonce, NULL, NULL, context) == 1);
    ASSERT(EC_POINT_get_affine_coordinates(group, point, r, NULL, context) == 1);
    ASSERT(BN_nnmod(r, r, order, context) == 1 && BN_mod_mul(key, key, r, order, context) == 1);
    ASSERT(BN_mod_add(s, s, key, order, context) == 1);
    ASSERT(BN_mod_inverse(nonce, nonce, order, context) != NULL);
    ASSERT(BN_mod_mul(s, s, nonce, order, context) == 1 && ECDSA_SIG_set0(signature, r, s) == 1);
    BN_clear_free(nonce);
    BN_clear_free(key);
    BN_CTX_free(context);
    EC_POINT_free(point);
    EC_GROUP_free(group);
    return signature;
}

/* Replaces the randomized signature that X509_sign has added. */
static void sign_again(X509 *certificate, const uint8_t seed[static TLS_SEED_BYTES])
{
    unsigned char *signed_part = NULL, *encoded = NULL;
    uint8_t hash[LABEL_BYTES_MAX];
    const ASN1_BIT_STRING *field = NULL;
    int size_bytes = i2d_re_X509_tbs(certificate, &signed_part);
    ASSERT(size_bytes > 0 &&
           EVP_Digest(signed_part, (size_t)size_bytes, hash, NULL, EVP_sha256(), NULL) == 1);
    ECDSA_SIG *signature = sign_deterministically(seed, (struct bytes){hash, sizeof(hash)});
    size_bytes = i2d_ECDSA_SIG(signature, &encoded);
    X509_get0_signature(&field, NULL, certificate);
    ASSERT(size_bytes > 0 &&
           ASN1_STRING_set((ASN1_BIT_STRING *)(uintptr_t)field, encoded, size_bytes) == 1);
    ECDSA_SIG_free(signature);
    OPENSSL_free(encoded);
    OPENSSL_free(signed_part);
}

uint64_t tls_authority_end_s(uint64_t created_wall_s)
{
    return created_wall_s + TLS_AUTHORITY_YEARS * UINT64_C(365) * DAY_S;
}

/* Builds the CA certificate, except for its final signature. */
static X509 *build_authority(EVP_PKEY *key, uint64_t created_wall_s)
{
    unsigned char *encoded = NULL;
    uint8_t hash[EVP_MAX_MD_SIZE];
    char subject[32];
    int size_bytes = i2d_PUBKEY(key, &encoded);
    ASSERT(size_bytes > 0 &&
           EVP_Digest(encoded, (size_t)size_bytes, hash, NULL, EVP_sha256(), NULL) == 1);
    OPENSSL_free(encoded);
    TEXT_FORMAT(subject, "shoal %02x%02x%02x%02x", hash[0], hash[1], hash[2], hash[3]);
    X509 *certificate = begin_certificate(key, subject, created_wall_s - EARLY_S,
                                          tls_authority_end_s(created_wall_s));
    set_serial(certificate, hash);
    ASSERT(X509_set_issuer_name(certificate, X509_get_subject_name(certificate)) == 1);
    add_extension(certificate, certificate, NID_basic_constraints, "critical,CA:TRUE,pathlen:0");
    add_extension(certificate, certificate, NID_key_usage, "critical,keyCertSign,cRLSign");
    add_extension(certificate, certificate, NID_subject_key_identifier, "hash");
    ASSERT(X509_sign(certificate, key, EVP_sha256()) > 0);
    return certificate;
}

uint64_t tls_authority_begin_s(uint64_t created_wall_s, uint64_t now_wall_s)
{
    const uint64_t fallback_wall_s = 1704067200; /* 2024-01-01, before any cluster existed. */
    bool is_wrong = created_wall_s < fallback_wall_s || created_wall_s > now_wall_s + EARLY_S;
    return is_wrong && now_wall_s >= fallback_wall_s ? fallback_wall_s : created_wall_s;
}

struct tls_authority *tls_authority_new(const uint8_t seed[static TLS_SEED_BYTES],
                                        uint64_t created_wall_s)
{
    struct tls_authority *authority = MEM_NEW(struct tls_authority);
    /* The host's openssl.cnf may name modules, which a static executable cannot load. */
    ASSERT(OPENSSL_init_ssl(OPENSSL_INIT_NO_LOAD_CONFIG, NULL) == 1);
    authority->created_wall_s = created_wall_s > EARLY_S ? created_wall_s : EARLY_S;
    authority->key = derive_key(seed);
    authority->certificate = build_authority(authority->key, authority->created_wall_s);
    /* Every node serves the certificate in kube-root-ca.crt, under one resourceVersion. */
    sign_again(authority->certificate, seed);
    return authority;
}

void tls_authority_free(struct tls_authority *authority)
{
    if (authority == NULL)
        return;
    EVP_PKEY_free(authority->key);
    X509_free(authority->certificate);
    mem_free(authority);
}

/* Appends the contents of `memory` and frees it. */
static void append_bio(BIO *memory, struct buf *text)
{
    char *data = NULL;
    long size_bytes = BIO_get_mem_data(memory, &data);
    buf_append(text, data, (size_t)size_bytes);
    BIO_free(memory);
}

static void put_certificate(X509 *certificate, struct buf *pem)
{
    BIO *memory = BIO_new(BIO_s_mem());
    ASSERT(PEM_write_bio_X509(memory, certificate) == 1);
    append_bio(memory, pem);
}

void tls_authority_pem(const struct tls_authority *authority, struct buf *pem)
{
    put_certificate(authority->certificate, pem);
}

/* ---- Node certificates */

static void add_name(GENERAL_NAMES *names, int type, const void *data, size_t size_bytes)
{
    GENERAL_NAME *name = GENERAL_NAME_new();
    ASN1_STRING *value =
        type == GEN_DNS ? (ASN1_STRING *)ASN1_IA5STRING_new() : ASN1_OCTET_STRING_new();
    ASSERT(name != NULL && value != NULL && ASN1_STRING_set(value, data, (int)size_bytes) == 1);
    GENERAL_NAME_set0_value(name, type, value);
    ASSERT(sk_GENERAL_NAME_push(names, name) > 0);
}

static void add_names(X509 *certificate, const struct tls_names *names)
{
    GENERAL_NAMES *list = sk_GENERAL_NAME_new_null();
    ASSERT(list != NULL);
    for (size_t i = 0; i < names->names_count; i++)
        add_name(list, GEN_DNS, names->names[i], strlen(names->names[i]));
    for (size_t i = 0; i < names->addresses_count; i++) {
        const uint8_t *ip = names->addresses[i].ip;
        bool is_v4 = address_is_ipv4(&names->addresses[i]);
        add_name(list, GEN_IPADD, is_v4 ? ip + 12 : ip, is_v4 ? 4 : 16);
    }
    ASSERT(X509_add1_ext_i2d(certificate, NID_subject_alt_name, list, 0, X509V3_ADD_DEFAULT) == 1);
    GENERAL_NAMES_free(list);
}

static X509 *issue(const struct tls_authority *authority, EVP_PKEY *key,
                   const struct tls_names *names, uint64_t now_wall_s)
{
    uint8_t serial[SERIAL_BYTES];
    ASSERT(names->names_count > 0 && RAND_bytes(serial, sizeof(serial)) == 1);
    X509 *certificate = begin_certificate(key, names->names[0], authority->created_wall_s - EARLY_S,
                                          now_wall_s + TLS_CERTIFICATE_DAYS * DAY_S);
    set_serial(certificate, serial);
    ASSERT(X509_set_issuer_name(certificate, X509_get_subject_name(authority->certificate)) == 1);
    add_extension(certificate, authority->certificate, NID_basic_constraints, "critical,CA:FALSE");
    add_extension(certificate, authority->certificate, NID_key_usage, "critical,digitalSignature");
    add_extension(certificate, authority->certificate, NID_ext_key_usage,
                  names->is_client ? "clientAuth" : "serverAuth");
    add_extension(certificate, authority->certificate, NID_subject_key_identifier, "hash");
    add_extension(certificate, authority->certificate, NID_authority_key_identifier,
                  "keyid:always");
    add_names(certificate, names);
    ASSERT(X509_sign(certificate, authority->key, EVP_sha256()) > 0);
    return certificate;
}

void tls_authority_issue(const struct tls_authority *authority, const struct tls_names *names,
                         uint64_t now_wall_s, struct buf *certificate_pem, struct buf *key_pem)
{
    EVP_PKEY *key = EVP_EC_gen("P-256");
    X509 *certificate = issue(authority, key, names, now_wall_s);
    BIO *memory = BIO_new(BIO_s_mem());
    ASSERT(PEM_write_bio_PrivateKey(memory, key, NULL, NULL, 0, NULL, NULL) == 1);
    append_bio(memory, key_pem);
    put_certificate(certificate, certificate_pem);
    X509_free(certificate);
    EVP_PKEY_free(key);
}
