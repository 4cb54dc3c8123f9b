#include "http/tls.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <stdlib.h>
#include <zlib.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/memory.h"
#include "src/node/http/connection.h"
#include "src/node/http/roots.h"
#include "tls/policy.h"

/* The CA bundle paths of common distributions, as in Go's crypto/x509. */
static const char *const roots_files[] = {
    "/etc/ssl/certs/ca-certificates.crt",                /* Debian, Ubuntu, Arch, Gentoo */
    "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", /* RHEL, Fedora */
    "/etc/pki/tls/certs/ca-bundle.crt",                  /* Older RHEL, Fedora */
    "/etc/ssl/ca-bundle.pem",                            /* SUSE */
    "/etc/ssl/cert.pem",                                 /* Alpine, macOS */
};

static const char *reason(void)
{
    const char *text = ERR_reason_error_string(ERR_peek_last_error());
    return text != NULL ? text : "unknown reason";
}

static void load_embedded_roots(struct http_tls *tls)
{
    MEM_AUTO unsigned char *plain = mem_alloc(roots_plain_bytes, 1);
    uLongf plain_bytes = roots_plain_bytes;
    ASSERT(uncompress(plain, &plain_bytes, roots_packed, roots_packed_bytes) == Z_OK &&
           plain_bytes == roots_plain_bytes);
    const unsigned char *next = plain;
    while (next < plain + plain_bytes) {
        X509 *root = d2i_X509(NULL, &next, (long)(plain + plain_bytes - next));
        ASSERT(root != NULL);
        (void)X509_STORE_add_cert(SSL_CTX_get_cert_store(tls->context), root);
        X509_free(root);
    }
    tls->has_roots = true;
}

static void load_roots(struct http_tls *tls)
{
    const char *named = getenv("SSL_CERT_FILE");
    if (named != NULL) {
        tls->has_roots = SSL_CTX_load_verify_file(tls->context, named) == 1;
        return;
    }
    for (size_t i = 0; i < ARRAY_LENGTH(roots_files) && !tls->has_roots; i++)
        tls->has_roots = SSL_CTX_load_verify_file(tls->context, roots_files[i]) == 1;
    if (!tls->has_roots)
        load_embedded_roots(tls);
}

static int load_pem(struct http_tls *tls, const char *pem, struct error *error)
{
    static char passphrase[] = ""; /* Keeps OpenSSL from prompting on the terminal. */
    BIO *bio = BIO_new_mem_buf(pem, -1);
    size_t count = 0;
    for (X509 *root; (root = PEM_read_bio_X509(bio, NULL, NULL, passphrase)) != NULL; count++) {
        (void)X509_STORE_add_cert(SSL_CTX_get_cert_store(tls->context), root);
        X509_free(root);
    }
    BIO_free(bio);
    if (count == 0)
        return error_set(error, ERROR_INVALID, "the CA bundle has no valid certificate");
    tls->has_roots = true;
    return 0;
}

static int load_identity(struct http_tls *tls, const char *pem, struct error *error)
{
    static char passphrase[] = "";
    BIO *bio = BIO_new_mem_buf(pem, -1);
    X509 *certificate = PEM_read_bio_X509(bio, NULL, NULL, passphrase);
    (void)BIO_reset(bio);
    EVP_PKEY *key = PEM_read_bio_PrivateKey(bio, NULL, NULL, passphrase);
    bool is_loaded = certificate != NULL && key != NULL &&
                     SSL_CTX_use_cert_and_key(tls->context, certificate, key, NULL, 1) == 1;
    EVP_PKEY_free(key);
    X509_free(certificate);
    BIO_free(bio);
    return is_loaded
               ? 0
               : error_set(error, ERROR_INVALID, "cannot use the client certificate: %s", reason());
}

static int load_own(struct http_tls *tls, const struct http_tls_options *options,
                    struct error *error)
{
    if (options->ca_pem != NULL && load_pem(tls, options->ca_pem, error) < 0)
        return -1;
    if (options->ca_file != NULL) {
        if (SSL_CTX_load_verify_file(tls->context, options->ca_file) != 1)
            return error_set(error, ERROR_INVALID, "cannot read certificates from %s: %s",
                             options->ca_file, reason());
        tls->has_roots = true;
    }
    if (options->identity_pem != NULL)
        return load_identity(tls, options->identity_pem, error);
    if (options->cert_file == NULL)
        return 0;
    const char *key_file = options->key_file != NULL ? options->key_file : options->cert_file;
    if (SSL_CTX_use_certificate_chain_file(tls->context, options->cert_file) != 1 ||
        SSL_CTX_use_PrivateKey_file(tls->context, key_file, SSL_FILETYPE_PEM) != 1)
        return error_set(error, ERROR_INVALID, "cannot use the certificate %s with its key: %s",
                         options->cert_file, reason());
    return 0;
}

int http_tls_new(const struct http_tls_options *options, struct http_tls **ret_tls,
                 struct error *error)
{
    struct http_tls *tls = MEM_NEW(struct http_tls);
    tls->verifies = !options->skip_verify;
    tls->context = tls_policy_context_new(TLS_CLIENT);
    (void)SSL_CTX_set_mode(tls->context,
                           SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
    SSL_CTX_set_verify(tls->context, tls->verifies ? SSL_VERIFY_PEER : SSL_VERIFY_NONE, NULL);
    if (tls->verifies && options->ca_pem == NULL)
        load_roots(tls);
    if (load_own(tls, options, error) < 0) {
        ERR_clear_error();
        http_tls_free(tls);
        return -1;
    }
    ERR_clear_error();
    *ret_tls = tls;
    return 0;
}

void http_tls_free(struct http_tls *tls)
{
    if (tls == NULL)
        return;
    SSL_CTX_free(tls->context);
    mem_free(tls);
}
