/* Generates keys for ACME, and signs its requests and CSRs. */
#include "tls/signing_key.h"

#include <string.h>

#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include "base/assert.h"
#include "base/text.h"
#include "jwt/jwt.h"

#define CURVE "prime256v1"

static char passphrase[] = ""; /* Keeps OpenSSL from prompting on the terminal. */

void tls_key_generate(struct buf *key)
{
    EVP_PKEY *pair = EVP_PKEY_Q_keygen(NULL, NULL, "EC", CURVE);
    BIO *bio = BIO_new(BIO_s_secmem());
    char *pem = NULL;
    ASSERT(pair != NULL && PEM_write_bio_PrivateKey(bio, pair, NULL, NULL, 0, NULL, NULL) == 1);
    long size_bytes = BIO_get_mem_data(bio, &pem);
    buf_append(key, pem, (size_t)size_bytes);
    BIO_free(bio);
    EVP_PKEY_free(pair);
}

static int fail(struct error *error, const char *message)
{
    ERR_clear_error();
    return error_set(error, ERROR_INVALID, "%s", message);
}

static struct jwt_key *read_key(const char *pem, struct error *error)
{
    struct jwt_key *key = jwt_key_read(pem);
    if (key != NULL && string_equal(jwt_key_algorithm(key), "ES256"))
        return key;
    jwt_key_free(key);
    (void)fail(error, "it is not an ECDSA P-256 key");
    return NULL;
}

int tls_key_describe(const char *key, struct buf *jwk, struct buf *thumbprint, struct error *error)
{
    struct jwt_key *pair = read_key(key, error);
    if (pair == NULL)
        return -1;
    jwt_key_describe(pair, jwk);
    buf_append_text(thumbprint, jwt_key_id(pair));
    jwt_key_free(pair);
    return 0;
}

int tls_key_sign(const char *key, struct bytes data, struct buf *signature, struct error *error)
{
    struct jwt_key *pair = read_key(key, error);
    if (pair == NULL)
        return -1;
    jwt_key_sign(pair, data, signature);
    jwt_key_free(pair);
    return 0;
}

/* The subject stays empty, because a common name is limited to 64 characters. */
static bool add_names(X509_REQ *request, const char *const *hosts, size_t hosts_count)
{
    GENERAL_NAMES *names = GENERAL_NAMES_new();
    STACK_OF(X509_EXTENSION) *extensions = NULL;
    bool is_added = true;
    for (size_t i = 0; i < hosts_count && is_added; i++) {
        GENERAL_NAME *name = a2i_GENERAL_NAME(NULL, NULL, NULL, GEN_DNS, hosts[i], 0);
        is_added = name != NULL && sk_GENERAL_NAME_push(names, name) > 0;
    }
    is_added =
        is_added &&
        X509V3_add1_i2d(&extensions, NID_subject_alt_name, names, 1, X509V3_ADD_DEFAULT) == 1 &&
        X509_REQ_add_extensions(request, extensions) == 1;
    sk_X509_EXTENSION_pop_free(extensions, X509_EXTENSION_free);
    GENERAL_NAMES_free(names);
    return is_added;
}

int tls_key_create_csr(const char *key, const char *const *hosts, size_t hosts_count,
                       struct buf *der, struct error *error)
{
    struct jwt_key *checked = read_key(key, error);
    if (checked == NULL)
        return -1;
    jwt_key_free(checked);
    BIO *bio = BIO_new_mem_buf(key, -1);
    EVP_PKEY *pair = PEM_read_bio_PrivateKey(bio, NULL, NULL, passphrase);
    BIO_free(bio);
    X509_REQ *request = X509_REQ_new();
    unsigned char *bytes = NULL;
    int size_bytes = 0;
    if (add_names(request, hosts, hosts_count) && X509_REQ_set_pubkey(request, pair) == 1 &&
        X509_REQ_sign(request, pair, EVP_sha256()) > 0)
        size_bytes = i2d_X509_REQ(request, &bytes);
    if (size_bytes > 0)
        buf_append(der, bytes, (size_t)size_bytes);
    OPENSSL_free(bytes);
    X509_REQ_free(request);
    EVP_PKEY_free(pair);
    return size_bytes > 0 ? 0 : fail(error, "cannot create a certificate signing request");
}
