#include "tls/certificate.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509.h>

/* OpenSSL's security level 2, below which the Ingress cannot use a key. */
#define SECURITY_BITS_MIN 112

static int check(const X509 *certificate, const EVP_PKEY *key, uint64_t now_wall_s,
                 struct error *error)
{
    time_t now_s = (time_t)now_wall_s;
    if (certificate == NULL)
        return error_set(error, ERROR_INVALID, "tls.crt holds no certificate in PEM");
    if (key == NULL)
        return error_set(error, ERROR_INVALID, "tls.key holds no private key in PEM");
    if (X509_check_private_key(certificate, key) != 1)
        return error_set(error, ERROR_INVALID, "tls.key does not belong to tls.crt");
    if (EVP_PKEY_get_security_bits(key) < SECURITY_BITS_MIN)
        return error_set(error, ERROR_INVALID, "tls.key is too weak; RSA needs 2048 bits");
    if (X509_cmp_time(X509_get0_notAfter(certificate), &now_s) < 0)
        return error_set(error, ERROR_INVALID, "the certificate has expired");
    return 0;
}

int tls_certificate_check(const char *chain, const char *key, uint64_t now_wall_s,
                          struct error *error)
{
    static char passphrase[] = ""; /* else OpenSSL asks for one at the terminal */
    BIO *chain_bio = BIO_new_mem_buf(chain, -1), *key_bio = BIO_new_mem_buf(key, -1);
    X509 *certificate = PEM_read_bio_X509(chain_bio, NULL, NULL, passphrase);
    EVP_PKEY *private_key = PEM_read_bio_PrivateKey(key_bio, NULL, NULL, passphrase);
    int result = check(certificate, private_key, now_wall_s, error);
    EVP_PKEY_free(private_key);
    X509_free(certificate);
    BIO_free(key_bio);
    BIO_free(chain_bio);
    ERR_clear_error();
    return result;
}
