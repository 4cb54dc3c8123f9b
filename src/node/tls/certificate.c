#include "tls/certificate.h"

#include <stdbool.h>
#include <string.h>

#include <openssl/decoder.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509.h>

/* OpenSSL's security level 2, the minimum that the ingress proxy accepts. */
#define SECURITY_BITS_MIN 112
/* Maximum key size, as in Go's crypto/tls. Signing with a larger RSA key takes too long. */
#define KEY_BITS_MAX 8192

static char passphrase[] = ""; /* Keeps OpenSSL from prompting on the terminal. */

/* Returns the key's algorithm name, or NULL if TLS 1.3 cannot sign with it. */
static const char *key_type(const EVP_PKEY *public_key)
{
    static const char *const types[] = {"RSA", "RSA-PSS", "EC", "ED25519", "ED448"};
    for (size_t i = 0; i < sizeof(types) / sizeof(types[0]) && public_key != NULL; i++)
        if (EVP_PKEY_is_a(public_key, types[i]))
            return types[i];
    return NULL;
}

/* Decodes a private key, unless its encoding is too long for a key of `bits` bits. An encoded RSA
 * key is 4.5 times the size of its modulus. The extra 512 bytes allow for explicit curve
 * parameters. */
static EVP_PKEY *decode_key(const char *text, const char *type, int bits)
{
    BIO *bio = BIO_new_mem_buf(text, -1);
    EVP_PKEY *key = NULL;
    unsigned char *der = NULL;
    long der_bytes = 0;
    if (PEM_bytes_read_bio(&der, &der_bytes, NULL, PEM_STRING_EVP_PKEY, bio, NULL, passphrase) ==
            1 &&
        der_bytes <= bits / 8 * 5 + 512) {
        const unsigned char *at = der;
        size_t left_bytes = (size_t)der_bytes;
        OSSL_DECODER_CTX *decoder =
            OSSL_DECODER_CTX_new_for_pkey(&key, "DER", NULL, type, EVP_PKEY_KEYPAIR, NULL, NULL);
        if (decoder != NULL)
            (void)OSSL_DECODER_from_data(decoder, &at, &left_bytes);
        OSSL_DECODER_CTX_free(decoder);
    }
    OPENSSL_clear_free(der, (size_t)der_bytes);
    BIO_free(bio);
    return key;
}

static const char *key_problem(const X509 *certificate, const char *text, EVP_PKEY **ret_key)
{
    const EVP_PKEY *public_key = X509_get0_pubkey(certificate);
    const char *type = key_type(public_key);
    if (type == NULL || EVP_PKEY_get_bits(public_key) > KEY_BITS_MAX)
        return "the certificate needs an ECDSA, EdDSA or RSA key of at most 8192 bits";
    if (strstr(text, "PRIVATE KEY-----") == NULL)
        return "tls.key contains no PEM private key";
    if (strstr(text, "ENCRYPTED") != NULL)
        return "tls.key is encrypted; remove its passphrase";
    *ret_key = decode_key(text, type, EVP_PKEY_get_bits(public_key));
    if (*ret_key == NULL || X509_check_private_key(certificate, *ret_key) != 1)
        return "tls.key does not match tls.crt";
    if (EVP_PKEY_get_security_bits(*ret_key) < SECURITY_BITS_MIN)
        return "tls.key is too weak; RSA needs 2048 bits";
    return NULL;
}

EVP_PKEY *tls_certificate_read_key(const X509 *certificate, const char *text, struct error *error)
{
    EVP_PKEY *key = NULL;
    const char *problem = key_problem(certificate, text, &key);
    if (problem == NULL)
        return key;
    EVP_PKEY_free(key);
    (void)error_set(error, ERROR_INVALID, "%s", problem);
    return NULL;
}

static int check(const X509 *certificate, const char *text, uint64_t now_wall_s,
                 struct error *error)
{
    time_t now_s = (time_t)now_wall_s;
    if (certificate == NULL)
        return error_set(error, ERROR_INVALID, "tls.crt contains no PEM certificate");
    EVP_PKEY *key = tls_certificate_read_key(certificate, text, error);
    if (key == NULL)
        return -1;
    EVP_PKEY_free(key);
    if (X509_cmp_time(X509_get0_notAfter(certificate), &now_s) < 0)
        return error_set(error, ERROR_INVALID, "the certificate has expired");
    return 0;
}

int tls_certificate_check(const char *chain, const char *key, uint64_t now_wall_s,
                          struct error *error)
{
    BIO *bio = BIO_new_mem_buf(chain, -1);
    X509 *certificate = PEM_read_bio_X509(bio, NULL, NULL, passphrase);
    int result = check(certificate, key, now_wall_s, error);
    X509_free(certificate);
    BIO_free(bio);
    ERR_clear_error();
    return result;
}
